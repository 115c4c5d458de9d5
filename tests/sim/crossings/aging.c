#include "tests/sim/crossings/aging.h"

#include "node/io/store/decoded_record.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/scenario.h"

#include <string.h>

enum { NOTICE_MS = 45000 }; // time for a failover, and for the new owner to catch up

bool aging_applies(const struct sim *sim)
{
    return sim->seed % 10000 / 3000 == 2;
}

// Returns true if the row declares the run of `start` missed, long after it has succeeded.
static bool denies_success(const struct sim *sim, const struct event_row *row, const struct sim_start *start)
{
    const struct ledger_occurrence *missed = row_occurrence(row);
    return start->status == LEDGER_OK && !start->is_lost && !start->is_end_lost &&
           row_written_ms(row) > sim->start_wall_ms + (int64_t)start->ended_ms + NOTICE_MS &&
           strcmp(start->job, missed->job) == 0 && hash_equal(&start->cause, &missed->cause) &&
           node_id_equal(&start->target, &missed->target) && missed->due_ms <= start->due_ms &&
           start->due_ms <= row_last_due_ms(row);
}

// Looks at each record as it is written, because a wrong one would be pruned too.
void aging_on_write(struct sim_witness *witness, const struct sim_node *node,
                    const struct effect_write *write)
{
    (void)witness;
    struct sim *sim = node->sim;
    struct buffer copy = {0};
    if (write->kind != EFFECT_WRITE_LEDGER || !aging_applies(sim))
        return;
    buffer_add(&copy, write->envelope.data, write->envelope.size);
    struct decoded_record *record = decoded_record_new(&copy, &write->record);
    for (size_t i = 0; record && i < record->items.count; i++) {
        struct event_row row;
        decoded_record_row(record, i, &row);
        const bool is_missed = (row.kind == EVENT_ROW_SKIP && row.is.skip.status == LEDGER_MISSED) ||
                               (row.kind == EVENT_ROW_RESULT && row.is.result.status == LEDGER_MISSED);
        for (size_t k = 0; is_missed && k < sim->check->start_count; k++)
            if (!sim_rule(sim, SIM_RULE_MONOTONIC, !denies_success(sim, &row, &sim->check->starts[k])))
                sim_fail(
                    sim, "%s records a run of %s as missed that succeeded at %.1f s: %s",
                    node->identity->name, row_job(&row), (double)sim->check->starts[k].ended_ms / 1000,
                    reason_text(row.kind == EVENT_ROW_SKIP ? row.is.skip.reason : row.is.result.reason).text);
    }
    decoded_record_release(record);
}

void aging_shorten_history(struct sim *sim, struct sim_job *job)
{
    if (!aging_applies(sim))
        return;
    if (sim_chance(sim, 700))
        job->keep_ms = MINUTES(1);
    else
        job->keep_runs = 1;
}

void aging_begin(struct sim *sim)
{
    if (!aging_applies(sim))
        return;
    for (size_t i = 0; i < sim->node_count; i++)
        sim->nodes[i]->disk.prunes = true;
}

// Only the boots and member changes that aging_play() causes may start a run.
static void on_start(struct sim_witness *witness, const struct sim_node *node, struct sim_run *run,
                     const struct ledger_occurrence *occurrence)
{
    (void)witness;
    struct sim *sim = node->sim;
    const struct definition_trigger *trigger = sim_jobs_find(sim, name_short_job(occurrence->job))->job.waits;
    bool is_new = trigger && (trigger->kind == DEFINITION_BOOT || trigger->kind == DEFINITION_MEMBER) &&
                  occurrence->trigger != OCCURRENCE_RUN_REQUEST;
    for (size_t i = 0; i + 1 < sim->check->start_count; i++) {
        const struct sim_start *earlier = &sim->check->starts[i];
        is_new &=
            earlier->is_lost || earlier->is_end_lost || !hash_equal(&earlier->occurrence, &run->occurrence);
    }
    if (!sim_rule(sim, SIM_RULE_REPEATED, is_new))
        sim_fail(sim, "%s starts an old run of %s after its history was pruned", node->identity->name,
                 occurrence->job);
}

// Cuts the power of a job's owner, or of any node if there is none.
static void fail_over(struct sim *sim)
{
    struct sim_node *node =
        scenario_owner(sim, sim->jobs->names[sim_random(sim, sim->jobs->name_count)].job.name);
    if (!node)
        node = sim->nodes[sim_random(sim, sim->node_count)];
    sim_node_power_cut(node);
    sim_run(sim, NOTICE_MS);
}

static void switch_all_on(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, NOTICE_MS);
}

// Moves all clocks forward and waits for the pruning, which takes one job a minute. One node may miss that.
static void age(struct sim *sim, uint64_t by_ms)
{
    if (sim_chance(sim, 500))
        fail_over(sim);
    sim->jobs->ahead_ms += (int64_t)by_ms;
    for (size_t i = 0; by_ms && i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], (int64_t)by_ms);
    sim_run(sim, MINUTES(sim->jobs->name_count + 2));
    if (sim_chance(sim, 500))
        switch_all_on(sim);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
    switch_all_on(sim);
    fail_over(sim);
    switch_all_on(sim);
}

static void refute_open_claim(const struct control_reply *reply, void *context)
{
    struct sim *sim = context;
    const struct control_run *row = &reply->is.run;
    if (reply->kind == CONTROL_REPLY_RUN &&
        !sim_rule(sim, SIM_RULE_CLOSED,
                  row->status != LEDGER_OPEN || !row->has_run || row->claimed_ms > sim_wall_ms(sim)))
        sim_fail(sim, "a claim of %s on %s has outlived its outcome", row->job, row->node);
}

void aging_play(struct sim *sim)
{
    static const uint64_t AGES_H[] = {2, 26, 10 * 24, 45 * 24}; // events and requests pin their runs at first
    if (!aging_applies(sim) || sim->failure[0])
        return;
    sim_log(sim, "witness: the history ages");
    sim->witness->on_start = on_start;
    age(sim, 0);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_set_time_source(sim->nodes[i], true);
    const uint64_t age_h = AGES_H[sim_random(sim, COUNT_OF(AGES_H))];
    if (!sim->failure[0])
        age(sim, HOURS(age_h));
    sim_run(sim, MINUTES(sim->jobs->name_count + 2));
    // A former replica deletes its open claims by age only, and holds that of a retry for two days.
    for (size_t i = 0; i < sim->jobs->name_count && !sim->failure[0]; i++)
        if (sim->jobs->names[i].job.keep_ms && (!sim->jobs->names[i].job.retry_times || age_h > 48))
            scenario_request(sim->nodes[0],
                             &(struct control_request){
                                 .kind = CONTROL_RUNS, .job = sim->jobs->names[i].full, .limit = 1000},
                             refute_open_claim, sim);
}
