#include "node/core/scheduling/scheduler/schedule.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/chain_graph.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/skip_writer.h"
#include "node/core/scheduling/scheduler/confirmed_starts.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "node/ledger/failure_receipts.h"
#include "node/ledger/occurrence_id.h"

struct ledger_claim schedule_claim_of(struct schedule *schedule, const struct job *job,
                                      const struct attempts_key *key, uint32_t attempt)
{
    assert(attempt > 0);
    struct occurrence_id occurrence = jobs_occurrence_id(job, key);
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    const bool is_first = !(due && due->attempt_count) && !jobs_is_task(job, &key->target);
    const int64_t triggered_ms = is_first ? cause_triggered_ms(schedule->sources, job, key) : 0;
    const struct hash definition = run_version_to_claim(schedule->jobs, job, key, attempt, triggered_ms);
    struct hash receipt = {{0}};
    if (attempt > 1)
        (void)receipts_list(job->attempts.receipts, &occurrence.hash, &receipt, 1);
    struct ledger_claim claim = {
        .occurrence = jobs_occurrence(job, key),
        .root = cause_root(schedule->sources, job, key),
        .run = run_id_of(&occurrence, &schedule->self->id, schedule->self->generation, attempt),
        .executor = schedule->self->id,
        .executor_generation = schedule->self->generation,
        .attempt = attempt,
        .waived_count = starts_waived_before(schedule, job, due, attempt),
        .epoch = job->ownership.epoch,
        .definition = definition,
        .is_rerun = attempts_is_rerun(&job->attempts, key, attempt),
        .count = 1,
        .at_ms = run_kind_of_key(key) == RUN_EVENT ? cause_due_ms(schedule->sources, job, key)
                                                   : schedule->self->wall_ms,
        .triggered_ms = cause_recorded_ms(schedule->sources, key, triggered_ms),
        .local_ms = local_due_time_ms(job, key),
        .receipt = receipt,
    };
    const struct member_events_change *change =
        key->due_ms ? NULL : member_events_find(schedule->sources, &key->cause);
    if (change)
        member_change_encode(&change->member, claim.member_change);
    return claim;
}

static const struct attempt *find_dispatched(const struct job *job, const struct attempts_key *key)
{
    const struct attempts_row *due = job->ownership.is_executor ? attempts_find(&job->attempts, key) : NULL;
    return due ? attempts_find_assigned(due) : NULL;
}

uint64_t schedule_generation(const struct schedule *schedule, const struct job *job,
                             const struct attempts_key *key)
{
    const struct attempt *dispatched = find_dispatched(job, key);
    return dispatched ? dispatched->generation : schedule->self->generation;
}

static void send_definition(struct schedule *schedule, struct job *job)
{
    if (schedule->self->now_ms >= schedule->sent_until_ms) {
        schedule->sent_until_ms = schedule->self->now_ms + 1000;
        schedule->sent_count = 0;
    }
    if (job->is_sent_to_runner || schedule->sent_count == SCHEDULE_SENT_COUNT_MAX)
        return;
    schedule->sent_count++;
    launch_send_definition(schedule, job);
}

void schedule_send_definition(struct schedule *schedule, struct job *job)
{
    if (job->pending.count)
        send_definition(schedule, job);
}

void schedule_write_claim(struct schedule *schedule, struct job *job, const struct ledger_claim *claim)
{
    CLEANUP(buffer_deinit) struct buffer steps = {0};
    const struct ledger_occurrence *run = &claim->occurrence;
    struct ledger_claim whole = *claim;
    if (claim->attempt == 1 && !jobs_is_task(job, &run->target) &&
        ledger_root_begins_with(&claim->root, run->due_ms, &run->cause))
        chain_graph_list_steps(schedule->sources, job, &steps);
    whole.steps = buffer_view(&steps);
    ledger_writer_claim(schedule->ledger, job, &whole);
    local_due_note_claim(job, claim);
    send_definition(schedule, job);
}

struct attempts_key schedule_key(const struct schedule *schedule, const struct job *job,
                                 const struct trigger_state *state, int64_t due_ms)
{
    return (struct attempts_key){.schedule_version = state->schedule_version,
                                 .trigger = state->trigger,
                                 .target = jobs_target(schedule->jobs, job),
                                 .due_ms = due_ms};
}

// Returns the trigger time to store in a skip record. A claimed run already has that time in its claim.
static int64_t skip_triggered_ms(const struct schedule *schedule, const struct job *job,
                                 const struct attempts_key *key)
{
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    if (!job->row || (due && due->attempt_count))
        return 0;
    return cause_recorded_ms(schedule->sources, key, cause_triggered_ms(schedule->sources, job, key));
}

static struct ledger_skip skip_of(const struct schedule *schedule, const struct job *job,
                                  const struct attempts_key *first, int64_t last_ms,
                                  const struct ledger_skip *fields)
{
    struct ledger_skip record = *fields;
    record.occurrence = jobs_occurrence(job, first);
    if (ledger_root_is_zero(&record.root))
        record.root = cause_root(schedule->sources, job, first);
    record.last_due_ms = last_ms;
    record.triggered_ms = skip_triggered_ms(schedule, job, first);
    return record;
}

