#include "node/core/jobs/run/ledger_flush.h"

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/completion_delivery.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/run_parameters.h"
#include "node/core/jobs/causes/stored_joins.h"
#include "node/core/jobs/content/file_keeper.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/lost_requests.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_kind.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>
#include <string.h>

struct batch { // items signed together
    enum envelope_kind kind;
    struct row_list items;
    bool joins_previous; // the records of one flush share a transaction, unless the disk is full
};

// job_at() relies on every item starting with its job name.
static_assert(offsetof(struct ledger_claim, occurrence.job) == 0, "the job name must be first");
static_assert(offsetof(struct ledger_result, occurrence.job) == 0, "the job name must be first");
static_assert(offsetof(struct ledger_skip, occurrence.job) == 0, "the job name must be first");
static_assert(offsetof(struct ledger_cursor, job) == 0, "the job name must be first");

static const char *job_at(const struct batch *batch, size_t index)
{
    return (const char *)batch->items.any + index * batch->items.item_size;
}

static bool may_reach_worker(struct runs *runs, const char *name)
{
    const struct job *job = jobs_find(runs->jobs, name);
    const bool has_rules = job && job->row && job->row->active && !job->spec.runs_anywhere;
    return (has_rules && definition_allows_workers(jobs_definition(runs->jobs, job))) ||
           completions_may_reach_worker(runs->sources, name);
}

// Returns true if item `index` must not share a record with the item before it. A record is shown to a
// worker, or accepted from one, as a whole.
static bool is_for_other_reader(struct runs *runs, const struct batch *batch, size_t index)
{
    const struct ledger_claim *claims = batch->items.claims;
    const char *job = job_at(batch, index), *before = job_at(batch, index - 1);
    if (strcmp(job, before) == 0)
        return batch->kind == ENVELOPE_CLAIM &&
               !node_id_equal(&claims[index].executor, &claims[index - 1].executor) &&
               may_reach_worker(runs, job);
    return fleet_is_worker(runs->jobs->fleet, &runs->self->id) || may_reach_worker(runs, job) ||
           (strcmp(before, job_at(batch, 0)) == 0 && may_reach_worker(runs, before));
}

// Returns how many items, from the start of the batch, fit in one record. A record goes to the replicas of
// all jobs that it mentions, and the number of recipients is limited. So is the size of its values and
// causes.
static size_t count_fitting(struct runs *runs, const struct batch *batch)
{
    struct node_id holders[REPLICATION_HOLDER_MAX], own[REPLICATION_HOLDER_MAX];
    const char *last = "";
    size_t holder_count = 0, count = 0, values_size = 0;
    for (; count < MIN_OF(batch->items.count, (size_t)LIMIT_LEDGER_ITEM_COUNT_MAX); count++) {
        const char *job = job_at(batch, count);
        if (batch->kind == ENVELOPE_RESULT)
            values_size += batch->items.results[count].absent_count * (NODE_ID_SIZE + 3) +
                           batch->items.results[count].values.size +
                           batch->items.results[count].cause_record.size +
                           batch->items.results[count].parameters.size;
        else if (batch->kind == ENVELOPE_SKIP)
            values_size +=
                batch->items.skips[count].cause_record.size + batch->items.skips[count].parameters.size;
        else if (batch->kind == ENVELOPE_CLAIM)
            values_size += batch->items.claims[count].cause_record.size +
                           batch->items.claims[count].steps.size + batch->items.claims[count].parameters.size;
        if (count && (values_size > LIMIT_VALUES_SIZE_MAX || is_for_other_reader(runs, batch, count)))
            return count;
        if (strcmp(job, last) == 0)
            continue;
        size_t own_count = replication_find_holders(runs->ledger, job, own), before = holder_count;
        for (size_t i = 0; i < own_count; i++)
            if (!replication_add_holder(runs->ledger, &own[i], holders, &holder_count) && before)
                return count;
        last = job;
    }
    return count;
}

static void offer_to_replicas(struct runs *runs, const struct batch *batch, const struct hash *id,
                              struct bytes envelope)
{
    const char *jobs[LIMIT_LEDGER_ITEM_COUNT_MAX];
    for (size_t i = 0; i < batch->items.count; i++)
        jobs[i] = job_at(batch, i);
    replication_record(runs->ledger, id, envelope, jobs, batch->items.count);
    for (size_t i = 0; batch->kind == ENVELOPE_RESULT && i < batch->items.count; i++)
        keeper_review(&runs->ledger->contents, jobs[i]);
    // If a claim assigns the run to another node, send the claim to that node too, so that it can identify
    // the run after a restart.
    for (size_t i = 0; batch->kind == ENVELOPE_CLAIM && i < batch->items.count; i++)
        if (!node_id_equal(&batch->items.claims[i].executor, &runs->self->id)) {
            replication_await(runs->ledger, id);
            replication_record_at(runs->ledger, id, envelope, &batch->items.claims[i].executor, 1);
        }
}

