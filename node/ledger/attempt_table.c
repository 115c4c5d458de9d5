#include "node/ledger/attempt_table.h"

#include "node/ledger/chain_key.h"
#include "node/ledger/collection_failure.h"
#include "node/ledger/failure_receipts.h"
#include "node/ledger/finished_causes.h"
#include "node/ledger/kept_sets.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MODULE attempts

#define RETRY_KEEP_MS (24 * 3600 * 1000LL) // maximum delay before a retry

static void free_attempts(struct attempts_row *due)
{
    for (size_t i = 0; i < due->attempt_count; i++)
        free(due->attempts[i].values);
    free(due->attempts);
}

void attempts_deinit(struct attempt_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        free_attempts(&table->items[i]);
    free(table->items);
    finished_free(table->finished);
    receipts_free(table->receipts);
    kept_sets_free(table->sets);
    memset(table, 0, sizeof *table);
}

int attempts_key_compare_series(const struct attempts_key *a, const struct attempts_key *b)
{
    int order = ORDER_OF(a->schedule_version, b->schedule_version);
    if (!order)
        order = ORDER_OF(a->trigger, b->trigger);
    return order ? order : memcmp(&a->target, &b->target, sizeof a->target);
}

int attempts_key_compare(const struct attempts_key *a, const struct attempts_key *b)
{
    int order = ORDER_OF(a->due_ms, b->due_ms);
    if (!order)
        order = attempts_key_compare_series(a, b);
    return order ? order : memcmp(&a->cause, &b->cause, sizeof a->cause);
}

uint64_t attempts_key_hash(const char *job, uint64_t incarnation, const struct attempts_key *key)
{
    const uint64_t parts[] = {short_hash(key->target.b, bytes_of_text(job)), incarnation,
                              key->schedule_version, key->trigger, (uint64_t)key->due_ms};
    return short_hash(key->cause.b, bytes_of(parts, sizeof parts));
}

int attempts_series_compare(const struct ledger_occurrence *a, const struct ledger_occurrence *b)
{
    const struct attempts_key left = attempts_key_of(a, 0), right = attempts_key_of(b, 0);
    int order = strcmp(a->job, b->job);
    if (!order)
        order = ORDER_OF(a->incarnation, b->incarnation);
    return order ? order : attempts_key_compare_series(&left, &right);
}

bool attempts_series_overlap(const struct ledger_occurrence *a, int64_t a_last_ms,
                             const struct ledger_occurrence *b, int64_t b_last_ms)
{
    return a->due_ms <= b_last_ms && b->due_ms <= a_last_ms && hash_equal(&a->cause, &b->cause) &&
           attempts_series_compare(a, b) == 0;
}

static int compare(const void *element, const void *key)
{
    return attempts_key_compare(&((const struct attempts_row *)element)->key, key);
}

static bool find(const struct attempt_table *table, const struct attempts_key *key, size_t *ret_at)
{
    return sorted_find(SORTED(table->items, table->count, compare), key, ret_at);
}

struct attempts_row *attempts_find(const struct attempt_table *table, const struct attempts_key *key)
{
    size_t at;
    return find(table, key, &at) ? &table->items[at] : NULL;
}

bool attempts_is_provisional(const char *reason)
{
    return reason_find(reason, REASON_UPSTREAM_TASK_NOT_OK) || reason_find(reason, REASON_UNTIL_UNDRAINED);
}

bool attempts_is_unowed(const char *reason)
{
    const enum reason_code code = reason_code(reason);
    return code == REASON_REQUESTED_NODES_UNKNOWN || code == REASON_REMOVED_BEFORE_DUE;
}

bool attempts_is_handled(const struct attempt_table *table, const struct attempts_key *key)
{
    const struct attempts_row *due = attempts_find(table, key);
    return due ? !due->is_provisional : finished_find(table->finished, key) != NULL;
}

bool attempts_is_known(const struct attempt_table *table, const struct attempts_key *key)
{
    return attempts_find(table, key) || finished_find(table->finished, key);
}

