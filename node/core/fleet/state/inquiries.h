// inquiries.h - the list of what is unsettled, and can be decided only from the history on this or other
// nodes.
//
// Any module may open an inquiry. reconcile/reconciler.h pursues it until it is settled. The list is not
// stored, because each entry follows from records that are.
#ifndef NODE_CORE_FLEET_STATE_INQUIRIES_H
#define NODE_CORE_FLEET_STATE_INQUIRIES_H

#include "crdt/avl_tree.h"
#include "crdt/fair_share.h"
#include "node/core/fleet/state/timer_queue.h"
#include "proto/record/ledger_records.h"

struct self;

enum inquiry_kind {
    INQUIRY_DOUBT,          // did a node that is out of reach start these due times, or this cause?
    INQUIRY_CAUSE,          // has a cause that can no longer run got its record?
    INQUIRY_JOB_CLAIMS,     // has a departed node left claims of this job that no owner looks after?
    INQUIRY_CLAIM,          // does any node know the outcome of such a claim?
    INQUIRY_RUN_RECORD,     // which nodes have yet to begin their task of a run on every node?
    INQUIRY_OWN_TASKS,      // which run records name this node?
    INQUIRY_EXPIRED_RUN,    // which nodes of this run record have dropped its event?
    INQUIRY_UPSTREAM,       // which results of this job have the nodes of its downstream jobs missed?
    INQUIRY_REMOVED,        // do the last due times of a removed trigger have their records?
    INQUIRY_SUMMARY,        // has a run on every node ended, so that its downstream jobs can start?
    INQUIRY_SUMMARY_SEARCH, // which further runs of this job may lack their summary?
    INQUIRY_LATE_TASKS,     // have all tasks of a failed fan-out run succeeded after all?
    INQUIRY_STEP,           // has everything before this step of a chain run ended?
    INQUIRY_CHAIN,          // has this run of a serial chain ended? The detail is a bool, true until then.
    INQUIRY_CUT_OFF, // has an edit cut steps off this chain run? The detail is the u32 of the last one.
    INQUIRY_KIND_COUNT,
};

enum inquiry_state {
    INQUIRY_RESTING, // waits for its timer
    INQUIRY_QUEUED,  // waits for its turn
    INQUIRY_ASKING,
    INQUIRY_OUTDATED, // like INQUIRY_ASKING, but woken meanwhile
};

struct inquiry {
    struct tree_node node; // must be first
    enum inquiry_kind kind;
    struct ledger_occurrence subject; // has only the fields that the kind needs
    enum inquiry_state state;
    struct timeout timer;
    struct inquiry *next;  // in its lane, or among those that are asking
    uint64_t lane;         // the id of the lane that it was last queued in
    uint64_t asked_ms;     // monotonic time at which its query began
    struct node_id payer;  // the key whose share it counts towards, or zero
    uint64_t woken_ms;     // monotonic time of the last inquiry_open()
    uint64_t return_count; // that of membership/contact_history.h when the query began
    uint32_t miss_count;   // incomplete answers in a row
    uint32_t step;         // queries that have been answered since it last rested
    void *context;         // the reconciler's
    void *detail, *list;   // owned, for the kind's own use
};

// A key with limits has one lane. The jobs of all other keys are hashed to a few more, so that a job whose
// node is slow to answer holds up few others. Source: McKenney, "Stochastic Fairness Queueing" (1990).
struct inquiry_lane { // never empty
    uint64_t id;
    struct inquiry *first, *last;
};

struct inquiry_queue {          // of one kind
    struct inquiry_lane *lanes; // owned; they take turns, so that no key can hold up the others
    size_t lane_count, lane_capacity;
    struct inquiry *asking; // those whose query is in progress
    size_t count;           // includes those that rest
    uint64_t rest_ms;       // monotonic time before which no further query starts
};

struct inquiry_survey {                 // what reconcile/reconciler.h has last seen
    uint64_t returned_ms;               // monotonic time at which this node last noticed its return
    uint64_t scan_ms;                   // monotonic time of the next look at all nodes
    uint64_t return_count, contacts_ms; // of membership/contact_history.h, and when that last changed
    size_t departed_count;
    int64_t expired_ms;    // the transient jobs that expired up to this wall time have been checked
    size_t checking_count; // of those, the jobs whose history is still being read
};

#define INQUIRY_UNCONFIRMED_META "unconfirmed" // stores `unconfirmed.stamp`

struct inquiry_skip {
    struct node_id key; // must be the first member
    uint64_t at_ms;     // monotonic time at which inquiry_admit() last failed for it
};

struct inquiries {
    struct tree all; // owns them; ordered by kind and subject
    struct inquiry_queue queues[INQUIRY_KIND_COUNT];
    struct share_accounts steps; // of each key, the INQUIRY_STEP and those about expired events
    struct inquiry_skip *skips;  // owned; sorted
    size_t skip_count, skip_capacity;
    struct timeout timer; // for the next queries
    timer_callback *on_due;
    void *context;
    // Events and run requests that expired up to this wall time have their inquiries. Later ones must not be
    // pruned.
    int64_t surveyed_ms;
    struct inquiry_survey survey;
    struct {               // the events and run requests that this node has accepted without a copy on a peer
        uint64_t stamp;    // of the earliest, or 0
        uint64_t noted_ms; // monotonic time of the latest
    } unconfirmed;
};

