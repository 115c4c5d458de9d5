#include "tests/sim/world/sim_votes.h"

#include "node/core/core_state.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/unit/support/support_trust.h"

struct sim_record sim_votes_sign_list(const struct sim_node *at, uint64_t voters, bool is_forced)
{
    const struct sim *sim = at->sim;
    const struct authority_log_head head = authority_log_get_head(&at->core->self.authority);
    struct node_id nodes[LIMIT_VOTER_COUNT_MAX];
    struct authority_entry entry = {
        .change = AUTHORITY_VOTERS,
        .voters = {.nodes = nodes, .forced_ms = is_forced ? sim_wall_ms(sim) : 0}};
    struct sim_record record = {0};
    for (size_t i = 0; i < 64 && entry.voters.node_count < COUNT_OF(nodes); i++)
        if (voters >> i & 1)
            nodes[entry.voters.node_count++] = sim->nodes[i]->identity->id;
    record.id =
        support_sign_entry(&sim->fleet->root, head.number + 1, &head.id.hash, entry, &record.envelope);
    return record;
}

// Compares starts by what an operator sees, not by the keys that the voters use.
void sim_votes_started(struct sim *sim, const struct ballot *ballot)
{
    struct sim_start *later = &sim->check->starts[sim->check->start_count - 1];
    later->fence = ballot_fence(&ballot->value);
    for (const struct sim_start *earlier = sim->check->starts; earlier < later; earlier++) {
        if (!earlier->fence || earlier->due_ms != later->due_ms ||
            !hash_equal(&earlier->cause, &later->cause) || !node_id_equal(&earlier->target, &later->target) ||
            strcmp(earlier->job, later->job) != 0)
            continue;
        const bool has_failed = ledger_status_is(earlier->status, LEDGER_IS_COMMAND_FAILURE) ||
                                (earlier->is_judged && earlier->status == LEDGER_OK);
        if (!sim_rule(sim, SIM_RULE_ONCE, has_failed && earlier->fence < later->fence))
            sim_fail(sim,
                     "n%zu starts attempt %u of the at-most-once job %s, due %lld, after attempt %u on n%zu",
                     later->node + 1, later->attempt, later->job, (long long)later->due_ms, earlier->attempt,
                     earlier->node + 1);
    }
}