int64_t attempts_claimed_ms(const struct attempt_table *table, const struct attempts_key *key)
{
    const struct attempts_row *due = attempts_find(table, key);
    const struct finished_run *run = due ? NULL : finished_find(table->finished, key);
    if (due)
        return due->attempt_count && !due->earliest_claim_ms ? due->settled_ms : due->earliest_claim_ms;
    return run && run->has_attempt ? (int64_t)run->at_ms : 0;
}

// Returns the occurrence to which a record is about to be applied. Discards its provisional skip record.
static struct attempts_row *find_or_add(struct attempt_table *table,
                                        const struct ledger_occurrence *occurrence, int64_t due_ms)
{
    const struct attempts_key key = attempts_key_of(occurrence, due_ms);
    size_t at;
    if (!find(table, &key, &at))
        SORTED_INSERT(OWN(table, items), OWN(table, count), OWN(table, capacity), at)->key = key;
    else if (table->items[at].is_provisional)
        table->items[at] = (struct attempts_row){.key = key};
    finished_restore(table->finished, &table->items[at]);
    return &table->items[at];
}

struct attempts_key attempts_key_of(const struct ledger_occurrence *occurrence, int64_t due_ms)
{
    return (struct attempts_key){.schedule_version = occurrence->schedule_version,
                                 .trigger = occurrence->trigger,
                                 .target = occurrence->target,
                                 .due_ms = due_ms,
                                 .cause = occurrence->cause};
}

struct ledger_occurrence attempts_occurrence(const char *job, uint64_t incarnation,
                                             const struct attempts_key *key)
{
    struct ledger_occurrence occurrence = {.incarnation = incarnation,
                                           .schedule_version = key->schedule_version,
                                           .trigger = key->trigger,
                                           .target = key->target,
                                           .due_ms = key->due_ms,
                                           .cause = key->cause};
    snprintf(occurrence.job, sizeof occurrence.job, "%s", job);
    return occurrence;
}

struct attempt *attempts_find_attempt(const struct attempts_row *due, const struct run_id *run)
{
    return FIND_BY(due->attempts, due->attempt_count, run, run);
}

static struct attempt *attempt_add(struct attempt_table *table, struct attempts_row *due,
                                   const struct row_run *run)
{
    size_t at = due->attempt_count;
    while (at > 0 && row_run_is_before(run, due->attempts[at - 1].number, &due->attempts[at - 1].run))
        at--;
    struct attempt *added = SORTED_INSERT(due->attempts, due->attempt_count, due->attempt_capacity, at);
    *added = (struct attempt){.number = run->attempt,
                              .run = run->id,
                              .executor = run->executor,
                              .generation = run->generation,
                              .takeover = table->takeover};
    OWN(table, attempt_bound)++;
    return added;
}

static void raise_status(struct attempts_row *due, enum ledger_status status, int64_t at_ms)
{
    assert(status != LEDGER_OPEN);
    OWN(due, status) = MAX_OF(OWN(due, status), status);
    // The finish time is never earlier than the due time. Otherwise a record from a clock that is years
    // behind would get the occurrence evicted immediately.
    due->settled_ms = MAX_OF(due->settled_ms, MAX_OF(at_ms, due->key.due_ms));
}

static void update_skip(struct attempts_row *due)
{
    bool has_run = false;
    for (size_t i = 0; i < due->attempt_count; i++)
        has_run |= due->attempts[i].number >= due->vote_attempt && due->attempts[i].status > LEDGER_LOST;
    due->skip = (enum ledger_status)(has_run ? due->firm_skip : MAX_OF(due->firm_skip, due->vote_skip));
}

static void add_skip(struct attempts_row *due, const struct ledger_skip *skip)
{
    const enum reason_code code = reason_code(skip->reason);
    if (code == REASON_NO_MAJORITY || code == REASON_VOTES_TAKEN) {
        const int64_t attempt = MIN_OF(reason_number(skip->reason, "attempt"), LIMIT_ATTEMPT_MAX);
        due->vote_attempt = (uint8_t)MAX_OF(attempt, due->vote_attempt);
        due->vote_skip = MAX_OF(due->vote_skip, (uint8_t)skip->status);
    } else {
        due->firm_skip = MAX_OF(due->firm_skip, (uint8_t)skip->status);
    }
    update_skip(due);
}

