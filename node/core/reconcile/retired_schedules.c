#include "node/core/reconcile/retired_schedules.h"

#include "crdt/directory_node.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/table_record.h"
#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/effect.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/blackout_state.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/query/history_query.h"
#include "node/core/query/pending_answer.h"
#include "node/core/reconcile/open_settlement.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/run/local_runs.h"
#include "node/core/run/skip_writer.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/state/time_zones.h"
#include "node/core/triggers/dropped_causes.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "node/ledger/history_display_rows.h"
#include "proto/base/arena.h"
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <string.h>

#define DAY_MS (24 * 3600 * 1000LL)

struct item_view { // a retired schedule, rebuilt from its old definition
    struct quarantine_scope scope;
    struct retired_item *item;
    struct job job;
    struct definition definition;
    struct arena arena;
    const struct zone *zone;
    struct due *triggers[LIMIT_TRIGGER_COUNT_MAX]; // owned; NULL for non-calendar triggers
};

// --- choosing the responsible node ---

static void view_deinit(struct item_view *view)
{
    quarantine_leave(&view->scope);
    for (size_t i = 0; i < COUNT_OF(view->triggers); i++)
        due_free(view->triggers[i]);
    arena_deinit(&view->arena);
}

enum view_outcome { VIEW_OBSOLETE = 1, VIEW_NEEDS_ZONE };

// Rebuilds the schedule. Returns 0 or a view_outcome; call view_deinit in either case. `view->job` is a
// stand-in, valid as long as the view.
static int view_init(struct item_view *view, struct ingest *ingest, struct retired_item *item)
{
    const struct table_record *record = table_find_record(&ingest->self->table, &item->definition);
    const char *problem;
    *view = (struct item_view){.item = item};
    if (!record || record->kind != TABLE_RECORD_DEFINITION ||
        quarantine_level_of(quarantine_find(&ingest->self->quarantine, &record->id.hash)) ||
        item->until_ms < clock_aging_ms(ingest->self) - RETIRED_DAYS * DAY_MS)
        return VIEW_OBSOLETE;
    view->scope = quarantine_enter(&ingest->self->quarantine, QUARANTINE_IN_JOB, &record->id.hash,
                                   record->stamp, item->job);
    table_record_definition(record, &view->arena, &view->definition);
    view->job = (struct job){.name = item->job,
                             .incarnation = item->incarnation,
                             .former = &view->definition,
                             .spec.definition_id = record->id.hash,
                             .spec.signer = table_record_signer(record),
                             .spec.schedule_version = item->schedule_version,
                             .spec.zone_tag = jobs_zone_tag(&view->definition),
                             .spec.is_per_node = view->definition.spread == DEFINITION_SPREAD_ALL};
    const struct zone *zone = zones_find(ingest->self, view->definition.zone, &problem);
    if (!zone && !due_needs_zone(&view->definition))
        zone = zone_utc();
    for (size_t i = 0; zone && i < item->trigger_count; i++) {
        struct trigger_error error;
        if (due_open(&view->definition, i, zone, &view->triggers[i], &error) == DUE_REFUSED)
            return VIEW_OBSOLETE; // this build cannot compile the trigger, so it has no due times
    }
    ingest->self->effort.calendar_steps += due_compile_steps(&view->definition);
    view->zone = zone;
    return zone ? 0 : VIEW_NEEDS_ZONE;
}

// Ranks the nodes for the old definition, excluding peers that joined after the schedule ended and so never
// knew it.
static void rank_candidates(struct ingest *ingest, const struct item_view *view, struct owner_rank *ret_rank)
{
    AUTO_FREE struct node_id *late = NULL;
    size_t count = 0, capacity = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&ingest->self->directory, node));)
        if (directory_node_joined_ms(node) > view->item->until_ms &&
            !node_id_equal(&node->id, &ingest->self->id))
            *APPEND(late, count, capacity) = node->id;
    owner_rank(ingest->jobs, &view->job, late, count, ret_rank);
}

