// inbox.h - the deliveries of one job that this node has: webhook requests, or the lines of a stream.
//
//     request or line --> inbox_arrivals.h --> row of the backlog --> delivery_runs.h --> settled
//                                 ^                    |                                    |
//                                 +--------------- inbox_sync.h: other nodes <--------------+
//
// A delivery is a signed event that is not gossiped. It stays on disk until its run has ended, and is then
// settled: deleted, with only its position remembered. Positions are consecutive, so an inbox takes a few
// ranges of memory however many deliveries wait. Whether a delivery still needs its run thus does not depend
// on the history, which may be pruned. The model is a Kafka partition with its consumer's offsets.
#ifndef NODE_CORE_JOBS_DELIVERIES_INBOX_H
#define NODE_CORE_JOBS_DELIVERIES_INBOX_H

#include "crdt/fair_share.h"
#include "node/core/effect.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/ledger/delivery_row.h"

struct backlogs;
struct definition;
struct definition_trigger;
struct job;
struct ledger;

struct inbox {
    struct inbox_id id;
    struct deliveries *deliveries; // borrowed
    struct timeout timer;
    struct share_owner owner; // the key of the job
    struct range_set held;    // durable on this node
    struct range_set done;    // of an INBOX_BROADCAST: held only for other nodes
    struct range_set settled;
    struct range_set seen; // held, settled or arriving
    size_t read_count;     // disk queries in progress

    struct inbox_arrivals {
        struct inbox_arrival *items; // owned; oldest first
        size_t count, capacity;
        uint64_t size_bytes;        // of those that are not held yet
        struct event_position next; // of this gateway's next delivery
    } arrivals;

    struct inbox_sync {
        struct inbox_partner *partners; // owned; sorted by id
        size_t count, capacity;
        uint64_t
            listed_ms; // monotonic time at which the partners were chosen, or 0 if they have changed since
        uint64_t offer_ms;       // earliest monotonic time of the next offers
        struct range pulled;     // the last range asked for
        uint64_t pull_ms;        // monotonic time until which its records are awaited, or 0
        uint64_t rewind_ms;      // earliest monotonic time to ask again for ranges before `pulled`
        struct node_id old_node; // a node that would need the deliveries and cannot get them, or zero
        bool is_holder;          // this node is one of those that should have the deliveries
        bool has_hidden_nodes;   // of an INBOX_BROADCAST: some of the job's nodes are no partners
    } sync;

    struct inbox_runs {
        struct delivery_run *items; // owned; sorted by cause
        size_t count, capacity;
        uint64_t sweep_ms;      // earliest monotonic time of the next look at them
        uint64_t orphaned_ms;   // monotonic time since which the job takes no such deliveries here, or 0
        struct range_set aging; // `done` as it was at the monotonic time `aging_ms`
        uint64_t aging_ms;
        // Of an INBOX_BROADCAST: checked for requests that no node owes, since the job's nodes had
        // `nodes_tag`
        struct range_set reviewed;
        uint64_t nodes_tag;
        uint64_t review_ms; // earliest monotonic time of the next page
        enum { INBOX_REVIEW_OPEN, INBOX_REVIEW_READING, INBOX_REVIEW_DONE } review;
        bool is_recovering;  // claimed runs wait for their deliveries, and so do all later ones
        bool was_wanted;     // the job has taken such deliveries here since they were last given up
        bool is_listed;      // the backlog knows of the stored deliveries
        struct hash checked; // the delivery whose id was last looked up
        enum { INBOX_CHECK_OPEN, INBOX_CHECK_NEW, INBOX_CHECK_DUPLICATE } check;
    } runs;

    struct inbox_doubt { // the request that last had to wait (delivery_doubt.h)
        int64_t at_ms;   // Unix time since which it may have run, or 0 if none waits
        struct node_id gateway;
    } doubt;
};

struct inbox_read { // a disk query
    struct inbox *inbox;
    void (*on_done)(const struct inbox_read *read);
    struct node_id node; // this and the next two are for `on_done`
    struct hash cause;
    struct range range;
    uint64_t query;
    struct buffer rows; // owned; see inbox_next_record()
    bool has_failed;
};

struct deliveries {
    struct self *self;
    struct jobs *jobs;
    struct ledger *ledger;
    struct backlogs *backlogs;
    timer_callback *maintain; // does all that an inbox has to do
    void *context;
    struct inbox **items; // owned, as is each; sorted by id
    size_t count, capacity;
};

struct inbox_id inbox_id_of(const struct job *job, enum inbox_source source);
enum inbox_source inbox_webhook_source(const struct job *job);
struct inbox *inbox_find(const struct deliveries *deliveries, struct inbox_id id);
struct inbox *inbox_get(struct deliveries *deliveries, struct inbox_id id);
void inbox_free(struct inbox *inbox); // the other modules must have released their parts
void inbox_load(struct deliveries *deliveries, struct bytes encoded); // takes the value of DELIVERY_META

struct job *inbox_job(const struct inbox *inbox); // NULL if that incarnation of the job does not exist here

// Returns the trigger that deliveries from `source` fire in this version of their job, or NULL.
const struct definition_trigger *inbox_trigger(enum inbox_source source, const struct definition *definition);

// Returns a row that names the inbox's lane of the backlog, and comes before all its rows.
struct backlog_row inbox_lane(const struct inbox *inbox);

// Has `deliveries.maintain` called by the monotonic time `at_ms`; the lazy form saves wake-ups.
void inbox_wake(struct inbox *inbox, uint64_t at_ms);
void inbox_wake_lazy(struct inbox *inbox, uint64_t at_ms);

// Returns how many bytes the job may have waiting here: as many as all jobs together leave free of the
// store's size limit. One job can thus take half, and some space always remains for the others. The jobs of a
// restricted key count as one. Source: Choudhury and Hahne, "Dynamic Queue Length Thresholds for
// Shared-Memory Packet Switches" (1998).
uint64_t inbox_share_bytes(const struct inbox *inbox);
uint64_t inbox_used_bytes(const struct inbox *inbox);

bool inbox_has_open(const struct inbox *inbox); // true if a delivery may still need a run
bool inbox_is_finished(const struct inbox *inbox, struct range range); // true if done or settled
void inbox_finish(struct inbox *inbox, struct range range); // the deliveries need no further run on this node
void inbox_settle(struct inbox *inbox, struct range range); // nor are they held for others
void inbox_forget(struct inbox *inbox, uint64_t series);    // drops all of that series and the earlier ones

// Starts a query of the inbox's job, and returns its id. `read.on_done` gets the rows.
uint64_t inbox_read(struct inbox_read read, struct effect_query query);
enum delivery_precedent
inbox_read_precedent(const struct inbox_read *read); // the answer to EFFECT_QUERY_DELIVERY_ID

#endif
