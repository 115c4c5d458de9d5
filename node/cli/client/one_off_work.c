#include "node/cli/client/one_off_work.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/output/print.h"
#include "node/cli/output/wrap.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/base/hash_index.h"
#include "proto/reason/reason.h"
#include "proto/record/transient_job.h"

enum {
    TIMEOUT_MS = 3000,
    PRINTED_COUNT_MAX = 10,
    RUN_COUNT_MAX = 4 * LIMIT_MEMBER_COUNT_MAX / LIMIT_TARGET_COUNT_MAX, // of one `exec` and its retries
};

struct one_off_problems {
    const char *texts[CONTROL_NAME_COUNT_MAX + PRINTED_COUNT_MAX];
    struct control_problem findings[CONTROL_NAME_COUNT_MAX + PRINTED_COUNT_MAX];
};

void one_off_deinit(struct one_off_work *work)
{
    free(work->items);
    free(work->problems);
}

static int by_age(const void *left, const void *right)
{
    const struct one_off_item *a = left, *b = right;
    return (a->requested_ms < b->requested_ms) - (a->requested_ms > b->requested_ms);
}

static int by_name(const void *left, const void *right)
{
    return strcmp(((const struct one_off_item *)left)->name, ((const struct one_off_item *)right)->name);
}

// Sorts the items by name, and keeps the newest of each. A key can sign tens of thousands.
static void merge_namesakes(struct one_off_work *work)
{
    size_t count = 0;
    qsort(work->items, work->count, sizeof *work->items, by_name);
    for (const struct one_off_item *item = work->items; item < work->items + work->count; item++) {
        if (!count || by_name(&work->items[count - 1], item) != 0)
            work->items[count++] = *item;
        else if (item->requested_ms > work->items[count - 1].requested_ms)
            work->items[count - 1] = *item;
    }
    work->count = count;
}

// Lists the transient jobs that are not cancelled, sorted by name, with one item for all chunks of a batch.
static void list_candidates(struct client *client, struct one_off_work *work)
{
    client_send(client, &(struct control_request){.kind = CONTROL_WAIT, .tasks = true});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);) {
        const struct control_run *row = &reply.is.run;
        struct one_off_item item = {
            .is_batch = row->is_task, .requested_ms = row->due_ms, .expires_ms = row->last_due_ms};
        snprintf(item.name, sizeof item.name, "%.*s",
                 (int)strlen(row->job) - (item.is_batch ? TRANSIENT_SUFFIX_SIZE : 0), row->job);
        *APPEND(work->items, work->count, work->capacity) = item;
    }
    work->is_listed = client_has_answer(client);
    if (work->count)
        merge_namesakes(work);
}

static void count_batch(struct one_off_item *item, const struct control_batch *batch)
{
    item->ok_count = batch->ok_count;
    item->failed_count = batch->failed_count;
    item->unrun_count = batch->unrun_count;
    item->running_count = batch->running_count;
    item->waiting_count = batch->waiting_count - batch->paused_count + batch->missing_count;
    item->paused_count = batch->paused_count;
    item->is_counted = true;
}

static void count_batches(struct client *client, struct one_off_work *work)
{
    if (!FIND_BY(work->items, work->count, is_batch, &(bool){true}))
        return;
    client_send(client, &(struct control_request){.kind = CONTROL_BATCHES});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_BATCH, &reply);) {
        struct one_off_item key = {0};
        snprintf(key.name, sizeof key.name, "%s", reply.is.batch.batch);
        struct one_off_item *item = bsearch(&key, work->items, work->count, sizeof key, by_name);
        if (item && item->is_batch)
            count_batch(item, &reply.is.batch);
    }
}

static uint32_t *counter_of(struct one_off_item *item, const struct control_run *row)
{
    const enum ledger_status status = run_status_of_reply(row);
    if (status == LEDGER_OPEN)
        return (row->started_ms && !row->ended_ms) || reason_code(row->reason) == REASON_CLAIMED_ON_WORKER
                   ? &item->running_count
                   : &item->waiting_count;
    if (status == LEDGER_OK)
        return &item->ok_count;
    return run_task_has_failed(status) ? &item->failed_count : &item->unrun_count;
}

static void explain_stop(struct one_off_item *item, const char *reason)
{
    item->finding = reason_make(REASON_FINDING_EXEC_STOPPED, item->name);
    const char *silent = reason_find(reason, REASON_ROLLOUT_NODE_DIED);
    if (silent)
        reason_append(&item->finding,
                      reason_make(REASON_ROLLOUT_NODE_DIED, reason_string(silent, "node").text).packed);
}

// Counts the latest task of each node, so that a retry replaces a failure.
static bool count_exec(struct client *client, struct one_off_item *item)
{
    CLEANUP(hash_index_deinit) struct hash_index counted = {0};
    uint32_t *latest_run = NULL;
    client_send(client,
                &(struct control_request){.kind = CONTROL_RUNS, .job = item->name, .limit = RUN_COUNT_MAX});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);) {
        const struct control_run *row = &reply.is.run;
        if (!latest_run && reason_find(row->reason, REASON_ROLLOUT_STOPPED))
            explain_stop(item, row->reason);
        if (!latest_run && reason_code(row->reason) == REASON_ROLLOUT_AWAITS_REBOOT)
            reason_append(&item->finding, row->reason);
        latest_run = latest_run ? latest_run : counter_of(item, row);
        const uint64_t node = short_hash(row->target.b, bytes_of_text(""));
        // The run of `exec --any` has no tasks, and is the only row that has a command of its own.
        const bool is_task = run_target_of(&row->target) != RUN_ANY_NODE ||
                             (row->started_ms && row->has_run && !row->task_count);
        if (is_task && !hash_index_get(&counted, node)) {
            hash_index_put(&counted, node, 1);
            ++*counter_of(item, row);
        }
    }
    if (!item->finding.packed[0] && item->failed_count)
        item->finding = reason_make(REASON_FINDING_EXEC_FAILED, item->name);
    // Tasks can lack a row: all nodes are offline, or a rollout has not reached them.
    if (counted.count == item->ok_count && latest_run != &item->ok_count)
        ++*(clock_wall_ms() > item->expires_ms && latest_run != &item->running_count ? &item->unrun_count
                                                                                     : &item->waiting_count);
    return client_has_answer(client);
}

