#include "node/io/store/store.h"

#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "node/io/store/boot_generation.h"
#include "node/io/store/chunk_table.h"
#include "node/io/store/commit_batches.h"
#include "node/io/store/query_lookup.h"
#include "node/io/store/repair.h"
#include "node/os/clock.h"
#include "node/os/disk_reserve_file.h"
#include "node/os/idle_memory.h"

// The store releases memory after each of these idle periods. The second release frees the memory used by
// gossip, which continues for some seconds after other activity.
static const uint64_t trim_after_ms[] = {5000, 15000};

// While other queries keep coming, scans get a fifth of the thread's time. A search consists of hundreds of
// short queries in a row, and would otherwise wait for a scan before each.
enum { SCAN_PAUSE_FACTOR = 4, SCAN_QUIET_MS = 250 };

struct store {
    struct database database; // used only by the store thread once started
    struct commit commit;     // used only by the store thread, except for its atomic counters
    int directory;            // directory of the database file
    uv_thread_t thread;
    bool has_thread;
    struct reply_queue replies;
    struct request_list new_writes, new_queries; // owned; requests held by the caller until store_flush
    uint64_t flush_ms; // deadline for passing `new_writes` and `new_queries` to the store thread

    uv_mutex_t lock; // guards the next four members
    uv_cond_t has_work;
    struct request_list writes, queries; // owned
    bool closing;

    struct request_list
        scans; // owned; queries that read a job's whole history; used only by the store thread
    uint64_t scan_turn_ms, quiet_ms; // the next scan starts at the earlier of these monotonic times
    // Number of times that memory was released since the last activity, and when to do so next; used only by
    // the store thread
    size_t trim_count;
    uint64_t trim_ms;
};

static struct disk_budget budget_of(int directory, const struct store_options *options)
{
    struct disk_budget budget = disk_budget_of(directory);
    if (options->size_max_bytes)
        budget.database_bytes = budget.content_bytes = options->size_max_bytes;
    if (options->checkpoint_pages)
        budget.wal_bytes = (uint64_t)options->checkpoint_pages * DATABASE_PAGE_SIZE;
    if (options->redo_log_bytes)
        budget.redo_log_bytes = options->redo_log_bytes;
    return budget;
}

int store_open(const char *path, const struct store_options *options, struct store **ret_store)
{
    AUTO_FREE char *copy = base_copy_text(path);
    int directory = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return STORE_FAILED;
    struct store *store = base_alloc(1, sizeof *store);
    struct commit *commit = &store->commit;
    commit->budget = budget_of(directory, options);
    const int outcome = repair_open(&(struct repair){.path = path,
                                                     .directory = directory,
                                                     .options = options,
                                                     .budget = &commit->budget,
                                                     .database = &store->database,
                                                     .transaction = &commit->transaction,
                                                     .mirror = &commit->mirror});
    store->database.on_progress = NULL;
    if (outcome) {
        close(directory);
        free(store);
        return outcome;
    }
    reply_queue_init(&store->replies);
    if (uv_mutex_init(&store->lock) || uv_cond_init(&store->has_work))
        abort();
    store->directory = store->commit.directory = directory;
    store->commit.database = &store->database;
    store->commit.replies = &store->replies;
    store->commit.unswept = COMMIT_SWEEP_COUNT;
    store->commit.collect_ms = UINT64_MAX;
    pack_files_open(&commit->packs, directory, commit->budget.pack_bytes);
    store->database.files = (struct database_files){
        .budget_bytes = options->files_bytes ? options->files_bytes : commit->budget.files_bytes,
        .spared_bytes = 2 * commit->budget.store_reserve_bytes + commit->budget.wal_bytes};
    chunk_table_use_packs(&store->database, &commit->packs);
    store->database.is_movable = options->is_movable;
    store->database.audit_bytes = commit->budget.database_bytes / 16;
    *ret_store = store;
    return 0;
}

