#define _GNU_SOURCE
#include "other_thread.h"

#include <stdio.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#ifndef SYS_epoll_wait
#define SYS_epoll_wait SYS_epoll_pwait
#endif

static int is_in_epoll(int thread) {
  char path[64];
  long call = -1;
  snprintf(path, sizeof path, "/proc/%d/syscall", thread);
  FILE *file = fopen(path, "r");
  if (file == NULL) return 0;
  int count = fscanf(file, "%ld", &call);
  fclose(file);
  return count == 1 && (call == SYS_epoll_wait || call == SYS_epoll_pwait);
}

int vipd_suspend_thread(int thread) {
  for (int attempt = 0; attempt < 1000; attempt++) {
    if (ptrace(PTRACE_SEIZE, thread, NULL, NULL) != 0 || ptrace(PTRACE_INTERRUPT, thread, NULL, NULL) != 0) return -1;
    if (waitpid(thread, NULL, __WALL) != thread) return -1;
    if (is_in_epoll(thread)) return 0;
    vipd_resume_thread(thread);
    usleep(10000);
  }
  return -1;
}

void vipd_resume_thread(int thread) { ptrace(PTRACE_DETACH, thread, NULL, NULL); }
