#include "node/core/scheduling/triggers/dead_path.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/causes/chain_graph.h"
#include "node/core/jobs/causes/open_joins.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/run_kind.h"

#include <string.h>

enum {
    JOIN_MS = 5000,      // most joins are complete sooner, and need no query
    STAND_IN_MS = 10000, // a replica looks whether the owner has decided
};

static struct attempts_key key_of(const struct schedule *schedule, const struct job *job, uint16_t trigger,
                                  const struct ledger_root *root)
{
    const struct hash cause = chain_key_unreached(root);
    return cause_key(schedule->sources, job, trigger, &cause);
}

static void write_skip(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                       const struct upstream_result *input, struct ledger_root root)
{
    const struct reason reason = upstream_explain_unreached(input);
    const struct ledger_skip skip = {.occurrence = jobs_occurrence(job, key),
                                     .count = 1,
                                     .status = LEDGER_SKIPPED,
                                     .reason = reason.packed,
                                     .root = root};
    struct self *self = schedule->self;
    table_shares_add_runs(&self->table.shares, &self->authority, &job->spec.signer,
                          1); // counts towards the key's pace
    joins_note_unreached(schedule->sources, &skip);
    schedule_write_skip(schedule, job, key, 0, &skip);
}

void dead_path_write(struct schedule *schedule, struct job *job, uint16_t trigger,
                     const struct upstream_result *input)
{
    const struct attempts_key key = key_of(schedule, job, trigger, &input->root);
    struct ledger_root root = {input->root.time_ms, input->root.cause, .parameters = input->root.parameters,
                               .pass = input->root.pass};
    root.pass.is_partial = false;
    if (!attempts_is_known(&job->attempts, &key))
        write_skip(schedule, job, &key, input, root);
}

bool dead_path_is_decided(const struct schedule *schedule, const struct job *job, uint16_t trigger,
                          const struct ledger_root *root)
{
    const struct attempts_key unreached = key_of(schedule, job, trigger, root);
    const struct hash joined =
        upstream_join_cause(&(struct upstream_trigger){.downstream = job->name, .index = trigger},
                            &(struct upstream_key){.root = *root});
    return attempts_is_known(&job->attempts, &unreached) ||
           cause_is_known(schedule->sources, job, trigger, &joined);
}

// Returns true if the job of `result` has a fitting result with the same key, or is due again within that
// key's window.
static bool has_other_run(const struct schedule *schedule, const struct upstream_trigger *of,
                          const struct completions_view *view, const struct upstream_result *result)
{
    const struct upstream_key key = upstream_key_of(of, result);
    const struct job *upstream = jobs_find(schedule->jobs, result->job);
    for (const struct upstream_result *other = view->results; other < view->results + view->count; other++)
        if (upstream_has_key(other, &key) && upstream_fires(of, other) &&
            strcmp(other->job, result->job) == 0 &&
            (of->trigger->all || other->root.pass.at_ms >= result->root.pass.at_ms))
            return true;
    for (size_t i = 0; key.end_ms && upstream && i < upstream->trigger_count; i++) {
        const struct due *compiled = upstream->triggers[i].compiled;
        int64_t due_ms = 0;
        if (compiled &&
            due_next(compiled, result->root.time_ms ? result->root.time_ms : result->ended_ms, &due_ms) &&
            due_ms < key.end_ms)
            return true;
    }
    return false;
}

// --- a step on every node, where each node decides on its own task ---

// Returns the index of a result that keeps the join from running for the key of `result`, or view->count. A
// step that others follow is decided only when all its inputs have ended.
static size_t find_obstacle(const struct schedule *schedule, const struct upstream_trigger *of,
                            const struct completions_view *view, const struct upstream_result *result)
{
    const struct upstream_key key = upstream_key_of(of, result);
    size_t obstacle = view->count, ended_count = 0;
    for (size_t i = 0; i < of->trigger->job_count; i++) {
        size_t at = view->count;
        while (at && !(upstream_has_key(&view->results[at - 1], &key) &&
                       strcmp(view->results[at - 1].job, of->trigger->jobs[i]) == 0))
            at--;
        ended_count += at > 0;
        if (at && !has_other_run(schedule, of, view, &view->results[at - 1]))
            obstacle = at - 1;
    }
    const bool must_wait = !of->window && completions_has_next_step(schedule->sources, of->downstream);
    return must_wait && ended_count < of->trigger->job_count ? view->count : obstacle;
}

