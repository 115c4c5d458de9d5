#include "node/io/store/database.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/io/store/block_checksum.h"
#include "node/io/store/checksum_vfs.h"
#include "node/io/store/page_pool.h"
#include "node/io/store/schema.h"

enum {
    // SQLite's lookaside buffer is sized for running statements; preparing them uses the heap
    LOOKASIDE_SLOT_SIZE = 512,
    LOOKASIDE_SLOT_COUNT = 16,
    // A cached statement is freed after this many calls of database_trim without being used
    UNUSED_COUNT_MAX = 20,
    PROGRESS_STEP_COUNT = 10000, // instructions of a long statement between two reports of progress
};

int database_outcome(struct database *database, int result)
{
    switch (result & 0xff) {
    case SQLITE_OK:
    case SQLITE_ROW:
    case SQLITE_DONE:
        return 0;
    case SQLITE_FULL:
        return STORE_FULL;
    case SQLITE_IOERR: {
        int error = database->connection ? sqlite3_system_errno(database->connection) : 0;
        bool is_no_space = error == ENOSPC || error == EDQUOT;
        return is_no_space && result != SQLITE_IOERR_FSYNC ? STORE_FULL : STORE_FAILED;
    }
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
        return STORE_CORRUPT;
    case SQLITE_INTERRUPT:
        return STORE_TOO_COSTLY;
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
        return STORE_BUSY;
    default:
        return STORE_FAILED;
    }
}

int database_execute(struct database *database, const char *text)
{
    return database_outcome(database, sqlite3_exec(database->connection, text, NULL, NULL, NULL));
}

static int on_wal_commit(void *context, sqlite3 *connection, const char *name, int pages)
{
    (void)connection;
    (void)name;
    ((struct database *)context)->log_pages = pages;
    return SQLITE_OK;
}

// Page size and vacuum mode are set only on a new file, because setting them
// writes and would fail on a full disk. Changed pages spill to the WAL only far beyond the size of a
// transaction that stays open (transaction.h), so that neither a query nor a recovery needs disk space.
int database_configure(struct database *database, enum database_journal journal)
{
    char text[512];
    int64_t pages = 0;
    // Erasure needs secure_delete, and without it a free page might never get a checksum.
    int outcome = database_execute(
        database, "PRAGMA cache_size = -1152; PRAGMA cache_spill = 2000; PRAGMA secure_delete = ON");
    if (!outcome)
        outcome = database_number(database, "PRAGMA page_count", NULL, &pages);
    if (!outcome && !pages) {
        int reserved = BLOCK_CHECKSUM_SIZE;
        snprintf(text, sizeof text, "PRAGMA page_size = %d", DATABASE_PAGE_SIZE);
        outcome = database_execute(database, text);
        sqlite3_file_control(database->connection, NULL, SQLITE_FCNTL_RESERVE_BYTES, &reserved);
        if (!outcome)
            outcome = database_execute(database, "PRAGMA auto_vacuum = INCREMENTAL");
    }
    if (outcome)
        return outcome;
    if (journal == DATABASE_NO_JOURNAL)
        return database_execute(database, "PRAGMA journal_mode = OFF; PRAGMA synchronous = FULL");
    return database_execute(
        database, "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA wal_autocheckpoint = 0");
}

static int on_progress(void *context)
{
    struct database *database = context;
    database_report_progress(database);
    database->step_count += PROGRESS_STEP_COUNT;
    return database->step_count_max && database->step_count > database->step_count_max;
}

void database_report_progress(const struct database *database)
{
    if (database->on_progress)
        database->on_progress();
}

