// step_state.c - decides the state of one step of a chain run from its inputs and its own records.
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/replication/jobs_retention.h"
#include "node/core/requests/chains/chain_tally.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/ledger/run_kind.h"
#include "proto/base/time_units.h"

struct inputs {                             // of one trigger, or of all
    size_t used_count;                      // upstream steps that are part of the chain run
    size_t run_count;                       // runs that they trigger
    const struct chain_step *open;          // one that has not ended
    const struct chain_step *unknown;       // one whose outcome is not stored
    struct upstream_result fired, obstacle; // the latest result that fires, and the worst that does not
    struct ledger_pass pass;
    int64_t ended_ms;
};

static void add_input(struct inputs *inputs, const struct upstream_result *result, bool fires)
{
    ledger_pass_merge(&inputs->pass, result->root.pass);
    inputs->ended_ms = MAX_OF(inputs->ended_ms, result->ended_ms);
    if (fires && (!inputs->fired.job || result->root.pass.at_ms > inputs->fired.root.pass.at_ms))
        inputs->fired = *result;
    if (!fires &&
        (!inputs->obstacle.job || upstream_end_after(result) < upstream_end_after(&inputs->obstacle)))
        inputs->obstacle = *result;
}

// Returns true if a run of the step has this lineage. That proves what has started the run, also when an edit
// has made the trigger newer than its inputs.
static bool has_lineage(const struct chain_step *step, uint64_t lineage)
{
    for (const struct chain_run *run = step->runs; run < step->runs + step->run_count; run++)
        if (run->row->root.lineage == lineage && run->result.end == UPSTREAM_RAN)
            return true;
    return false;
}

static bool has_started(const struct chain_step *from, const struct chain_step *step,
                        const struct upstream_trigger *of)
{
    const struct history_item *row = from->run_count ? from->runs->row : NULL;
    return row && upstream_fires(of, &from->runs->result) &&
           has_lineage(step, ledger_lineage_after(row->job, row->root.lineage, &row->key.cause));
}

// Adds one upstream step. Returns how many of its runs fire the trigger.
static size_t add_edge(struct inputs *inputs, const struct chain_tally *tally, const struct chain_step *step,
                       const struct upstream_trigger *of, struct chain_edge *edge)
{
    const struct chain_step *from = &tally->steps[edge->from];
    struct upstream_result last = from->run_count ? from->runs[0].result : from->input;
    size_t count = 0;
    edge->is_used = from->state != STEP_OUTSIDE && !from->lacks_summary &&
                    (from->state != STEP_ENDED || of->trigger->all || last.ended_ms > of->since_ms ||
                     has_started(from, step, of));
    if (!edge->is_used)
        return 0;
    inputs->used_count++;
    if (from->state != STEP_ENDED ||
        (from->run_count && from->runs[0].awaits_nodes && !step->job->spec.is_per_node))
        inputs->open = from;
    if (from->status == LEDGER_LOST)
        inputs->unknown = from;
    if (!from->run_count) { // without a record, it starts nothing
        last.job = from->name;
        last.status = LEDGER_SKIPPED;
        last.end = UPSTREAM_UNBEGUN;
        add_input(inputs, &last, false);
    }
    for (const struct chain_run *run = from->runs; run < from->runs + from->run_count; run++) {
        const bool fires =
            upstream_fires(of, &run->result) && !(tally->old_node && upstream_is_unreached(&run->result));
        add_input(inputs, &run->result, fires);
        count += fires;
    }
    return count;
}

