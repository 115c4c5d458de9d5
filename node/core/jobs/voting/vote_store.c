#include "node/core/jobs/voting/vote_store.h"

#include <stdio.h>
#include <stdlib.h>

#include "crdt/fair_share.h"
#include "node/core/fleet/state/self.h"
#include "proto/base/sorted_array.h"
#include "proto/base/text.h"

#define ROW_PREFIX  VOTE_STORE_META_PREFIX "row/"
#define MARK_PREFIX VOTE_STORE_META_PREFIX "mark/"

enum {
    KEY_SIZE = 96,
    KEY_ID_SIZE = 16, // bytes of each hash in a key
    // Old votes that each new one may delete, so that no start waits for a large write
    EXPIRE_COUNT_MAX = BOUND(8, 2),
};

void vote_store_deinit(struct vote_store *store)
{
    for (size_t i = 0; i < store->job_count; i++) {
        free(store->jobs[i].items);
        free(store->jobs[i].shared);
    }
    free(store->jobs);
}

struct hash vote_store_job_id(const char *name)
{
    return hash_tagged("katydid-vote-job-1", bytes_of_text(name));
}

struct vote_row vote_store_row(const struct vote_store_job *job, size_t index)
{
    const struct vote_store_item *item = &job->items[index];
    const struct vote_store_parties *parties = &job->shared[item->shared].parties;
    struct vote_row row = {.value = {.list = parties->list,
                                     .run = item->run,
                                     .alias = item->alias,
                                     .target = parties->target,
                                     .occurrence = item->occurrence,
                                     .date_ms = item->date_ms,
                                     .attempt = item->attempt,
                                     .node = parties->node},
                           .has_failed = item->has_failed};
    memcpy(row.value.nonce, item->nonce, sizeof item->nonce);
    return row;
}

static struct hash id_at(const struct vote_store_job *job, size_t index)
{
    const struct vote_row row = vote_store_row(job, index);
    return ballot_value_id(&row.value);
}

struct place { // in the order of a job's votes
    const struct vote_store_job *job;
    int64_t date_ms;
    struct hash id;
};

static int by_place(const void *element, const void *key)
{
    const struct vote_store_item *item = element;
    const struct place *place = key;
    if (item->date_ms != place->date_ms)
        return ORDER_OF(item->date_ms, place->date_ms);
    const struct hash id = id_at(place->job, (size_t)(item - place->job->items));
    return sorted_by_hash(&id, &place->id);
}

static struct vote_store_job *get(struct vote_store *store, const struct hash *id)
{
    size_t at;
    if (!sorted_find(SORTED(store->jobs, store->job_count, sorted_by_hash), id, &at))
        SORTED_INSERT(store->jobs, store->job_count, store->job_capacity, at)->id = *id;
    return &store->jobs[at];
}

bool vote_store_find(const struct vote_store_job *job, const struct ballot_value *value, size_t *at)
{
    const struct place place = {job, value->date_ms, ballot_value_id(value)};
    return sorted_find(SORTED(job->items, job->count, by_place), &place, at);
}

// Returns the index of the shared entry for a new vote.
static uint32_t share(struct vote_store_job *job, const struct ballot_value *value)
{
    const struct vote_store_shared unused = {.parties = {value->list, value->target, value->node}};
    struct vote_store_shared *entry = FIND_BY(job->shared, job->shared_count, parties, &unused.parties);
    if (!entry) {
        entry = FIND_BY(job->shared, job->shared_count, use_count, &unused.use_count);
        entry = entry ? entry : APPEND(job->shared, job->shared_count, job->shared_capacity);
        *entry = unused;
    }
    entry->use_count++;
    return (uint32_t)(entry - job->shared);
}

static void insert(struct vote_store *store, struct vote_store_job *job, const struct vote_row *row)
{
    const struct ballot_value *value = &row->value;
    size_t at;
    if (!vote_store_find(job, value, &at)) {
        struct vote_store_item *item = SORTED_INSERT(job->items, job->count, job->capacity, at);
        *item = (struct vote_store_item){.run = value->run,
                                         .alias = value->alias,
                                         .occurrence = value->occurrence,
                                         .date_ms = value->date_ms,
                                         .shared = share(job, value),
                                         .attempt = value->attempt};
        memcpy(item->nonce, value->nonce, sizeof item->nonce);
        store->count++;
    }
    job->items[at].has_failed = row->has_failed;
}

void vote_store_load(struct vote_store *store, const char *key, struct bytes value)
{
    struct wire wire = wire_reading(value);
    struct hash job = {{0}};
    struct vote_row row = {0};
    const bool is_mark = text_after(key, MARK_PREFIX) != NULL;
    WIRE_BYTES(&wire, job.b);
    if (is_mark)
        wire_wall_ms(&wire, &row.value.date_ms);
    else
        vote_wire_row(&wire, &row);
    if (!wire_is_done(&wire)) // safe, because every start is treated as a restore
        outbox_notice(&store->self->outbox, EFFECT_WARNING, "ignoring the damaged database entry %s", key);
    else if (is_mark)
        get(store, &job)->mark_ms = row.value.date_ms;
    else
        insert(store, get(store, &job), &row);
}

