// open_occurrences.h - the occurrences of which this node cannot know whether they ran (job/evidence.h).
//
// Such an occurrence is neither started nor given an outcome. It is listed here until
// reconcile/open_settlement.c finds out what happened. The scheduler must go on to later due times, so the
// trigger's cursor moves past the open ones, and this list is then the only trace of them. It is therefore
// written to disk before any later claim, and its due times are passed to the next owner in the takeover
// reply.
//
// An occurrence whose claim is known but whose result is not stays open in the attempt table and is not
// listed. If later runs wait for it, it is noted as a held claim until the next review.
#ifndef NODE_CORE_JOBS_JOB_OPEN_OCCURRENCES_H
#define NODE_CORE_JOBS_JOB_OPEN_OCCURRENCES_H

#include "node/ledger/attempt_table.h"
#include "proto/peer/message.h"
#include "proto/reason/reason.h"

#include <stdlib.h>

struct job;
struct jobs;
struct trigger_state;

#define OPEN_META_PREFIX "open/" // followed by the job's name

enum {
    // Events and run requests listed per job. Further ones are not started either; the warning says so.
    OPEN_CAUSE_MAX = BOUND(64, 2),
    OPEN_RANGE_MAX = MESSAGE_OPEN_MAX, // ranges of due times per job; beyond this, the oldest are joined
    OPEN_NEWEST_COUNT = BOUND(16, 2),
    OPEN_URGENT_MS = 6000, // this close to its expiry, a cause passes those that are in doubt
};

struct open_item { // a range of one trigger's due times, or one event or run request
    uint64_t schedule_version;
    uint16_t trigger;
    struct hash cause; // zero for a range
    // Unix times: the first and last due time, or when the cause arose and when it expires
    int64_t first_ms, last_ms;
    int64_t query_ms; // Unix time before which a former owner does not query the cause again; not stored
};

struct open_claim { // a triggered or manual run that is not claimed again yet, and keeps its place
    struct attempts_key key;
    uint32_t attempt;
    int64_t caused_ms;     // Unix time of its cause
    enum reason_code wait; // what `katydid queue` shows
};

struct open_occurrences {
    struct open_claim *claims; // owned; oldest cause first; not stored
    size_t claim_count, claim_capacity;
    struct open_item *items; // owned
    size_t count, capacity;
    bool is_waiting;   // the owner has postponed something since it last reviewed the job, listed or not
    bool is_unwritten; // the list differs from the one on disk
    bool was_full;     // an item was left out, or two ranges were joined
    char *warning;     // owned; what `status` shows while anything is open, or NULL
    uint64_t review_ms, interval_ms; // monotonic time of the next review, and the time since the last one
    size_t next;                     // index of the next item to query in the current review
};

// Lists the trigger's unhandled due times up to `until_ms`, and moves the cursor past them.
void open_hold_until(struct jobs *jobs, struct job *job, struct trigger_state *state, int64_t until_ms);
// Like open_hold_until(), but only for the due times before the horizon.
void open_hold_due_times(struct jobs *jobs, struct job *job, struct trigger_state *state, int64_t until_ms);
// Returns true if an event or run request that arose at `at_ms` and has no record may have run, and lists it.
bool open_hold_cause(struct jobs *jobs, struct job *job, const struct attempts_key *key, int64_t at_ms,
                     int64_t expires_ms);
// Lists the due times in (after_ms, until_ms]. Returns the last of them, or 0 if there is none.
int64_t open_add_range(struct job *job, const struct trigger_state *state, int64_t after_ms,
                       int64_t until_ms);
void open_note_waiting(struct job *job); // for a postponed attempt or alert, which is not listed
// Returns true if the job's later causes wait for one that may have run since the Unix time `at_ms`.
bool open_keeps_place(const struct jobs *jobs, const struct job *job, int64_t at_ms);
// Notes a held claim, and has the job reviewed within 2 s.
void open_hold_claim(const struct jobs *jobs, struct job *job, const struct open_claim *claim);
// Returns what the oldest held claim waits for, or REASON_NONE unless its cause precedes the Unix time
// `caused_ms`.
enum reason_code open_wait_before(const struct job *job, int64_t caused_ms);

// Copies the ranges of due times for a takeover reply. Returns their number.
size_t open_export(const struct job *job, struct message_open ranges[OPEN_RANGE_MAX]);
// Copies the newest OPEN_NEWEST_COUNT due times of each range, for a takeover request. The replies move the
// horizon, so they must bring the records that settle the range. Returns the number of ranges.
size_t open_list_newest(const struct job *job, struct message_range *ranges, size_t capacity);
// Adds the ranges from a peer's takeover reply, as far as they fit the job's schedule and lie in the past.
// Returns true if the list has changed.
bool open_import(struct jobs *jobs, struct job *job, const struct message_open *ranges, size_t count);

bool open_is_range(const struct open_item *item);
// Returns the key of the item's first occurrence; for a per-node job, that of this node's task.
struct attempts_key open_key(const struct jobs *jobs, const struct job *job, const struct open_item *item);
// Returns the time up to which all of the trigger's due times are neither open nor unhandled.
int64_t open_decided_ms(const struct job *job, const struct trigger_state *state);
// Returns the listed item that equals `item`, or NULL. The pointer is valid until the list changes.
struct open_item *open_find(const struct job *job, const struct open_item *item);
// Removes a listed item. If `rest` is not NULL, it takes the item's place.
void open_replace(struct job *job, struct open_item *item, const struct open_item *rest);

// Requests a review of the job at the next tick, because more may be known now.
void open_review_soon(struct job *job);
// Returns true if a review is due. The caller must then look at everything that was postponed again.
bool open_begin_review(struct jobs *jobs, struct job *job);
// Returns the next item to query in the current review, or NULL if none is left.
const struct open_item *open_next_item(struct job *job);
// Drops the items that are obsolete or have a record now, writes the list and updates the warning.
void open_tidy(struct jobs *jobs, struct job *job);

void open_load(struct jobs *jobs, const char *key, struct bytes value);
void open_forget(struct jobs *jobs, struct job *job); // for a job that was deleted or replaced

// `open` may be NULL. Inline, so that jobs.c does not depend on this module's code.
static inline void open_free(struct open_occurrences *open)
{
    if (!open)
        return;
    free(open->claims);
    free(open->items);
    free(open->warning);
    free(open);
}

#endif