void attempts_keep_set(struct attempt_table *table, struct bytes set)
{
    kept_sets_add(&OWN(table, sets), table, set);
}

void attempts_claim(struct attempt_table *table, const struct ledger_claim *claim)
{
    // A claim for several runs must give each a different due time
    assert(claim->count <= 1 || claim->step_ms > 0);
    const struct event_row row = {.kind = EVENT_ROW_CLAIM, .is.claim = *claim};
    struct row_run run;
    receipts_add(&OWN(table, receipts), &claim->occurrence, claim->attempt - 1, &claim->receipt);
    attempts_keep_set(table, claim->parameters);
    for (uint32_t i = 0; row_run(&row, i, &run); i++) {
        struct attempts_row *due = find_or_add(table, &claim->occurrence, run.due_ms);
        if (!due->earliest_claim_ms || claim->at_ms < due->earliest_claim_ms)
            due->earliest_claim_ms = claim->at_ms;
        if (!due->local_ms)
            due->local_ms = claim->local_ms;
        if (ledger_root_is_zero(&due->root))
            due->root = claim->root;
        struct attempt *attempt = attempts_find_attempt(due, &run.id);
        int order = attempt ? ledger_epoch_compare(&claim->epoch, &attempt->epoch) : 1;
        if (!attempt)
            attempt = attempt_add(table, due, &run);
        if (attempt->status == LEDGER_OPEN && (order ? order > 0 : claim->at_ms >= attempt->definition_ms)) {
            attempt->definition = claim->definition;
            attempt->definition_ms = claim->at_ms;
            attempt->waived_count = (uint8_t)claim->waived_count;
        }
        if (claim->node_count && (!attempt->node_count || claim->at_ms >= attempt->definition_ms))
            attempt->node_count = (uint16_t)claim->node_count;
        if (order <= 0)
            continue; // the attempt already has a claim of this epoch or a newer one
        attempt->epoch = claim->epoch;
        attempt->claimed_ms = claim->at_ms;
    }
}

static enum attempts_loss loss_of(const struct ledger_result *result)
{
    const bool was_running = result->status == LEDGER_LOST && result->started_ms;
    const enum reason_code code = was_running ? reason_code(result->reason) : REASON_NONE;
    return code == REASON_MACHINE_RESTARTED || code == REASON_AGENT_DIED ? ATTEMPTS_LOSS_DIED
           : code == REASON_AGENT_STOPPED || code == REASON_HANDED_BACK  ? ATTEMPTS_LOSS_STOPPED
                                                                         : ATTEMPTS_LOSS_NONE;
}

void attempts_result(struct attempt_table *table, const struct ledger_result *result,
                     const struct node_id *signer)
{
    const struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = *signer, .is.result = *result};
    struct row_run run;
    receipts_add(&OWN(table, receipts), &result->occurrence, result->attempt, &result->receipt);
    attempts_keep_set(table, result->parameters);
    for (uint32_t i = 0; row_run(&row, i, &run); i++) {
        struct attempts_row *due = find_or_add(table, &result->occurrence, run.due_ms);
        if (ledger_root_is_zero(&due->root))
            due->root = result->root;
        struct attempt *attempt = attempts_find_attempt(due, &run.id);
        if (!attempt)
            attempt = attempt_add(table, due, &run);
        attempt->status = MAX_OF(attempt->status, result->status);
        attempt->loss = MAX_OF(attempt->loss, (uint8_t)loss_of(result));
        attempt->definition = result->definition;
        attempt->files = result->files.size_bytes ? result->files : attempt->files;
        attempt->list_tag = MAX_OF(attempt->list_tag, result->list_tag);
        if (!attempt->values)
            attempt->values = row_copy_item_values(result);
        attempt->has_failed_collection |= collection_failure_find(result->reason) != NULL;
        if (reason_code(result->reason) == REASON_ROLLOUT_AWAITS_NODES)
            attempt->awaited_total =
                (uint16_t)MIN_OF(MAX_OF(reason_number(result->reason, "total"), 1), LIMIT_MEMBER_COUNT_MAX);
        attempt->awaits_silent |= reason_find(result->reason, REASON_ROLLOUT_NODE_DIED) != NULL;
        attempt->waived_count = (uint8_t)result->waived_count;
        attempt->started_ms = MAX_OF(attempt->started_ms, ledger_result_started_ms(result, i));
        attempt->has_started |= result->started_ms != 0;
        attempt->ended_ms = MAX_OF(attempt->ended_ms, ledger_result_ended_ms(result, i));
        raise_status(due, result->status, ledger_result_ended_ms(result, i));
        if (due->vote_skip)
            update_skip(due);
    }
}

