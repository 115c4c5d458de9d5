#include "node/core/requests/api/run_counter.h"

#include "node/core/effect.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/api/chunk_tally.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/ledger/history_page.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"

#include <stdio.h>
#include <string.h>

enum {
    PAGE_RUN_COUNT = BOUND(512, 4),
    PAGE_RUN_COUNT_MIN = 4,
    PAGE_RUN_COUNT_MAX = 8192, // reached only if thousands of runs share a millisecond
    PAGE_TASK_COUNT = BOUND(2048, 8),
    PROGRESS_MS = QUERY_TIMEOUT_MS / 4, // a count that takes longer tells the requester to keep waiting
};

struct answer *run_counter_start(struct api *api, const struct node_id *requester,
                                 const struct message_query *query)
{
    struct answer *answer = answer_new(api->answers, ANSWER_NO_CLIENT,
                                       &(struct control_request){.kind = CONTROL_RUNS, .job = "", .run = ""});
    answer->counter = base_alloc(1, sizeof *answer->counter);
    answer->counter->requester = *requester;
    answer->counter->number = query->number;
    answer->counter->names_troubled = query->failed;
    buffer_add(&answer->counter->jobs, query->jobs.data, query->jobs.size);
    buffer_add(&answer->counter->active, query->jobs.data, query->jobs.size); // in case the disk cannot say
    answer->since_ms = MAX_OF(query->since_ms, 1);
    answer->stage = ANSWER_COUNTING;
    answer_continue_at(api->answers, answer, api->self->now_ms);
    return answer;
}

static void send_reply(struct api *api, const struct node_id *to, uint64_t number,
                       const struct control_tally *tally)
{
    CLEANUP(buffer_deinit) struct buffer counts = {0}, body = {0};
    if (tally)
        control_reply_encode(&(struct control_reply){.kind = CONTROL_REPLY_TALLY, .is.tally = *tally},
                             &counts);
    message_reply_encode(
        &(struct message_reply){.number = number, .done = tally != NULL, .counts = buffer_view(&counts)},
        &body);
    (void)links_send(api->net, to, MESSAGE_REPLY, buffer_view(&body));
}

bool run_counter_on_query(struct api *api, const struct node_id *from, struct bytes body)
{
    struct message_query query;
    size_t busy = 0, job_count = 0;
    if (message_query_decode(MESSAGE_QUERY_COUNTS, body, &query))
        return false;
    for (size_t i = 0; i < query.jobs.size; i++)
        job_count += query.jobs.data[i] == 0;
    if (!job_count || job_count > RUN_COUNTER_JOB_COUNT_MAX)
        return false;
    for (size_t i = 0; i < api->answers->count; i++) {
        const struct answer_counter *counter = api->answers->items[i]->counter;
        busy += counter && node_id_equal(&counter->requester, from);
    }
    if (busy < RUN_COUNTER_OF_NODE_MAX)
        (void)run_counter_start(api, from, &query);
    else
        send_reply(api, from, query.number, &(struct control_tally){0});
    return true;
}

static bool has_tasks(const struct job *job)
{
    return job && job->row && (job->spec.is_per_node || job->spec.fanout_kind);
}

static uint64_t output_limit_bytes(const struct api *api, const char *name)
{
    const struct job *job = jobs_find(api->jobs, name);
    const uint64_t limit_bytes = job && job->row ? jobs_definition(api->jobs, job)->output_limit_bytes : 0;
    return limit_bytes ? limit_bytes : LIMIT_OUTPUT_SIZE_DEFAULT;
}

// Returns the number of runs per page, which is lower if each has many tasks.
static uint32_t page_run_count(struct api *api, const struct job *job)
{
    if (!has_tasks(job))
        return PAGE_RUN_COUNT;
    const size_t task_count =
        job->spec.has_each
            ? definition_item_count_max(jobs_definition(api->jobs, job))
            : MAX_OF(owner_view_get(api->jobs)->count, (size_t)jobs_definition(api->jobs, job)->fanout.count);
    return PAGE_RUN_COUNT_MIN + (uint32_t)MIN_OF(PAGE_TASK_COUNT / (task_count + 1), (size_t)PAGE_RUN_COUNT);
}

