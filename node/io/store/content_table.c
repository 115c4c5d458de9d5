#include "node/io/store/content_table.h"

#include <stdio.h>

#include "node/io/store/chunk_table.h"
#include "node/io/store/pack_files.h"
#include "node/io/store/schema.h"
#include "node/os/disk_budget.h"

static_assert(EFFECT_CONTENT_RESERVED == 1 && EFFECT_CONTENT_COMPLETE == 2, "the SQL hard-codes these");

// Tests and changes of a row of `content`. As in schema.h, they repeat the literals of the partial indexes.
#define IS_RESERVED  " state = 1 "
#define IS_COMPLETE  " state = 2 "
#define IS_UNNEEDED  " need = 0 "
#define IS_CACHED    " need = 0 AND state > 0 "
#define IS_COLLECTED " need = 1 "
#define IS_GUESTS    " length(account) = 4 "
#define SET_ABSENT   " state = 0, cost = 0, owner = NULL "
#define SET_RESERVED " state = max(state, 1) " // unless it is complete
#define SET_COMPLETE " state = 2 "
#define SET_UNNEEDED " need = 0 "

// The time since a copy was used. The time of a clock that ran ahead counts as old too.
#define AGE_MS " abs(?6 - used) "
// An upload has 10 s to be named by a definition or result.
#define IS_PAST_GRACE AGE_MS "> 10000 "
// A use is noted once a second for an upload, and otherwise once an hour.
#define IS_USE_STALE AGE_MS "> iif(owner IS NULL, 1000, 3600000) "

// A guest keeps only its own copies in use.
#define IS_IN_USE " (instr(?7, hash) OR" IS_GUESTS "AND instr(?11, hash)) "
#define IS_IDLE   IS_CACHED "AND NOT" IS_IN_USE "AND (owner IS NOT NULL OR" IS_RESERVED "OR" IS_PAST_GRACE ") "

// ?1 job, ?2 hash, ?3 size, ?4 owner, ?5 account, ?6 time, ?7 hashes in use, ?8 copy, ?9 cost, ?10 other
// hash, ?11 the same with those that guests use
#define VALUES_OF(write, copy)                                                                               \
    SQL_VALUES(SQL_TEXT((write)->job), SQL_ID((write)->content), SQL_NUMBER((write)->size_bytes),            \
               node_id_is_zero(&(write)->signer) ? SQL_NULL : SQL_ID((write)->signer),                       \
               (write)->guest ? SQL_BYTES(bytes_of(&(write)->guest, 4)) : SQL_NODE((write)->account),        \
               SQL_NUMBER((write)->after_ms),                                                                \
               SQL_BYTES(bytes_of((write)->value.data, (write)->value.size - (write)->guests_use_size)),     \
               SQL_NUMBER(copy), SQL_NUMBER(cost_of(write)), SQL_ID((write)->record),                        \
               SQL_BYTES((write)->value))
#define THIS_USE  " job = ?1 AND hash = ?2 "
#define THIS_COPY " (SELECT copy FROM content_use WHERE" THIS_USE ") "
#define ADD_USE   "INSERT OR IGNORE INTO content_use (job, hash, size) SELECT ?1, ?2, ?3 WHERE ?3"
#define SET_OWNER                                                                                            \
    "UPDATE content SET owner = ?4, account = ?5 WHERE row =" THIS_COPY                                      \
    "AND ?4 IS NOT NULL AND size = ?3 AND (owner IS NOT ?4 OR account <> ?5)"
// What guests may add to a copy of `size` bytes. An upload that is repeated with changed files needs more
// than one.
#define GUEST_BYTES_MAX(size) " (2 * " size " + 4096) "
#define RUN_ALL(database, values, ...)                                                                       \
    database_run_all(database, (const char *const[]){__VA_ARGS__, NULL}, values)

static int64_t cost_of(const struct effect_write *write)
{
    return (int64_t)MIN_OF(write->size_bytes, CONTENT_SIZE_MAX) + CONTENT_TABLE_ROW_BYTES;
}

