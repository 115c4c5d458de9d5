#include "node/core/fleet/state/quarantine.h"

#include "crdt/authority_log.h"
#include "crdt/fair_share.h"
#include "crdt/job_table.h"
#include "proto/base/sorted_array.h"
#include "proto/base/time_units.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

enum { CRASH_COUNT_MIN = 2, NOT_LOADED_WEIGHT = 4 };

// A key's window outlasts its quarantine, so that a relapse costs one crash. The other is short, because a
// rare fault that no key causes must not stop all of them.
enum { TERM_MS = HOUR_MS, KEY_WINDOW_MS = 2 * TERM_MS, UNMARKED_WINDOW_MS = 10 * MINUTE_MS };
enum { CLOCK_SLACK_MS = MINUTE_MS }; // a term is measured by another clock than the ages of crashes
static_assert((int)QUARANTINE_KEY_CRASH_COUNT > CRASH_COUNT_MIN, "the quarantine of one record comes first");

static const struct node_id NO_KEY = {};

#ifdef KATYDID_TESTING
void (*quarantine_test_hook)(const char *place, const struct quarantine_mark *mark);
#endif

struct quarantine_item *quarantine_find(const struct quarantine *quarantine, const struct hash *record)
{
    return FIND_BY(quarantine->items, quarantine->count, mark.record, record);
}

static struct quarantine_key *find_key(const struct quarantine *quarantine, const struct node_id *id)
{
    return FIND_BY(quarantine->keys, quarantine->key_count, id, id);
}

static bool is_at_limit(const struct quarantine_key *key)
{
    const uint64_t window_ms = node_id_is_zero(&key->id) ? UNMARKED_WINDOW_MS : KEY_WINDOW_MS;
    return key->crash_count >= QUARANTINE_KEY_CRASH_COUNT &&
           key->ages_ms[QUARANTINE_KEY_CRASH_COUNT - 1] - key->ages_ms[0] <= window_ms;
}

static void blame_key(struct quarantine *quarantine, const struct quarantine_mark *mark, uint64_t age_ms)
{
    const struct node_id *id = &mark->signer;
    struct quarantine_key *key = find_key(quarantine, id);
    if (!key) {
        key = APPEND(quarantine->keys, quarantine->key_count, quarantine->key_capacity);
        *key = (struct quarantine_key){.id = *id};
    }
    const bool is_in_term = is_at_limit(key) && key->ages_ms[0] - age_ms < TERM_MS - CLOCK_SLACK_MS;
    key->has_crashed_in_term |= is_in_term;
    key->has_unreadable_job |= is_in_term && mark->phase == QUARANTINE_IN_JOB;
    memmove(&key->ages_ms[1], key->ages_ms, sizeof key->ages_ms - sizeof *key->ages_ms);
    key->ages_ms[0] = age_ms;
    key->crash_count++;
    key->has_reached_limit |= is_at_limit(key);
}

static void blame_record(struct quarantine *quarantine, const struct quarantine_mark *mark)
{
    struct quarantine_item *item = quarantine_find(quarantine, &mark->record);
    if (!item) {
        item = APPEND(quarantine->items, quarantine->count, quarantine->capacity);
        *item = (struct quarantine_item){0};
    }
    item->mark = *mark;
    item->crash_count++;
    item->weight += mark->phase == QUARANTINE_IN_INGEST ? 2 : 1;
}

void quarantine_add_crash(struct quarantine *quarantine, const struct quarantine_crash *crash)
{
    if (!hash_is_zero(&crash->mark.record))
        blame_record(quarantine, &crash->mark);
    struct quarantine_key *unmarked = find_key(quarantine, &NO_KEY);
    if (unmarked && crash->authority_number != quarantine->crashed_number)
        unmarked->crash_count = 0;
    quarantine->crashed_number = crash->authority_number;
    blame_key(quarantine, &crash->mark, crash->age_ms);
}

void quarantine_deinit(struct quarantine *quarantine)
{
    free(quarantine->held);
    free(quarantine->keys);
    free(quarantine->items);
    *quarantine = (struct quarantine){0};
}

static struct quarantine_scope enter(struct quarantine *quarantine, struct quarantine_mark *mark)
{
    const struct quarantine_scope scope = {quarantine, quarantine->current};
    mark->serial =
        hash_equal(&mark->record, &scope.outer.record) ? scope.outer.serial : ++quarantine->last_serial;
    quarantine->current = *mark;
    atomic_signal_fence(memory_order_seq_cst); // a signal handler reads the mark
    return scope;
}

struct quarantine_scope quarantine_enter_job(struct quarantine *quarantine,
                                             const struct table_record *definition, const char *job)
{
    if (quarantine->current.phase == QUARANTINE_IN_REQUEST)
        return (struct quarantine_scope){0};
    struct quarantine_mark mark = {.record = definition->id.hash,
                                   .signer = table_record_signer(definition),
                                   .stamp = definition->stamp,
                                   .phase = QUARANTINE_IN_JOB};
    memcpy(mark.job, job, MIN_OF(strlen(job), sizeof mark.job - 1));
    return enter(quarantine, &mark);
}

