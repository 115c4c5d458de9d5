// sim_exemption.h - the circumstances that excuse a violation of an invariant (sim_rule_unless).
//
// An exemption must be one that a user would accept, and must follow from what the simulator did or saw
// itself: injected faults, operator commands, started processes. What a node says may narrow it, but never
// grants it.
#ifndef TESTS_SIM_INVARIANTS_SIM_EXEMPTION_H
#define TESTS_SIM_INVARIANTS_SIM_EXEMPTION_H

#include "proto/base/base.h"

enum sim_exemption { // described in sim_exemption.c
    EXEMPT_NONE,
    EXEMPT_DUE_CLOCK_OFF,
    EXEMPT_DENIED_EDITED,
    EXEMPT_DENIED_ZONE_REMOVED,
    EXEMPT_DENIED_CLOCK_OFF,
    EXEMPT_DENIED_LOST_DATA,
    EXEMPT_DENIED_TIME_UNKNOWN,
    EXEMPT_DENIED_NO_SECRET,
    EXEMPT_PROMISE_UNREACHABLE,
    EXEMPT_PROMISE_DISK,
    EXEMPT_PROMISE_CLONED,
    EXEMPT_ATTEMPT_LOST,
    EXEMPT_ATTEMPT_FLEET_TIME,
    EXEMPT_DUPLICATE_EARLY,
    EXEMPT_DUPLICATE_SEEMED_DEAD,
    EXEMPT_DUPLICATE_END_UNKNOWN,
    EXEMPT_DUPLICATE_DISTURBED,
    EXEMPT_DUPLICATE_CLONED,
    EXEMPT_DUPLICATE_LOST_DATA,
    EXEMPT_DUPLICATE_PACKET_LOSS,
    EXEMPT_OUTCOME_RUNNING,
    EXEMPT_OUTCOME_GROUP_FULL,
    EXEMPT_OUTCOME_LEFT_UNHEARD,
    EXEMPT_OUTCOME_FORGED,
    EXEMPT_OUTCOME_CUT_OFF,
    EXEMPT_OUTCOME_RESTORED,
    EXEMPT_OUTCOME_ALL_LOST_DATA,
    EXEMPT_INVENTED_CLOCK_BEHIND,
    EXEMPT_ACCURATE_CLOCK,
    EXEMPT_ACCURATE_JUDGED,
    EXEMPT_SAME_CHANGING,
    EXEMPT_MALICIOUS,
    EXEMPT_FANOUT_DISTURBED,
    EXEMPT_MONOTONIC_RESTORED,
    EXEMPT_MONOTONIC_CLONED,
    EXEMPT_REPLICATED_ANCIENT,
    EXEMPT_GROUP_SPLIT,
    EXEMPT_GROUP_UNREPORTED,
    EXEMPT_QUEUE_LOST_DATA,
    EXEMPT_PINNED_ADOPTED,
    EXEMPT_THAWED_RESUMING,
    EXEMPT_PASSIVE_NOT_STORED,
    EXEMPT_MISSED_BUSY,
    EXEMPT_MISSED_POISON,
    EXEMPT_MISSED_REPORT_ONLY,
    EXEMPT_REPORTED_PAUSED,
    EXEMPT_REPORTED_RECOVERED,
    EXEMPT_HEALTHY_DEAD_BRANCH,
    EXEMPT_DURABLE_STORE_FULL,
    EXEMPT_DURABLE_RESTORED,
    EXEMPT_VOTING_RESTORED,
    EXEMPT_VOTING_END_LOST,
    EXEMPT_VOTING_CLOCK,
    EXEMPT_VOTING_CHANGED,
    EXEMPT_VOTING_TOO_OLD,
    EXEMPT_VOTING_INTERRUPTED,
    EXEMPT_TINY_HISTORY,
    EXEMPT_TINY_JOURNAL,
    EXEMPT_COUNT
};

// True with tiny bounds. A simulation then reaches two limits of docs/reference/bounds.md, which
// EXEMPT_TINY_* excuse.
#define SIM_IS_TINY BOUND(false, true)

static inline enum sim_exemption sim_exempt_if(bool applies, enum sim_exemption exemption)
{
    return applies ? exemption : EXEMPT_NONE;
}

// Prints how many violations each exemption has excused.
void sim_exemption_print(const uint64_t counts[EXEMPT_COUNT], bool includes_unused);

#endif
