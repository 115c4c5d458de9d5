// sim_rule.h - the invariants that the simulator checks, with a count of how often each was exercised.
//
// An invariant that is never exercised proves nothing, so sim_seeds fails in that case. Rule numbers refer to
// docs/design/protocol.md; sim_rule_text describes each invariant.
#ifndef TESTS_SIM_INVARIANTS_SIM_RULE_H
#define TESTS_SIM_INVARIANTS_SIM_RULE_H

#include "tests/sim/invariants/sim_exemption.h"

enum sim_rule {
    SIM_RULE_SIGNED,     // rule 1
    SIM_RULE_FORGED,     // rule 1
    SIM_RULE_ALLOWED,    // rule 3
    SIM_RULE_EARLY,      // rule 4
    SIM_RULE_DUE,        // rule 4
    SIM_RULE_DENIED,     // rules 1 to 5, as checked by the runner
    SIM_RULE_TAKEOVER,   // rule 6
    SIM_RULE_GIVEN_UP,   // rule 6
    SIM_RULE_PROMISED,   // rule 7
    SIM_RULE_RUNNING,    // rule 8
    SIM_RULE_ATTEMPT,    // rule 8
    SIM_RULE_DUPLICATE,  // rules 6 to 8
    SIM_RULE_TABLES,     // rule 2
    SIM_RULE_OWNERS,     // rule 2
    SIM_RULE_ONE_OWNER,  // rule 6
    SIM_RULE_MEMBERS,    // rule 11
    SIM_RULE_SUSPECTED,  // rule 11
    SIM_RULE_OUTCOME,    // rule 5
    SIM_RULE_INVENTED,   // rule 4
    SIM_RULE_ACCURATE,   // rule 5
    SIM_RULE_SAME,       // rules 2, 5 and 12
    SIM_RULE_MONOTONIC,  // rule 5
    SIM_RULE_REPLICATED, // rule 12
    SIM_RULE_EFFORT,
    SIM_RULE_PASSIVE,
    SIM_RULE_CLONES,
    SIM_RULE_CAPACITY,
    SIM_RULE_PARALLEL,
    SIM_RULE_PINNED,
    SIM_RULE_THAWED,
    SIM_RULE_QUEUED,
    SIM_RULE_DISPATCH, // rule 8
    SIM_RULE_FANOUT,
    SIM_RULE_GROUP,
    SIM_RULE_REPEATED, // this and the following: sim_failover.h
    SIM_RULE_MISSED,
    SIM_RULE_LISTED,
    SIM_RULE_FOLLOWED,
    SIM_RULE_STATUS,
    SIM_RULE_REPORTED, // this and the following: crossing_check.h
    SIM_RULE_REQUIRED,
    SIM_RULE_UNEXPECTED,
    SIM_RULE_UPSTREAM,
    SIM_RULE_RETRIES,
    SIM_RULE_OVERLAP,
    SIM_RULE_DEFINITION,
    SIM_RULE_HEALTHY,
    SIM_RULE_CLOSED,
    SIM_RULE_ACCEPTED, // this and the following: burst_model.h
    SIM_RULE_ORDER,
    SIM_RULE_CANCELLED,
    SIM_RULE_ONCE, // this and the following: voting_run.h
    SIM_RULE_FENCE,
    SIM_RULE_DURABLE,
    SIM_RULE_PROMPT,
    SIM_RULE_ELECTED,
    SIM_RULE_CAUGHT_UP,
    SIM_RULE_RECORDED,
    SIM_RULE_COUNT
};

enum sim_campaign {         // what a seed generates
    SIM_CAMPAIGN_RANDOM,    // sim_world.h
    SIM_CAMPAIGN_CROSSINGS, // crossing_run.h
    SIM_CAMPAIGN_BURSTS,    // burst_run.h
    SIM_CAMPAIGN_VOTING,    // voting_run.h
};

enum sim_campaign sim_rule_campaign(enum sim_rule rule); // the campaign that must exercise the rule
const char *sim_rule_text(enum sim_rule rule);

struct sim;
// Counts one check of `rule` and returns `holds`.
bool sim_rule(struct sim *sim, enum sim_rule rule, bool holds);
// Like sim_rule(), but returns true unless `exemption` is EXEMPT_NONE. Such a check cannot fail, so it does
// not count as exercised. If the rule does not hold, counts one use of the exemption.
bool sim_rule_unless(struct sim *sim, enum sim_rule rule, bool holds, enum sim_exemption exemption);

#endif
