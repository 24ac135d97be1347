#define _GNU_SOURCE
#include "calling_thread.h"

#include <sched.h>

int vipd_pin_thread(int processor) {
  cpu_set_t processors;
  CPU_ZERO(&processors);
  CPU_SET(processor, &processors);
  return sched_setaffinity(0, sizeof processors, &processors);
}
