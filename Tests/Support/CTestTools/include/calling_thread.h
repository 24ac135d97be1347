// Changes the processor of the calling thread, for tests.
#pragma once

/// Restricts the calling thread to one processor. Returns 0, or -1 with errno.
int vipd_pin_thread(int processor);
