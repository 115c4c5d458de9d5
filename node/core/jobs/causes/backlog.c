#include "node/core/jobs/causes/backlog.h"

#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/backlog_share.h"
#include "node/core/jobs/causes/pinned_share.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/finished_causes.h"
#include "proto/base/sorted_array.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define MODULE backlog

enum {
    RETRY_MS = 1000,              // pause after a failed read
    INTAKE_COUNT = BOUND(512, 4), // rows of a lane in memory between two flushes, which one step must decide
};

static int compare_rows(const struct backlog_row *a, const struct backlog_row *b)
{
    if (a->stamp != b->stamp)
        return a->stamp < b->stamp ? -1 : 1;
    return memcmp(&a->key.cause, &b->key.cause, sizeof a->key.cause);
}

static int compare_with_row(const void *item, const void *row)
{
    return compare_rows(&((const struct backlog_item *)item)->row, row);
}

static void move_edge(struct backlog_lane *lane, const struct backlog_row *row)
{
    lane->edge.stamp = row->stamp;
    lane->edge.key.cause = row->key.cause;
}

struct backlog_lane *backlog_find_lane(const struct job *job, const struct backlog_row *row)
{
    const int64_t id = backlog_row_lane(row);
    return job->backlog ? FIND_BY(job->backlog->lanes, job->backlog->lane_count, id, &id) : NULL;
}

static struct backlog_lane *get_lane(struct job *job, const struct backlog_row *row)
{
    const int64_t id = backlog_row_lane(row);
    if (!job->backlog) {
        OWN(job, backlog) = base_alloc(1, sizeof *job->backlog);
        job->backlog->job = job;
    }
    struct backlog *backlog = job->backlog;
    struct backlog_lane *lane = backlog_find_lane(job, row);
    if (lane)
        return lane;
    lane = APPEND(backlog->lanes, backlog->lane_count, backlog->lane_capacity);
    *lane = (struct backlog_lane){.id = id, .edge = *row, .wait = REASON_WAITS_FOR_TURN, .budget = SIZE_MAX};
    lane->edge.expired = "";
    lane->edge.proof = (struct bytes){0};
    return lane;
}

static void set_aside(struct backlog_lane *lane, uint64_t count)
{
    lane->has_set_aside |= count > 0;
    lane->aside.count += count;
}

// Call after the lane has counted the row.
static void note_size(struct backlog_lane *lane, size_t size_bytes)
{
    const uint64_t count = lane->count + lane->tail_count + lane->aside.count;
    lane->mean_bytes = (lane->mean_bytes * (count - 1) + (uint64_t)size_bytes * BACKLOG_MEAN_SCALE) / count;
}

static void free_backlog(struct backlogs *backlogs, struct job *job)
{
    struct backlog *backlog = job->backlog;
    for (size_t i = 0; i < backlog->lane_count; i++) {
        for (size_t k = 0; k < backlog->lanes[i].count; k++)
            buffer_deinit(&backlog->lanes[i].head[k].encoded);
        free(backlog->lanes[i].head);
    }
    timer_stop(&backlogs->jobs->self->timers, &backlog->timer);
    free(backlog->lanes);
    free(backlog);
    OWN(job, backlog) = NULL;
}

void backlogs_deinit(struct backlogs *backlogs)
{
    for (size_t i = 0; i < backlogs->jobs->count; i++)
        if (backlogs->jobs->items[i]->backlog)
            free_backlog(backlogs, backlogs->jobs->items[i]);
    share_deinit(&backlogs->shares);
    pinned_count_deinit(&backlogs->pinned.last);
    pinned_count_deinit(&backlogs->pinned.next);
    timer_stop(&backlogs->jobs->self->timers, &backlogs->pinned.timer);
}

bool backlog_is_responsible(const struct job *job)
{
    return job->row && (job->ownership.role == OWNER_STATE_OWNER || job->ranking.records_skips);
}

void backlog_wake(struct backlogs *backlogs, struct job *job, uint64_t delay_ms)
{
    struct self *self = backlogs->jobs->self;
    if (job->backlog)
        timer_start(&self->timers, &job->backlog->timer, self->now_ms + delay_ms, backlogs->admit,
                    backlogs->context);
}

