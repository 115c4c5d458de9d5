#include "node/core/scheduling/triggers/inbox_upkeep.h"

#include <stdlib.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/deliveries/delivery_doubt.h"
#include "node/core/jobs/deliveries/inbox_arrivals.h"
#include "node/core/jobs/deliveries/inbox_sync.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/scheduling/backlog/backlog_review.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/delivery_runs.h"
#include "proto/base/time_units.h"

enum {
    RETRY_MS = 1000,
    UNDECIDED_MS = 10 * 1000, // between reviews of a request whose nodes may yet come back
    ORPHAN_MS = 60 * 1000,    // time for the owner to record orphaned requests, before another holder does
    MISSING_JOB_MS =
        HOUR_MS, // time for a job that was not deleted to come back, as after a repair of the disk
};

static void free_inbox(struct inbox *inbox)
{
    delivery_runs_deinit(inbox);
    range_set_deinit(&inbox->runs.aging);
    range_set_deinit(&inbox->runs.reviewed);
    inbox_arrivals_deinit(&inbox->arrivals);
    inbox_sync_deinit(&inbox->sync);
    inbox_free(inbox);
}

void inbox_upkeep_deinit(struct deliveries *deliveries)
{
    while (deliveries->count)
        free_inbox(deliveries->items[deliveries->count - 1]);
    free(deliveries->items);
}

// --- deliveries whose trigger is gone ---

// Returns how long the inbox's deliveries may lack their trigger before they are given up, or UINT64_MAX if
// they have it.
static uint64_t patience_ms(const struct inbox *inbox)
{
    const struct jobs *jobs = inbox->deliveries->jobs;
    const struct job *job = inbox_job(inbox);
    if (!job) {
        const struct table_job *row = jobs_row(jobs, inbox->id.job);
        return row && (row->incarnation > inbox->id.incarnation || row->is_withdrawn) ? 0 : MISSING_JOB_MS;
    }
    const struct definition *definition = jobs_definition(jobs, job);
    const struct directory_node *own = directory_find(&jobs->self->directory, &jobs->self->id);
    const bool is_unselected = own && !directory_node_is_selected(own, definition);
    if (job->spec.is_per_node && (job->row->is_withdrawn || (is_unselected && inbox->runs.was_wanted)))
        return TASK_NODES_GRACE_MS; // like the tasks that this node has claimed
    if (inbox->id.source != INBOX_WEBHOOK && is_unselected)
        return 0;
    if (inbox_trigger(inbox->id.source, definition))
        return UINT64_MAX;
    return inbox->id.source != INBOX_WEBHOOK || backlog_is_responsible(job) ? 0 : ORPHAN_MS;
}

static void finish_held(struct inbox *inbox)
{
    for (size_t i = inbox->held.count; i-- > 0;) {
        const struct range rest = inbox->held.items[i];
        inbox_finish(inbox,
                     (struct range){rest.series,
                                    MIN_OF(range_set_find_gap(&inbox->done, rest).from, rest.until - 1),
                                    rest.until});
    }
}

// The deliveries are deleted only now, because the store lets writes overtake queries.
static void record_orphans(const struct inbox_read *read)
{
    struct inbox *inbox = read->inbox;
    struct schedule *schedule = inbox->deliveries->context;
    struct job *job = inbox_job(inbox);
    struct bytes rows = buffer_view(&read->rows), number = {0};
    const uint64_t count = inbox_next_record(&rows, &number) ? bytes_load(number.data, number.size) : 0;
    const struct reason reason =
        reason_make(REASON_DELIVERIES_ORPHANED, name_short_job(inbox->id.job), count);
    inbox_wake(inbox, read->has_failed ? schedule->self->now_ms + RETRY_MS : 0);
    if (read->has_failed || patience_ms(inbox) == UINT64_MAX)
        return;
    finish_held(inbox);
    if (count)
        event_log_announce(schedule->self, EFFECT_WARNING, job, NULL, reason.packed);
    if (!count || !job)
        return;
    // Holders that give up the same deliveries write the same occurrence.
    const struct hash cause = hash_tagged("katydid-orphans", bytes_of(&read->range, sizeof read->range));
    struct attempts_key key = cause_key(schedule->sources, job, 0, &cause);
    key.schedule_version = job->spec.schedule_version - (job->spec.schedule_version > 1);
    schedule_write_skip(schedule, job, &key, 0,
                        &(struct ledger_skip){.count = 1, .status = LEDGER_MISSED, .reason = reason.packed});
}

// Returns true if this node was removed from the job's nodes, and its broadcasts are still on a replica: this
// node is one, or an attached worker, for which they are held.
static bool leaves_to_replica(const struct inbox *inbox)
{
    const struct job *job = inbox_job(inbox);
    return job && job->ranking.removed_ms && (job->evidence.replica_ms || job->row->is_withdrawn);
}