void store_explain(int outcome, const char *path, char *out, size_t size)
{
    if (outcome == STORE_CORRUPT)
        snprintf(out, size, "%s is damaged; the network process repairs it when it starts again", path);
    else if (outcome == STORE_OTHER_VERSION)
        snprintf(out, size,
                 "%s was written by another version of katydid: install that version, or move the file away "
                 "and restart the agent",
                 path);
    else if (outcome == STORE_BUSY)
        snprintf(out, size, "%s is in use by another process: stop it first", path);
    else if (outcome == STORE_FULL)
        snprintf(out, size,
                 "the disk holding %s is full: a node needs at least 1 MiB; no jobs start on this node until "
                 "there is space, and "
                 "the agent keeps retrying",
                 path);
    else
        snprintf(out, size, "cannot open or write %s: check the disk and the permissions of its directory",
                 path);
}

static int write_once(struct store *store, const struct effect_write *writes, size_t count)
{
    struct transaction *transaction = &store->commit.transaction;
    int outcome = transaction_begin(transaction);
    store->database.wall_ms = clock_wall_ms();
    for (size_t i = 0; i < count && !outcome; i++)
        outcome = commit_write(&store->commit, &writes[i]);
    outcome = transaction_end(transaction, outcome ? outcome : pack_sync(&store->commit.packs), false);
    return mirror_end(&store->commit.mirror, &store->database, pack_end_batch(&store->commit.packs, outcome));
}

int store_write_now(struct store *store, const struct effect_write *writes, size_t count)
{
    assert(!store->has_thread);
    int outcome = write_once(store, writes, count);
    if (outcome != STORE_FULL)
        return outcome;
    reserve_file_remove(store->directory);
    outcome = write_once(store, writes, count);
    if (outcome == STORE_FULL && database_checkpoint(&store->database, true) == 0)
        outcome = write_once(store, writes, count);
    return outcome;
}

int store_find_meta(struct store *store, const char *key, struct buffer *out)
{
    assert(!store->has_thread);
    int outcome = transaction_restore(&store->commit.transaction);
    if (outcome)
        return outcome;
    sqlite3_stmt *statement = database_prepare(&store->database, "SELECT value FROM meta WHERE key = ?1",
                                               SQL_VALUES(SQL_TEXT(key)));
    if (!database_next(&store->database, statement, &outcome))
        return outcome ? outcome : STORE_NOT_FOUND;
    struct bytes value = database_column_bytes(statement, 0);
    buffer_add(out, value.data, value.size);
    sqlite3_reset(statement);
    return 0;
}

static int read_generation(struct store *store, uint64_t *ret_generation)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    int outcome = store_find_meta(store, MEMBER_GENERATION_META, &value);
    if (outcome && outcome != STORE_NOT_FOUND)
        return outcome;
    struct reader reader = reader_of(buffer_view(&value));
    uint64_t generation = outcome ? 0 : reader_u64(&reader);
    *ret_generation = MAX_OF(generation, generation_read(store->directory));
    return 0;
}

// Increments the node's boot counter and saves it both in its own small file and in the database. Either copy
// is enough, and the small file can be written even on a full disk.
static int advance_generation(struct store *store, uint32_t entropy, uint64_t *ret_generation)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    uint64_t generation;
    int outcome = read_generation(store, &generation);
    if (outcome)
        return outcome;
    generation = member_next_generation(generation, entropy);
    buffer_add_u64(&value, generation);
    const struct effect_write write = {
        .kind = EFFECT_WRITE_META, .key = MEMBER_GENERATION_META, .value = buffer_view(&value)};
    bool is_in_file = generation_write(store->directory, generation) == 0;
    outcome = store_write_now(store, &write, 1);
    if (outcome == STORE_FULL && is_in_file)
        outcome = 0;
    if (!outcome)
        *ret_generation = generation;
    return outcome;
}

int store_next_generation(struct store *store, uint32_t entropy, uint64_t *ret_generation)
{
    const int outcome = advance_generation(store, entropy, ret_generation);
    if (outcome == STORE_CORRUPT)
        commit_fail(&store->commit, outcome);
    return outcome;
}

bool store_needs_repair(const struct store *store)
{
    return atomic_load(&store->commit.needs_repair);
}

struct listener { // destination of a query's rows
    struct store *store;
    uint64_t query;
};