// Writes the entry of a vote, or of the job's mark if `vote` is NULL. Keys sort by date, so that loading only
// appends.
static void write_entry(struct vote_store *store, const struct vote_store_job *job,
                        const struct ballot_value *vote, struct bytes value)
{
    char key[KEY_SIZE], job_text[2 * KEY_ID_SIZE + 1], id_text[2 * KEY_ID_SIZE + 1];
    hex_encode(job->id.b, KEY_ID_SIZE, job_text);
    if (vote) {
        const struct hash id = ballot_value_id(vote);
        hex_encode(id.b, KEY_ID_SIZE, id_text);
        snprintf(key, sizeof key, ROW_PREFIX "%s%012llx%s", job_text, (unsigned long long)vote->date_ms,
                 id_text);
    } else {
        snprintf(key, sizeof key, MARK_PREFIX "%s", job_text);
    }
    outbox_write_meta(&store->self->outbox, key, value);
}

static void raise_mark(struct vote_store *store, struct vote_store_job *job, int64_t mark_ms)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    if (mark_ms <= job->mark_ms)
        return;
    job->mark_ms = mark_ms;
    buffer_add(&value, job->id.b, sizeof job->id.b);
    buffer_add_u64(&value, (uint64_t)mark_ms);
    write_entry(store, job, NULL, buffer_view(&value));
}

// Returns the id under which the shared mark is stored and copied. It sorts last, so that a copy covers the
// jobs that were retired while it was in progress.
static struct hash shared_id(void)
{
    struct hash id;
    memset(id.b, UINT8_MAX, sizeof id.b);
    return id;
}

// Merges the marks of a few jobs that have long had no votes into the shared mark.
static void retire_jobs(struct vote_store *store)
{
    const int64_t before_ms = clock_aging_ms(store->self) - VOTE_STORE_MARK_KEEP_MS;
    const struct hash shared = shared_id();
    (void)get(store, &shared);
    for (size_t i = store->job_count - 1, count = 0; i-- > 0 && count < EXPIRE_COUNT_MAX;) {
        struct vote_store_job *job = &store->jobs[i];
        if (job->count || job->mark_ms >= before_ms)
            continue;
        raise_mark(store, &store->jobs[store->job_count - 1], job->mark_ms);
        write_entry(store, job, NULL, (struct bytes){0});
        free(job->items);
        free(job->shared);
        SORTED_REMOVE(store->jobs, store->job_count, i);
        count++;
    }
}

struct vote_store_job *vote_store_get(struct vote_store *store, const struct hash *id)
{
    if (store->job_count > VOTE_STORE_MARK_COUNT_KEPT)
        retire_jobs(store);
    struct vote_store_job *job = get(store, id);
    const struct vote_store_job *last = &store->jobs[store->job_count - 1];
    const struct hash shared = shared_id();
    if (hash_equal(&last->id, &shared))
        job->mark_ms = MAX_OF(job->mark_ms, last->mark_ms);
    return job;
}

static void forget_oldest(struct vote_store *store, struct vote_store_job *job)
{
    const struct vote_row oldest = vote_store_row(job, 0);
    raise_mark(store, job, oldest.value.date_ms);
    write_entry(store, job, &oldest.value, (struct bytes){0});
    job->shared[job->items[0].shared].use_count--;
    SORTED_REMOVE(job->items, job->count, 0);
    store->count--;
    if (job->count < job->capacity / 4) {
        job->capacity /= 2;
        job->items = base_resize(job->items, job->capacity, sizeof *job->items);
    }
}

static bool may_lose_votes(const struct vote_store_job *job, const struct node_id *flooder)
{
    return node_id_is_zero(flooder) || node_id_equal(&job->restricted_signer, flooder);
}

// Returns the job whose votes have taken the most space for the longest time since its newest run. A
// protected job comes after all others.
static struct vote_store_job *find_most_idle_votes(struct vote_store *store, const struct node_id *flooder)
{
    struct vote_store_job *found = NULL;
    int64_t most = 0;
    for (struct vote_store_job *job = store->jobs; job < store->jobs + store->job_count; job++) {
        if (!job->count || !may_lose_votes(job, flooder))
            continue;
        const int64_t idle_ms = store->self->wall_ms - job->items[job->count - 1].date_ms;
        const int64_t weight =
            (int64_t)job->count * MIN_OF(MAX_OF(idle_ms, (int64_t)1), (int64_t)VOTE_STORE_KEEP_MS);
        if (!found || (job->is_protected == found->is_protected ? weight > most : found->is_protected)) {
            most = weight;
            found = job;
        }
    }
    return found;
}