// --- making space ---

// Collected files with a `dropped_ms` are reported, and are not fetched again.
static int drop(struct database *database, int64_t copy, int64_t dropped_ms)
{
    database->files.has_garbage = true;
    return RUN_ALL(
        database, SQL_VALUES(SQL_NUMBER(copy), SQL_NUMBER(dropped_ms)),
        "UPDATE content_use SET copy = NULL, is_complete = 0, dropped = nullif(?2, 0) WHERE copy = ?1",
        "UPDATE content SET" SET_ABSENT "WHERE row = ?1");
}

// Walks the (row, cost) of `sql` until `*bytes` are covered, and subtracts the costs. Drops the copies unless
// it `is_trial`.
static int displace(struct database *database, const char *sql, const struct effect_write *write,
                    bool is_trial, int64_t *bytes)
{
    int outcome = 0;
    sqlite3_stmt *row = database_prepare(database, sql, VALUES_OF(write, 0));
    while (!outcome && *bytes > 0 && database_next(database, row, &outcome)) {
        *bytes -= sqlite3_column_int64(row, 1);
        if (!is_trial)
            outcome = drop(database, sqlite3_column_int64(row, 0), write->after_ms);
    }
    sqlite3_reset(row);
    return outcome;
}

struct shortage { // in bytes; 0 or less if there is none
    int64_t budget, share, disk;
};

// The disk must hold the content twice, because it is unpacked too. It must also hold the transfers in
// progress, and the database once more, or the history would be cut (commit_batches.c).
static int measure(struct database *database, const struct effect_write *write, struct shortage *ret)
{
    static const char sql[] = "SELECT total(held), total(needed << (account = ?5)), (SELECT total(cost) FROM "
                              "content WHERE" CONTENT_TABLE_IS_INCOMPLETE "AND" IS_IN_USE
                              "), total((held - needed) * (account = ?5)) FROM content_share";
    static const char in_use[] =
        "SELECT total(cost) FROM content WHERE" IS_CACHED "AND account = ?5 AND" IS_IN_USE;
    const struct database_files *files = &database->files;
    const int64_t cost = cost_of(write),
                  limit = files->budget_bytes ? (int64_t)files->budget_bytes : INT64_MAX;
    const int64_t free_bytes =
        database->packs ? (int64_t)disk_budget_free_bytes(database->packs->directory) : INT64_MAX;
    int64_t pages = 0, cached_bytes = 0, in_use_bytes = 0;
    int outcome = database_number(database, "PRAGMA page_count", NULL, &pages);
    sqlite3_stmt *row = database_prepare(database, sql, VALUES_OF(write, 0));
    while (!outcome && database_next(database, row, &outcome)) {
        cached_bytes = sqlite3_column_int64(row, 3);
        *ret = (struct shortage){
            .budget = sqlite3_column_int64(row, 0) + cost - limit,
            .share = node_id_is_zero(&write->account) ? 0 : (sqlite3_column_int64(row, 1) - limit) / 2 + cost,
            .disk = sqlite3_column_int64(row, 2) + 2 * cost + pages * DATABASE_PAGE_SIZE +
                    (int64_t)files->spared_bytes - free_bytes};
    }
    // Cached copies that the account keeps in use cannot be displaced either. Finding them takes a scan.
    if (!outcome && !node_id_is_zero(&write->account) && ret->share + cached_bytes > 0)
        outcome = database_number(database, in_use, VALUES_OF(write, 0), &in_use_bytes);
    ret->share += in_use_bytes;
    return outcome;
}

static const char OWN_COLLECTED[] =
    "SELECT row, cost FROM content WHERE" IS_COLLECTED "AND account = ?5 AND length(?5) > 4 "
    "AND NOT instr(?7, hash) ORDER BY used";

