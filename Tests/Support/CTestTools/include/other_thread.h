// Makes one thread of another process hang, for tests. Both functions must be called on the same thread.
#pragma once

/// Stops the thread while it waits in epoll, where it holds no lock. Returns 0, or -1 with errno.
int vipd_suspend_thread(int thread);

void vipd_resume_thread(int thread);
