// database.h - the SQLite connection: setup, prepared statement cache, and error mapping.
//
// Only one thread uses it at a time. It runs in WAL mode with a single connection, so the two-connection WAL
// reset race (SQLite 3.7.0 to 3.51.2) cannot occur. Checkpoints are explicit, because automatic ones hide a
// failed sync. Functions that return int return 0, STORE_FULL, STORE_CORRUPT, STORE_BUSY or STORE_FAILED.
#ifndef NODE_IO_STORE_DATABASE_H
#define NODE_IO_STORE_DATABASE_H

#include "node/io/store/digests.h"
#include "node/io/store/signer_flood_quota.h"
#include "node/io/store/sql_bind_values.h"
#include "node/io/store/store.h"

// Small pages reduce flash wear, because a commit writes every changed page in full.
enum { DATABASE_PAGE_SIZE = 1024 };

struct database_statement {
    const char *sql;
    sqlite3_stmt *statement; // owned; NULL if not currently prepared
    unsigned unused_count;   // calls of database_trim since the statement last ran
    bool was_dropped;        // true if database_trim has finalized the statement before
};

struct database {
    sqlite3 *connection;                 // owned
    struct database_statement *prepared; // owned; in order of first use
    size_t prepared_count, prepared_capacity;
    int log_pages;     // WAL length after the last commit
    int prepare_error; // error of the last failed prepare
    struct digests digests;
    struct quota quota;
    struct event_flood flood;
    struct pack_files *packs;  // borrowed; may be NULL (chunk_table.h)
    bool is_movable;           // output stays out of the packs, because the file will be moved alone
    struct database_files {    // see content_table.h
        uint64_t budget_bytes; // 0 for no limit
        uint64_t spared_bytes; // of the disk, which files never take
        bool has_garbage;      // chunk_table_reclaim() has work
        bool has_deferred;     // a reservation waits for that
    } files;
    uint64_t audit_bytes;      // one part of a key's share (audit_table.h); 0 for no limit
    bool is_report_due;        // `flood`, or the result of audit_table_report(), may have changed
    bool is_audit_behind;      // audit_table_copy() has work
    int64_t wall_ms;           // when the present write arrived, or 0 if unknown
    void (*on_progress)(void); // see store_options; may be NULL
    // SQLite's instructions so far, roughly. Beyond a nonzero maximum, a statement fails with
    // STORE_TOO_COSTLY. Set that only for a SELECT: any other statement would roll the open transaction back.
    uint64_t step_count, step_count_max;
    int64_t scrubbed_bytes; // where database_scrub goes on
    bool is_scrubbed;       // it has reached the end of the file at least once
};

enum database_journal { DATABASE_WAL, DATABASE_NO_JOURNAL };

// The first two parts of database_open, which also migrates the schema. database_connect reads no page.
int database_connect(struct database *database, const char *path,
                     const struct store_options *options) WARN_UNUSED;
int database_configure(struct database *database, enum database_journal journal) WARN_UNUSED;

int database_open(struct database *database, const char *path,
                  const struct store_options *options) WARN_UNUSED;
void database_deinit(struct database *database);
// Frees the page cache and prepared statements while idle. Statements used only at startup are freed at once,
// others after long disuse.
void database_trim(struct database *database);

// Maps a SQLite result code to 0 or a STORE_* error.
int database_outcome(struct database *database, int result);
int database_execute(struct database *database, const char *text) WARN_UNUSED;

// Returns a cached statement with `values` bound (NULL for none). `sql` must be a constant, because its
// address is the cache key. Returns NULL if preparing fails; database_next accepts NULL and reports the
// error.
sqlite3_stmt *database_prepare(struct database *database, const char *sql,
                               const struct sql_value *values) WARN_UNUSED;
// Steps the statement and returns true if there is a row. Otherwise resets it and sets `*ret_outcome` to 0 at
// the end of the rows, or to an error.
bool database_next(struct database *database, sqlite3_stmt *statement, int *ret_outcome) WARN_UNUSED;
// Prepares and runs a statement to completion, discarding any rows.
int database_run(struct database *database, const char *sql, const struct sql_value *values) WARN_UNUSED;
// Runs the statements up to a NULL with the same values, and stops at the first error.
int database_run_all(struct database *database, const char *const *statements,
                     const struct sql_value *values) WARN_UNUSED;
// Reads the first column of the first row. Leaves `*ret_number` unchanged if there is no row or the value is
// NULL.
int database_number(struct database *database, const char *sql, const struct sql_value *values,
                    int64_t *ret_number) WARN_UNUSED;

int database_begin(struct database *database) WARN_UNUSED;
// Commits the transaction if `outcome` is 0, otherwise rolls it back. Returns the final outcome.
int database_end(struct database *database, int outcome) WARN_UNUSED;
bool database_in_transaction(const struct database *database);
// Returns true if the pages that the transaction has changed take more than `size_bytes` of memory. May empty
// the cache of unchanged pages.
bool database_changes_exceed(struct database *database, uint64_t size_bytes);
// Copies the WAL into the database file, and with `truncate` frees its space. Rolls back an open transaction.
int database_checkpoint(struct database *database, bool truncate) WARN_UNUSED;
// Returns by how much a checkpoint would enlarge the database file.
uint64_t database_growth_bytes(struct database *database);
// Returns false if committing the open transaction could leave too little of `free_bytes` for a checkpoint.
// The WAL would then keep its space for good.
bool database_may_commit(struct database *database, uint64_t free_bytes);
void database_keep_wal(struct database *database); // omits the checkpoint of database_deinit

bool database_has_checksums(struct database *database);
// Verifies the next pages of the file, whether or not they are in use. May roll back an open transaction.
int database_scrub(struct database *database, size_t page_count) WARN_UNUSED;
void database_report_progress(const struct database *database);

// Returns a blob column of the current row. The bytes are valid until the statement is stepped or reset.
struct bytes database_column_bytes(sqlite3_stmt *statement, int index);
// Copies a blob column of exactly `size` bytes. Otherwise returns false and leaves `out` unchanged.
bool database_column_id(sqlite3_stmt *statement, int index, void *out, size_t size);

#endif
