#include "node/core/scheduling/triggers/delivery_runs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/deliveries/delivery_doubt.h"
#include "node/core/jobs/deliveries/inbox_sync.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"

enum {
    SWEEP_MS = 200, // also the time that a result has to reach the replicas before its delivery is settled
    IDLE_MS = 10 * 1000, // how long a delivery stays pinned on a node that neither owns nor executes its run
    // How long each node of a broadcast waits for another gateway's copy of a request, so that all choose the
    // same one
    COPY_WAIT_MS = 2000,
};

enum run_state {
    STATE_READING,
    STATE_AWAITED, // not on this disk, but other nodes are sending deliveries
    STATE_ABSENT,  // the cause is no delivery, or is settled
    STATE_PINNED,
    STATE_ENDED, // pinned until the next sweep
};

struct delivery_run {
    struct hash cause; // must be the first member
    enum run_state state;
    struct attempts_key key; // zero on an executor
    struct range range;
    struct hash id, signed_hash; // of its event
    uint64_t since_ms;           // monotonic

    // Of a broadcast that no node will run, and that is pinned until its run has a record
    enum task_nodes_fate fate;
    bool is_recorded;
    bool may_arrive; // other nodes were sending deliveries when the disk was asked
};

static struct inbox *inbox_of(const struct schedule *schedule, const struct job *job,
                              const struct backlog_row *row)
{
    return inbox_get(&schedule->sources->deliveries, inbox_id_of(job, (enum inbox_source)row->origin));
}

static struct delivery_run *find_run(const struct inbox *inbox, const struct hash *cause)
{
    return sorted_lookup(SORTED(inbox->runs.items, inbox->runs.count, sorted_by_hash), cause);
}

static struct delivery_run *get_run(struct inbox *inbox, const struct hash *cause)
{
    struct inbox_runs *runs = &inbox->runs;
    size_t at;
    if (!sorted_find(SORTED(runs->items, runs->count, sorted_by_hash), cause, &at))
        *SORTED_INSERT(runs->items, runs->count, runs->capacity, at) = (struct delivery_run){.cause = *cause};
    runs->items[at].since_ms = inbox->deliveries->self->now_ms;
    inbox_wake_lazy(inbox, runs->sweep_ms);
    return &runs->items[at];
}

static struct delivery_run *pin(struct inbox *inbox, const struct hash *cause, struct bytes record)
{
    const struct delivery delivery = delivery_of_row(&(struct backlog_row){.proof = record});
    struct delivery_run *run = get_run(inbox, cause);
    event_set_pin(&inbox->deliveries->self->events, cause, record);
    run->state = MAX_OF(run->state, (enum run_state)STATE_PINNED);
    run->range = delivery.range;
    run->id = delivery.event.delivery;
    run->signed_hash = delivery.event.signed_hash;
    return run;
}

void delivery_runs_deinit(struct inbox *inbox)
{
    for (size_t i = 0; i < inbox->runs.count; i++)
        event_set_unpin(&inbox->deliveries->self->events, &inbox->runs.items[i].cause);
    free(inbox->runs.items);
    inbox->runs.items = NULL;
    inbox->runs.count = inbox->runs.capacity = 0;
    inbox->runs.is_recovering = false;
}

static bool has_ended(const struct jobs *jobs, const struct job *job, const struct attempts_key *key)
{
    const struct attempts_row *row = attempts_find(&job->attempts, key);
    return !row || (!attempts_find_fanout(row) &&
                    (!run_task_may_be_open(row) ||
                     run_task_of_attempts(jobs_definition(jobs, job), row).status != LEDGER_OPEN));
}

// --- the source of the backlog ---

// Replaces the key if its cause has been claimed by the trigger that this one replaces.
static void find_earlier_claim(const struct job *job, struct attempts_key *key)
{
    struct attempts_key other = *key;
    for (uint64_t back = 0; back <= LIMIT_REPLACED_COUNT_MAX && back < key->schedule_version; back++) {
        other.schedule_version = key->schedule_version - back;
        for (other.trigger = 0; other.trigger < LIMIT_TRIGGER_COUNT_MAX; other.trigger++)
            if (attempts_is_handled(&job->attempts, &other)) {
                *key = other;
                return;
            }
    }
}

