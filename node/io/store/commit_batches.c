#include "node/io/store/commit_batches.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/io/store/audit_table.h"
#include "node/io/store/bulk_output.h"
#include "node/io/store/chunk_table.h"
#include "node/io/store/content_table.h"
#include "node/io/store/erasure.h"
#include "node/io/store/repair.h"
#include "node/os/clock.h"
#include "node/os/disk_reserve_file.h"

static void set_state(struct commit *commit, enum event_storage state)
{
    if (commit->state == state)
        return;
    commit->state = state;
    commit->witnessed_bytes = 0;
    commit->transaction.lacks_reserve = state == EVENT_STORAGE_FULL;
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

void commit_fail(struct commit *commit, int outcome)
{
    if (outcome == STORE_CORRUPT && repair_request(commit->database))
        atomic_store(&commit->needs_repair, true);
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
    int outcome = prune_plan_write(commit->database, write, &commit->tasks[index]);
    if (!outcome)
        commit->task_count = MAX_OF(commit->task_count, index + 1);
    return outcome;
}

// Ends a batch. The commit is deferred only while the disk has space for it.
static int end_batch(struct commit *commit, int outcome)
{
    const bool may_defer = commit->state == EVENT_STORAGE_OK &&
                           disk_budget_free_bytes(commit->directory) >= commit->budget.transaction_bytes;
    outcome = outcome ? outcome : pack_sync(&commit->packs);
    return pack_end_batch(&commit->packs, transaction_end(&commit->transaction, outcome, may_defer));
}

// Schedules a garbage collection of the content that is stored by now, unless one comes sooner.
static int plan_collection(struct commit *commit, uint64_t delay_ms)
{
    const uint64_t at_ms = clock_now_ms() + delay_ms;
    if (!commit->packs.newest || commit->collect_ms <= at_ms)
        return 0;
    commit->collect_ms = at_ms;
    commit->uncollected_bytes = 0;
    return database_number(commit->database, "SELECT max(row) FROM chunk WHERE copy = 0", NULL,
                           &commit->collect_row);
}

static int plan_collection_if_grown(struct commit *commit)
{
    return commit->uncollected_bytes > commit->budget.content_bytes / COMMIT_SWEEP_PART
               ? plan_collection(commit, COMMIT_COLLECT_MS)
               : 0;
}

static int write_chunk(struct commit *commit, struct effect_write write)
{
    bool is_admitted = true;
    int outcome = write.is_file ? content_table_admit(commit->database, &write, &is_admitted) : 0;
    commit->transaction.must_commit |= !is_admitted; // the redo log lacks the end of the reservation
    if (outcome || !is_admitted)
        return outcome;
    commit->uncollected_bytes += write.is_file ? 0 : write.value.size;
    outcome = chunk_table_place(commit->database, &write);
    outcome = outcome ? outcome : transaction_write(&commit->transaction, &write);
    return outcome ? outcome : plan_collection_if_grown(commit);
}

int commit_write(struct commit *commit, const struct effect_write *write)
{
    if (write->kind == EFFECT_WRITE_CHUNK)
        return write_chunk(commit, *write);
    if (write->kind == EFFECT_WRITE_META && strcmp(write->key, EFFECT_ERASE_META) == 0)
        commit->erase_ms = MIN_OF(commit->erase_ms, clock_now_ms() + COMMIT_ERASE_MS);
    int outcome = mirror_add(&commit->mirror, commit->database, write);
    if (!outcome && write->kind == EFFECT_WRITE_FORGET)
        outcome = plan_collection(commit, COMMIT_RECOLLECT_MS);
    return outcome ? outcome : transaction_write(&commit->transaction, write);
}

static int perform_all(struct commit *commit, const struct request_list *writes)
{
    const struct request *request = writes->first;
    while (request && request->is_refused)
        request = request->next;
    if (!request) // refusals must not wait for space to commit earlier batches
        return 0;
    int outcome = transaction_begin(&commit->transaction);
    commit->database->wall_ms = clock_wall_ms();
    for (; request && !outcome; request = request->next)
        if (!request->is_refused)
            outcome = request->write.kind == EFFECT_WRITE_RETAIN ? plan_retention(commit, &request->write)
                                                                 : commit_write(commit, &request->write);
    return mirror_end(&commit->mirror, commit->database, end_batch(commit, outcome));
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

// Checkpoints the WAL after a commit if it is long, or if a later checkpoint might not fit in the space of
// the reserve file. The WAL keeps its space for reuse, unless it is over its budget or the disk is nearly
// full.
static int limit_wal(struct commit *commit)
{
    const struct disk_budget *budget = &commit->budget;
    const uint64_t wal_bytes = (uint64_t)commit->database->log_pages * DATABASE_PAGE_SIZE;
    if (database_in_transaction(commit->database))
        return 0;
    if (commit->state == EVENT_STORAGE_FULL ||
        disk_budget_free_bytes(commit->directory) < budget->transaction_bytes)
        return wal_bytes >= budget->transaction_bytes / 4 ? database_checkpoint(commit->database, true) : 0;
    if (wal_bytes < budget->wal_bytes && database_growth_bytes(commit->database) < budget->transaction_bytes)
        return 0;
    return database_checkpoint(commit->database, wal_bytes > budget->wal_bytes + budget->transaction_bytes);
}

// Returns how large the database may become. That is below the budget if other files leave too little space,
// so that the node does not fill the disk itself; but it is not lowered below the size that the database has.
// A third of the space stays free, because deleting history first writes the changed pages to the WAL.
static uint64_t usable_bytes(struct commit *commit)
{
    int64_t pages = 0, bulk_bytes = 0;
    if (database_number(commit->database, "PRAGMA page_count", NULL, &pages) ||
        database_number(commit->database, "SELECT " BULK_OUTPUT_SIZE, NULL, &bulk_bytes))
        return commit->budget.database_bytes;
    const uint64_t size = (uint64_t)(pages * DATABASE_PAGE_SIZE + bulk_bytes);
    const uint64_t space = size + disk_budget_free_bytes(commit->directory);
    const uint64_t usable = (space - MIN_OF(space, commit->budget.store_reserve_bytes)) / 3 * 2;
    const uint64_t least = MAX_OF(size, (uint64_t)DISK_BUDGET_DATABASE_MIN_BYTES);
    return MAX_OF(usable, least);
}

// Returns the size limit of the history, and gives the rest of the usable space to the shared records.
static uint64_t size_limit_bytes(struct commit *commit)
{
    const uint64_t usable = usable_bytes(commit), limit = MIN_OF(usable, commit->budget.database_bytes);
    commit->sweep.spare_bytes = usable - limit;
    return limit;
}

// Sends EVENT_STORE_SPACE if a value has changed.
static int report_space(struct commit *commit, uint64_t size_max_bytes)
{
    struct event_store_space space = {.size_max_bytes = size_max_bytes,
                                      .stuck_bytes = commit->sweep.stuck_bytes,
                                      .flood = commit->database->flood,
                                      .needed_bytes =
                                          reserve_file_needed_bytes(commit->budget.store_reserve_bytes)};
    int outcome;
    sqlite3_stmt *statement = database_prepare(
        commit->database, "SELECT dropped, dropped_at, repaired_at, lost_at, lost_jobs FROM state", NULL);
    while (database_next(commit->database, statement, &outcome)) {
        space.dropped_count = (uint64_t)sqlite3_column_int64(statement, 0);
        space.dropped_ms = sqlite3_column_int64(statement, 1);
        space.repaired_ms = sqlite3_column_int64(statement, 2);
        space.lost_ms = sqlite3_column_int64(statement, 3);
        const char *jobs = (const char *)sqlite3_column_text(statement, 4);
        space.may_lack_jobs = jobs != NULL;
        if (jobs &&
            snprintf(space.lost_jobs, sizeof space.lost_jobs, "%s", jobs) >= (int)sizeof space.lost_jobs)
            memcpy(space.lost_jobs + sizeof space.lost_jobs - sizeof "...", "...", sizeof "...");
    }
    if (!outcome)
        outcome = audit_table_report(commit->database, &space);
    space.is_unprotected = commit->mirror.is_stale || !database_has_checksums(commit->database);
    if (space.is_unprotected != commit->space.is_unprotected ||
        space.has_audit_gaps != commit->space.has_audit_gaps ||
        space.flood.wall_ms != commit->space.flood.wall_ms ||
        memcmp(space.full_keys, commit->space.full_keys, sizeof space.full_keys) != 0 ||
        space.size_max_bytes != commit->space.size_max_bytes ||
        space.stuck_bytes != commit->space.stuck_bytes || space.dropped_count != commit->space.dropped_count)
        reply_queue_add(commit->replies, &(struct event){.kind = EVENT_STORE_SPACE, .is.store_space = space});
    commit->space = space;
    return outcome;
}

static int sweep_slice(struct commit *commit, uint64_t size_max_bytes)
{
    uint64_t dropped = 0;
    int outcome = transaction_begin(&commit->transaction);
    if (!outcome)
        outcome = prune_sweep(commit->database, &commit->sweep, size_max_bytes, &dropped);
    if (!outcome && dropped)
        outcome = database_run(commit->database, "UPDATE state SET dropped = dropped + ?1, dropped_at = ?2",
                               SQL_VALUES(SQL_NUMBER(dropped), SQL_NUMBER(clock_wall_ms())));
    outcome = dropped ? transaction_end(&commit->transaction, outcome, false) : end_batch(commit, outcome);
    if (!outcome)
        outcome = report_space(commit, size_max_bytes);
    return outcome ? outcome : limit_wal(commit);
}

// Enforces the size limit. On a full disk the last limit stays in force: otherwise mandatory writes would
// take up any space that is freed, and the disk would stay full for good.
static int sweep_if_due(struct commit *commit)
{
    const bool is_full = commit->state == EVENT_STORAGE_FULL;
    const uint64_t last_bytes =
        commit->space.size_max_bytes ? commit->space.size_max_bytes : commit->budget.database_bytes;
    const bool may_be_unstuck = commit->sweep.stuck_bytes && clock_now_ms() >= commit->resweep_ms;
    if (!commit->sweep.is_unfinished && !may_be_unstuck &&
        commit->unswept_bytes < last_bytes / COMMIT_SWEEP_PART &&
        (is_full || commit->unswept < COMMIT_SWEEP_COUNT))
        return 0;
    const uint64_t size_max_bytes = is_full ? last_bytes : size_limit_bytes(commit);
    commit->unswept = 0;
    commit->unswept_bytes = 0;
    commit->resweep_ms = clock_now_ms() + COMMIT_RESWEEP_MS;
    commit->sweep.change_max_bytes = commit->budget.wal_bytes;
    commit->sweep.is_disk_full = is_full;
    if (is_full)
        commit->sweep.change_max_bytes =
            MIN_OF(commit->budget.wal_bytes, disk_budget_free_bytes(commit->directory) / 3 + 1);
    int outcome;
    do
        outcome = sweep_slice(commit, size_max_bytes);
    while (!outcome && commit->sweep.is_urgent);
    return outcome;
}

static int commit_part(struct commit *commit, struct request_list *writes)
{
    int outcome = perform_all(commit, writes);
    if (outcome)
        return outcome;
    count_writes(commit, writes);
    if (commit->database->is_report_due) // before the client can send more
        outcome = report_space(commit, commit->space.size_max_bytes);
    acknowledge(commit, writes);
    request_drop_all(writes);
    return outcome ? outcome : limit_wal(commit);
}

bool commit_is_packed(const struct effect_write *write)
{
    return write->kind == EFFECT_WRITE_CHUNK || bulk_output_tail_size(write->envelope);
}

// Moves the writes of one transaction to `part`, with any that must be atomic with them. A series that has
// failed to fit into the whole space of the reserve is split nevertheless. It would hold up all writes for
// good.
static void split_off(const struct commit *commit, struct request_list *writes, struct request_list *part)
{
    const uint64_t size_bytes = commit->budget.transaction_bytes / 8,
                   atomic_bytes = commit->must_split ? 2 * size_bytes : UINT64_MAX;
    for (size_t bytes = 0;
         writes->first && bytes < (writes->first->write.joins_previous ? atomic_bytes : size_bytes);) {
        struct request *request = request_pop(writes);
        // Bytes for a pack take no space in the transaction, but time in its sync.
        bytes += request->size_bytes / (!request->is_refused && commit_is_packed(&request->write) ? 8 : 1);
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
        split_off(commit, writes, &part);
        outcome = commit_part(commit, &part);
        request_move(writes, &part);
        *writes = part;
        if (!outcome && writes->first) // a backlog can be larger than the size limit
            outcome = sweep_if_due(commit);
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
    if (is_new && !outcome && commit->space.size_max_bytes) { // while the space suffices to delete something
        commit->unswept_bytes = commit->budget.database_bytes;
        outcome = sweep_if_due(commit);
    }
    if (outcome && outcome != STORE_FULL)
        commit_fail(commit, outcome);
}

static void check(struct commit *commit, int outcome)
{
    if (outcome == STORE_FULL)
        enter_full(commit);
    else if (outcome)
        commit_fail(commit, outcome);
}

// On a full disk, moves the writes to the waiting list. Optional writes are refused: their content is freed,
// but they stay in the list so that refusals are reported in the order of submission.
//
// A restricted key's record has taken effect, and the peer that has logged it may be its own. So those
// records get a sixteenth of the reserve, and further ones leave a gap in the audit log.
static void defer_writes(struct commit *commit, struct request_list *writes)
{
    for (struct request *request = writes->first; request; request = request->next) {
        struct effect_write gap;
        if (request->write.class == EFFECT_WRITE_MUST)
            continue;
        const bool is_witnessed = audit_table_is_witnessed(&request->write, &gap);
        commit->witnessed_bytes += is_witnessed ? request->write.envelope.size : 0;
        if (is_witnessed && commit->witnessed_bytes <= commit->budget.store_reserve_bytes / 16)
            continue;
        discount(commit, request);
        buffer_deinit(&request->memory);
        request->is_refused = !is_witnessed;
        if (is_witnessed)
            request->write = gap;
    }
    request_move(writes, &commit->waiting);
}

static int commit_waiting(struct commit *commit)
{
    int outcome = commit_writes(commit, &commit->waiting);
    if (outcome != STORE_FULL)
        return outcome;
    outcome = database_checkpoint(commit->database, true);
    if (outcome || (outcome = commit_writes(commit, &commit->waiting)) != STORE_FULL)
        return outcome;
    outcome = database_checkpoint(commit->database, true);
    if (outcome || disk_budget_free_bytes(commit->directory) < commit->budget.store_reserve_bytes)
        return outcome ? outcome : STORE_FULL;
    commit->must_split = true;
    outcome = commit_writes(commit, &commit->waiting);
    commit->must_split = false;
    return outcome;
}

static int allocate_files(struct commit *commit)
{
    if (!reserve_file_make(commit->directory, commit->budget.store_reserve_bytes))
        return STORE_FULL;
    return transaction_allocate_log(&commit->transaction, commit->budget.redo_log_bytes);
}

// Gives the database's free pages back to the file system, if that makes space for the reserve file.
// Otherwise they are of more use for the writes on the full disk.
static int release_free_pages(struct commit *commit)
{
    const uint64_t needed_bytes = reserve_file_needed_bytes(commit->budget.store_reserve_bytes);
    for (int64_t count = 0, last_count = INT64_MAX;; last_count = count) {
        int outcome = database_number(commit->database, "PRAGMA freelist_count", NULL, &count);
        const uint64_t free_bytes = disk_budget_free_bytes(commit->directory);
        if (outcome || count >= last_count || free_bytes >= needed_bytes ||
            free_bytes + (uint64_t)count * DATABASE_PAGE_SIZE < needed_bytes)
            return outcome;
        outcome = transaction_begin(&commit->transaction);
        if (!outcome)
            outcome = database_run(commit->database, "PRAGMA incremental_vacuum(16)", NULL);
        commit->transaction.has_changes = true; // although no row has changed
        outcome = transaction_end(&commit->transaction, outcome, false);
        if (outcome || (outcome = database_checkpoint(commit->database, true)))
            return outcome;
    }
}

static void retry(struct commit *commit)
{
    int outcome = commit_waiting(commit);
    if (outcome == STORE_FULL) // deleting may make space in the file
        commit->unswept_bytes = commit->budget.database_bytes;
    if (!outcome)
        outcome = release_free_pages(commit);
    if (!outcome)
        outcome = allocate_files(commit);
    if (!outcome)
        set_state(commit, EVENT_STORAGE_OK);
    check(commit, outcome);
}

void commit_batch(struct commit *commit, struct request_list *writes)
{
    // Writes into the space that the WAL and the redo log already have would hide a full disk for a while.
    if (commit->state == EVENT_STORAGE_OK &&
        disk_budget_free_bytes(commit->directory) < commit->budget.transaction_bytes / 4)
        enter_full(commit);
    if (commit->state == EVENT_STORAGE_OK)
        check(commit, commit_writes(commit, writes));
    if (commit->state == EVENT_STORAGE_FULL) {
        defer_writes(commit, writes);
        retry(commit);
    }
    discard_all(commit, writes);
}

uint64_t commit_deadline_ms(const struct commit *commit)
{
    if (commit->state == EVENT_STORAGE_FULL)
        return clock_now_ms() + COMMIT_RETRY_MS;
    const uint64_t upkeep_ms = MIN_OF(MIN_OF(commit->scrub_ms, commit->collect_ms), commit->erase_ms);
    return commit->state == EVENT_STORAGE_OK
               ? MIN_OF(transaction_deadline_ms(&commit->transaction), upkeep_ms)
               : UINT64_MAX;
}

static void plan_scrub(struct commit *commit)
{
    commit->scrub_ms =
        clock_now_ms() + (commit->database->is_scrubbed ? COMMIT_SCRUB_MS : COMMIT_FIRST_SCRUB_MS);
}

// Looks for damage in pages that no query reads, and brings a stale mirror up to date.
static int scrub(struct commit *commit)
{
    int outcome = database_scrub(commit->database, COMMIT_SCRUB_PAGE_COUNT);
    plan_scrub(commit);
    if (outcome || !commit->mirror.is_stale || !commit->database->is_scrubbed)
        return outcome;
    outcome = transaction_restore(&commit->transaction);
    if (!outcome)
        outcome = mirror_rewrite(&commit->mirror, commit->database);
    return outcome ? outcome : report_space(commit, commit->space.size_max_bytes);
}

static int collect_content(struct commit *commit)
{
    struct chunk_sweep sweep = {.budget_bytes = commit->budget.content_bytes,
                                .last_row = commit->collect_row};
    int outcome = transaction_begin(&commit->transaction);
    if (!outcome && !commit->has_collected)
        outcome = chunk_table_doubt_packs(commit->database);
    outcome = end_batch(commit, outcome ? outcome : chunk_table_sweep(commit->database, &sweep));
    commit->has_collected |= !outcome;
    commit->reclaim.pack = 0;
    commit->collect_ms = outcome ? clock_now_ms() + COMMIT_COLLECT_MS : UINT64_MAX;
    outcome = outcome ? outcome : plan_collection_if_grown(commit);
    if (!outcome && (uint64_t)sweep.kept_bytes > sweep.budget_bytes)
        outcome = plan_collection(commit, COMMIT_RECOLLECT_MS);
    return outcome;
}

static int reclaim_content(struct commit *commit)
{
    commit->reclaim.may_copy = disk_budget_free_bytes(commit->directory) >
                               commit->packs.size_max_bytes + commit->budget.store_reserve_bytes;
    const int outcome = chunk_table_reclaim(&commit->transaction, &commit->reclaim);
    return outcome ? outcome : limit_wal(commit);
}

static int review_cache(struct commit *commit)
{
    const int outcome = transaction_restore(&commit->transaction);
    return outcome ? outcome : content_table_review(commit->database, clock_wall_ms());
}

static int copy_to_audit_log(struct commit *commit)
{
    int outcome = transaction_begin(&commit->transaction);
    commit->database->wall_ms = clock_wall_ms();
    outcome =
        transaction_end(&commit->transaction, outcome ? outcome : audit_table_copy(commit->database), false);
    commit->database->is_audit_behind |= outcome != 0;
    if (!outcome)
        outcome = report_space(commit, commit->space.size_max_bytes);
    return outcome ? outcome : limit_wal(commit);
}

void commit_tick(struct commit *commit)
{
    if (commit->state == EVENT_STORAGE_OK && commit->database->is_audit_behind)
        check(commit, copy_to_audit_log(commit));
    if (commit->state != EVENT_STORAGE_FAILED && clock_now_ms() >= commit->collect_ms)
        check(commit, collect_content(commit));
    if (commit->state != EVENT_STORAGE_FAILED && commit->packs.newest &&
        (commit->state == EVENT_STORAGE_FULL || clock_now_ms() >= commit->scrub_ms))
        check(commit, review_cache(commit));
    if (commit->state != EVENT_STORAGE_FAILED && commit->database->files.has_garbage)
        check(commit, reclaim_content(commit));
    if (commit->state == EVENT_STORAGE_FULL) {
        retry(commit);
    } else if (commit->state == EVENT_STORAGE_OK && clock_now_ms() >= commit->scrub_ms) {
        check(commit, scrub(commit));
    } else if (commit->state == EVENT_STORAGE_OK && clock_now_ms() >= commit->erase_ms) {
        const int outcome = erasure_run(&commit->transaction, &commit->mirror);
        commit->erase_ms = outcome ? clock_now_ms() + COMMIT_SCRUB_MS : UINT64_MAX;
        check(commit, outcome);
    } else if (clock_now_ms() >= commit_deadline_ms(commit)) {
        int outcome = transaction_commit(&commit->transaction);
        check(commit, outcome ? outcome : limit_wal(commit));
    }
}

void commit_start(struct commit *commit)
{
    plan_scrub(commit);
    int outcome = transaction_restore(&commit->transaction);
    if (!outcome)
        outcome = audit_table_resume(commit->database);
    if (!outcome)
        outcome = report_space(commit, size_limit_bytes(commit));
    if (!outcome)
        outcome = plan_collection(commit, COMMIT_COLLECT_MS);
    check(commit, outcome ? outcome : allocate_files(commit));
}

void commit_sweep(struct commit *commit)
{
    if (commit->state != EVENT_STORAGE_FAILED)
        check(commit, sweep_if_due(commit));
}

bool commit_has_tasks(const struct commit *commit)
{
    return (commit->task_count > 0 || commit->sweep.is_unfinished || commit->database->files.has_garbage ||
            commit->database->is_audit_behind) &&
           commit->state == EVENT_STORAGE_OK;
}

// Performs one step of deleting old history. It also runs on a full disk, once per second, because it frees
// space.
void commit_retain(struct commit *commit)
{
    if (!commit->task_count || commit->state == EVENT_STORAGE_FAILED)
        return;
    struct prune_task *last = &commit->tasks[commit->task_count - 1];
    if (prune_is_done(last)) {
        commit->task_count--;
        return;
    }
    struct prune_task after = *last;
    int outcome = transaction_begin(&commit->transaction);
    outcome = end_batch(commit, outcome ? outcome : prune_step(commit->database, &after));
    if (!outcome)
        *last = after;
    check(commit, outcome ? outcome : limit_wal(commit));
}

void commit_deinit(struct commit *commit)
{
    if (commit->state != EVENT_STORAGE_FAILED)
        (void)!transaction_commit(&commit->transaction); // after a failure, the redo log still has the writes
    transaction_close(&commit->transaction);
    mirror_close(&commit->mirror);
    pack_files_close(&commit->packs);
    request_drop_all(&commit->waiting);
    space_survey_deinit(&commit->sweep.survey);
    free(commit->tasks);
}
