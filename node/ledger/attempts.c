#include "node/ledger/attempts.h"

#include "node/ledger/occurrence.h"
#include "node/ledger/row.h"
#include "proto/base/sorted.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KNOWN_CAUSE_MS (25 * 3600 * 1000LL) // how long a trigger event may still be redelivered
#define KNOWN_RETRY_MS (24 * 3600 * 1000LL) // maximum delay before a retry

void known_deinit(struct known *table)
{
    for (size_t i = 0; i < table->count; i++)
        free(table->items[i].attempts);
    free(table->items);
    *table = (struct known){0};
}

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

int known_key_compare_series(const struct known_key *a, const struct known_key *b)
{
    int order = ORDER(a->schedule_version, b->schedule_version);
    if (!order)
        order = ORDER(a->trigger, b->trigger);
    return order ? order : memcmp(&a->target, &b->target, sizeof a->target);
}

int known_key_compare(const struct known_key *a, const struct known_key *b)
{
    int order = ORDER(a->due_ms, b->due_ms);
    if (!order)
        order = known_key_compare_series(a, b);
    return order ? order : memcmp(&a->cause, &b->cause, sizeof a->cause);
}

int known_series_compare(const struct ledger_occurrence *a, const struct ledger_occurrence *b)
{
    const struct known_key left = known_key_of(a, 0), right = known_key_of(b, 0);
    int order = strcmp(a->job, b->job);
    if (!order)
        order = ORDER(a->life, b->life);
    return order ? order : known_key_compare_series(&left, &right);
}

bool known_series_overlap(const struct ledger_occurrence *a, int64_t a_last_ms,
                          const struct ledger_occurrence *b, int64_t b_last_ms)
{
    return a->due_ms <= b_last_ms && b->due_ms <= a_last_ms && hash_equal(&a->cause, &b->cause) &&
           known_series_compare(a, b) == 0;
}

static int compare(const void *element, const void *key)
{
    return known_key_compare(&((const struct known_due *)element)->key, key);
}

static bool find(const struct known *table, const struct known_key *key, size_t *ret_at)
{
    return sorted_find(SORTED(table->items, table->count, compare), key, ret_at);
}

struct known_due *known_find(const struct known *table, const struct known_key *key)
{
    size_t at;
    return find(table, key, &at) ? &table->items[at] : NULL;
}

static struct known_due *find_or_add(struct known *table, const struct ledger_occurrence *occurrence,
                                     int64_t due_ms)
{
    const struct known_key key = known_key_of(occurrence, due_ms);
    size_t at;
    if (!find(table, &key, &at))
        SORTED_INSERT(table->items, table->count, table->capacity, at)->key = key;
    return &table->items[at];
}

struct known_key known_key_of(const struct ledger_occurrence *occurrence, int64_t due_ms)
{
    return (struct known_key){.schedule_version = occurrence->schedule_version,
                              .trigger = occurrence->trigger,
                              .target = occurrence->target,
                              .due_ms = due_ms,
                              .cause = occurrence->cause};
}

struct ledger_occurrence known_occurrence(const char *job, uint64_t life, const struct known_key *key)
{
    struct ledger_occurrence occurrence = {.life = life,
                                           .schedule_version = key->schedule_version,
                                           .trigger = key->trigger,
                                           .target = key->target,
                                           .due_ms = key->due_ms,
                                           .cause = key->cause};
    snprintf(occurrence.job, sizeof occurrence.job, "%s", job);
    return occurrence;
}

struct known_attempt *known_find_attempt(const struct known_due *due, const struct run_id *run)
{
    return FIND_BY(due->attempts, due->attempt_count, run, run);
}

static struct known_attempt *attempt_add(const struct known *table, struct known_due *due,
                                         const struct row_run *run)
{
    size_t at = due->attempt_count;
    while (at > 0 && row_run_is_before(run, due->attempts[at - 1].number, &due->attempts[at - 1].run))
        at--;
    struct known_attempt *added = SORTED_INSERT(due->attempts, due->attempt_count, due->attempt_capacity, at);
    *added = (struct known_attempt){.number = run->attempt,
                                    .run = run->id,
                                    .executor = run->executor,
                                    .generation = run->generation,
                                    .takeover = table->takeover};
    return added;
}