// Returns true if this node should now record the missing outcomes of a replaced or deleted schedule. The
// node that ranks first for the job does so at once. Each lower-ranked node steps in after a delay, because
// the nodes above it may lack the old definition. A node that has seen a claim without an outcome does not
// wait.
static bool is_responsible(struct ingest *ingest, const struct item_view *view)
{
    struct owner_rank rank;
    if (view->job.spec.is_per_node)
        return jobs_runs_on(ingest->jobs, &view->job, &ingest->self->id);
    if (view->item->has_claims)
        return true;
    rank_candidates(ingest, view, &rank);
    for (size_t i = 0; i < rank.count && fleet_is_settled(ingest->fleet); i++)
        if (node_id_equal(&rank.nodes[i], &ingest->self->id))
            return ingest->self->now_ms >= view->item->added_ms + i * RETIRED_NEXT_MS;
    return false;
}

static bool is_undecided(const struct item_view *view, size_t trigger)
{
    int64_t due_ms;
    return view->triggers[trigger] && !view->item->is_closed[trigger] &&
           due_next(view->triggers[trigger], view->item->decided_ms[trigger], &due_ms) &&
           due_ms <= view->item->until_ms;
}

static bool has_causes(const struct retired_item *item)
{
    return retired_causes_first_ms(&item->causes) != INT64_MAX;
}

static bool must_ask(const struct ingest *ingest, const struct retired_item *item)
{
    return item->was_missed && ingest->self->now_ms >= item->ask_ms && fleet_is_settled(ingest->fleet);
}

// Removes an item whose due times and claims all have an outcome, unless it has or may yet get causes.
static void finish(struct ingest *ingest, const struct item_view *view)
{
    struct retired_item *item = view->item;
    item->is_idle = true;
    item->check_ms = ingest->self->now_ms + RETIRED_IDLE_MS;
    if (!has_causes(item) && !item->was_missed && !retired_joins_next(ingest, item, &view->job) &&
        ingest->self->wall_ms >= retired_causes_until_ms(item, &view->job))
        retired_remove(&ingest->retired, item);
}

// Returns true if all due times and claims have an outcome.
static bool is_done(const struct item_view *view)
{
    bool is_closed = true, is_undecided_here = false;
    for (size_t i = 0; i < view->item->trigger_count; i++) {
        is_closed &= view->item->is_closed[i];
        is_undecided_here |= is_undecided(view, i);
    }
    // If the job still exists, its owner records the outcome of unfinished claims
    // (scheduler/failover_recovery.h). This module then handles only the claims that were rejected on
    // arrival, which the owner does not track.
    return !view->item->has_claims &&
           (is_closed || (!view->item->is_deleted && !view->item->has_upstream && !is_undecided_here));
}

static answer_callback on_history, on_upstream_history;

// Queries the history of a retired schedule. The local disk nearly always suffices.
static void send_query(struct ingest *ingest, const struct retired_item *item, enum query_reach reach)
{
    int64_t since_ms =
        item->incarnation == RETIRED_UNKNOWN ? item->since_ms : item->until_ms - RETIRED_OPEN_MS;
    for (size_t i = 0; i < item->trigger_count && !item->is_idle; i++)
        since_ms = MIN_OF(since_ms, item->decided_ms[i]);
    since_ms = MIN_OF(since_ms, retired_causes_first_ms(&item->causes) - RETIRED_OPEN_MS);
    if (item->was_missed)
        since_ms = MIN_OF(since_ms, item->until_ms - RETIRED_MISSED_MS - RETIRED_OPEN_MS);
    // The record of a cause is filed under the time at which it was written
    const int64_t until_ms =
        MAX_OF(item->until_ms, has_causes(item) || item->was_missed ? ingest->self->wall_ms : 0);
    struct effect_query query = {.kind = EFFECT_QUERY_DUE,
                                 .job = item->job,
                                 .since_ms = since_ms,
                                 .until_ms = until_ms + CLOCK_HORIZON_MS};
    ingest->retired.queried = *item;
    ingest->retired.is_querying = true;
    query_start(ingest, query, reach, on_history, ingest);
}

