#include "node/io/store/chunk_table.h"

#include "node/io/store/pack_files.h"
#include "node/ledger/cause_data.h"

#define EXTENT(extent) SQL_NUMBER((extent).pack), SQL_NUMBER((extent).offset), SQL_NUMBER((extent).size)
#define SELECT_COPY    "SELECT pack, start, size, data FROM chunk WHERE "

// The job under which the chunks of content ?3 of job ?2 are stored
#define HOME "coalesce((SELECT home FROM content WHERE hash = ?3 AND job = ?2), ?2)"

// Reads the chunk in the first row of a SELECT_COPY. If there is none, `out` stays empty.
static int read_copy(struct database *database, const char *sql, const struct sql_value *values,
                     struct buffer *out, struct effect_extent *ret_extent)
{
    int outcome = 0;
    sqlite3_stmt *row = database_prepare(database, sql, values);
    if (!database_next(database, row, &outcome))
        return outcome;
    *ret_extent = (struct effect_extent){
        (uint32_t)sqlite3_column_int64(row, 0), (uint32_t)sqlite3_column_int64(row, 1),
        MIN_OF((uint32_t)sqlite3_column_int64(row, 2), (uint32_t)CONTENT_PACKED_SIZE_MAX)};
    const struct bytes data = database_column_bytes(row, 3);
    buffer_add(out, data.data, data.size);
    sqlite3_reset(row);
    return database->packs ? pack_read(database->packs, ret_extent, out) : 0;
}

int chunk_table_place(struct database *database, struct effect_write *write)
{
    CLEANUP(buffer_deinit) struct buffer copy = {0};
    const int outcome = read_copy(database, SELECT_COPY "hash = ?1", SQL_VALUES(SQL_ID(write->record)), &copy,
                                  &write->extent);
    if (outcome)
        return outcome;
    const struct bytes chunk = write->value;
    write->value = (struct bytes){0};
    return bytes_equal(buffer_view(&copy), chunk) ? 0 : pack_append(database->packs, chunk, &write->extent);
}

int chunk_table_write(struct database *database, const struct effect_write *write)
{
    // The chunk's rows all point to the same bytes, so the first says whether a damaged copy is being
    // replaced.
    static const char repair[] =
        "UPDATE chunk SET pack = ?4, start = ?5, size = ?6, data = ?7 WHERE hash = ?1 AND "
        "(SELECT pack, start, data FROM chunk WHERE hash = ?1) <> (?4, ?5, ?7)";
    static const char add[] =
        "REPLACE INTO chunk VALUES (NULL, ?1, " HOME ", ?3, ?4, ?5, ?6, "
        "EXISTS (SELECT 1 FROM chunk WHERE hash = ?1 AND job = ?2 AND content = ?3 AND has_failed), ?7)";
    const struct sql_value *values =
        SQL_VALUES(SQL_ID(write->record), SQL_TEXT(write->job), SQL_ID(write->content), EXTENT(write->extent),
                   SQL_BYTES(write->value));
    const int outcome = database_run(database, repair, values);
    return outcome ? outcome : database_run(database, add, values);
}

int chunk_table_read(struct result_set *set, const struct effect_query *query)
{
    CLEANUP(buffer_deinit) struct buffer copy = {0};
    struct effect_extent extent;
    const int outcome = read_copy(
        set->database,
        SELECT_COPY
        "hash = ?1 AND (job = ?2 OR content = ?3 AND job = " HOME " OR EXISTS "
        "(SELECT 1 FROM content c WHERE c.hash = chunk.content AND home = chunk.job AND owner = ?4))",
        SQL_VALUES(SQL_ID(query->cause), SQL_TEXT(query->job), SQL_BYTES(query->ids), SQL_ID(query->target)),
        &copy, &extent);
    if (!outcome)
        result_set_emit(set, &(struct event_row){.kind = EVENT_ROW_LIST, .is.list = buffer_view(&copy)},
                        NULL);
    return outcome;
}

int chunk_table_write_content(struct database *database, const struct effect_write *write)
{
    static const char reserve[] = "REPLACE INTO content SELECT NULL, ?1, ?2, coalesce(home, ?2), ?3, "
                                  "coalesce(nullif(?4, zeroblob(length(?4))), owner), is_complete IS 1 FROM "
                                  "(SELECT 1) LEFT JOIN content "
                                  "ON hash = ?1 AND size = ?3 AND (job = ?2 OR owner = ?4) ORDER BY "
                                  "is_complete DESC, job = ?2 DESC LIMIT 1";
    if (write->kind == EFFECT_WRITE_CONTENT)
        return database_run(database, reserve,
                            SQL_VALUES(SQL_ID(write->content), SQL_TEXT(write->job),
                                       SQL_NUMBER(write->size_bytes), SQL_ID(write->signer)));
    return database_run(database, "UPDATE content SET is_complete = 1 WHERE hash = ?1 AND job = ?2",
                        SQL_VALUES(SQL_ID(write->content), SQL_TEXT(write->job)));
}