static void raise_status(struct known_due *due, enum ledger_status status, int64_t at_ms)
{
    assert(status != LEDGER_OPEN);
    due->status = MAX_OF(due->status, status);
    // Never settle before the due time: a timestamp from a clock that is years behind would cause immediate
    // eviction.
    due->settled_ms = MAX_OF(due->settled_ms, MAX_OF(at_ms, due->key.due_ms));
}

void known_claim(struct known *table, const struct ledger_claim *claim)
{
    assert(claim->count <= 1 || claim->step_ms > 0); // otherwise one due time would have several runs
    const struct event_row row = {.kind = EVENT_ROW_CLAIM, .is.claim = *claim};
    struct row_run run;
    for (uint32_t i = 0; row_run(&row, i, &run); i++) {
        struct known_due *due = find_or_add(table, &claim->occurrence, run.due_ms);
        struct known_attempt *attempt = known_find_attempt(due, &run.id);
        if (!attempt)
            attempt = attempt_add(table, due, &run);
        else if (ledger_epoch_compare(&claim->epoch, &attempt->epoch) <= 0)
            continue; // only a new epoch, or a claim arriving after its result, updates the attempt
        attempt->epoch = claim->epoch;
        attempt->claimed_ms = claim->at_ms;
    }
}

void known_result(struct known *table, const struct ledger_result *result, const struct node_id *signer)
{
    const struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = *signer, .is.result = *result};
    struct row_run run;
    for (uint32_t i = 0; row_run(&row, i, &run); i++) {
        struct known_due *due = find_or_add(table, &result->occurrence, run.due_ms);
        struct known_attempt *attempt = known_find_attempt(due, &run.id);
        if (!attempt)
            attempt = attempt_add(table, due, &run);
        attempt->status = MAX_OF(attempt->status, result->status);
        attempt->has_started |= result->started_ms != 0;
        attempt->ended_ms = MAX_OF(attempt->ended_ms, ledger_result_ended_ms(result, i));
        raise_status(due, result->status, ledger_result_ended_ms(result, i));
    }
}

void known_verdict(struct known *table, const struct ledger_verdict *verdict)
{
    const struct ledger_occurrence *first = &verdict->occurrence;
    const struct known_key one = known_key_of(first, first->due_ms);
    assert(verdict->last_due_ms >= first->due_ms);
    if (!hash_is_zero(&first->cause))
        (void)find_or_add(table, first, first->due_ms);
    for (size_t i = 0; i < table->count; i++) {
        struct known_due *due = &table->items[i];
        const struct known_key *key = &due->key;
        if (key->due_ms >= first->due_ms && key->due_ms <= verdict->last_due_ms &&
            hash_equal(&key->cause, &first->cause) && known_key_compare_series(key, &one) == 0) {
            due->verdict = MAX_OF(due->verdict, verdict->status);
            raise_status(due, verdict->status, verdict->at_ms);
        }
    }
}

void known_clamp_times(struct known *table, int64_t now_ms)
{
    for (size_t i = 0; i < table->count; i++) {
        struct known_due *due = &table->items[i];
        due->settled_ms = MIN_OF(due->settled_ms, now_ms);
        for (size_t k = 0; k < due->attempt_count; k++) {
            due->attempts[k].claimed_ms = MIN_OF(due->attempts[k].claimed_ms, now_ms);
            due->attempts[k].ended_ms = MIN_OF(due->attempts[k].ended_ms, now_ms);
        }
    }
}

void known_remove(struct known *table, const struct known_key *key)
{
    size_t at;
    if (!find(table, key, &at))
        return;
    free(table->items[at].attempts);
    SORTED_REMOVE(table->items, table->count, at);
}