// Returns the row's item, which is added unless it is there. The head may outgrow its bound until the next
// flush.
static struct backlog_item *get_item(struct backlogs *backlogs, struct job *job,
                                     const struct backlog_row *row)
{
    struct backlog_lane *lane = get_lane(job, row);
    size_t at;
    if (sorted_find(SORTED(lane->head, lane->count, compare_with_row), row, &at))
        return &lane->head[at];
    struct backlog_item *item = SORTED_INSERT(lane->head, lane->count, lane->capacity, at);
    *item = (struct backlog_item){.added_ms = backlogs->jobs->self->now_ms};
    backlog_row_encode(job->name, row, &item->encoded);
    const char *name = backlog_row_decode(buffer_view(&item->encoded), &item->row);
    assert(name);
    note_size(lane, item->encoded.size);
    return item;
}

size_t backlog_count_ready(const struct backlog_lane *lane)
{
    size_t count = lane->query ? 0 : lane->count;
    while (count && lane->tail_count && compare_rows(&lane->head[count - 1].row, &lane->edge) > 0)
        count--;
    return count;
}

// --- writing ---

static void write_row(struct backlogs *backlogs, enum effect_write_kind kind, const struct buffer *encoded)
{
    const struct effect_write write = {.kind = kind,
                                       .class = EFFECT_WRITE_MUST,
                                       .can_wait = kind != EFFECT_WRITE_BACKLOG,
                                       .value = buffer_view(encoded)};
    outbox_write(&backlogs->jobs->self->outbox, &write);
}

static void store(struct backlogs *backlogs, struct backlog_item *item)
{
    if (!item->is_stored)
        write_row(backlogs, EFFECT_WRITE_BACKLOG, &item->encoded);
    item->is_stored = true;
}

// Returns true if the row's run may have left memory, or be older than what this process has loaded. The runs
// of events and requests that are still valid are always loaded, if their job was known at startup.
static bool may_be_on_disk_only(const struct self *self, const struct job *job, const struct backlog_row *row)
{
    const int64_t at_ms = stamp_wall_ms(row->stamp), up_ms = (int64_t)(self->now_ms - self->booted_ms);
    if ((row->kind == BACKLOG_UPSTREAM || row->kind == BACKLOG_MEMBER) &&
        at_ms < self->wall_ms - up_ms - CLOCK_LOADED_MS)
        return true;
    return at_ms < job->spec.received_ms || finished_may_lack(job->attempts.finished, at_ms);
}

void backlog_note_stored(struct backlogs *backlogs, struct job *job, struct backlog_row row)
{
    set_aside(get_lane(job, &row), 1);
    job->backlog->needs_rewind = backlog_is_responsible(job);
    backlog_wake(backlogs, job, 0);
}

uint64_t backlog_add_durable(struct backlogs *backlogs, struct job *job, const struct backlog_row *row)
{
    store(backlogs, get_item(backlogs, job, row));
    backlog_wake(backlogs, job, 0);
    return backlogs->jobs->self->outbox.ticket;
}

void backlog_add(struct backlogs *backlogs, struct job *job, struct backlog_row row)
{
    assert(job->row && !row.key.due_ms && run_kind_of_key(&row.key) != RUN_CALENDAR);
    if (attempts_is_handled(&job->attempts, &row.key) || !(backlog_is_responsible(job) || row.proof.size))
        return;
    // A row that the pause skips gets its own lane, so that it does not wait behind those that the pause
    // holds
    if (job->spec.is_paused && !jobs_pause_holds(job, stamp_wall_ms(row.stamp)))
        row.origin ^= UINT64_C(1) << 63;
    row.incarnation = job->incarnation;
    row.last_ms = MAX_OF(row.last_ms, row.expires_ms);
    if (backlog_share_refuses(backlogs, job, &row))
        return;
    const struct backlog_lane *lane = backlog_find_lane(job, &row);
    if ((lane && lane->count >= INTAKE_COUNT) || may_be_on_disk_only(backlogs->jobs->self, job, &row)) {
        // The row returns a page at a time, unless the store knows that it has run
        CLEANUP(buffer_deinit) struct buffer encoded = {0};
        backlog_row_encode(job->name, &row, &encoded);
        write_row(backlogs, EFFECT_WRITE_BACKLOG, &encoded);
        backlog_note_stored(backlogs, job, row);
        note_size(get_lane(job, &row), encoded.size);
    } else {
        get_item(backlogs, job, &row);
    }
    backlog_wake(backlogs, job, 0);
}

