// Functions for the daemon's start that Swift cannot call: prctl is variadic, and the others are GNU extensions.
#pragma once
#include <linux/capability.h>
#include <malloc.h>  // mallopt(3)
#include <sched.h>
#include <stdbool.h>
#include <sys/prctl.h>
#include <sys/types.h>

/// prctl(2) with one argument; the rest are 0.
int prctl_int(int option, unsigned long argument);

/// setresgid(2) and then setresuid(2), with the same real, effective, and saved ID. The calling thread must be the only
/// one.
int become(uid_t user, gid_t group);

/// Switches the calling thread to SCHED_RR, which the threads and processes that it starts later inherit.
int become_real_time(int priority);

/// New threads and processes of the calling thread get normal scheduling (SCHED_RESET_ON_FORK). Needs no privileges.
void keep_real_time_to_this_thread(void);

/// Keeps every page in memory that this process has used or will use. Fails if there is a limit on locked memory,
/// because later allocations beyond it would fail.
int lock_memory(void);

/// Whether the calling thread uses SCHED_RR.
bool is_real_time(void);

/// Landlock: a set of rules that denies all access to files. Returns its descriptor, or -1 with errno.
int file_rules_create(void);

/// Allows a file, or everything below a directory, to be read. Does nothing if it does not exist.
/// Returns 0, or the error number.
int file_rules_allow(int rules, const char *path, bool may_write);

/// Applies the rules permanently to the calling thread and its descendants.
int file_rules_enforce(int rules);