struct known_key known_parent_of(const struct known_key *key)
{
    struct known_key parent = *key;
    parent.target = (struct node_id){{0}};
    return parent;
}

struct known_due *known_next_task(const struct known *table, const struct known_key *parent,
                                  const struct known_due *last)
{
    size_t at = last ? (size_t)(last - table->items) + 1 : 0;
    if (!last)
        (void)find(table, parent, &at);
    for (; at < table->count && table->items[at].key.due_ms == parent->due_ms; at++) {
        const struct known_key *key = &table->items[at].key, its_parent = known_parent_of(key);
        if (!node_id_is_zero(&key->target) && known_key_compare(&its_parent, parent) == 0)
            return &table->items[at];
    }
    return NULL;
}

bool known_is_remote(const struct known_attempt *attempt)
{
    return attempt->epoch.number && !node_id_equal(&attempt->executor, &attempt->epoch.node);
}

bool known_is_superseded(const struct known_attempt *attempt, const struct known_attempt *by)
{
    int order = ledger_epoch_compare(&attempt->epoch, &by->epoch);
    if (!order)
        order = ORDER(attempt->number, by->number);
    return order ? order < 0 : known_is_remote(by) && !known_is_remote(attempt);
}

static const struct node_id *responsible_node(const struct known_attempt *attempt)
{
    return attempt->epoch.number ? &attempt->epoch.node : &attempt->executor;
}

size_t known_count_of(const struct known *table, const struct node_id *node)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++)
        for (size_t k = 0; k < table->items[i].attempt_count; k++)
            count += node_id_equal(responsible_node(&table->items[i].attempts[k]), node);
    return count;
}

void known_mark_running(struct known *table, const struct run_id *run, const struct ledger_epoch *epoch)
{
    for (size_t i = 0; i < table->count; i++) {
        struct known_attempt *attempt = known_find_attempt(&table->items[i], run);
        // The new owner tracks its own runs directly
        if (attempt && !node_id_equal(&attempt->executor, &epoch->node))
            attempt->running = *epoch;
    }
}

void known_begin_takeover(struct known *table)
{
    table->takeover++;
}

void known_clear_running(struct known *table)
{
    for (size_t i = 0; i < table->count; i++)
        for (size_t k = 0; k < table->items[i].attempt_count; k++)
            table->items[i].attempts[k].running = (struct ledger_epoch){0};
}

struct known_attempt *known_find_fanout(const struct known_due *due)
{
    for (size_t i = due->attempt_count; i-- > 0;) {
        struct known_attempt *attempt = &due->attempts[i];
        if (attempt->status == LEDGER_OPEN && attempt->running.number &&
            node_id_equal(&attempt->executor, &attempt->running.node))
            return attempt;
    }
    return NULL;
}

bool known_was_running(const struct known *table, const struct run_id *run, const struct ledger_epoch *epoch)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct known_attempt *attempt = known_find_attempt(&table->items[i], run);
        if (attempt)
            return ledger_epoch_compare(&attempt->running, epoch) == 0;
    }
    return false;
}

bool known_is_unqueried(const struct known *table, const struct known_due *due,
                        const struct ledger_epoch *epoch)
{
    for (size_t i = 0; i < due->attempt_count; i++)
        if (due->attempts[i].takeover == table->takeover &&
            ledger_epoch_compare(&due->attempts[i].epoch, epoch) < 0)
            return true;
    return false;
}

const struct known_attempt *known_open_above(const struct known_due *due, uint32_t number)
{
    const struct known_attempt *open = NULL;
    for (size_t i = 0; i < due->attempt_count; i++) {
        const struct known_attempt *attempt = &due->attempts[i];
        if (attempt->status == LEDGER_OPEN && attempt->number > number &&
            (!open || !known_is_superseded(attempt, open)))
            open = attempt;
    }
    return open;
}

const struct known_attempt *known_open_attempt(const struct known_due *due)
{
    return known_open_above(due, 0);
}