// Queries all nodes for the latest runs of one upstream job of a retired join.
static void start_join_query(struct ingest *ingest, const struct retired_item *item, const char *upstream)
{
    const struct effect_query filter = {.kind = EFFECT_QUERY_RUNS,
                                        .job = upstream,
                                        .until_ms = item->until_ms,
                                        .limit = RETIRED_JOINS_RUN_COUNT};
    ingest->retired.queried = *item;
    ingest->retired.is_querying = true;
    query_start(ingest, filter, QUERY_FLEET, on_upstream_history, ingest);
}

static void check_item(struct ingest *ingest, struct retired_item *item)
{
    struct item_view view;
    item->check_ms = ingest->self->now_ms + RETIRED_RECHECK_MS;
    if (item->incarnation == RETIRED_UNKNOWN) {
        if (fleet_is_settled(ingest->fleet))
            send_query(ingest, item, QUERY_FLEET);
        return;
    }
    int outcome = view_init(&view, ingest, item);
    if (!outcome)
        retired_causes_collect(ingest, item, &view.job, view.zone);
    const char *upstream = outcome ? NULL : retired_joins_next(ingest, item, &view.job);
    const bool has_work =
        !outcome && (has_causes(item) || must_ask(ingest, item) || !(item->is_idle || is_done(&view)));
    if (outcome == VIEW_OBSOLETE)
        retired_remove(&ingest->retired, item);
    else if (ingest->self->now_ms < item->added_ms + RETIRED_FIRST_MS)
        item->check_ms = item->added_ms + RETIRED_FIRST_MS;
    else if (upstream && fleet_is_settled(ingest->fleet) && is_responsible(ingest, &view))
        start_join_query(ingest, item, upstream);
    else if (has_work && is_responsible(ingest, &view))
        send_query(ingest, item, QUERY_LOCAL);
    else if (!outcome && (item->is_idle || is_done(&view)))
        finish(ingest, &view);
    view_deinit(&view);
}

void retired_tick(struct ingest *ingest)
{
    const uint64_t *steps = &ingest->self->effort.calendar_steps, steps_max = *steps + SELF_CALENDAR_STEPS;
    struct retired_schedules *retired = &ingest->retired;
    size_t count = retired->count;
    for (size_t i = 0, checked = 0;
         i < count && checked < RETIRED_CHECK_COUNT && *steps < steps_max && !retired->is_querying; i++) {
        struct retired_item *item = retired->count ? &retired->items[retired->next++ % retired->count] : NULL;
        if (!item || ingest->self->now_ms < item->check_ms)
            continue;
        checked++;
        check_item(ingest, item);
    }
}

// --- processing query results ---

static bool belongs_to(const struct retired_item *item, const struct history_item *due)
{
    return due->incarnation == item->incarnation && strcmp(due->job, item->job) == 0 &&
           due->key.schedule_version == item->schedule_version && due->key.trigger < item->trigger_count &&
           hash_is_zero(&due->key.cause);
}

// Returns true if the history item covers several due times and ends so far in the future that its writer's
// clock must have jumped. The writer will withdraw that record, so the caller ignores it. If our own clock is
// the wrong one, the only harm is that a missed due time is recorded twice.
static bool may_be_undone(const struct ingest *ingest, const struct retired_item *item,
                          const struct history_item *due)
{
    return due->count > 1 && due->last_due_ms - CLOCK_BACK_MS >
                                 (due->skip == LEDGER_MISSED ? item->until_ms : ingest->self->wall_ms);
}

