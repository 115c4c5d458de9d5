#include "node/core/scheduling/triggers/backfill.h"

#include "crdt/fair_share.h"
#include "crdt/hlc_stamp.h"
#include "node/calendar/calendar_trigger.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/scheduling/backlog/backlog_review.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/manual_runs.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/ids.h"
#include "proto/local/runner_frame.h"
#include "proto/record/change_records.h"

#define MODULE triggers

enum { STEP_ROW_COUNT = 8 }; // searching this many rows of the attempt table counts as a calendar step

struct backfill {
    struct schedule *schedule;
    struct job *job;
    const struct run_request *request;
    struct attempts_key key; // of the due time at hand
    int64_t until_ms;
    struct trigger_id ids[LIMIT_TRIGGER_COUNT_MAX];
    uint64_t counts[LIMIT_TRIGGER_COUNT_MAX];      // of due times in the range
    struct due *triggers[LIMIT_TRIGGER_COUNT_MAX]; // owned; NULL for those without a calendar
};

static void backfill_deinit(struct backfill *backfill)
{
    for (size_t i = 0; i < COUNT_OF(backfill->triggers); i++)
        due_free(backfill->triggers[i]);
}

// Compiles the schedule that `backfill->key` belongs to, and returns its number of due times in the range, or
// 0 if there are too many. The zone rules of other nodes are known for the present only, so a backfill goes
// by our own.
static uint64_t compile(struct backfill *backfill)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const char *problem;
    uint64_t count = 0;
    uint64_t *steps = &backfill->schedule->self->effort.calendar_steps;
    backfill->until_ms = MIN_OF(backfill->request->until_ms, backfill->schedule->self->wall_ms);
    if (backfill->until_ms < backfill->request->from_ms ||
        !run_version_init_trigger(&version, backfill->schedule->jobs, backfill->job, &backfill->key))
        return 0;
    const struct definition *definition = version.definition;
    const struct zone *zone = due_needs_zone(definition)
                                  ? zones_find(backfill->schedule->self, definition->zone, &problem)
                                  : zone_utc();
    *steps += due_compile_steps(definition) + backfill->job->attempts.count / STEP_ROW_COUNT;
    for (size_t i = 0; zone && i < definition->trigger_count; i++) {
        backfill->ids[i] = trigger_id_at(definition, i);
        if (backfill->ids[i].since > backfill->request->stamp ||
            due_open(definition, i, zone, &backfill->triggers[i], &(struct trigger_error){0}))
            continue;
        due_set_meter(backfill->triggers[i], steps);
        backfill->counts[i] = due_count_range(backfill->triggers[i], backfill->request->from_ms - 1,
                                              backfill->until_ms, BACKFILL_COUNT_MAX + 1);
        count += backfill->counts[i];
    }
    return count <= BACKFILL_COUNT_MAX ? count : 0;
}

static void settle_due(const struct backfill *backfill, bool may_claim)
{
    struct schedule *schedule = backfill->schedule;
    if (attempts_find(&backfill->job->attempts, &backfill->key))
        return;
    if (may_claim && run_version_find(schedule->jobs, backfill->job, &backfill->key, 1, NULL))
        schedule_attempt(schedule, backfill->job,
                         &(struct jobs_pending){.key = backfill->key,
                                                .attempt = 1,
                                                .cause = FRAME_BACKFILL,
                                                .start_ms = schedule->self->wall_ms});
    else if (!backfill->job->spec.is_per_node)
        backlog_review_unclaimed(schedule, backfill->job,
                                 &(struct backlog_row){.key = backfill->key,
                                                       .stamp = backfill->request->stamp,
                                                       .expires_ms = backfill->request->not_after_ms,
                                                       .expired = REASON_CONST(NO_NODE_FOR_REQUEST)});
}

// Claims the compiled due times that have no record. It searches for none beyond the last, which may be
// centuries away.
static void settle(struct backfill *backfill, bool may_claim)
{
    const size_t known_count = backfill->job->attempts.count;
    for (size_t i = 0; i < COUNT_OF(backfill->triggers); i++) {
        backfill->key.trigger = backfill->ids[i].number;
        backfill->key.schedule_version = backfill->ids[i].schedule_version;
        backfill->key.due_ms = backfill->request->from_ms - 1;
        for (uint64_t k = 0; k < backfill->counts[i]; k++)
            if (trigger_next(due_trigger(backfill->triggers[i]), backfill->key.due_ms, &backfill->key.due_ms))
                settle_due(backfill, may_claim);
    }
    if (backfill->job->attempts.count != known_count)
        schedule_job(backfill->schedule, backfill->job);
}

