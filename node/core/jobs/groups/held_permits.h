// held_permits.h - the concurrency-group permits that this node holds or has requested.
//
//             queue entry created               granted                 queue entry removed
//   (none) ---------------------> wanted -----------------> held -----------------------------> (none)
//
// A permit is the gate of a run queue entry (queue/run_queue.h) and lives as long as that
// entry: from when the attempt is due until its run ends. Other modules see a run that waits for a permit as
// simply queued. An adopted run holds a permit without requesting one.
//
// The group's owner is always sent the full list: held permits, then the first waiting ones. A grant is valid
// only if the permit was in the list that the owner saw and in every list since, and no query has been
// answered since, because the querying node relies on that answer.
#ifndef NODE_CORE_JOBS_GROUPS_HELD_PERMITS_H
#define NODE_CORE_JOBS_GROUPS_HELD_PERMITS_H

#include "node/core/fleet/state/timer_queue.h"
#include "node/core/jobs/queue/queue_entry.h"
#include "proto/peer/permit_list_message.h"

struct job;
struct reason;

enum {
    // Interval for resending our permit requests until the concurrency group's owner confirms them
    PERMITS_RETRY_MS = 1000,
    // Interval for resending our list of permits when no request awaits confirmation, in case the concurrency
    // group's owner has lost it
    PERMITS_REPEAT_MS = 5000,
    PERMITS_SILENT_MS = 3000,
};

struct permit {
    struct tree_node by_rank; // must be the first member
    struct queue_gate gate;
    struct permits_group *group;
    uint64_t id, scope;
    int64_t due_ms;
    // This node sends its permits to the group's owner in numbered lists. These are the numbers of the first
    // and last list in the unbroken series that included this permit, or 0 if none did.
    uint64_t first_serial, last_serial;
    uint64_t waited_ms; // time spent waiting for the grant
    char *holder; // owned; name of a job that holds one of the group's permits, as last reported, or NULL
    // The group's concurrency limit, and the number of permit holders that its owner last reported
    uint16_t limit, held_count;
    int64_t exceeded_ms; // Unix time since which the owner reports more holders than `limit`, or 0
    uint8_t priority;
    bool is_held;
    char job[];
};

struct permits_group {
    char name[NAME_JOB_SIZE]; // "namespace/name"; must be the first member
    struct tree permits;      // owned
    size_t waiting_count;
    uint64_t serial;      // serial number of the last permit list sent to the group's owner
    uint64_t send_ms;     // time at which the permit list must next be sent to the group's owner
    uint64_t silent_ms;   // start of the current wait for a reply from the owner, or 0 if not waiting
    struct node_id owner; // recipient of the last list
    // Node that the group's owner must hear from before it grants permits, or zero if none
    struct node_id awaited;
};

struct permits {
    struct jobs *jobs;
    struct permits_group **groups; // owned, sorted by name
    size_t count, capacity;
    uint64_t serial;      // last serial number assigned to a permit or a list
    struct timeout timer; // started by groups_init(); hastened when a list or a permit table has changed
};

void permits_deinit(struct permits *permits);
// Requests a permit for a queue entry. Does nothing if the job is not in a group.
void permits_add(struct permits *permits, const struct job *job, struct queue_entry *entry, int64_t due_ms);
// Returns the queue entry's permit, or NULL if the entry needs none
const struct permit *permits_of(const struct queue_entry *entry);
const char *permits_group_name(const struct permit *permit); // without the namespace
void permits_sweep(struct permits *permits); // releases the permits whose queue entries were removed

// Builds the list of permits that this node holds or wants in a concurrency group, to be sent to the group's
// owner. `query` is the id of the query being answered, or 0 if there is none. Forgets the group if no
// permits are left. Free the list with permit_list_deinit().
struct permit_list permits_list(struct permits *permits, const char *name, uint64_t query);
// Finds a run of the job on this node whose group is over its limit, as it can be after a partition. Returns
// the Unix time since which that is known, or 0.
int64_t permits_find_problem(const struct permits *permits, const struct job *job, struct reason *ret);
void permits_receive(struct permits *permits, const struct permit_list *list); // applies the owner's reply

#endif
