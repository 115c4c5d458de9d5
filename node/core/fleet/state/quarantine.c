#include "node/core/fleet/state/quarantine.h"

#include "crdt/job_table.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

enum { CRASH_COUNT_MIN = 2, NOT_LOADED_WEIGHT = 4 };

#ifdef KATYDID_TESTING
void (*quarantine_test_hook)(const char *place, const struct quarantine_mark *mark);
#endif

struct quarantine_item *quarantine_find(const struct quarantine *quarantine, const struct hash *record)
{
    return FIND_BY(quarantine->items, quarantine->count, mark.record, record);
}

void quarantine_add_crash(struct quarantine *quarantine, const struct quarantine_mark *mark)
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

void quarantine_deinit(struct quarantine *quarantine)
{
    free(quarantine->items);
    *quarantine = (struct quarantine){0};
}

struct quarantine_scope quarantine_enter(struct quarantine *quarantine, enum quarantine_phase phase,
                                         const struct hash *record, uint64_t stamp, const char *job)
{
    struct quarantine_mark *current = &quarantine->current;
    const struct quarantine_scope scope = {quarantine, *current};
    const uint32_t serial =
        hash_equal(record, &current->record) ? current->serial : ++quarantine->last_serial;
    *current = (struct quarantine_mark){.record = *record, .stamp = stamp, .phase = phase, .serial = serial};
    memcpy(current->job, job, MIN_OF(strlen(job), sizeof current->job - 1));
    atomic_signal_fence(memory_order_seq_cst); // a signal handler reads the mark
    return scope;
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