void backlog_remove(struct backlogs *backlogs, struct backlog_lane *lane, size_t at, enum backlog_exit exit)
{
    assert(at < lane->count);
    struct backlog_item *item = &lane->head[at];
    if (exit == BACKLOG_SET_ASIDE && item->row.proof.size)
        store(backlogs, item);
    if (exit == BACKLOG_SET_ASIDE)
        set_aside(lane, item->is_stored);
    if (exit == BACKLOG_DROPPED && item->is_stored)
        write_row(backlogs, EFFECT_WRITE_BACKLOG_DROP, &item->encoded);
    buffer_deinit(&item->encoded);
    SORTED_REMOVE(lane->head, lane->count, at);
}

// --- reading ---

// Returns the lane that still waits for the query's rows, or NULL.
static struct backlog_lane *find_reader(const struct job *job, uint64_t query)
{
    return job && job->backlog ? FIND_BY(job->backlog->lanes, job->backlog->lane_count, query, &query) : NULL;
}

static void on_row(const struct disk_read *read, const struct event_row *stored)
{
    struct backlogs *backlogs = read->context;
    const struct bytes list = stored->is.list;
    struct job *job = backlogs->jobs->by_index[read->job_index];
    struct backlog_lane *lane = find_reader(job, read->id);
    struct backlog_row row;
    if (lane && list.size == sizeof(uint64_t)) {
        lane->tail_count = reader_u64(&(struct reader){.rest = list});
    } else if (lane && backlog_row_decode(list, &row)) {
        move_edge(lane, &row);
        struct backlog_item *item = get_item(backlogs, job, &row);
        item->is_stored = true;
        item->row.last_ms = MAX_OF(item->row.last_ms, row.last_ms); // its cause may have come again, too late
    }
}

static void on_rows_done(const struct disk_read *read)
{
    struct backlogs *backlogs = read->context;
    struct job *job = backlogs->jobs->by_index[read->job_index];
    struct backlog_lane *lane = find_reader(job, read->id);
    if (!lane)
        return;
    lane->query = 0;
    lane->has_set_aside |=
        backlogs->jobs->self->storage != EVENT_STORAGE_OK; // rows may still wait to be written
    backlog_wake(backlogs, job, read->has_failed ? RETRY_MS : 0);
}

static void start_read(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane)
{
    CLEANUP(buffer_deinit) struct buffer edge = {0};
    struct self *self = backlogs->jobs->self;
    assert(!lane->query && lane->count <= BACKLOG_HEAD_COUNT);
    backlog_row_encode(job->name, &lane->edge, &edge);
    const struct effect_query query = {.kind = EFFECT_QUERY_BACKLOG,
                                       .job = job->name,
                                       .ids = buffer_view(&edge),
                                       .from = (uint32_t)(BACKLOG_HEAD_COUNT - lane->count)};
    lane->query = disk_read_start(self, &query,
                                  (struct disk_read){on_row, on_rows_done, .context = backlogs,
                                                     .job_index = job->index, .on_failure = DISK_READ_END});
}

void backlog_load(struct backlogs *backlogs, struct bytes encoded)
{
    struct backlog_row row;
    const char *name = backlog_row_decode(encoded, &row);
    struct job *job = name ? jobs_find(backlogs->jobs, name) : NULL;
    if (job && job->row && job->incarnation == row.incarnation) {
        set_aside(get_lane(job, &row), 1);
        note_size(get_lane(job, &row), encoded.size);
    }
}

// --- whole lanes ---