// Passes the batch's results and skip records to the jobs that depend on these jobs, and to the outcomes
// per node, and tells the subscribers.
static void notify_downstream(struct runs *runs, const struct batch *batch, const struct hash *id,
                              struct bytes envelope)
{
    struct event_row row = {.envelope = envelope, .record = *id, .signer = runs->self->id};
    for (size_t i = 0; i < batch->items.count; i++) {
        row_list_get(&batch->items, i, &row);
        run_record_on_row(runs->jobs, &row);
        topics_run_changed(runs->answers, &row);
    }
    if (batch->kind != ENVELOPE_RESULT && batch->kind != ENVELOPE_SKIP)
        return;
    for (size_t i = 0; i < batch->items.count; i++) {
        row_list_get(&batch->items, i, &row);
        completions_add(runs->sources, &row);
        stored_joins_add_tombstone(runs->sources, &row);
        outcomes_add_node_row(runs->jobs, &row);
        lost_add_row(runs->jobs, &row);
    }
    completions_offer(runs->sources, id, envelope);
}

static void encode(const struct row_list *items, struct buffer *out)
{
    if (items->kind == EVENT_ROW_CLAIM)
        ledger_claims_encode(items->claims, items->count, out);
    else if (items->kind == EVENT_ROW_SKIP)
        ledger_skips_encode(items->skips, items->count, out);
    else if (items->kind == EVENT_ROW_CURSOR)
        ledger_cursors_encode(items->cursors, items->count, out);
    else
        ledger_results_encode(items->results, items->count, out);
}

static uint64_t write_record(struct runs *runs, const struct batch *batch)
{
    assert(batch->items.count > 0); // an empty batch would make write_all() loop forever
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    encode(&batch->items, &body);
    struct record_id id = envelope_sign(&runs->self->signer, batch->kind, buffer_view(&body), &envelope);
    const struct effect_write write = {.kind = EFFECT_WRITE_LEDGER,
                                       .class = EFFECT_WRITE_MUST,
                                       .joins_previous = batch->joins_previous,
                                       .record = id.hash,
                                       .record_kind = (uint8_t)batch->kind,
                                       .signer = runs->self->id,
                                       .envelope = buffer_view(&envelope)};
    uint64_t ticket = outbox_write(&runs->self->outbox, &write);
    verified_records_add(&runs->self->verified, buffer_view(&envelope));
    offer_to_replicas(runs, batch, &id.hash, buffer_view(&envelope));
    if (batch->kind != ENVELOPE_SKIP || !batch->items.skips->is_private)
        notify_downstream(runs, batch, &id.hash, buffer_view(&envelope));
    return ticket;
}

// Signs and writes all items, in as many records as needed. `ticket` holds the sequence number of the last
// disk write in this flush, and must be 0 before the first call.
static void write_all(struct runs *runs, enum envelope_kind kind, struct row_list rest, uint64_t *ticket)
{
    while (rest.count) {
        struct batch batch = {.kind = kind, .items = rest, .joins_previous = *ticket != 0};
        batch.items.count = count_fitting(runs, &batch);
        *ticket = write_record(runs, &batch);
        rest.any = (const char *)rest.any + batch.items.count * rest.item_size;
        rest.count -= batch.items.count;
    }
}

// Returns true if the executor may write the final result after a reboot, when it no longer has the event
// that `retry` needs (scheduler/confirmed_starts.h).
static bool reports_loss(const struct runs *runs, const char *name)
{
    const struct job *job = jobs_find(runs->jobs, name);
    return job && job->row && jobs_definition(runs->jobs, job)->on_lost == DEFINITION_ON_LOST_REPORT;
}

// Returns true if the event or request of a run that involves `node` belongs in its claim, not its outcome. A
// worker gets the outcomes of the jobs that its own depend on, but must not learn their events, and never
// gets their claims. A worker also cannot tell which jobs depend on its own.
static bool hides_cause(struct runs *runs, const char *job, const struct node_id *node)
{
    return (fleet_is_worker(runs->jobs->fleet, node) && !transient_is_job(job)) ||
           completions_may_reach_worker(runs->sources, job);
}