#define HELD_BY(account) " ifnull((SELECT held FROM content_share s WHERE s.account = " account "), 0) "
static const char UNSIGNED[] =
    "SELECT row, cost FROM content WHERE" IS_GUESTS "AND (" IS_RESERVED "OR" IS_CACHED ") AND NOT (" IS_IDLE
    ") AND NOT instr(?7, hash) AND (length(?5) <> 4 OR" HELD_BY("content.account") ">" HELD_BY(
        "?5") "+ ?9) "
              "ORDER BY" HELD_BY("content.account") "DESC, cost DESC";

// Drops nothing unless that is enough. How much of the disk it frees is known only afterwards, so the
// reservation is then deferred.
static int make_space(struct database *database, const struct effect_write *write, bool *ret_fits)
{
    static const char cached[] = "SELECT row, cost FROM content WHERE" IS_IDLE "ORDER BY used";
    struct database_files *files = &database->files;
    struct shortage lack = {0};
    int outcome = measure(database, write, &lack);
    bool is_possible = lack.disk <= 0 || !files->has_garbage;
    for (int pass = 0; pass < 2 && is_possible && !outcome; pass++) {
        const int64_t share = MAX_OF(lack.share, INT64_C(0));
        int64_t bytes = MAX_OF(lack.budget, lack.disk) - share;
        outcome = displace(database, cached, write, pass == 0, &bytes);
        if (!outcome && bytes > 0)
            outcome = displace(database, UNSIGNED, write, pass == 0, &bytes);
        bytes = MAX_OF(bytes, INT64_C(0)) + share;
        outcome = outcome ? outcome : displace(database, OWN_COLLECTED, write, pass == 0, &bytes);
        is_possible = bytes <= 0;
    }
    files->has_deferred = files->has_garbage && (files->has_deferred || lack.disk > 0);
    *ret_fits = is_possible && lack.disk <= 0;
    return outcome;
}

// An upload precedes the definition that says whose it is. Drops it if it does not fit into that key's share.
static int charge_upload(struct database *database, const struct effect_write *write)
{
    static const char find[] = "SELECT row FROM content WHERE row =" THIS_COPY
                               "AND owner IS NULL AND" IS_UNNEEDED "AND ?4 IS NOT NULL AND account <> ?5";
    struct shortage lack = {0};
    int64_t copy = 0;
    int outcome = database_number(database, find, VALUES_OF(write, 0), &copy);
    if (outcome || !copy)
        return outcome;
    outcome = measure(database, write, &lack);
    int64_t bytes = lack.share;
    outcome = outcome ? outcome : displace(database, OWN_COLLECTED, write, true, &bytes);
    if (outcome)
        return outcome;
    return bytes > 0 ? drop(database, copy, 0) : displace(database, OWN_COLLECTED, write, false, &lack.share);
}

// ?3 is the age.
static const char EXPIRED[] = "SELECT row, 1 FROM content WHERE" IS_CACHED "AND" AGE_MS "> ?3";

static struct effect_write expiry_at(const struct database *database, int64_t wall_ms)
{
    const bool is_full =
        database->packs && disk_budget_free_bytes(database->packs->directory) < database->files.spared_bytes;
    return (struct effect_write){
        .job = "", .size_bytes = is_full ? 60 * 1000 : CONTENT_TABLE_CACHE_MS, .after_ms = wall_ms};
}

int content_table_review(struct database *database, int64_t wall_ms)
{
    const struct effect_write expiry = expiry_at(database, wall_ms);
    int64_t count = 1;
    const int outcome = displace(database, EXPIRED, &expiry, true, &count);
    database->files.has_garbage |= !count;
    return outcome;
}

int content_table_expire(struct database *database, int64_t wall_ms)
{
    const struct effect_write expiry = expiry_at(database, wall_ms);
    return displace(database, EXPIRED, &expiry, false, &(int64_t){BOUND(64, 1)});
}

// --- writes ---

// The unsigned upload with the former hash. A guest has only its own.
#define IS_DRAFT                                                                                             \
    CONTENT_TABLE_IS_INCOMPLETE "AND" IS_RESERVED "AND hash = ?10 AND owner IS NULL AND" IS_UNNEEDED         \
                                "AND (length(?5) <> 4 OR account = ?5) "