static bool is_usable(const struct ingest *ingest, const struct retired_item *item,
                      const struct history_item *due)
{
    return belongs_to(item, due) && retired_matches_target(ingest, item, &due->key.target) &&
           !may_be_undone(ingest, item, due);
}

// Advances each trigger's cursor (the time up to which all due times are handled) over the records in the
// query result, stopping at the first due time without a record. The history must be sorted.
static void advance_cursors(struct ingest *ingest, const struct item_view *view, const struct answer *answer)
{
    struct retired_item *item = view->item;
    for (size_t i = 0; i < item->trigger_count; i++) // nothing is missed below the low-water mark
        item->decided_ms[i] =
            MAX_OF(item->decided_ms[i], MIN_OF(answer->history_end.deleted_ms, item->until_ms));
    for (size_t i = answer->history.count; i-- > 0;) {
        const struct history_item *due = &answer->history.items[i];
        int64_t next_ms;
        if (!is_usable(ingest, item, due))
            continue;
        int64_t *decided_ms = &item->decided_ms[due->key.trigger];
        const struct due *trigger = view->triggers[due->key.trigger];
        if (!trigger || !due_next(trigger, *decided_ms, &next_ms) || due->key.due_ms <= next_ms)
            *decided_ms = MAX_OF(*decided_ms, due->last_due_ms);
    }
}

// Returns the end of the gap without records that follows `after`: 1 ms before the next due time that has a
// record, or the end of the schedule if there is none.
static int64_t gap_end_ms(const struct ingest *ingest, const struct item_view *view,
                          const struct answer *answer, const struct attempts_key *after)
{
    for (size_t i = answer->history.count; i-- > 0;) {
        const struct history_item *due = &answer->history.items[i];
        if (is_usable(ingest, view->item, due) && due->key.trigger == after->trigger &&
            due->key.due_ms > after->due_ms)
            return MIN_OF(due->key.due_ms - 1, view->item->until_ms);
    }
    return view->item->until_ms;
}

// Returns true for a claim that was rejected on arrival (ledger_apply.h), so that no owner will ever record
// its outcome.
static bool is_unowned(const struct ingest *ingest, const struct retired_item *item,
                       const struct history_item *due)
{
    const struct job *job = jobs_find(ingest->jobs, item->job);
    return belongs_to(item, due) && retired_concerns(ingest, &due->key.target) && job &&
           job->incarnation == item->incarnation && !attempts_find(&job->attempts, &due->key);
}

// Returns true if the claim's outcome must be recorded as part of this retired schedule. If the job was
// deleted, that covers all claims of the incarnation, including those of its earlier schedules.
static bool must_close(const struct ingest *ingest, const struct retired_item *item,
                       const struct history_item *due)
{
    bool is_of_incarnation = retired_concerns(ingest, &due->key.target) &&
                             due->incarnation == item->incarnation && strcmp(due->job, item->job) == 0;
    return item->is_deleted ? is_of_incarnation : is_unowned(ingest, item, due);
}

enum claim_state { CLAIM_SETTLED, CLAIM_RUNNING, CLAIM_ABANDONED, CLAIM_LOST };

static bool is_running(const struct ingest *ingest, const struct answer *answer,
                       const struct history_run *run)
{
    return answer_is_live(answer, &run->run) || runs_has(ingest->runs, &run->run);
}

static bool is_waiting(const struct ingest *ingest, const struct history_item *due)
{
    const struct job *job = jobs_find(ingest->jobs, due->job);
    return job && job->incarnation == due->incarnation && schedule_is_waiting(job, &due->key);
}

// Returns true if the claim is too recent to count as abandoned (RETIRED_GRACE_MS). If the claim is dated far
// in the future, its age is counted from the due time instead.
static bool is_fresh(const struct ingest *ingest, const struct history_item *due,
                     const struct history_run *run)
{
    int64_t now_ms = ingest->self->wall_ms, since_ms = due->key.due_ms;
    if (run->claimed_ms <= now_ms + CLOCK_FAR_MS)
        since_ms = MAX_OF(history_time_ms(due), run->claimed_ms);
    return now_ms < since_ms + RETIRED_GRACE_MS;
}

