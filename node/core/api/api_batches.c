// api_batches.c - reports the progress and the tasks of batches (proto/record/task_list.h).
//
// The fleet is queried for one chunk after another. Clients poll, so the outcomes of a finished chunk are
// cached. A task that was never claimed has no record, and takes its outcome from the run of its chunk.
#include "node/core/api/api.h"

#include "node/calendar/text/phrase.h"
#include "node/core/effect.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/query/peer_query.h"
#include "node/core/query/pending_answer.h"
#include "node/core/scheduler/failover_recovery.h"
#include "node/core/state/self.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/text.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MODULE api_batches

enum {
    SHOWN_TEXT_SIZE = 200,
    START_DELAY_MS = 1000,   // a claimed task that has not started after this long waits for something
    RESULT_DELAY_MS = 60000, // how long after the end of its chunk the result of a task is still expected
};

struct batch_results { // of one chunk
    int64_t started_ms, ended_ms;
    uint32_t timed_count; // tasks that have run to their end
    uint64_t held_ms;     // their total time from claim to end
    uint8_t statuses[SPREAD_COUNT_MAX];
};

struct chunk {
    char job[NAME_JOB_SIZE], batch[NAME_JOB_SIZE];
    uint64_t submission;
    uint32_t round;
};

struct progress { // of one batch
    struct control_batch row;
    struct run_outcome outcome;
    char command[SHOWN_TEXT_SIZE];
    uint32_t timed_count, claimed_count;
    uint64_t held_ms;
    // The unfinished tasks with a stated length: their remaining time in total, and the longest one
    int64_t stated_ms, longest_ms;
    // The other unfinished tasks, and the total time since their claims
    uint32_t unstated_count;
    int64_t unstated_held_ms;
};

struct submission {
    bool is_counted[TASK_LIST_PART_COUNT_MAX]; // by task number, which are consecutive in a submission
    uint32_t counted, expected;
};

struct batch_listing {
    bool lists_all;
    uint32_t listed_number;
    uint32_t first_task, last_task; // the range that is counted, or 0 for all tasks
    struct progress progress;
    struct submission submission;
    size_t at, count;
    struct chunk chunks[]; // sorted by by_batch()
};

// --- tasks ---

static bool is_listed(const struct answer *answer, const struct task_list_item *task,
                      enum ledger_status status)
{
    const struct batch_listing *listing = answer->batches;
    return listing->lists_all || listing->listed_number == task->number ||
           (answer->failed && ledger_status_is(status, LEDGER_IS_UNSUCCESSFUL));
}

static bool is_in_range(const struct batch_listing *listing, uint32_t first, uint32_t last)
{
    return !listing->last_task || (last >= listing->first_task && first <= listing->last_task);
}

// Counts a task and returns true, unless it is out of range, or a later round has been counted in its place.
static bool count_task(struct batch_listing *listing, const struct task_list_item *task,
                       enum ledger_status status)
{
    bool *is_counted = &listing->submission.is_counted[task->number % TASK_LIST_PART_COUNT_MAX];
    if (*is_counted || !is_in_range(listing, task->number, task->number))
        return false;
    *is_counted = true;
    listing->submission.counted++;
    listing->progress.row.cancelled_count += status == LEDGER_CANCELLED;
    run_outcome_add(&listing->progress.outcome, (struct run_task){.status = status});
    return true;
}

static bool is_cancelled(const struct api *api, const struct job *job, size_t place)
{
    return jobs_task_state(job, place).is_cancelled || recovery_cancels_cause(api->ingest->schedule, job, 0);
}

static bool is_dismissed(const struct api *api, const struct job *job, size_t place,
                         enum ledger_status status)
{
    return status == LEDGER_CANCELLED ||
           (ledger_status_is(status, LEDGER_IS_UNSUCCESSFUL) && is_cancelled(api, job, place));
}

// A task is given to a worker only when that has room, so it counts as running if the worker was not asked.
static bool is_running(const struct control_run *row)
{
    return (row->started_ms && !row->ended_ms) || reason_code(row->reason) == REASON_CLAIMED_ON_WORKER;
}

static void count_open(struct progress *progress, const struct task_list_item *task,
                       const struct control_run *row, int64_t wall_ms)
{
    const int64_t started_ms = row->started_ms ? row->started_ms : row->claimed_ms;
    const int64_t left_ms =
        MAX_OF((int64_t)task->length_ms - (is_running(row) ? wall_ms - started_ms : 0), 0);
    progress->row.running_count += is_running(row);
    progress->claimed_count += row->has_run;
    if (task->length_ms) {
        progress->stated_ms += left_ms;
        progress->longest_ms = MAX_OF(progress->longest_ms, left_ms);
    } else {
        progress->unstated_count++;
        progress->unstated_held_ms += row->claimed_ms ? wall_ms - row->claimed_ms : 0;
    }
}

