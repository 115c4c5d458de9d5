#include "node/core/scheduling/triggers/dependency_trigger.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/chain_graph.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/scheduling/backlog/backlog_admission.h"
#include "node/core/scheduling/backlog/backlog_review.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/dead_path.h"
#include "node/core/scheduling/triggers/dropped_causes.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/finished_causes.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <string.h>

#define MODULE triggers

// Unlike CAUSE_HOUR_MS, exactly an hour, or a rate that equals the upstream schedule would fall behind
enum { RATE_PERIOD_MS = 3600 * 1000 };
enum { REORDER_MS = 30 * 1000 }; // longer than the peers wait before they read their disks
enum { UPLOAD_MS = 15 * 1000 };  // time for a returning node to send the results of its absence

static int64_t window_start_ms(const struct schedule *schedule, const struct job *job, uint16_t trigger)
{
    return MAX_OF(schedule->self->wall_ms - completions_window_ms(schedule->jobs, job),
                  stamp_wall_ms(jobs_since(job, trigger)));
}

// Returns true if the job's occurrences in memory reach back to `since_ms`, so that one which is not among
// them has not run.
static bool is_known_since(const struct schedule *schedule, const struct job *job, int64_t since_ms)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if ((due->attempt_count ? attempts_first_claimed_ms(due) : due->settled_ms) <= since_ms)
            return true;
    }
    for (size_t i = 0; job->attempts.finished && i < job->attempts.finished->count; i++)
        if ((int64_t)job->attempts.finished->items[i].at_ms <= since_ms)
            return true;
    const int64_t up_ms = (int64_t)(schedule->self->now_ms - schedule->self->booted_ms);
    return job->attempts.count < JOBS_SETTLED_KEEP_COUNT && since_ms >= schedule->self->wall_ms - up_ms;
}

// --- the backlog's view ---

static size_t count_recent(const struct schedule *schedule, const struct job *job,
                           const struct backlog_row *row)
{
    const struct completions *store = &schedule->sources->completions;
    const struct definition_trigger *trigger =
        trigger_by_number(jobs_definition(schedule->jobs, job), row->key.trigger);
    const int64_t since_ms = schedule->self->wall_ms -
                             RATE_PERIOD_MS / definition_rate_parts(jobs_definition(schedule->jobs, job));
    struct attempts_key key = row->key;
    size_t count = 0;
    if (!row->origin || (trigger->job_count == 1 && completions_origin_of(trigger->jobs[0]) == row->origin))
        return cause_count_since(job, key.trigger, since_ms);
    for (size_t i = 0; i < store->count; i++) {
        if (store->items[i]->origin != row->origin)
            continue;
        key.cause = upstream_single_cause(trigger->outcome, &store->items[i]->result);
        count += attempts_claimed_ms(&job->attempts, &key) > since_ms;
    }
    return count;
}

// An attached worker cannot search other nodes' jobs for a cycle. It goes by the effect instead: one upstream
// job has ended again and again in the same chain.
static bool seems_in_cycle(const struct schedule *schedule, const struct backlog_row *row)
{
    const struct completions *store = &schedule->sources->completions;
    const struct upstream_result *cause = NULL;
    size_t count = 0;
    for (size_t i = fleet_is_attached(schedule->fleet, &schedule->self->id) ? store->count : 0; i-- > 0;) {
        const struct upstream_result *result = &store->items[i]->result;
        if (hash_equal(&result->occurrence.hash, &row->key.cause))
            cause = result;
        else if (cause && upstream_has_key(result, &(struct upstream_key){.root = cause->root}))
            count += strcmp(result->job, cause->job) == 0;
    }
    return count >= DEFINITION_RATE_DEFAULT;
}

// Without a `rate` there is no limit. The default still applies in a cycle, which concurrent edits can
// create.
static size_t budget(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    size_t rate = cause_rate(schedule->jobs, job, row->key.trigger);
    if (rate == DEFINITION_RATE_NONE) {
        if (!completions_is_in_cycle(schedule->sources, job, row->origin) && !seems_in_cycle(schedule, row))
            return SIZE_MAX;
        rate = DEFINITION_RATE_DEFAULT;
    }
    return rate - MIN_OF(rate, count_recent(schedule, job, row));
}

