#include "node/core/scheduling/backlog/backlog_review.h"

#include "crdt/hlc_stamp.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/causes/completion_delivery.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/jobs/replication/catch_up_turns.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/scheduling/backlog/backlog_admission.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/peer/member_change_message.h"

#include <stdio.h>

enum {
    RECHECK_MS = 10 * 1000,
    GRACE_MS = 300 * 1000,                    // time that the owner is given to record an expiry
    OFFER_AGE_MS = COMPLETIONS_WINDOW_MS / 2, // younger results are left to the upstream job
};

static bool is_reviewer(const struct schedule *schedule, const struct job *job,
                        const struct backlog_lane *lane)
{
    if (!job->row || job->spec.is_per_node || backlog_is_responsible(job) ||
        !jobs_find_trigger(job, lane->edge.key.schedule_version, lane->edge.key.trigger) ||
        fleet_is_worker(schedule->fleet, &schedule->self->id))
        return false;
    // What a bystander has seen, for example from its side of a partition, starts nothing
    return lane->edge.kind == BACKLOG_MEMBER
               ? jobs_may_own(schedule->jobs, job, &schedule->self->id)
               : lane->edge.kind == BACKLOG_UPSTREAM && job->evidence.replica_ms;
}

// Returns the number of the owner's epoch, or 0 unless the owner is another node that is online.
static uint64_t owner_epoch(const struct schedule *schedule, const struct job *job)
{
    const struct node_id *owner = &job->ownership.promised.node;
    if (node_id_equal(owner, &schedule->self->id) || !fleet_is_counted(schedule->fleet, owner))
        return 0;
    return jobs_may_own(schedule->jobs, job, owner) ? job->ownership.promised.number : 0;
}

void backlog_review_lane(struct schedule *schedule, struct job *job, struct backlog_lane *lane)
{
    const uint64_t epoch = is_reviewer(schedule, job, lane) ? owner_epoch(schedule, job) : 0;
    const int64_t left_ms = lane->review.next_ms - schedule->self->wall_ms;
    if (epoch != lane->review.epoch || (lane->review.next_ms && left_ms <= 0))
        lane->review.epoch = 0;
    lane->review.is_running &= lane->review.epoch && lane->count + lane->tail_count > 0;
    if (!epoch || !lane->has_set_aside)
        return;
    if (lane->review.epoch) {
        if (lane->review.next_ms)
            backlog_wake(&schedule->backlogs, job, (uint64_t)left_ms);
    } else if (catch_up_is_running(schedule->ledger) ||
               (lane->edge.kind == BACKLOG_UPSTREAM &&
                !evidence_has_records(schedule->jobs, job, &job->ownership.promised.node))) {
        backlog_wake(&schedule->backlogs, job, RECHECK_MS); // outcomes of the rows may be on their way
    } else {
        lane->review.is_running = true;
        lane->review.epoch = epoch;
        lane->review.next_ms = 0;
        backlog_rewind_lane(&schedule->backlogs, job, lane);
    }
}

static void offer_change(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    struct member_change_message message = {.cause = row->key.cause,
                                            .at_ms = (uint64_t)stamp_wall_ms(row->stamp)};
    snprintf(message.job, sizeof message.job, "%s", job->name);
    reader_copy(&(struct reader){.rest = row->proof}, message.change, sizeof message.change);
    LINKS_SEND(schedule->net, &job->ownership.promised.node, MESSAGE_MEMBER_CHANGE,
               member_change_message_encode, &message);
}

static void offer_results(struct schedule *schedule, const struct job *job, const struct node_id *owner,
                          struct bytes proof)
{
    if (!completions_may_go_to(schedule->jobs, job, owner))
        return;
    for (struct reader reader = reader_of(proof); reader_has_more(&reader);) {
        struct event_row result = {0};
        (void)completions_read_proof(&reader, &result);
        if (!result.envelope.size)
            return;
        replication_record_at(schedule->ledger, &result.record, result.envelope, owner, 1);
    }
}

static void review_as(struct schedule *schedule, const struct job *job, const struct backlog_row *row,
                      enum ledger_status status)
{
    const bool is_cancelled = recovery_cancels_cause(schedule, job, row->stamp);
    const struct ledger_occurrence run = jobs_occurrence(job, &row->key);
    const struct inquiry_cause cause = {.root = cause_root(schedule->sources, job, &row->key),
                                        .at_ms = stamp_wall_ms(row->stamp),
                                        .since_ms = stamp_wall_ms(row->stamp),
                                        .status = is_cancelled ? LEDGER_CANCELLED : status,
                                        .condition = INQUIRY_IF_NOWHERE,
                                        .origin = INQUIRY_UNCLAIMED};
    inquiry_open_cause(schedule->self, &run, &cause,
                       is_cancelled ? REASON_CONST(CANCELLED_BEFORE_START) : row->expired,
                       (uint64_t)MAX_OF(row->expires_ms - schedule->self->wall_ms, 0));
}

void backlog_review_unclaimed(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    review_as(schedule, job, row, LEDGER_MISSED);
}

bool backlog_review_unowed(struct schedule *schedule, const struct job *job, const struct backlog_row *task)
{
    struct self *self = schedule->self;
    if (table_shares_must_wait(&self->table.shares, &self->authority, &job->spec.signer,
                               jobs_definition(schedule->jobs, job)))
        return false;
    table_shares_add_runs(&self->table.shares, &self->authority, &job->spec.signer,
                          1 + completions_count_own_downstream(schedule->sources, job));
    const struct reason reason = task_nodes_explain(schedule->jobs, job);
    // A pause only holds a webhook request back.
    const char *excuse = job->spec.is_paused && job->suspension && task->kind != BACKLOG_DELIVERY
                             ? job->suspension->reason
                             : blackout_reason(job, task->key.trigger, stamp_wall_ms(task->stamp));
    const struct backlog_row run = {.key = attempts_parent_of(&task->key),
                                    .stamp = task->stamp,
                                    .expired = excuse ? excuse : reason.packed};
    review_as(schedule, job, &run, excuse ? LEDGER_SKIPPED : LEDGER_MISSED);
    return true;
}

void backlog_review_row(struct schedule *schedule, const struct job *job, struct backlog_lane *lane,
                        const struct backlog_row *row)
{
    const int64_t wall_ms = schedule->self->wall_ms, overdue_ms = row->last_ms + GRACE_MS;
    if (!is_reviewer(schedule, job, lane))
        return;
    const bool is_reviewed = lane->review.is_running && lane->review.epoch == owner_epoch(schedule, job);
    if (is_reviewed && wall_ms >= overdue_ms) {
        schedule->backlog_sources[row->kind]->restore(schedule, job, row);
        backlog_review_unclaimed(schedule, job, row);
        return;
    }
    if (is_reviewed && row->kind == BACKLOG_MEMBER)
        offer_change(schedule, job, row);
    else if (is_reviewed && wall_ms - stamp_wall_ms(row->stamp) > OFFER_AGE_MS)
        offer_results(schedule, job, &job->ownership.promised.node, row->proof);
    // An offer is not acknowledged, and a member change has no other way to the owner
    const int64_t next_ms = row->kind == BACKLOG_MEMBER && wall_ms < row->expires_ms
                                ? wall_ms + RECHECK_MS
                                : MAX_OF(overdue_ms, wall_ms + GRACE_MS);
    if (!lane->review.next_ms || next_ms < lane->review.next_ms)
        lane->review.next_ms = next_ms;
}