int chunk_table_read_content(struct result_set *set, const struct effect_query *query)
{
    CLEANUP(buffer_deinit) struct buffer list = {0};
    int64_t number = 0;
    int outcome = database_number(set->database,
                                  "SELECT sum(1 + is_complete) FROM content WHERE hash = ?1 AND job = ?2",
                                  SQL_VALUES(SQL_ID(query->cause), SQL_TEXT(query->job)), &number);
    buffer_add_u8(&list, (uint8_t)number);
    for (struct reader ids = reader_of(query->ids); !outcome && ids.rest.size;) {
        const struct bytes hash = reader_bytes(&ids, HASH_SIZE);
        outcome = database_number(
            set->database, "SELECT count(*) FROM chunk WHERE hash = ?1 AND content = ?3 AND job = " HOME,
            SQL_VALUES(SQL_BYTES(hash), SQL_TEXT(query->job), SQL_ID(query->cause)), &number);
        buffer_add_u8(&list, (uint8_t)number);
    }
    if (!outcome)
        result_set_emit(set, &(struct event_row){.kind = EVENT_ROW_LIST, .is.list = buffer_view(&list)},
                        NULL);
    return outcome;
}

int chunk_table_mark_failed(struct database *database, const char *job, struct bytes cause_record)
{
    CLEANUP(cause_data_deinit) struct cause_data cause = cause_data_of(cause_record);
    if (!cause.payload.size_bytes)
        return 0;
    return database_run(database, "UPDATE chunk SET has_failed = 1 WHERE hash = ?1 AND job = ?2",
                        SQL_VALUES(SQL_ID(cause.payload.hash), SQL_TEXT(job)));
}

static int drop_rows(struct database *database, const struct chunk_sweep *sweep)
{
    static const char unneeded[] =
        "SELECT row, size, has_failed OR hash <> content AND EXISTS (SELECT 1 FROM chunk WHERE "
        "hash = c.content AND job = c.job AND has_failed) FROM chunk c WHERE row <= ?1 AND NOT EXISTS "
        "(SELECT 1 FROM delivery WHERE payload = c.content AND +job = c.job) AND NOT EXISTS "
        "(SELECT 1 FROM content WHERE hash = c.content AND home = c.job) ORDER BY row DESC";
    uint64_t all_bytes = 0, failed_bytes = 0;
    int outcome = 0;
    sqlite3_stmt *row = database_prepare(database, unneeded, SQL_VALUES(SQL_NUMBER(sweep->last_row)));
    while (!outcome && database_next(database, row, &outcome)) {
        const uint64_t size = (uint64_t)sqlite3_column_int64(row, 1);
        const bool has_failed = sqlite3_column_int(row, 2);
        all_bytes += size;
        failed_bytes += has_failed ? size : 0;
        if ((has_failed ? failed_bytes : all_bytes) > sweep->budget_bytes / 2)
            outcome = database_run(database, "DELETE FROM chunk WHERE row = ?1",
                                   SQL_VALUES(SQL_NUMBER(sqlite3_column_int64(row, 0))));
    }
    return outcome;
}

// Copies the chunks of a pack to the newest one.
static int evacuate(struct database *database, uint32_t pack)
{
    static const char move[] =
        "UPDATE chunk SET pack = ?4, start = ?5 WHERE pack = ?1 AND start = ?2 AND size = ?3";
    int outcome = 0;
    while (!outcome) {
        CLEANUP(buffer_deinit) struct buffer copy = {0};
        struct effect_extent from = {0}, to = {0};
        outcome = read_copy(database, SELECT_COPY "pack = ?1", SQL_VALUES(SQL_NUMBER(pack)), &copy, &from);
        if (!copy.size)
            break;
        outcome = pack_append(database->packs, buffer_view(&copy), &to);
        outcome = outcome ? outcome : database_run(database, move, SQL_VALUES(EXTENT(from), EXTENT(to)));
    }
    return outcome;
}

// Reduces `files` to the packs that are more than half empty. To keep the pause short, their chunks fill
// about one new pack.
static int select_sparse(struct database *database, struct chunk_sweep *sweep, struct pack_file *files,
                         size_t *count)
{
    uint64_t copied_bytes = 0;
    int outcome = 0;
    for (size_t i = *count; !outcome && i-- > 0;) {
        int64_t used = 0;
        outcome = database_number(
            database, "SELECT sum(size) FROM (SELECT DISTINCT start, size FROM chunk WHERE pack = ?1)",
            SQL_VALUES(SQL_NUMBER(files[i].number)), &used);
        sweep->kept_bytes += (uint64_t)used;
        const bool is_sparse = sweep->may_copy && (uint64_t)used < files[i].size_bytes / 2;
        if (used && (!is_sparse || copied_bytes > database->packs->size_max_bytes)) {
            sweep->is_unfinished |= is_sparse;
            files[i] = files[--*count];
            continue;
        }
        copied_bytes += (uint64_t)used;
        if (files[i].number == database->packs->newest)
            pack_files_close(database->packs);
    }
    return outcome;
}

int chunk_table_sweep(struct transaction *transaction, struct chunk_sweep *sweep)
{
    struct database *database = transaction->database;
    size_t count;
    AUTO_FREE struct pack_file *files = pack_list(database->packs, &count);
    int outcome = transaction_begin(transaction);
    outcome = outcome ? outcome : drop_rows(database, sweep);
    outcome = outcome ? outcome : select_sparse(database, sweep, files, &count);
    for (size_t i = 0; !outcome && i < count; i++)
        outcome = evacuate(database, files[i].number);
    outcome = outcome ? outcome : pack_sync(database->packs);
    // The commit also empties the redo log, whose entries may point into the packs that go.
    outcome = pack_end_batch(database->packs, transaction_end(transaction, outcome, false));
    for (size_t i = 0; !outcome && i < count; i++)
        pack_remove(database->packs, files[i].number);
    return outcome;
}
