// epoll, timerfd, and eventfd, for the event loop of the VRRP thread.
#pragma once
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
