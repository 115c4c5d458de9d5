#include "node/io/store/chunk_table.h"

#include <string.h>

#include "node/io/store/content_table.h"
#include "node/io/store/pack_files.h"
#include "node/ledger/cause_data.h"
#include "node/os/clock.h"

#define EXTENT(extent) SQL_NUMBER((extent).pack), SQL_NUMBER((extent).offset), SQL_NUMBER((extent).size)
#define SELECT_COPY    "SELECT pack, start, size, data FROM chunk WHERE "

static void on_change(void *context, int operation, const char *schema, const char *table, sqlite3_int64 row)
{
    struct database *database = context;
    (void)schema, (void)row;
    database->files.has_garbage |= operation == SQLITE_DELETE && strcmp(table, "chunk") == 0;
}

void chunk_table_use_packs(struct database *database, struct pack_files *packs)
{
    database->packs = packs;
    sqlite3_update_hook(database->connection, on_change, database);
}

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
    static const char of_payload[] =
        "REPLACE INTO chunk VALUES (NULL, ?1, ?2, ?3, ?4, ?5, ?6, EXISTS (SELECT 1 FROM chunk WHERE hash = "
        "?1 AND copy = 0 AND job = ?2 AND content = ?3 AND has_failed), ?7, 0)";
    static const char of_file[] = "INSERT OR IGNORE INTO chunk SELECT NULL, ?1, '', x'', ?4, ?5, ?6, 0, ?7, "
                                  "copy FROM content_use WHERE job = ?2 AND hash = ?3 AND copy IS NOT NULL";
    const struct sql_value *values =
        SQL_VALUES(SQL_ID(write->record), SQL_TEXT(write->job), SQL_ID(write->content), EXTENT(write->extent),
                   SQL_BYTES(write->value));
    const int outcome = database_run(database, repair, values);
    return outcome ? outcome : database_run(database, write->is_file ? of_file : of_payload, values);
}

int chunk_table_read(struct result_set *set, const struct effect_query *query)
{
    CLEANUP(buffer_deinit) struct buffer copy = {0};
    struct effect_extent extent;
    // A worker's own result may name any hash as collected, also that of an attachment.
    const int outcome = read_copy(
        set->database,
        SELECT_COPY "hash = ?1 AND (?5 OR job = ?2 AND NOT ?4 OR EXISTS (SELECT 1 FROM content_use u "
                    "WHERE u.copy = chunk.copy AND +u.job = ?2 AND (NOT ?6 OR instr(?7, u.hash) OR "
                    "executor IS NOT NULL AND NOT (was_pinned AND executor = ?10) AND (?8 OR ?9 AND NOT "
                    "EXISTS (SELECT 1 FROM item WHERE files = "
                    "u.hash AND job = ?2)))) OR (SELECT owner FROM content c WHERE c.row = copy) = ?3)",
        SQL_VALUES(SQL_ID(query->cause), SQL_TEXT(query->job), SQL_ID(query->target),
                   SQL_NUMBER(query->omits_payloads), SQL_NUMBER(query->is_any_job),
                   SQL_NUMBER(query->is_for_worker), SQL_BYTES(query->ids),
                   SQL_NUMBER(query->takes_collected), SQL_NUMBER(query->takes_lists), SQL_ID(query->worker)),
        &copy, &extent);
    if (!outcome)
        result_set_emit_list(set, buffer_view(&copy));
    return outcome;
}

