// stop_signal.h - decides which processes of a command get the signal that asks it to stop, and when.
//
// A program knows best how to stop its children: a launcher passes the signal on, and a queue worker lets its
// task finish. So the main process gets the signal first. Once it has ended, so does every process that has
// lost its parent. None gets it twice. That is the kill mode MIXED.
//
// A shell passes no signal on, and runs no trap until its foreground command has ended. With AUTO, the
// children of a shell therefore get the signal together with it, and their own children once they have ended.
// With CONTROL_GROUP, all processes do.
#ifndef NODE_RUNNER_EXEC_STOP_SIGNAL_H
#define NODE_RUNNER_EXEC_STOP_SIGNAL_H

#include "node/runner/exec/process_set.h"
#include "proto/record/definition_options.h"

struct stop_signal { // may be zeroed
    enum definition_kill_mode mode;
    enum definition_kill_signal signal;
    bool has_begun;
    struct process_set_list signalled; // owned; those that were still alive at the last call
    struct process_set_list children; // owned; those that wait for a signalled parent other than the main one
};

// Signals the processes whose turn has come. Call when the stop begins, and again whenever the set's
// supervisor has reaped a child. No event reports a new orphan, so also call periodically while there are
// `children`. `main_pid` is 0 once the main process has ended.
void stop_signal_send(struct stop_signal *stop, const struct process_set *set, pid_t main_pid);
void stop_signal_deinit(struct stop_signal *stop);

#endif