static void restore(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    (void)job;
    completions_restore(schedule->sources, row->proof);
}

// A returning node gets the results of the last hour before the older ones (reconcile/missed_upstream.c).
// Its tasks wait until no more come, so that they run in their original order.
static enum reason_code why_held(struct schedule *schedule, const struct job *job,
                                 const struct backlog_row *row)
{
    const struct self *self = schedule->self;
    return job->events.missed_ms && self->now_ms < job->events.missed_ms + REORDER_MS &&
                   self->wall_ms < row->expires_ms - 2 * REORDER_MS
               ? REASON_WAITS_FOR_RECORDS
               : REASON_NONE;
}

const struct backlog_source DEPENDENCY_TRIGGER_SOURCE = {.is_paced = true,
                                                         .may_cross_edit = true,
                                                         .why_held = why_held,

                                                         .budget = budget,
                                                         .restore = restore};

// --- listing results ---

// Returns true if a result from before the catch-up window is known to have neither a run nor a skip record.
static bool lacks_outcome(const struct schedule *schedule, const struct job *job, uint16_t trigger,
                          int64_t ended_ms, bool has_arrived_late)
{
    const bool is_counted = !has_arrived_late && (ended_ms <= dropped_until_ms(&job->triggers[trigger]) ||
                                                  blackout_reason(job, trigger, ended_ms));
    return ended_ms > stamp_wall_ms(jobs_since(job, trigger)) && !is_counted &&
           is_known_since(schedule, job, ended_ms);
}

static struct reason explain_late_arrival(const struct completions_item *item)
{
    return reason_make(REASON_UPSTREAM_ARRIVED_LATE, item->result.job,
                       (uint64_t)(item->arrived_ms - item->result.ended_ms) / 1000 * 1000);
}

// Records the run for a result below the low-water mark as missed, if no node can have started it.
static void miss_below_mark(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                            const struct completions_item *item)
{
    const int64_t ended_ms = item->result.ended_ms;
    if (item->is_first_upload && backlog_is_responsible(job) &&
        ended_ms > stamp_wall_ms(jobs_since(job, key->trigger)) &&
        !low_water_covers(schedule->jobs, job, item->arrived_ms) &&
        is_known_since(schedule, job, item->arrived_ms))
        schedule_close(schedule, job, key, LEDGER_MISSED, explain_late_arrival(item).packed);
}

// A pinned job goes on while its node is cut off, and the node then sends those results in any order. Returns
// the Unix time until which a serial job waits for older results than `item`, or 0.
static int64_t upload_end_ms(const struct schedule *schedule, const struct job *job,
                             const struct completions_item *item)
{
    const struct contact_span span = contact_history_get(schedule->fleet, &item->signer);
    const struct job *upstream = jobs_find(schedule->jobs, item->result.job);
    if (span.is_assumed || !upstream || !upstream->row ||
        !jobs_definition(schedule->jobs, upstream)->node[0] ||
        definition_parallel_count(jobs_definition(schedule->jobs, job)) > 1)
        return 0;
    if (evidence_has_returned(schedule->jobs, job, &item->signer))
        return schedule->self->wall_ms - (span.until_ms - span.since_ms) + UPLOAD_MS;
    // A result can arrive before its sender counts as back
    return fleet_is_offline(schedule->fleet, &item->signer) ? item->arrived_ms + UPLOAD_MS : 0;
}

// Returns false if this node was not among the nodes of the per-node job when a result ended.
static bool is_owed(const struct schedule *schedule, const struct job *job, int64_t ended_ms)
{
    return !job->spec.is_per_node ||
           (backlog_is_responsible(job) && task_nodes_include_self(schedule->jobs, job, ended_ms));
}

