// vote_store.h - a voter's votes and low-water marks, in memory and in the database's meta table.
//
// Votes are forgotten by age and count, oldest date first. The job's low-water mark rises to that date before
// the vote is deleted. If there are many jobs, old marks are merged into a shared one, which applies to all
// jobs. Writes are only queued here; the caller waits for them.
#ifndef NODE_CORE_JOBS_VOTING_VOTE_STORE_H
#define NODE_CORE_JOBS_VOTING_VOTE_STORE_H

#include "proto/peer/vote_messages.h"

struct self;

#define VOTE_STORE_META_PREFIX  "vote/"
#define VOTE_STORE_KEEP_MS      (35LL * 24 * 3600 * 1000) // longer than any event lives
#define VOTE_STORE_MARK_KEEP_MS (2 * VOTE_STORE_KEEP_MS)  // a younger mark is not merged

enum {
    VOTE_STORE_MARK_COUNT_KEPT = BOUND(4096, 2), // no marks are merged up to this number of jobs
    VOTE_STORE_JOB_COUNT_MAX = 4096,             // votes per job
    VOTE_STORE_COUNT_MAX = 32768,                // votes in all; those on past runs go first
};

// A struct vote_row is kept in two parts, because many votes of a job have the same list, task and executor.
struct vote_store_shared {
    struct vote_store_parties {
        struct hash list;
        struct node_id target, node;
    } parties;
    size_t use_count; // 0 if the entry is free
};

struct vote_store_item {
    struct hash run, alias, occurrence;
    uint8_t nonce[BALLOT_RANDOM_SIZE];
    int64_t date_ms;
    uint32_t shared; // index into the job's `shared`
    uint16_t attempt;
    bool has_failed;
};

struct vote_store_job {
    struct hash id;                // vote_store_job_id(); must be first
    int64_t mark_ms;               // votes up to this date may have been forgotten
    struct vote_store_item *items; // owned; sorted by date, then ballot_value_id()
    size_t count, capacity;
    struct vote_store_shared *shared; // owned
    size_t shared_count, shared_capacity;
    bool is_protected; // an unrestricted key had signed the job at its last vote. The voter sets this and the
                       // next; neither is stored.
    struct node_id restricted_signer; // otherwise that key, or zero
};

struct vote_store {
    struct self *self;
    struct vote_store_job *jobs; // owned; sorted by id
    size_t job_count, job_capacity;
    size_t count; // votes of all jobs
};

void vote_store_deinit(struct vote_store *store);
void vote_store_load(struct vote_store *store, const char *key, struct bytes value);
// Returns the key of a job's votes. A job that is deleted and added again keeps them.
struct hash vote_store_job_id(const char *name);
// Returns the job's votes, adding an empty entry if needed. The pointer is valid until the next call.
struct vote_store_job *vote_store_get(struct vote_store *store, const struct hash *id);
struct vote_row vote_store_row(const struct vote_store_job *job, size_t index); // `index` is below job->count
// Returns true if the job has a vote for exactly this value. `*at` gets its index, or the one that it would
// have.
bool vote_store_find(const struct vote_store_job *job, const struct ballot_value *value, size_t *at);
// Adds the vote, or notes that its attempt has failed. An addition changes the indexes.
void vote_store_put(struct vote_store *store, struct vote_store_job *job, const struct vote_row *row);
int64_t vote_store_latest_ms(const struct vote_store *store); // the latest date of any vote or mark, or 0
// Fills an empty page with what follows its cursor, and advances the cursor.
void vote_store_read_page(const struct vote_store *store, struct vote_page *page);
// Adds another voter's votes and mark, as far as they are dated up to `until_ms`.
void vote_store_copy_page(struct vote_store *store, const struct vote_page *page, int64_t until_ms);

#endif
