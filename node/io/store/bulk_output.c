#include "node/io/store/bulk_output.h"

#include "node/io/store/block_checksum.h"
#include "node/io/store/pack_files.h"
#include "proto/record/signed_envelope.h"

enum { TAIL_SIZE_MIN = 4 * DATABASE_PAGE_SIZE };

size_t bulk_output_tail_size(struct bytes record)
{
    struct envelope envelope;
    if (record.size < TAIL_SIZE_MIN || envelope_parse(record, &envelope) ||
        envelope.kind != ENVELOPE_SEGMENT || !envelope.proof.size)
        return 0;
    return envelope.body.size / BLOCK_CHECKSUM_SIZE * BLOCK_CHECKSUM_SIZE;
}

static int64_t checksum_of(struct bytes tail, int64_t ledger)
{
    const size_t size = tail.size - tail.size % BLOCK_CHECKSUM_SIZE;
    return (int64_t)block_checksum_of(tail.data, size, (uint64_t)ledger);
}

int bulk_output_write(struct database *database, int64_t ledger, struct bytes tail)
{
    struct effect_extent extent;
    const int outcome = pack_append(database->packs, tail, &extent);
    if (outcome)
        return outcome;
    return database_run(database, "INSERT INTO chunk VALUES (NULL, x'', '', ?1, ?2, ?3, ?4, 0, x'', ?5)",
                        SQL_VALUES(SQL_NUMBER(checksum_of(tail, ledger)), SQL_NUMBER(extent.pack),
                                   SQL_NUMBER(extent.offset), SQL_NUMBER(extent.size), SQL_NUMBER(-ledger)));
}

int bulk_output_read(struct database *database, int64_t ledger, struct buffer *record)
{
    static const char sql[] = "SELECT pack, start, size, content FROM chunk WHERE copy = ?1";
    CLEANUP(buffer_deinit) struct buffer tail = {0};
    struct envelope envelope;
    int outcome = 0;
    if (!database->packs || !envelope_parse(buffer_view(record), &envelope))
        return 0;
    sqlite3_stmt *row = database_prepare(database, sql, SQL_VALUES(SQL_NUMBER(-ledger)));
    if (!database_next(database, row, &outcome))
        return outcome;
    const struct effect_extent extent = {(uint32_t)sqlite3_column_int64(row, 0),
                                         (uint32_t)sqlite3_column_int64(row, 1),
                                         (uint16_t)sqlite3_column_int64(row, 2)};
    const int64_t checksum = sqlite3_column_int64(row, 3);
    sqlite3_reset(row);
    outcome = pack_read(database->packs, &extent, &tail);
    if (!outcome && checksum_of(buffer_view(&tail), ledger) == checksum)
        buffer_add(record, tail.data, tail.size);
    return outcome;
}