static bool has_several_gateways(const struct definition *definition)
{
    return definition->webhook.gateways && strchr(definition->webhook.gateways, ',');
}

int64_t delivery_runs_start_ms(const struct definition *definition, const struct definition_trigger *trigger,
                               uint64_t stamp, bool has_id)
{
    const bool may_have_copy =
        has_id && definition->spread == DEFINITION_SPREAD_ALL && has_several_gateways(definition);
    const int64_t delay_ms = MAX_OF((int64_t)trigger->quiet_ms, may_have_copy ? COPY_WAIT_MS : 0);
    return delay_ms ? stamp_wall_ms(stamp) + delay_ms + 1 : 0;
}

static bool bind(struct schedule *schedule, const struct job *job, struct backlog_row *row)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct definition_trigger *trigger = inbox_trigger((enum inbox_source)row->origin, definition);
    if (!trigger)
        return false;
    row->key = cause_key(schedule->sources, job,
                         trigger_id_at(definition, (size_t)(trigger - definition->triggers)).number,
                         &row->key.cause);
    if (!row->proof.size)
        return true;
    const struct delivery delivery = delivery_of_row(row);
    row->not_before_ms =
        delivery_runs_start_ms(definition, trigger, row->stamp, !hash_is_zero(&delivery.event.delivery));
    if (row->key.schedule_version > 1)
        find_earlier_claim(job, &row->key);
    return true;
}

static int64_t quiet_ms_of(const struct schedule *schedule, const struct job *job,
                           const struct backlog_row *row)
{
    return (int64_t)inbox_trigger((enum inbox_source)row->origin, jobs_definition(schedule->jobs, job))
        ->quiet_ms;
}

// Returns true if another delivery follows within the trigger's quiet period, and so runs in place of this
// one.
static bool is_debounced(const struct schedule *schedule, const struct job *job,
                         const struct backlog_row *row)
{
    const struct backlog_lane *lane = backlog_find_lane(job, row);
    const int64_t quiet_ms = quiet_ms_of(schedule, job, row);
    for (size_t i = 0; quiet_ms && i < lane->count; i++) {
        const struct backlog_row *next = &lane->head[i].row;
        const int64_t at_ms = stamp_wall_ms(next->stamp);
        if (next->stamp > row->stamp && at_ms - stamp_wall_ms(row->stamp) <= quiet_ms &&
            !blackout_reason(job, lane->edge.key.trigger, at_ms) && !delivery_of_row(next).event.repeat)
            return true;
    }
    return false;
}

static bool is_due(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    const struct inbox *inbox = inbox_of(schedule, job, row);
    if (inbox->runs.check == INBOX_CHECK_DUPLICATE && hash_equal(&inbox->runs.checked, &row->key.cause))
        return false;
    if (row->origin == INBOX_BROADCAST && !cause_reaches_node(schedule->jobs, job, stamp_wall_ms(row->stamp)))
        return false;
    return !inbox_is_finished(inbox, delivery_of_row(row).range) && !is_debounced(schedule, job, row);
}

static void end_check(struct inbox *inbox, bool is_duplicate)
{
    inbox->runs.check = is_duplicate ? INBOX_CHECK_DUPLICATE : INBOX_CHECK_NEW;
    if (inbox_job(inbox))
        backlog_wake(inbox->deliveries->backlogs, inbox_job(inbox), 0);
}

static void on_checked(const struct inbox_read *read)
{
    const enum delivery_precedent precedent = inbox_read_precedent(read);
    if (hash_equal(&read->cause, &read->inbox->runs.checked))
        end_check(read->inbox, precedent == DELIVERY_FOLLOWS_RUN || precedent == DELIVERY_IS_REPLAY);
}

static void on_repeat_checked(const struct inbox_read *read)
{
    if (hash_equal(&read->cause, &read->inbox->runs.checked))
        end_check(read->inbox, inbox_read_precedent(read) != DELIVERY_FOLLOWS_FAILURE);
}

