// Logs a backtrace when the process crashes. Swift's own backtracer starts another program, which the sandbox forbids.
#pragma once

/// From now on, a fatal signal writes `program` and a backtrace to standard error, and then ends the process, within
/// 50 ms even if the output blocks. A stack overflow stays silent. Call this before the sandbox closes.
void clinux_report_crashes(const char *_Nonnull program);

/// Blocks all signals in the calling thread, except the fatal ones. The kernel skips the handler of a blocked fault.
void clinux_block_nonfatal_signals(void);