uint32_t known_last_attempt(const struct known_due *due)
{
    return due->attempt_count ? due->attempts[due->attempt_count - 1].number : 0;
}

const struct known_attempt *known_last_ended(const struct known_due *due)
{
    for (size_t i = due->attempt_count; i-- > 0;)
        if (due->attempts[i].status != LEDGER_OPEN)
            return &due->attempts[i];
    return NULL;
}

// Returns true if the occurrence is finished, even if an abandoned attempt has no result. It is not finished
// while a retry may still start, or while we schedule its tasks: evicting it then would restart them.
static bool is_settled(const struct known_due *due, int64_t before_ms)
{
    const struct known_attempt *ended = known_last_ended(due);
    const struct known_attempt *open = known_open_above(due, ended ? ended->number : 0);
    bool waits = open && open->number > 1 && due->verdict == LEDGER_OPEN && due->status < LEDGER_OK &&
                 due->settled_ms > before_ms - KNOWN_RETRY_MS;
    return !waits && due->status != LEDGER_OPEN && !known_find_fanout(due);
}

enum { KNOWN_CAUSE_COUNT_MAX = 2048 };

// Returns true if the occurrence can be evicted. One with a cause is kept longer, so its event cannot fire
// twice.
static bool is_old(const struct known_due *due, int64_t before_ms, size_t causes)
{
    bool is_kept = !hash_is_zero(&due->key.cause) && causes <= KNOWN_CAUSE_COUNT_MAX;
    return due->settled_ms < before_ms - (is_kept ? KNOWN_CAUSE_MS : 0);
}

static const struct known_due *find_parent(const struct known *table, const struct known_due *due)
{
    const struct known_key parent = known_parent_of(&due->key);
    return node_id_is_zero(&due->key.target) ? NULL : known_find(table, &parent);
}

const struct known_attempt *known_find_assigned(const struct known_due *due)
{
    for (size_t i = due->attempt_count; i-- > 0;)
        if (due->attempts[i].is_assigned && due->attempts[i].status == LEDGER_OPEN)
            return &due->attempts[i];
    return NULL;
}

// Evicts the tasks of settled fan-out runs. A run sorts before its tasks, so it is already in `kept`. A task
// that was dispatched to us stays longer: it may be queued here, and its owner may not consider the run
// settled.
static void evict_tasks(struct known *table, int64_t before_ms)
{
    struct known kept = {.items = table->items};
    for (size_t i = 0; i < table->count; i++) {
        struct known_due *due = &table->items[i];
        const struct known_due *parent = find_parent(&kept, due);
        if (parent && is_settled(parent, before_ms) &&
            (parent->settled_ms < before_ms || !known_find_assigned(due)))
            free(due->attempts);
        else
            kept.items[kept.count++] = *due;
    }
    table->count = kept.count;
}

void known_evict(struct known *table, int64_t before_ms, size_t keep)
{
    size_t settled = 0, kept = 0, causes = 0;
    evict_tasks(table, before_ms);
    for (size_t i = 0; i < table->count; i++) {
        settled += is_settled(&table->items[i], before_ms);
        causes += !hash_is_zero(&table->items[i].key.cause);
    }
    for (size_t i = 0; i < table->count; i++) {
        struct known_due *due = &table->items[i];
        if (is_settled(due, before_ms) && is_old(due, before_ms, causes) && settled > keep &&
            !find_parent(&(struct known){.items = table->items, .count = kept}, due)) {
            free(due->attempts);
            causes -= !hash_is_zero(&due->key.cause);
            settled--;
            continue;
        }
        table->items[kept++] = *due;
    }
    assert(kept >= MIN_OF(keep, table->count));
    table->count = kept;
}

bool known_is_backfill(const struct known_key *key)
{
    return key->due_ms != 0 && !hash_is_zero(&key->cause);
}

bool known_is_event(const struct known_key *key)
{
    return key->trigger != OCCURRENCE_ORDER && key->due_ms == 0 && !hash_is_zero(&key->cause);
}
