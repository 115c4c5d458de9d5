#include "node/core/reconcile/retired_schedules.h"

#include "crdt/directory_node.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/table_record.h"
#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/core/backlog/backlog.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/run/local_runs.h"
#include "node/core/run/skip_writer.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/state/time_zones.h"
#include "node/ledger/attempt_table.h"
#include "proto/base/arena.h"
#include "proto/base/time_units.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <string.h>

// --- choosing the responsible node ---

void retired_view_deinit(struct retired_view *view)
{
    quarantine_leave(&view->scope);
    for (size_t i = 0; i < COUNT_OF(view->triggers); i++)
        due_free(view->triggers[i]);
    arena_deinit(&view->arena);
}

int retired_view_init(struct retired_view *view, struct ingest *ingest, const struct ledger_occurrence *of)
{
    struct retired_item *item =
        retired_find(&ingest->retired, of->job, of->incarnation, of->schedule_version);
    const struct table_record *record =
        item ? table_find_record(&ingest->self->table, &item->definition) : NULL;
    const char *problem;
    view->item = item;
    if (!record || record->kind != TABLE_RECORD_DEFINITION ||
        item->until_ms < clock_aging_ms(ingest->self) - RETIRED_DAYS * DAY_MS)
        return RETIRED_OBSOLETE;
    view->scope = quarantine_enter(&ingest->self->quarantine, QUARANTINE_IN_JOB, &record->id.hash,
                                   record->stamp, item->job);
    table_record_definition(record, &view->arena, &view->definition);
    const struct job stand_in = {.name = item->job,
                                 .incarnation = item->incarnation,
                                 .former = &view->definition,
                                 .spec.definition_id = record->id.hash,
                                 .spec.signer = table_record_signer(record),
                                 .spec.schedule_version = item->schedule_version,
                                 .spec.zone_tag = jobs_zone_tag(&view->definition),
                                 .spec.is_per_node = view->definition.spread == DEFINITION_SPREAD_ALL};
    memcpy(&view->job, &stand_in, sizeof stand_in);
    view->is_quarantined = quarantine_level_of(quarantine_find(&ingest->self->quarantine, &record->id.hash));
    const struct zone *zone = zones_find(ingest->self, view->definition.zone, &problem);
    if (!zone && !due_needs_zone(&view->definition))
        zone = zone_utc();
    for (size_t i = 0; zone && !view->is_quarantined && i < item->trigger_count; i++) {
        struct trigger_error error;
        if (due_open(&view->definition, i, zone, &view->triggers[i], &error) == DUE_REFUSED)
            return RETIRED_OBSOLETE; // this build cannot compile the trigger, so it has no due times
    }
    ingest->self->effort.calendar_steps += due_compile_steps(&view->definition);
    view->zone = zone;
    return zone ? 0 : RETIRED_NEEDS_ZONE;
}

// Ranks the nodes for the old definition, excluding peers that joined after the schedule ended and so never
// knew it.
static void rank_candidates(struct ingest *ingest, const struct retired_view *view,
                            struct owner_rank *ret_rank)
{
    AUTO_FREE struct node_id *late = NULL;
    size_t count = 0, capacity = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&ingest->self->directory, node));)
        if (directory_node_joined_ms(node) > view->item->until_ms &&
            !node_id_equal(&node->id, &ingest->self->id))
            *APPEND(late, count, capacity) = node->id;
    owner_rank(ingest->jobs, &view->job, late, count, ret_rank);
}

// Returns the time in ms until this node should record the missing outcomes, or UINT64_MAX if other nodes do.
// The node that ranks first for the job begins. Each lower-ranked node steps in after a delay, because the
// nodes above it may lack the old definition. A node that has seen a claim without an outcome does not wait
// for them.
static uint64_t turn_delay_ms(struct ingest *ingest, const struct retired_view *view)
{
    struct owner_rank rank = {.nodes = {ingest->self->id}, .count = 1};
    if (view->job.spec.is_per_node)
        rank.count = jobs_runs_on(ingest->jobs, &view->job, &ingest->self->id);
    else if (!view->item->has_claims)
        rank_candidates(ingest, view, &rank);
    for (size_t i = 0; i < rank.count; i++)
        if (node_id_equal(&rank.nodes[i], &ingest->self->id))
            return MAX_OF(view->item->added_ms + (i ? i * RETIRED_NEXT_MS : RETIRED_FIRST_MS),
                          ingest->self->now_ms) -
                   ingest->self->now_ms;
    return UINT64_MAX;
}

