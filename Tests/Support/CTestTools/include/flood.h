// Sends many frames per system call, for tests that flood a network. One call per frame would be too slow.
#pragma once
#include <stdint.h>

/// Opens a packet socket that only sends, on one interface of the calling thread's network namespace. It bypasses the queueing
/// discipline. Returns the descriptor, or -1 with errno.
int vipd_open_frame_socket(const char *_Nonnull interface);

/// Sends `count` frames without waiting. `frames` has them one after the other, and `lengths` has their lengths. Returns how many
/// the kernel accepted, or -1 with errno if it accepted none.
long vipd_send_frames(
    int descriptor, const uint8_t *_Nonnull frames, const uint32_t *_Nonnull lengths, unsigned long count);