// Records the whole run as missed if no node owes a task in it, and none has a record. The run cannot wait,
// because a node that matches later owes no earlier task. After a per-node job, a former node that was
// online went by its own upstream task, which need not have fired the trigger.
static void miss_if_unmatched(struct schedule *schedule, const struct job *job,
                              const struct backlog_row *task, const struct completions_item *last)
{
    const int64_t ended_ms = last->result.ended_ms;
    if (!job->ranking.unowed_tag || job->spec.is_denied ||
        !task_nodes_are_gone(schedule->jobs, job, ended_ms) ||
        (completions_is_per_node(last) && !task_nodes_are_stranded(schedule->jobs, job, ended_ms)))
        return;
    if (last->attempt || !completions_is_in_cycle(schedule->sources, job, last->origin)) // see match_result()
        (void)backlog_review_unowed(schedule, job, task);
}

// Lists the run for `row`, which has its key, origin and proof. `last` is the result that made it due.
// Returns false if it is too late for that.
static bool list_run(struct schedule *schedule, struct job *job, struct backlog_row row,
                     const struct completions_item *last)
{
    const int64_t ended_ms = last->result.ended_ms;
    row.expires_ms = ended_ms + completions_window_ms(schedule->jobs, job);
    const bool has_arrived_late = last->arrived_ms >= row.expires_ms,
               is_late = ended_ms <= window_start_ms(schedule, job, row.key.trigger);
    row.stamp = stamp_of_wall_ms(ended_ms);
    if (!is_owed(schedule, job, ended_ms)) {
        if (!is_late && !low_water_covers(schedule->jobs, job, ended_ms))
            miss_if_unmatched(schedule, job, &row, last);
        return true;
    }
    if (low_water_covers(schedule->jobs, job, ended_ms)) { // a pruned run must not be repeated
        miss_below_mark(schedule, job, &row.key, last);
        return false;
    }
    if (is_late && !(backlog_is_responsible(job) &&
                     lacks_outcome(schedule, job, row.key.trigger, ended_ms, has_arrived_late)))
        return false;
    const struct reason expired = has_arrived_late ? explain_late_arrival(last)
                                                   : reason_make(REASON_UPSTREAM_EXPIRED, last->result.job);
    row.kind = BACKLOG_UPSTREAM;
    row.last_ms = has_arrived_late ? 0 : ended_ms + DEFINITION_WAIT_LIMIT_MS_MAX;
    row.expired = expired.packed;
    row.not_before_ms = MIN_OF(upload_end_ms(schedule, job, last), row.expires_ms - UPLOAD_MS);
    if (job->spec.is_per_node && row.expires_ms > ended_ms + COMPLETIONS_WINDOW_MS &&
        last->arrived_ms > ended_ms + CONTACT_BRIEF_MS &&
        contact_history_has_returned_since(schedule->fleet, ended_ms))
        OWN(job, events).missed_ms = schedule->self->now_ms;
    if (!cause_ran_before_edit(job, &row.key))
        backlog_add(&schedule->backlogs, job, row);
    return true;
}

static enum join_state list_join(void *context, struct job *job, uint16_t trigger, const struct join_key *key,
                                 size_t last)
{
    CLEANUP(buffer_deinit) struct buffer proof = {0};
    struct schedule *schedule = context;
    for (size_t i = 0; i < key->part_count; i++)
        buffer_add(&proof, key->parts[i].proof.data, key->parts[i].proof.size);
    const struct completions_item item = {
        .result.job = trigger_by_number(jobs_definition(schedule->jobs, job), trigger)->jobs[last],
        .result.ended_ms = key->parts[last].last_ms,
        .arrived_ms = key->arrived_ms};
    const struct backlog_row row = {.key = cause_key(schedule->sources, job, trigger, &key->cause),
                                    .proof = buffer_view(&proof)};
    return list_run(schedule, job, row, &item) || backlog_is_responsible(job) ? JOIN_DONE : JOIN_LATE;
}