// Gives an unfinished upload its new name and size, if that fits. Sets `*ret_copy` only then.
static int rename_upload(struct database *database, const struct effect_write *write, int64_t *ret_copy)
{
    static const char find[] =
        "SELECT row FROM content WHERE" IS_DRAFT "AND guest_bytes <=" GUEST_BYTES_MAX("?3");
    // A fetch under each earlier name can have added chunks too.
    static const char recount[] = "UPDATE content SET guest_bytes = max(guest_bytes, (SELECT "
                                  "ifnull(sum(max(size, length(data))), 0) FROM chunk "
                                  "WHERE copy = content.row)) WHERE" IS_DRAFT "AND" IS_GUESTS;
    struct effect_write growth = *write;
    int64_t copy = 0, size = 0;
    int outcome = database_run(database, recount, VALUES_OF(write, 0));
    outcome = outcome ? outcome : database_number(database, find, VALUES_OF(write, 0), &copy);
    outcome = outcome ? outcome
                      : database_number(database, "SELECT size FROM content WHERE row = ?1",
                                        SQL_VALUES(SQL_NUMBER(copy)), &size);
    growth.size_bytes -= MIN_OF(growth.size_bytes, (uint64_t)size);
    bool fits = !growth.size_bytes;
    if (!outcome && copy && !fits)
        outcome = make_space(database, &growth, &fits);
    if (outcome || !copy || !fits)
        return outcome;
    *ret_copy = copy;
    return RUN_ALL(database, VALUES_OF(write, copy), "UPDATE content_use SET copy = NULL WHERE copy = ?8",
                   "UPDATE content SET hash = ?2, size = ?3, cost = ?9, is_fetched = 0 WHERE row = ?8");
}

#define LINK                                                                                                 \
    "UPDATE content_use SET copy = ?8, size = ?3, dropped = NULL, "                                          \
    "is_complete = (SELECT" IS_COMPLETE "FROM content WHERE row = ?8) WHERE" THIS_USE                        \
    "AND copy IS NOT ?8 AND (NOT is_complete OR size <> ?3 AND NOT is_pinned AND "

// Content that is needed and complete causes no write, because each run reserves its files.
int content_table_reserve(struct database *database, const struct effect_write *write)
{
    static const char find[] = "SELECT row FROM content WHERE size = ?3 AND (row =" THIS_COPY
                               "OR hash = ?2 AND owner = ?4) ORDER BY state DESC, row =" THIS_COPY "DESC";
    // An upload shows that a complete copy of another size is not the content meant. A fetch may have a typo,
    // so it replaces only a guest's.
    static const char link_upload[] = LINK "1)";
    static const char link_fetch[] =
        LINK "length(?5) <> 4 AND (SELECT" IS_GUESTS "FROM content WHERE row = copy))";
    const char *link = write->is_upload ? link_upload : link_fetch;
    static const char charge[] = "UPDATE content SET" SET_RESERVED ", cost = ?9, used = ?6 WHERE row = ?8 "
                                 "AND (" CONTENT_TABLE_IS_ABSENT "OR" IS_UNNEEDED "AND" IS_USE_STALE ")";
    static const char adopt[] =
        "UPDATE content SET account = ?5 WHERE row = ?8 AND" IS_GUESTS "AND length(?5) <> 4";
    static const char fetch[] =
        "UPDATE content SET is_fetched = 1 WHERE row = ?8 AND" IS_RESERVED "AND NOT is_fetched";
    // The copy is doubted from here on, and not from the guest's first chunk: a fetch may be writing to the
    // copy that this one replaces, and the redo log has no counts.
    static const char doubt[] = "UPDATE content SET guest_bytes = 1 WHERE row = ?8 AND" IS_RESERVED
                                "AND NOT guest_bytes AND length(?5) = 4";
    static const char contradicts[] =
        "SELECT 1 FROM content_use u WHERE" THIS_USE
        "AND size <> ?3 AND (is_pinned OR executor IS NOT NULL OR "
        "EXISTS (SELECT 1 FROM content WHERE row = u.copy AND NOT" IS_GUESTS "))";
    int64_t copy = 0, is_refused = 0;
    bool fits = false;
    int outcome = write->guest ? database_number(database, contradicts, VALUES_OF(write, 0), &is_refused) : 0;
    if (outcome || is_refused) // or the node's own transfer would go to the guest's copy
        return outcome;
    outcome = charge_upload(database, write);
    outcome = outcome ? outcome : database_number(database, find, VALUES_OF(write, 0), &copy);
    if (!outcome && !copy)
        outcome = hash_is_zero(&write->record) ? make_space(database, write, &fits)
                                               : rename_upload(database, write, &copy);
    if (!outcome && fits) {
        outcome = database_run(database, "INSERT INTO content (hash, size, account) VALUES (?2, ?3, ?5)",
                               VALUES_OF(write, 0));
        copy = sqlite3_last_insert_rowid(database->connection);
    }
    if (outcome || !copy)
        return outcome;
    return RUN_ALL(database, VALUES_OF(write, copy), ADD_USE, link, charge, adopt, SET_OWNER, doubt,
                   write->is_upload ? NULL : fetch);
}

