#include "node/core/scheduling/scheduler/queue_view.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/groups/held_permits.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/queue/queue_limits.h"
#include "node/core/jobs/queue/start_forecast.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/files_wait.h"
#include "node/core/scheduling/scheduler/obstacle_wait.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/definition.h"

#include <string.h>

// A run that lacks votes alternates between two states, and both are shown as waiting: during a round of
// voting it holds a slot, and between rounds it is not in the run queue at all.
static bool is_voting(const struct schedule *schedule, const struct run *run)
{
    const struct job *job = attempt_is_starting(&run->progress) ? jobs_find(schedule->jobs, run->job) : NULL;
    return job && job->spec.is_at_most_once && run->entry && run->entry->state == QUEUE_RUNNING;
}

static bool is_loading(const struct run *run)
{
    return run->payload.state == RUN_PAYLOAD_LOADING && run->entry && run->entry->state == QUEUE_RUNNING;
}

// Returns true for a claimed run outside the run queue that is due, or whose retry holds up later runs.
static bool is_held_back(const struct job *job, const struct jobs_pending *pending)
{
    if (pending->progress.state == ATTEMPT_QUEUED)
        return false;
    return pending->cause == FRAME_QUEUED ||
           (pending->attempt > 1 && pending->progress.caused_ms && job->pending.count > 1);
}

static const enum reason_code WAITS_FOR[] = {
    // REASON_NONE stands for votes
    [ATTEMPT_HOLD_NONE] = REASON_WAITS_FOR_TURN,       [ATTEMPT_HOLD_CONDITION] = REASON_WAITS_FOR_CONDITIONS,
    [ATTEMPT_HOLD_PAYLOAD] = REASON_WAITS_FOR_PAYLOAD, [ATTEMPT_HOLD_CAUSE] = REASON_WAITS_FOR_RECORDS,
    [ATTEMPT_HOLD_RESULT] = REASON_WAITS_FOR_RECORDS,  [ATTEMPT_HOLD_FILES] = REASON_WAITS_FOR_FILES,
    [ATTEMPT_HOLD_OBSTACLE] = REASON_WAITS_FOR_TURN, // once the obstacle has passed
};

static size_t count_lanes(const struct job *job)
{
    return job->backlog && backlog_is_responsible(job) ? job->backlog->lane_count : 0;
}

static uint32_t count_held_claims(const struct job *job)
{
    return job->open && backlog_is_responsible(job) ? (uint32_t)job->open->claim_count : 0;
}

static void count_outside_queue(const struct schedule *schedule, struct control_queue *summary)
{
    for (size_t i = 0; i < schedule->runs->count; i++)
        if (is_voting(schedule, schedule->runs->items[i]) || is_loading(schedule->runs->items[i])) {
            summary->running--;
            summary->waiting++;
        }
    for (size_t i = 0; i < schedule->jobs->count; i++) {
        const struct job *job = schedule->jobs->items[i];
        summary->waiting += count_held_claims(job);
        for (size_t k = 0; k < job->pending.count; k++)
            summary->waiting += is_held_back(job, &job->pending.items[k]);
        for (size_t k = 0; k < count_lanes(job); k++)
            summary->waiting += (uint32_t)(job->backlog->lanes[k].count + job->backlog->lanes[k].tail_count);
    }
}

static void show_vote_wait(const struct schedule *schedule, int64_t ready_ms, struct control_queue_entry *row)
{
    row->state = CONTROL_WAITING;
    row->awaits_votes = true;
    row->waited_ms = (uint64_t)MIN_OF(MAX_OF(schedule->self->wall_ms - ready_ms, 0), LIMIT_PERIOD_MS_MAX);
    row->ran_ms = 0;
    row->start_ms = row->end_ms = 0;
}

static void emit_summary(const struct schedule *schedule, const struct queue_view *view)
{
    const struct queue *queue = &schedule->jobs->queue;
    struct resources_item used[QUEUE_KIND_COUNT];
    char discipline[DISCIPLINE_TEXT_SIZE];
    discipline_print(&queue->choice, discipline);
    struct control_reply reply = {
        .kind = CONTROL_REPLY_QUEUE,
        .is.queue = {.node = fleet_node_name(schedule->fleet, &schedule->self->id),
                     .discipline = discipline,
                     .is_own = schedule->dispatch.has_own_discipline,
                     .capacity = schedule->self->capacity,
                     .used = {used, queue_list_used(queue, used)},
                     .running = (uint32_t)queue->running_count,
                     .frozen = (uint32_t)queue->frozen_count,
                     .waiting = (uint32_t)(queue->waiting_count + queue->gated.count)}};
    for (size_t i = 0; i < schedule->jobs->count; i++)
        reply.is.queue.jobs_owned += schedule->jobs->items[i]->ownership.role == OWNER_STATE_OWNER;
    count_outside_queue(schedule, &reply.is.queue);
    view->emit(view->context, &reply);
}

