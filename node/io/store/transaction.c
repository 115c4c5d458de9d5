#include "node/io/store/transaction.h"

#include "node/io/store/bulk_output.h"
#include "node/io/store/redo_entry.h"
#include "node/io/store/row_writer.h"
#include "node/os/clock.h"
#include "node/os/disk_budget.h"

// A token bucket limits the commits that only free memory. Each changed row earns one token, and a commit
// after QUIET_MS without changes costs QUIET_COST_COUNT, the rows of about 30 runs. So a burst and its
// stragglers are committed promptly, but runs that are minutes apart share a commit.
enum {
    QUIET_MS = 4500,
    QUIET_COST_COUNT = 192,
    CREDIT_COUNT_MAX = 8 * QUIET_COST_COUNT,
    AGE_MAX_MS = 30 * 60 * 1000,
};

static unsigned count_changes(const struct transaction *transaction)
{
    return (unsigned)sqlite3_total_changes(transaction->database->connection);
}

static void note_changes(struct transaction *transaction, uint64_t count)
{
    transaction->last_ms = clock_now_ms();
    if (!transaction->has_changes)
        transaction->first_ms = transaction->last_ms;
    transaction->has_changes = true;
    transaction->credit_count = MIN_OF(transaction->credit_count + count, (uint64_t)CREDIT_COUNT_MAX);
}

int transaction_open(struct transaction *transaction, struct database *database, const char *path,
                     uint64_t size_max_bytes)
{
    CLEANUP(buffer_deinit) struct buffer log_path = {0};
    struct redo_log *log = &transaction->log;
    int outcome;
    *transaction = (struct transaction){.database = database,
                                        .log.fd = -1,
                                        .size_max_bytes = size_max_bytes,
                                        .credit_count = QUIET_COST_COUNT}; // pays for the writes at startup
    sqlite3_stmt *statement = database_prepare(database, "SELECT salt, commits, redo_bytes FROM state", NULL);
    while (database_next(database, statement, &outcome)) {
        log->has_salt = database_column_id(statement, 0, log->salt, sizeof log->salt);
        log->commit = (uint64_t)sqlite3_column_int64(statement, 1);
        log->size_bytes = (uint64_t)sqlite3_column_int64(statement, 2);
    }
    const uint64_t stored_commit = log->commit;
    buffer_add_text(&log_path, path);
    buffer_add(&log_path, STORE_REDO_SUFFIX, sizeof STORE_REDO_SUFFIX);
    if (!outcome)
        outcome = redo_log_open(log, (const char *)log_path.data);
    transaction->has_lost_commits = log->commit > stored_commit;
    return outcome ? outcome : transaction_restore(transaction);
}

void transaction_close(struct transaction *transaction)
{
    redo_log_close(&transaction->log);
    buffer_deinit(&transaction->batch);
}

static int replay(struct transaction *transaction)
{
    CLEANUP(buffer_deinit) struct buffer entries = {0};
    struct effect_write write;
    int outcome = redo_log_read(&transaction->log, &entries);
    struct reader reader = reader_of(buffer_view(&entries));
    transaction->database->wall_ms = clock_wall_ms();
    while (!outcome && reader_has_more(&reader))
        if (!redo_entry_decode_time(&reader, &transaction->database->wall_ms))
            outcome = redo_entry_decode(&reader, &write) ? writer_perform(transaction->database, &write)
                                                         : STORE_CORRUPT;
    transaction->database->wall_ms = clock_wall_ms();
    note_changes(transaction, 0);
    return outcome;
}

int transaction_restore(struct transaction *transaction)
{
    if (!transaction->log.end_bytes || database_in_transaction(transaction->database))
        return 0;
    int outcome = database_begin(transaction->database);
    if (!outcome)
        outcome = replay(transaction);
    return outcome ? database_end(transaction->database, outcome) : 0;
}

int transaction_begin(struct transaction *transaction)
{
    int outcome = transaction_restore(transaction);
    if (!outcome && !database_in_transaction(transaction->database))
        outcome = database_begin(transaction->database);
    transaction->begin_count = count_changes(transaction);
    transaction->must_commit = false;
    return outcome;
}

int transaction_write(struct transaction *transaction, const struct effect_write *write)
{
    const unsigned before = count_changes(transaction);
    int outcome = writer_perform(transaction->database, write);
    if (outcome || transaction->must_commit || count_changes(transaction) == before)
        return outcome;
    if (!transaction->batch.size)
        redo_entry_encode_time(transaction->database->wall_ms, &transaction->batch);
    transaction->must_commit = bulk_output_tail_size(write->envelope) ||
                               !redo_entry_encode(write, &transaction->batch) ||
                               !redo_log_has_space(&transaction->log, transaction->batch.size);
    return 0;
}

static int commit_and_reset_log(struct transaction *transaction)
{
    int outcome = database_run(
        transaction->database, "UPDATE state SET salt = NULL, commits = ?1, redo_bytes = ?2",
        SQL_VALUES(SQL_NUMBER(transaction->log.commit + 1), SQL_NUMBER(transaction->log.size_bytes)));
    if (!outcome && transaction->lacks_reserve &&
        !database_may_commit(transaction->database, disk_budget_free_bytes(transaction->log.fd)))
        outcome = STORE_FULL;
    outcome = database_end(transaction->database, outcome);
    if (outcome)
        return outcome;
    redo_log_reset(&transaction->log);
    transaction->may_log = true;
    transaction->has_changes = false;
    return 0;
}

static int make_durable(struct transaction *transaction, bool may_defer)
{
    const unsigned count = count_changes(transaction) - transaction->begin_count;
    if (count)
        note_changes(transaction, count);
    if (!transaction->has_changes)
        return database_end(transaction->database, 0);
    if (!may_defer || !transaction->may_log || transaction->must_commit ||
        database_changes_exceed(transaction->database, transaction->size_max_bytes))
        return commit_and_reset_log(transaction);
    return transaction->batch.size ? redo_log_append(&transaction->log, buffer_view(&transaction->batch)) : 0;
}

int transaction_end(struct transaction *transaction, int outcome, bool may_defer)
{
    if (!outcome)
        outcome = make_durable(transaction, may_defer);
    buffer_deinit(&transaction->batch);
    if (!outcome)
        return 0;
    transaction->may_log = false;
    transaction->has_changes = transaction->log.end_bytes > 0;
    return database_end(transaction->database, outcome);
}

int transaction_commit(struct transaction *transaction)
{
    if (!transaction->has_changes)
        return 0;
    transaction->credit_count -= MIN_OF(transaction->credit_count, (uint64_t)QUIET_COST_COUNT);
    return transaction_end(transaction, transaction_begin(transaction), false);
}

int transaction_allocate_log(struct transaction *transaction, uint64_t size_bytes)
{
    if (transaction->log.size_bytes >= size_bytes)
        return 0;
    int outcome = 0;
    if (transaction->log.end_bytes || !transaction->may_log) {
        note_changes(transaction, 0);
        outcome = transaction_end(transaction, transaction_begin(transaction), false);
    }
    transaction->may_log = false; // until a commit has stored the new size
    return outcome ? outcome : redo_log_allocate(&transaction->log, size_bytes);
}

uint64_t transaction_deadline_ms(const struct transaction *transaction)
{
    if (!transaction->has_changes)
        return UINT64_MAX;
    const uint64_t latest_ms = transaction->first_ms + AGE_MAX_MS;
    if (transaction->credit_count < QUIET_COST_COUNT)
        return latest_ms;
    return MIN_OF(transaction->last_ms + QUIET_MS, latest_ms);
}