struct quarantine_scope quarantine_enter_ingest(struct quarantine *quarantine, const struct hash *record,
                                                const struct node_id *signer)
{
    return enter(quarantine, &(struct quarantine_mark){
                                 .record = *record, .signer = *signer, .phase = QUARANTINE_IN_INGEST});
}

struct quarantine_scope quarantine_enter_request(struct quarantine *quarantine,
                                                 const struct authority_log *log,
                                                 const struct node_id *signer)
{
    if (!quarantine_applies_to(log, signer))
        return (struct quarantine_scope){0};
    return enter(quarantine, &(struct quarantine_mark){.signer = *signer, .phase = QUARANTINE_IN_REQUEST});
}

void quarantine_leave(struct quarantine_scope *scope)
{
    atomic_signal_fence(memory_order_seq_cst);
    if (scope->quarantine)
        scope->quarantine->current = scope->outer;
}

enum quarantine_level quarantine_level_of(const struct quarantine_item *item)
{
    if (!item || item->crash_count < CRASH_COUNT_MIN)
        return QUARANTINE_NONE;
    return item->weight < NOT_LOADED_WEIGHT ? QUARANTINE_NOT_SCHEDULED : QUARANTINE_NOT_LOADED;
}

bool quarantine_is_missing(const struct quarantine_item *item, const struct table *table)
{
    if (!item->was_refused)
        return false;
    const struct table_job *row = table_find_named(table, item->mark.job);
    for (const struct table_record *record = NULL; row && (record = table_job_next_record(row, record));)
        if ((record == row->active || record->kind == TABLE_RECORD_DELETE) &&
            record->stamp > item->mark.stamp)
            return false;
    return true;
}

bool quarantine_holds_job(const struct quarantine *quarantine, const struct table *table, const char *job,
                          const struct hash *active)
{
    for (size_t i = 0; i < quarantine->count; i++)
        if (strcmp(quarantine->items[i].mark.job, job) == 0 &&
            quarantine_is_missing(&quarantine->items[i], table))
            return true;
    return quarantine_level_of(quarantine_find(quarantine, active)) != QUARANTINE_NONE;
}

bool quarantine_applies_to(const struct authority_log *log, const struct node_id *key)
{
    return authority_log_find_operator(log, key) && share_key_is_restricted(log, key);
}

static uint64_t term_ms(const struct quarantine *quarantine, const struct quarantine_key *key)
{
    if (!is_at_limit(key) ||
        (node_id_is_zero(&key->id) && quarantine->crashed_number != quarantine->authority_number))
        return 0;
    return TERM_MS - MIN_OF(key->ages_ms[0], (uint64_t)TERM_MS);
}

uint64_t quarantine_term_ms(const struct quarantine *quarantine, const struct authority_log *log,
                            const struct quarantine_key *key)
{
    for (size_t i = 0; i < log->operator_count; i++) {
        const struct node_id *id = &log->operators[i].id;
        if ((node_id_is_zero(&key->id) || node_id_equal(&key->id, id)) &&
            share_owner_of_key(log, id).class == SHARE_RESTRICTED)
            return term_ms(quarantine, key);
    }
    return 0;
}

static bool counts_against(const struct quarantine *quarantine, const struct node_id *counted,
                           const struct authority_log_operator *operator_)
{
    const struct quarantine_key *key = find_key(quarantine, counted);
    return key && key->has_reached_limit && (operator_->is_revoked || term_ms(quarantine, key));
}

void quarantine_decide(struct quarantine *quarantine, const struct authority_log *log)
{
    size_t term_count = 0;
    for (size_t i = 0; i < quarantine->key_count; i++)
        if (quarantine_term_ms(quarantine, log, &quarantine->keys[i]))
            quarantine->holds_all_keys |= ++term_count > 1 || node_id_is_zero(&quarantine->keys[i].id);
    quarantine->is_decided = true;
    for (size_t i = 0; i < log->operator_count; i++) {
        const struct authority_log_operator *operator_ = &log->operators[i];
        const bool is_blamed = counts_against(quarantine, &operator_->id, operator_),
                   is_suspected = operator_->is_revoked ? counts_against(quarantine, &NO_KEY, operator_)
                                                        : quarantine->holds_all_keys;
        const struct quarantine_key own =
            is_blamed ? *find_key(quarantine, &operator_->id) : (struct quarantine_key){};
        if ((is_blamed || is_suspected) && quarantine_applies_to(log, &operator_->id))
            *APPEND(quarantine->held, quarantine->held_count, quarantine->held_capacity) =
                (struct quarantine_held_key){operator_->id, is_blamed, own.has_crashed_in_term,
                                             own.has_unreadable_job};
    }
}

const struct quarantine_held_key *quarantine_find_held(const struct quarantine *quarantine,
                                                       const struct node_id *key)
{
    return sorted_lookup(SORTED(quarantine->held, quarantine->held_count, sorted_by_node), key);
}