static bool deliver_row(void *context, const struct event_row *row, struct decoded_record *record)
{
    const struct listener *listener = context;
    return reply_queue_add_row(&listener->store->replies, listener->query, row, record);
}

static void report_space(struct store *store, const struct result_set_sink *sink)
{
    CLEANUP(buffer_deinit) struct buffer list = {0};
    struct statvfs disk;
    int64_t pages = 0;
    if (database_number(&store->database, "PRAGMA page_count", NULL, &pages) ||
        fstatvfs(store->directory, &disk))
        return;
    buffer_add_u64(&list, (uint64_t)pages * DATABASE_PAGE_SIZE);
    buffer_add_u64(&list, store->commit.space.size_max_bytes);
    buffer_add_u64(&list, (uint64_t)disk.f_bavail * disk.f_frsize);
    (void)sink->on_row(sink->context,
                       &(struct event_row){.kind = EVENT_ROW_LIST, .is.list = buffer_view(&list)}, NULL);
}

// Runs a query and queues its rows. A NULL `query` is query 0, which loads the startup data.
static void answer(struct store *store, const struct effect_query *query)
{
    struct listener listener = {.store = store, .query = query ? query->query : 0};
    struct result_set_sink sink = {.on_row = deliver_row, .context = &listener};
    struct event done = {.kind = EVENT_ROWS_DONE, .is.rows_done.query = listener.query};
    int outcome = transaction_restore(&store->commit.transaction);
    if (query && query->kind == EFFECT_QUERY_SPACE)
        report_space(store, &sink);
    if (!outcome)
        outcome = query ? lookup_query(&store->database, query, &sink, &done.is.rows_done.more)
                        : lookup_load(&store->database, clock_wall_ms(), &sink, &done.is.rows_done.more);
    done.is.rows_done.failed = outcome != 0;
    if (outcome == STORE_CORRUPT)
        commit_fail(&store->commit, outcome);
    reply_queue_add(&store->replies, &done);
}

static void plan_trim(struct store *store, size_t count)
{
    store->trim_count = count;
    store->trim_ms = count < COUNT_OF(trim_after_ms) ? clock_now_ms() + trim_after_ms[count] : UINT64_MAX;
}

// Releases the page cache and free heap memory while the store is idle.
static void trim_memory(struct store *store)
{
    database_trim(&store->database);
    memory_trim();
    plan_trim(store, store->trim_count + 1);
}

static uint64_t next_scan_ms(const struct store *store)
{
    return store->scans.first ? MIN_OF(store->scan_turn_ms, store->quiet_ms) : UINT64_MAX;
}

// Waits for work or a timeout and takes the queued requests. Returns false once the store is closing and the
// queues are empty.
static bool wait_for_work(struct store *store, struct request_list *writes, struct request_list *queries)
{
    const uint64_t work_ms = MIN_OF(commit_deadline_ms(&store->commit), next_scan_ms(store));
    const uint64_t deadline_ms = MIN_OF(work_ms, store->trim_ms);
    uv_mutex_lock(&store->lock);
    while (!store->closing && !store->writes.first && !store->queries.first &&
           !commit_has_tasks(&store->commit)) {
        const uint64_t now_ms = clock_now_ms();
        if (now_ms >= deadline_ms)
            break;
        if (deadline_ms == UINT64_MAX)
            uv_cond_wait(&store->has_work, &store->lock);
        else
            (void)uv_cond_timedwait(&store->has_work, &store->lock, (deadline_ms - now_ms) * 1000000u);
    }
    request_move(&store->writes, writes);
    request_move(&store->queries, queries);
    bool keep_running = !store->closing || writes->first || queries->first || store->scans.first;
    uv_mutex_unlock(&store->lock);
    return keep_running;
}

static bool is_scan(const struct effect_query *query)
{
    return query->kind == EFFECT_QUERY_DIGESTS || query->kind == EFFECT_QUERY_IDS ||
           query->kind == EFFECT_QUERY_OPEN;
}