// Returns true if `item` is from a retry without a round, and has started `job` before this node's upgrade.
// Version 1.1 gave that task another cause.
static bool has_followed_old_retry(const struct job *job, uint16_t trigger,
                                   const struct completions_item *item)
{
    const struct upstream_result *result = &item->result;
    const bool may_be_old = job->spec.is_per_node && run_kind_of(&item->occurrence) == RUN_MANUAL &&
                            hash_equal(&result->round.hash, &result->occurrence.hash);
    for (size_t i = 0; may_be_old && i < job->attempts.count; i++) {
        const struct attempts_row *row = &job->attempts.items[i];
        if (row->key.trigger == trigger && row->earliest_claim_ms >= result->ended_ms &&
            !hash_equal(&row->root.cause, &item->occurrence.cause) &&
            upstream_has_key(result, &(struct upstream_key){.root = row->root}))
            return true;
    }
    return false;
}

// Runs this node's task of a clean-up that is a join again, once a later pass has come through all the inputs
// that it will reach. If this node does not know the retry, only all of them will do.
static void rejoin_task(struct schedule *schedule, struct job *job, const struct upstream_trigger *of,
                        const struct completions_view *view, struct ledger_root root)
{
    const struct upstream_key key = {.root = root};
    const struct hash cause = upstream_join_cause(of, &key);
    const struct attempts_key first = cause_key(schedule->sources, job, of->index, &cause);
    const struct node_id *self = &schedule->self->id;
    const int64_t first_ms = attempts_claimed_ms(&job->attempts, &first);
    struct ledger_root before = root;
    before.pass.at_ms--;
    if (!first_ms || first_ms > root.pass.at_ms)
        return;
    const bool is_known = chain_graph_is_reopened(schedule->jobs, job, &before, self, false);
    for (size_t i = 0; i < of->trigger->job_count; i++) {
        const struct job *input = jobs_find_present(schedule->jobs, of->trigger->jobs[i]);
        before.pass = (struct ledger_pass){0};
        for (const struct upstream_result *result = view->results; result < view->results + view->count;
             result++)
            if (upstream_has_key(result, &key) && strcmp(result->job, of->trigger->jobs[i]) == 0)
                ledger_pass_merge(&before.pass, result->root.pass);
        if (input && is_known ? chain_graph_is_reopened(schedule->jobs, input, &before, self, false)
                              : before.pass.at_ms != key.root.pass.at_ms)
            return;
        ledger_pass_merge(&root.pass, before.pass);
    }
    dependency_trigger_join_again(schedule, job, of->index, &root);
}

// Checks one result of an upstream job against each of `job`'s triggers. Joins are listed by key instead.
static void match_result(struct schedule *schedule, struct job *job, const struct completions_view *view,
                         size_t newest)
{
    const struct completions_item *item = view->items[newest];
    if (job->suspension && !item->attempt && completions_is_in_cycle(schedule->sources, job, item->origin))
        return; // no rate counts skip records, so they would go round forever
    for (uint16_t i = 0; i < job->trigger_count; i++) {
        CLEANUP(buffer_deinit) struct buffer proof = {0};
        const struct upstream_trigger candidate = completions_trigger(schedule->sources, job, i);
        struct completions_found found;
        if (candidate.trigger->kind != DEFINITION_AFTER)
            continue;
        if (is_owed(schedule, job, item->result.ended_ms))
            dead_path_on_result(schedule, job, &candidate, view, newest);
        if (view->is_per_node && candidate.trigger->all && !candidate.window &&
            candidate.trigger->outcome == DEFINITION_OUTCOME_ANY && item->result.root.pass.at_ms)
            rejoin_task(schedule, job, &candidate, view, item->result.root);
        if (candidate.trigger->all || !completions_find(&candidate, view, newest, &found))
            continue;
        const struct attempts_key key = cause_key(schedule->sources, job, i, &found.cause);
        if (attempts_is_handled(&job->attempts, &key) ||
            (!attempts_is_known(&job->attempts, &key) && has_followed_old_retry(job, i, item)))
            continue;
        completions_save(item, &proof);
        list_run(schedule, job,
                 (struct backlog_row){.key = key, .origin = item->origin, .proof = buffer_view(&proof)},
                 item);
    }
}

