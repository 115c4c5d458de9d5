// runner_state.h - the state of the runner's main loop, private to runner*.c and start*.c.
//
// Calls go one way: runner -> runner_reap -> runner_listen -> start, start_when -> runner_talk, start_cause.
#ifndef NODE_IO_RUNNER_RUNNER_STATE_H
#define NODE_IO_RUNNER_RUNNER_STATE_H

#include "node/io/gap.h"
#include "node/io/runner/authorize/check.h"
#include "node/io/runner/exec/environment.h"
#include "node/io/runner/exec/journal.h"
#include "node/io/runner/looks.h"
#include "node/io/runner/runner.h"
#include "node/io/runner/sandbox/child.h"
#include "node/io/runner/succession.h"
#include "node/io/runner/watches.h"
#include "node/io/runner/when/readings.h"
#include "node/io/runner/when/trials.h"

enum {
    RUNNER_BEAT_MS = 1000,
    RUNNER_GAP_MS = 1000, // away for longer: no start until the network process took its jobs anew
    // A run is told of once it is so old, and 1 ms more for each that is not told of, as they hold each other
    // up: most are over by then, and their end is enough.
    RUNNER_TELL_MS = 50,
    RUNNER_SYNC_MS = 1000, // a mark of the journal is on the disk by then
    RUNNER_BALLAST_MS = 60000,
    RUNNER_SWEEP_MS = 20, // between two looks at what ended runs left behind: hundreds may end at once
    RUNNER_SWEPT_TOLD_MS = 60000, // between two words about it
    RUNNER_PARKED_COUNT_MAX = 64,
    RUNNER_TURN_FRAME_COUNT = 256, // frames handled before other things have their turn
};

// A START that waits for a record that was asked for.
struct runner_parked {
    struct frame_start start;
    struct hash needed;
};

struct runner {
    const struct runner_options *options; // borrowed
    struct agent_dir dir;
    int control, signals;
    uint8_t boot[16];

    struct evidence evidence;
    struct zone_files zones;
    struct journal journal;
    struct pace pace;
    struct processes processes;
    struct starters *starters; // owned
    struct watches watches;
    struct readings *readings; // owned; NULL: no job had a condition yet
    struct trials trials;
    struct looks looks;
    struct account_cache accounts;
    struct policy policies[2];
    struct child child;
    struct succession succession;
    struct places *places; // owned
    const char **words;    // owned: the arguments of the network process, places included

    struct gap gap;
    char refuses[FRAME_REASON_ROOM]; // "": starts are accepted
    uint64_t resume_after_ns;        // a RESUME sent before this says nothing
    uint64_t tokens, tokens_at_ms;   // check.h

    struct evidence_answer *answers; // owned; told once what they say is on the disk
    size_t answer_count, answer_capacity;
    struct runner_parked parked[RUNNER_PARKED_COUNT_MAX];
    size_t parked_count;

    uint64_t beat_at_ms;
    int64_t clock_ms;       // what the wall clock shows beyond the time since boot; 0: not looked at yet
    uint64_t ballast_at_ms; // when to look after it again
    uint64_t tell_at_ms;    // when to look for runs to tell of; UINT64_MAX: all are told
    uint64_t sync_at_ms;    // UINT64_MAX: nothing to sync
    uint64_t swept_ms;      // when it was last looked at what ended runs left behind
    uint64_t swept_told_ms;
    bool wants_sweep;
    bool has_given_up;   // and said so: its journal cannot be written
    bool is_ready;       // said so to the service manager
    uint64_t idle_by_ms; // it stops when nothing runs, at the latest then; 0: it was not asked to
    bool is_stopping;
    uint64_t stop_at_ms; // when patience ends
    int exit_status;
};

// runner_talk.c - what is said to the network process
void runner_greet(struct runner *runner);
// The journal cannot be written: nothing starts here any more.
void runner_give_up(struct runner *runner, int error);
void runner_beat(struct runner *runner);
// Sends STARTED with the run's pipes, at most once: when the run is RUNNER_TELL_MS old (even if exec is still
// pending), or when a run that produced output ends.
void runner_report_started(struct runner *runner, struct processes_run *run);
// Runs that were not told of and have gone on for RUNNER_TELL_MS.
void runner_tell_young(struct runner *runner, uint64_t now_ms);
// Ends that were not acknowledged, after PROCESSES_TELL_AGAIN_MS.
void runner_tell_again(struct runner *runner, uint64_t now_ms);

// runner_listen.c - what the network process says
void runner_listen(struct runner *runner);
// What the rules look at now.
struct check_world runner_world(struct runner *runner);
// Were we away since this was last asked? Then starts are refused until a RESUME. Returns the time it
// judged by, so that what follows can be measured without a hole.
uint64_t runner_check_gap(struct runner *runner);

// runner_reap.c - commands and what they leave behind
void runner_reap(struct runner *runner);
// Kills what ended runs left behind, if any has ended since and RUNNER_SWEEP_MS are over.
void runner_sweep(struct runner *runner, uint64_t now_ms);
// A run of an earlier runner that the journal calls open.
void runner_take_leftover(void *context, const struct journal_leftover *leftover);
// Ends what is left of such runs and writes them down as lost.
void runner_settle_leftovers(struct runner *runner);

// start.c - rule 8
void start_run(struct runner *runner, const struct check *check);
// Reports to the network process that the start was refused under `rule`.
void start_deny(struct runner *runner, const struct check *check, uint8_t rule, const char *reason);
void start_settle(struct runner *runner);    // commands run, or do not: starters.h
void start_sync_soon(struct runner *runner); // call after a journal write: syncs within RUNNER_SYNC_MS
void start_ended(struct runner *runner, struct processes_run *run); // journal and network process

// start_when.c - do the conditions of the job hold? 0, or CHECK_DENIED with rule and reason in `check`
int start_when_judge(struct runner *runner, struct check *check) WARN_UNUSED;

// start_cause.c - the whole environment of a start that passed the checks; the caller's to deinit
void start_cause_describe(const struct check *check, struct environment *environment);

#endif
