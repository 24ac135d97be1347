// Functions for the control socket that Swift's Glibc module does not have.
#pragma once
#include <sys/types.h>

/// The process at the other end of a connected Unix socket; 0 if the kernel does not report it (another PID namespace).
pid_t clinux_peer_process(int descriptor);

/// The user and groups of the process that connected to a Unix socket, at the time of the connection.
///
/// @param groups receives the supplementary groups.
/// @return the number of groups, or -1 with errno (ERANGE if there are more than `capacity`).
int clinux_peer_identity(int descriptor, uid_t *user, gid_t *group, gid_t *groups, int capacity);

/// Sends a byte and a descriptor over a Unix socket. Does not block.
void clinux_send_descriptor(int socket, unsigned char byte, int descriptor);

/// Waits for a message of `clinux_send_descriptor`. Returns the descriptor, which is closed on exec, or -1 at the end
/// of the connection and for other messages.
int clinux_receive_descriptor(int socket, unsigned char *byte);
