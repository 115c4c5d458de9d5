#include "node/io/store/schema.h"

#include <stdio.h>

#include "node/io/store/database.h"
#include "proto/ledger.h"

static_assert(LEDGER_OPEN == 0 && LEDGER_OK == 9, "an index and queries name statuses by their numbers");

static const char *const steps[] = {
    "CREATE TABLE meta (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;"

    "CREATE TABLE record (row INTEGER PRIMARY KEY, id BLOB NOT NULL UNIQUE, kind INTEGER NOT NULL,"
    " number INTEGER NOT NULL, envelope BLOB NOT NULL);"
    "CREATE INDEX record_order ON record (kind, number);"

    "CREATE TABLE ledger (row INTEGER PRIMARY KEY, id BLOB NOT NULL UNIQUE, kind INTEGER NOT NULL,"
    " size INTEGER NOT NULL, envelope BLOB NOT NULL);"
    "CREATE INDEX ledger_cursor ON ledger (kind) WHERE kind = 68;"

    // first and last are the due times covered; what an order or event caused has none, there both are
    // the time of the item of its occurrence that came first. target x'': any node. cause NULL: a schedule.
    "CREATE TABLE item (ledger INTEGER NOT NULL, position INTEGER NOT NULL, kind INTEGER NOT NULL,"
    " job TEXT NOT NULL, life INTEGER NOT NULL, version INTEGER NOT NULL, trigger INTEGER NOT NULL,"
    " target BLOB NOT NULL, cause BLOB, first INTEGER NOT NULL, last INTEGER NOT NULL,"
    " count INTEGER NOT NULL, step INTEGER NOT NULL, run BLOB, status INTEGER NOT NULL, at INTEGER NOT NULL,"
    " PRIMARY KEY (ledger, position)) WITHOUT ROWID;"
    "CREATE INDEX item_job ON item (job, last);"
    "CREATE INDEX item_last ON item (last);"
    "CREATE INDEX item_long ON item (job, last) WHERE last - first > 60000;"
    "CREATE INDEX item_run ON item (run) WHERE run IS NOT NULL;"
    "CREATE INDEX item_cause ON item (cause) WHERE cause IS NOT NULL;"
    "CREATE INDEX item_failed ON item (last) WHERE status BETWEEN 1 AND 8;"

    "CREATE TABLE cursor (job TEXT NOT NULL, life INTEGER NOT NULL, version INTEGER NOT NULL,"
    " trigger INTEGER NOT NULL, target BLOB NOT NULL, signer BLOB NOT NULL, decided INTEGER NOT NULL,"
    " epoch INTEGER NOT NULL, epoch_node BLOB NOT NULL, ledger INTEGER NOT NULL, position INTEGER NOT NULL,"
    " PRIMARY KEY (job, life, version, trigger, target, signer, decided)) WITHOUT ROWID;"

    "CREATE TABLE segment (ledger INTEGER NOT NULL, position INTEGER NOT NULL, run BLOB NOT NULL,"
    " number INTEGER NOT NULL, PRIMARY KEY (ledger, position)) WITHOUT ROWID;"
    "CREATE INDEX segment_run ON segment (run, number);"

    "CREATE TABLE story (row INTEGER PRIMARY KEY, stamp INTEGER NOT NULL, job TEXT NOT NULL, occurrence BLOB,"
    " node BLOB NOT NULL, what TEXT NOT NULL);"
    "CREATE INDEX story_job ON story (job, stamp);"
    "CREATE INDEX story_stamp ON story (stamp);",

    "CREATE INDEX item_range ON item (last) WHERE count > 1;",

    "CREATE TABLE torn (id BLOB PRIMARY KEY) WITHOUT ROWID;"
    // Each claim is held against all long stretches that end after it, and a member can sign a thousand.
    "DROP INDEX item_long;"
    "CREATE INDEX item_long ON item (job, last, first, life, version, trigger, target, cause, kind) WHERE "
    "last - first > 60000;",

    // Ids are hashes: by them alone, each of thousands of new records would dirty a page of its own.
    "CREATE TABLE stamped (row INTEGER PRIMARY KEY, id BLOB NOT NULL, kind INTEGER NOT NULL,"
    " number INTEGER NOT NULL, stamp INTEGER NOT NULL, envelope BLOB NOT NULL, UNIQUE (stamp, id));"
    "INSERT INTO stamped SELECT row, id, kind, number, 0, envelope FROM record;"
    "DROP TABLE record;"
    "ALTER TABLE stamped RENAME TO record;"
    "CREATE INDEX record_order ON record (kind, number);",
};

size_t schema_version(void)
{
    return COUNT_OF(steps);
}

static int take_step(struct database *database, int version)
{
    char pragma[64];
    snprintf(pragma, sizeof pragma, "PRAGMA user_version = %d", version + 1);
    int outcome = database_begin(database);
    if (outcome)
        return outcome;
    outcome = database_execute(database, steps[version]);
    if (!outcome)
        outcome = database_execute(database, pragma);
    return database_end(database, outcome);
}

int schema_migrate(struct database *database)
{
    int64_t version = 0;
    int outcome = database_number(database, "PRAGMA user_version", NULL, &version);
    if (outcome)
        return outcome;
    if (version < 0 || version > (int)COUNT_OF(steps))
        return STORE_NEWER;
    for (; version < (int)COUNT_OF(steps) && !outcome; version++)
        outcome = take_step(database, (int)version);
    return outcome;
}
