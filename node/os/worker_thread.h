// worker_thread.h - detached threads for calls that may block forever, such as DNS lookups, sensor reads and
// exec.
//
// Such a thread cannot be joined, so the state that it shares with its creator is reference counted. Embed a
// struct worker in that state; whichever side releases it last frees the state.
#ifndef NODE_OS_WORKER_THREAD_H
#define NODE_OS_WORKER_THREAD_H

#include <pthread.h>

#include "proto/base/base.h"

struct worker {
    pthread_mutex_t mutex;  // guards reference_count and the shared state
    pthread_cond_t change;  // signalled when the shared state changes
    size_t reference_count; // one for the creator, plus one for each thread
};

void worker_init(struct worker *worker); // the caller holds the first reference
// Runs `run(argument)` in a new thread that has all signals blocked and holds one reference. A `stack_size`
// of 0 bytes means the default. The mutex must be locked if other threads exist. Returns 0 or an errno.
int worker_start(struct worker *worker, void *(*run)(void *), void *argument, size_t stack_size);
// Waits for `change`, with the mutex locked. Returns false once clock_now_ms() has reached `until_ms`.
bool worker_wait(struct worker *worker, uint64_t until_ms);
// Drops a reference and unlocks the mutex, which must be locked. Returns true if it was the last reference:
// the worker is destroyed, and the caller frees the shared state.
bool worker_release(struct worker *worker);

#endif
