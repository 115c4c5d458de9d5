#include "node/core/jobs/job/open_occurrences.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

#define MODULE open_occurrences

// The interval between reviews doubles from the first value to the second while nothing changes
enum { REVIEW_MS_MIN = 2000, REVIEW_MS_MAX = 300 * 1000 };

static const struct backoff REVIEW = {REVIEW_MS_MIN, REVIEW_MS_MAX};

static struct open_occurrences *get_list(struct job *job)
{
    return ON_DEMAND(OWN(job, open));
}

bool open_is_range(const struct open_item *item)
{
    return hash_is_zero(&item->cause);
}

struct attempts_key open_key(const struct jobs *jobs, const struct job *job, const struct open_item *item)
{
    return (struct attempts_key){.schedule_version = item->schedule_version,
                                 .trigger = item->trigger,
                                 .target = jobs_target(jobs, job),
                                 .due_ms = open_is_range(item) ? item->first_ms : 0,
                                 .cause = item->cause};
}

static bool is_same_series(const struct open_item *a, const struct open_item *b)
{
    return a->schedule_version == b->schedule_version && a->trigger == b->trigger &&
           hash_equal(&a->cause, &b->cause);
}

struct open_item *open_find(const struct job *job, const struct open_item *item)
{
    for (size_t i = 0; job->open && i < job->open->count; i++) {
        struct open_item *other = &job->open->items[i];
        if (is_same_series(other, item) && (!open_is_range(item) || other->last_ms == item->last_ms))
            return other;
    }
    return NULL;
}

static size_t count_ranges(const struct open_occurrences *open)
{
    size_t count = 0;
    for (size_t i = 0; i < open->count; i++)
        count += open_is_range(&open->items[i]);
    return count;
}

void open_replace(struct job *job, struct open_item *item, const struct open_item *rest)
{
    struct open_occurrences *open = job->open;
    const size_t at = (size_t)(item - open->items);
    assert(at < open->count);
    open->is_unwritten = true;
    if (rest) {
        *item = *rest;
        return;
    }
    SORTED_REMOVE(open->items, open->count, at);
    open->next -= open->next > at;
}

// The due times of a removed trigger are left to reconcile/removed_triggers.h.
static bool is_obsolete(const struct job *job, const struct open_item *item)
{
    return item->trigger != OCCURRENCE_RUN_REQUEST &&
           (!jobs_find_trigger(job, item->schedule_version, item->trigger));
}

static bool has_run(const struct jobs *jobs, const struct job *job, const struct open_item *item)
{
    if (open_is_range(item))
        return false;
    const struct attempts_key key = open_key(jobs, job, item);
    return attempts_is_known(&job->attempts, &key) ||
           (item->trigger == OCCURRENCE_RUN_REQUEST &&
            FIND_BY(job->attempts.items, job->attempts.count, key.cause, &item->cause));
}

// --- persistence ---

static void write_list(struct jobs *jobs, struct job *job)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    if (job->open->count)
        buffer_add_u64(&value, job->incarnation);
    for (size_t i = 0; i < job->open->count; i++) {
        const struct open_item *item = &job->open->items[i];
        buffer_add_u64(&value, item->schedule_version);
        buffer_add_u64(&value, item->trigger);
        buffer_add(&value, item->cause.b, sizeof item->cause.b);
        buffer_add_u64(&value, (uint64_t)item->first_ms);
        buffer_add_u64(&value, (uint64_t)item->last_ms);
    }
    outbox_write_job_meta(&jobs->self->outbox, OPEN_META_PREFIX, job->name, buffer_view(&value));
    job->open->is_unwritten = false;
}

void open_load(struct jobs *jobs, const char *key, struct bytes value)
{
    enum { ITEM_SIZE = 4 * 8 + HASH_SIZE };
    struct job *job = jobs_find(jobs, key + strlen(OPEN_META_PREFIX));
    struct reader reader = reader_of(value);
    if (!job || job->incarnation != reader_u64(&reader)) {
        outbox_write_meta(&jobs->self->outbox, key, (struct bytes){0});
        return;
    }
    struct open_occurrences *open = get_list(job);
    for (size_t i = 0; i < value.size / ITEM_SIZE; i++) {
        struct open_item *item = APPEND(open->items, open->count, open->capacity);
        *item = (struct open_item){.schedule_version = reader_u64(&reader)};
        item->trigger = (uint16_t)reader_u64(&reader);
        reader_copy(&reader, item->cause.b, sizeof item->cause.b);
        item->first_ms = (int64_t)reader_u64(&reader);
        item->last_ms = (int64_t)reader_u64(&reader);
    }
}

void open_forget(struct jobs *jobs, struct job *job)
{
    if (!job->open)
        return;
    job->open->count = 0;
    write_list(jobs, job);
    open_free(job->open);
    OWN(job, open) = NULL;
}

// --- adding items ---

