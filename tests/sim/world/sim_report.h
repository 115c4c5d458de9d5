// sim_report.h - what `status`, `members`, `jobs` and the metrics of one node show to a user.
//
// Scenarios never touch a node's core (tests/check/check_scenarios.py), so that they outlive its design. They
// assert on the commands that started and on replies to control requests, such as those below. Where that is
// not possible, they use these modules, which take and return plain values:
//
//   sim_inspect.h      a node's view of itself and the fleet, and the sizes of its tables
//   sim_inspect_job.h  its view of one job
//   sim_inject.h       states that no fault produces on demand
//   sim_protocol.h     single steps of the protocols between nodes
//   sim_content.h      storing and fetching content without a run
//
// Each function here sends a request and runs the simulation until the reply, so a predicate of
// sim_run_until() must not call it. The test fails if there is no reply.
#ifndef TESTS_SIM_WORLD_SIM_REPORT_H
#define TESTS_SIM_WORLD_SIM_REPORT_H

#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/sim_node.h"

struct sim_report_status {
    enum member_storage storage;
    bool is_clone; // a passive clone
    bool is_clock_trusted;
    uint32_t clock_peer_count; // peers whose clocks it has compared with its own
    uint64_t rejected_count;   // invalid messages and records
};

struct sim_report_member {
    enum control_state state;
    int64_t clock_offset_ms;
    uint64_t slot_count;
    uint64_t idle_bytes_per_day; // a node estimates this only for itself
};

struct sim_report_job {
    bool is_paused;
    struct reason problem; // or empty
};

struct sim_report_metrics {
    uint64_t takeover_count;
    uint32_t differing_zone_count;
};

struct sim_report_status sim_report_status(struct sim_node *node);
struct sim_report_member sim_report_member(struct sim_node *node, const struct sim_node *of);
// `name` includes the namespace, as in "main/backup".
struct sim_report_job sim_report_job(struct sim_node *node, const char *name);
struct sim_report_metrics sim_report_metrics(struct sim_node *node);
// Returns the node's counter for runs with this outcome and packed reason.
uint64_t sim_report_outcome_count(struct sim_node *node, enum ledger_status outcome, const char *reason);

#endif