void attempts_skip(struct attempt_table *table, const struct ledger_skip *skip)
{
    const struct ledger_occurrence *first = &skip->occurrence;
    const struct attempts_key one = attempts_key_of(first, first->due_ms);
    assert(skip->last_due_ms >= first->due_ms);
    const bool is_provisional = attempts_is_provisional(skip->reason) && !chain_key_is_unreached(skip);
    const struct attempts_row *known = attempts_find(table, &one);
    if (is_provisional &&
        (attempts_is_handled(table, &one) || (known && known->root.pass.at_ms >= skip->root.pass.at_ms)))
        return;
    if (run_kind_of(first) != RUN_CALENDAR) {
        struct attempts_row *row = find_or_add(table, first, first->due_ms);
        row->is_provisional = is_provisional;
        ledger_pass_merge(&row->root.pass, skip->root.pass);
    }
    const struct attempts_key last = attempts_key_of(first, skip->last_due_ms);
    size_t at;
    for ((void)find(table, &one, &at); at < table->count && compare(&table->items[at], &last) <= 0; at++) {
        struct attempts_row *due = &table->items[at];
        if (hash_equal(&due->key.cause, &first->cause) && attempts_key_compare_series(&due->key, &one) == 0) {
            add_skip(due, skip);
            raise_status(due, skip->status, skip->at_ms);
        }
    }
}

void attempts_reopen_unvoted(struct attempts_row *due)
{
    if (OWN(due, status) != LEDGER_BLOCKED || due->firm_skip || attempts_last_ended(due))
        return;
    OWN(due, status) = due->skip = LEDGER_OPEN;
    due->vote_skip = LEDGER_OPEN;
}

void attempts_clamp_times(struct attempt_table *table, int64_t now_ms)
{
    for (size_t i = 0; i < table->count; i++) {
        struct attempts_row *due = &table->items[i];
        due->settled_ms = MIN_OF(due->settled_ms, now_ms);
        for (size_t k = 0; k < due->attempt_count; k++) {
            due->attempts[k].claimed_ms = MIN_OF(due->attempts[k].claimed_ms, now_ms);
            due->attempts[k].ended_ms = MIN_OF(due->attempts[k].ended_ms, now_ms);
        }
    }
}

void attempts_remove(struct attempt_table *table, const struct attempts_key *key)
{
    size_t at;
    if (!find(table, key, &at))
        return;
    free_attempts(&table->items[at]);
    SORTED_REMOVE(OWN(table, items), OWN(table, count), at);
}

struct attempts_key attempts_parent_of(const struct attempts_key *key)
{
    struct attempts_key parent = *key;
    parent.target = (struct node_id){{0}};
    return parent;
}

struct attempts_row *attempts_next_task(const struct attempt_table *table, const struct attempts_key *parent,
                                        const struct attempts_row *last)
{
    size_t at = last ? (size_t)(last - table->items) + 1 : 0;
    if (!last)
        (void)find(table, parent, &at);
    // Rows are ordered by target before cause, so this is a skip scan over the targets
    while (at < table->count && run_target_of(&parent->target) == RUN_ANY_NODE) {
        struct attempts_key key = table->items[at].key;
        if (key.due_ms != parent->due_ms || key.schedule_version != parent->schedule_version ||
            key.trigger != parent->trigger)
            break;
        const int order = run_target_of(&key.target) == RUN_ANY_NODE
                              ? 1
                              : memcmp(&key.cause, &parent->cause, sizeof key.cause);
        if (order == 0)
            return &table->items[at];
        key.cause = parent->cause;
        if (order > 0)
            memset(&key.cause, 0xff, sizeof key.cause);
        const size_t from = at;
        (void)find(table, &key, &at);
        at = MAX_OF(at, from + 1);
    }
    return NULL;
}