// Returns true if a due time of the schedule has no outcome yet.
static bool is_undecided(const struct retired_view *view)
{
    int64_t due_ms;
    for (size_t i = 0; i < view->item->trigger_count; i++)
        if (view->triggers[i] && !view->item->is_closed[i] &&
            due_next(view->triggers[i], view->item->decided_ms[i], &due_ms) && due_ms <= view->item->until_ms)
            return true;
    return false;
}

// Returns true if all due times and claims have an outcome.
static bool is_done(const struct retired_view *view)
{
    bool is_closed = true;
    for (size_t i = 0; i < view->item->trigger_count; i++)
        is_closed &= view->item->is_closed[i];
    // If the job still exists, its owner records the outcome of unfinished claims
    // (scheduler/failover_recovery.h). This module then handles only the claims that were rejected on
    // arrival, which the owner does not track.
    return !view->item->has_claims &&
           (is_closed || (!view->item->is_deleted && !view->item->has_upstream && !is_undecided(view)));
}

// --- processing query results ---

static bool belongs_to(const struct retired_item *item, const struct history_item *due)
{
    return due->incarnation == item->incarnation && strcmp(due->job, item->job) == 0 &&
           due->key.schedule_version == item->schedule_version && due->key.trigger < item->trigger_count &&
           run_kind_of_key(&due->key) == RUN_CALENDAR;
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

// Returns the time up to which records of the schedule may be missing. This node's own tasks need no copying,
// so for those a history that was not copied in full is complete from the oldest one on.
static int64_t low_water_ms(const struct ingest *ingest, const struct retired_item *item,
                            const struct answer *answer)
{
    int64_t mark_ms = MIN_OF(answer->history_end.deleted_ms, item->until_ms);
    for (size_t i = 0;
         item->is_per_node && answer->history_end.limit == HISTORY_NOT_COPIED && i < answer->history.count;
         i++)
        if (is_usable(ingest, item, &answer->history.items[i]))
            mark_ms = MIN_OF(mark_ms, answer->history.items[i].key.due_ms);
    return mark_ms;
}

// Advances each trigger's cursor (the time up to which all due times are handled) over the records in the
// query result, stopping at the first due time without a record. The history must be sorted.
static void advance_cursors(struct ingest *ingest, const struct retired_view *view,
                            const struct answer *answer)
{
    struct retired_item *item = view->item;
    for (size_t i = 0; i < item->trigger_count; i++) // nothing is missed below the low-water mark
        item->decided_ms[i] = MAX_OF(item->decided_ms[i], low_water_ms(ingest, item, answer));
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
static int64_t gap_end_ms(const struct ingest *ingest, const struct retired_view *view,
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
    const struct job *job = jobs_find_incarnation(ingest->jobs, due->job, due->incarnation);
    return job && jobs_find_pending(job, &due->key);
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

static void write_skip(struct ingest *ingest, const struct ledger_skip *skip)
{
    struct job *job = jobs_find_incarnation(ingest->jobs, skip->occurrence.job, skip->occurrence.incarnation);
    skip_write(ingest->runs, job, *skip, (struct skip_options){0});
}

static void close_claim(struct ingest *ingest, const struct history_item *due, enum claim_state state)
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
    write_skip(ingest, &skip);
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
        close_claim(ingest, due,
                    history_time_ms(due) <= ingest->self->wall_ms ? CLAIM_LOST : CLAIM_ABANDONED);
    }
}

// Records an outcome for each abandoned or lost claim. Returns false if a run is still in progress.
static bool close_claims(struct ingest *ingest, const struct retired_view *view, const struct answer *answer)
{
    bool is_finished = true;
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        enum claim_state state =
            must_close(ingest, view->item, due) ? classify_claim(ingest, answer, due) : CLAIM_SETTLED;
        is_finished &= state != CLAIM_RUNNING;
        if (state == CLAIM_ABANDONED || state == CLAIM_LOST)
            close_claim(ingest, due, state);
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
static const struct job *evidence_job(const struct ingest *ingest, const struct retired_view *view)
{
    const struct job *job = jobs_find(ingest->jobs, view->job.name);
    bool is_same = job && job->row && job->incarnation == view->job.incarnation && !job->spec.is_per_node;
    return is_same && !view->job.spec.is_per_node ? job : &view->job;
}

// Writes one skip record for the next consecutive due times that have no record yet and were missed for the
// same reason. Returns false if no such due times remain, or if an offline node may have run them.
static bool settle_range(struct ingest *ingest, const struct retired_view *view, const struct answer *answer,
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
    write_skip(ingest, &skip);
    item->decided_ms[trigger] = skip.last_due_ms;
    return true;
}

// Returns true if the causes may still wait for their turn in a backlog: in ours, or in that of a node that
// went offline during a run of the schedule.
static bool may_be_waiting(const struct ingest *ingest, const struct retired_item *item)
{
    const struct job *job = jobs_find_incarnation(ingest->jobs, item->job, item->incarnation);
    if (!job || !job->row)
        return false;
    for (size_t i = 0;
         !item->is_per_node && job->ownership.role != OWNER_STATE_OWNER && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const struct attempt *open = due->skip ? NULL : attempts_open_attempt(due);
        if (open && run_kind_of_key(&due->key) == RUN_EVENT &&
            due->key.schedule_version == item->schedule_version &&
            (fleet_is_offline(ingest->fleet, &open->epoch.node) ||
             evidence_is_delivering(ingest->jobs, &open->epoch.node)))
            return true;
    }
    return backlog_has_schedule(job, item->schedule_version);
}

bool retired_may_close(struct ingest *ingest, const struct retired_view *view, int64_t at_ms,
                       struct reason *ret_doubt)
{
    return inquiry_may_close(ingest->jobs, evidence_job(ingest, view), at_ms, ret_doubt) &&
           !may_be_waiting(ingest, view->item);
}

static void write_end(struct ingest *ingest, const struct retired_view *view, size_t trigger)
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

static void settle(struct ingest *ingest, struct retired_view *view, struct answer *answer)
{
    int64_t end_ms = view->item->until_ms;

    if (view->item->is_end_unknown)
        view->item->until_ms = last_reported_ms(view->item, answer);
    for (size_t i = 0; i < view->item->trigger_count; i++) {
        const uint64_t limit = view->triggers[i] ? due_search_limit(view->triggers[i]) : 0;
        while (settle_range(ingest, view, answer, i, limit))
            advance_cursors(ingest, view, answer);
    }
    const bool is_awaited = is_undecided(view);
    view->item->until_ms = end_ms;
    view->item->has_claims = !close_claims(ingest, view, answer);
    view->item->is_idle = !view->item->has_claims && !is_awaited;
    view->item->needs_end = true;
}

static bool needs_peers(const struct ingest *ingest, const struct retired_view *view,
                        const struct answer *answer)
{
    bool needs = view->item->has_claims || has_open_claims(ingest, view->item, answer) || is_undecided(view);
    return answer->local && needs && (!view->job.spec.is_per_node || view->item->is_end_unknown);
}

// --- the rule ---

static enum inquiry_next_step recheck(struct api *api, struct inquiry *inquiry, uint64_t delay_ms)
{
    inquiry_wake(api->self, inquiry, delay_ms);
    return INQUIRY_WAIT;
}

// Marks the work as done once the inquiries about its causes have ended. An item with causes stays for late
// ones.
static enum inquiry_next_step finish(struct api *api, const struct retired_view *view, bool has_causes)
{
    struct retired_item *item = view->item;
    item->is_idle = true;
    if (has_causes && (inquiry_next(api->self, INQUIRY_CAUSE, item->job, NULL) ||
                       inquiry_next(api->self, INQUIRY_LOST_TASKS, item->job, NULL) ||
                       inquiry_next(api->self, INQUIRY_ENDED_JOIN, item->job, NULL)))
        return INQUIRY_WAIT;
    for (size_t i = 0; item->needs_end && i < item->trigger_count; i++)
        if (!view->is_quarantined || !due_has_calendar(&view->definition.triggers[i]))
            write_end(api->ingest, view, i);
    item->needs_end = false;
    retired_causes_release(api->ingest, view);
    if (!has_causes)
        retired_remove(&api->ingest->retired, item);
    return has_causes ? INQUIRY_WAIT : INQUIRY_SETTLED;
}

static struct effect_query filter_for(const struct retired_item *item)
{
    int64_t since_ms =
        item->incarnation == RETIRED_UNKNOWN ? item->since_ms : item->until_ms - RETIRED_OPEN_MS;
    for (size_t i = 0; i < item->trigger_count; i++)
        since_ms = MIN_OF(since_ms, item->decided_ms[i]);
    return (struct effect_query){.kind = EFFECT_QUERY_DUE,
                                 .job = item->job,
                                 .since_ms = since_ms,
                                 .until_ms = item->until_ms + CLOCK_HORIZON_MS};
}

static enum inquiry_next_step ask(struct api *api, struct inquiry *inquiry, struct inquiry_query *query)
{
    CLEANUP(retired_view_deinit) struct retired_view view = {0};
    const int outcome = retired_view_init(&view, api->ingest, &inquiry->subject);
    if (!view.item)
        return INQUIRY_SETTLED;
    query->filter = filter_for(view.item);
    if (view.item->incarnation == RETIRED_UNKNOWN)
        return INQUIRY_ASK;
    if (outcome == RETIRED_NEEDS_ZONE)
        return INQUIRY_WAIT;
    if (outcome) {
        retired_remove(&api->ingest->retired, view.item);
        return INQUIRY_SETTLED;
    }
    const uint64_t delay_ms = turn_delay_ms(api->ingest, &view);
    const bool has_causes = retired_causes_collect(api->ingest, &view, delay_ms);
    if (view.item->is_idle || (!inquiry->step && is_done(&view)))
        return finish(api, &view, has_causes);
    query->reach = inquiry->step ? QUERY_FLEET : QUERY_LOCAL; // the local disk nearly always suffices
    return delay_ms ? recheck(api, inquiry, MIN_OF(delay_ms, (uint64_t)RETIRED_RECHECK_MS)) : INQUIRY_ASK;
}

static enum inquiry_next_step judge(struct api *api, struct inquiry *inquiry, struct answer *answer)
{
    CLEANUP(retired_view_deinit) struct retired_view view = {0};
    const int outcome = retired_view_init(&view, api->ingest, &inquiry->subject);
    if (view.item && view.item->incarnation == RETIRED_UNKNOWN) {
        close_unknown(api->ingest, answer);
        retired_remove(&api->ingest->retired, view.item);
    }
    if (outcome)
        return INQUIRY_ASK;
    advance_cursors(api->ingest, &view, answer);
    if (needs_peers(api->ingest, &view, answer))
        return INQUIRY_ASK;
    if (!turn_delay_ms(api->ingest, &view))
        settle(api->ingest, &view, answer);
    return view.item->is_idle ? INQUIRY_ASK : recheck(api, inquiry, RETIRED_RECHECK_MS);
}

const struct inquiry_rule SCHEDULE_RULE = {ask,
                                           judge,
                                           .patience_count = 1,
                                           .parallel_count = 1,
                                           .interval_ms = 50,
                                           .wait_min_ms = RETIRED_RECHECK_MS,
                                           .wait_max_ms = DAY_MS};
