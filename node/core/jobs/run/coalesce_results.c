#include "node/core/jobs/run/coalesce_results.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/replication/provisional_results.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/ledger/attempt_table.h"
#include "proto/base/sorted_array.h"
#include "proto/record/signed_envelope.h"

#include <stdlib.h>
#include <string.h>

static void skip_free(struct coalesce_skip *held)
{
    free((char *)(uintptr_t)held->skip.reason);
}

void coalesce_deinit(struct coalesce *held)
{
    for (size_t i = 0; i < held->skip_count; i++)
        skip_free(&held->skips[i]);
    free(held->skips);
    free(held->results);
    *held = (struct coalesce){0};
}

uint64_t coalesce_step_ms(const struct job *job, const struct attempts_key *key)
{
    bool is_of_schedule = jobs_find_trigger(job, key->schedule_version, key->trigger) &&
                          run_kind_of_key(key) == RUN_CALENDAR && !jobs_is_task(job, &key->target);
    return is_of_schedule ? job->triggers[key->trigger].block_step_ms : 0;
}

static void write_overdue(void *runs, struct timeout *timer)
{
    (void)timer;
    coalesce_write_all(runs);
}

static void start_timer(struct runs *runs)
{
    if (!runs->held.result_count && !runs->held.skip_count)
        timer_stop(&runs->self->timers, &runs->held.timer); // its items were written early
    timer_start(&runs->self->timers, &runs->held.timer, runs->self->now_ms + COALESCE_MS, write_overdue,
                runs);
}

// --- results ---

static bool fits_distance(int64_t from_ms, int64_t to_ms)
{
    return from_ms <= to_ms && to_ms - from_ms <= UINT32_MAX;
}

static bool is_uneventful(const struct ledger_result *result)
{
    return result->status == LEDGER_OK && result->attempt == 1 && result->exit_code == 0 &&
           result->signal == 0 && result->output_bytes == 0 && hash_is_zero(&result->log) &&
           !result->reason[0] && !result->values.size && !result->files.size_bytes &&
           fits_distance(result->occurrence.due_ms, result->started_ms) &&
           fits_distance(result->started_ms, result->ended_ms);
}

static int by_due_time(const void *a, const void *b)
{
    const struct ledger_result *left = &((const struct coalesce_result *)a)->result;
    const struct ledger_result *right = &((const struct coalesce_result *)b)->result;
    int order = attempts_series_compare(&left->occurrence, &right->occurrence);
    if (!order)
        order = ORDER_OF(left->generation, right->generation);
    if (!order)
        order = ORDER_OF(left->occurrence.due_ms, right->occurrence.due_ms);
    return order ? order : memcmp(&left->run, &right->run, sizeof left->run);
}

static bool follows(const struct coalesce_result *item, const struct coalesce_result *first, uint32_t count)
{
    return count < LIMIT_CLAIM_COUNT_MAX &&
           attempts_series_compare(&item->result.occurrence, &first->result.occurrence) == 0 &&
           item->result.generation == first->result.generation && item->step_ms == first->step_ms &&
           hash_equal(&item->result.definition, &first->result.definition) &&
           item->result.occurrence.due_ms ==
               first->result.occurrence.due_ms + (int64_t)(count * first->step_ms);
}

// Merges the leading results in `items` that belong to consecutive due times, and writes them as one ledger
// item. Returns how many were merged.
static uint32_t write_range(struct runs *runs, const struct coalesce_result *items, size_t item_count)
{
    uint32_t late_ms[LIMIT_CLAIM_COUNT_MAX], took_ms[LIMIT_CLAIM_COUNT_MAX];
    assert(item_count > 0 && items[0].step_ms > 0);
    struct ledger_result range = items[0].result;
    uint32_t count = 1;
    for (; count < item_count && follows(&items[count], &items[0], count); count++) {
        const struct ledger_result *result = &items[count].result;
        late_ms[count - 1] = (uint32_t)(result->started_ms - result->occurrence.due_ms);
        took_ms[count - 1] = (uint32_t)(result->ended_ms - result->started_ms);
    }
    if (count > 1) {
        range.count = count;
        range.step_ms = items[0].step_ms;
        range.late_ms = late_ms;
        range.took_ms = took_ms;
    }
    ledger_writer_write_result(runs->ledger, &range);
    for (uint32_t i = 0; i < count; i++)
        runs_result_queued(runs, &items[i].result.run);
    return count;
}

// Moves the results of `job` (all jobs if "") to the end of the buffer. Returns the number of other results.
static size_t partition_results(struct coalesce *held, const char *job)
{
    size_t kept = 0;
    for (size_t i = 0; job[0] && i < held->result_count; i++) {
        if (strcmp(held->results[i].result.occurrence.job, job) == 0)
            continue;
        const struct coalesce_result item = held->results[i];
        held->results[i] = held->results[kept];
        held->results[kept++] = item;
    }
    return kept;
}

