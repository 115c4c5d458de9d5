#include "node/io/store/schema.h"

#include <stdio.h>

#include "node/io/store/database.h"
#include "node/ledger/history_end.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"

static_assert(ENVELOPE_RUN_REQUEST == 35 && ENVELOPE_CLAIM == 64 && ENVELOPE_RESULT == 66 &&
                  ENVELOPE_SKIP == 67 && ENVELOPE_CURSOR == 68 && ENVELOPE_EVENT == 80,
              "schema.h and the index ledger_cursor hard-code these kinds");
static_assert(LEDGER_OPEN == 0 && LEDGER_SKIPPED == 4 && LEDGER_LOST == 5 && LEDGER_CANCELLED == 6 &&
                  LEDGER_OK == 9,
              "schema.h and the index item_failed hard-code these statuses");
static_assert(HISTORY_NOT_COPIED == 4, "the view history_end hard-codes this value");

enum { FIRST_VERSION = 12 }; // that of katydid 1.0.0

#define LEDGER_KEY SCHEMA_INDEX_KEY("row", "id")
#define RUN_KEY    SCHEMA_INDEX_KEY("ledger", "run")

static const char TABLES[] =
    "CREATE TABLE meta (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;"

    "CREATE TABLE state (salt BLOB, dropped INTEGER NOT NULL, dropped_at INTEGER NOT NULL);"
    "INSERT INTO state VALUES (NULL, 0, 0);"

    // The unique index starts with the stamp. Ids are hashes, so with an index on ids alone each new record
    // would dirty a different page.
    "CREATE TABLE record (row INTEGER PRIMARY KEY, id BLOB NOT NULL, kind INTEGER NOT NULL,"
    " number INTEGER NOT NULL, stamp INTEGER NOT NULL, envelope BLOB NOT NULL, UNIQUE (stamp, id));"
    "CREATE INDEX record_order ON record (kind, number);"

    "CREATE TABLE ledger (row INTEGER PRIMARY KEY, id BLOB NOT NULL, kind INTEGER NOT NULL,"
    " envelope BLOB NOT NULL);"
    "CREATE INDEX ledger_id ON ledger (" LEDGER_KEY ");"
    "CREATE INDEX ledger_cursor ON ledger (kind) WHERE kind = 68;"

    // `first` and `last` are the due times covered. For manual and event-triggered runs, both are the time of
    // the occurrence's first item. Target x'' means any node; a NULL cause means a scheduled run.
    "CREATE TABLE item (ledger INTEGER NOT NULL, position INTEGER NOT NULL, kind INTEGER NOT NULL,"
    " job TEXT NOT NULL, incarnation INTEGER NOT NULL, version INTEGER NOT NULL, trigger INTEGER NOT NULL,"
    " target BLOB NOT NULL, cause BLOB, first INTEGER NOT NULL, last INTEGER NOT NULL,"
    " count INTEGER NOT NULL, step INTEGER NOT NULL, run BLOB, status INTEGER NOT NULL, at INTEGER NOT NULL,"
    " PRIMARY KEY (ledger, position)) WITHOUT ROWID;"
    "CREATE INDEX item_job ON item (job, last);"
    "CREATE INDEX item_last ON item (last);"
    "CREATE INDEX item_run ON item (" RUN_KEY ") WHERE run IS NOT NULL;"
    "CREATE INDEX item_cause ON item (cause) WHERE cause IS NOT NULL;"
    "CREATE INDEX item_failed ON item (last) WHERE status BETWEEN 1 AND 8;"
    "CREATE INDEX item_range ON item (last) WHERE count > 1;"
    // A covering index for items that span many due times. It must be fast, because each claim is compared
    // with all such items that end after it, and a malicious node can sign thousands of them.
    "CREATE INDEX item_long ON item (job, last, first, incarnation, version, trigger, target, cause, kind)"
    " WHERE last - first > 60000;"

    "CREATE TABLE incomplete (id BLOB PRIMARY KEY) WITHOUT ROWID;"

    // For each job, the newest due time that pruning has deleted, and the enum history_limit that applied.
    "CREATE TABLE pruned (job TEXT PRIMARY KEY, last INTEGER NOT NULL, cause INTEGER NOT NULL) WITHOUT ROWID;"
    // For each job, the newest due time that a peer left out when it copied the history to this node. The
    // entry has no effect once another peer has sent that due time, or pruning has passed it.
    "CREATE TABLE omitted (job TEXT PRIMARY KEY, last INTEGER NOT NULL) WITHOUT ROWID;"
    "CREATE VIEW history_end AS SELECT job, last, cause FROM pruned UNION ALL SELECT job, last, 4 FROM "
    "omitted o"
    " WHERE NOT EXISTS (SELECT 1 FROM item WHERE job = o.job AND last = o.last);"

    "CREATE TABLE cursor (job TEXT NOT NULL, incarnation INTEGER NOT NULL, version INTEGER NOT NULL,"
    " trigger INTEGER NOT NULL, target BLOB NOT NULL, signer BLOB NOT NULL, decided INTEGER NOT NULL,"
    " epoch INTEGER NOT NULL, epoch_node BLOB NOT NULL, ledger INTEGER NOT NULL, position INTEGER NOT NULL,"
    " PRIMARY KEY (job, incarnation, version, trigger, target, signer, decided)) WITHOUT ROWID;"

    "CREATE TABLE segment (ledger INTEGER NOT NULL, position INTEGER NOT NULL, run BLOB NOT NULL,"
    " number INTEGER NOT NULL, PRIMARY KEY (ledger, position)) WITHOUT ROWID;"
    "CREATE INDEX segment_run ON segment (" RUN_KEY ", number);"

    "CREATE TABLE event_log (row INTEGER PRIMARY KEY, stamp INTEGER NOT NULL, job TEXT NOT NULL,"
    " occurrence BLOB, node BLOB NOT NULL, reason TEXT NOT NULL);"
    "CREATE INDEX event_log_job ON event_log (job, stamp);"
    "CREATE INDEX event_log_stamp ON event_log (stamp);";