// A join that lacks an input is left out, as after a manual run of one branch. So is one that is newer than
// all its inputs.
static void add_trigger(struct inputs *all, const struct chain_tally *tally, struct chain_step *step,
                        const struct upstream_trigger *of)
{
    struct inputs with = *all;
    const struct chain_step *outside = NULL;
    size_t run_count = 0, fired_count = 0;
    for (struct chain_edge *edge = step->edges; edge < step->edges + step->edge_count; edge++) {
        if (edge->trigger != of->index)
            continue;
        const size_t count = add_edge(&with, tally, step, of, edge);
        run_count += count;
        fired_count += count > 0;
        outside = edge->is_used ? outside : &tally->steps[edge->from];
    }
    const size_t used_count = with.used_count - all->used_count;
    if (of->trigger->all && used_count && outside)
        step->reason = reason_make(REASON_STEP_WAITS, outside->name);
    const bool has_joined = fired_count == of->trigger->job_count && with.fired.job &&
                            has_lineage(step, ledger_lineage_after(step->name, 0, &with.fired.root.cause));
    const bool is_newer = !with.open && with.ended_ms <= of->since_ms && !has_joined;
    if (!used_count || (of->trigger->all && (used_count < of->trigger->job_count || is_newer)))
        return;
    with.run_count += of->trigger->all ? fired_count == of->trigger->job_count : run_count;
    if (!all->used_count || with.run_count > all->run_count)
        step->trigger = of->index;
    *all = with;
}

// Returns true if an upstream run has started this one, in the same pass as `other`.
static bool is_sibling(const struct chain_run *run, const struct chain_run *other)
{
    const struct attempts_key *key = &run->row->key;
    return run_kind_of_key(key) == RUN_EVENT && !ledger_root_begins_with(&run->result.root, 0, &key->cause) &&
           run->result.end == UPSTREAM_RAN && !upstream_is_cut_off(run->row->reason) &&
           run->result.root.pass.at_ms == other->result.root.pass.at_ms;
}

// Keeps the latest `count` runs, and those of the same pass whose input has been removed since.
static void adopt_runs(struct chain_step *step, size_t count)
{
    while (count < step->run_count && is_sibling(&step->runs[count - 1], step->runs) &&
           is_sibling(&step->runs[count], step->runs))
        count++;
    step->run_count = MIN_OF(step->run_count, count);
    step->state = step->run_count ? STEP_ENDED : STEP_OUTSIDE;
    for (size_t i = 0; i < step->run_count; i++)
        if (step->runs[i].result.status == LEDGER_OPEN)
            step->state = STEP_IN_PROGRESS;
}

// Drops the runs of the step's own triggers, and the records that do not go with `is_reached`.
static void drop_runs(struct chain_step *step, bool is_reached)
{
    size_t count = 0;
    for (const struct chain_run *run = step->runs; run < step->runs + step->run_count; run++)
        if (!ledger_root_begins_with(&run->result.root, run->row->key.due_ms, &run->row->key.cause) &&
            !(is_reached ? upstream_is_unreached(&run->result) : run->result.end == UPSTREAM_AFTERWARDS))
            step->runs[count++] = *run;
    step->run_count = count;
}

// Sets a state for which no record speaks. Of earlier runs, only one in progress still counts.
static void set_state(struct chain_step *step, enum chain_step_state state, enum ledger_status status,
                      struct reason reason)
{
    step->run_count = step->run_count && step->runs[0].result.status == LEDGER_OPEN;
    step->state = step->run_count && state == STEP_ENDED ? STEP_IN_PROGRESS : state;
    step->status = status;
    step->reason = reason;
}

// Returns true if a record of a run that became due at wall time `at_ms` may have been deleted, or can no
// longer come.
static bool is_beyond_history(const struct ingest *ingest, const struct job *job, int64_t at_ms)
{
    return low_water_covers(ingest->jobs, job, at_ms) ||
           at_ms < jobs_retention(ingest->jobs, job->name).since_ms ||
           at_ms + completions_window_ms(ingest->jobs, job) + DAY_MS < ingest->self->wall_ms;
}