// Moves on to the next job that this node knows. Returns false if there is none.
static bool begin_job(struct api *api, struct answer *answer)
{
    struct answer_counter *counter = answer->counter;
    while (counter->offset < counter->jobs.size) {
        const char *name = (const char *)counter->jobs.data + counter->offset;
        counter->is_active = counter->active.size && strcmp((const char *)counter->active.data, name) == 0;
        if (counter->is_active)
            buffer_drop_front(&counter->active, strlen(name) + 1);
        if (strlen(name) >= sizeof answer->job || !jobs_row(api->jobs, name)) {
            counter->offset += strlen(name) + 1;
            continue;
        }
        snprintf(answer->job, sizeof answer->job, "%s", name);
        answer->at_ms = api->self->wall_ms;
        const struct job *job = jobs_find(api->jobs, name);
        counter->may_seek = counter->is_active && !has_tasks(job);
        answer->is_seeking = false;
        answer->limit = counter->may_seek ? PAGE_RUN_COUNT_MIN : page_run_count(api, job);
        answer->history_end = (struct history_end){0};
        counter->is_troubled = counter->is_incomplete = false;
        return true;
    }
    return false;
}

static void end_job(struct answer *answer)
{
    struct answer_counter *counter = answer->counter;
    struct control_tally *tally = &counter->tally;
    const bool is_cut = answer->history_end.deleted_ms >= answer->since_ms;
    const bool is_elsewhere = is_cut && answer->history_end.limit == HISTORY_NOT_COPIED;
    tally->match_count += !counter->is_incomplete && !is_elsewhere;
    tally->pruned_count += is_cut && !is_elsewhere;
    if (counter->is_troubled && tally->troubled_count < COUNT_OF(counter->troubled))
        counter->troubled[tally->troubled_count++] = (const char *)counter->jobs.data + counter->offset;
    counter->offset += strlen(answer->job) + 1;
    answer->job[0] = '\0';
    hash_index_deinit(&answer->search.seen);
}

static void end_chunk(struct answer *answer, struct control_chunk tally)
{
    struct answer_counter *counter = answer->counter;
    if (counter->tally.chunk_count < CONTROL_CHUNK_COUNT_MAX)
        *APPEND(counter->chunks, counter->tally.chunk_count, counter->chunk_capacity) = tally;
    history_deinit(&answer->history);
    end_job(answer);
}

// Returns false if the chunk has been counted without a query.
static bool query_chunk(struct api *api, struct answer *answer, struct job *job)
{
    const struct control_chunk tally = chunk_tally_recall(api, job);
    if (tally.state == CONTROL_CHUNK_UNKNOWN)
        peer_query_fleet(api->ingest, answer,
                         &(struct effect_query){.kind = EFFECT_QUERY_RUNS, .job = answer->job, .limit = 1});
    else
        end_chunk(answer, tally);
    return tally.state == CONTROL_CHUNK_UNKNOWN;
}

// Asks the disk which of the jobs have history in the period.
static void screen_jobs(struct api *api, struct answer *answer)
{
    struct effect_query query = {.kind = EFFECT_QUERY_JOBS,
                                 .job = "",
                                 .ids = buffer_view(&answer->counter->jobs),
                                 .since_ms = answer->since_ms};
    (void)peer_query_node(api->ingest, answer, &query, &api->self->id);
}

bool run_counter_on_list(struct answer *answer, struct bytes list)
{
    if (answer->counter->has_screened)
        return false;
    buffer_clear(&answer->counter->active);
    buffer_add(&answer->counter->active, list.data, list.size);
    return true;
}

// Returns the filter of the next query. Seeks and pages alternate.
static struct run_filter next_filter(const struct api *api, const struct answer *answer)
{
    if (!answer->counter->may_seek || answer->is_seeking)
        return (struct run_filter){.kind = RUN_FILTER_NONE};
    if (!answer->counter->names_troubled)
        return (struct run_filter){.kind = RUN_FILTER_IRREGULAR};
    return (struct run_filter){.kind = RUN_FILTER_TROUBLED,
                               .value = (int64_t)output_limit_bytes(api, answer->job)};
}