int content_table_complete(struct database *database, const struct effect_write *write)
{
    // Collected files are as old as their run, however late they were fetched, so all replicas drop the same
    // ones.
    static const char seal[] =
        "UPDATE content SET" SET_COMPLETE ", used = min(?6, ifnull((SELECT max(last) FROM item "
        "WHERE" IS_COLLECTED "AND files = content.hash AND job = ?1), ?6)), "
        "chunks = (SELECT count(*) FROM chunk WHERE copy = content.row) WHERE row =" THIS_COPY;
    // The fetch has checked the copy that it reserved. A guest's upload may have put another in its place.
    static const char find[] = "SELECT is_fetched FROM content WHERE size = ?3 AND row =" THIS_COPY;
    int64_t is_checked = 0;
    const int outcome = database_number(database, find, VALUES_OF(write, 0), &is_checked);
    if (outcome || !is_checked)
        return outcome;
    return RUN_ALL(database, VALUES_OF(write, 0), seal,
                   "UPDATE content_use SET is_complete = 1 WHERE copy =" THIS_COPY);
}

#define OTHER_PINS " content_use INDEXED BY use_pinned WHERE is_pinned AND job = ?1 AND hash NOT IN (?2, ?10)"

int content_table_pin(struct database *database, const struct effect_write *write)
{
    static const char age[] = "UPDATE content SET used = ?6 WHERE row IN (SELECT copy FROM" OTHER_PINS ")";
    static const char unpin[] =
        "UPDATE content_use SET is_pinned = 0 WHERE row IN (SELECT row FROM" OTHER_PINS ")";
    static const char pin[] =
        "UPDATE content_use SET is_pinned = 1, was_pinned = 1 WHERE" THIS_USE "AND NOT is_pinned";
    // Anyone can store a manifest as content of its own, which has the same hash.
    static const char resize[] =
        "UPDATE content_use SET size = ?3, copy = NULL, is_complete = 0 WHERE" THIS_USE
        "AND ?3 AND size <> ?3";
    int outcome = RUN_ALL(database, VALUES_OF(write, 0), age, unpin, resize);
    outcome = outcome ? outcome : charge_upload(database, write);
    return outcome ? outcome : RUN_ALL(database, VALUES_OF(write, 0), ADD_USE, pin, SET_OWNER);
}

int content_table_add_result(struct database *database, const char *job, const struct content_ref *files,
                             const struct node_id *executor, int64_t at_ms)
{
    static const char name[] = "UPDATE content_use SET executor = ?4, dropped = NULL WHERE" THIS_USE;
    static const char touch[] = "UPDATE content SET used = max(used, ?6) WHERE row =" THIS_COPY;
    const struct effect_write write = {.job = job,
                                       .content = files->hash,
                                       .size_bytes = files->size_bytes,
                                       .signer = *executor,
                                       .after_ms = at_ms};
    return RUN_ALL(database, VALUES_OF(&write, 0), ADD_USE, name, touch);
}