static void write_results(struct runs *runs, const char *job)
{
    struct coalesce *held = &runs->held;
    if (!held->result_count)
        return;
    size_t kept = partition_results(held, job), count = held->result_count - kept;
    struct coalesce_result *items = &held->results[kept];
    qsort(items, count, sizeof *items, by_due_time);
    for (size_t i = 0; i < count;)
        i += write_range(runs, &items[i], count - i);
    held->result_count = kept;
}

static void send_result(struct runs *runs, const struct ledger_result *result)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    ledger_results_encode(result, 1, &body);
    provisional_send(runs->ledger, ENVELOPE_RESULT, buffer_view(&body), result->occurrence.job);
}

bool coalesce_result(struct runs *runs, struct job *job, const struct ledger_result *result)
{
    struct coalesce *held = &runs->held;
    struct attempts_key key = attempts_key_of(&result->occurrence, result->occurrence.due_ms);
    uint64_t step_ms = job->ownership.role == OWNER_STATE_OWNER ? coalesce_step_ms(job, &key) : 0;
    if (job->ownership.role != OWNER_STATE_OWNER)
        // Write the result without delay: the job's owner must get it before hearing that the run is over
        runs->batch_ms = 0;
    if (!step_ms || !is_uneventful(result) ||
        completions_is_awaited(runs->sources, job->name, result->status)) {
        write_results(runs, job->name);
        coalesce_write_skips(runs, job->name);
        return false;
    }
    start_timer(runs);
    struct coalesce_result *item = APPEND(held->results, held->result_count, held->result_capacity);
    *item = (struct coalesce_result){.result = *result, .step_ms = step_ms};
    item->result.reason = "";
    send_result(runs, &item->result);
    if (held->result_count >= COALESCE_RESULTS_MAX)
        coalesce_write_all(runs);
    return true;
}

// --- skip records ---

static bool extends_range(const struct coalesce_skip *held, const struct ledger_skip *skip, uint64_t step_ms)
{
    return held->step_ms == step_ms && held->skip.status == skip->status &&
           attempts_series_compare(&held->skip.occurrence, &skip->occurrence) == 0 &&
           skip->occurrence.due_ms == held->skip.last_due_ms + (int64_t)step_ms &&
           strcmp(held->skip.reason, skip->reason) == 0;
}

static void write_skip(struct runs *runs, size_t at)
{
    struct coalesce *held = &runs->held;
    ledger_writer_write_skip(runs->ledger, &held->skips[at].skip);
    skip_free(&held->skips[at]);
    SORTED_REMOVE(held->skips, held->skip_count, at);
}

static void send_skip(struct runs *runs, const struct ledger_skip *skip)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    ledger_skips_encode(skip, 1, &body);
    provisional_send(runs->ledger, ENVELOPE_SKIP, buffer_view(&body), skip->occurrence.job);
}

void coalesce_skip(struct runs *runs, const struct ledger_skip *skip, uint64_t step_ms)
{
    struct coalesce *held = &runs->held;
    assert(skip->count == 1 || !step_ms);
    // Only the first due time of a range triggers anything, and an attached worker may not know who waits.
    if (!step_ms || fleet_is_attached(runs->jobs->fleet, &runs->self->id) ||
        completions_is_awaited(runs->sources, skip->occurrence.job, skip->status)) {
        ledger_writer_write_skip(runs->ledger, skip);
        return;
    }
    send_skip(runs, skip);
    for (size_t i = 0; i < held->skip_count; i++) {
        struct ledger_skip *range = &held->skips[i].skip;
        if (!extends_range(&held->skips[i], skip, step_ms))
            continue;
        range->last_due_ms = skip->last_due_ms;
        range->at_ms = skip->at_ms;
        range->count++;
        return;
    }
    if (held->skip_count >= COALESCE_SKIP_COUNT_MAX)
        coalesce_write_all(runs);
    start_timer(runs);
    struct coalesce_skip *added = APPEND(held->skips, held->skip_count, held->skip_capacity);
    *added = (struct coalesce_skip){.skip = *skip, .step_ms = step_ms};
    added->skip.reason = base_copy_text(skip->reason);
}

void coalesce_write_skips(struct runs *runs, const char *job)
{
    for (size_t i = runs->held.skip_count; i-- > 0;)
        if (!job[0] || strcmp(runs->held.skips[i].skip.occurrence.job, job) == 0)
            write_skip(runs, i);
}

// --- flushing ---

void coalesce_write_job(struct runs *runs, const char *job)
{
    write_results(runs, job);
    coalesce_write_skips(runs, job);
    runs->batch_ms = 0;
}

void coalesce_write_all(struct runs *runs)
{
    coalesce_write_job(runs, "");
}
