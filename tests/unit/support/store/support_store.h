// support_store.h - test fixture: a store in a temporary directory, and helpers that write signed ledger
// records to it.
#ifndef TESTS_UNIT_SUPPORT_STORE_SUPPORT_STORE_H
#define TESTS_UNIT_SUPPORT_STORE_SUPPORT_STORE_H

#include "node/io/store/store.h"
#include "proto/record/content_ref.h"
#include "tests/unit/support/support_dir.h"
#include "tests/unit/support/support_records.h"

enum { SUPPORT_CROWD = 512, SUPPORT_CHUNK_SIZE = 8192 };

struct support_store {
    char directory[SUPPORT_DIR_SIZE];
    char path[SUPPORT_DIR_SIZE + 16];
    struct store_options options;
    struct store *store;
    uint64_t ticket;  // ticket of the last write
    uint64_t settled; // highest acknowledged ticket
    uint64_t refused; // number of refused writes
    enum event_storage storage;
    struct event_store_space space;
};

struct support_rows {       // rows of a query; their pointers are no longer valid, so use `text`
    struct event_row *rows; // owned
    char (*text)[64];       // owned; the start of each row's segment data, event-log text, meta value or list
    size_t count;
    size_t capacity;
    bool more;
    bool failed;
};

// Shared fixture. The cmocka set_up opens it in an empty directory, and tear_down removes it.
extern struct support_store support_store_fixture;
int support_store_set_up(void **state);
int support_store_tear_down(void **state);

void support_store_init(struct support_store *fixture); // creates the directory
void support_store_open(struct support_store *fixture); // fails the test on error
void support_store_close(struct support_store *fixture);
void support_store_deinit(struct support_store *fixture);

// Runs SQL on the closed store. Returns the number of rows that the last statement changed.
int support_store_execute(struct support_store *fixture, const char *sql);

// Waits for the next event and updates the fixture. Fails the test after ten minutes without one.
void support_store_wait(struct support_store *fixture, struct event *ret_event);
// Assigns the next ticket to the write and submits it.
void support_store_write(struct support_store *fixture, struct effect_write *write);
void support_store_settle(struct support_store *fixture); // waits until the last write is acknowledged
// Collects the rows of query `number` until it completes.
void support_store_gather(struct support_store *fixture, uint64_t number, struct support_rows *ret_rows);
void support_store_query(struct support_store *fixture, const struct effect_query *query,
                         struct support_rows *ret_rows);
void support_rows_deinit(struct support_rows *rows);
size_t support_rows_count(const struct support_rows *rows, enum event_row_kind kind);

// Returns a deterministic run id for an occurrence and attempt.
struct run_id support_run(const struct ledger_occurrence *occurrence, uint32_t attempt);
struct ledger_occurrence support_due(const char *job, int64_t due_ms);
struct ledger_claim support_claim(const struct ledger_occurrence *occurrence);
struct ledger_result support_result(const struct ledger_occurrence *occurrence, enum ledger_status status);
struct ledger_cursor support_cursor(const char *job, int64_t decided_ms, uint64_t epoch);

// Signs the body with test key `signer` and submits it as an EFFECT_WRITE_MUST write.
struct hash support_store_sign(struct support_store *fixture, uint8_t signer, enum envelope_kind kind,
                               struct buffer *body);
void support_store_claim(struct support_store *fixture, const struct ledger_claim *claim);
void support_store_result(struct support_store *fixture, const struct ledger_result *result);
void support_store_cursor(struct support_store *fixture, uint8_t signer, int64_t decided_ms,
                          uint64_t epoch); // writes a cursor for job "a"
// Writes SUPPORT_CROWD results of another job from `since_ms` on, so that older items are not among the
// newest loaded at startup.
void support_store_crowd(struct support_store *fixture, int64_t since_ms);

// Chunks of SUPPORT_CHUNK_SIZE bytes, which differ by `number`. Each is a content of its own.
struct content_ref support_store_put_chunk(struct support_store *fixture, const char *job, uint32_t number);
bool support_store_has_chunk(struct support_store *fixture, const char *job,
                             uint32_t number); // and it is intact
uint64_t support_store_pack_bytes(const struct support_store *fixture);
// Closes and reopens the store, and returns the rows loaded at startup.
void support_store_reload(struct support_store *fixture, struct support_rows *ret_rows);

#endif