static void move_causes_to_claims(struct runs *runs, struct ledger_writer *writer)
{
    for (size_t i = 0; i < writer->claim_count; i++) {
        struct ledger_claim *claim = &writer->claims[i];
        const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
        const bool has_copy = run_kind_of_key(&key) != RUN_CALENDAR &&
                              run_target_of(&key.target) != RUN_NUMBERED &&
                              (hides_cause(runs, claim->occurrence.job, &claim->executor) ||
                               reports_loss(runs, claim->occurrence.job));
        claim->cause_record = has_copy ? cause_find_record(runs->sources, &key) : (struct bytes){0};
    }
    for (size_t i = 0; i < writer->result_count; i++)
        if (writer->results[i].cause_record.size &&
            hides_cause(runs, writer->results[i].occurrence.job, &runs->self->id))
            writer->results[i].cause_record.size = 0;
}

// Takes the cause out of the skip records that a worker may get. They have no claim to hold it, so a worker
// returns private copies, which the caller frees: `retry` needs the cause, and no peer may have logged it.
static struct ledger_skip *hide_skipped_causes(struct runs *runs, struct ledger_writer *writer,
                                               size_t *ret_count)
{
    struct ledger_skip *copies = NULL;
    size_t count = 0, capacity = 0;
    for (size_t i = 0; i < writer->skip_count; i++) {
        struct ledger_skip *skip = &writer->skips[i];
        if (!skip->cause_record.size || !hides_cause(runs, skip->occurrence.job, &runs->self->id))
            continue;
        if (fleet_is_worker(runs->jobs->fleet, &runs->self->id)) {
            *APPEND(copies, count, capacity) = *skip;
            copies[count - 1].is_private = true;
        }
        skip->cause_record.size = 0;
    }
    *ret_count = count;
    return copies;
}

// Returns true if the claim is like those that the scheduler writes in blocks: for this node's first attempt
// of a due time that is near.
static bool is_plain(const struct runs *runs, const struct ledger_claim *claim)
{
    const int64_t ahead_ms = claim->occurrence.due_ms - claim->at_ms;
    return claim->attempt == 1 && !claim->local_ms && node_id_equal(&claim->executor, &runs->self->id) &&
           run_kind_of(&claim->occurrence) == RUN_CALENDAR && ahead_ms >= 0 && ahead_ms <= COALESCE_BLOCK_MS;
}

// Adds the claim to `block` if it is for the next due time. Returns false otherwise.
static bool extend_block(const struct runs *runs, struct ledger_claim *block,
                         const struct ledger_claim *claim)
{
    if (claim->count > 1 || block->count == LIMIT_CLAIM_COUNT_MAX || !is_plain(runs, block) ||
        !is_plain(runs, claim) || attempts_series_compare(&block->occurrence, &claim->occurrence) != 0 ||
        ledger_epoch_compare(&block->epoch, &claim->epoch) != 0 ||
        !hash_equal(&block->definition, &claim->definition))
        return false;
    const struct job *job =
        jobs_find_incarnation(runs->jobs, claim->occurrence.job, claim->occurrence.incarnation);
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    const uint64_t step_ms = job && job->row ? coalesce_step_ms(job, &key) : 0;
    if (!step_ms || key.due_ms != block->occurrence.due_ms + (int64_t)(block->count * step_ms))
        return false;
    block->count++;
    block->step_ms = step_ms;
    return true;
}

// After a takeover or a stall, the rest of a block is claimed again one due time after another. Merges those
// claims, which would take ten times the space.
static void merge_claims(const struct runs *runs, struct ledger_writer *writer)
{
    size_t kept = 0;
    for (size_t i = 0; i < writer->claim_count; i++)
        if (!kept || !extend_block(runs, &writer->claims[kept - 1], &writer->claims[i]))
            writer->claims[kept++] = writer->claims[i];
    writer->claim_count = kept;
}

struct decision { // a claim or skip record among the writer's items
    const struct ledger_occurrence *occurrence;
    size_t index; // among the claims followed by the skip records
    size_t round; // in which it is written; even for a claim, odd for a skip record
};

static int by_job_and_due(const void *left, const void *right)
{
    const struct decision *a = left, *b = right;
    const int64_t a_ms = a->occurrence->due_ms, b_ms = b->occurrence->due_ms;
    const int order = strcmp(a->occurrence->job, b->occurrence->job);
    return order ? order : a_ms != b_ms ? ORDER_OF(a_ms, b_ms) : ORDER_OF(a->index, b->index);
}

static int by_round(const void *left, const void *right)
{
    const struct decision *a = left, *b = right;
    return a->round != b->round ? ORDER_OF(a->round, b->round) : ORDER_OF(a->index, b->index);
}

