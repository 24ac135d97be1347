#define _GNU_SOURCE
#include "other_thread.h"

#include <stddef.h>
#include <sys/ptrace.h>
#include <sys/wait.h>

int vipd_suspend_thread(int thread) {
  if (ptrace(PTRACE_SEIZE, thread, NULL, NULL) != 0 || ptrace(PTRACE_INTERRUPT, thread, NULL, NULL) != 0) return -1;
  return waitpid(thread, NULL, __WALL) == thread ? 0 : -1;
}

void vipd_resume_thread(int thread) { ptrace(PTRACE_DETACH, thread, NULL, NULL); }
