// spawn_pool.h - thread pool that spawns commands, so that one hung start does not block the runner.
//
// Until exec, a start waits for the file systems of its working directory and program, and an unreachable
// server may never answer. The spawning thread is blocked for as long (spawn.h).
//
//     starters_add --> waiting --> busy in a thread --> done --> starters_pop
//
// STARTERS_COUNT threads share the work, because parallel starts are faster. If a request is waiting and no
// thread has picked one up for STARTERS_STUCK_MS, another thread is added, so there are never more threads
// than pending starts. Threads never exit before the runner, because a command without a parent-death pipe is
// killed when its spawning thread exits.
#ifndef NODE_RUNNER_EXEC_SPAWN_POOL_H
#define NODE_RUNNER_EXEC_SPAWN_POOL_H

#include "node/runner/exec/spawn.h"
#include "proto/base/ids.h"

enum {
    STARTERS_COUNT = 4,
    STARTERS_STUCK_MS = 50,
};

struct starters_item;

struct starters_result {
    struct run_id run;
    bool is_started;
    pid_t pid;            // valid if is_started
    struct reason reason; // why the start failed, or what the child waited for if it was killed before exec
    struct reason exec_problem; // problem found by the executable check, or empty
};

struct starters; // opaque; stays allocated while any of its threads runs

struct starters *starters_open(void);           // returns NULL and sets errno on failure
void starters_close(struct starters *starters); // does not interrupt starts in progress
// Returns a descriptor that becomes readable when a start fails or an awaited start finishes. Other
// successful starts are collected at the runner's next wakeup, because a wakeup for each would cost as much
// as the start.
int starters_ready(const struct starters *starters);

// Queues a copy of the request. The write ends of `pipes` are closed once the start has succeeded or failed.
struct starters_item *starters_add(struct starters *starters, const struct run_id *run,
                                   const struct spawn_request *request, const struct spawn_pipes *pipes);
// Pops one finished start and frees the item that starters_add returned. Returns false if there is none.
bool starters_pop(struct starters *starters, struct starters_result *ret_done) WARN_UNUSED;
// Cancels a start, killing the child if it already exists. The item finishes as soon as the kernel releases
// the child.
void starters_cancel(struct starters_item *item);
// Makes the starters_ready descriptor readable when this start finishes.
void starters_await(struct starters_item *item);
// Returns true if `pid` belongs to a start that has not been collected yet. Such a process must not be
// reaped.
bool starters_has(struct starters *starters, pid_t pid);

void starters_tick(struct starters *starters, uint64_t now_ms);
uint64_t starters_deadline_ms(struct starters *starters);

#endif