void backlog_drop_lane(struct backlogs *backlogs, const struct job *job, struct backlog_lane *lane)
{
    CLEANUP(buffer_deinit) struct buffer edge = {0};
    lane->query = 0;
    while (lane->count)
        buffer_deinit(&lane->head[--lane->count].encoded);
    backlog_row_encode(job->name, &lane->edge, &edge);
    if (lane->edge.kind != BACKLOG_DELIVERY)
        write_row(backlogs, EFFECT_WRITE_BACKLOG_DROP_LANE, &edge);
    lane->tail_count = lane->aside.count = 0;
    lane->has_set_aside = false;
}

void backlog_set_tail_aside(struct backlog_lane *lane)
{
    set_aside(lane, lane->tail_count);
    lane->tail_count = 0;
}

// Moves the rows from index `count` on to the tail.
static void spill(struct backlogs *backlogs, struct backlog_lane *lane, size_t count)
{
    for (; lane->count > count; lane->tail_count++) {
        store(backlogs, &lane->head[--lane->count]);
        buffer_deinit(&lane->head[lane->count].encoded);
    }
    if (count)
        move_edge(lane, &lane->head[count - 1].row);
}

void backlog_rewind_lane(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane)
{
    if (!lane->has_set_aside)
        return;
    lane->query = 0;
    spill(backlogs, lane, 0);
    lane->edge.stamp = 0;
    lane->tail_count = MAX_OF(lane->tail_count, UINT64_C(1));
    lane->has_set_aside = false;
    lane->aside.count = 0;
    lane->is_rewound = true;
    start_read(backlogs, job, lane);
}

void backlog_rewind(struct backlogs *backlogs, struct job *job)
{
    for (size_t i = 0; job->backlog && i < job->backlog->lane_count; i++) {
        job->backlog->needs_rewind = false;
        backlog_rewind_lane(backlogs, job, &job->backlog->lanes[i]);
    }
    backlog_wake(backlogs, job, 0);
}

bool backlog_has_undecided(const struct job *job, int64_t at_ms)
{
    for (size_t i = 0; job->backlog && i < job->backlog->lane_count; i++) {
        const struct backlog_lane *lane = &job->backlog->lanes[i];
        if (lane->is_rewound || (lane->wait == REASON_WAITS_FOR_RECORDS && lane->count &&
                                 stamp_wall_ms(lane->head[0].row.stamp) < at_ms))
            return true;
    }
    return false;
}

static void flush_lane(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane)
{
    const size_t kept_count = MIN_OF(backlog_count_ready(lane), (size_t)BACKLOG_HEAD_COUNT);
    // A trigger that lists its causes again repeats rows of the tail, which must then be counted anew.
    // Deliveries are listed once, and a debounce must see the next.
    const bool needs_read =
        lane->edge.kind == BACKLOG_DELIVERY ? kept_count == 1 : lane->count > kept_count + 1;
    lane->is_rewound = false;
    if (lane->count > kept_count)
        spill(backlogs, lane, kept_count);
    for (size_t i = 0; i < lane->count; i++)
        if ((lane->head[i].row.proof.size || lane->wait == REASON_WAITS_FOR_TURN) &&
            backlogs->jobs->self->now_ms >= lane->head[i].added_ms + BACKLOG_STORE_MS)
            store(backlogs, &lane->head[i]);
    if (lane->tail_count && (!lane->count || needs_read) &&
        (backlog_is_responsible(job) || lane->review.is_running))
        start_read(backlogs, job, lane);
}

void backlog_flush(struct backlogs *backlogs, struct job *job)
{
    struct backlog *backlog = job->backlog;
    for (size_t i = backlog->lane_count; i-- > 0;) {
        struct backlog_lane *lane = &backlog->lanes[i];
        if (lane->query)
            continue;
        flush_lane(backlogs, job, lane);
        backlog_share_recount(backlogs, job, lane);
        if (lane->count || lane->tail_count || lane->has_set_aside)
            continue;
        free(lane->head);
        SORTED_REMOVE(backlog->lanes, backlog->lane_count, i);
    }
    backlog_share_charge(backlogs, job);
    if (!backlog->lane_count)
        free_backlog(backlogs, job);
}
