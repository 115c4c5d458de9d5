// backlog.h - the runs that are due and have no claim yet, for every kind of trigger without a calendar.
//
//     trigger --> backlog_add() --> waits in its lane --> backlog_admission.c --> claim, or skip record
//
// A trigger only says that a run is due, and may say so any number of times. The rows of one trigger form a
// lane, in the order of their causes. The head of a lane is in memory; its tail is in the database, and is
// read a page at a time. A run that starts at once is never written.
//
// The backlog is local and is derived from signed records. Most causes are known to every node, so only the
// node that decides on the job's runs lists them, and its successor lists them again (triggers/triggers.h). A
// row with a proof cannot be derived again. The job's replicas list it too. Such a row, and any that waits
// for its turn, is written after BACKLOG_STORE_MS. A webhook request or a line is written at once, because
// its sender waits for that.
#ifndef NODE_CORE_JOBS_CAUSES_BACKLOG_H
#define NODE_CORE_JOBS_CAUSES_BACKLOG_H

#include "crdt/fair_share.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/ledger/backlog_row.h"
#include "proto/reason/reason.h"

struct job;
struct jobs;
struct trigger_sources;

enum {
    BACKLOG_HEAD_COUNT = BOUND(64, 2), // rows of a lane that stay in memory
    BACKLOG_STORE_MS = 2000,
    BACKLOG_MEAN_SCALE = 1 << 16,
};

struct backlog_item {
    struct backlog_row row; // points into `encoded`
    struct buffer encoded;  // owned
    uint64_t added_ms;      // monotonic time
    bool is_stored;
    bool was_in_line; // it has waited behind another row before its expiry
};

enum backlog_trust { BACKLOG_UNJUDGED, BACKLOG_TRUSTED, BACKLOG_FOREIGN }; // see backlog_share_is_foreign()

struct backlog_lane {
    int64_t id;
    struct backlog_item *head; // owned, in order
    size_t count, capacity;
    struct backlog_row edge; // the tail consists of the stored rows after this one
    uint64_t tail_count;
    uint64_t query;     // the disk query in progress, or 0
    bool has_set_aside; // stored rows have left the head without an outcome
    bool is_rewound;    // the first page has yet to arrive after backlog_rewind()
    enum backlog_trust trust;
    uint64_t charged_bytes; // its part of the job's `charge`
    enum reason_code wait;  // why the first row waits
    int64_t turn_ms;        // Unix time since which rows have been waiting for their turn, or 0
    size_t budget;          // starts that the rate limit allowed when the lane was last examined
    struct {                // for backlog_review.h
        bool is_running;    // this replica is reading the whole lane
        uint64_t epoch;     // number of the last owner that was offered the rows, or 0
        int64_t next_ms;    // Unix time at which a row that was set aside must have its record, or 0
    } review;
    uint64_t mean_bytes;            // moving average of the encoded rows, times BACKLOG_MEAN_SCALE
    struct {                        // the stored rows that were set aside, for backlog_share.h
        uint64_t count;             // an estimate
        uint64_t query, recount_ms; // the last count, and the monotonic time of the next
    } aside;
};

struct backlog { // of one job; exists only while the job has a lane
    struct job *job;
    struct timeout timer;
    struct backlog_lane *lanes; // owned
    size_t lane_count, lane_capacity;
    int64_t trusted_ms;          // Unix time of the cause of the last claim from a lane that is not foreign
    bool is_foreign_turn;        // no foreign lane has had a claim since
    bool needs_rewind;           // rows have gone straight to the disk
    struct share_account charge; // its part of `shares`
};

struct pinned_count { // see pinned_share.h
    struct share_accounts requested, caused, held;
};

struct backlogs {
    struct jobs *jobs;
    struct trigger_sources *sources;
    timer_callback *admit;                                    // examines the backlog whose timer has expired
    void (*renew_hold)(void *context, const struct job *job); // calls retention_trim()
    void *context;
    struct share_accounts shares;       // see backlog_share.h
    struct {                            // the history that cannot be pruned
        struct pinned_count last, next; // of the last query, and of the one in progress
        int64_t counted_ms;             // wall time of the last
        bool is_counting;
        bool has_renewed; // the count follows a renewal of the holds
        struct timeout timer;
    } pinned;
    uint64_t report_ms; // monotonic time from which a refused row is reported again
};

void backlogs_deinit(struct backlogs *backlogs); // call before the jobs are freed

// Returns true if this node decides on the job's runs: as its owner, or in place of one if no node is
// eligible.
bool backlog_is_responsible(const struct job *job);
// Says that a run is due. Copies the row, and fills in its incarnation, and `last_ms` if that is 0.
void backlog_add(struct backlogs *backlogs, struct job *job, struct backlog_row row);
// Stores the row at once, and returns the ticket of that write.
uint64_t backlog_add_durable(struct backlogs *backlogs, struct job *job, const struct backlog_row *row);

// Says that the disk has rows in the lane of `row` that the backlog may not know of.
void backlog_note_stored(struct backlogs *backlogs, struct job *job, struct backlog_row row);

struct backlog_lane *backlog_find_lane(const struct job *job, const struct backlog_row *row);

// Has the job's backlog, if there is one, examined within `delay_ms`.
void backlog_wake(struct backlogs *backlogs, struct job *job, uint64_t delay_ms);
// Reads the rows again that were set aside. Call when this node takes the job over, or learns more about its
// runs.
void backlog_rewind(struct backlogs *backlogs, struct job *job);
// Returns true if a row from before the Unix time `at_ms` may be held up by the disk or by records in
// transit. Later runs wait for that. The first page after a rewind may also hold the proofs of claimed runs.
bool backlog_has_undecided(const struct job *job, int64_t at_ms);

// --- for backlog_admission.c ---

// Returns how many rows at the start of the head are known to come before all of the tail.
size_t backlog_count_ready(const struct backlog_lane *lane);

enum backlog_exit {
    BACKLOG_CLAIMED,   // a stored row stays until the outcome of its run is stored
    BACKLOG_DROPPED,   // the run has an outcome, or needs none
    BACKLOG_SET_ASIDE, // another node decides, or may have; the row returns with backlog_rewind() or from its
                       // trigger
};

void backlog_remove(struct backlogs *backlogs, struct backlog_lane *lane, size_t at, enum backlog_exit exit);
void backlog_drop_lane(struct backlogs *backlogs, const struct job *job,
                       struct backlog_lane *lane); // also on disk
void backlog_rewind_lane(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane);
void backlog_set_tail_aside(struct backlog_lane *lane);
// Writes what must be written, asks for the next pages, and frees what is empty, which may be the job's whole
// backlog.
void backlog_flush(struct backlogs *backlogs, struct job *job);

// --- rows from the disk ---

void backlog_load(struct backlogs *backlogs, struct bytes encoded); // takes the value of BACKLOG_META

#endif
