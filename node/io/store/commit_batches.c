#include "node/io/store/commit_batches.h"

#include <stdlib.h>
#include <string.h>

#include "node/io/store/row_writer.h"
#include "node/os/disk_reserve_file.h"

static void set_state(struct commit *commit, enum event_storage state)
{
    if (commit->state == state)
        return;
    commit->state = state;
    reply_queue_add(commit->replies, &(struct event){.kind = EVENT_STORAGE, .is.storage = state});
}

static void emit_stored(struct commit *commit, uint64_t ticket, bool refused)
{
    struct event event = {.kind = EVENT_STORED, .is.stored = {.ticket = ticket, .refused = refused}};
    reply_queue_add(commit->replies, &event);
}

// Subtracts a request from the count of uncommitted bytes.
static void discount(struct commit *commit, struct request *request)
{
    atomic_fetch_sub(&commit->pending_bytes, request->size_bytes);
    request->size_bytes = 0;
}

static void discard_all(struct commit *commit, struct request_list *writes)
{
    for (struct request *request = writes->first; request; request = request->next)
        discount(commit, request);
    request_drop_all(writes);
}

void commit_fail(struct commit *commit)
{
    set_state(commit, EVENT_STORAGE_FAILED);
    discard_all(commit, &commit->waiting);
}

// Schedules history pruning for a job, replacing any earlier task for that job.
static int plan_retention(struct commit *commit, const struct effect_write *write)
{
    size_t index = 0;
    while (index < commit->task_count && strcmp(commit->tasks[index].job, write->job) != 0)
        index++;
    GROW(commit->tasks, index + 1, commit->task_capacity);
    int outcome =
        prune_plan(commit->database, write->job, write->before_ms, write->keep_runs, &commit->tasks[index]);
    if (!outcome)
        commit->task_count = MAX_OF(commit->task_count, index + 1);
    return outcome;
}

static int perform_all(struct commit *commit, const struct request_list *writes)
{
    int outcome = database_begin(commit->database);
    if (outcome)
        return outcome;
    for (const struct request *request = writes->first; request && !outcome; request = request->next)
        if (!request->is_refused)
            outcome = request->write.kind == EFFECT_WRITE_RETAIN
                          ? plan_retention(commit, &request->write)
                          : writer_perform(commit->database, &request->write);
    return database_end(commit->database, outcome);
}

static void count_writes(struct commit *commit, struct request_list *writes)
{
    for (struct request *request = writes->first; request; request = request->next) {
        commit->unswept++;
        commit->unswept_bytes += request->size_bytes;
        discount(commit, request);
    }
}

// Reports the committed writes to the core with EVENT_STORED. The events are emitted in the order of the
// writes' sequence numbers (tickets), so each one also confirms all earlier writes.
static void acknowledge(struct commit *commit, const struct request_list *writes)
{
    uint64_t ticket = 0;
    for (const struct request *request = writes->first; request; request = request->next) {
        if (request->is_refused && ticket)
            emit_stored(commit, ticket, false);
        if (request->is_refused)
            emit_stored(commit, request->write.ticket, true);
        ticket = request->is_refused ? 0 : request->write.ticket;
    }
    if (ticket)
        emit_stored(commit, ticket, false);
}

// Checkpoints the WAL when due. On a full disk this happens sooner, because the WAL grows faster than the
// database and a checkpoint needs space too.
static int limit_wal(struct commit *commit)
{
    bool is_long = commit->database->log_pages >= COMMIT_FULL_PAGES;
    return database_checkpoint(commit->database, commit->state == EVENT_STORAGE_FULL && is_long);
}

static int commit_part(struct commit *commit, struct request_list *writes)
{
    int outcome = perform_all(commit, writes);
    if (outcome)
        return outcome;
    count_writes(commit, writes);
    acknowledge(commit, writes);
    request_drop_all(writes);
    return limit_wal(commit);
}

static void split_off(struct request_list *writes, struct request_list *part)
{
    for (size_t bytes = 0;
         writes->first && (bytes < COMMIT_PART_BYTES || writes->first->write.joins_previous);) {
        struct request *request = request_pop(writes);
        bytes += request->size_bytes;
        request_add(part, request);
    }
}