// Step i leads to version FIRST_VERSION + i. Append only: a released step never changes.
static const char *const STEPS[] = {
    TABLES,
    // From here on pages have checksums (repair.h converts the file), and the redo log has no salt.
    ("ALTER TABLE state ADD commits INTEGER NOT NULL DEFAULT 0;"
     "ALTER TABLE state ADD redo_bytes INTEGER NOT NULL DEFAULT 0;"
     "ALTER TABLE state ADD repaired_at INTEGER NOT NULL DEFAULT 0;"
     "ALTER TABLE state ADD lost_at INTEGER NOT NULL DEFAULT 0;"
     "ALTER TABLE state ADD lost_jobs TEXT;" SCHEMA_MARK_UNPINNED),
    // For each job with waiting work, the time from which that work depends on its history (prune_storage.h).
    "CREATE TABLE hold (job TEXT PRIMARY KEY, since INTEGER NOT NULL) WITHOUT ROWID;",
    ("CREATE TABLE backlog (job TEXT NOT NULL, lane INTEGER NOT NULL, stamp INTEGER NOT NULL, cause BLOB NOT "
     "NULL,"
     " version INTEGER NOT NULL, trigger INTEGER NOT NULL, target BLOB NOT NULL, until INTEGER NOT NULL,"
     " encoded BLOB NOT NULL, UNIQUE (job, lane, stamp, cause));"
     "CREATE INDEX backlog_cause ON backlog (cause);"
     "CREATE INDEX backlog_stamp ON backlog (job, stamp);"),
    // What filters need to know of an item (run_seek.h). Older items have NULL, and may match any filter.
    ("ALTER TABLE item ADD node INTEGER; ALTER TABLE item ADD root INTEGER;"
     "ALTER TABLE item ADD late INTEGER; ALTER TABLE item ADD output INTEGER;"),
    ("CREATE TABLE tombstone (job TEXT NOT NULL, time INTEGER NOT NULL, cause BLOB NOT NULL,"
     " incarnation INTEGER NOT NULL, signer BLOB NOT NULL, PRIMARY KEY (job, time, cause, incarnation))"
     " WITHOUT ROWID;"
     // The ids of the job's records that unfinished downstream runs need
     "ALTER TABLE hold ADD records BLOB;"
     "ALTER TABLE hold ADD holds_all INTEGER NOT NULL DEFAULT 0;"),
    // The segment's struct ledger_cut; `cut_until` is NULL if it has none.
    ("ALTER TABLE segment ADD cut_from INTEGER; ALTER TABLE segment ADD cut_until INTEGER;"
     "CREATE INDEX segment_cut ON segment (run, cut_until) WHERE cut_until IS NOT NULL;"),
    // Finds one node's task among the thousands of a run (SERIES_SELECT).
    "CREATE INDEX item_task ON item (job, target, last) WHERE +target >= x'0000000000000001';",
    ("CREATE TABLE delivery (job TEXT NOT NULL, incarnation INTEGER NOT NULL, source INTEGER NOT NULL,"
     " series INTEGER NOT NULL, first INTEGER NOT NULL, until INTEGER NOT NULL, stamp INTEGER NOT NULL,"
     " cause BLOB NOT NULL, payload BLOB, is_done INTEGER NOT NULL, encoded BLOB NOT NULL,"
     " UNIQUE (job, incarnation, source, series, first));"
     "CREATE INDEX delivery_lane ON delivery (job, incarnation, source, is_done, stamp, cause);"
     "CREATE INDEX delivery_cause ON delivery (cause);"
     "CREATE INDEX delivery_payload ON delivery (payload) WHERE payload IS NOT NULL;"
     "CREATE TABLE settled (job TEXT NOT NULL, incarnation INTEGER NOT NULL, source INTEGER NOT NULL,"
     " series INTEGER NOT NULL, first INTEGER NOT NULL, until INTEGER NOT NULL,"
     " PRIMARY KEY (job, incarnation, source, series, first)) WITHOUT ROWID;"
     // `id` is a prefix of the hash, which also covers the job.
     "CREATE TABLE delivery_id (job TEXT NOT NULL, at INTEGER NOT NULL, id BLOB NOT NULL,"
     " cause BLOB NOT NULL);"
     "CREATE INDEX delivery_id_id ON delivery_id (id);"
     "CREATE INDEX delivery_id_at ON delivery_id (job, at);"),

    // The content store (chunk_table.h). `has_failed` counts only in the row whose hash is that of the
    // content.
    ("CREATE TABLE chunk (row INTEGER PRIMARY KEY, hash BLOB NOT NULL, job TEXT NOT NULL,"
     " content BLOB NOT NULL, pack INTEGER NOT NULL, start INTEGER NOT NULL, size INTEGER NOT NULL,"
     " has_failed INTEGER NOT NULL, data BLOB NOT NULL, copy INTEGER NOT NULL,"
     " UNIQUE (hash, copy, job, content));"
     "CREATE INDEX chunk_copy ON chunk (copy);"
     "CREATE INDEX chunk_pack ON chunk (pack, start, size);"
     "CREATE TABLE loose_pack (pack INTEGER PRIMARY KEY);"
     "CREATE TRIGGER chunk_gone AFTER DELETE ON chunk BEGIN"
     " INSERT OR IGNORE INTO loose_pack VALUES (old.pack); END;"),
    // Attached and collected files (content_table.h). A new row counts from its first update.
    ("ALTER TABLE item ADD files BLOB;"
     "CREATE INDEX item_files ON item (files, job) WHERE files IS NOT NULL;"
     "CREATE TABLE content (row INTEGER PRIMARY KEY, hash BLOB, size INTEGER, owner BLOB, account BLOB,"
     " state INTEGER DEFAULT 0, need INTEGER DEFAULT 0, cost INTEGER DEFAULT 0, used INTEGER, chunks "
     "INTEGER);"
     "CREATE INDEX content_owned ON content (hash) WHERE owner IS NOT NULL;"
     "CREATE INDEX content_open ON content (state, hash) WHERE state < 2;"
     "CREATE INDEX content_cached ON content (used) WHERE need = 0 AND state > 0;"
     "CREATE INDEX content_collected ON content (account, used) WHERE need = 1;"
     "CREATE TABLE content_use (row INTEGER PRIMARY KEY, job TEXT, hash BLOB, size INTEGER, copy INTEGER,"
     " is_complete INTEGER DEFAULT 0, is_pinned INTEGER DEFAULT 0, executor BLOB, dropped INTEGER,"
     " UNIQUE (job, hash));"
     "CREATE INDEX use_copy ON content_use (copy);"
     "CREATE INDEX use_pinned ON content_use (job) WHERE is_pinned;"
     "CREATE INDEX use_missing ON content_use (job) WHERE NOT is_complete AND dropped IS NULL;"
     "CREATE INDEX use_dropped ON content_use (dropped) WHERE dropped IS NOT NULL;"
     "CREATE TABLE content_share (account BLOB PRIMARY KEY, held INTEGER, needed INTEGER) WITHOUT ROWID;"
     "CREATE TRIGGER result_gone AFTER DELETE ON item WHEN old.files IS NOT NULL BEGIN"
     " UPDATE content_use SET executor = NULL WHERE job = old.job AND hash = old.files"
     " AND NOT EXISTS (SELECT 1 FROM item WHERE files = old.files AND job = old.job); END;"
     "CREATE TRIGGER use_changed AFTER UPDATE ON content_use BEGIN"
     " UPDATE content SET (need, used) = (SELECT n, iif(need = 1 AND n = 0, 0, used) FROM (SELECT"
     " ifnull(max(iif(is_pinned, 2, executor IS NOT NULL)), 0) AS n FROM content_use"
     " WHERE copy = content.row)) WHERE row IN (old.copy, new.copy);"
     " DELETE FROM content_use WHERE row = new.row AND copy IS NULL AND executor IS NULL AND NOT is_pinned;"
     " END;"
     "CREATE TRIGGER content_changed AFTER UPDATE OF need, cost, account ON content BEGIN"
     " INSERT INTO content_share VALUES (old.account, -old.cost, iif(old.need, -old.cost, 0)),"
     " (new.account, new.cost, iif(new.need, new.cost, 0)) ON CONFLICT (account)"
     " DO UPDATE SET held = held + excluded.held, needed = needed + excluded.needed;"
     " DELETE FROM content_share WHERE account IN (old.account, new.account) AND held = 0; END;"),
    // The audit log (audit_table.h). An entry costs about 200 bytes more than its record.
    ("CREATE TABLE audit (row INTEGER PRIMARY KEY, key BLOB UNIQUE, subject TEXT, share BLOB, role INTEGER, "
     "arrived INTEGER, envelope BLOB);"
     "CREATE INDEX audit_subject ON audit (subject, key);"
     "CREATE INDEX audit_oldest ON audit (share, key);"
     "CREATE TABLE audit_share (share BLOB PRIMARY KEY, size INTEGER) WITHOUT ROWID;"
     "CREATE TABLE audit_gap (share BLOB PRIMARY KEY, key BLOB) WITHOUT ROWID;"
     "CREATE TRIGGER audit_added AFTER INSERT ON audit BEGIN"
     " INSERT INTO audit_share VALUES (new.share, length(new.envelope) + 200)"
     " ON CONFLICT (share) DO UPDATE SET size = size + excluded.size; END;"
     "CREATE TRIGGER audit_gone AFTER DELETE ON audit BEGIN"
     " UPDATE audit_share SET size = size - length(old.envelope) - 200 WHERE share = old.share; END;"),
    // Serves EFFECT_QUERY_ENDED. The key omits the job, so that new results share the last page.
    "CREATE INDEX item_ended ON item (at) WHERE status > 0 AND +target = x'';",
    // A row of `delivery_id` can hold the hash of what a sender has signed. That stays valid, and never
    // expires.
    ("ALTER TABLE delivery_id ADD is_signature INTEGER NOT NULL DEFAULT 0;"
     "DROP INDEX delivery_id_at;"
     "CREATE INDEX delivery_id_at ON delivery_id (job, is_signature, at);"
     // The audit log is listed by arrival. Copies had none, and get the time in their key.
     "UPDATE audit SET arrived = 1 + (SELECT sum(instr('123456789ABCDEF', substr(hex(key), column1, 1)) << "
     "(48 - 4 * column1)) FROM (VALUES (1), (2), (3), (4), (5), (6), (7), (8), (9), (10), (11), (12))) WHERE "
     "arrived = 0;"
     "DROP INDEX audit_oldest;"
     "CREATE INDEX audit_oldest ON audit (share, arrived);"
     "CREATE INDEX audit_arrived ON audit (arrived, key);"
     // Thousands of jobs can share one cause.
     "DROP INDEX backlog_cause;"
     "CREATE INDEX backlog_cause ON backlog (cause, job);"
     // Unix time in ms; only for entries of the authority log, which the audit log does not copy.
     "ALTER TABLE record ADD COLUMN arrived INTEGER;"),
    // For the items of a further round, the run that they count for. They are filed under its time.
    ("ALTER TABLE item ADD run_version INTEGER;"
     "ALTER TABLE item ADD run_trigger INTEGER;"
     "ALTER TABLE item ADD run_cause BLOB;"
     "CREATE INDEX item_round ON item (run_cause, job, last) WHERE run_trigger IS NOT NULL;"),
    // `root` becomes the tag of the chain run (ledger/chain_key.h). Tags are times, so new items share the
    // last page.
    ("ALTER TABLE item ADD is_unreached INTEGER NOT NULL DEFAULT 0;"
     // Earlier failures must not start a clean-up now.
     "INSERT OR REPLACE INTO meta SELECT 'unchained', CAST(at AS BLOB) FROM item WHERE status > 0 AND at < "
     "1000 * strftime('%s') + 1000 ORDER BY at DESC LIMIT 1;"
     "CREATE INDEX item_unreached ON item (root, job) WHERE is_unreached;"
     "CREATE INDEX item_chain ON item (root) WHERE " SCHEMA_IS_OF_CHAIN ";"),
    // The lists of a result, which are kept like its collected files.
    ("ALTER TABLE item ADD lists BLOB;"
     "CREATE INDEX item_lists ON item (lists, job) WHERE lists IS NOT NULL;"
     "CREATE TRIGGER lists_gone AFTER DELETE ON item WHEN old.lists IS NOT NULL BEGIN"
     " UPDATE content_use SET executor = NULL WHERE job = old.job AND hash = old.lists"
     " AND NOT EXISTS (SELECT 1 FROM item WHERE lists = old.lists AND job = old.job); END;"),
    // See bulk_output.h.
    ("CREATE TRIGGER output_gone AFTER DELETE ON ledger WHEN old.kind = 69 BEGIN"
     " DELETE FROM chunk WHERE copy = -old.row; END;"),
    // Numbered tasks, and runs with a cause, are also found without reading thousands of others
    // (SERIES_FIND).
    ("DROP INDEX item_task; CREATE INDEX item_task ON item (job, target, last) WHERE +target >= x'00';"
     "DROP INDEX item_cause; CREATE INDEX item_cause ON item (cause, job, target, last) WHERE cause IS NOT "
     "NULL;"),
    // What members of `agent --group` have added to a copy (content_table_admit()), and whether a fetch has
    // reserved it.
    ("ALTER TABLE content ADD guest_bytes INTEGER DEFAULT 0;"),
    ("ALTER TABLE content ADD is_fetched INTEGER DEFAULT 0;"),
    // Whether the time of arrival is only another peer's word.
    ("ALTER TABLE audit ADD is_reported INTEGER DEFAULT 0;"),
    // `history` looks up the predecessor of each edit that it lists.
    ("CREATE INDEX audit_subject_arrived ON audit (subject, arrived, key);"),
    // Whether a version of the job has had the content as its attachment.
    ("ALTER TABLE content_use ADD was_pinned INTEGER DEFAULT 0; UPDATE content_use SET was_pinned = 1 WHERE "
     "is_pinned OR executor IS NULL;"),
};

