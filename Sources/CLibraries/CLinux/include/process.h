// System functions for trackers that Swift's Glibc module does not have.
#pragma once
#include <stddef.h>
#include <sys/types.h>

/// Whether `part` occurs in `bytes`.
_Bool clinux_contains(const void *bytes, size_t size, const void *part, size_t part_size);

/// The name of a signal, such as `SEGV` for 11; NULL if the signal has no name.
const char *clinux_signal_name(int number);

/// Whether the file system of `path` is mounted with noexec.
_Bool clinux_is_mounted_noexec(const char *path);

/// A descriptor that only stands for a file: neither a device nor a FIFO notices it. Returns -1 with errno if that
/// fails. O_PATH in open(2)
int clinux_open_path(const char *path);

/// The same for a file in an open directory. If that file is a symbolic link, the descriptor stands for the link.
int clinux_open_entry(int directory, const char *name, int flags);

/// Whether a file has a POSIX ACL beyond its mode. acl(5)
_Bool clinux_has_access_list(const char *path);

/// Gives the calling thread the file permissions of a user, until it ends. Needs root. setfsuid(2)
_Bool clinux_access_files_as(uid_t user, gid_t group, const gid_t *groups, size_t count);

/// Creates a file in memory with these bytes, to be read from its start. It is closed on exec. Returns -1 with errno if
/// that fails.
int clinux_file_in_memory(const void *bytes, size_t size);

/// fork(2). The calling thread must be the only one.
pid_t clinux_fork(void);

/// posix_spawnp(3), with default signals, and with no descriptors but the three standard `streams`. `directory` may be
/// NULL. Blocks until execve(2) is over, and returns 0 or an error number.
int clinux_start_program(pid_t *process, char *const *words, char *const *environment, const int *streams,
                         const char *directory, _Bool has_own_group, _Bool has_own_session);

/// pidfd_open(2), which glibc has only since 2.36. Returns -1 with errno if that fails.
int clinux_open_process(pid_t process);

/// pidfd_send_signal(2), for a descriptor of `clinux_open_process`.
int clinux_signal_process(int descriptor, int signal);

/// Unmaps the relocation tables of the program and its libraries, 2 MiB that nothing reads again. Call it before
/// mlockall(2), which would keep them in memory.
///
/// Code that has run only at startup stays, because it shares its pages with the code of a failover. Those pages would
/// no longer be locked, and a takeover could have to read 2 MiB from the disk.
void clinux_release_relocations(void);
