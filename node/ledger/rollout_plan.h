// rollout_plan.h - decides the next step of any rollout: a service's release, `ensure`, a rolling run or an
// upgrade.
//
//   canaries --> stage --> stage --> ... --> done; late nodes still take turns
//       |          |
//       +----------+--> more failures than --max-failures allows: stop
//
// The caller says where each node stands, and carries the step out. A node that falls silent in its turn may
// have been broken by the version, so the rollout goes on only if it would after that node's failure.
// The model is the rolling update of Kubernetes' Deployment.
#ifndef NODE_LEDGER_ROLLOUT_PLAN_H
#define NODE_LEDGER_ROLLOUT_PLAN_H

#include "proto/peer/rollout_message.h"

struct spread;

enum { PLAN_ABSENT_MS = 30 * 1000 }; // a node that has been offline for less is simply awaited

enum plan_standing {
    PLAN_ABSENT,   // offline before its turn; holds nobody up
    PLAN_HOLDING,  // likewise, but for a condition, drain or pause
    PLAN_BLOCKED,  // cannot start the version until an operator acts
    PLAN_EXPECTED, // will soon be ready
    PLAN_READY,
    PLAN_ON_TRIAL,
    PLAN_SILENT, // offline since its turn began, and still awaited
    PLAN_LOST,   // the same, but given up
    PLAN_FAILED,
    PLAN_PASSED,
    PLAN_STANDING_COUNT,
};

struct plan {                    // starts zeroed, but for `stages`
    const struct spread *stages; // borrowed
    uint32_t node_count;
    uint32_t counts[PLAN_STANDING_COUNT];
    struct node_id examples[PLAN_STANDING_COUNT]; // the last node that was added with each standing
    uint32_t doubted_count; // nodes that had passed, and now have another standing because they fell silent
    bool has_silent_canary; // among those
};

enum plan_step {
    PLAN_STOP,          // too many nodes have failed
    PLAN_STOP_FOR_LOST, // or would have, if the lost ones did
    PLAN_AWAIT_SILENT,  // or the silent ones
    PLAN_AWAIT_TRIALS,
    PLAN_NEXT_STAGE,
    PLAN_AWAIT_READY,
    // From here on, no node can take its turn now:
    PLAN_AWAIT_OPERATOR, // too many are blocked
    PLAN_NONE_PASSED,
    PLAN_DONE,
};

struct plan_decision {
    enum plan_step step;
    uint32_t stage_size;  // at least 1: the canaries that still have to pass, or else --rolling
    uint32_t stage_end;   // number of nodes that have had their turn once the current stage is full
    uint32_t begun_count; // that have had it so far
    uint32_t ended_count; // and are not awaited
};

enum plan_standing plan_standing_of(enum rollout_phase phase, bool is_offline);
void plan_add(struct plan *plan, enum plan_standing standing,
              const struct node_id *node); // `node` may be NULL
struct plan_decision plan_decide(const struct plan *plan);
uint32_t plan_stage_size(const struct spread *stages, uint32_t node_count); // after the canaries; at least 1

struct plan_turn { // a node that has yet to take its turn
    struct node_id target;
    const char *name;
    uint32_t attempt; // above 1 if the node repeats its turn
    bool is_offline, may_sleep;
};

// Sorts repeated turns first, then by name, alike on every peer. Nodes that may sleep follow the others,
// because they make poor canaries. Offline nodes come last, which gives them time to return.
void plan_sort(struct plan_turn *turns, size_t count);

#endif