// Returns the restricted key with the most votes if it holds over a quarter of all, or else zero.
static struct node_id find_flooder(const struct vote_store *store)
{
    CLEANUP(share_deinit) struct share_accounts accounts = {0};
    struct share_account most = {.used.count = store->count / 4};
    for (const struct vote_store_job *job = store->jobs; job < store->jobs + store->job_count; job++)
        if (!node_id_is_zero(&job->restricted_signer))
            share_charge(&accounts, &(struct share_owner){job->restricted_signer, SHARE_RESTRICTED},
                         (struct share_amount){.count = job->count});
    for (size_t i = 0; i < accounts.count; i++)
        if (accounts.items[i].used.count > most.used.count)
            most = accounts.items[i];
    return most.owner.id;
}

// Returns the job with the most votes before its newest date, if any has such votes. The newest run
// may have shards and retries to come, which a mark at its date would refuse. A key that floods the store
// loses its own votes.
static struct vote_store_job *find_victim(struct vote_store *store)
{
    const struct node_id flooder = find_flooder(store);
    struct vote_store_job *found = NULL;
    size_t most = 0;
    for (struct vote_store_job *job = store->jobs; job < store->jobs + store->job_count; job++) {
        size_t past = may_lose_votes(job, &flooder) ? job->count : 0;
        while (past > most && job->items[past - 1].date_ms == job->items[job->count - 1].date_ms)
            past--;
        if (past > most) {
            most = past;
            found = job;
        }
    }
    return found ? found : find_most_idle_votes(store, &flooder);
}

static void forget(struct vote_store *store)
{
    const int64_t before_ms = clock_aging_ms(store->self) - VOTE_STORE_KEEP_MS;
    struct vote_store_job *largest = store->jobs;
    size_t expired = 0;
    for (size_t i = 0; i < store->job_count; i++) {
        struct vote_store_job *job = &store->jobs[i];
        for (; expired < EXPIRE_COUNT_MAX && job->count && job->items[0].date_ms < before_ms; expired++)
            forget_oldest(store, job);
        if (job->count > largest->count)
            largest = job;
    }
    if (largest->count > VOTE_STORE_JOB_COUNT_MAX)
        forget_oldest(store, largest);
    else if (store->count > VOTE_STORE_COUNT_MAX)
        forget_oldest(store, find_victim(store));
}

void vote_store_put(struct vote_store *store, struct vote_store_job *job, const struct vote_row *row)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    struct wire wire = wire_writing(&value);
    const size_t count = store->count;
    struct vote_row copy = *row;
    insert(store, job, row);
    WIRE_BYTES(&wire, job->id.b);
    vote_wire_row(&wire, &copy);
    write_entry(store, job, &row->value, buffer_view(&value));
    if (store->count > count)
        forget(store);
}

int64_t vote_store_latest_ms(const struct vote_store *store)
{
    int64_t latest_ms = 0;
    for (size_t i = 0; i < store->job_count; i++) {
        const struct vote_store_job *job = &store->jobs[i];
        latest_ms = MAX_OF(latest_ms, job->mark_ms);
        if (job->count)
            latest_ms = MAX_OF(latest_ms, job->items[job->count - 1].date_ms);
    }
    return latest_ms;
}

// A cursor with the date INT64_MAX has finished its job. Every page has the mark, which covers the votes that
// were forgotten since the previous page.
void vote_store_read_page(const struct vote_store *store, struct vote_page *page)
{
    size_t index, at = 0;
    const bool is_known =
        sorted_find(SORTED(store->jobs, store->job_count, sorted_by_hash), &page->cursor.job, &index);
    const bool is_finished = is_known && page->cursor.date_ms == INT64_MAX;
    index += is_finished;
    page->is_end = index == store->job_count;
    if (page->is_end)
        return;
    const struct vote_store_job *job = &store->jobs[index];
    if (is_known && !is_finished)
        (void)sorted_find(SORTED(job->items, job->count, by_place),
                          &(struct place){job, page->cursor.date_ms, page->cursor.id}, &at);
    while (at < job->count && page->count < COUNT_OF(page->rows))
        page->rows[page->count++] = vote_store_row(job, at++);
    page->mark_ms = job->mark_ms;
    page->cursor = at < job->count ? (struct vote_cursor){job->id, job->items[at].date_ms, id_at(job, at)}
                                   : (struct vote_cursor){.job = job->id, .date_ms = INT64_MAX};
}

// Votes that conflict with this voter's own are copied too: it may have lost a vote for them on another disk.
void vote_store_copy_page(struct vote_store *store, const struct vote_page *page, int64_t until_ms)
{
    struct vote_store_job *job = vote_store_get(store, &page->cursor.job);
    raise_mark(store, job, MIN_OF(page->mark_ms, until_ms));
    for (size_t i = 0, at; i < page->count; i++) {
        const struct vote_row *row = &page->rows[i];
        if (row->value.date_ms > job->mark_ms && row->value.date_ms <= until_ms &&
            !vote_store_find(job, &row->value, &at))
            vote_store_put(store, job, row);
    }
}