static const char *job_name_of(const struct queue_entry *entry)
{
    return entry->state == QUEUE_WAITING ? ((const struct job *)entry->owner)->name
                                         : ((const struct run *)entry->owner)->job;
}

static uint32_t task_number_of(const struct jobs *jobs, const struct job *job, const struct attempts_key *key)
{
    if (!job || !job->row || job->spec.fanout_kind != SPREAD_TASKS)
        return 0;
    const struct task_list_item *task =
        task_list_find(&jobs_definition(jobs, job)->batch, spread_task_of(&key->target));
    return task ? task->number : 0;
}

static void fill_pending(const struct schedule *schedule, const struct job *job,
                         const struct jobs_pending *pending, struct control_queue_entry *row)
{
    const struct occurrence_id occurrence = jobs_occurrence_id(job, &pending->key);
    row->run = run_id_of(&occurrence, &schedule->self->id, schedule_generation(schedule, job, &pending->key),
                         pending->attempt);
    row->due_ms = pending->key.due_ms;
    row->task = task_number_of(schedule->jobs, job, &pending->key);
}

static void fill_run(const struct schedule *schedule, struct queue_entry *entry,
                     struct control_queue_entry *row)
{
    if (entry->state != QUEUE_WAITING) {
        const struct run *run = entry->owner;
        row->run = run->id;
        row->due_ms = run->key.due_ms;
        row->task = task_number_of(schedule->jobs, jobs_find(schedule->jobs, run->job), &run->key);
        row->start_ms = run->started_ms ? run->started_ms : schedule->self->wall_ms;
        if (is_voting(schedule, run) || is_loading(run))
            show_vote_wait(schedule, run->progress.ready_ms, row);
        if (is_loading(run)) {
            row->awaits_votes = false;
            row->waits_for = REASON_CONST(WAITS_FOR_PAYLOAD);
        }
        return;
    }
    const struct job *job = entry->owner;
    const struct jobs_pending *pending = FIND_BY(job->pending.items, job->pending.count, entry, &entry);
    assert(pending);
    fill_pending(schedule, job, pending, row);
}

static void fill_duration(const struct schedule *schedule, const struct queue_entry *entry,
                          struct control_queue_entry *row)
{
    const struct job *job = jobs_find(schedule->jobs, row->job);
    bool is_measured = job && !entry->params.is_stated;
    row->length_ms = entry->params.length_ms;
    row->spread_ms = is_measured ? outcomes_of(job)->estimate.deviation_ms : 0;
    row->length_from = entry->params.is_guess ? CONTROL_LENGTH_UNKNOWN
                       : is_measured          ? CONTROL_LENGTH_LEARNT
                                              : CONTROL_LENGTH_STATED;
}

static uint64_t spent_ms(const struct schedule *schedule, const struct queue_entry *entry,
                         enum queue_state state)
{
    return MIN_OF(queue_entry_spent_ms(entry, state, schedule->self->now_ms), (uint64_t)LIMIT_PERIOD_MS_MAX);
}

static void fill_group(const struct schedule *schedule, const struct permit *permit,
                       struct control_queue_entry *row)
{
    const struct node_id *awaited = &permit->group->awaited;
    const char *name = fleet_node_name(schedule->fleet, awaited);
    snprintf(row->group, sizeof row->group, "%s", permits_group_name(permit));
    if (name_is_valid(bytes_of_text(name)))
        snprintf(row->group_awaited, sizeof row->group_awaited, "%s", name);
    row->group_limit = permit->limit;
    row->group_held = permit->held_count;
    row->behind = permit->holder ? permit->holder : "";
}