static bool is_paused(const struct job *job, size_t place, const struct control_run *row)
{
    return jobs_task_state(job, place).is_paused && run_status_of_reply(row) == LEDGER_OPEN &&
           !is_running(row);
}

// Returns the reason of the last attempt that has ended if the task waits for a retry, otherwise "".
static const char *find_failure(const struct history_item *item, const struct control_run *row)
{
    for (size_t i = item && run_reply_is_retrying(row) && !is_running(row) ? item->run_count : 0; i-- > 0;)
        if (item->runs[i].status != LEDGER_OPEN && item->runs[i].reason)
            return item->runs[i].reason;
    return "";
}

// Sends one task of the chunk that the answer is about.
static void reply_task(struct api *api, const struct answer *answer, size_t place,
                       const struct history_item *item, const struct control_run *row)
{
    const struct job *job = jobs_find(api->jobs, answer->job);
    const struct definition *definition = jobs_definition(api->jobs, job);
    const struct task_list_item *task = &definition->batch.items[place - 1];
    const bool is_retry_waiting = run_reply_is_retrying(row) && reason_code(row->reason) == REASON_CLAIMED;
    const struct chunk *chunk = &answer->batches->chunks[answer->batches->at];
    const char *arguments[TASK_LIST_ARGUMENT_COUNT_MAX];
    struct control_reply reply = {
        .kind = CONTROL_REPLY_BATCH_TASK,
        .is.batch_task = {.batch = chunk->batch,
                          .job = chunk->job,
                          .number = task->number,
                          .priority = jobs_task_priority(job, &definition->batch, place),
                          .submission = (uint32_t)chunk->submission,
                          .is_paused = is_paused(job, place, row),
                          .is_cancelled = is_cancelled(api, job, place),
                          .arguments = arguments,
                          .argument_count = task_list_split(task, arguments),
                          .length_ms = task->length_ms,
                          .demand = definition->demand,
                          .status = run_status_of_reply(row),
                          .reason = is_retry_waiting ? REASON_CONST(WAITS_FOR_RETRY) : row->reason,
                          .failure = find_failure(item, row),
                          .attempt = row->attempt,
                          .run = row->run,
                          .node = row->node,
                          .exit_code = row->exit_code,
                          .started_ms = row->started_ms,
                          .ended_ms = row->ended_ms}};
    answer_reply(api->answers, answer->client, &reply);
}

// --- chunks ---

static int64_t earlier_ms(int64_t a_ms, int64_t b_ms) // 0 stands for no time
{
    return a_ms && b_ms ? MIN_OF(a_ms, b_ms) : a_ms + b_ms;
}

static void describe_command(const struct definition *definition, char out[SHOWN_TEXT_SIZE])
{
    struct phrase phrase;
    phrase_init(&phrase, out, SHOWN_TEXT_SIZE);
    phrase_add(&phrase, "%s", definition->shell ? definition->shell : definition->script ? "(script)" : "");
    for (size_t i = 0; i < definition->argument_count; i++)
        phrase_add(&phrase, "%s%s", phrase.size ? " " : "", definition->argv[i]);
    name_trim(out);
}

static void count_chunk(struct batch_listing *listing, const struct definition *definition,
                        const struct batch_results *results)
{
    struct progress *progress = &listing->progress;
    struct control_batch *row = &progress->row;
    if (definition->batch.submitted_ms >= row->submitted_ms)
        describe_command(definition, progress->command);
    row->submitted_ms = MAX_OF(row->submitted_ms, definition->batch.submitted_ms);
    row->expires_ms =
        MAX_OF(row->expires_ms, MIN_OF(transient_expires_ms(definition->name), LIMIT_WALL_MS_MAX));
    row->started_ms = earlier_ms(row->started_ms, results->started_ms);
    row->ended_ms = MAX_OF(row->ended_ms, results->ended_ms);
    progress->timed_count += results->timed_count;
    progress->held_ms += results->held_ms;
    if (!listing->last_task)
        listing->submission.expected = MAX_OF(listing->submission.expected, definition->batch.total_count);
}