// Returns true once it is known that the delivery is no replay, and that no other with the same id has run,
// except with a failure.
static bool check_id(struct inbox *inbox, const struct job *job, const struct backlog_row *row,
                     const struct event_record *event)
{
    if (hash_equal(&inbox->runs.checked, &row->key.cause))
        return inbox->runs.check == INBOX_CHECK_NEW;
    const struct delivery_run *other = FIND_BY(inbox->runs.items, inbox->runs.count, id, &event->delivery);
    const struct hash ids[] = {event->delivery, event->signed_hash};
    if (!other && !hash_is_zero(&event->signed_hash))
        other = FIND_BY(inbox->runs.items, inbox->runs.count, signed_hash, &event->signed_hash);
    if (other && has_ended(inbox->deliveries->jobs, job, &other->key))
        return false; // its result may not be stored yet
    inbox->runs.checked = row->key.cause;
    inbox->runs.check = INBOX_CHECK_OPEN;
    if (other)
        end_check(inbox, true);
    else
        inbox_read((struct inbox_read){.inbox = inbox,
                                       .on_done = event->repeat == EVENT_REPEAT_OF_UNKNOWN ? on_repeat_checked
                                                                                           : on_checked,
                                       .cause = row->key.cause},
                   (struct effect_query){.kind = EFFECT_QUERY_DELIVERY_ID,
                                         .cause = row->key.cause,
                                         .ids = bytes_of(ids, sizeof ids),
                                         .until_ms = stamp_wall_ms(row->stamp),
                                         .target = row->key.target});
    return false;
}

static enum reason_code why_held(struct schedule *schedule, const struct job *job,
                                 const struct backlog_row *row)
{
    struct inbox *inbox = inbox_of(schedule, job, row);
    const struct backlog_lane *lane = backlog_find_lane(job, row);
    const struct delivery delivery = delivery_of_row(row);
    const bool is_debounced = quiet_ms_of(schedule, job, row) > 0; // it must then know the next delivery too
    const bool is_run_everywhere =
        row->origin == INBOX_BROADCAST && delivery.event.repeat == EVENT_REPEAT_OF_FAILED;
    const bool may_repeat = !hash_is_zero(&delivery.event.delivery) && !is_run_everywhere &&
                            (delivery.event.repeat || !hash_is_zero(&delivery.event.signed_hash) ||
                             has_several_gateways(jobs_definition(schedule->jobs, job)));
    const struct range next = {delivery.range.series, delivery.range.until + 1, 0};
    const struct inbox_doubt request = {stamp_wall_ms(row->stamp), delivery.signer};
    enum reason_code wait = open_wait_before(job, request.at_ms + 1); // a claim of the same ms is ahead too
    if (!wait && row->origin == INBOX_WEBHOOK)
        wait = delivery_doubt_check(inbox->deliveries, job, request);
    if (wait)
        return wait;
    if (inbox->runs.is_recovering ||
        inbox_sync_is_behind(inbox, stamp_wall_ms(row->stamp), is_debounced ? next : delivery.range) ||
        (is_debounced && lane->tail_count && backlog_count_ready(lane) == 1) ||
        (may_repeat && !check_id(inbox, job, row, &delivery.event)))
        return REASON_WAITS_FOR_RECORDS;
    return REASON_NONE;
}

static void restore(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    struct inbox *inbox = inbox_of(schedule, job, row);
    pin(inbox, &row->key.cause, row->proof)->key = row->key;
}

static void drop(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    struct inbox *inbox = inbox_of(schedule, job, row);
    if (!find_run(inbox, &row->key.cause))
        inbox_finish(inbox, delivery_of_row(row).range);
}

const struct backlog_source DELIVERY_RUNS_SOURCE = {.is_paced = true,
                                                    .is_durable = true,
                                                    .bind = bind,
                                                    .is_due = is_due,
                                                    .why_held = why_held,
                                                    .restore = restore,
                                                    .drop = drop};

// --- runs that another process has claimed ---

static bool expects_deliveries(struct inbox *inbox)
{
    return inbox_sync_is_behind(inbox, 0, (struct range){.series = UINT64_MAX});
}

