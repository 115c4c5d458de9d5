// member_events.h - membership events (join, leave, dead) recently seen by this node, for jobs with a member
// trigger.
//
//               known when this process started          new node (see below)
//                        |                                        |
//   UNKNOWN <------------'                                        v
//      |  '------ dead or left, no event ----------------------> OUT
//      | alive, no event                                         ^   | alive: `join`
//      '-----------------> IN ------- `dead`, `leave` ----------'   |
//                          ^----------------------------------------'
//
// A starting node first learns of the nodes that it has missed, and those cause no event. A node is new if it
// appears after that period, or if it was admitted after this node and within MEMBER_EVENTS_NEW_MS.
//
// An event is kept while it is among the newest, or its run is unfinished. A node that becomes the owner of a
// job within MEMBER_EVENTS_NEW_MS of the event fires the trigger, unless the ledger shows that it has fired.
// During a partition each side sees the other die and fires. An agent that restarts before it is declared
// dead causes no event.
#ifndef NODE_CORE_JOBS_CAUSES_MEMBER_EVENTS_H
#define NODE_CORE_JOBS_CAUSES_MEMBER_EVENTS_H

#include "node/core/fleet/state/timer_queue.h"
#include "node/core/jobs/causes/member_change_hash.h"
#include "node/core/jobs/causes/run_cause.h"
#include "proto/base/ids.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"

struct trigger_sources;

enum {
    MEMBER_EVENTS_NEW_MS = 600 * 1000,
    MEMBER_EVENTS_COUNT_MAX = BOUND(1024, 2), // newest events that are always kept
    MEMBER_EVENTS_RECORD_MS = 3000,           // how long a join waits for a new record of its node
    MEMBER_EVENTS_START_MS = 60000,           // startup period in which only a recent admission is a join
};

enum member_events_state { MEMBER_EVENTS_UNKNOWN, MEMBER_EVENTS_IN, MEMBER_EVENTS_OUT };

struct member_events_node {
    struct node_id id; // must be first, for sorted_by_node
    enum member_events_state state;
    // The node's generation and incarnation at its last state change, or 0 if it was never seen
    uint64_t generation, incarnation;
};

struct member_events_change {
    struct frame_member member;
    struct hash cause;
    uint8_t record[MEMBER_CHANGE_SIZE]; // `member`, encoded
    int64_t at_ms;                      // wall time of the event
    uint64_t at_now_ms;                 // monotonic time at which this node learned of it
    bool is_seen; // by this process. Otherwise it only serves the runs that it has made due, and fires no
                  // trigger.
};

struct member_events {
    struct member_events_node *nodes; // owned, sorted by id
    size_t node_count, node_capacity;
    struct member_events_change *changes; // owned, oldest first
    size_t change_count, change_capacity;
    size_t pinned_count;  // older ones that the last eviction kept for their runs
    struct timeout timer; // runs while a join waits for the record of its node
};

void member_events_deinit(struct member_events *events);
// Registers the nodes loaded from disk, so that they cause no join event.
void member_events_ready(struct trigger_sources *sources);
// Records a membership event, if there is one, after gossip changed the state of node `id`.
void member_events_on_change(struct trigger_sources *sources, const struct node_id *id);

// Records a change of another worker, which this attached worker's home has seen.
void member_events_receive(struct trigger_sources *sources, const struct hash *cause, struct bytes record);
// Makes a change from the Unix time `at_ms` known that a claim or a row of the backlog has kept. Does nothing
// unless `record` is the change that `cause` identifies.
void member_events_restore(struct trigger_sources *sources, const struct hash *cause, struct bytes record,
                           int64_t at_ms);

// Returns the membership event that the hash `cause` identifies, or NULL if it is no longer kept.
const struct member_events_change *member_events_find(const struct trigger_sources *sources,
                                                      const struct hash *cause);
// Sends the runner the signed records that prove the identity of the node that joined, left or died. Returns
// false if `cause` identifies no known event.
bool member_events_feed(struct trigger_sources *sources, const struct hash *cause);
// Returns a description, for users, of the membership event that `cause` identifies: the node and how it
// changed.
struct reason member_events_explain(const struct trigger_sources *sources, const struct hash *cause);

#endif