// Counts a chunk from the cache. Returns false if its records are needed.
static bool count_cached(struct api *api, struct answer *answer, const struct job *job)
{
    const struct definition *definition = jobs_definition(api->jobs, job);
    const struct task_list *list = &definition->batch;
    const struct batch_results *results = job->batch_results;
    if (!results)
        return false;
    for (size_t i = 0; i < list->count; i++)
        if (is_listed(answer, &list->items[i], results->statuses[i]))
            return false;
    for (size_t i = 0; i < list->count; i++)
        if (count_task(answer->batches, &list->items[i], results->statuses[i]))
            answer->batches->progress.row.dismissed_count +=
                is_dismissed(api, job, i + 1, results->statuses[i]);
    count_chunk(answer->batches, definition, results);
    return true;
}

// Returns the row of the tasks that have no record, given the run of their chunk, which may be NULL.
static struct control_run unclaimed_row(struct api *api, const struct job *job,
                                        const struct history_item *run, struct api_row_texts *texts)
{
    const struct control_run whole = run ? api_run_row(api, run, texts) : (struct control_run){0};
    struct control_run row = {
        .status = run_status_of_reply(&whole), .exit_code = -1, .ended_ms = whole.ended_ms};
    if (row.status == LEDGER_OPEN) {
        row.reason = jobs_diagnostic(api->jobs, job);
    } else if (reason_find(whole.reason, REASON_FANOUT_CANCELLED)) {
        row.status = LEDGER_CANCELLED;
        row.reason = REASON_CONST(CANCELLED_BEFORE_START);
    } else if (reason_find(whole.reason, REASON_FANOUT_TOO_LONG)) {
        row.status = LEDGER_MISSED;
        row.reason = REASON_CONST(REQUEST_EXPIRED_IN_QUEUE);
    } else if (row.status != LEDGER_OK) { // the chunk never began, or the task's records have been deleted
        row.status = run_task_has_failed(row.status) ? LEDGER_LOST : row.status;
        row.reason = whole.reason;
    }
    return row;
}

// Returns the row of a task, whose `item` is NULL if it has no record. No owner closes a claim once its chunk
// has ended.
static struct control_run task_row(struct api *api, const struct history_item *item,
                                   const struct control_run *unclaimed, struct api_row_texts *texts)
{
    struct control_run row = item ? api_run_row(api, item, texts) : *unclaimed;
    const bool is_known_to_run = row.started_ms && !row.ended_ms;
    if (run_status_of_reply(&row) == LEDGER_OPEN && !is_known_to_run && unclaimed->status != LEDGER_OPEN &&
        api->self->wall_ms - unclaimed->ended_ms > RESULT_DELAY_MS) {
        texts->reason = reason_make(REASON_OUTCOME_UNKNOWN, row.node);
        row.status = unclaimed->status == LEDGER_OK ? LEDGER_OK : LEDGER_LOST;
        row.reason = unclaimed->status == LEDGER_OK ? "" : texts->reason.packed;
        row.is_retrying = false;
    }
    return row;
}

static void add_result(struct batch_results *results, size_t index, const struct control_run *row)
{
    results->statuses[index] = (uint8_t)run_status_of_reply(row);
    results->started_ms = earlier_ms(results->started_ms, row->started_ms);
    results->ended_ms = MAX_OF(results->ended_ms, row->ended_ms);
    if (!row->started_ms || !row->ended_ms)
        return;
    results->timed_count++;
    results->held_ms += (uint64_t)MAX_OF(row->ended_ms - earlier_ms(row->claimed_ms, row->started_ms), 0);
}

static void count_history(struct api *api, struct answer *answer, struct job *job)
{
    const struct history_item *items[1 + SPREAD_COUNT_MAX] = {0}; // the run, then its tasks
    struct api_row_texts run_texts, texts;
    struct batch_results results = {0};
    api_sort_history(api, answer, &answer->history);
    for (size_t i = answer->history.count; i-- > 0;)
        items[spread_task_of(&answer->history.items[i].key.target).number] = &answer->history.items[i];
    const struct control_run unclaimed = unclaimed_row(api, job, items[0], &run_texts);
    const struct definition *definition = jobs_definition(api->jobs, job);
    bool is_final = unclaimed.status != LEDGER_OPEN;
    for (size_t i = 0; i < definition->batch.count; i++) {
        const struct task_list_item *task = &definition->batch.items[i];
        const struct control_run row = task_row(api, items[i + 1], &unclaimed, &texts);
        const enum ledger_status status = run_status_of_reply(&row);
        add_result(&results, i, &row);
        // A node that was not heard may have a better outcome.
        is_final &= status == LEDGER_OK || (status != LEDGER_OPEN && status != LEDGER_LOST &&
                                            !answer->unreachable_count && !answer->local);
        if (!count_task(answer->batches, task, status))
            continue;
        if (status == LEDGER_OPEN)
            count_open(&answer->batches->progress, task, &row, api->self->wall_ms);
        answer->batches->progress.row.paused_count += is_paused(job, i + 1, &row);
        answer->batches->progress.row.dismissed_count += is_dismissed(api, job, i + 1, status);
        if (is_listed(answer, task, status))
            reply_task(api, answer, i + 1, items[i + 1], &row);
    }
    count_chunk(answer->batches, definition, &results);
    free(job->batch_results);
    OWN(job, batch_results) = is_final ? base_copy(&results, sizeof results) : NULL;
}