static bool needs_look(const struct one_off_item *item)
{
    return item->failed_count || item->unrun_count || (item->waiting_count && !item->running_count);
}

void one_off_fetch(const struct client *origin, struct one_off_work *work)
{
    CLEANUP(client_close) struct client client = {0};
    size_t kept = 0;
    uint64_t until_ms = clock_now_ms() + CLIENT_TIMEOUT_MS;
    if (!client_open_until(origin, &until_ms, &client))
        return;
    list_candidates(&client, work);
    until_ms = clock_now_ms() + TIMEOUT_MS;
    count_batches(&client, work);
    if (work->count)
        qsort(work->items, work->count, sizeof *work->items, by_age);
    for (size_t i = 0; i < work->count; i++) {
        struct one_off_item item = work->items[i];
        if (!item.is_batch && clock_now_ms() < until_ms)
            item.is_counted = count_exec(&client, &item);
        if (!item.is_counted)
            work->unchecked_count++;
        else if (needs_look(&item) || item.running_count || item.paused_count)
            work->items[kept++] = item;
    }
    work->count = kept;
}

void one_off_add_problems(struct one_off_work *work, struct control_status *status)
{
    struct one_off_problems *all = work->problems = base_alloc(1, sizeof *all);
    for (size_t i = 0; i < status->problem_count; i++)
        all->texts[i] = status->problems[i];
    for (size_t i = 0; i < status->finding_count; i++)
        all->findings[i] = status->findings[i];
    status->problems = all->texts;
    status->findings = all->findings;
    for (size_t i = 0, count = 0; i < work->count && count < PRINTED_COUNT_MAX; i++) {
        const struct one_off_item *item = &work->items[i];
        if (!item->finding.packed[0])
            continue;
        const char *text = item->finding.packed;
        count++;
        all->texts[status->problem_count++] = text;
        all->findings[status->finding_count++] = (struct control_problem){CONTROL_OF_JOB, item->name, text};
    }
}

bool one_off_needs_look(const struct one_off_work *work)
{
    for (size_t i = 0; i < work->count; i++)
        if (needs_look(&work->items[i]))
            return true;
    return work->unchecked_count > 0 || !work->is_listed;
}

static void print_item(const struct one_off_item *item)
{
    static const char *const WORDS[] = {"failed", "not run", "running", "waiting", "paused"};
    const uint32_t counts[] = {item->failed_count, item->unrun_count, item->running_count,
                               item->waiting_count, item->paused_count};
    struct print_text text = print_format("%u ok", item->ok_count);
    for (size_t i = 0; i < COUNT_OF(counts); i++)
        if (counts[i])
            text = print_format("%s, %u %s", text.text, counts[i], WORDS[i]);
    const enum reason_code advice = !item->is_batch                           ? REASON_ADVICE_SEE_EXEC
                                    : item->failed_count || item->unrun_count ? REASON_ADVICE_SEE_FAILED_TASKS
                                                                              : REASON_ADVICE_SEE_BATCH;
    AUTO_FREE char *line = print_new("%s; %s", text.text, reason_advice(advice, name_short_job(item->name)));
    wrap_line(item->is_batch ? "  batch      " : "  exec       ", line, 13);
}

void one_off_print(const struct one_off_work *work)
{
    if (work->count || work->unchecked_count || !work->is_listed)
        putchar('\n');
    for (size_t i = 0; i < MIN_OF(work->count, (size_t)PRINTED_COUNT_MAX); i++)
        print_item(&work->items[i]);
    if (work->count > PRINTED_COUNT_MAX)
        print_line("  and %zu more; %s", work->count - PRINTED_COUNT_MAX,
                   reason_advice(REASON_ADVICE_SEE_ALL_ONE_OFF));
    if (work->unchecked_count)
        print_line("  one-off    %zu not checked in time; %s", work->unchecked_count,
                   reason_advice(REASON_ADVICE_SEE_ONE_OFF));
    if (!work->is_listed)
        print_line("  one-off    not checked; %s", reason_advice(REASON_ADVICE_SEE_ONE_OFF));
}

json_t *one_off_document(const struct one_off_work *work)
{
    json_t *items = json_array();
    for (size_t i = 0; i < work->count; i++) {
        const struct one_off_item *item = &work->items[i];
        json_array_append_new(items, json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:o}", "kind",
                                               item->is_batch ? "batch" : "exec", "name",
                                               document_text_or_null(name_short_job(item->name)), "tasks_ok",
                                               document_number(item->ok_count), "tasks_failed",
                                               document_number(item->failed_count), "tasks_not_run",
                                               document_number(item->unrun_count), "tasks_running",
                                               document_number(item->running_count), "tasks_waiting",
                                               document_number(item->waiting_count + item->paused_count)));
    }
    return json_pack("{s:o, s:o}", "items", items, "unchecked", document_number(work->unchecked_count));
}