bool attempts_is_remote(const struct attempt *attempt)
{
    return attempt->epoch.number && !node_id_equal(&attempt->executor, &attempt->epoch.node);
}

bool attempts_is_superseded(const struct attempt *attempt, const struct attempt *by)
{
    int order = ledger_epoch_compare(&attempt->epoch, &by->epoch);
    if (!order)
        order = ORDER_OF(attempt->number, by->number);
    return order ? order < 0 : attempts_is_remote(by) && !attempts_is_remote(attempt);
}

static const struct node_id *responsible_node(const struct attempt *attempt)
{
    return attempt->epoch.number ? &attempt->epoch.node : &attempt->executor;
}

size_t attempts_count_of(const struct attempt_table *table, const struct node_id *node)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++)
        for (size_t k = 0; k < table->items[i].attempt_count; k++)
            count += node_id_equal(responsible_node(&table->items[i].attempts[k]), node);
    return count;
}

void attempts_mark_running(struct attempt_table *table, const struct run_id *run,
                           const struct ledger_epoch *epoch)
{
    for (size_t i = 0; i < table->count; i++) {
        struct attempt *attempt = attempts_find_attempt(&table->items[i], run);
        // Mark only runs on other nodes. The job's new owner (epoch->node) already tracks its own runs as
        // local processes.
        if (attempt && !node_id_equal(&attempt->executor, &epoch->node)) {
            attempt->running = *epoch;
            attempt->is_deferred = false;
        }
    }
}

void attempts_begin_takeover(struct attempt_table *table)
{
    OWN(table, takeover)++;
}

void attempts_clear_running(struct attempt_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        for (size_t k = 0; k < table->items[i].attempt_count; k++)
            table->items[i].attempts[k].running = (struct ledger_epoch){0};
}

// Returns true if the occurrence is finished; an abandoned attempt needs no result for that.
// An occurrence is not finished while a retry may still start, or while this node is scheduling its tasks,
// because they would start again if it were removed from memory.
static bool is_settled(const struct attempts_row *due, int64_t before_ms)
{
    const struct attempt *ended = attempts_last_ended(due);
    const struct attempt *open = attempts_open_above(due, ended ? ended->number : 0);
    bool waits =
        open && open->number > 1 && due->skip == LEDGER_OPEN && OWN(due, status) < LEDGER_OK &&
        due->settled_ms > before_ms - (ended && ended->awaited_total ? LIMIT_ROLLOUT_MS_MAX : RETRY_KEEP_MS);
    return !waits && OWN(due, status) != LEDGER_OPEN && !attempts_find_fanout(due);
}

static int by_time(const void *a, const void *b)
{
    return ORDER_OF(*(const int64_t *)a, *(const int64_t *)b);
}

// Returns the time before which finished manual and event-triggered occurrences may be evicted. They are kept
// longer than others, so that the same request or event cannot start a second run. The newest are kept,
// because their causes are the ones that may still be offered, and because they count towards the job's rate.
static int64_t causes_before_ms(const struct attempt_table *table, int64_t before_ms)
{
    const int64_t expired_ms = before_ms - ATTEMPTS_CAUSE_KEEP_MS;
    size_t count = 0;
    if (table->count <= ATTEMPTS_CAUSE_COUNT + ATTEMPTS_CAUSE_COUNT / 16) // so that few calls have to sort
        return expired_ms;
    AUTO_FREE int64_t *times_ms = base_alloc(table->count, sizeof *times_ms);
    for (size_t i = 0; i < table->count; i++)
        if (run_kind_of_key(&table->items[i].key) != RUN_CALENDAR)
            times_ms[count++] = table->items[i].settled_ms;
    if (count <= ATTEMPTS_CAUSE_COUNT)
        return expired_ms;
    qsort(times_ms, count, sizeof *times_ms, by_time);
    return MAX_OF(expired_ms, MIN_OF(times_ms[count - ATTEMPTS_CAUSE_COUNT], before_ms));
}

