// database.h - the connection to SQLite: how it is set up, its prepared statements, what its errors mean.
//
// Used by one thread at a time. WAL with one connection that writes and checkpoints: the race between
// two connections that resets the log (SQLite 3.7.0 to 3.51.2) cannot happen. Checkpoints are ours, not
// SQLite's automatic ones, because those swallow a failed sync.
// Functions that return int give 0, STORE_FULL, STORE_CORRUPT, STORE_BUSY or STORE_FAILED.
#ifndef NODE_IO_STORE_DATABASE_H
#define NODE_IO_STORE_DATABASE_H

#include "node/io/store/digests.h"
#include "node/io/store/quota.h"
#include "node/io/store/sql.h"
#include "node/io/store/store.h"

// Measured with claims, cursors and results of 200 jobs, two commits a run: pages of 1 KiB cost about
// 40 KB of writing per run, those of 2 KiB 60 KB, those of 4 KiB 100 KB. Flash thanks for the smallest.
enum {
    DATABASE_PAGE_SIZE = 1024,
    DATABASE_CHECKPOINT_PAGES = 800, // with one more transaction (commit.h) less than the ballast: on a full
                                     // disk its room is all there is for copying the log back
    DATABASE_JOURNAL_SIZE_MAX = 1024 * 1024,
};

struct database_statement {
    const char *sql;
    sqlite3_stmt *statement; // owned; NULL: not prepared now
    unsigned unused_count;   // rests since it last ran
    bool was_dropped;
};

struct database {
    sqlite3 *connection;                 // owned
    struct database_statement *prepared; // owned, in the order of their first use
    size_t prepared_count, prepared_capacity;
    int log_pages; // length of the write-ahead log after the last commit
    int checkpoint_pages;
    int unprepared; // why the last statement that could not be prepared was not
    struct digests digests;
    struct quota quota;
};

int database_open(struct database *database, const char *path,
                  const struct store_options *options) WARN_UNUSED;
void database_deinit(struct database *database);
// Nothing runs: cached pages go, and statements. Those of the start at once, others when they were long
// unused.
void database_rest(struct database *database);

// What the result code of a SQLite call means.
int database_outcome(struct database *database, int result);
int database_execute(struct database *database, const char *text) WARN_UNUSED;

// A statement with its values (NULL: none), ready to run. It is prepared once, and known again by the address
// of `sql`, which is a constant. NULL on a damaged database: then it can be read all the same, and running it
// says what is wrong.
sqlite3_stmt *database_prepare(struct database *database, const char *sql,
                               const struct sql_value *values) WARN_UNUSED;
// Whether there is another row. False at the end of them, where *ret_outcome is 0, and on a failure; then the
// statement is reset.
bool database_next(struct database *database, sqlite3_stmt *statement, int *ret_outcome) WARN_UNUSED;
// Prepares it and runs it to its end, dropping rows.
int database_run(struct database *database, const char *sql, const struct sql_value *values) WARN_UNUSED;
// The first column of its first row; *ret_number stays where there is none, or NULL.
int database_number(struct database *database, const char *sql, const struct sql_value *values,
                    int64_t *ret_number) WARN_UNUSED;

int database_begin(struct database *database) WARN_UNUSED;
// Where `outcome` is 0 it is made durable, else rolled back. Returns what came of it.
int database_end(struct database *database, int outcome) WARN_UNUSED;
// Copies the log back when it has grown long, or whenever asked; with `truncate` the log's file shrinks.
int database_checkpoint(struct database *database, bool truncate) WARN_UNUSED;

struct bytes database_column_bytes(sqlite3_stmt *statement, int index); // until the next step
// False, and `out` stays, unless it has just this size.
bool database_column_id(sqlite3_stmt *statement, int index, void *out, size_t size);

#endif
