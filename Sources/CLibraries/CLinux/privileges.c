// User IDs, real-time scheduling, locked memory, and Landlock. privileges.h describes the functions.
#define _GNU_SOURCE
#include "privileges.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int prctl_int(int option, unsigned long argument) { return prctl(option, argument, 0, 0, 0); }

int become(uid_t user, gid_t group) {
  if (setresgid(group, group, group) != 0) return -1;
  return setresuid(user, user, user);
}

bool is_real_time(void) { return (sched_getscheduler(0) & ~SCHED_RESET_ON_FORK) == SCHED_RR; }

int lock_memory(void) {
  struct rlimit limit = {.rlim_cur = RLIM_INFINITY, .rlim_max = RLIM_INFINITY};
  if (setrlimit(RLIMIT_MEMLOCK, &limit) != 0) {
    int error = errno;
    if (getrlimit(RLIMIT_MEMLOCK, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY) {
      errno = error;
      return -1;
    }
  }
  return mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT);
}

int become_real_time(int priority) {
  struct sched_param parameters = {.sched_priority = priority};
  return sched_setscheduler(0, SCHED_RR, &parameters);
}

void keep_real_time_to_this_thread(void) {
  struct sched_param parameters;
  if (is_real_time() && sched_getparam(0, &parameters) == 0) {
    sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &parameters);
  }
}

int file_rules_create(void) {
  // All rights of Landlock's first version.
  struct landlock_ruleset_attr rules = {.handled_access_fs = (LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1};
  return (int)syscall(SYS_landlock_create_ruleset, &rules, sizeof rules, 0);
}

int file_rules_allow(int rules, const char *path, bool may_write) {
  struct landlock_path_beneath_attr rule = {.allowed_access = LANDLOCK_ACCESS_FS_READ_FILE, .parent_fd = open(path, O_PATH | O_CLOEXEC)};
  struct stat file;
  if (rule.parent_fd < 0) return errno;
  if (fstat(rule.parent_fd, &file) == 0 && S_ISDIR(file.st_mode)) rule.allowed_access |= LANDLOCK_ACCESS_FS_READ_DIR;
  if (may_write) {
    rule.allowed_access |=
        LANDLOCK_ACCESS_FS_WRITE_FILE | LANDLOCK_ACCESS_FS_REMOVE_FILE | LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_MAKE_SOCK;
  }
  int error = syscall(SYS_landlock_add_rule, rules, LANDLOCK_RULE_PATH_BENEATH, &rule, 0) == 0 ? 0 : errno;
  close(rule.parent_fd);
  return error;
}

int file_rules_enforce(int rules) { return (int)syscall(SYS_landlock_restrict_self, rules, 0); }