// Closes this node's task in a run that other nodes may start, and that would otherwise wait for it. The
// record is provisional (attempts_is_provisional), so the task still starts after a retry, or a backfill that
// completes its join.
static void close_task(struct schedule *schedule, struct job *job, const struct upstream_trigger *of,
                       const struct completions_view *view, size_t index)
{
    struct upstream_result input = view->results[index];
    const struct upstream_key shared = upstream_key_of(of, &input);
    const struct hash cause = of->trigger->all ? upstream_join_cause(of, &shared)
                                               : upstream_single_cause(of->trigger->outcome, &input);
    const struct attempts_key key = cause_key(schedule->sources, job, of->index, &cause);
    const struct attempts_row *known = attempts_find(&job->attempts, &key);
    const struct join_key *joined =
        job->triggers[of->index].join
            ? stored_joins_find(joins_update(schedule->sources, job, of->index), &cause)
            : NULL;
    struct ledger_root root = completions_derive_root(of, view, &index, 1);
    for (size_t i = 0; of->trigger->all && !of->window && i < view->count;
         i++) // the retry of any input ends here
        if (upstream_has_key(&view->results[i], &shared) &&
            upstream_is_named(of->trigger, job->name, view->results[i].job, true))
            ledger_pass_merge(&root.pass, view->results[i].root.pass);
    if (attempts_is_handled(&job->attempts, &key) || (known && known->root.pass.at_ms >= root.pass.at_ms) ||
        (joined && !joins_is_open(joined, of->trigger)))
        return;
    if (of->window || of->has_alternatives)
        input.end = UPSTREAM_UNBEGUN;
    write_skip(schedule, job, &key, &input, root);
}

static void decide_task(struct schedule *schedule, struct job *job, const struct upstream_trigger *of,
                        const struct completions_view *view, size_t index)
{
    index = of->trigger->all ? find_obstacle(schedule, of, view, &view->results[index]) : index;
    if (index == view->count || upstream_fires(of, &view->results[index]) ||
        (of->trigger->outcome == DEFINITION_OUTCOME_NOT_OK &&
         !completions_has_next_step(schedule->sources, job->name)))
        return;
    const struct upstream_result *result = &view->results[index];
    if (completions_is_per_node(view->items[index]))
        close_task(schedule, job, of, view, index);
    else if (upstream_has_begun(result) && !of->window && !of->has_alternatives &&
             !has_other_run(schedule, of, view, result))
        dead_path_write(schedule, job, of->index, result);
}

// --- a step with an owner ---

static void ask_fleet(struct schedule *schedule, const struct job *job, const struct ledger_root *root,
                      struct dead_path_question asked)
{
    const bool is_responsible = backlog_is_responsible(job);
    const struct ledger_occurrence subject = inquiry_about_chain(job->name, root);
    if ((!is_responsible && !asked.is_pressing) ||
        (!asked.has_pass && dead_path_is_decided(schedule, job, asked.trigger, root)))
        return;
    struct inquiry *inquiry = inquiry_open_step(schedule->self, &job->spec.signer, &subject,
                                                is_responsible ? JOIN_MS : STAND_IN_MS, sizeof asked);
    if (!inquiry) // `status` names the key
        return;
    struct dead_path_question *question = inquiry->detail;
    question->is_pressing |= asked.is_pressing;
    question->has_pass |= asked.has_pass;
    question->trigger = asked.trigger;
    if (question->has_pass || (is_responsible && question->is_pressing))
        inquiry_wake(schedule->self, inquiry, 0);
}