// Returns true if the executor has restarted since the claim, so that the attempt no longer waits there.
static bool has_restarted(const struct ingest *ingest, const struct history_run *run)
{
    const uint64_t generation = node_id_equal(&run->executor, &ingest->self->id)
                                    ? ingest->self->generation
                                    : fleet_generation(ingest->fleet, &run->executor);
    return run->generation && run->generation < generation;
}

// Returns true if the due time's only executor has closed it as part of a range, which is a row of its own.
static bool is_in_skipped_range(const struct history *history, const struct history_item *due)
{
    for (size_t i = 0; due->run_count == 1 && i < history->count; i++) {
        const struct history_item *range = &history->items[i];
        if (range->incarnation == due->incarnation &&
            node_id_equal(&range->skipped_by, &due->runs[0].executor) &&
            attempts_key_compare_series(&range->key, &due->key) == 0 &&
            hash_equal(&range->key.cause, &due->key.cause) && range->key.due_ms <= due->key.due_ms &&
            due->key.due_ms <= range->last_due_ms)
            return true;
    }
    return false;
}

// Classifies a due time that was claimed but has neither a result nor a skip record.
static enum claim_state classify_claim(const struct ingest *ingest, const struct answer *answer,
                                       const struct history_item *due)
{
    enum claim_state state = CLAIM_ABANDONED;
    if (history_status(due) != LEDGER_OPEN || !due->run_count || is_in_skipped_range(&answer->history, due))
        return CLAIM_SETTLED;
    for (size_t i = 0; i < due->run_count; i++) {
        const struct history_run *run = &due->runs[i];
        bool is_offline = fleet_is_offline(ingest->fleet, &run->executor);
        bool is_dropped = has_restarted(ingest, run) && query_is_complete(ingest, answer);
        if (is_running(ingest, answer, run) || is_waiting(ingest, due) ||
            (!is_offline && !is_dropped && is_fresh(ingest, due, run)))
            return CLAIM_RUNNING;
        if (is_offline && history_time_ms(due) <= ingest->self->wall_ms)
            state = CLAIM_LOST;
    }
    return state;
}

static void write_skip(struct ingest *ingest, const struct item_view *view, const struct ledger_skip *skip)
{
    struct job *job = jobs_find(ingest->jobs, view->job.name);
    skip_write(ingest->runs, job && job->incarnation == view->job.incarnation ? job : NULL, *skip,
               (struct skip_options){0});
}

static void close_claim(struct ingest *ingest, const struct item_view *view, const struct history_item *due,
                        enum claim_state state)
{

    const struct history_run *run = &due->runs[due->run_count - 1];
    const struct reason reason =
        reason_make(state == CLAIM_LOST ? REASON_EXECUTOR_DIED : REASON_CLAIM_ABANDONED,
                    fleet_node_name(ingest->fleet, &run->executor));
    const struct ledger_skip skip = {.occurrence = attempts_occurrence(due->job, due->incarnation, &due->key),
                                     .last_due_ms = due->key.due_ms,
                                     .count = 1,
                                     .status = state == CLAIM_LOST ? LEDGER_LOST : LEDGER_MISSED,
                                     .reason = reason.packed};
    write_skip(ingest, view, &skip);
}

// Records an outcome for this node's own unfinished claims under schedules that it no longer knows. Claims
// for past due times are marked lost, since they may have run.
static void close_unknown(struct ingest *ingest, const struct answer *answer)
{
    const struct job *job = jobs_find(ingest->jobs, answer->job);
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        if (!node_id_equal(&due->key.target, &ingest->self->id) || history_status(due) != LEDGER_OPEN ||
            !due->run_count || retired_has_definition(ingest, due->job, due->incarnation, &due->key) ||
            (job && job->incarnation == due->incarnation && attempts_find(&job->attempts, &due->key)) ||
            is_running(ingest, answer, &due->runs[due->run_count - 1]))
            continue;
        const struct item_view view = {.job = {.name = due->job, .incarnation = due->incarnation}};
        close_claim(ingest, &view, due,
                    history_time_ms(due) <= ingest->self->wall_ms ? CLAIM_LOST : CLAIM_ABANDONED);
    }
}

