// stop_watchdog.h - a thread that ends the process if it takes too long to stop.
//
// The runner's loop enforces its own stop timeout, but cannot do so while it is blocked in a system call,
// such as a sync on a hung disk. The watchdog then logs what the runner is waiting for and exits with status
// 1, which the next runner treats like a crash. There is one watchdog per process, and it lasts until the
// exit.
#ifndef NODE_RUNNER_LOOP_STOP_WATCHDOG_H
#define NODE_RUNNER_LOOP_STOP_WATCHDOG_H

#include "proto/base/base.h"

// Starts the thread. The countdown of `limit_s` seconds begins with the first stop_watchdog_step, or when
// SIGTERM or SIGINT is pending; the caller must have blocked both. Returns 0 or -errno.
int stop_watchdog_open(unsigned limit_s) WARN_UNUSED;
// Begins the countdown unless it is running, and records the current step of the stop. `step` is a string
// literal that completes "the agent is still ...".
void stop_watchdog_step(const char *step);
void stop_watchdog_extend(unsigned by_s); // lengthens the countdown

#endif