bool backfill_must_wait(const struct schedule *schedule)
{
    return schedule->self->effort.calendar_steps >= SELF_CALENDAR_STEPS_MAX;
}

// Returns why `key` may not have these `count` due times claimed, or an empty reason. The job table has
// charged it for those that it has declared, but the node that accepted the request may be its own. Twice as
// many pass, since our zone rules may differ from the signer's.
static struct reason check_shares(const struct backfill *backfill, const struct node_id *key, uint64_t count)
{
    const struct self *self = backfill->schedule->self;
    if (!share_key_is_restricted(&self->authority, key))
        return (struct reason){0};
    if (count > 2 * (uint64_t)run_request_run_count(backfill->request))
        return reason_make(REASON_SCHEDULE_CHANGED_BEFORE_START);
    if (!table_shares_admit_upload(&self->table.shares, &self->authority, key, 0))
        return share_explain_key(&SHARE_JOBS, &self->authority, key);
    if (!jobs_admit_requested(backfill->schedule->jobs, backfill->job, key, count))
        return share_explain_key(&SHARE_REQUESTED, &self->authority, key);
    return (struct reason){0};
}

struct reason backfill_begin(struct schedule *schedule, struct job *job, const struct table_run_request *row)
{
    const struct run_request *request = &row->body;
    const struct node_id signer = table_record_signer(row->record);
    struct attempts_key key = {.target = jobs_target(schedule->jobs, job),
                               .due_ms = request->from_ms,
                               .cause = row->record->id.hash};
    for (uint16_t i = 0; i < job->trigger_count; i++)
        if (job->triggers[i].compiled && job->triggers[i].schedule_version > key.schedule_version) {
            key.schedule_version = job->triggers[i].schedule_version;
            key.trigger = i;
        }
    CLEANUP(backfill_deinit) struct backfill backfill = {schedule, job, request, .key = key};
    const uint64_t count = compile(&backfill);
    const struct reason refusal =
        count ? check_shares(&backfill, &signer, count) : reason_make(REASON_SCHEDULE_CHANGED_BEFORE_START);
    if (!refusal.packed[0])
        settle(&backfill, true);
    return refusal;
}

void backfill_complete(struct schedule *schedule, struct job *job, const struct hash *id,
                       const struct run_request *request)
{
    struct attempts_row *first = FIND_BY(job->attempts.items, job->attempts.count, key.cause, id);
    while (first && run_kind_of_key(&first->key) != RUN_BACKFILL)
        first = FIND_BY(first + 1, job->attempts.count - (size_t)(first + 1 - job->attempts.items), key.cause,
                        id);
    if (!first || first->is_backfill_checked)
        return;
    if (backfill_must_wait(schedule)) {
        manual_runs_resume_later(schedule, job);
        return;
    }
    first->is_backfill_checked = true;
    const bool may_claim = schedule->self->wall_ms <= request->not_after_ms &&
                           schedule_can_claim(schedule, job) &&
                           stamp_wall_ms(request->stamp) >= evidence_horizon_ms(schedule->jobs, job) &&
                           !recovery_cancels_cause(schedule, job, request->stamp);
    CLEANUP(backfill_deinit) struct backfill backfill = {schedule, job, request, .key = first->key};
    backfill.key.target = jobs_target(schedule->jobs, job);
    if (compile(&backfill))
        settle(&backfill, may_claim);
}

void backfill_record_overtaken(struct schedule *schedule, struct job *job, const struct hash *id)
{
    const struct attempts_key whole = {
        .trigger = OCCURRENCE_RUN_REQUEST, .target = jobs_target(schedule->jobs, job), .cause = *id};
    bool is_unfinished = false;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *day = &job->attempts.items[i];
        if (run_kind_of_key(&day->key) == RUN_BACKFILL && hash_equal(&day->key.cause, id))
            is_unfinished |= run_status_so_far(day) == LEDGER_OPEN || run_status_so_far(day) == LEDGER_MISSED;
    }
    if (is_unfinished && schedule_can_claim(schedule, job) && !attempts_is_known(&job->attempts, &whole))
        schedule_close(schedule, job, &whole, LEDGER_MISSED, REASON_CONST(BACKFILL_OVERTAKEN));
}
