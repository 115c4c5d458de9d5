// salvage_verify.c - checks the signed records of a salvaged database, and makes its tables agree again.
//
// The core trusts what it loads, and a file without checksums may have been damaged at any time. A record
// whose signer is unknown stays: the core verifies it when the signer becomes known.
#include "node/io/store/salvage.h"

#include "crdt/node_directory.h"
#include "node/io/store/bulk_output.h"
#include "node/io/store/content_table.h"
#include "node/io/store/decoded_record.h"
#include "node/io/store/row_writer.h"
#include "node/io/store/schema.h"

struct signers {
    struct authority_log authority; // zeroed without a valid genesis
    struct directory directory;
    struct envelope_group group;
};

static const struct public_key *find_key(const struct signers *signers, const struct node_id *id)
{
    if (hash_is_zero(&signers->authority.fleet.hash))
        return NULL;
    const struct directory_node *node = directory_find(&signers->directory, id);
    return node ? &node->key : authority_log_find_key(&signers->authority, id);
}

// Returns false if the record is damaged. Otherwise learns the keys that it introduces.
static bool accept_record(struct signers *signers, const struct hash *id, struct bytes record)
{
    struct envelope envelope;
    struct record_id signed_id;
    if (envelope_parse(record, &envelope))
        return false;
    if (envelope.kind == ENVELOPE_GENESIS && hash_is_zero(&signers->authority.fleet.hash))
        return !authority_log_init(&signers->authority, record, &(struct fleet_id){*id});
    const struct public_key *key = find_key(signers, &envelope.signer);
    if (!key)
        return true;
    if (envelope_verify_next(&envelope, &signers->authority.fleet, key, &signers->group, &signed_id) ||
        !hash_equal(id, &signed_id.hash))
        return false;
    if (envelope.kind == ENVELOPE_AUTHORITY)
        (void)!authority_log_restore(&signers->authority, record);
    else if (envelope.kind >= ENVELOPE_INVITE && envelope.kind <= ENVELOPE_NODE)
        (void)!directory_restore(&signers->directory, &signers->authority, record);
    return true;
}

static int drop_row(struct salvage *salvage, const char *sql, sqlite3_stmt *row)
{
    salvage->has_lost = true;
    return database_run(&salvage->to, sql, SQL_VALUES(SQL_NUMBER(sqlite3_column_int64(row, 0))));
}

static int verify_records(struct salvage *salvage, struct signers *signers, int first_kind, int last_kind)
{
    static const char sql[] =
        "SELECT row, id, envelope FROM record WHERE kind BETWEEN ?1 AND ?2 ORDER BY kind, number, row";
    int outcome = 0;
    sqlite3_stmt *rows =
        database_prepare(&salvage->to, sql, SQL_VALUES(SQL_NUMBER(first_kind), SQL_NUMBER(last_kind)));
    while (!outcome && database_next(&salvage->to, rows, &outcome)) {
        struct hash id;
        database_report_progress(&salvage->to);
        if (!database_column_id(rows, 1, id.b, sizeof id.b) ||
            !accept_record(signers, &id, database_column_bytes(rows, 2)))
            outcome = drop_row(salvage, "DELETE FROM record WHERE row = ?1", rows);
    }
    return outcome;
}

// The id covers all of a record but its signature, and checking it is 50 times faster.
static bool matches_id(const struct signers *signers, const struct decoded_record *record)
{
    const struct public_key *key = find_key(signers, &record->envelope.signer);
    if (!key)
        return true;
    const struct record_id id = envelope_id(&record->envelope, &signers->authority.fleet, key);
    return hash_equal(&id.hash, &record->id);
}

// Notes the record's collected files again, in case that row was lost. content_table_mend() undoes it for
// pruned items.
static int restore_files(struct database *database, const struct decoded_record *record)
{
    int outcome = 0;
    for (size_t i = 0; !outcome && record->envelope.kind == ENVELOPE_RESULT && i < record->items.count; i++) {
        const struct ledger_result *result = &record->items.results[i];
        if (result->files.size_bytes)
            outcome = content_table_add_result(database, result->occurrence.job, &result->files,
                                               &record->envelope.signer, 0);
        if (!outcome && result->lists.size_bytes)
            outcome = content_table_add_result(database, result->occurrence.job, &result->lists,
                                               &record->envelope.signer, 0);
    }
    return outcome;
}

// Deletes the damaged ledger records, and indexes those whose items or segments were lost. Lost cursors are
// not derived again, because a clock jump may have undone them.
static int verify_ledger(struct salvage *salvage, const struct signers *signers)
{
    static const char sql[] = "SELECT row, id, envelope, EXISTS (SELECT 1 FROM item WHERE ledger = l.row) OR "
                              "EXISTS (SELECT 1 FROM segment WHERE ledger = l.row) FROM ledger l";
    int outcome = 0;
    sqlite3_stmt *rows = database_prepare(&salvage->to, sql, NULL);
    while (!outcome && database_next(&salvage->to, rows, &outcome)) {
        CLEANUP(buffer_deinit) struct buffer envelope = {0};
        struct hash id;
        const struct bytes stored = database_column_bytes(rows, 2);
        buffer_add(&envelope, stored.data, stored.size);
        if ((outcome = bulk_output_read(&salvage->to, sqlite3_column_int64(rows, 0), &envelope)))
            break;
        struct decoded_record *record =
            database_column_id(rows, 1, id.b, sizeof id.b) ? decoded_record_new(&envelope, &id) : NULL;
        if (!record || !matches_id(signers, record))
            outcome = drop_row(salvage, "DELETE FROM ledger WHERE row = ?1", rows);
        else if (record->envelope.kind != ENVELOPE_CURSOR && !sqlite3_column_int(rows, 3))
            outcome = writer_index(&salvage->to, record, sqlite3_column_int64(rows, 0));
        else
            outcome = restore_files(&salvage->to, record);
        decoded_record_release(record);
        database_report_progress(&salvage->to);
    }
    return outcome;
}

int salvage_verify(struct salvage *salvage)
{
    // Anti-entropy refills only what is missing altogether, so no half of a record may remain.
    static const char drop_halves[] =
        "DELETE FROM item WHERE ledger NOT IN (SELECT row FROM ledger);"
        "DELETE FROM segment WHERE ledger NOT IN (SELECT row FROM ledger);"
        "DELETE FROM chunk WHERE copy < 0 AND -copy NOT IN (SELECT row FROM ledger);"
        "DELETE FROM cursor WHERE ledger NOT IN (SELECT row FROM ledger);";
    static const int kinds[][2] = {{ENVELOPE_GENESIS, ENVELOPE_AUTHORITY}, // signers before what they sign
                                   {ENVELOPE_NODE, ENVELOPE_NODE},
                                   {ENVELOPE_INVITE, ENVELOPE_KEYS},
                                   {ENVELOPE_DEFINITION, ENVELOPE_EVENT}};
    struct signers signers = {0};
    int outcome = 0;
    directory_init(&signers.directory);
    for (size_t i = 0; i < COUNT_OF(kinds) && !outcome; i++)
        outcome = verify_records(salvage, &signers, kinds[i][0], kinds[i][1]);
    if (!outcome)
        outcome = verify_ledger(salvage, &signers);
    directory_deinit(&signers.directory);
    authority_log_deinit(&signers.authority);
    if (!outcome)
        outcome = database_execute(&salvage->to, drop_halves);
    if (!outcome)
        outcome = content_table_mend(&salvage->to);
    return outcome || !salvage->has_lost ? outcome : database_execute(&salvage->to, SCHEMA_DROP_OLD_CURSORS);
}