// Gives up the waiting deliveries if they have had no trigger for long enough. Returns true in that case.
static bool abandon_orphans(struct inbox *inbox)
{
    CLEANUP(buffer_deinit) struct buffer lane = {0};
    const uint64_t now_ms = inbox->deliveries->self->now_ms, wait_ms = patience_ms(inbox);
    if (wait_ms == UINT64_MAX) {
        inbox->runs.orphaned_ms = 0;
        inbox->runs.was_wanted = true;
        return false;
    }
    if (!inbox->runs.orphaned_ms)
        inbox->runs.orphaned_ms = now_ms;
    if (now_ms < inbox->runs.orphaned_ms + wait_ms || inbox->runs.count || inbox->read_count) {
        inbox_wake_lazy(inbox, MAX_OF(inbox->runs.orphaned_ms + wait_ms, now_ms + RETRY_MS));
        return false;
    }
    if (range_set_covers_all(&inbox->done, &inbox->held))
        return true;
    // This node only passes them on, or the runs record its absence (review_broadcasts(), runs/run_tally.h).
    if (inbox->id.source == INBOX_BROADCAST && (!inbox->runs.was_wanted || leaves_to_replica(inbox))) {
        finish_held(inbox);
        return true;
    }
    const struct backlog_row first = inbox_lane(inbox);
    backlog_row_encode(inbox->id.job, &first, &lane);
    inbox_read((struct inbox_read){.inbox = inbox, .on_done = record_orphans, .range = inbox->held.items[0]},
               (struct effect_query){.kind = EFFECT_QUERY_BACKLOG, .ids = buffer_view(&lane)});
    return false;
}

// --- broadcasts whose nodes are gone ---

// Has the request recorded if no node will run it. Returns 0, or the time in ms after which to ask again.
static uint64_t review_request(struct inbox *inbox, const struct job *job, struct backlog_row *row)
{
    struct schedule *schedule = inbox->deliveries->context;
    const enum task_nodes_fate fate = task_nodes_judge(schedule->jobs, job, stamp_wall_ms(row->stamp));
    if (fate == TASK_NODES_UNDECIDED)
        return UNDECIDED_MS;
    if (fate == TASK_NODES_TAKEN || !DELIVERY_RUNS_SOURCE.bind(schedule, job, row))
        return 0;
    DELIVERY_RUNS_SOURCE.restore(schedule, job, row);
    if (!backlog_review_unowed(schedule, job, row))
        return RETRY_MS;
    delivery_runs_keep_until_recorded(inbox, &row->key.cause, fate);
    return 0;
}

static void record_stranded(const struct inbox_read *read)
{
    struct inbox *inbox = read->inbox;
    struct schedule *schedule = inbox->deliveries->context;
    const struct job *job = inbox_job(inbox);
    struct range covered = read->range;
    struct backlog_row row;
    inbox->runs.review = INBOX_REVIEW_OPEN;
    inbox->runs.review_ms = read->has_failed ? schedule->self->now_ms + RETRY_MS : 0;
    inbox_wake(inbox, 0);
    if (read->has_failed || !job || !job->spec.is_per_node)
        return;
    for (struct bytes rest = buffer_view(&read->rows), each;
         inbox_next_record(&rest, &each) && backlog_row_decode(each, &row);) {
        const struct range range = delivery_of_row(&row).range;
        const uint64_t wait_ms = review_request(inbox, job, &row);
        if (wait_ms) {
            inbox->runs.review_ms = schedule->self->now_ms + wait_ms;
            covered.until = range.from;
            break;
        }
        covered.until = range.until;
    }
    if (covered.from < covered.until)
        range_set_add(&inbox->runs.reviewed, covered);
}

