// chain_tally.h - says how far one run of a chain has come, and how it has ended.
//
// A chain run consists of the runs that store its root. Its steps are those that the first run's claim lists,
// and the jobs that depend on them now (jobs/causes/chain_graph.h). A retry or a backfill opens a further
// pass, which the runs after it store too. A step has ended once all steps before it have, and it has an
// outcome for their latest pass.
#ifndef NODE_CORE_REQUESTS_CHAINS_CHAIN_TALLY_H
#define NODE_CORE_REQUESTS_CHAINS_CHAIN_TALLY_H

#include "node/core/effect.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/history_rows.h"
#include "proto/base/hash_index.h"
#include "proto/reason/reason.h"

struct answer;
struct ingest;
struct inquiry;

enum chain_step_state {
    STEP_OUTSIDE,   // it has no part in this chain run
    STEP_BLOCKED,   // an earlier step has not ended
    STEP_DUE,       // a trigger has fired, and its run has no record yet
    STEP_DUE_AGAIN, // the same for a join in a later pass, which step_inquiry.c starts
    STEP_UNREACHED, // no trigger fires, and that has no record yet
    STEP_IN_PROGRESS,
    STEP_ENDED, // its runs have ended; without any, `status` and `reason` say how it has
};

struct chain_run {
    const struct history_item *row; // borrowed
    struct upstream_result result;  // without ids; its status is LEDGER_OPEN while the run is
    bool awaits_nodes;              // offline ones, which holds up the jobs that follow the whole run
};

struct chain_step {
    char name[NAME_JOB_SIZE];
    const struct job *job; // or NULL if it has been deleted
    enum chain_step_state state;
    enum ledger_status status;
    struct reason reason;
    struct chain_run *runs; // owned, latest first; after the tally, only those that count
    size_t run_count, run_capacity;
    struct chain_edge {
        size_t from; // index of the upstream step
        uint16_t trigger;
        bool is_used; // that step is part of the chain run, and the trigger is older than its end
    } * edges;        // owned
    size_t edge_count, edge_capacity;
    struct upstream_result input; // the one that has decided, with the latest pass of all
    uint16_t trigger;             // and the trigger that it belongs to
    size_t depth;                 // length of the longest path to this step
    bool is_visited;
    bool has_beginning; // one of its runs has begun a chain
    bool is_member;     // of the chain run that was asked for
    bool is_rewired;    // it is outside, and its trigger or an earlier one is newer than the chain run
    bool lacks_summary;
    bool is_cut_off;  // an edit has left it without a record that the next steps could follow
    bool is_clean_up; // it, or every step directly before it, also runs after a failure
};

struct chain_tally {          // valid during one step of the core
    struct chain_step *steps; // owned; the job that was asked for comes first
    size_t count, capacity;
    struct hash_index index; // from chain_key_step() to the position + 1
    size_t *order;           // owned; the indexes of the steps, each after its inputs
    size_t order_count;
    const struct chain_step *first; // NULL if no record of such a chain run was found
    enum ledger_status status; // LEDGER_OPEN until all members have ended; then ok only if all that ran are
    struct reason reason;
    const char
        *old_node; // see chain_graph_find_old_node(); if set, nothing after an unreached step is awaited
};

enum chain_extent { CHAIN_UP_TO_JOB, CHAIN_WHOLE };

struct chain_subject {
    const char *job; // any step
    struct ledger_root root;
    enum chain_extent extent;
};

// Returns the query for the chain run's records. It includes the steps that the claims in `known` list; that
// may be NULL.
struct effect_query chain_tally_query(const struct ingest *ingest, const struct chain_subject *subject,
                                      const struct history *known);
// Reduces the answer's history to that chain run, with merged rounds. Call tally_group() next.
void chain_tally_select(const struct ingest *ingest, const struct chain_subject *subject,
                        struct history *history);
// Tallies a grouped history, from which the result borrows.
void chain_tally_init(struct chain_tally *tally, const struct ingest *ingest,
                      const struct chain_subject *subject, const struct history *history);
void chain_tally_deinit(struct chain_tally *tally);

// --- within this folder ---

struct chain_subject chain_subject_of(const struct inquiry *inquiry); // borrows its job
// Returns true if cut_off_steps.c records the steps of this chain run that are cut off. `first` must be set.
bool chain_tally_records_cuts(const struct chain_tally *tally);

// Decides the state of a step whose inputs have theirs.
void chain_step_decide(const struct ingest *ingest, const struct chain_tally *tally, struct chain_step *step);

#endif
