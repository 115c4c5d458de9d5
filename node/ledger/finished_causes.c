#include "node/ledger/finished_causes.h"

#include "node/ledger/occurrence_id.h"
#include "proto/base/base.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>

#define MODULE attempts

enum { SKEW_MS = 5000 }; // a run is dated by its owner's clock, which may be behind that of its cause
#define TIME_MASK ((INT64_C(1) << 44) - 1)
static_assert(LIMIT_TRIGGER_COUNT_MAX <= 16 && LEDGER_OK < 16, "the values must fit their fields");
static_assert((OCCURRENCE_RUN_REQUEST & 31) == FINISHED_REQUEST, "a trigger is cut to five bits");

void finished_free(struct finished_causes *finished)
{
    if (finished)
        free(finished->items);
    free(finished);
}

bool finished_accepts(const struct attempts_key *key)
{
    return !key->due_ms && run_kind_of_key(key) != RUN_CALENDAR &&
           (key->trigger < LIMIT_TRIGGER_COUNT_MAX || key->trigger == OCCURRENCE_RUN_REQUEST);
}

static struct finished_run run_of(const struct attempts_key *key)
{
    return (struct finished_run){.prefix = bytes_load(key->cause.b, 8) ^ bytes_load(key->target.b, 8) ^
                                           bytes_load(key->target.b + NODE_ID_SIZE - 8, 8),
                                 .version = key->schedule_version & (FINISHED_VERSION_COUNT - 1),
                                 .trigger = key->trigger & 31U,
                                 .has_target = run_target_of(&key->target) != RUN_ANY_NODE};
}

static int series_of(const struct finished_run *run)
{
    return run->version << 6 | run->trigger << 1 | run->has_target;
}

static int compare(const void *left, const void *right)
{
    const struct finished_run *a = left, *b = right;
    return a->prefix == b->prefix ? series_of(a) - series_of(b) : a->prefix < b->prefix ? -1 : 1;
}

const struct finished_run *finished_find(const struct finished_causes *finished,
                                         const struct attempts_key *key)
{
    size_t at;
    if (!finished || !finished_accepts(key))
        return NULL;
    const struct finished_run run = run_of(key);
    return sorted_find(SORTED(finished->items, finished->count, compare), &run, &at) ? &finished->items[at]
                                                                                     : NULL;
}

void finished_expire(struct finished_causes *finished, int64_t before_ms)
{
    size_t kept = 0;
    if (!finished)
        return;
    for (size_t i = 0; i < finished->count; i++) {
        const int64_t at_ms = (int64_t)finished->items[i].at_ms;
        if (at_ms < before_ms)
            finished->forgotten_ms = MAX_OF(finished->forgotten_ms, at_ms);
        else
            finished->items[kept++] = finished->items[i];
    }
    finished->count = kept;
}

static int newest_first(const void *left, const void *right)
{
    const struct finished_run *a = left, *b = right;
    return a->at_ms == b->at_ms ? compare(a, b) : a->at_ms > b->at_ms ? -1 : 1;
}

static void trim(struct finished_causes *finished)
{
    qsort(finished->items, finished->count, sizeof *finished->items, newest_first);
    finished->count = ATTEMPTS_CAUSE_COUNT;
    finished->forgotten_ms = MAX_OF(finished->forgotten_ms, (int64_t)finished->items[finished->count].at_ms);
    qsort(finished->items, finished->count, sizeof *finished->items, compare);
}

void finished_add(struct finished_causes **finished, const struct attempts_row *row)
{
    struct finished_run run = run_of(&row->key);
    const int64_t claimed_ms = attempts_first_claimed_ms(row);
    size_t at;
    if (!finished_accepts(&row->key) || row->is_provisional)
        return;
    struct finished_causes *cache = *finished = *finished ? *finished : base_alloc(1, sizeof **finished);
    run.at_ms = (uint64_t)MIN_OF(claimed_ms ? claimed_ms : row->settled_ms, TIME_MASK) & TIME_MASK;
    run.status = OWN(row, status) & 15U;
    run.has_attempt = row->attempt_count || row->earliest_claim_ms;
    cache->settled_ms = MAX_OF(cache->settled_ms, row->settled_ms);
    if (!sorted_find(SORTED(cache->items, cache->count, compare), &run, &at))
        *SORTED_INSERT(cache->items, cache->count, cache->capacity, at) = run;
    if (cache->count > ATTEMPTS_CAUSE_COUNT + ATTEMPTS_CAUSE_COUNT / 8) // so that few calls have to sort
        trim(cache);
}

struct attempts_row finished_row(const struct finished_run *run, uint64_t version)
{
    struct attempts_row row = {.key.schedule_version =
                                   version - (version - run->version) % FINISHED_VERSION_COUNT,
                               .key.trigger = run->trigger,
                               .settled_ms = (int64_t)run->at_ms};
    OWN(&row, status) = (enum ledger_status)run->status;
    return row;
}

void finished_restore(struct finished_causes *finished, struct attempts_row *row)
{
    const struct finished_run *run = finished_find(finished, &row->key);
    if (!run)
        return;
    OWN(row, status) = (enum ledger_status)run->status;
    row->skip = OWN(row, status) == LEDGER_OK ? LEDGER_OPEN : OWN(row, status);
    row->firm_skip = (uint8_t)row->skip;
    row->settled_ms = (int64_t)run->at_ms;
    row->earliest_claim_ms = run->has_attempt ? row->settled_ms : 0;
    SORTED_REMOVE(finished->items, finished->count, (size_t)(run - finished->items));
}

bool finished_may_lack(const struct finished_causes *finished, int64_t at_ms)
{
    return finished && finished->forgotten_ms && at_ms - SKEW_MS <= finished->forgotten_ms;
}

struct finished_starts finished_count_starts(const struct finished_causes *finished,
                                             const struct attempts_key *series, int64_t since_ms)
{
    const struct finished_run wanted = run_of(series);
    struct finished_starts starts = {.last_ms = INT64_MIN};
    for (size_t i = 0; finished && i < finished->count; i++) {
        const struct finished_run *run = &finished->items[i];
        if (!run->has_attempt || (int64_t)run->at_ms <= since_ms || series_of(run) != series_of(&wanted))
            continue;
        starts.count++;
        starts.last_ms = MAX_OF(starts.last_ms, (int64_t)run->at_ms);
    }
    return starts;
}