static struct reason explain_limit(const struct queue *queue, const struct queue_entry *entry)
{
    const int kind =
        entry->state == QUEUE_WAITING ? queue_find_excess(entry->lane, &entry->lane->demand) : -1;
    if (kind < 0 && entry->state == QUEUE_WAITING && queue_leaves_last_processes(queue, entry->lane))
        return reason_make(REASON_WAITS_FOR_PROCESS);
    if (kind < 0)
        return queue_leaves_last_slot(queue, entry) ? reason_make(REASON_WAITS_FOR_WEBHOOK_SLOT)
                                                    : (struct reason){0};
    struct resources_item limit = {.amount = (uint64_t)entry->lane->quota_max.of[kind]};
    char amount[RESOURCES_TEXT_SIZE];
    memcpy(limit.name, queue->names[kind], sizeof limit.name);
    resources_print(&limit, true, amount);
    return reason_make(REASON_WAITS_FOR_KEY_LIMIT, limit.name, amount);
}

static void emit_entry(const struct schedule *schedule, const struct queue_view *view,
                       const struct forecast_item *item)
{
    static const enum control_queue_state STATES[] = {[QUEUE_WAITING] = CONTROL_WAITING,
                                                      [QUEUE_RUNNING] = CONTROL_RUNNING,
                                                      [QUEUE_FROZEN] = CONTROL_FROZEN};
    const struct queue_entry *entry = item->entry;
    const struct reason limit = explain_limit(&schedule->jobs->queue, entry);
    struct control_reply reply = {
        .kind = CONTROL_REPLY_QUEUE_ENTRY,
        .is.queue_entry = {.node = fleet_node_name(schedule->fleet, &schedule->self->id),
                           .job = job_name_of(entry),
                           .state = STATES[entry->state],
                           .priority = entry->params.priority,
                           .waited_ms = spent_ms(schedule, entry, QUEUE_WAITING),
                           .ran_ms = spent_ms(schedule, entry, QUEUE_RUNNING),
                           .frozen_ms = spent_ms(schedule, entry, QUEUE_FROZEN),
                           .start_ms = admission_forecast_ms(schedule->self, item->start_ms),
                           .end_ms = admission_forecast_ms(schedule->self, item->end_ms),
                           .is_guess = item->is_guess,
                           .key_slots = queue_awaits_quota(entry) ? entry->lane->quota.slots : 0,
                           .is_slot_reserved = queue_awaits_limited_slots(&schedule->jobs->queue, entry),
                           .waits_for = limit.packed,
                           .behind = item->behind ? job_name_of(item->behind) : "",
                           .behind_priority = item->behind ? item->behind->params.priority : 0}};
    fill_run(schedule, item->entry, &reply.is.queue_entry);
    fill_duration(schedule, entry, &reply.is.queue_entry);
    if (entry->is_gated)
        fill_group(schedule, permits_of(entry), &reply.is.queue_entry);
    else if (entry->state == QUEUE_WAITING && runs_await_disk(schedule->runs))
        reply.is.queue_entry.waits_for = REASON_CONST(WAITS_FOR_DISK);
    view->emit(view->context, &reply);
}

// `wait` is REASON_NONE for a run that waits for votes.
static void emit_held(const struct schedule *schedule, const struct queue_view *view, const struct job *job,
                      const struct jobs_pending *pending, enum reason_code wait)
{
    struct reason reason = wait == REASON_WAITS_FOR_FILES ? files_wait_explain(schedule, job)
                           : wait                         ? reason_make(wait)
                                                          : (struct reason){0};
    if (pending->progress.hold == ATTEMPT_HOLD_OBSTACLE)
        (void)obstacle_find(schedule, job, &reason);
    const bool is_blocked = job->suspension && job->suspension->status == LEDGER_BLOCKED;
    if (jobs_is_held(job, pending))
        reason = reason_make(is_blocked ? REASON_WAITS_FOR_NODE : REASON_WAITS_FOR_RESUME);
    struct control_reply reply = {
        .kind = CONTROL_REPLY_QUEUE_ENTRY,
        .is.queue_entry = {.node = fleet_node_name(schedule->fleet, &schedule->self->id),
                           .job = job->name,
                           .priority = definition_priority(jobs_definition(schedule->jobs, job)),
                           .length_from = CONTROL_LENGTH_UNKNOWN,
                           .waits_for = reason.packed,
                           .behind = ""}};
    fill_pending(schedule, job, pending, &reply.is.queue_entry);
    show_vote_wait(schedule,
                   pending->progress.hold        ? pending->progress.ready_ms
                   : pending->progress.caused_ms ? pending->progress.caused_ms
                                                 : pending->start_ms,
                   &reply.is.queue_entry);
    reply.is.queue_entry.awaits_votes = !wait;
    view->emit(view->context, &reply);
}

