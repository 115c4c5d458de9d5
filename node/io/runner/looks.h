// looks.h - what would keep a job from starting here, for whoever has just defined it on another machine.
//
//   FRAME_LOOK --> may it run here at all? --> a rehearsal (exec/spawn.h) --> FRAME_LOOK
//
// Any member can ask, so the question names nothing but a definition: one that an operator signed, that is in
// force and meant for this node. Its files are looked at with the rights of its user, and nothing is
// executed. So nobody learns more than its first run would tell. What is asked too often finds nothing.
#ifndef NODE_IO_RUNNER_LOOKS_H
#define NODE_IO_RUNNER_LOOKS_H

#include "node/io/runner/authorize/check.h"
#include "node/io/runner/exec/starters.h"
#include "node/io/runner/sandbox/child.h"

enum {
    LOOKS_COUNT_MAX = 4,      // at a time
    LOOKS_PER_BEAT_MAX = 100, // begun
    LOOKS_LIMIT_MS = 2000,    // who asked waits no longer
};

struct looks_item {
    struct starters_item *starting; // borrowed; NULL: this place is free
    struct run_id id;               // no run has it
    struct frame_preflight question;
    char node[NAME_ROOM];
    uint64_t until_ms; // monotonic
};

struct looks {                 // set the two pointers and zero the rest
    struct child *child;       // borrowed; receives the replies
    struct starters *starters; // borrowed
    struct looks_item items[LOOKS_COUNT_MAX];
    unsigned begun_count; // since the last beat
};

// Starts a preflight check. Replies at once if the job is denied, no slot is free or the runner is stopping.
void looks_ask(struct looks *looks, const struct check_world *world, const struct frame_preflight *question,
               bool is_stopping);
bool looks_settle(struct looks *looks, const struct starters_done *done); // false: it is no rehearsal
void looks_tick(struct looks *looks, uint64_t now_ms);                    // each beat

#endif
