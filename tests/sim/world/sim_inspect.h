// sim_inspect.h - a node's view of itself and the fleet, and the sizes of its tables.
//
// These queries take no time and send no event, so they can be polled and used in predicates. Otherwise
// prefer sim_report.h for what a user can see. All but the first three need a running network process.
#ifndef TESTS_SIM_WORLD_SIM_INSPECT_H
#define TESTS_SIM_WORLD_SIM_INSPECT_H

#include "proto/local/control_protocol.h"
#include "proto/peer/message.h"
#include "proto/record/member_records.h"
#include "tests/sim/world/sim_node.h"

// Returns whether the network process exists. Unlike for sim_node_is_up(), it may be stopped or asleep.
bool sim_inspect_has_process(const struct sim_node *node);
// Returns whether that process has also loaded its database.
bool sim_inspect_is_loaded(const struct sim_node *node);
// Returns whether it has finished starting, and takes part in scheduling.
bool sim_inspect_is_ready(const struct sim_node *node);

// --- the node itself ---

struct sim_inspect_node {
    int64_t wall_ms;               // the time by which it schedules, as of its last event
    bool is_clock_known;           // its clock is checked, and is either trusted or replaced by fleet time
    uint64_t generation;           // of the process
    uint64_t announced_generation; // higher, if the fleet remembers a later one than the disk did
    bool is_passive;               // as a clone
    bool is_outbound_only;         // it believes that no node can dial it
    struct features features;
    struct member_voter voter;
    enum member_stall stall;
    uint64_t stall_hold_ms; // how long a stall keeps it from work, or 0 if it has had none
    bool has_reservations;  // some of its slots or resources are taken
    bool is_repair_wanted;  // a round of anti-entropy is pending
    bool is_repairing;      // one is in progress
    bool keeps_files;       // it has allocated the state for attached and collected files
    size_t swarm_count;     // transfers of such files
};

struct sim_inspect_node sim_inspect_node(const struct sim_node *node);
// Returns by how much the node extends its timeouts because the fleet seems overloaded.
uint64_t sim_inspect_backoff_ms(const struct sim_node *node);
// These return the traffic counters of the class to which `type` belongs.
uint64_t sim_inspect_sent_bytes(const struct sim_node *node, enum message_type type);
uint64_t sim_inspect_received_bytes(const struct sim_node *node, enum message_type type);

// --- what it holds in memory ---

enum sim_count {
    SIM_COUNT_JOBS,          // compiled jobs, including deleted ones that still have work
    SIM_COUNT_TABLE_ENTRIES, // rows and records of the job table
    SIM_COUNT_RUN_REQUESTS,
    SIM_COUNT_EVENTS,            // events that have not expired
    SIM_COUNT_KEPT_EVENTS,       // all events in memory, including expired ones
    SIM_COUNT_RUNS,              // runs that this node executes
    SIM_COUNT_QUEUE_ENTRIES,     // running, frozen and waiting
    SIM_COUNT_UPSTREAM_RESULTS,  // results kept for downstream jobs
    SIM_COUNT_OPEN_JOINS,        // of the first job with a join, which must exist
    SIM_COUNT_AWAITED_SUMMARIES, // runs whose summary it has yet to write
    SIM_COUNT_RETIRED_SCHEDULES, // replaced schedules whose last due times are not settled
    SIM_COUNT_INBOXES,           // of webhooks and streams
    SIM_COUNT_DELIVERY_IDS,      // that the first inbox remembers, to detect repeats
    SIM_COUNT_HEALTH_REPORTS,    // held as the owner of an alert channel
    SIM_COUNT_EARLY_TAKEOVERS,   // takeover requests that wait for their job to arrive
    SIM_COUNT_EARLY_PROMISES,    // stored promises for jobs that it does not know
    SIM_COUNT_VOTES,
    SIM_COUNT_OWNED_GROUPS,      // concurrency groups whose permits it grants
    SIM_COUNT_USED_GROUPS,       // those in which it holds or awaits a permit
    SIM_COUNT_OWED_RECEIPTS,     // replicated records that it has yet to acknowledge
    SIM_COUNT_SETTLED_HISTORIES, // that anti-entropy remembers as compared
    SIM_COUNT_TRANSFERS,         // of content, in progress
    SIM_COUNT_WATCH_LEASES,      // that other nodes hold
    SIM_COUNT_QUERIES,           // to other nodes, in progress
    SIM_COUNT_WINDOWED_QUERIES,  // those that count against the query window
    SIM_COUNT_ADMITTED_NODES,    // whose admission it holds
    SIM_COUNT_MEMBERS,           // nodes that its gossip knows, in any state
    SIM_COUNT_ALIVE_MEMBERS,     // those that are neither suspect nor dead nor have left
    SIM_COUNT_LINKS,
    SIM_COUNT_RELAYED_LINKS,
    SIM_COUNT_UNVERIFIED_LINKS, // inbound, before the end of the handshake
    SIM_COUNT_DIALS,            // since the process started
};