static bool has_started(const struct attempts_row *run)
{
    return run && FIND_BY(run->attempts, run->attempt_count, has_started, &(bool){true});
}

// Returns true if a run of the job, or a serial chain run, is under way beside `other`, which has not
// started.
static bool is_running(const struct schedule *schedule, const struct job *job,
                       const struct attempts_key *other)
{
    if (job->run_count || inquiry_has_open_chain(schedule->self, job->name))
        return true;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *run = &job->attempts.items[i];
        const struct attempt *open = run->skip ? NULL : attempts_open_attempt(run);
        if (open && (open->running.number || attempts_find_fanout(run)) &&
            run->key.due_ms <= schedule->self->wall_ms && attempts_key_compare(&run->key, other) != 0)
            return true;
    }
    return false;
}

// For the first step of a chain, adds what the next steps need to know (causes/upstream_fan_in.h).
static void write_skip(struct schedule *schedule, struct job *job, struct ledger_skip skip,
                       struct skip_options options)
{
    const struct attempts_key key = attempts_key_of(&skip.occurrence, skip.occurrence.due_ms);
    struct reason reason = {0};
    const bool is_first = job->row && job->row->active && !jobs_is_task(job, &key.target) &&
                          ledger_root_begins_with(&skip.root, key.due_ms, &key.cause);
    if (is_first && completions_has_next_step(schedule->sources, job->name)) {
        reason_append(&reason, skip.reason);
        if (has_started(attempts_find(&job->attempts, &key)))
            reason_append(&reason, REASON_CONST(AFTER_START));
        else if (reason_class(skip.reason) != REASON_CLASS_BUSY && is_running(schedule, job, &key))
            reason_append(&reason, REASON_CONST(BESIDE_RUN));
        skip.reason = reason.packed;
    }
    skip_write(schedule->runs, job, skip, options);
}

void schedule_write_skip(struct schedule *schedule, struct job *job, const struct attempts_key *first,
                         int64_t last_ms, const struct ledger_skip *fields)
{
    write_skip(schedule, job, skip_of(schedule, job, first, last_ms, fields), (struct skip_options){0});
}

// Returns the end of the range for its skip record. The signed format was made for due times, and is valid
// only with a millisecond for each run that it counts. Several causes can share one.
static int64_t padded_last_ms(const struct skip_range *range)
{
    return MAX_OF(range->last_ms, range->first_ms + (int64_t)range->count - 1);
}

void schedule_write_range(struct schedule *schedule, struct job *job, struct trigger_state *state,
                          struct skip_range *range, const struct ledger_skip *fields)
{
    const struct attempts_key first = schedule_key(schedule, job, state, range->first_ms);
    struct ledger_skip record = skip_of(schedule, job, &first, padded_last_ms(range), fields);
    record.count = range->count;
    write_skip(schedule, job, record, (struct skip_options){.replaced_count = range->written_count});
    range->written_count = range->count;
    cursor_merge(state, range->last_ms);
}

void schedule_close_attempt(struct schedule *schedule, struct job *job, const struct attempts_row *due,
                            const struct attempt *attempt, const struct ledger_result *fields)
{
    assert(attempt->status == LEDGER_OPEN && node_id_equal(&attempt->executor, &schedule->self->id));
    struct ledger_result result = *fields;
    result.occurrence = jobs_occurrence(job, &due->key);
    result.root = cause_root(schedule->sources, job, &due->key);
    result.cause_record = cause_find_record(schedule->sources, &due->key);
    result.run = attempt->run;
    result.attempt = attempt->number;
    result.ended_ms = MAX_OF(fields->ended_ms, schedule->self->wall_ms);
    result.exit_code = -1;
    result.count = 1;
    result.generation = attempt->generation;
    result.definition = attempt->definition;
    result.waived_count = attempt->waived_count;
    starts_waive(schedule, job, &result);
    ledger_writer_apply_result(schedule->jobs, job, &result, &schedule->self->id);
    ledger_writer_write_result(schedule->ledger, &result);
    subscriptions_result(&schedule->answers->watch, job, &result);
    answer_run_ended(schedule->answers, &result);
}

// Records that an attempt which the job's owner sent to this node will not run. Writes a result rather than a
// skip record, because the owner waits for a result from this node (rule 8 in docs/design/protocol.md).
static void close_dispatched(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                             const struct ledger_skip *fields)
{
    const struct attempt *dispatched = find_dispatched(job, key);
    const struct ledger_result result = {.status = fields->status, .reason = fields->reason};
    if (dispatched)
        schedule_close_attempt(schedule, job, attempts_find(&job->attempts, key), dispatched, &result);
}

void schedule_settle_files(struct schedule *schedule, const struct hash *token, bool is_handled, bool is_ok)
{
    const struct frame frame = {.kind = FRAME_SETTLED,
                                .cause = *token,
                                .ok = is_handled,
                                .batch = is_ok ? FRAME_BATCH_ENDED : FRAME_BATCH_KEPT};
    outbox_frame(&schedule->self->outbox, &frame);
}

