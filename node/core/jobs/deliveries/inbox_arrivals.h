// inbox_arrivals.h - takes deliveries into an inbox, in order, and says when they are safe.
//
// A delivery from a sender is accepted once it is durable here and on the job's online replicas. A replica
// that takes longer than INBOX_COPY_MS is not waited for until it has caught up, like a follower that has
// left Kafka's in-sync replicas.
#ifndef NODE_CORE_JOBS_DELIVERIES_INBOX_ARRIVALS_H
#define NODE_CORE_JOBS_DELIVERIES_INBOX_ARRIVALS_H

#include "node/core/jobs/deliveries/inbox.h"

enum { INBOX_COPY_MS = 2000 };

enum delivery_outcome {
    DELIVERY_ACCEPTED,
    DELIVERY_DUPLICATE, // its delivery id or signed hash is known
    DELIVERY_SHARE_FULL,
    DELIVERY_UNAVAILABLE, // the disk is full or has failed, or the job is gone
};

typedef void delivery_callback(void *context, const char *job, uint64_t tag, enum delivery_outcome outcome);

struct delivery_submission {
    // Needs `is_webhook` and `delivery` for a request, and `position`, `stamp` and `seal` for a line.
    struct event_record event;
    struct bytes data; // at most LIMIT_PAYLOAD_SIZE_MAX; copied
    bool is_forced;    // the share does not apply
    delivery_callback *on_done;
    void *context;
    uint64_t tag;
};

// Signs and stores a delivery. Calls back once: at once if the share or the disk is full, otherwise in the
// order of the job's submissions. A line whose position is known counts as accepted.
void deliveries_submit(struct deliveries *deliveries, struct job *job,
                       const struct delivery_submission *submission);

// Stores a verified delivery that the node `from` has sent, after fetching its payload. Its position must be
// new.
void inbox_arrivals_add_copy(struct inbox *inbox, const struct node_id *from, struct bytes record,
                             const struct hash *id);

// Returns true if a delivery from before `range` waits for its payload.
bool inbox_arrivals_precede(const struct inbox *inbox, struct range range);

void inbox_arrivals_advance(struct inbox *inbox);
// Call when writes have completed, or the disk has failed.
void inbox_arrivals_on_stored(struct deliveries *deliveries);
void inbox_arrivals_deinit(struct inbox_arrivals *arrivals); // does not call back

#endif
