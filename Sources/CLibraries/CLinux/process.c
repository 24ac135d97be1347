// Calls on processes and files that Swift's Glibc module lacks. process.h describes the functions.
#define _GNU_SOURCE
#include "include/process.h"

#include <fcntl.h>
#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

_Bool clinux_contains(const void *bytes, size_t size, const void *part, size_t part_size) {
  return memmem(bytes, size, part, part_size) != NULL;
}

const char *clinux_signal_name(int number) { return sigabbrev_np(number); }

_Bool clinux_is_mounted_noexec(const char *path) {
  struct statvfs file_system;
  return statvfs(path, &file_system) == 0 && (file_system.f_flag & ST_NOEXEC) != 0;
}

_Bool clinux_has_access_list(const char *path) { return lgetxattr(path, "system.posix_acl_access", NULL, 0) > 0; }

_Bool clinux_access_files_as(uid_t user, gid_t group, const gid_t *groups, size_t count) {
  // glibc's setgroups would change all threads.
  if (syscall(SYS_setgroups, count, groups) != 0) return 0;
  setfsgid(group);
  setfsuid(user);
  return (uid_t)setfsuid(user) == user;
}

int clinux_file_in_memory(const void *bytes, size_t size) {
  int descriptor = memfd_create("vipd-input", MFD_CLOEXEC);
  if (descriptor < 0) return -1;
  // A single write is enough: it is only cut short if there is no more memory.
  if (write(descriptor, bytes, size) == (ssize_t)size && lseek(descriptor, 0, SEEK_SET) == 0) return descriptor;
  int error = errno;
  close(descriptor);
  errno = error;
  return -1;
}

pid_t clinux_fork(void) { return fork(); }

int clinux_start_program(pid_t *process, char *const *words, char *const *environment, const int *streams,
                         const char *directory, _Bool has_own_group, _Bool has_own_session) {
  short flags = POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF;
  if (has_own_group) flags |= POSIX_SPAWN_SETPGROUP;
  if (has_own_session) flags |= POSIX_SPAWN_SETSID;
  sigset_t every_signal;
  sigfillset(&every_signal);
  // The initial mask is empty, and the initial group is a new one.
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigdefault(&attributes, &every_signal);
  posix_spawnattr_setflags(&attributes, flags);

  posix_spawn_file_actions_t steps;
  posix_spawn_file_actions_init(&steps);
  int error = directory ? posix_spawn_file_actions_addchdir_np(&steps, directory) : 0;
  for (int number = 0; number < 3 && !error; number++) {
    error = posix_spawn_file_actions_adddup2(&steps, streams[number], number);
  }
  if (!error) error = posix_spawn_file_actions_addclosefrom_np(&steps, 3);
  if (!error) error = posix_spawnp(process, words[0], &steps, &attributes, words, environment);
  posix_spawn_file_actions_destroy(&steps);
  posix_spawnattr_destroy(&attributes);
  return error;
}

int clinux_open_process(pid_t process) { return (int)syscall(SYS_pidfd_open, process, 0); }

int clinux_signal_process(int descriptor, int signal) { return (int)syscall(SYS_pidfd_send_signal, descriptor, signal, NULL, 0); }

int clinux_open_path(const char *path) { return open(path, O_PATH | O_CLOEXEC); }

int clinux_open_entry(int directory, const char *name, int flags) { return openat(directory, name, flags | O_PATH | O_NOFOLLOW | O_CLOEXEC); }