// Records an outcome for each abandoned or lost claim. Returns false if a run is still in progress.
static bool close_claims(struct ingest *ingest, const struct item_view *view, const struct answer *answer)
{
    bool is_finished = true;
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        enum claim_state state =
            must_close(ingest, view->item, due) ? classify_claim(ingest, answer, due) : CLAIM_SETTLED;
        is_finished &= state != CLAIM_RUNNING;
        if (state == CLAIM_ABANDONED || state == CLAIM_LOST)
            close_claim(ingest, view, due, state);
    }
    return is_finished;
}

static bool has_open_claims(const struct ingest *ingest, const struct retired_item *item,
                            const struct answer *answer)
{
    for (size_t i = 0; i < answer->history.count; i++)
        if (must_close(ingest, item, &answer->history.items[i]) &&
            classify_claim(ingest, answer, &answer->history.items[i]) != CLAIM_SETTLED)
            return true;
    return false;
}

// Returns the job that tells what this node knows of the schedule's history (job/evidence.h). The stand-in
// for a deleted job knows nothing.
static const struct job *evidence_job(const struct ingest *ingest, const struct item_view *view)
{
    const struct job *job = jobs_find(ingest->jobs, view->job.name);
    bool is_same = job && job->row && job->incarnation == view->job.incarnation && !job->spec.is_per_node;
    return is_same && !view->job.spec.is_per_node ? job : &view->job;
}

// Writes one skip record for the next consecutive due times that have no record yet and were missed for the
// same reason. Returns false if no such due times remain, or if an offline node may have run them.
static bool settle_range(struct ingest *ingest, const struct item_view *view, const struct answer *answer,
                         size_t trigger, uint64_t search_limit)
{
    struct retired_item *item = view->item;
    const struct due *due = view->triggers[trigger];
    struct attempts_key key = {.schedule_version = item->schedule_version,
                               .trigger = (uint16_t)trigger,
                               .target = jobs_target(ingest->jobs, &view->job)};
    struct ledger_skip skip = {.status = LEDGER_MISSED,
                               .reason = item->is_deleted ? REASON_CONST(NO_NODE_BEFORE_DELETION)
                                                          : REASON_CONST(NO_NODE_BEFORE_CHANGE)};
    struct reason unsearched = {0};
    int64_t start_ms;
    if (!due || !due_next(due, item->decided_ms[trigger], &key.due_ms) || key.due_ms > item->until_ms)
        return false;
    int64_t until_ms = gap_end_ms(ingest, view, answer, &key);
    int64_t end_ms = due_blackout_end_ms(due, key.due_ms);
    const struct job *job = evidence_job(ingest, view);
    const int64_t horizon_ms = evidence_query_horizon_ms(ingest->jobs, job);
    const struct reason unknown = evidence_why_unknown(ingest->jobs, job);
    if (evidence_judge(ingest->jobs, job, horizon_ms, key.due_ms) == EVIDENCE_AWAITED)
        return false;
    if (key.due_ms < horizon_ms) {
        skip.status = LEDGER_LOST;
        skip.reason = unknown.packed;
        until_ms = MIN_OF(until_ms, horizon_ms - 1);
    } else if (!due_may_search(due, search_limit)) {
        reason_append(&unsearched, skip.reason);
        reason_append(&unsearched, REASON_CONST(BLACKOUTS_NOT_SEARCHED));
        skip.reason = unsearched.packed;
    } else if (end_ms) {
        skip.status = LEDGER_SKIPPED;
        skip.reason = REASON_CONST(BLACKOUT);
        until_ms = MIN_OF(until_ms, end_ms - 1);
    } else if (due_next_blackout(due, key.due_ms, &start_ms)) {
        until_ms = MIN_OF(until_ms, start_ms - 1);
    }
    skip.count = due_count_between(due, item->decided_ms[trigger], until_ms, UINT32_MAX, &skip.last_due_ms);
    assert(skip.last_due_ms > item->decided_ms[trigger]); // guarantees progress
    skip.occurrence = jobs_occurrence(&view->job, &key);
    write_skip(ingest, view, &skip);
    item->decided_ms[trigger] = skip.last_due_ms;
    return true;
}