// Queries the next page, passing over the jobs for which neither the disk nor a peer has to be asked. Returns
// false if no job is left.
static bool query_page(struct api *api, struct answer *answer)
{
    while (answer->job[0] || begin_job(api, answer)) {
        struct job *job = jobs_find(api->jobs, answer->job);
        if (chunk_tally_applies(job)) {
            if (query_chunk(api, answer, job))
                return true;
            continue;
        }
        struct effect_query query = {.kind = EFFECT_QUERY_RUNS,
                                     .job = answer->job,
                                     .since_ms = answer->since_ms,
                                     .until_ms = answer->at_ms,
                                     .filter = next_filter(api, answer),
                                     .limit = answer->limit};
        if (answer->counter->is_active)
            peer_query_fleet(api->ingest, answer, &query);
        else
            peer_query_others(api->ingest, answer, &query);
        answer->counter->is_active = true; // a peer may deliver its records before the next page
        if (answer->waiting)
            return true;
        answer->counter->is_incomplete |= answer->unreachable_count > 0;
        end_job(answer);
    }
    return false;
}

bool run_counter_has_time(const struct api *api, const struct answer *answer)
{
    return api->self->now_ms - answer->began_ms <
           (answer->unreachable_count ? RUN_COUNTER_INCOMPLETE_MS : RUN_COUNTER_MS);
}

void run_counter_continue(struct api *api, struct answer *answer, struct buffer *own)
{
    struct answer_counter *counter = answer->counter;
    const bool is_own = node_id_equal(&counter->requester, &api->self->id);
    const uint64_t silent_ms = api->self->now_ms - MAX_OF(answer->began_ms, counter->progress_ms);
    if (!counter->has_screened) {
        screen_jobs(api, answer);
        return;
    }
    if (run_counter_has_time(api, answer) && query_page(api, answer)) {
        if (!is_own && (silent_ms >= PROGRESS_MS || (!counter->progress_ms && answer->targets.count))) {
            counter->progress_ms = api->self->now_ms;
            send_reply(api, &counter->requester, counter->number, NULL);
        }
        return;
    }
    counter->tally.run_counts = counter->run_counts;
    counter->tally.status_count = COUNT_OF(counter->run_counts);
    counter->tally.chunks = counter->chunks;
    counter->tally.troubled = counter->troubled;
    if (is_own)
        control_reply_encode(&(struct control_reply){.kind = CONTROL_REPLY_TALLY, .is.tally = counter->tally},
                             own);
    else
        send_reply(api, &counter->requester, counter->number, &counter->tally);
    answer_end(api->answers, answer);
}

// --- one page: the runs up to answer->at_ms ---

static void fold_runs(struct api *api, struct answer *answer, int64_t after_ms)
{
    api_merge_rounds(answer);
    tally_clip(api->ingest, &answer->history, after_ms, answer->at_ms);
    api_sort_history(api, answer, &answer->history);
}

static void add_end(struct answer_counter *counter, struct history_page_end end)
{
    size_t at;
    if (!sorted_find(SORTED(counter->ends, counter->end_count, history_page_compare_ends), &end, &at))
        *SORTED_INSERT(counter->ends, counter->end_count, counter->end_capacity, at) = end;
}

// As in the store, a range counts once, and so do all tasks of a run.
void run_counter_on_record(struct answer *answer, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    if (!of || !of->due_ms || of->due_ms > answer->at_ms)
        return;
    const uint64_t series[] = {of->incarnation, of->schedule_version, of->trigger};
    add_end(answer->counter,
            (struct history_page_end){row_last_due_ms(row),
                                      short_hash(of->cause.b, bytes_of(series, sizeof series)), 0});
}

// Returns the time after which the page is complete (see ledger/history_page.h). Runs without a due time are
// dated by their rows. The oldest quarter is not relied on, because a row can stand for several runs in the
// store.
static int64_t find_cutoff_ms(struct answer *answer)
{
    struct answer_counter *counter = answer->counter;
    for (size_t i = 0; i < answer->history.count; i++)
        if (!answer->history.items[i].is_task && !answer->history.items[i].key.due_ms)
            add_end(counter, (struct history_page_end){history_time_ms(&answer->history.items[i]), i, 0});
    size_t run_count = answer->limit;
    if (answer->history.count > PAGE_TASK_COUNT) // the store may have ended the page early
        run_count = MIN_OF(run_count, MAX_OF(counter->end_count, (size_t)PAGE_RUN_COUNT_MIN));
    const size_t last = run_count * 3 / 4 - 1;
    return MAX_OF(counter->end_count > last ? counter->ends[last].at_ms : 0, answer->since_ms - 1);
}