// Makes room by joining two ranges of one trigger. There always are two, as there are fewer triggers than
// ranges. Unhandled due times at the end of the earlier range may then stay without a record.
static void join_oldest(struct job *job)
{
    static_assert((int)OPEN_RANGE_MAX > (int)LIMIT_TRIGGER_COUNT_MAX, "two ranges must share a trigger");
    struct open_item *items = job->open->items, *end = items + job->open->count;
    for (struct open_item *first = items; first < end; first++)
        for (struct open_item *second = first + 1; open_is_range(first) && second < end; second++) {
            if (!open_is_range(second) || second->trigger != first->trigger)
                continue;
            second->first_ms = MIN_OF(first->first_ms, second->first_ms);
            second->last_ms = MAX_OF(first->last_ms, second->last_ms);
            open_replace(job, first, NULL);
            job->open->was_full = true;
            return;
        }
}

static void add_item(struct job *job, const struct open_item *item)
{
    struct open_occurrences *open = get_list(job);
    *APPEND(open->items, open->count, open->capacity) = *item;
    open->is_unwritten = true;
    if (count_ranges(open) > OPEN_RANGE_MAX)
        join_oldest(job);
    open_review_soon(job);
}

int64_t open_add_range(struct job *job, const struct trigger_state *state, int64_t after_ms, int64_t until_ms)
{
    struct open_item item = {.schedule_version = state->schedule_version, .trigger = state->trigger};
    if (!state->compiled || !due_next(state->compiled, after_ms, &item.first_ms) || item.first_ms > until_ms)
        return 0;
    (void)due_count_between(state->compiled, after_ms, until_ms, UINT32_MAX, &item.last_ms);
    if (!open_find(job, &item))
        add_item(job, &item);
    return item.last_ms;
}

void open_hold_until(struct jobs *jobs, struct job *job, struct trigger_state *state, int64_t until_ms)
{
    const int64_t after_ms = state->cursor.decided_ms,
                  last_ms = open_add_range(job, state, after_ms, until_ms);
    if (!last_ms)
        return;
    // A blocked job is extended due time by due time, so join the new range to the one that it follows
    struct open_item probe = {.schedule_version = state->schedule_version, .trigger = state->trigger};
    probe.last_ms = last_ms;
    struct open_item *added = open_find(job, &probe);
    probe.last_ms = after_ms;
    struct open_item *before = open_find(job, &probe);
    if (added && before) {
        added->first_ms = MIN_OF(added->first_ms, before->first_ms);
        open_replace(job, before, NULL);
    }
    if (job->open->is_unwritten)
        write_list(jobs, job);
    cursor_advance(state, last_ms);
}

void open_hold_due_times(struct jobs *jobs, struct job *job, struct trigger_state *state, int64_t until_ms)
{
    const int64_t horizon_ms = evidence_horizon_ms(jobs, job);
    if (horizon_ms > state->cursor.decided_ms)
        open_hold_until(jobs, job, state, MIN_OF(horizon_ms - 1, until_ms));
}

bool open_hold_cause(struct jobs *jobs, struct job *job, const struct attempts_key *key, int64_t at_ms,
                     int64_t expires_ms)
{
    const struct open_item item = {.schedule_version = key->schedule_version,
                                   .trigger = key->trigger,
                                   .cause = key->cause,
                                   .first_ms = at_ms,
                                   .last_ms = expires_ms};
    if (at_ms >= evidence_cause_horizon_ms(jobs, job) || attempts_is_known(&job->attempts, key))
        return false;
    open_note_waiting(job);
    if (open_find(job, &item))
        return true;
    if (job->open->count - count_ranges(job->open) < OPEN_CAUSE_MAX)
        add_item(job, &item);
    else
        job->open->was_full = true;
    return true;
}

void open_note_waiting(struct job *job)
{
    get_list(job)->is_waiting = true;
}

// --- keeping the order ---

bool open_keeps_place(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    // The alert that a node is offline must not wait for that node.
    return definition_parallel_count(jobs_definition(jobs, job)) == 1 && !job->spec.has_alert_trigger &&
           evidence_is_expected(jobs, job, at_ms);
}

void open_hold_claim(const struct jobs *jobs, struct job *job, const struct open_claim *claim)
{
    struct open_occurrences *open = get_list(job);
    size_t at = open->claim_count;
    while (at && open->claims[at - 1].caused_ms > claim->caused_ms)
        at--;
    if (!FIND_BY(open->claims, open->claim_count, key.cause, &claim->key.cause))
        *SORTED_INSERT(open->claims, open->claim_count, open->claim_capacity, at) = *claim;
    open->review_ms = MIN_OF(open->review_ms, jobs->self->now_ms + REVIEW_MS_MIN);
}

enum reason_code open_wait_before(const struct job *job, int64_t caused_ms)
{
    const struct open_claim *oldest = job->open && job->open->claim_count ? job->open->claims : NULL;
    return oldest && oldest->caused_ms < caused_ms ? oldest->wait : REASON_NONE;
}

// --- passing ranges to the next owner ---