void dependency_trigger_join_again(struct schedule *schedule, struct job *job, uint16_t trigger,
                                   const struct ledger_root *root)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    CLEANUP(buffer_deinit) struct buffer proof = {0};
    struct completions_found found;
    completions_view_init(&view, schedule->sources, job, NULL);
    struct upstream_trigger of = completions_trigger(schedule->sources, job, trigger);
    of.pass_ms = root->pass.at_ms;
    for (size_t i = view.count; i-- > 0;) {
        if (view.results[i].root.pass.at_ms != of.pass_ms ||
            !upstream_has_key(&view.results[i], &(struct upstream_key){.root = *root}) ||
            !completions_find(&of, &view, i, &found))
            continue;
        for (size_t k = 0; k < found.count; k++)
            completions_save(view.items[found.chosen[k]], &proof);
        joins_supersede(schedule->sources, job, trigger, root);
        list_run(schedule, job,
                 (struct backlog_row){.key = cause_key(schedule->sources, job, trigger, &found.cause),
                                      .proof = buffer_view(&proof)},
                 view.items[i]);
        return;
    }
}

void dependency_trigger_scan(struct schedule *schedule, struct job *job)
{
    JOBS_WORK_ON(schedule->jobs, job);
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    const uint64_t serial = schedule->sources->completions.serial;
    if (!schedule->self->is_ready || !job->spec.has_dependencies)
        return;
    completions_refresh(schedule->sources);
    const bool is_owner = schedule_can_claim(schedule, job);
    // No other node keeps the backlog of a per-node job, so a node that cannot run it is its own replica
    const bool is_replica = !job->spec.is_per_node        ? job->evidence.replica_ms != 0
                            : backlog_is_responsible(job) ? job->suspension != NULL
                                                          : job->ranking.unowed_tag != 0;
    uint64_t *seen = is_owner ? &OWN(job, events).upstream_serial : &OWN(job, events).copied_serial;
    if (job->spec.is_per_node && job->events.unowed_tag != job->ranking.unowed_tag) {
        OWN(job, events).unowed_tag = job->ranking.unowed_tag;
        // The nodes that owe an earlier run may be gone.
        OWN(job, events).upstream_serial = OWN(job, events).copied_serial = 0;
    }
    for (uint16_t i = 0; i < job->trigger_count; i++)
        if (job->triggers[i].join)
            joins_advance(schedule->sources, job, i, is_owner || is_replica ? list_join : NULL, schedule);
    if (*seen == serial || !(is_owner || is_replica))
        return;
    completions_view_init_since(&view, schedule->sources, job, job->spec.is_per_node ? 0 : *seen);
    for (size_t i = 0; i < view.count; i++)
        if (view.items[i]->serial > *seen && !view.items[i]->is_recalled)
            match_result(schedule, job, &view, i);
    *seen = OWN(job, events).copied_serial = serial;
}

// The woken jobs take turns, because thousands can follow one result.
void dependency_trigger_tick(struct schedule *schedule)
{
    enum { STEP_RESULT_COUNT = 1024 }; // results that all jobs together look at in one step
    struct completions *store = &schedule->sources->completions;
    size_t at;
    if (store->next_woken[0] && schedule->self->effort.is_brief)
        return;
    for (uint64_t result_count = 0; result_count < STEP_RESULT_COUNT; result_count++) {
        // A scan may wake further jobs, which moves the others
        (void)sorted_find(SORTED(store->woken, store->woken_count, sorted_by_text), store->next_woken, &at);
        if (at == store->woken_count) {
            store->next_woken[0] = '\0';
            return;
        }
        memcpy(store->next_woken, store->woken[at], NAME_JOB_SIZE);
        SORTED_REMOVE(store->woken, store->woken_count, at);
        struct job *job = jobs_find(schedule->jobs, store->next_woken);
        if (!job)
            continue;
        result_count += MIN_OF(store->serial - job->events.copied_serial, (uint64_t)store->count);
        dependency_trigger_scan(schedule, job);
    }
}