// Writes a skip record for each cause that has no record, unless an offline node may have run it.
static void settle_causes(struct ingest *ingest, const struct item_view *view)
{
    const struct job *job = evidence_job(ingest, view);
    const int64_t horizon_ms = evidence_query_horizon_ms(ingest->jobs, job);
    struct blackout *blackout = NULL;
    struct trigger_error error;
    const struct job *current = jobs_find(ingest->jobs, view->job.name);
    if (retired_causes_may_be_waiting(ingest, view->item))
        return;
    if (!has_causes(view->item) ||
        blackout_open(&view->definition, view->zone, &blackout, &error) == DUE_REFUSED)
        return;
    for (size_t i = 0; i < view->item->causes.count; i++) {
        struct retired_cause *cause = &view->item->causes.items[i];
        if (cause->is_settled ||
            evidence_judge(ingest->jobs, job, horizon_ms, cause->at_ms) == EVIDENCE_AWAITED)
            continue;
        struct ledger_skip skip =
            dropped_end_outcome(view->item->is_deleted, current && current->spec.is_paused);
        const char *limit = blackout ? due_limit(blackout->limits, cause->at_ms) : NULL;
        struct reason reason = {0};
        if (limit) {
            skip = (struct ledger_skip){.status = LEDGER_SKIPPED, .reason = limit};
        } else if (cause->at_ms < horizon_ms) {
            reason = evidence_why_unknown(ingest->jobs, job);
            skip = (struct ledger_skip){.status = LEDGER_LOST, .reason = reason.packed};
        } else if (cause->is_throttled) {
            reason = reason_make(REASON_EVENT_THROTTLED,
                                 view->definition.triggers[cause->key.trigger].throttle_ms);
            skip = (struct ledger_skip){.status = LEDGER_SKIPPED, .reason = reason.packed};
        }
        skip.occurrence = jobs_occurrence(&view->job, &cause->key);
        skip.root = cause->root;
        skip.triggered_ms = cause->at_ms;
        skip.count = 1;
        write_skip(ingest, view, &skip);
        cause->is_settled = true;
    }
    blackout_free(blackout);
}

static void write_end(struct ingest *ingest, const struct item_view *view, size_t trigger)
{
    const struct job *job = jobs_find(ingest->jobs, view->job.name);
    struct ledger_cursor cursor =
        jobs_cursor(ingest->jobs, &view->job, (uint16_t)trigger, view->item->until_ms);
    cursor.epoch = job ? job->ownership.epoch : (struct ledger_epoch){0, ingest->self->id};
    ledger_writer_cursor(ingest->ledger, &cursor);
}

// Returns the retired schedule's latest due time that appears in any node's reply, whichever node it was to
// run on.
static int64_t last_reported_ms(const struct retired_item *item, const struct answer *answer)
{
    int64_t last_ms = item->since_ms;
    for (size_t i = 0; i < answer->history.count; i++)
        if (belongs_to(item, &answer->history.items[i]))
            last_ms = MAX_OF(last_ms, answer->history.items[i].last_due_ms);
    return MIN_OF(last_ms, item->until_ms);
}