// Counts a new chunk of a guest. Each reservation lets a client write its size again, so only the store can
// bound the sum. Beyond it, a guest's own copy is dropped, so that a repeated upload starts afresh.
static int admit_guest(struct database *database, const struct effect_write *write, int64_t copy,
                       bool *ret_is_admitted)
{
    static const char count[] =
        "UPDATE content SET guest_bytes = guest_bytes + ?3 WHERE row = ?1 AND NOT EXISTS "
        "(SELECT 1 FROM chunk WHERE hash = ?2 AND copy = ?1)";
    static const char judge[] =
        "SELECT 1 + (account IS ?2) FROM content WHERE row = ?1 AND guest_bytes >" GUEST_BYTES_MAX("size");
    enum { FITS, EXCEEDS, EXCEEDS_OWN };
    const size_t cost_bytes = write->value.size + CONTENT_TABLE_CHUNK_BYTES;
    int64_t state = FITS;
    int outcome = database_run(database, count,
                               SQL_VALUES(SQL_NUMBER(copy), SQL_ID(write->record), SQL_NUMBER(cost_bytes)));
    outcome = outcome ? outcome
                      : database_number(database, judge,
                                        SQL_VALUES(SQL_NUMBER(copy), SQL_BYTES(bytes_of(&write->guest, 4))),
                                        &state);
    *ret_is_admitted = state == FITS;
    return !outcome && state == EXCEEDS_OWN ? drop(database, copy, 0) : outcome;
}

int content_table_admit(struct database *database, const struct effect_write *write, bool *ret_is_admitted)
{
    static const char sql[] =
        "SELECT copy FROM content_use u WHERE" THIS_USE "AND (NOT is_complete OR NOT ?8 AND "
        "EXISTS (SELECT 1 FROM chunk WHERE hash = ?10 AND copy = u.copy))";
    const bool is_full =
        disk_budget_free_bytes(database->packs->directory) < database->files.spared_bytes + write->value.size;
    int64_t copy = 0;
    const int outcome = database_number(database, sql, VALUES_OF(write, is_full), &copy);
    *ret_is_admitted = copy && !is_full;
    if (*ret_is_admitted && write->guest)
        return admit_guest(database, write, copy, ret_is_admitted);
    return copy && is_full ? drop(database, copy, 0) : outcome;
}

// A copy that may lack a chunk is dropped, because a piece's manifest vouches for its chunks. The core pins
// again at its start.
int content_table_mend(struct database *database)
{
    return database_execute(
        database, "UPDATE content SET" SET_ABSENT
                  "WHERE chunks IS NOT (SELECT count(*) FROM chunk WHERE copy = content.row);"
                  "DELETE FROM chunk WHERE copy > 0 AND copy NOT IN (SELECT row FROM content);"
                  "UPDATE content SET" SET_UNNEEDED ";"
                  "UPDATE content_use SET (copy, is_complete) ="
                  " (SELECT max(c.row), count(*) FROM content c WHERE c.row = copy AND" IS_COMPLETE "),"
                  " executor = (SELECT executor FROM item i WHERE files = hash AND i.job = content_use.job"
                  " UNION ALL SELECT executor FROM item i WHERE lists = hash AND i.job = content_use.job);"
                  "DELETE FROM content_share;"
                  "INSERT INTO content_share SELECT account, sum(cost), sum(iif(need, cost, 0)) FROM content"
                  " WHERE cost GROUP BY account");
}

// --- queries ---