// Has a replica record the requests that no node will run, because the job has no nodes or has been moved off
// them. Returns true until all held ones are checked, which must not be released before.
static bool review_broadcasts(struct inbox *inbox, const struct job *job)
{
    CLEANUP(buffer_deinit) struct buffer span = {0};
    struct inbox_runs *runs = &inbox->runs;
    if (!job || inbox->id.source != INBOX_BROADCAST || !job->spec.is_per_node || !job->evidence.replica_ms ||
        !inbox->held.count)
        return false;
    const uint64_t tag = task_nodes_tag(inbox->deliveries->jobs, job);
    if (inbox->deliveries->self->now_ms < runs->review_ms)
        inbox_wake_lazy(inbox, runs->review_ms);
    if (runs->review == INBOX_REVIEW_READING || inbox->deliveries->self->now_ms < runs->review_ms)
        return true;
    if (tag != runs->nodes_tag) {
        range_set_deinit(&runs->reviewed);
        runs->nodes_tag = tag;
        runs->review = INBOX_REVIEW_OPEN;
    }
    for (size_t i = 0; runs->review == INBOX_REVIEW_OPEN && i < inbox->held.count; i++) {
        const struct range gap = range_set_find_gap(&runs->reviewed, inbox->held.items[i]);
        if (gap.from == gap.until)
            continue;
        runs->review = INBOX_REVIEW_READING;
        delivery_span_encode((struct delivery_span){inbox->id, gap, DELIVERY_HELD}, &span);
        inbox_read((struct inbox_read){.inbox = inbox, .on_done = record_stranded, .range = gap},
                   (struct effect_query){.kind = EFFECT_QUERY_DELIVERIES,
                                         .ids = buffer_view(&span),
                                         .limit = INBOX_MESSAGE_RECORDS_SIZE});
        return true;
    }
    if (tag) // later requests have these nodes
        runs->review = INBOX_REVIEW_DONE;
    return false;
}

// --- space ---

// Settles the broadcasts that no other node needs from this one. Offline nodes are waited for between one and
// two days, or until half of the share is used.
static void release_broadcasts(struct inbox *inbox)
{
    struct inbox_runs *runs = &inbox->runs;
    const uint64_t now_ms = inbox->deliveries->self->now_ms;
    if (!inbox->done.count)
        return;
    if (!runs->aging_ms || now_ms >= runs->aging_ms + DAY_MS) {
        for (size_t i = 0; i < runs->aging.count; i++)
            inbox_settle(inbox, runs->aging.items[i]);
        range_set_deinit(&runs->aging);
        for (size_t i = 0; i < inbox->done.count; i++)
            range_set_add(&runs->aging, inbox->done.items[i]);
        runs->aging_ms = now_ms;
    }
    const bool is_short = inbox_used_bytes(inbox) > inbox_share_bytes(inbox) / 2;
    for (size_t i = inbox->done.count; i-- > 0;) {
        const struct range shared =
            delivery_runs_skip_unrecorded(inbox, inbox_sync_shared_part(inbox, inbox->done.items[i]));
        if (shared.from < shared.until && (is_short || !inbox->sync.has_hidden_nodes))
            inbox_settle(inbox, shared);
    }
}

// Forgets the series whose deliveries have all expired, and have their records.
static void forget_expired(struct inbox *inbox, const struct job *job)
{
    const struct self *self = inbox->deliveries->self;
    const int64_t now_ms = clock_aging_ms(self);
    if (self->now_ms < self->booted_ms + HOUR_MS / 2) // this node may yet become the owner
        return;
    while (inbox->seen.count && !inbox->arrivals.count &&
           event_series_expires_ms(inbox->seen.items[0].series) <= now_ms) {
        const struct range series = {inbox->seen.items[0].series, 0, INT64_MAX};
        if (job && range_set_overlaps(&inbox->held, series) && backlog_is_responsible(job))
            return;
        inbox_forget(inbox, series.series);
    }
}

// Makes the backlog agree with the inbox, which other nodes change too.
static void update_lane(struct inbox *inbox, struct job *job)
{
    struct backlogs *backlogs = inbox->deliveries->backlogs;
    const struct backlog_row row = inbox_lane(inbox);
    struct backlog_lane *lane = backlog_find_lane(job, &row);
    if (!inbox->runs.is_listed && inbox->held.count)
        backlog_note_stored(backlogs, job, row);
    else if (lane && !inbox_has_open(inbox)) {
        backlog_drop_lane(backlogs, job, lane);
        backlog_wake(backlogs, job, 0);
    } else if (lane && lane->wait == REASON_WAITS_FOR_RECORDS)
        backlog_wake(backlogs, job, 1);
}

static void recover_runs(struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; i < job->attempts.count; i++)
        recovery_of_due(schedule, job, &job->attempts.items[i]);
    schedule_job(schedule, job);
    backlog_wake(&schedule->backlogs, job, 0);
}