// Commits and acknowledges the writes, removing them from the list. On error the uncommitted ones remain in
// it.
static int commit_writes(struct commit *commit, struct request_list *writes)
{
    int outcome = 0;
    while (writes->first && !outcome) {
        struct request_list part = {0};
        split_off(writes, &part);
        outcome = commit_part(commit, &part);
        request_move(writes, &part);
        *writes = part;
    }
    return outcome;
}

// Enters the FULL state: deletes the reserve file and checkpoints at once. The freed space is enough for a
// checkpoint, and truncating the WAL then frees more. Any delay would let WAL writes use that space up.
static void enter_full(struct commit *commit)
{
    bool is_new = commit->state != EVENT_STORAGE_FULL;
    reserve_file_remove(commit->directory);
    set_state(commit, EVENT_STORAGE_FULL);
    int outcome = is_new ? database_checkpoint(commit->database, true) : 0;
    if (outcome && outcome != STORE_FULL)
        commit_fail(commit);
}

static void check(struct commit *commit, int outcome)
{
    if (outcome == STORE_FULL)
        enter_full(commit);
    else if (outcome)
        commit_fail(commit);
}

// On a full disk, moves the writes to the waiting list. Optional writes are refused: their content is freed,
// but they stay in the list so that refusals are reported in the order of submission.
static void defer_writes(struct commit *commit, struct request_list *writes)
{
    for (struct request *request = writes->first; request; request = request->next) {
        if (request->write.class == EFFECT_WRITE_MUST)
            continue;
        discount(commit, request);
        buffer_deinit(&request->memory);
        request->is_refused = true;
    }
    request_move(writes, &commit->waiting);
}

void commit_batch(struct commit *commit, struct request_list *writes)
{
    if (commit->state == EVENT_STORAGE_OK)
        check(commit, commit_writes(commit, writes));
    if (commit->state == EVENT_STORAGE_FULL) {
        defer_writes(commit, writes);
        commit_retry(commit);
    }
    discard_all(commit, writes);
}

static int commit_waiting(struct commit *commit)
{
    int outcome = commit_writes(commit, &commit->waiting);
    if (outcome != STORE_FULL)
        return outcome;
    outcome = database_checkpoint(commit->database, true);
    return outcome ? outcome : commit_writes(commit, &commit->waiting);
}

void commit_retry(struct commit *commit)
{
    if (commit->state != EVENT_STORAGE_FULL)
        return;
    int outcome = commit_waiting(commit);
    if (outcome && outcome != STORE_FULL)
        commit_fail(commit);
    else if (!outcome && reserve_file_make(commit->directory))
        set_state(commit, EVENT_STORAGE_OK);
}

void commit_start(struct commit *commit)
{
    if (!reserve_file_make(commit->directory))
        enter_full(commit);
}

void commit_sweep(struct commit *commit)
{
    bool is_due = commit->unswept >= COMMIT_SWEEP_COUNT ||
                  commit->unswept_bytes >= commit->size_max_bytes / COMMIT_SWEEP_PART;
    if (commit->state != EVENT_STORAGE_OK || !is_due)
        return;
    uint64_t dropped = 0;
    commit->unswept = 0;
    commit->unswept_bytes = 0;
    check(commit, prune_sweep(commit->database, commit->size_max_bytes, &dropped));
    atomic_fetch_add(&commit->dropped, dropped);
}

bool commit_has_tasks(const struct commit *commit)
{
    return commit->task_count > 0 && commit->state == EVENT_STORAGE_OK;
}

// Performs one step of deleting old history. It also runs on a full disk, once per second, because it frees
// space.
void commit_retain(struct commit *commit)
{
    if (!commit->task_count || commit->state == EVENT_STORAGE_FAILED)
        return;
    struct prune_task *last = &commit->tasks[commit->task_count - 1];
    if (prune_is_done(last))
        commit->task_count--;
    else
        check(commit, prune_step(commit->database, last));
}

void commit_deinit(struct commit *commit)
{
    request_drop_all(&commit->waiting);
    free(commit->tasks);
}