int content_table_read(struct result_set *set, const struct effect_query *query)
{
    CLEANUP(buffer_deinit) struct buffer list = {0};
    int64_t number = set->database->files.has_deferred ? EFFECT_CONTENT_DEFERRED : EFFECT_CONTENT_ABSENT;
    int outcome = database_number(
        set->database, "SELECT state FROM content WHERE ?3 IN (0, size) AND row =" THIS_COPY,
        SQL_VALUES(SQL_TEXT(query->job), SQL_ID(query->cause), SQL_NUMBER(query->size_bytes)), &number);
    buffer_add_u8(&list, (uint8_t)number);
    for (struct reader pieces = reader_of(query->ids); !outcome && reader_has_more(&pieces);) {
        const struct content_ref piece = content_manifest_next(&pieces);
        bool is_held = false;
        outcome = chunk_table_has_piece(set->database, query->job, &query->cause, &piece, &is_held);
        buffer_add_u8(&list, is_held);
    }
    if (!outcome)
        result_set_emit_list(set, buffer_view(&list));
    return outcome;
}

static void read_name(sqlite3_stmt *row, int column, char ret[NAME_JOB_SIZE])
{
    const char *name = (const char *)sqlite3_column_text(row, column);
    snprintf(ret, NAME_JOB_SIZE, "%s", name ? name : "");
}

#define HAS_ID_AT(at)                                                                                        \
    " (SELECT is_complete FROM content_use WHERE job = ?1 AND hash = substr(?2, " #at ", 32)) "
#define HAS_FIRST_ID  HAS_ID_AT(1)
#define HAS_SECOND_ID HAS_ID_AT(33)
#define SELECT_FILES  "SELECT row, job, hash, size, executor FROM content_use "

int content_table_list(struct result_set *set, const struct effect_query *query)
{
    static const char summary[] = "SELECT" HAS_FIRST_ID ", *," HAS_SECOND_ID "FROM "
                                  "(SELECT total(target = x''), count(DISTINCT nullif(target, x'')) FROM "
                                  "item WHERE cause = ?3 AND job = ?1 AND NOT " SCHEMA_IS_NUMBERED_TASK
                                  " AND " SCHEMA_HAS_KNOWN_END "), "
                                  "(SELECT max(dropped), job FROM content_use WHERE dropped IS NOT NULL)";
    static const char missing[] =
        SELECT_FILES "INDEXED BY use_missing WHERE job = ?1 AND NOT is_complete AND dropped IS NULL AND "
                     "executor IS NOT NULL AND row > ?4 ORDER BY row LIMIT ?5";
    static const char held[] = SELECT_FILES
        "WHERE is_complete AND (is_pinned OR executor IS NOT NULL) AND row > ?4 ORDER BY row LIMIT ?5";
    struct effect_files files = {0};
    const struct sql_value *values =
        SQL_VALUES(SQL_TEXT(query->job), SQL_BYTES(query->ids), SQL_HASH(query->cause),
                   SQL_NUMBER(query->since_ms), SQL_NUMBER(COUNT_OF(files.items)));
    int outcome = 0;
    sqlite3_stmt *row = database_prepare(set->database, summary, values);
    while (database_next(set->database, row, &outcome)) {
        files.is_complete[0] = sqlite3_column_int(row, 0);
        files.is_complete[1] = sqlite3_column_int(row, 5);
        files.run_count = (uint32_t)sqlite3_column_int(row, 1);
        files.task_count = (uint32_t)sqlite3_column_int(row, 2);
        files.dropped_ms = sqlite3_column_int64(row, 3);
        read_name(row, 4, files.dropped_job);
    }
    row = database_prepare(set->database, query->job[0] ? missing : held, values);
    while (!outcome && database_next(set->database, row, &outcome)) {
        struct effect_file *file = &files.items[files.count++];
        file->row = sqlite3_column_int64(row, 0);
        read_name(row, 1, file->job);
        database_column_id(row, 2, &file->ref.hash, HASH_SIZE);
        file->ref.size_bytes = (uint64_t)sqlite3_column_int64(row, 3);
        database_column_id(row, 4, &file->executor, NODE_ID_SIZE);
    }
    if (!outcome)
        result_set_emit_list(set, bytes_of(&files, sizeof files));
    return outcome;
}