static void maintain(void *schedule, struct timeout *timer)
{
    struct inbox *inbox = CONTAINER_OF(timer, struct inbox, timer);
    struct self *self = inbox->deliveries->self;
    struct job *job = inbox_job(inbox);
    if (job) {
        inbox->owner = share_owner_of_key(&self->authority, &job->spec.signer);
        update_lane(inbox, job);
    }
    inbox->runs.is_listed = job != NULL;
    inbox_arrivals_advance(inbox);
    if (delivery_runs_sweep(schedule, inbox) && job && job->ownership.role == OWNER_STATE_OWNER)
        recover_runs(schedule, job);
    const bool is_abandoned = abandon_orphans(inbox);
    inbox->runs.was_wanted &= !is_abandoned;
    if (!job && is_abandoned && !inbox->arrivals.count && !inbox->read_count) {
        inbox_forget(inbox, INT64_MAX);
        free_inbox(inbox);
        return;
    }
    // A changed job is reviewed at once, while its former nodes are still offline.
    const bool may_release = self->now_ms >= inbox->sync.offer_ms;
    if ((may_release || !inbox->sync.listed_ms) && !review_broadcasts(inbox, job) && may_release)
        release_broadcasts(inbox);
    inbox_sync_advance(inbox);
    forget_expired(inbox, job);
    inbox_wake_lazy(inbox, self->now_ms + HOUR_MS);
}

void inbox_upkeep_init(struct schedule *schedule)
{
    schedule->sources->deliveries = (struct deliveries){.self = schedule->self,
                                                        .jobs = schedule->jobs,
                                                        .ledger = schedule->ledger,
                                                        .backlogs = &schedule->backlogs,
                                                        .maintain = maintain,
                                                        .context = schedule};
}

// --- events ---

void inbox_upkeep_on_job(struct deliveries *deliveries, const struct job *job)
{
    for (enum inbox_source source = 0; deliveries->count && source < INBOX_SOURCE_COUNT; source++) {
        struct inbox *inbox = inbox_find(deliveries, inbox_id_of(job, source));
        if (!inbox)
            continue;
        inbox->sync.listed_ms = 0;
        inbox_wake(inbox, 0);
    }
}

bool inbox_upkeep_receive(struct deliveries *deliveries, const struct node_id *from, struct bytes body)
{
    struct inbox_message message;
    if (!inbox_message_decode(body, &message))
        return false;
    const struct job *job = inbox_job(&(struct inbox){.id = message.id, .deliveries = deliveries});
    if (!job || !deliveries->self->is_ready || message.id.source == INBOX_STREAM ||
        !worker_is_heard(deliveries->jobs, from, MESSAGE_INBOX, job->name))
        return true;
    if (fleet_is_worker(deliveries->jobs->fleet, from) && message.id.source == INBOX_WEBHOOK &&
        !jobs_may_own(deliveries->jobs, job, from))
        return true; // it gets the deliveries that it executes, and no others
    const bool has_trigger = inbox_trigger(message.id.source, jobs_definition(deliveries->jobs, job));
    struct inbox *inbox =
        has_trigger ? inbox_get(deliveries, message.id) : inbox_find(deliveries, message.id);
    if (inbox && message.kind == INBOX_CAUSE)
        delivery_runs_receive(inbox, from, message.records);
    else if (inbox)
        inbox_sync_receive(inbox, from, &message);
    return true;
}

bool inbox_upkeep_has_open(const struct deliveries *deliveries, const struct job *job)
{
    const struct inbox *inbox = inbox_find(deliveries, inbox_id_of(job, inbox_webhook_source(job)));
    return inbox && (inbox_has_open(inbox) || deliveries->self->now_ms < inbox->sync.pull_ms);
}

bool inbox_upkeep_awaits_return(const struct deliveries *deliveries, const struct job *job)
{
    for (enum inbox_source source = 0; job->spec.is_per_node && source < INBOX_SOURCE_COUNT; source++) {
        const struct inbox *inbox = inbox_find(deliveries, inbox_id_of(job, source));
        if (inbox && inbox_has_open(inbox))
            return true;
    }
    return false;
}

const char *inbox_upkeep_find_lines(const struct deliveries *deliveries)
{
    for (size_t i = 0; i < deliveries->count; i++)
        if (deliveries->items[i]->id.source == INBOX_STREAM && inbox_has_open(deliveries->items[i]))
            return deliveries->items[i]->id.job;
    return NULL;
}

int64_t inbox_upkeep_find_problem(const struct deliveries *deliveries, const struct job *job,
                                  struct reason *ret_problem)
{
    const struct inbox *inbox = inbox_find(deliveries, inbox_id_of(job, INBOX_WEBHOOK));
    if (!inbox || !inbox->held.count)
        return 0;
    const struct node_id *owner = &job->ownership.promised.node;
    if (fleet_lacks_feature(deliveries->jobs->fleet, owner, FEATURES_DELIVERIES)) {
        *ret_problem =
            reason_make(REASON_DELIVERIES_OWNER_TOO_OLD, fleet_node_name(deliveries->jobs->fleet, owner));
        return stamp_wall_ms(job->spec.since);
    }
    return delivery_doubt_find_problem(inbox, job, ret_problem);
}
