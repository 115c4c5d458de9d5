// subscriptions.h - buffers the live updates of this node's feed (topics.h).
//
// Without subscribers an update costs one comparison. Otherwise updates are queued until api/api_watch.c
// sends them. They are for display only and may be dropped: they are rate-limited per second (failures get
// twice the limit), and the excess is only counted.
#ifndef NODE_CORE_JOBS_ANSWERS_SUBSCRIPTIONS_H
#define NODE_CORE_JOBS_ANSWERS_SUBSCRIPTIONS_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/local/control_protocol.h"

struct job;

enum {
    SUBSCRIPTIONS_UPDATES_PER_S = 200, // rate limit for updates from this node
    SUBSCRIPTIONS_RECEIVED_PER_S =
        500, // rate limit for updates that a subscriber receives from the whole fleet
    SUBSCRIPTIONS_SIZE_MAX = 32 * 1024, // maximum bytes of queued updates; must fit in one message
    SUBSCRIPTIONS_RECORDS_PER_S = 8,    // rate limit for records sent directly instead of waiting for gossip
    SUBSCRIPTIONS_FLUSH_MS = 20,        // minimum interval between two flushes
    // Minimum interval between messages to subscribers that contain nothing but the number of dropped
    // updates.
    SUBSCRIPTIONS_DROPS_MS = 250,
    SUBSCRIPTIONS_LEASE_MS = 30 * 1000,
    SUBSCRIPTIONS_RENEW_MS = 10 * 1000,
};

struct subscriptions_member { // a node's state as last sent to subscribers
    struct node_id id;
    uint64_t fingerprint;
    struct node_id via; // the peer that forwards the node's updates, or zero if they come directly
};

struct subscriptions {
    struct timer_queue *timers; // borrowed; NULL while there are no subscribers
    struct timeout timer;       // runs while there are subscribers, and sends what is due
    struct buffer updates;      // owned; a list of replies, the body of MESSAGE_WATCH_EVENTS, or empty
    // Updates queued, updates received and records sent in the current second, for the rate limits
    uint32_t queued_count, received_count, record_count;
    uint64_t local_drops; // local updates dropped and not reported yet
    // Monotonic times at which the current one-second rate-limit window began, and at which updates were last
    // sent.
    uint64_t second_ms, flushed_ms;

    // The remaining fields are used while a local client is subscribed.
    bool is_watched;
    char (*jobs)[NAME_JOB_SIZE]; // owned; names of the jobs that changed
    size_t job_count, job_capacity;
    struct subscriptions_member *members; // owned, sorted by id
    size_t member_count, member_capacity;
    // Value of the membership change counter when the nodes' states were last checked.
    uint64_t member_changes;
    uint64_t fleet_drops; // updates dropped on any node and not reported yet
    // Monotonic times at which this node next renews its subscriptions with its peers, and at which it last
    // reported dropped updates.
    uint64_t renew_ms, drops_sent_ms;
};

void subscriptions_deinit(struct subscriptions *watch);

// Queues an update that tells subscribers about a run's result on this node. A result with status LEDGER_OPEN
// means that the run has just started. `job` may be NULL.
void subscriptions_result(struct subscriptions *watch, const struct job *job,
                          const struct ledger_result *result);
void subscriptions_skip(struct subscriptions *watch, const struct job *job, const struct ledger_skip *skip);
void subscriptions_job(struct subscriptions *watch,
                       const char *name); // reports a change to the job's signed records
bool subscriptions_are_open(const struct subscriptions *watch); // true if a client or a peer is subscribed
// Counts an update as dropped. There must be a subscriber.
void subscriptions_drop(struct subscriptions *watch);
// Queues an update with the number of dropped updates, bypassing the rate limit.
void subscriptions_report_drops(struct subscriptions *watch);
bool subscriptions_is_within(uint32_t count, uint32_t per_s, enum ledger_status status);

#endif