// The detail of INQUIRY_CAUSE: the skip record to write if the run has no record.
struct inquiry_cause {
    struct ledger_root root;
    int64_t at_ms;    // wall time at which the cause arose
    int64_t since_ms; // wall time since which it may have a record. If that history is deleted, nothing is
                      // written.
    enum ledger_status status;
    enum {
        INQUIRY_IF_NOT_HERE, // the local disk decides
        INQUIRY_IF_NOWHERE,
    } condition;
    enum {
        INQUIRY_EXPIRED,   // the run still starts if its cause turns up
        INQUIRY_GIVEN_UP,  // a join has stopped waiting
        INQUIRY_UNCLAIMED, // a run request or a backlog's row has expired, and no owner has recorded that
        INQUIRY_UNSEEN,    // it expired while this node was offline, and perhaps all others that knew it
    } origin;
    bool is_unrecorded; // the online nodes have been asked, and had no record
    int64_t expires_ms; // wall time of its expiry, or 0. If set, a cancellation or pause overrides `status`.
    uint64_t request_stamp; // nonzero if the run request is only on disk, and is to be deleted afterwards
};

void inquiries_init(struct inquiries *inquiries, timer_callback *on_due, void *context);
void inquiries_deinit(struct inquiries *inquiries);

// Returns the inquiry, which is added with a zeroed detail of `detail_size` bytes unless it exists. It is
// pursued within `delay_ms`.
struct inquiry *inquiry_open(struct self *self, enum inquiry_kind kind,
                             const struct ledger_occurrence *subject, uint64_t delay_ms, size_t detail_size);
// Like inquiry_open(), for an INQUIRY_STEP about a job of `key`. Returns NULL if it exceeds that key's share.
struct inquiry *inquiry_open_step(struct self *self, const struct node_id *key,
                                  const struct ledger_occurrence *subject, uint64_t delay_ms,
                                  size_t detail_size);
bool inquiry_share_is_used_up(const struct self *self, const struct node_id *key);
// Counts an inquiry, which may be NULL, towards that share until it is closed.
void inquiry_charge(struct self *self, struct inquiry *inquiry, const struct node_id *key);
// Returns true if one pass over events or run requests may open one more inquiry for `key`. A key's records
// times its jobs make millions. `examined` holds the counts of that pass.
bool inquiry_admit(struct self *self, struct share_accounts *examined, const struct node_id *key);
// Returns true if runs of the key go unrecorded because of that share, or have within the last hour.
bool inquiry_has_skipped(const struct self *self, const struct node_id *key);
// Queues an inquiry about a job of `key`, which is NULL if the job is unknown.
void inquiry_enqueue(struct self *self, struct inquiry *inquiry, const struct node_id *key);
// Takes the next inquiry from a lane with fewer than `limit` queries in progress. Returns NULL if there is
// none.
struct inquiry *inquiry_dequeue(struct inquiry_queue *queue, size_t limit);
void inquiry_begin_query(struct self *self, struct inquiry *inquiry); // adds it to `asking`
void inquiry_end_query(struct self *self, struct inquiry *inquiry);
// Opens an INQUIRY_CAUSE, unless there is one. Copies the packed reason to its `list`.
void inquiry_open_cause(struct self *self, const struct ledger_occurrence *run,
                        const struct inquiry_cause *cause, const char *reason, uint64_t delay_ms);
// Has the claims closed that no owner of the job looks after (reconcile/departed_claims.c).
void inquiry_open_claims(struct self *self, const char *job);
void inquiry_wake(struct self *self, struct inquiry *inquiry,
                  uint64_t delay_ms);                           // pursues it within `delay_ms`
void inquiry_close(struct self *self, struct inquiry *inquiry); // for the reconciler; frees it
struct ledger_occurrence inquiry_about(const char *job);        // returns the subject for a whole job
struct ledger_occurrence inquiry_about_chain(const char *job, const struct ledger_root *root);
// Keeps the first job of a serial chain busy until requests/chains/step_inquiry.c has seen the chain run end.
struct inquiry *inquiry_open_chain(struct self *self, const char *job, struct ledger_root root,
                                   uint64_t delay_ms);
// Returns true while a chain run keeps its first job busy.
bool inquiry_has_open_chain(const struct self *self, const char *job);
struct inquiry *inquiry_find(const struct self *self, enum inquiry_kind kind,
                             const struct ledger_occurrence *subject);
// Iterates over the job's inquiries of one kind. Pass NULL as `last` to start; returns NULL at the end.
struct inquiry *inquiry_next(const struct self *self, enum inquiry_kind kind, const char *job,
                             const struct inquiry *last);
// Returns a delay of up to twice `delay_ms` that differs between nodes, so that few write the same record.
uint64_t inquiry_stagger_ms(const struct self *self, uint64_t delay_ms);

#endif