int chunk_table_has_piece(struct database *database, const char *job, const struct hash *whole,
                          const struct content_ref *piece, bool *ret_is_held)
{
    static const char find[] =
        "SELECT 1 + (guest_bytes > 0) FROM content_use u JOIN content c ON c.row = u.copy JOIN chunk k "
        "ON k.copy = u.copy WHERE u.job = ?1 AND u.hash = ?2 AND k.hash = ?3";
    enum { MISSING, TRUSTED, DOUBTED };
    int64_t state = MISSING;
    int outcome = database_number(database, find,
                                  SQL_VALUES(SQL_TEXT(job), SQL_ID(*whole), SQL_ID(piece->hash)), &state);
    *ret_is_held = state != MISSING;
    if (outcome || state != DOUBTED || piece->size_bytes <= CONTENT_CHUNK_SIZE_MAX)
        return outcome;
    CLEANUP(buffer_deinit) struct buffer packed = {0}, scratch = {0};
    struct effect_extent extent;
    outcome = read_copy(database, SELECT_COPY "hash = ?1", SQL_VALUES(SQL_ID(piece->hash)), &packed, &extent);
    struct reader list = reader_of(content_chunk_unpack(piece, buffer_view(&packed), &scratch));
    for (*ret_is_held = reader_has_more(&list); !outcome && *ret_is_held && reader_has_more(&list);) {
        const struct content_ref chunk = content_manifest_next(&list);
        outcome = chunk_table_has_piece(database, job, whole, &chunk, ret_is_held);
    }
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

int chunk_table_sweep(struct database *database, struct chunk_sweep *sweep)
{
    static const char unneeded[] =
        "SELECT row, size, has_failed OR hash <> content AND EXISTS (SELECT 1 FROM chunk WHERE "
        "hash = c.content AND job = c.job AND has_failed) FROM chunk c WHERE copy = 0 AND row <= ?1 AND NOT "
        "EXISTS (SELECT 1 FROM delivery WHERE payload = c.content AND +job = c.job) ORDER BY row DESC";
    static const char kept[] = "SELECT total(size) FROM chunk WHERE copy = 0";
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
    database->files.has_garbage = true;
    return outcome ? outcome : database_number(database, kept, NULL, &sweep->kept_bytes);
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

// Deletes the rows of dropped and expired files, until the transaction is as large as the reserve file
// allows.
static int drop_files(struct transaction *transaction, bool *ret_is_done)
{
    static const char next[] =
        "SELECT row FROM content WHERE" CONTENT_TABLE_IS_INCOMPLETE "AND" CONTENT_TABLE_IS_ABSENT;
    static const char chunks[] =
        "DELETE FROM chunk WHERE row IN (SELECT row FROM chunk WHERE copy = ?1 LIMIT 16)";
    struct database *database = transaction->database;
    int outcome = content_table_expire(database, clock_wall_ms());
    *ret_is_done = true;
    do {
        int64_t copy = 0;
        outcome = outcome ? outcome : database_number(database, next, NULL, &copy);
        if (!copy)
            break;
        *ret_is_done = false;
        outcome = database_run(database, chunks, SQL_VALUES(SQL_NUMBER(copy)));
        if (!outcome && !sqlite3_changes(database->connection))
            outcome =
                database_run(database, "DELETE FROM content WHERE row = ?1", SQL_VALUES(SQL_NUMBER(copy)));
    } while (!database_changes_exceed(database, transaction->size_max_bytes));
    return outcome;
}

struct emptied {
    uint32_t packs[BOUND(16, 1)];
    size_t count;
};

// Looks at the next packs that have lost rows, and empties those that are more than half empty. It stops
// after one that had to be copied.
static int empty_packs(struct database *database, struct chunk_reclaim *reclaim, struct emptied *out)
{
    static const char next[] = "SELECT min(pack) FROM loose_pack WHERE pack > ?1";
    static const char measure[] =
        "SELECT sum(size) FROM (SELECT DISTINCT start, size FROM chunk WHERE pack = ?1)";
    int outcome = 0;
    for (size_t i = 0; !outcome && i < COUNT_OF(out->packs); i++) {
        int64_t pack = 0, used = 0;
        outcome = database_number(database, next, SQL_VALUES(SQL_NUMBER(reclaim->pack)), &pack);
        reclaim->pack = (uint32_t)pack;
        outcome = outcome ? outcome : database_number(database, measure, SQL_VALUES(SQL_NUMBER(pack)), &used);
        if (outcome || !pack)
            break;
        const bool is_sparse = !used || (uint64_t)used < pack_size_bytes(database->packs, reclaim->pack) / 2;
        if (is_sparse && used && !reclaim->may_copy)
            continue;
        outcome =
            database_run(database, "DELETE FROM loose_pack WHERE pack = ?1", SQL_VALUES(SQL_NUMBER(pack)));
        if (outcome || !is_sparse)
            continue;
        if (pack >=
            database->packs->newest) { // a lost file's number must not be used again before it is removed
            pack_files_close(database->packs);
            database->packs->newest = reclaim->pack;
        }
        out->packs[out->count++] = reclaim->pack;
        if (used)
            return evacuate(database, reclaim->pack);
    }
    return outcome;
}

int chunk_table_reclaim(struct transaction *transaction, struct chunk_reclaim *reclaim)
{
    struct database *database = transaction->database;
    struct emptied emptied = {0};
    bool has_no_rows = false;
    int outcome = transaction_begin(transaction);
    outcome = outcome ? outcome : drop_files(transaction, &has_no_rows);
    if (!outcome && has_no_rows)
        outcome = empty_packs(database, reclaim, &emptied);
    outcome = outcome ? outcome : pack_sync(database->packs);
    // The commit also empties the redo log, whose entries may point into the packs that go.
    outcome = pack_end_batch(database->packs, transaction_end(transaction, outcome, false));
    for (size_t i = 0; !outcome && i < emptied.count; i++)
        pack_remove(database->packs, emptied.packs[i]);
    database->files.has_garbage = outcome || !has_no_rows || reclaim->pack;
    if (outcome || !has_no_rows)
        reclaim->pack = 0;
    return outcome;
}

int chunk_table_doubt_packs(struct database *database)
{
    size_t count;
    AUTO_FREE uint32_t *files = pack_list(database->packs, &count);
    int outcome = 0;
    for (size_t i = 0; !outcome && i < count; i++)
        outcome = database_run(database, "INSERT OR IGNORE INTO loose_pack VALUES (?1)",
                               SQL_VALUES(SQL_NUMBER(files[i])));
    return outcome;
}