static void on_read(const struct inbox_read *read)
{
    struct inbox *inbox = read->inbox;
    struct delivery_run *run = find_run(inbox, &read->cause);
    struct bytes rows = buffer_view(&read->rows), first;
    struct backlog_row row;
    if (!run)
        return;
    if (inbox_next_record(&rows, &first) && backlog_row_decode(first, &row))
        pin(inbox, &read->cause, row.proof);
    else if (run->state == STATE_READING)
        run->state = run->may_arrive ? STATE_AWAITED : STATE_ABSENT;
    inbox_wake(inbox, inbox->runs.sweep_ms);
}

static void start_read(struct inbox *inbox, struct delivery_run *run)
{
    run->state = STATE_READING;
    run->may_arrive = expects_deliveries(inbox);
    inbox_read((struct inbox_read){.inbox = inbox, .on_done = on_read, .cause = run->cause},
               (struct effect_query){.kind = EFFECT_QUERY_DELIVERIES, .cause = run->cause});
}

bool delivery_runs_await(struct schedule *schedule, struct job *job, const struct attempts_row *row)
{
    if (run_kind_of_key(&row->key) != RUN_EVENT)
        return false;
    const struct event_set_item *event = event_set_find(&schedule->self->events, &row->key.cause);
    const enum definition_trigger_kind kind = run_version_trigger_kind(schedule->jobs, job, &row->key);
    if (event ? !event->is_pinned
              : kind != DEFINITION_STREAM && !(kind == DEFINITION_EVENT && job->spec.has_webhook))
        return false;
    struct inbox *inbox =
        inbox_get(&schedule->sources->deliveries,
                  inbox_id_of(job, kind == DEFINITION_STREAM ? INBOX_STREAM : inbox_webhook_source(job)));
    const bool is_new = !find_run(inbox, &row->key.cause);
    struct delivery_run *run = get_run(inbox, &row->key.cause);
    run->key = jobs_is_task(job, &row->key.target) ? attempts_parent_of(&row->key) : row->key;
    if (is_new)
        start_read(inbox, run);
    inbox->runs.is_recovering |= run->state < STATE_ABSENT;
    return inbox->runs.is_recovering; // all wait for the last, which keeps their order
}

bool delivery_runs_are_awaited(const struct schedule *schedule, const struct job *job)
{
    const struct deliveries *deliveries = &schedule->sources->deliveries;
    for (enum inbox_source source = 0; deliveries->count && source < INBOX_SOURCE_COUNT; source++) {
        const struct inbox *inbox = inbox_find(deliveries, inbox_id_of(job, source));
        if (inbox && inbox->runs.is_recovering)
            return true;
    }
    return false;
}

void delivery_runs_load(struct deliveries *deliveries, struct bytes encoded)
{
    struct backlog_row row;
    const char *job = backlog_row_decode(encoded, &row);
    if (!job)
        return;
    struct inbox_id id = {.incarnation = row.incarnation, .source = (enum inbox_source)row.origin};
    snprintf(id.job, sizeof id.job, "%s", job);
    pin(inbox_get(deliveries, id), &row.key.cause, row.proof);
}

void delivery_runs_send(struct schedule *schedule, const struct job *job, const struct hash *cause,
                        const struct node_id *executor)
{
    CLEANUP(buffer_deinit) struct buffer records = {0};
    const struct event_set_item *event = event_set_find(&schedule->self->events, cause);
    if (!event || !event->is_pinned || !event->is_webhook)
        return;
    inbox_add_record(&records, event_set_envelope(event));
    inbox_sync_send(inbox_get(&schedule->sources->deliveries, inbox_id_of(job, INBOX_WEBHOOK)), executor,
                    &(struct inbox_message){.kind = INBOX_CAUSE, .records = buffer_view(&records)});
}

void delivery_runs_receive(struct inbox *inbox, const struct node_id *from, struct bytes records)
{
    struct bytes record;
    struct hash id;
    if (inbox->runs.count < LIMIT_OPEN_COUNT_MAX && inbox_next_record(&records, &record) &&
        inbox_sync_verify(inbox, from, record, &id))
        pin(inbox, &id, record);
}

// --- broadcasts that no node will run ---

void delivery_runs_keep_until_recorded(struct inbox *inbox, const struct hash *cause,
                                       enum task_nodes_fate fate)
{
    struct delivery_run *run = find_run(inbox, cause);
    run->fate = fate;
    run->is_recorded = false;
}