// Answers the new queries, and one of those that scan a job's history, for anti-entropy or for open claims.
// These come in dozens and take tens of milliseconds each, and no claim or takeover must wait for them all.
static void answer_queries(struct store *store, struct request_list *queries)
{
    struct request *request;
    while ((request = request_pop(queries))) {
        if (is_scan(&request->query)) {
            request_add(&store->scans, request);
            continue;
        }
        store->replies.is_corked = request->query.kind == EFFECT_QUERY_CHUNK && queries->first &&
                                   queries->first->query.kind == EFFECT_QUERY_CHUNK;
        answer(store, &request->query);
        request_free(request);
        store->quiet_ms = clock_now_ms() + SCAN_QUIET_MS;
    }
    const uint64_t began_ms = clock_now_ms();
    if (began_ms < next_scan_ms(store))
        return;
    request = request_pop(&store->scans);
    answer(store, &request->query);
    request_free(request);
    store->scan_turn_ms = began_ms + (1 + SCAN_PAUSE_FACTOR) * (clock_now_ms() - began_ms);
}

static void run(void *context)
{
    struct store *store = context;
    struct request_list writes = {0}, queries = {0};
    commit_start(&store->commit);
    answer(store, NULL);
    plan_trim(store, 0);
    while (wait_for_work(store, &writes, &queries)) {
        bool is_busy =
            writes.first || queries.first || store->scans.first || commit_has_tasks(&store->commit);
        const bool had_changes = store->commit.transaction.has_changes;
        if (writes.first)
            commit_batch(&store->commit, &writes);
        commit_tick(&store->commit);
        answer_queries(store, &queries);
        commit_sweep(&store->commit);
        commit_retain(&store->commit);
        if (is_busy)
            plan_trim(store, 0);
        else if (clock_now_ms() >= store->trim_ms || (had_changes && !store->commit.transaction.has_changes))
            trim_memory(store);
    }
}

// Starts the store thread with all signals blocked.
void store_start(struct store *store)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    if (uv_thread_create(&store->thread, run, store))
        abort();
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    store->has_thread = true;
}

void store_flush(struct store *store)
{
    const bool has_due_writes = store->new_writes.first && clock_now_ms() >= store->flush_ms;
    if (!store->new_queries.first && !has_due_writes)
        return;
    uv_mutex_lock(&store->lock);
    if (has_due_writes)
        request_move(&store->new_writes, &store->writes);
    request_move(&store->new_queries, &store->queries);
    uv_mutex_unlock(&store->lock);
    uv_cond_signal(&store->has_work);
}

void store_write(struct store *store, const struct effect_write *write)
{
    if (commit_is_packed(write))
        memory_expect_bulk();
    if (!write->can_wait)
        store->flush_ms = 0;
    else if (!store->new_writes.first)
        store->flush_ms = clock_now_ms() + STORE_GATHER_MS;
    struct request *request = request_new_write(write);
    atomic_fetch_add(&store->commit.pending_bytes, request->size_bytes);
    request_add(&store->new_writes, request);
}

void store_query(struct store *store, const struct effect_query *query)
{
    // A query sees all earlier writes. Chunks are excepted, so that those of a piece share one sync.
    if (query->kind == EFFECT_QUERY_CHUNK)
        memory_expect_bulk();
    else
        store->flush_ms = 0;
    request_add(&store->new_queries, request_new_query(query));
}

uint64_t store_pending_bytes(const struct store *store)
{
    return atomic_load(&store->commit.pending_bytes);
}

int store_descriptor(const struct store *store)
{
    return store->replies.descriptor;
}

bool store_next(struct store *store, struct event *ret_event)
{
    return reply_queue_next(&store->replies, ret_event);
}

void store_close(struct store *store)
{
    if (!store)
        return;
    store->flush_ms = 0;
    store_flush(store);
    reply_queue_close(&store->replies);
    uv_mutex_lock(&store->lock);
    store->closing = true;
    uv_cond_signal(&store->has_work);
    uv_mutex_unlock(&store->lock);
    if (store->has_thread)
        uv_thread_join(&store->thread);
    request_drop_all(&store->writes);
    request_drop_all(&store->queries);
    commit_deinit(&store->commit);
    reply_queue_deinit(&store->replies);
    uv_cond_destroy(&store->has_work);
    uv_mutex_destroy(&store->lock);
    database_deinit(&store->database);
    close(store->directory);
    free(store);
}