// Returns an owned array of the indexes into job->pending, by turn instead of by the time of the next try.
static size_t *sort_by_turn(const struct job *job)
{
    const struct jobs_pending *items = job->pending.items;
    size_t *order = base_alloc(job->pending.count + 1, sizeof *order);
    for (size_t i = 0; i < job->pending.count; i++) {
        size_t at = i;
        for (; at > 0 && schedule_is_before(job, &items[i], &items[order[at - 1]]); at--)
            order[at] = order[at - 1];
        order[at] = i;
    }
    return order;
}

// Lists up to `limit` runs of the job that are held back, and then the head of its backlog. Returns their
// number.
static uint32_t emit_outside_queue(const struct schedule *schedule, const struct queue_view *view,
                                   const struct job *job, uint32_t limit)
{
    uint32_t count = 0;
    for (; count < limit && count < count_held_claims(job); count++) {
        const struct open_claim *claim = &job->open->claims[count];
        const struct jobs_pending run = {
            .key = claim->key, .attempt = claim->attempt, .progress.caused_ms = claim->caused_ms};
        emit_held(schedule, view, job, &run, claim->wait);
    }
    AUTO_FREE size_t *order = sort_by_turn(job);
    for (size_t i = 0; job->row && count < limit && i < job->pending.count; i++) {
        const struct jobs_pending *pending = &job->pending.items[order[i]];
        if (!is_held_back(job, pending))
            continue;
        emit_held(schedule, view, job, pending,
                  job->ranking.removed_ms          ? REASON_WAITS_FOR_SELECTION
                  : pending->parked_for            ? (enum reason_code)pending->parked_for
                  : pending->cause == FRAME_QUEUED ? WAITS_FOR[pending->progress.hold]
                                                   : REASON_WAITS_FOR_TIME);
        count++;
    }
    for (size_t i = 0; i < count_lanes(job); i++) {
        const struct backlog_lane *lane = &job->backlog->lanes[i];
        for (size_t k = 0; count < limit && k < lane->count; k++, count++) {
            const struct backlog_row *row = &lane->head[k].row;
            const struct jobs_pending run = {
                .key = row->key, .attempt = 1, .progress.caused_ms = stamp_wall_ms(row->stamp)};
            emit_held(schedule, view, job, &run, lane->wait);
        }
    }
    return count;
}

uint32_t queue_view_limit(uint32_t requested)
{
    return requested ? MIN_OF(requested, (uint32_t)QUEUE_VIEW_LIMIT_MAX) : QUEUE_VIEW_LIMIT_DEFAULT;
}

void queue_view_list(const struct schedule *schedule, const struct queue_view *view)
{
    uint32_t left = queue_view_limit(view->limit);
    const struct job *job = view->job[0] ? jobs_find(schedule->jobs, view->job) : NULL;
    CLEANUP(forecast_deinit) struct forecast forecast = {0};
    emit_summary(schedule, view);
    forecast_init(&forecast, &schedule->jobs->queue, schedule->self->now_ms);
    for (size_t i = 0; left && i < forecast.count; i++) {
        if (view->job[0] && strcmp(view->job, job_name_of(forecast.items[i].entry)) != 0)
            continue;
        emit_entry(schedule, view, &forecast.items[i]);
        left--;
    }
    // Add the job's pending attempts that the forecast did not list: those too far back in the queue, and
    // those that wait for a permit of their concurrency group.
    for (size_t i = 0; left && job && i < job->pending.count; i++) {
        if (!job->pending.items[i].entry ||
            FIND_BY(forecast.items, forecast.count, entry, &job->pending.items[i].entry))
            continue;
        emit_entry(schedule, view, &(struct forecast_item){.entry = job->pending.items[i].entry});
        left--;
    }
    const struct tree *gated = &schedule->jobs->queue.gated;
    for (struct queue_entry *entry = view->job[0] ? NULL : tree_find_first(gated); left && entry;
         entry = tree_find_after(gated, &entry->key), left--)
        emit_entry(schedule, view, &(struct forecast_item){.entry = entry});
    for (size_t i = 0; i < schedule->jobs->count; i++)
        if (!view->job[0] || schedule->jobs->items[i] == job)
            left -= emit_outside_queue(schedule, view, schedule->jobs->items[i], left);
}