static const struct attempts_row *find_parent(const struct attempt_table *table,
                                              const struct attempts_row *due)
{
    const struct attempts_key parent = attempts_parent_of(&due->key);
    return run_target_of(&due->key.target) == RUN_ANY_NODE ? NULL : attempts_find(table, &parent);
}

const struct attempt *attempts_find_assigned(const struct attempts_row *due)
{
    for (size_t i = due->attempt_count; i-- > 0;)
        if (due->attempts[i].is_assigned && due->attempts[i].status == LEDGER_OPEN)
            return &due->attempts[i];
    return NULL;
}

static bool was_assigned(const struct attempts_row *due)
{
    for (size_t i = 0; i < due->attempt_count; i++)
        if (due->attempts[i].is_assigned)
            return true;
    return false;
}

// Removes the tasks of finished fan-out runs from memory. A run sorts before its tasks, so whether it stays
// is already known when they are examined. A task that another node sent here is kept longer: it may still be
// queued, and once it has ended, only its row keeps a delayed copy of the dispatch from starting it again.
static void evict_tasks(struct attempt_table *table, int64_t before_ms)
{
    struct attempt_table kept = {.items = table->items};
    for (size_t i = 0; i < table->count; i++) {
        struct attempts_row *due = &table->items[i];
        const struct attempts_row *parent = find_parent(&kept, due);
        if (parent && is_settled(parent, before_ms) &&
            (MAX_OF(parent->settled_ms, due->settled_ms) < before_ms || !was_assigned(due)))
            free_attempts(due);
        else
            kept.items[OWN(&kept, count)++] = *due;
    }
    OWN(table, count) = kept.count;
}

// Frees the unused part of a table that is less than three quarters full. A catch-up passes a job's whole
// history through the table, which would otherwise keep that size.
static void shrink(struct attempt_table *table)
{
    const size_t wanted = table->count + 1;
    if (table->capacity <= wanted + wanted / 3)
        return;
    OWN(table, items) = base_resize(table->items, wanted, sizeof *table->items);
    OWN(table, capacity) = wanted;
}

// Frees all attempts and allocates them again, so that they fill the smallest gaps of the heap. Those that
// arrived in a catch-up lie scattered among its freed buffers, where each keeps a page resident.
static void defragment(struct attempt_table *table)
{
    CLEANUP(buffer_deinit) struct buffer saved = {0};
    for (struct attempts_row *due = table->items; due < table->items + table->count; due++) {
        buffer_add(&saved, due->attempts, due->attempt_count * sizeof *due->attempts);
        free(due->attempts);
    }
    struct reader reader = reader_of(buffer_view(&saved));
    for (struct attempts_row *due = table->items; due < table->items + table->count; due++) {
        const size_t size = due->attempt_count * sizeof *due->attempts;
        due->attempts = size ? base_copy(reader_bytes(&reader, size).data, size) : NULL;
        due->attempt_capacity = due->attempt_count;
    }
}

void attempts_evict(struct attempt_table *table, int64_t before_ms, size_t keep)
{
    size_t settled = 0, kept = 0;
    OWN(table, attempt_bound) = 0;
    evict_tasks(table, before_ms);
    const int64_t causes_ms = causes_before_ms(table, before_ms);
    for (size_t i = 0; i < table->count; i++)
        settled += is_settled(&table->items[i], before_ms);
    for (size_t i = 0; i < table->count; i++) {
        struct attempts_row *due = &table->items[i];
        const bool is_old =
            due->settled_ms < (run_kind_of_key(&due->key) == RUN_CALENDAR ? before_ms : causes_ms) &&
            (!due->needed_ms || due->needed_ms < before_ms);
        if (is_settled(due, before_ms) && is_old && settled > keep &&
            !find_parent(&(struct attempt_table){.items = table->items, .count = kept}, due)) {
            finished_add(&OWN(table, finished), due);
            free_attempts(due);
            settled--;
            continue;
        }
        OWN(table, attempt_bound) += (uint32_t)due->attempt_count;
        table->items[kept++] = *due;
    }
    assert(kept >= MIN_OF(keep, table->count));
    const bool has_evicted = kept < table->count;
    OWN(table, count) = kept;
    shrink(table);
    if (has_evicted)
        defragment(table);
}