// --- batches ---

// Returns the predicted wall time of the batch's end, or 0 if nothing is known. Assumes that it keeps its
// present number of slots. Tasks without a stated length end at the rate that Little's law gives for the
// claimed ones.
static int64_t predict_end_ms(const struct progress *progress, int64_t wall_ms)
{
    const uint32_t running_count = progress->row.running_count;
    const bool is_held = progress->unstated_held_ms > (int64_t)progress->claimed_count * START_DELAY_MS;
    if (!progress->claimed_count || (progress->unstated_count && !progress->timed_count) ||
        ((progress->stated_ms || progress->row.paused_count || is_held) && !running_count))
        return 0;
    const double mean_ms = (double)progress->held_ms / MAX_OF(progress->timed_count, 1U);
    const double unstated_ms =
        MAX_OF(mean_ms * progress->unstated_count - (double)progress->unstated_held_ms, 0.0);
    const double left_ms =
        unstated_ms / progress->claimed_count + (double)progress->stated_ms / MAX_OF(running_count, 1U);
    const double end_ms = (double)wall_ms + MAX_OF(left_ms, (double)progress->longest_ms);
    return end_ms < (double)LIMIT_WALL_MS_MAX ? (int64_t)end_ms : 0;
}

static void reply_batch(struct api *api, const struct answer *answer, const char *name)
{
    const struct progress *progress = &answer->batches->progress;
    struct control_reply reply = {.kind = CONTROL_REPLY_BATCH, .is.batch = progress->row};
    struct control_batch *row = &reply.is.batch;
    row->batch = name;
    row->command = progress->command;
    row->status = row->missing_count ? LEDGER_OPEN : progress->outcome.status;
    row->task_count = progress->outcome.count + row->missing_count;
    row->ok_count = progress->outcome.ok_count;
    row->failed_count = progress->outcome.failed_count;
    row->unrun_count = progress->outcome.unrun_count;
    row->waiting_count = progress->outcome.open_count - row->running_count;
    row->ended_ms = row->status == LEDGER_OPEN ? 0 : row->ended_ms;
    row->predicted_end_ms = predict_end_ms(progress, api->self->wall_ms);
    if (row->task_count)
        answer_reply(api->answers, answer->client, &reply);
}

// Moves on to the next chunk, and closes the submission and the batch if they end here.
static void leave_chunk(struct api *api, struct answer *answer)
{
    struct batch_listing *listing = answer->batches;
    struct submission *submission = &listing->submission;
    const struct chunk *chunk = &listing->chunks[listing->at++];
    const bool ends_batch = listing->at == listing->count || strcmp(chunk->batch, chunk[1].batch) != 0;
    if (!ends_batch && chunk->submission == chunk[1].submission)
        return;
    listing->progress.row.missing_count +=
        submission->expected - MIN_OF(submission->counted, submission->expected);
    memset(submission, 0, sizeof *submission);
    if (!ends_batch)
        return;
    reply_batch(api, answer, chunk->batch);
    listing->progress = (struct progress){0};
}

static bool is_chunk(const struct job *job)
{
    return job && job->row && job->spec.fanout_kind == SPREAD_TASKS;
}

static void query_next(struct api *api, struct answer *answer)
{
    struct batch_listing *listing = answer->batches;
    const size_t decoded_count = jobs_decoded_count(api->jobs);
    for (; listing->at < listing->count; leave_chunk(api, answer)) {
        jobs_rewind_decoded(api->jobs, decoded_count);
        const struct job *job = jobs_find(api->jobs, listing->chunks[listing->at].job);
        if (!is_chunk(job) || count_cached(api, answer, job))
            continue;
        snprintf(answer->job, sizeof answer->job, "%s", job->name);
        struct effect_query query = {.kind = EFFECT_QUERY_RUNS, .job = answer->job, .limit = 1};
        peer_query_fleet(api->ingest, answer, &query);
        return;
    }
    answer_finish_anyway(api->answers, answer);
}