size_t open_export(const struct job *job, struct message_open ranges[OPEN_RANGE_MAX])
{
    size_t count = 0;
    for (size_t i = 0; job->open && i < job->open->count && count < OPEN_RANGE_MAX; i++) {
        const struct open_item *item = &job->open->items[i];
        if (open_is_range(item))
            ranges[count++] =
                (struct message_open){item->schedule_version, item->trigger, {item->first_ms, item->last_ms}};
    }
    return count;
}

size_t open_list_newest(const struct job *job, struct message_range *ranges, size_t capacity)
{
    size_t count = 0;
    for (size_t i = 0; job->open && i < job->open->count && count < capacity; i++) {
        const struct open_item *item = &job->open->items[i];
        if (!open_is_range(item) || is_obsolete(job, item) || !job->triggers[item->trigger].compiled)
            continue;
        const struct due *due = job->triggers[item->trigger].compiled;
        struct message_range *range = &ranges[count++];
        const uint64_t length =
            due_count_between(due, item->first_ms - 1, item->last_ms, UINT32_MAX, &range->last_ms);
        *range = (struct message_range){item->first_ms, item->last_ms};
        if (length > OPEN_NEWEST_COUNT)
            (void)due_count_between(due, item->first_ms - 1, item->last_ms, length - OPEN_NEWEST_COUNT + 1,
                                    &range->first_ms);
    }
    return count;
}

bool open_import(struct jobs *jobs, struct job *job, const struct message_open *ranges, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (jobs_find_trigger(job, ranges[i].schedule_version, ranges[i].trigger))
            (void)open_add_range(job, &job->triggers[ranges[i].trigger], ranges[i].due.first_ms - 1,
                                 MIN_OF(ranges[i].due.last_ms, jobs->self->wall_ms));
    const bool is_changed = job->open && job->open->is_unwritten;
    if (is_changed)
        write_list(jobs, job);
    return is_changed;
}

int64_t open_decided_ms(const struct job *job, const struct trigger_state *state)
{
    int64_t decided_ms = state->cursor.decided_ms;
    for (size_t i = 0; job->open && i < job->open->count; i++) {
        const struct open_item *item = &job->open->items[i];
        if (open_is_range(item) && item->trigger == state->trigger &&
            jobs_find_trigger(job, item->schedule_version, item->trigger))
            decided_ms = MIN_OF(decided_ms, item->first_ms - 1);
    }
    return decided_ms;
}

// --- reviews ---

void open_review_soon(struct job *job)
{
    if (job->open)
        job->open->review_ms = job->open->interval_ms = 0;
}

bool open_begin_review(struct jobs *jobs, struct job *job)
{
    struct open_occurrences *open = job->open;
    if (!open || jobs->self->now_ms < open->review_ms)
        return false;
    open->interval_ms = backoff_next_ms(&REVIEW, open->interval_ms);
    open->review_ms = jobs->self->now_ms + open->interval_ms;
    open->is_waiting = false;
    open->claim_count = 0;
    if (open->next >= open->count)
        open->next = 0;
    return true;
}

const struct open_item *open_next_item(struct job *job)
{
    struct open_occurrences *open = job->open;
    return open && open->next < open->count ? &open->items[open->next++] : NULL;
}

static void update_warning(struct jobs *jobs, struct job *job)
{
    struct open_occurrences *open = job->open;
    struct reason warning = {0};
    if (job->ownership.role == OWNER_STATE_OWNER && (open->count || open->is_waiting))
        warning = reason_make(REASON_EARLIER_RUNS_UNKNOWN, evidence_awaited_name(jobs, job));
    if (warning.packed[0] && open->was_full)
        reason_append(&warning, REASON_CONST(OPEN_LIST_FULL));
    if (strcmp(open->warning ? open->warning : "", warning.packed) == 0)
        return;
    if (!open->warning || (reason_find(warning.packed, REASON_OPEN_LIST_FULL) &&
                           !reason_find(open->warning, REASON_OPEN_LIST_FULL)))
        event_log_write(jobs->self, job, NULL, warning.packed);
    free(open->warning);
    open->warning = warning.packed[0] ? base_copy_text(warning.packed) : NULL;
}

void open_tidy(struct jobs *jobs, struct job *job)
{
    struct open_occurrences *open = job->open;
    if (!open)
        return;
    // A per-node job has open items only after damage to this node's storage.
    const int64_t until_ms = job->spec.is_per_node ? evidence_horizon_ms(jobs, job) : INT64_MAX;
    for (size_t i = open->count; i-- > 0;)
        if (is_obsolete(job, &open->items[i]) || has_run(jobs, job, &open->items[i]) ||
            open->items[i].first_ms >= until_ms)
            open_replace(job, &open->items[i], NULL);
    if (open->is_unwritten)
        write_list(jobs, job);
    update_warning(jobs, job);
    if (open->count || open->claim_count || open->is_waiting)
        return;
    open_free(open);
    OWN(job, open) = NULL;
}