static bool is_troubled(const struct api *api, const struct control_run *row)
{
    return (row->status != LEDGER_OK && row->status != LEDGER_OPEN) || run_reply_is_retrying(row) ||
           row->duplicate_count || run_reply_late_ms(row, api->self->wall_ms) >= RUN_LATE_MS ||
           (!row->task_count && row->output_bytes > output_limit_bytes(api, row->job));
}

// Returns true if the row counts on this page. A run without a due time counts on the first that has it.
static bool belongs_to_page(struct answer *answer, const struct history_item *due, int64_t after_ms)
{
    if (history_latest_ms(due) <= after_ms)
        return false;
    if (due->key.due_ms)
        return history_time_ms(due) <= answer->at_ms;
    const uint64_t run = attempts_key_hash(due->job, due->incarnation, &due->key);
    if (history_time_ms(due) < answer->since_ms || hash_index_get(&answer->search.seen, run))
        return false;
    hash_index_put(&answer->search.seen, run, 1);
    return true;
}

static void count_runs(struct api *api, struct answer *answer, int64_t after_ms)
{
    struct answer_counter *counter = answer->counter;
    bool is_per_node = false, is_counted = false;
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        struct api_row_texts texts;
        if (!due->is_task)
            is_counted = belongs_to_page(answer, due, after_ms);
        if (!is_counted)
            continue;
        struct control_run row = api_run_row(api, due, &texts);
        if (!due->is_task) {
            is_per_node = due->is_derived;
            counter->run_counts[run_status_of_reply(&row)] += row.count;
        }
        row.is_per_node = is_per_node;
        counter->tally.duplicate_count += row.duplicate_count > 0;
        counter->is_troubled |= counter->names_troubled && is_troubled(api, &row);
    }
}

static void count_page(struct api *api, struct answer *answer)
{
    fold_runs(api, answer, answer->since_ms - 1);
    const int64_t cutoff_ms = find_cutoff_ms(answer);
    const uint32_t full_limit = page_run_count(api, jobs_find(api->jobs, answer->job));
    if (answer->limit < full_limit &&
        FIND_BY(answer->history.items, answer->history.count, key.due_ms, &(int64_t){0})) {
        answer->limit = full_limit; // a quarter of a small page is no margin for runs without a due time
    } else if (cutoff_ms >= answer->at_ms && answer->limit <= PAGE_RUN_COUNT_MAX / 2) {
        answer->limit *= 2;
    } else {
        const int64_t after_ms = MIN_OF(cutoff_ms, answer->at_ms - 1);
        answer->counter->is_incomplete |= answer->unreachable_count || after_ms != cutoff_ms;
        if (after_ms >= answer->since_ms)
            fold_runs(api, answer, after_ms);
        count_runs(api, answer, after_ms);
        answer->at_ms = after_ms;
        if (2 * answer->limit <= full_limit)
            answer->limit *= 2;
    }
    history_deinit(&answer->history);
    answer->counter->end_count = 0;
    if (answer->at_ms < answer->since_ms || answer->counter->is_troubled)
        end_job(answer);
}

// Counts the successes that a seek has passed. If the nodes disagree, their records have to be merged
// instead.
static void count_passed(struct answer *answer)
{
    const struct history_seek *seek = &answer->seek;
    answer->counter->may_seek = !seek->is_disputed;
    if (seek->is_disputed) {
        answer->limit = PAGE_RUN_COUNT;
        return;
    }
    answer->counter->run_counts[LEDGER_OK] += seek->passed_count;
    answer->counter->is_incomplete |= answer->unreachable_count > 0;
    answer->at_ms = MIN_OF(answer->at_ms, seek->next_ms);
    if (seek->passed_count > answer->limit)
        answer->limit = PAGE_RUN_COUNT_MIN;
    if (answer->at_ms < answer->since_ms)
        end_job(answer);
}

void run_counter_on_rows(struct api *api, struct answer *answer)
{
    struct job *job = jobs_find(api->jobs, answer->job);
    if (answer->is_seeking)
        count_passed(answer);
    else if (chunk_tally_applies(job) && answer->history_end.limit == HISTORY_NOT_COPIED)
        end_chunk(answer, (struct control_chunk){0}); // the requester asks the former replicas
    else if (chunk_tally_applies(job))
        end_chunk(answer, chunk_tally_fold(api, answer, job, &(struct chunk_rows){0}));
    else if (answer->counter->has_screened)
        count_page(api, answer);
    answer->counter->has_screened = true;
    answer_continue_at(api->answers, answer, api->self->now_ms);
}