static void decide_step(struct schedule *schedule, struct job *job, const struct upstream_trigger *of,
                        const struct completions_view *view, size_t index)
{
    const struct upstream_result *result = &view->results[index];
    const bool fires = upstream_fires(of, result), is_join = of->trigger->all,
               has_pass = result->root.pass.at_ms != 0;
    // The record's writer may not have known of an earlier attempt or task.
    const bool may_have_begun =
        upstream_has_begun(result) || (result->end == UPSTREAM_UNBEGUN &&
                                       (result->status != LEDGER_SKIPPED || view->items[index]->is_summary));
    if (fires ? !is_join : !may_have_begun || !completions_records_unreached(schedule->sources, job))
        return;
    const struct hash cause = upstream_single_cause(of->trigger->outcome, result);
    // A retry on several nodes may outlast its request, for which alone the summary waits.
    const bool needs_history =
        is_join || of->has_alternatives || !upstream_has_begun(result) || result->root.pass.is_partial;
    if (needs_history || !backlog_is_responsible(job))
        ask_fleet(schedule, job, &result->root,
                  (struct dead_path_question){!fires || has_pass, has_pass, of->index});
    else if (!has_other_run(schedule, of, view, result) &&
             !cause_is_known(schedule->sources, job, of->index, &cause))
        dead_path_write(schedule, job, of->index, result);
}

void dead_path_on_result(struct schedule *schedule, struct job *job, const struct upstream_trigger *of,
                         const struct completions_view *view, size_t index)
{
    const struct upstream_result *result = &view->results[index];
    const int64_t wall_ms = schedule->self->wall_ms;
    if (result->ended_ms <= MAX_OF(of->since_ms, schedule->sources->completions.unchained_ms) ||
        low_water_covers(schedule->jobs, job, result->ended_ms) ||
        !upstream_is_named(of->trigger, job->name, result->job, result->is_hook || !view->is_per_node))
        return;
    if (view->is_per_node && result->ended_ms > wall_ms - completions_window_ms(schedule->jobs, job))
        decide_task(schedule, job, of, view, index);
    else if (!view->is_per_node && !of->window &&
             MAX_OF(result->ended_ms, view->items[index]->arrived_ms) > wall_ms - UPSTREAM_UNREACHED_MS)
        decide_step(schedule, job, of, view, index);
}

// --- a step whose nodes are all offline ---

uint64_t dead_path_maintain(struct schedule *schedule, struct job *job)
{
    enum { RECHECK_MS = 5000 };
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; job->ranking.records_skips && i < job->attempts.count; i++) {
        const struct attempts_row *run = &job->attempts.items[i];
        const struct attempts_key key = run->key;
        const struct attempt *open = run->skip ? NULL : attempts_open_attempt(run);
        if (!open || run_target_of(&key.target) != RUN_ANY_NODE ||
            !fleet_is_offline(schedule->fleet, &open->executor))
            continue;
        if (!job->row || job->spec.is_per_node || !suspension_may_settle(schedule, job) ||
            !chain_graph_has_clean_up(schedule->sources, job))
            break;
        next_ms = schedule->self->now_ms + RECHECK_MS;
        const bool is_cancelled = recovery_is_cancelled(schedule, job, run, attempts_first_claimed_ms(run));
        // A worker does not know the clean-up, and would repeat the run on its return.
        const bool is_overdue = !fleet_is_worker(schedule->fleet, &open->executor) &&
                                !fleet_may_sleep(schedule->fleet, &open->executor) &&
                                fleet_silent_ms(schedule->fleet, &open->executor) >=
                                    (uint64_t)chain_graph_patience_ms(schedule->jobs, job);
        if (!is_cancelled && !is_overdue)
            continue;
        const char *node = fleet_node_name(schedule->fleet, &open->executor);
        struct reason reason = is_cancelled ? reason_make(REASON_CANCELLED_BUT_CUT_OFF, open->number, node)
                                            : reason_make(REASON_OUTCOME_UNKNOWN, node);
        reason_append(&reason, REASON_CONST(STEP_GIVEN_UP));
        schedule_close(schedule, job, &key, is_cancelled ? LEDGER_CANCELLED : LEDGER_LOST, reason.packed);
    }
    return next_ms;
}