static bool is_evictable(const struct attempt_table *table, const struct attempts_row *due,
                         const struct node_id *node)
{
    for (size_t i = 0; i < due->attempt_count; i++)
        if (!node_id_equal(responsible_node(&due->attempts[i]), node))
            return false;
    return due->attempt_count && is_settled(due, INT64_MIN / 2) && !find_parent(table, due) &&
           !attempts_next_task(table, &due->key, due);
}

struct finished {
    int64_t settled_ms;
    size_t index;
};

static int by_settled(const void *a, const void *b)
{
    const struct finished *left = a, *right = b;
    int order = ORDER_OF(left->settled_ms, right->settled_ms);
    return order ? order : ORDER_OF(left->index, right->index);
}

// Evicts the `count` rows of `found` that finished first.
static void evict_first(struct attempt_table *table, struct finished *found, size_t found_count, size_t count)
{
    AUTO_FREE bool *is_evicted = base_alloc(table->count + 1, sizeof *is_evicted);
    size_t kept = 0;
    qsort(found, found_count, sizeof *found, by_settled);
    for (size_t i = 0; i < MIN_OF(count, found_count); i++) {
        is_evicted[found[i].index] = true;
        finished_add(&OWN(table, finished), &table->items[found[i].index]);
        free_attempts(&table->items[found[i].index]);
    }
    for (size_t i = 0; i < table->count; i++)
        if (!is_evicted[i])
            table->items[kept++] = table->items[i];
    OWN(table, count) = kept;
}

void attempts_evict_oldest(struct attempt_table *table, const struct node_id *node, size_t count)
{
    AUTO_FREE struct finished *found = base_alloc(table->count + 1, sizeof *found);
    size_t found_count = 0;
    for (size_t i = 0; i < table->count; i++)
        if (is_evictable(table, &table->items[i], node))
            found[found_count++] = (struct finished){table->items[i].settled_ms, i};
    evict_first(table, found, found_count, count);
}

static bool may_condense(const struct attempt_table *table, const struct attempts_row *due,
                         uint32_t prompt_triggers, int64_t before_ms)
{
    if (!finished_accepts(&due->key) || due->is_provisional || !is_settled(due, before_ms) ||
        find_parent(table, due))
        return false;
    if (due->settled_ms < before_ms)
        return (due->firm_skip || OWN(due, status) > LEDGER_LOST) &&
               !attempts_next_task(table, &due->key, due);
    return run_kind_of_key(&due->key) == RUN_EVENT && prompt_triggers >> due->key.trigger & 1 &&
           OWN(due, status) == LEDGER_OK && due->attempt_count == 1 && due->attempts->has_started &&
           !was_assigned(due);
}

void attempts_condense(struct attempt_table *table, uint32_t prompt_triggers, int64_t before_ms, size_t keep)
{
    AUTO_FREE struct finished *found = base_alloc(table->count + 1, sizeof *found);
    size_t found_count = 0;
    for (size_t i = 0; i < table->count; i++)
        if (may_condense(table, &table->items[i], prompt_triggers, before_ms))
            found[found_count++] = (struct finished){table->items[i].settled_ms, i};
    evict_first(table, found, found_count, found_count - MIN_OF(found_count, keep));
}

bool attempts_was_busy(const struct attempt_table *table, const struct attempts_key *except, int64_t at_ms)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct attempts_row *due = &table->items[i];
        if (due->attempt_count && due->earliest_claim_ms <= at_ms &&
            (due->settled_ms > at_ms || !is_settled(due, at_ms)) &&
            !hash_equal(&due->key.cause, &except->cause))
            return true;
    }
    return table->finished && table->finished->settled_ms > at_ms;
}