// Returns the claims and skip records in the order of writing, each in the first round that does not put it
// before an earlier due time of its job. The caller frees the array.
static struct decision *order_decisions(const struct ledger_writer *writer)
{
    const size_t count = writer->claim_count + writer->skip_count;
    struct decision *items = base_alloc(count, sizeof *items);
    for (size_t i = 0; i < count; i++)
        items[i] = i < writer->claim_count
                       ? (struct decision){&writer->claims[i].occurrence, i, 0}
                       : (struct decision){&writer->skips[i - writer->claim_count].occurrence, i, 1};
    qsort(items, count, sizeof *items, by_job_and_due);
    for (size_t i = 1; i < count; i++) {
        const struct decision *before = &items[i - 1];
        if (before->occurrence->due_ms && strcmp(before->occurrence->job, items[i].occurrence->job) == 0)
            items[i].round = before->round + (before->round + items[i].round) % 2;
    }
    qsort(items, count, sizeof *items, by_round);
    return items;
}

// Writes the claims and skip records. After a restart, either kind advances the schedule cursor past all
// earlier due times. So no claim is written before an earlier skip record of its job, nor the other way
// round, and a power cut between two transactions leaves no gap.
static void write_decisions(struct runs *runs, const struct ledger_writer *writer, uint64_t *ticket)
{
    const size_t count = writer->claim_count + writer->skip_count;
    if (!count)
        return;
    AUTO_FREE struct decision *items = order_decisions(writer);
    AUTO_FREE struct ledger_claim *claims = base_alloc(writer->claim_count + 1, sizeof *claims);
    AUTO_FREE struct ledger_skip *skips = base_alloc(writer->skip_count + 1, sizeof *skips);
    for (size_t at = 0; at < count;) {
        size_t claim_count = 0, skip_count = 0;
        for (const size_t pair = items[at].round / 2; at < count && items[at].round / 2 == pair; at++)
            if (items[at].index < writer->claim_count)
                claims[claim_count++] = writer->claims[items[at].index];
            else
                skips[skip_count++] = writer->skips[items[at].index - writer->claim_count];
        write_all(runs, ENVELOPE_CLAIM, ROW_LIST(EVENT_ROW_CLAIM, claims, claim_count), ticket);
        write_all(runs, ENVELOPE_SKIP, ROW_LIST(EVENT_ROW_SKIP, skips, skip_count), ticket);
    }
}

void ledger_flush(struct runs *runs)
{
    struct ledger_writer *writer = &runs->ledger->writer;
    uint64_t ticket = 0;
    merge_claims(runs, writer);
    move_causes_to_claims(runs, writer);
    run_parameters_attach(runs->sources, writer);
    size_t private_count;
    AUTO_FREE struct ledger_skip *private_skips = hide_skipped_causes(runs, writer, &private_count);
    write_decisions(runs, writer, &ticket);
    write_all(runs, ENVELOPE_SKIP, ROW_LIST(EVENT_ROW_SKIP, private_skips, private_count), &ticket);
    write_all(runs, ENVELOPE_CURSOR, ROW_LIST(EVENT_ROW_CURSOR, writer->cursors, writer->cursor_count),
              &ticket);
    write_all(runs, ENVELOPE_RESULT, ROW_LIST(EVENT_ROW_RESULT, writer->results, writer->result_count),
              &ticket);
    if (writer->result_count) {
        runs_results_written(runs, ticket);
        runs->batch_ms = runs->self->now_ms + LEDGER_FLUSH_BATCH_MS;
    }
    ledger_writer_clear(writer);
    timer_stop(&runs->self->timers, &runs->batch_timer);
}

void ledger_flush_step(struct runs *runs)
{
    const struct ledger_writer *writer = &runs->ledger->writer;
    bool has_others = writer->claim_count || writer->skip_count || writer->cursor_count;
    const struct job *job =
        writer->result_count ? jobs_find(runs->jobs, writer->results->occurrence.job) : NULL;
    const bool has_backlog = job && job->backlog && job->pending.count > 2; // a serial job claims two ahead
    bool expects_more =
        (runs->jobs->queue.waiting_count || has_backlog) && runs->self->now_ms < runs->batch_ms;
    if (has_others || !expects_more || writer->result_count >= LIMIT_LEDGER_ITEM_COUNT_MAX)
        ledger_flush(runs);
    else if (writer->result_count)
        timer_start(&runs->self->timers, &runs->batch_timer, runs->batch_ms, NULL, NULL);
}
