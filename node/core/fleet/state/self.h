// self.h - this node's own state: identity, current time, replicated data and pending effects.
//
// Every core module depends on this one. State about other nodes starts in membership/fleet_membership.h.
#ifndef NODE_CORE_FLEET_STATE_SELF_H
#define NODE_CORE_FLEET_STATE_SELF_H

#include "crdt/authority_log.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/record_queue.h"
#include "gossip/random.h"
#include "node/core/event.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/disk_read.h"
#include "node/core/fleet/state/inquiries.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/quarantine.h"
#include "node/core/fleet/state/time_share.h"
#include "node/core/fleet/state/time_zones.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/core/fleet/state/verified_records.h"
#include "proto/base/address.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/base/name_validation.h"
#include "proto/local/metrics_counters.h"
#include "proto/reason/reason.h"
#include "proto/record/member_records.h"
#include "proto/record/signed_envelope.h"

// Limits on the calendar work for one event, in the steps of calendar/due_times.h.
enum {
    // A loop over jobs that has done this much continues in a later event
    SELF_CALENDAR_STEPS = BOUND(10000, 2),
    // From here on, loops that cannot be interrupted put their searches off
    SELF_CALENDAR_STEPS_MAX = BOUND(200000, 40),
};

struct self {
    struct node_id id;
    struct envelope_signer signer;
    uint8_t datagram_secret[32];
    struct fleet_id fleet;
    uint8_t instance[16];
    uint64_t generation; // counts the starts of the agent; part of this node's run ids
    // The generation (count of agent starts) that this node announces to peers. If another machine uses the
    // same key, it is raised above that machine's (clone/clone_detection.h).
    uint64_t announced;
    uint64_t booted_ms; // monotonic time at which this process started
    struct address addresses[LIMIT_ADDRESS_COUNT_MAX];
    size_t address_count;
    struct reason listeners;      // see EVENT_LISTENERS
    struct reason policy_problem; // see FRAME_HEARTBEAT
    uint32_t dropped_guest;       // the last that was logged; see struct event
    uint64_t dropped_guest_ms;    // monotonic, or 0
    enum member_confined confined;
    char confined_text[LIMIT_TEXT_SIZE_MAX];
    char version[NAME_SIZE];
    struct features features;
    enum profile profile;
    bool drained;              // by one of the next two
    bool is_drain_ordered;     // by `katydid drain`
    struct reason aside;       // why the node has stepped aside (scheduler/hand_back.h), or empty
    uint64_t drain_request;    // the last one applied (NODE_RECORD_DRAIN_SHIFT)
    bool is_expelled;          // this node has learned that it was expelled
    uint16_t slots;            // number of processes that the runner can run at once; may be 0
    struct resources capacity; // resources available for runs; points into `resources`
    struct resources_item resources[RESOURCES_COUNT_MAX];

    bool is_booted, is_loaded;
    uint64_t handover_ms; // while stopping: monotonic time from which other nodes get its jobs
    bool is_handing_over; // that time has come
    bool is_resumed;      // as in FRAME_HELLO
    bool is_stopping;     // the agent only waits for the results of its last runs, and starts nothing
    bool is_runner_ready; // the runner has reported the runs in progress
    bool is_ready;        // the disk is loaded and the runner is ready, so this node may own jobs
    enum event_storage storage;
    struct event_store_space store_space;
    struct event_retention retention;
    uint64_t settled_ticket; // all disk writes up to this sequence number have completed

    // The time of the event being handled.
    uint64_t now_ms;
    int64_t wall_ms;
    uint64_t boottime_ns;
    struct clock clock;
    struct stamp_clock stamps;
    struct random random; // the core's only source of randomness

    struct authority_log authority;
    struct directory directory;
    struct table table;
    struct event_set events; // unexpired custom events (causes/custom_events.h)
    struct zones zones;
    struct quarantine quarantine;
    struct time_shares time_shares;
    struct verified_records verified;

    struct metrics metrics;
    struct outbox outbox;
    struct timer_queue timers;
    struct inquiries inquiries;
    struct tree reads;           // owned; see disk_read.h
    struct timeout repeat_timer; // for those that have failed
    struct record_queue unfed;   // records that have yet to go to the runner (runner_feed.h)
    struct timeout feed_timer;
    uint64_t last_id;    // counter for the ids of queries and transfers; 0 stands for the load at startup
    uint64_t rejected;   // number of records and packets rejected since startup
    struct effort {      // work done for the current event; the simulator checks it against limits
        uint64_t scores; // (job, node) rendezvous scores computed
        uint64_t calendar_steps;
        uint64_t graph_steps; // see jobs/causes/chain_graph.c
        uint64_t signatures;  // peer signatures verified
        // True if the current event must be handled quickly, so work that was postponed earlier is not
        // resumed during it (core.c).
        bool is_brief;
    } effort;
};

#endif
