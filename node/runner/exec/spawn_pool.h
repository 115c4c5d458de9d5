// spawn_pool.h - thread pool that spawns commands, so that one hung start does not block the runner.
//
// Until exec, a start waits for the file systems of its working directory and program, and an unreachable
// server may never answer. The spawning thread is blocked for as long (spawn.h).
//
//     spawn_pool_add --> waiting --> busy in a thread --> done --> spawn_pool_pop
//
// SPAWN_POOL_COUNT threads share the work, because parallel starts are faster. If a request is waiting and no
// thread has picked one up for SPAWN_POOL_STUCK_MS, another thread is added, so there are never more threads
// than pending starts. Threads never exit before the runner, because a command without a parent-death pipe is
// killed when its spawning thread exits.
#ifndef NODE_RUNNER_EXEC_SPAWN_POOL_H
#define NODE_RUNNER_EXEC_SPAWN_POOL_H

#include "node/runner/exec/spawn.h"
#include "proto/base/ids.h"

enum {
    SPAWN_POOL_COUNT = 4,
    SPAWN_POOL_STUCK_MS = 50,
};

struct spawn_pool_item;

struct spawn_pool_result {
    struct run_id run;
    bool is_started;
    pid_t pid;            // valid if is_started
    struct reason reason; // why the start failed; if the child was killed before exec, what it was blocked on
    struct reason exec_problem;           // problem found by the executable check, or empty
    char set_id_program[EXEC_CHECK_SIZE]; // see struct spawn_diagnosis
};

struct spawn_pool; // opaque; stays allocated while any of its threads runs

struct spawn_pool *spawn_pool_open(void);       // returns NULL and sets errno on failure
void spawn_pool_close(struct spawn_pool *pool); // does not interrupt starts in progress
// Returns a descriptor that becomes readable when a start fails, or when a start given to spawn_pool_await
// finishes. Other successful starts do not wake the runner, because a wakeup costs as much as a start; they
// are collected the next time it wakes.
int spawn_pool_fd(const struct spawn_pool *pool);

// Queues a copy of the request. The write ends of `pipes` are closed once the start has succeeded or failed.
struct spawn_pool_item *spawn_pool_add(struct spawn_pool *pool, const struct run_id *run,
                                       const struct spawn_request *request, const struct spawn_pipes *pipes);
// These two functions are the halves of spawn_pool_add, for a start that has to wait. A prepared item may be
// cancelled or awaited, and must be submitted in the end.
struct spawn_pool_item *spawn_pool_prepare(struct spawn_pool *pool, const struct run_id *run,
                                           const struct spawn_request *request,
                                           const struct spawn_pipes *pipes);
void spawn_pool_submit(struct spawn_pool_item *item);
// Pops one finished start and frees the item that spawn_pool_add returned. Returns false if there is none.
bool spawn_pool_pop(struct spawn_pool *pool, struct spawn_pool_result *ret_done) WARN_UNUSED;
// Cancels a command's start, and kills the child process if it already exists. A child that is blocked in the
// kernel may take a while to die, and the item finishes only then.
void spawn_pool_cancel(struct spawn_pool_item *item);
// Makes the spawn_pool_fd descriptor readable when this start finishes.
void spawn_pool_await(struct spawn_pool_item *item);
// Returns true if `pid` belongs to a start that has not been collected yet. Such a process must not be
// reaped.
bool spawn_pool_has(struct spawn_pool *pool, pid_t pid);

void spawn_pool_tick(struct spawn_pool *pool, uint64_t now_ms);
uint64_t spawn_pool_deadline_ms(struct spawn_pool *pool);

#endif