size_t schema_version(void)
{
    return FIRST_VERSION + COUNT_OF(STEPS) - 1;
}

bool schema_can_migrate(int64_t version)
{
    return version >= FIRST_VERSION && version <= (int64_t)schema_version();
}

static int step_to(struct database *database, int64_t version)
{
    char pragma[64];
    snprintf(pragma, sizeof pragma, "PRAGMA user_version = %d", (int)version);
    int outcome = database_begin(database);
    if (!outcome)
        outcome = database_execute(database, STEPS[version - FIRST_VERSION]);
    return database_end(database, outcome ? outcome : database_execute(database, pragma));
}

static int read_version(struct database *database, int64_t *ret_version)
{
    // Without checksums the header may be damaged, but the tables show whether the file is still that
    // of 1.0.0
    static const char first[] = "SELECT ?1 WHERE (SELECT group_concat(name) FROM pragma_table_info('state')) "
                                "= 'salt,dropped,dropped_at'";
    const int outcome = database_number(database, "PRAGMA user_version", NULL, ret_version);
    const bool is_one_bit_off = __builtin_popcount((uint32_t)*ret_version ^ FIRST_VERSION) == 1;
    if (outcome || !is_one_bit_off || database_has_checksums(database))
        return outcome;
    return database_number(database, first, SQL_VALUES(SQL_NUMBER(FIRST_VERSION)), ret_version);
}

int schema_migrate(struct database *database, int64_t target)
{
    int64_t version = 0;
    int outcome = read_version(database, &version);
    if (!schema_can_migrate(target) || (version && !schema_can_migrate(version)))
        return STORE_OTHER_VERSION;
    for (int64_t next = version ? version + 1 : FIRST_VERSION; !outcome && next <= target; next++)
        outcome = step_to(database, next);
    return outcome;
}