int database_connect(struct database *database, const char *path, const struct store_options *options)
{
    *database = (struct database){.on_progress = options->on_progress};
    // Disable memory statistics, which take a lock per allocation. After the first open this call fails
    // harmlessly.
    (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    // Disable the initial bulk allocation of twenty pages, which SQLite would never release.
    (void)sqlite3_config(SQLITE_CONFIG_PAGECACHE, NULL, 0, 0);
    (void)sqlite3_config(SQLITE_CONFIG_LOOKASIDE, LOOKASIDE_SLOT_SIZE, LOOKASIDE_SLOT_COUNT);
    page_pool_install();
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE;
    int result = sqlite3_open_v2(path, &database->connection, flags, checksum_vfs_register(options->vfs));
    int outcome = database_outcome(database, result);
    // Exclusive locking must precede any read, so that the WAL index is in process memory and not a shared
    // file.
    if (!outcome)
        outcome = database_execute(database, "PRAGMA locking_mode = EXCLUSIVE; PRAGMA temp_store = MEMORY;"
                                             "PRAGMA trusted_schema = OFF; PRAGMA cell_size_check = ON");
    if (outcome)
        database_deinit(database);
    else
        sqlite3_progress_handler(database->connection, PROGRESS_STEP_COUNT, on_progress, database);
    return outcome;
}

int database_open(struct database *database, const char *path, const struct store_options *options)
{
    int outcome = database_connect(database, path, options);
    if (!outcome)
        outcome = database_configure(database, DATABASE_WAL);
    if (!outcome) {
        sqlite3_wal_hook(database->connection, on_wal_commit, database);
        outcome = schema_migrate(database, (int64_t)schema_version());
    }
    if (outcome)
        database_deinit(database);
    return outcome;
}

// A checkpoint that stopped at a damaged page would leave old and new pages mixed, all with valid checksums.
static bool may_checkpoint(struct database *database)
{
    sqlite3_file *wal = NULL;
    if (database->log_pages)
        sqlite3_file_control(database->connection, NULL, SQLITE_FCNTL_JOURNAL_POINTER, (void *)&wal);
    return !wal || checksum_vfs_verify_wal(wal, database->log_pages);
}

void database_deinit(struct database *database)
{
    if (!may_checkpoint(database))
        database_keep_wal(database);
    for (size_t i = 0; i < database->prepared_count; i++)
        sqlite3_finalize(database->prepared[i].statement);
    free(database->prepared);
    sqlite3_close(database->connection);
    quota_deinit(&database->quota);
    *database = (struct database){0};
}

void database_trim(struct database *database)
{
    for (size_t i = 0; i < database->prepared_count; i++) {
        struct database_statement *entry = &database->prepared[i];
        if (entry->statement && ++entry->unused_count >= (entry->was_dropped ? UNUSED_COUNT_MAX : 1)) {
            sqlite3_finalize(entry->statement);
            entry->statement = NULL;
            entry->was_dropped = true;
        }
    }
    sqlite3_db_release_memory(database->connection);
    page_pool_trim();
}

static struct database_statement *get_entry(struct database *database, const char *sql)
{
    for (size_t i = 0; i < database->prepared_count; i++)
        if (database->prepared[i].sql == sql)
            return &database->prepared[i];
    struct database_statement *entry =
        APPEND(database->prepared, database->prepared_count, database->prepared_capacity);
    *entry = (struct database_statement){.sql = sql};
    return entry;
}

static sqlite3_stmt *find_statement(struct database *database, const char *sql)
{
    struct database_statement *entry = get_entry(database, sql);
    entry->unused_count = 0;
    if (entry->statement)
        return entry->statement;
    int result =
        sqlite3_prepare_v3(database->connection, sql, -1, SQLITE_PREPARE_PERSISTENT, &entry->statement, NULL);
    // A prepare error means a bug in the SQL or a corrupt schema.
    if (result != SQLITE_OK)
        database->prepare_error = database_outcome(database, result);
    return entry->statement;
}

static void bind_value(sqlite3_stmt *statement, int index, const struct sql_value *value)
{
    if (value->type == SQLITE_INTEGER)
        sqlite3_bind_int64(statement, index, value->number);
    else if (value->type == SQLITE_TEXT)
        sqlite3_bind_text(statement, index, value->text, -1, SQLITE_STATIC);
    else if (value->type == SQLITE_BLOB && value->bytes.size)
        sqlite3_bind_blob64(statement, index, value->bytes.data, value->bytes.size, SQLITE_STATIC);
    else if (value->type == SQLITE_BLOB)
        sqlite3_bind_zeroblob(statement, index, 0);
}

sqlite3_stmt *database_prepare(struct database *database, const char *sql, const struct sql_value *values)
{
    sqlite3_stmt *statement = find_statement(database, sql);
    if (!statement)
        return NULL;
    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
    for (int i = 0; values && values[i].type && i < sqlite3_bind_parameter_count(statement); i++)
        bind_value(statement, i + 1, &values[i]);
    return statement;
}

bool database_next(struct database *database, sqlite3_stmt *statement, int *ret_outcome)
{
    int result = statement ? sqlite3_step(statement) : SQLITE_DONE;
    *ret_outcome = statement ? database_outcome(database, result) : database->prepare_error;
    if (result != SQLITE_ROW)
        sqlite3_reset(statement);
    return result == SQLITE_ROW;
}

int database_run(struct database *database, const char *sql, const struct sql_value *values)
{
    int outcome;
    sqlite3_stmt *statement = database_prepare(database, sql, values);
    while (database_next(database, statement, &outcome))
        ;
    return outcome;
}

int database_run_all(struct database *database, const char *const *statements, const struct sql_value *values)
{
    int outcome = 0;
    while (!outcome && *statements)
        outcome = database_run(database, *statements++, values);
    return outcome;
}

int database_number(struct database *database, const char *sql, const struct sql_value *values,
                    int64_t *ret_number)
{
    int outcome;
    sqlite3_stmt *statement = database_prepare(database, sql, values);
    if (database_next(database, statement, &outcome) && sqlite3_column_type(statement, 0) != SQLITE_NULL)
        *ret_number = sqlite3_column_int64(statement, 0);
    sqlite3_reset(statement);
    return outcome;
}

int database_begin(struct database *database)
{
    return database_run(database, "BEGIN", NULL);
}

// Rolls back, unless a failed statement already did. Resets the cached statements first, because an active
// one would keep the transaction open.
static void rollback(struct database *database)
{
    for (size_t i = 0; i < database->prepared_count; i++)
        sqlite3_reset(database->prepared[i].statement);
    digests_forget_all(&database->digests);
    if (!database_in_transaction(database))
        return;
    int outcome = database_run(database, "ROLLBACK", NULL);
    (void)outcome; // a failed rollback is ignored here, because the next BEGIN reports the problem
}

int database_end(struct database *database, int outcome)
{
    if (!outcome)
        outcome = database_run(database, "COMMIT", NULL);
    if (outcome)
        rollback(database);
    return outcome;
}

bool database_in_transaction(const struct database *database)
{
    return !sqlite3_get_autocommit(database->connection);
}

static uint64_t cache_bytes(const struct database *database)
{
    int used = 0, highest = 0;
    sqlite3_db_status(database->connection, SQLITE_DBSTATUS_CACHE_USED, &used, &highest, 0);
    return (uint64_t)used;
}

bool database_changes_exceed(struct database *database, uint64_t size_bytes)
{
    // SQLite does not count changed pages, but they are what remains after the others are released.
    if (cache_bytes(database) > size_bytes)
        sqlite3_db_release_memory(database->connection);
    return cache_bytes(database) > size_bytes;
}

static sqlite3_file *file_of(struct database *database)
{
    sqlite3_file *file = NULL;
    sqlite3_file_control(database->connection, NULL, SQLITE_FCNTL_FILE_POINTER, (void *)&file);
    assert(file && file->pMethods);
    return file;
}

bool database_has_checksums(struct database *database)
{
    return checksum_vfs_covers(file_of(database));
}

void database_keep_wal(struct database *database)
{
    sqlite3_db_config(database->connection, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
}

static int read_pages(struct database *database, size_t page_count)
{
    uint8_t page[DATABASE_PAGE_SIZE];
    sqlite3_file *file = file_of(database);
    sqlite3_int64 file_bytes = 0;
    if (file->pMethods->xFileSize(file, &file_bytes))
        return STORE_FAILED;
    for (; page_count && database->scrubbed_bytes < file_bytes; page_count--) {
        if (file->pMethods->xRead(file, page, sizeof page, database->scrubbed_bytes))
            return STORE_CORRUPT;
        database->scrubbed_bytes += DATABASE_PAGE_SIZE;
    }
    if (database->scrubbed_bytes >= file_bytes) {
        database->scrubbed_bytes = 0;
        database->is_scrubbed = true;
    }
    return 0;
}

int database_scrub(struct database *database, size_t page_count)
{
    int outcome = read_pages(database, page_count);
    if (outcome != STORE_CORRUPT)
        return outcome;
    // An interrupted checkpoint leaves torn pages. They are no damage if the WAL still replaces them.
    outcome = database_checkpoint(database, true);
    if (outcome)
        return outcome == STORE_FULL ? 0 : outcome;
    return read_pages(database, page_count);
}

uint64_t database_growth_bytes(struct database *database)
{
    sqlite3_file *file = file_of(database);
    sqlite3_int64 file_bytes = 0;
    int64_t pages = 0;
    if (database_number(database, "PRAGMA page_count", NULL, &pages) ||
        file->pMethods->xFileSize(file, &file_bytes))
        return UINT64_MAX;
    return (uint64_t)MAX_OF(pages * DATABASE_PAGE_SIZE - file_bytes, 0);
}

bool database_may_commit(struct database *database, uint64_t free_bytes)
{
    const uint64_t growth_bytes = database_growth_bytes(database);
    return !growth_bytes ||
           (growth_bytes < free_bytes && !database_changes_exceed(database, free_bytes - growth_bytes));
}

int database_checkpoint(struct database *database, bool truncate)
{
    if (database_in_transaction(database))
        rollback(database);
    if (!may_checkpoint(database))
        return STORE_CORRUPT;
    int mode = truncate ? SQLITE_CHECKPOINT_TRUNCATE : SQLITE_CHECKPOINT_PASSIVE;
    int result = sqlite3_wal_checkpoint_v2(database->connection, NULL, mode, NULL, NULL);
    int outcome = database_outcome(database, result);
    if (!outcome)
        database->log_pages = 0;
    return outcome;
}

struct bytes database_column_bytes(sqlite3_stmt *statement, int index)
{
    const void *data = sqlite3_column_blob(statement, index);
    return bytes_of(data, (size_t)sqlite3_column_bytes(statement, index));
}

bool database_column_id(sqlite3_stmt *statement, int index, void *out, size_t size)
{
    struct bytes value = database_column_bytes(statement, index);
    if (value.size == size)
        memcpy(out, value.data, size);
    return value.size == size;
}
