// The handler for fatal signals. It must not allocate memory, because the heap may be what is broken.
#define _GNU_SOURCE
#include "crash.h"
#include <execinfo.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

enum { max_frames = 64, time_limit_microseconds = 50000 };

// A Swift trap is SIGILL on amd64, and SIGTRAP on arm64. systemd's watchdog sends SIGABRT.
static const int fatal_signals[] = {SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGSEGV, SIGSYS};
enum { fatal_count = sizeof fatal_signals / sizeof *fatal_signals };

// The first line of the report for each signal, prepared in advance.
static char headings[fatal_count][96];
static volatile sig_atomic_t received;

static void handle_in_this_thread(int number, void (*handler)(int)) {
  signal(number, handler);
  sigset_t only;
  sigemptyset(&only);
  sigaddset(&only, number);
  pthread_sigmask(SIG_UNBLOCK, &only, NULL);
}

// Dies of the original signal, so that the supervisor reports that one.
static void die(int unused) {
  (void)unused;
  handle_in_this_thread(received, SIG_DFL);
  raise(received);
  // Process 1 of a container ignores signals that have no handler.
  _exit(128 + received);
}

static void report(int number) {
  received = number;
  // A full pipe or a held lock can block everything below, while the other threads would keep running.
  handle_in_this_thread(SIGALRM, die);
  setitimer(ITIMER_REAL, &(struct itimerval){.it_value.tv_usec = time_limit_microseconds}, NULL);

  for (int i = 0; i < fatal_count; i++) {
    if (fatal_signals[i] == number && write(STDERR_FILENO, headings[i], strlen(headings[i])) < 0) die(0);
  }
  void *frames[max_frames];
  backtrace_symbols_fd(frames, backtrace(frames, max_frames), STDERR_FILENO);
  die(0);
}

void clinux_report_crashes(const char *program) {
  // The first call loads libgcc, which needs the heap and the file system. backtrace(3)
  void *frame;
  backtrace(&frame, 1);

  struct sigaction action = {.sa_handler = report};
  sigfillset(&action.sa_mask);
  for (int i = 0; i < fatal_count; i++) {
    const char *name = sigabbrev_np(fatal_signals[i]);
    snprintf(headings[i], sizeof headings[i], "%s crashed with SIG%s; backtrace:\n", program, name);
    sigaction(fatal_signals[i], &action, NULL);
  }
}

void clinux_block_nonfatal_signals(void) {
  sigset_t signals;
  sigfillset(&signals);
  for (int i = 0; i < fatal_count; i++) sigdelset(&signals, fatal_signals[i]);
  pthread_sigmask(SIG_BLOCK, &signals, NULL);
}