static void decide_reached(const struct ingest *ingest, struct chain_step *step, const struct inputs *inputs)
{
    const struct job *job = step->job;
    const struct ledger_pass pass = inputs->fired.root.pass;
    const bool is_join = job->triggers[step->trigger].join != NULL,
               runs_once = is_join && !completions_joins_again(job);
    const bool takes_any = trigger_by_number(jobs_definition(ingest->jobs, job), step->trigger)->outcome ==
                           DEFINITION_OUTCOME_ANY;
    if (step->run_count >= inputs->run_count &&
        (step->runs[0].result.root.pass.at_ms >= pass.at_ms || (runs_once && !pass.is_repeat && !takes_any)))
        adopt_runs(step, inputs->run_count);
    else if (takes_any && job->spec.is_per_node && inputs->ended_ms > ingest->self->wall_ms - MINUTE_MS)
        set_state(step, STEP_DUE, LEDGER_OPEN, reason_make(REASON_STEP_DUE, job->name));
    else if (runs_once && step->run_count)
        set_state(step, STEP_ENDED, LEDGER_MISSED, reason_make(REASON_STEP_RUNS_ONCE, job->name));
    else if (is_beyond_history(ingest, job, inputs->ended_ms))
        set_state(step, STEP_ENDED, LEDGER_LOST, reason_make(REASON_STEP_UNKNOWN));
    else
        set_state(step,
                  is_join && !runs_once && (step->run_count || inputs->pass.is_repeat) ? STEP_DUE_AGAIN
                                                                                       : STEP_DUE,
                  LEDGER_OPEN, reason_make(REASON_STEP_DUE, job->name));
}

static void decide_unreached(const struct ingest *ingest, struct chain_step *step,
                             const struct inputs *inputs)
{
    const struct job *job = step->job;
    const bool gets_record = upstream_has_begun(&step->input) &&
                             completions_records_unreached(ingest->sources, job) &&
                             !(job->spec.is_per_node &&
                               completions_trigger(ingest->sources, job, step->trigger).has_alternatives) &&
                             inputs->ended_ms > MAX_OF(ingest->self->wall_ms - UPSTREAM_UNREACHED_MS,
                                                       ingest->sources->completions.unchained_ms) &&
                             !is_beyond_history(ingest, job, inputs->ended_ms);
    // Each node goes by its own inputs, so a step on every node follows the pass of the obstacle alone.
    const int64_t pass_ms = job->spec.is_per_node ? inputs->obstacle.root.pass.at_ms : inputs->pass.at_ms;
    if (step->run_count && step->runs[0].result.root.pass.at_ms >= pass_ms)
        adopt_runs(step, 1);
    else if (inputs->unknown)
        set_state(step, STEP_ENDED, LEDGER_LOST, reason_make(REASON_STEP_UNKNOWN));
    else
        set_state(step, gets_record ? STEP_UNREACHED : STEP_ENDED, gets_record ? LEDGER_OPEN : LEDGER_SKIPPED,
                  upstream_explain_unreached(&step->input));
}

static bool is_clean_up(const struct ingest *ingest, const struct chain_tally *tally,
                        const struct chain_step *step)
{
    size_t count = 0;
    for (const struct chain_edge *edge = step->edges; edge < step->edges + step->edge_count; edge++) {
        if (trigger_by_number(jobs_definition(ingest->jobs, step->job), edge->trigger)->outcome !=
            DEFINITION_OUTCOME_OK)
            return true;
        count += tally->steps[edge->from].is_clean_up;
    }
    return count == step->edge_count;
}

void chain_step_decide(const struct ingest *ingest, const struct chain_tally *tally, struct chain_step *step)
{
    struct inputs inputs = {0};
    for (uint16_t i = 0; step->edge_count && i < step->job->trigger_count; i++) {
        const struct upstream_trigger of = completions_trigger(ingest->sources, step->job, i);
        add_trigger(&inputs, tally, step, &of);
    }
    if (!inputs.used_count) {
        adopt_runs(step, 1);
        return;
    }
    step->is_clean_up = is_clean_up(ingest, tally, step);
    step->input = inputs.run_count ? inputs.fired : inputs.obstacle;
    step->input.root.pass = inputs.pass;
    drop_runs(step, inputs.run_count > 0);
    if (inputs.open)
        set_state(step, STEP_BLOCKED, LEDGER_OPEN, reason_make(REASON_STEP_WAITS, inputs.open->name));
    else if (inputs.run_count)
        decide_reached(ingest, step, &inputs);
    else
        decide_unreached(ingest, step, &inputs);
    if (step->state == STEP_UNREACHED && tally->old_node)
        set_state(step, STEP_ENDED, LEDGER_SKIPPED, step->reason);
}