size_t sim_inspect_count(const struct sim_node *node, enum sim_count what);

// --- background work ---

struct sim_inspect_upkeep { // times are on the node's monotonic clock
    bool is_idle;           // it lets its maintenance rounds wait
    uint64_t next_round_ms;
    bool is_in_round;                // a round has yet to visit some jobs
    size_t due_count;                // jobs whose deadline has passed
    size_t unranked_count;           // jobs whose owner it has yet to determine again
    bool are_jobs_quiet;             // `status` and the alerts may pass over every job
    char next_pruned[NAME_JOB_SIZE]; // the job at which retention continues
};

struct sim_inspect_upkeep sim_inspect_upkeep(const struct sim_node *node);
// Returns how many jobs a round must visit within `within_ms` from now. Some job must have a visit planned.
size_t sim_inspect_visit_count(const struct sim_node *node, uint64_t within_ms);

// --- its view of other nodes ---

struct sim_inspect_member {
    bool is_admitted;                      // the node holds the member's admission
    bool is_counted;                       // as online, when owners are ranked
    bool is_attached;                      // a worker that gets only its view
    bool is_linked;                        // a link to the member is open
    struct address address, clone_address; // zero if unknown
    struct member_voter voter;
};

struct sim_inspect_gossip {
    uint64_t incarnation;  // rises when the member refutes a suspicion
    bool has_small_mtu;    // only small datagrams are sent to the member
    unsigned missed_count; // probes that the member has not answered by datagram
};

enum control_state sim_inspect_state(const struct sim_node *node, const struct sim_node *of);
// Returns how many nodes `status` would count as CONTROL_ALIVE, CONTROL_SUSPECT or CONTROL_DEAD.
size_t sim_inspect_state_count(const struct sim_node *node, enum control_state state);
struct sim_inspect_member sim_inspect_member(const struct sim_node *node, const struct sim_node *of);
// The node must have heard of the member.
struct sim_inspect_gossip sim_inspect_gossip(const struct sim_node *node, const struct sim_node *of);
// Returns whether a node with a slow profile has chosen `monitor` to probe it.
bool sim_inspect_is_monitor(const struct sim_node *node, const struct sim_node *monitor);
// Returns the peer that the worker pings, or NULL.
struct sim_node *sim_inspect_home(const struct sim_node *worker);
// Returns whether the worker holds exactly the records that `peer` computes as its view.
bool sim_inspect_holds_view(const struct sim_node *worker, const struct sim_node *peer);
// Returns for how long into the future the worker has used up its rate of run records and output at `peer`.
int64_t sim_inspect_rate_debt_ms(const struct sim_node *peer, const struct sim_node *worker);
// Returns the node that `node` takes for the owner of a concurrency group.
struct sim_node *sim_inspect_group_owner(const struct sim_node *node, const char *group);

#endif