struct range delivery_runs_skip_unrecorded(const struct inbox *inbox, struct range range)
{
    for (size_t i = 0; i < inbox->runs.count; i++) {
        const struct delivery_run *run = &inbox->runs.items[i];
        if (run->fate && run->range.series == range.series && run->range.from < range.until)
            range.from = MAX_OF(range.from, run->range.until);
    }
    return range;
}

// Returns true until the record is written, which must carry the request for `retry`.
static bool awaits_record(const struct schedule *schedule, struct inbox *inbox, const struct job *job,
                          struct delivery_run *run)
{
    const struct attempts_key whole = attempts_parent_of(&run->key);
    const struct ledger_occurrence subject = jobs_occurrence(job, &whole);
    if (!run->is_recorded) { // one more sweep must pass, because skip records are written at the end of a
                             // step
        run->is_recorded = !inquiry_find(schedule->self, INQUIRY_CAUSE, &subject);
        return true;
    }
    if (run->fate == TASK_NODES_ABANDONED) // or a worker that is selected again would run it after a `retry`
        inbox_settle(inbox, run->range);
    run->fate = TASK_NODES_TAKEN;
    return false;
}

// --- the end of a run ---

static bool is_executed_here(const struct schedule *schedule, const struct job *job, const struct hash *cause)
{
    for (size_t i = 0; job->run_count && i < schedule->runs->count; i++)
        if (hash_equal(&schedule->runs->items[i]->key.cause, cause))
            return true;
    return FIND_BY(job->pending.items, job->pending.count, key.cause, cause) != NULL;
}

// Moves a run on. Returns false if its delivery can be unpinned.
static bool examine(struct schedule *schedule, struct inbox *inbox, struct job *job, struct delivery_run *run)
{
    if (run->fate && awaits_record(schedule, inbox, job, run))
        return true;
    // A node that was removed from a job on every node still ends its own tasks.
    if (!(backlog_is_responsible(job) || job->ranking.removed_ms) || hash_is_zero(&run->key.cause))
        return schedule->self->now_ms < run->since_ms + IDLE_MS ||
               is_executed_here(schedule, job, &run->cause);
    if (run->state == STATE_AWAITED && !expects_deliveries(inbox))
        start_read(inbox, run);
    if (!has_ended(schedule->jobs, job, &run->key)) {
        run->state = MIN_OF(run->state, (enum run_state)STATE_PINNED);
        return true;
    }
    if (run->state != STATE_PINNED)
        return is_executed_here(schedule, job, &run->cause);
    run->state = STATE_ENDED;
    return true;
}

bool delivery_runs_sweep(struct schedule *schedule, struct inbox *inbox)
{
    CLEANUP(range_set_deinit) struct range_set finished = {0};
    struct inbox_runs *runs = &inbox->runs;
    struct job *job = inbox_job(inbox);
    const uint64_t now_ms = schedule->self->now_ms;
    size_t kept = 0;
    bool needs_recovery = runs->is_recovering, needs_rewind = false;
    if (!job || !runs->count) {
        delivery_runs_deinit(inbox);
        return needs_recovery;
    }
    inbox_wake_lazy(inbox, now_ms < runs->sweep_ms ? runs->sweep_ms : now_ms + SWEEP_MS);
    if (now_ms < runs->sweep_ms)
        return false;
    runs->sweep_ms = now_ms + SWEEP_MS;
    for (size_t i = 0; i < runs->count; i++) {
        struct delivery_run *run = &runs->items[i];
        needs_recovery &= run->state >= STATE_ABSENT;
        if (examine(schedule, inbox, job, run)) {
            runs->items[kept++] = *run;
            continue;
        }
        if (run->state == STATE_ENDED)
            range_set_add(&finished, run->range);
        needs_rewind |= run->state == STATE_PINNED;
        event_set_unpin(&schedule->self->events, &run->cause);
    }
    runs->count = kept;
    for (size_t i = 0; i < finished.count; i++)
        inbox_finish(inbox, finished.items[i]);
    if (needs_rewind)
        backlog_note_stored(&schedule->backlogs, job, inbox_lane(inbox));
    runs->is_recovering &= !needs_recovery;
    return needs_recovery;
}