static void settle(struct ingest *ingest, struct item_view *view, struct answer *answer)
{
    int64_t end_ms = view->item->until_ms;
    settle_causes(ingest, view);
    if (view->item->is_idle)
        return;
    if (view->item->is_end_unknown)
        view->item->until_ms = last_reported_ms(view->item, answer);
    for (size_t i = 0; i < view->item->trigger_count; i++) {
        const uint64_t limit = view->triggers[i] ? due_search_limit(view->triggers[i]) : 0;
        while (settle_range(ingest, view, answer, i, limit))
            advance_cursors(ingest, view, answer);
    }
    bool is_awaited = false;
    for (size_t i = 0; i < view->item->trigger_count; i++)
        is_awaited |= is_undecided(view, i);
    view->item->until_ms = end_ms;
    view->item->has_claims = !close_claims(ingest, view, answer);
    if (view->item->has_claims || is_awaited)
        return; // the item is checked again after the run has ended or the node is back
    for (size_t i = 0; i < view->item->trigger_count && !view->item->was_missed; i++)
        write_end(ingest, view, i);
    finish(ingest, view);
}

static bool needs_peers(const struct ingest *ingest, const struct item_view *view,
                        const struct answer *answer)
{
    bool needs =
        view->item->has_claims || has_causes(view->item) || has_open_claims(ingest, view->item, answer);
    for (size_t i = 0; i < view->item->trigger_count; i++)
        needs |= is_undecided(view, i);
    return answer->local && (must_ask(ingest, view->item) ||
                             (needs && (!view->job.spec.is_per_node || view->item->is_end_unknown)));
}

// Looks for runs in which this node lacks its task. If a node did not reply, asks again later, less and less
// often.
static void compare_with_peers(struct ingest *ingest, const struct item_view *view,
                               const struct answer *answer)
{
    struct retired_item *item = view->item;
    const uint64_t now_ms = ingest->self->now_ms;
    retired_causes_collect_missed(ingest, item, &view->job, &answer->history);
    item->was_missed = answer->unreachable_count > 0;
    item->ask_ms = now_ms + RETIRED_IDLE_MS + (now_ms - item->added_ms) / 4;
    item->is_idle &= item->was_missed; // the end cursor is still to be written
}

// Returns the item whose query has ended, or NULL if it is gone.
static struct retired_item *end_query(struct ingest *ingest)
{
    const struct retired_item *queried = &ingest->retired.queried;
    ingest->retired.is_querying = false;
    return retired_find(&ingest->retired, queried->job, queried->incarnation, queried->schedule_version);
}

static void on_upstream_history(void *context, struct answer *answer)
{
    struct ingest *ingest = context;
    struct retired_item *item = end_query(ingest);
    CLEANUP(view_deinit) struct item_view view = {0};
    if (!item)
        return;
    history_sort(&answer->history);
    if (view_init(&view, ingest, item) == 0 && retired_joins_next(ingest, item, &view.job))
        retired_joins_add(ingest, item, &view.job, view.zone, &answer->history);
    item->check_ms = ingest->self->now_ms;
}

static void on_history(void *context, struct answer *answer)
{
    struct ingest *ingest = context;
    struct retired_item *item = end_query(ingest);
    CLEANUP(view_deinit) struct item_view view = {0};
    if (item && item->incarnation == RETIRED_UNKNOWN) {
        close_unknown(ingest, answer);
        retired_remove(&ingest->retired, item);
    } else if (item && view_init(&view, ingest, item) == 0) {
        history_sort(&answer->history);
        advance_cursors(ingest, &view, answer);
        if (item->was_missed && !answer->local)
            compare_with_peers(ingest, &view, answer);
        retired_causes_match(ingest, item, &answer->history, !answer->local);
        if (needs_peers(ingest, &view, answer))
            send_query(ingest, item, QUERY_FLEET);
        else if (is_responsible(ingest, &view))
            settle(ingest, &view, answer);
    }
}
