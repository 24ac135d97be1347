// Delivers signals as bytes in a pipe. signalfd(2) does not work here, because it needs every thread to block the
// signal. If a library's thread unblocks signals while it waits, the signal ends the process.
#pragma once

/// From now on, each of these signals writes its number into a pipe, as one byte, whichever thread receives it. Call
/// this only once. Returns the non-blocking read end of the pipe, or -1 with errno.
int clinux_signals_as_bytes(const int *_Nonnull signals, int count);