void api_batches_done(struct api *api, struct answer *answer)
{
    struct job *job = jobs_find(api->jobs, answer->job);
    if (is_chunk(job))
        count_history(api, answer, job);
    history_deinit(&answer->history);
    leave_chunk(api, answer);
    query_next(api, answer);
}

// Sorts by batch and submission, and then puts the latest round first.
static int by_batch(const void *left, const void *right)
{
    const struct chunk *a = left, *b = right;
    const int order = strcmp(a->batch, b->batch);
    if (order)
        return order;
    if (a->submission != b->submission)
        return a->submission < b->submission ? -1 : 1;
    if (a->round != b->round)
        return a->round > b->round ? -1 : 1;
    return strcmp(a->job, b->job);
}

static bool is_selected(const struct batch_listing *listing, const struct control_request *request,
                        const struct task_list *list)
{
    return (!request->submission || request->submission == (uint32_t)list->submission) &&
           is_in_range(listing, list->items[0].number, list->items[list->count - 1].number);
}

// Lists the chunks that the request selects, up to its limit. The caller frees the result.
static struct batch_listing *new_listing(const struct jobs *jobs, const struct control_request *request)
{
    const char *batch = request->job;
    const size_t first = jobs_count_up_to(jobs, batch), decoded_count = jobs_decoded_count(jobs);
    size_t end = first, count = 0;
    // A chunk's name begins with that of its batch.
    for (; end < jobs->count && text_starts_with(jobs->items[end]->name, batch); end++)
        count += is_chunk(jobs->items[end]);
    struct batch_listing *listing = base_alloc(1, sizeof *listing + count * sizeof *listing->chunks);
    listing->lists_all = request->tasks;
    listing->listed_number = request->task;
    listing->first_task = request->first_task;
    listing->last_task = request->last_task;
    for (size_t i = first; i < end && (!request->limit || listing->count < request->limit); i++) {
        if (!is_chunk(jobs->items[i]))
            continue;
        const struct definition *definition = jobs_definition(jobs, jobs->items[i]);
        struct chunk chunk = {.submission = definition->batch.submission, .round = definition->batch.round};
        name_join_job(definition->namespace_name, definition->name, chunk.job);
        name_join_job(definition->namespace_name, definition->batch.name, chunk.batch);
        if ((!batch[0] || strcmp(batch, chunk.batch) == 0) &&
            is_selected(listing, request, &definition->batch))
            listing->chunks[listing->count++] = chunk;
        jobs_rewind_decoded(jobs, decoded_count);
    }
    qsort(listing->chunks, listing->count, sizeof *listing->chunks, by_batch);
    return listing;
}

static void reply_chunks(struct api *api, struct answer *answer)
{
    for (size_t i = 0; i < answer->batches->count; i++) {
        const struct job *job = jobs_find(api->jobs, answer->batches->chunks[i].job);
        struct control_reply reply = {
            .kind = CONTROL_REPLY_JOB,
            .is.job = {.job = job->name, .definition = table_record_bytes(job->row->active)}};
        answer_reply(api->answers, answer->client, &reply);
    }
    answer_finish_anyway(api->answers, answer);
}

void api_batches(struct api *api, uint64_t client, const struct control_request *request)
{
    struct answer *answer = answer_new(api->answers, client, request);
    answer->batches = new_listing(api->jobs, request);
    if (!request->job[0] && (request->tasks || request->failed || request->task || request->chunks))
        answer_close(api->answers, answer, 2, "tasks are listed for one batch at a time; give its name");
    else if ((request->submission || request->last_task) && !answer->batches->count)
        answer_close(api->answers, answer, 4,
                     "there is no such task, or it has expired; `katydid batches %s` lists the tasks",
                     name_short_job(request->job));
    else if (request->job[0] && !answer->batches->count)
        answer_close(api->answers, answer, 4,
                     "no batch is named %s, or it has expired; `katydid batches` lists them",
                     name_short_job(request->job));
    else if (request->chunks)
        reply_chunks(api, answer);
    else if (fleet_is_worker(api->fleet, &api->self->id))
        answer_close(api->answers, answer, 5,
                     "this node is a worker and cannot follow batches; ask a peer from `katydid members`");
    else
        query_next(api, answer);
}