// Returns true if the run is for changed files, and the job itself asks to skip it: by its concurrency
// policy, a blackout or a condition. After any other skip the files get a new run (triggers/file_trigger.c).
static bool drops_files(const struct schedule *schedule, const struct job *job,
                        const struct attempts_key *key, const struct ledger_skip *fields)
{
    enum reason_code code = reason_code(fields->reason);
    return fields->status == LEDGER_SKIPPED && run_kind_of_key(key) == RUN_EVENT && !job->suspension &&
           cause_kind(schedule->sources, job, key) == FRAME_FILE &&
           code != REASON_SCHEDULE_CHANGED_AFTER_CLAIM;
}

void schedule_close_due(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                        uint64_t step_ms, const struct ledger_skip *fields)
{
    if (job->ownership.is_executor && !job->ranking.records_skips) {
        close_dispatched(schedule, job, key, fields);
        return;
    }
    if (drops_files(schedule, job, key, fields))
        schedule_settle_files(schedule, &key->cause, true, false);
    struct ledger_skip record = skip_of(schedule, job, key, key->due_ms, fields);
    record.count = 1;
    // A range has no single cause. Throttled events may be very many, and another event has run in their
    // place.
    if (!step_ms && reason_code(record.reason) != REASON_EVENT_THROTTLED)
        record.cause_record = cause_find_record(schedule->sources, key);
    write_skip(schedule, job, record, (struct skip_options){.step_ms = step_ms});
}

void schedule_close(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                    enum ledger_status status, const char *reason)
{
    const struct ledger_skip fields = {.status = status, .reason = reason};
    schedule_close_due(schedule, job, key, coalesce_step_ms(job, key), &fields);
}

uint64_t schedule_skip_until(struct schedule *schedule, struct job *job, struct trigger_state *state,
                             int64_t until_ms, const struct ledger_skip *fields)
{
    int64_t first_ms, last_ms;
    if (!state->compiled || !due_next(state->compiled, state->cursor.decided_ms, &first_ms) ||
        first_ms > until_ms)
        return 0;
    struct ledger_skip record = *fields;
    record.count =
        due_count_between(state->compiled, state->cursor.decided_ms, until_ms, UINT32_MAX, &last_ms);
    struct attempts_key key = schedule_key(schedule, job, state, first_ms);
    schedule_write_skip(schedule, job, &key, last_ms, &record);
    assert(last_ms > state->cursor.decided_ms && last_ms <= until_ms);
    cursor_advance(state, last_ms);
    return record.count;
}

void schedule_skip(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                   const char *reason)
{
    const struct ledger_skip fields = {.status = LEDGER_SKIPPED, .reason = reason};
    schedule_close_due(schedule, job, &pending->key, pending->step_ms, &fields);
}

// Returns a claim time, at or after `at_ms`, that is later than this node's other claims for the job's manual
// and event-triggered runs. A claim has no sequence number, so this time also gives the order of causes
// without a stamp, such as files, to later owners. Users name a run by it in `katydid why`. Claims
// more than 1 s in the future date from before a clock jump and are ignored.
static int64_t unique_claim_ms(const struct schedule *schedule, const struct job *job, int64_t at_ms)
{
    int64_t unique_ms = at_ms;
    for (size_t i = 0; i < job->attempts.count && !job->attempts.items[i].key.due_ms; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (due->attempt_count && node_id_equal(&due->attempts[0].executor, &schedule->self->id) &&
            attempts_first_claimed_ms(due) < at_ms + 1000)
            unique_ms = MAX_OF(unique_ms, attempts_first_claimed_ms(due) + 1);
    }
    return unique_ms;
}

void schedule_add_pending(struct schedule *schedule, struct job *job, struct jobs_pending pending)
{
    if (run_kind_of_key(&pending.key) != RUN_CALENDAR && pending.cause != FRAME_SCHEDULED &&
        !jobs_is_task(job, &pending.key.target))
        pending.progress.caused_ms =
            cause_order_ms(schedule->sources, job, attempts_find(&job->attempts, &pending.key));
    const struct event_set_item *event = event_set_find(&schedule->self->events, &pending.key.cause);
    pending.progress.is_delivery = event && event->is_pinned;
    jobs_add_pending(job, &pending);
}

void schedule_attempt(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    assert(job->ownership.role == OWNER_STATE_OWNER && job->ownership.epoch.number > 0);
    assert(pending->attempt <= LIMIT_ATTEMPT_MAX); // peers reject a claim with a higher attempt number
    struct jobs_pending added = *pending;
    struct ledger_claim record = schedule_claim_of(schedule, job, &pending->key, pending->attempt);
    if (!pending->key.due_ms && record.at_ms == schedule->self->wall_ms &&
        !jobs_is_task(job, &pending->key.target) && !attempts_is_handled(&job->attempts, &pending->key)) {
        record.at_ms = unique_claim_ms(schedule, job, record.at_ms);
        added.start_ms = MAX_OF(added.start_ms, record.at_ms);
    }
    added.step_ms = coalesce_step_ms(job, &pending->key);
    schedule_write_claim(schedule, job, &record);
    schedule_add_pending(schedule, job, added);
}
