// trials.h - commands that say whether a run may start: `when: {command: ...}`.
//
//   trials_begin --> being started --> going on --> over --> asked for --> (gone)
//
// A trial is started as a run's command is (exec/starters.h), says nothing to anybody, and is killed with its
// process group after TRIALS_LIMIT_MS. Nobody waits for it and it starts nothing: the next START of its run
// finds the answer. It is no attempt, so the journal knows nothing of it.
#ifndef NODE_IO_RUNNER_WHEN_TRIALS_H
#define NODE_IO_RUNNER_WHEN_TRIALS_H

#include <sys/types.h>

#include "node/io/runner/exec/starters.h"

enum {
    TRIALS_FAILED = 1,
    TRIALS_OPEN,    // ask again soon
    TRIALS_UNKNOWN, // none was begun, and there is room for one
};
enum {
    TRIALS_LIMIT_MS = 10000,
    TRIALS_KEEP_MS = 5000, // an answer that nobody asks for
    TRIALS_REST_MS = 900,  // a failure stands so long, however often it is asked for
    TRIALS_COUNT_MAX = 64,
};

struct trials {
    struct trials_item *items; // owned
    size_t count, capacity;
};

void trials_deinit(struct trials *trials); // kills what goes on; safe on a zeroed one

// What a trial for this run by this definition is known by. No run has that id.
struct run_id trials_id(const struct run_id *run, const struct hash *definition);
// 0: it succeeded, which is said once. Else TRIALS_FAILED with a reason, TRIALS_OPEN or TRIALS_UNKNOWN.
int trials_ask(struct trials *trials, const struct run_id *id, uint64_t now_ms,
               struct reason *ret_reason) WARN_UNUSED;
void trials_begin(struct trials *trials, struct starters *starters, const struct run_id *id,
                  const struct spawn_request *request);

bool trials_settle(struct trials *trials, const struct starters_done *done); // false: it is no trial
bool trials_has(const struct trials *trials, pid_t pid);
bool trials_reap(struct trials *trials, pid_t pid); // of a child that has ended; false: it is no trial
void trials_tick(struct trials *trials, uint64_t now_ms);

#endif
