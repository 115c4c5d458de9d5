#include "tests/sim/world/sim_votes.h"

#include "node/core/core_state.h"
#include "node/core/triggers/sources/run_cause.h"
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

// The simulated runner keeps no zones, events or upstream results, so it takes them from the core.
static struct ballot describe(const struct sim_runner *runner, const struct frame_start *frame,
                              const struct definition *definition, const struct ledger_occurrence *occurrence)
{
    struct core *core = runner->node->core;
    const struct job *job = core ? jobs_find(&core->jobs, occurrence->job) : NULL;
    const struct attempts_key key = attempts_key_of(occurrence, occurrence->due_ms);
    const char *problem = NULL;
    struct ballot_box_start start = {.definition = definition,
                                     .occurrence = occurrence,
                                     .node = runner->node->identity->id,
                                     .attempt = frame->attempt,
                                     .due_ms = frame->due_ms + frame->zone_shift_ms};
    if (job && job->spec.zone_tag)
        start.zone = zones_find(&core->self, definition->zone, &problem);
    if (job && (attempts_is_event(&key) || !cause_triggered_ms(&core->sources, job, &key)))
        start.root = cause_root(&core->sources, job, &key);
    else if (job)
        start.root.time_ms = cause_triggered_ms(&core->sources, job, &key);
    return ballot_box_describe(&start, &runner->authority);
}

// Compares starts by what an operator sees, not by the keys that the voters use.
static void check_once(struct sim *sim, const struct sim_start *later)
{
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

void sim_votes_start(struct sim_runner *runner, const struct frame *frame,
                     const struct definition *definition, const struct ledger_occurrence *occurrence)
{
    struct sim *sim = runner->node->sim;
    const uint64_t boottime_ns = sim_node_boottime_ns(runner->node);
    const struct ballot ballot = describe(runner, &frame->start, definition, occurrence);
    struct frame denied = {
        .kind = FRAME_DENIED, .run = frame->run, .start = frame->start, .rule = FRAME_RULE_PENDING};
    struct hash receipt;
    if (ballot_box_consume(&runner->ballots, &ballot, boottime_ns, &receipt)) {
        sim_processes_spawn(runner, frame, definition, occurrence);
        runner->runs[runner->run_count - 1]->receipt = receipt;
        struct sim_start *start = &sim->check->starts[sim->check->start_count - 1];
        start->fence = ballot_fence(&ballot.value);
        check_once(sim, start);
        return;
    }
    if (ballot.value.date_ms) {
        CLEANUP(buffer_deinit) struct buffer drawn = {0};
        uint8_t random[2 * BALLOT_RANDOM_SIZE];
        for (size_t i = 0; i < sizeof random; i++)
            random[i] = (uint8_t)sim_random(sim, 256);
        ballot_box_draw(&runner->ballots, &ballot, random, boottime_ns, &drawn);
        if (sim->witness && sim->witness->on_ballot)
            sim->witness->on_ballot(sim->witness, runner->node, occurrence, buffer_view(&drawn));
        sim_runner_send(
            runner, &(struct frame){.kind = FRAME_BALLOT, .run = frame->run, .data = buffer_view(&drawn)});
    } else {
        denied.rule = 6;
        reason_copy(denied.reason, sizeof denied.reason, REASON_CONST(RUN_WITHOUT_DATE));
    }
    sim_runner_send(runner, &denied);
}
