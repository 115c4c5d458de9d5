#include "node/core/intake/past.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "crdt/stamp.h"
#include "crdt/table.h"
#include "crdt/table_job.h"
#include "crdt/table_record.h"
#include "node/core/event.h"
#include "node/core/intake/intake.h"
#include "node/core/job/jobs.h"
#include "node/core/ledger/known.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/self/clock.h"
#include "node/core/self/self.h"
#include "proto/arena.h"
#include "proto/definition.h"
#include "proto/ledger.h"
#include "proto/sorted.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DAY_MS (24 * 3600 * 1000LL)

void past_deinit(struct past *past)
{
    free(past->items);
    *past = (struct past){0};
}

// --- which schedules are over ---

static int compare(const void *element, const void *key)
{
    const struct past_item *item = element, *wanted = key;
    int order = strcmp(item->job, wanted->job);
    if (!order)
        order = (item->life > wanted->life) - (item->life < wanted->life);
    return order ? order
                 : (item->schedule_version > wanted->schedule_version) -
                       (item->schedule_version < wanted->schedule_version);
}

struct past_item *past_find(struct past *past, const char *job, uint64_t life, uint64_t version)
{
    struct past_item wanted = {.life = life, .schedule_version = version};
    snprintf(wanted.job, sizeof wanted.job, "%s", job);
    size_t at;
    return sorted_find(SORTED(past->items, past->count, compare), &wanted, &at) ? &past->items[at] : NULL;
}

void past_remove(struct past *past, struct past_item *item)
{
    SORTED_REMOVE(past->items, past->count, (size_t)(item - past->items));
}

// By then it had ended: something of a later life was signed.
static int64_t later_life_ms(const struct table_job *row, uint64_t life)
{
    int64_t later_ms = INT64_MAX;
    for (const struct table_record *record = NULL; (record = table_job_next_record(row, record));)
        if (record->life > life && table_record_counts(record))
            later_ms = MIN_OF(later_ms, stamp_wall_ms(record->stamp));
    return later_ms;
}

// The end of the last schedule that a life had; INT64_MAX: it goes on, or others see to it.
static int64_t last_end_ms(const struct table_job *row, uint64_t life, bool is_each, bool *ret_is_unheard)
{
    int64_t end_ms = table_job_deleted_ms(row, life);
    *ret_is_unheard = is_each && end_ms == INT64_MAX && life < row->life;
    return *ret_is_unheard ? later_life_ms(row, life) : end_ms;
}

// What was decided far beyond the end was so in a false time, by verdicts that are undone with it.
static void raise_decided(struct past_item *item, size_t trigger, int64_t decided_ms)
{
    if (decided_ms - CLOCK_BACK_MS <= item->until_ms)
        item->decided_ms[trigger] = MAX_OF(item->decided_ms[trigger], decided_ms);
}

static void note(struct intake *intake, const struct past_item *shape, const struct job *job)
{
    struct past *past = &intake->past;
    struct past_item item = *shape;
    bool is_present =
        job && job->row && job->life == item.life && job->spec.schedule_version == item.schedule_version;
    size_t at;
    if (sorted_find(SORTED(past->items, past->count, compare), &item, &at)) {
        past->items[at].until_ms = item.until_ms;
        past->items[at].is_end_unheard = item.is_end_unheard;
        return;
    }
    if (item.until_ms < clock_old_ms(intake->self) - PAST_DAYS * DAY_MS)
        return;
    for (size_t i = 0; i < item.trigger_count; i++) {
        item.decided_ms[i] = item.since_ms;
        if (is_present && i < job->trigger_count)
            raise_decided(&item, i, job->triggers[i].cursor.decided_ms);
    }
    item.noted_ms = intake->self->now_ms;
    item.look_ms = intake->self->now_ms + PAST_FIRST_MS;
    struct past_item *added = SORTED_INSERT(past->items, past->count, past->capacity, at);
    *added = item;
}

enum { ANY_VERSION = 0 };

static bool has_definition(const struct table_job *row, uint64_t life, uint64_t version)
{
    bool has = false;
    for (const struct table_record *record = NULL; !has && (record = table_job_next_record(row, record));) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct definition definition;
        if (record->kind != TABLE_RECORD_DEFINITION || record->life != life)
            continue;
        table_record_definition(record, &arena, &definition);
        has = version == ANY_VERSION || definition.schedule_version == version;
    }
    return has;
}

bool past_is_heard(const struct intake *intake, const char *job, uint64_t life, const struct known_key *key)
{
    const struct table_job *row = jobs_row(intake->jobs, job);
    return row &&
           has_definition(row, life, key->trigger == OCCURRENCE_ORDER ? ANY_VERSION : key->schedule_version);
}

// The row has come to a new schedule, or to its end, and the definition before that is not here.
static bool has_gap(struct intake *intake, struct table_job *row, const struct job *job)
{
    uint64_t version = row->active ? table_definition(&intake->self->table, row)->schedule_version : 0;
    if (job && job->row && job->life == row->life && job->spec.schedule_version == version)
        return false;
    if (version > 1)
        return !has_definition(row, row->life, version - 1);
    uint64_t back = row->life % 2 ? 2 : 1; // odd lives exist
    return row->life > back && !has_definition(row, row->life - back, ANY_VERSION);
}

// Who joined after the last change has forgotten nothing.
static void note_unheard(struct intake *intake, const struct table_job *row, const char *name)
{
    const struct directory_node *self = directory_find(&intake->self->directory, &intake->self->id);
    struct past_item item = {.life = PAST_UNHEARD, .since_ms = self ? directory_node_joined_ms(self) : 0};
    snprintf(item.job, sizeof item.job, "%s", name);
    for (const struct table_record *record = NULL; (record = table_job_next_record(row, record));)
        item.until_ms = MAX_OF(item.until_ms, stamp_wall_ms(record->stamp));
    if (item.until_ms > item.since_ms)
        note(intake, &item, NULL);
}

// Records come highest first: of those with one schedule version the first counts, and what lies above it
// ended it.
void past_follow(struct intake *intake, struct table_job *row, const struct job *job)
{
    struct table_job_key key = table_job_get_key(row);
    uint64_t life = 0, version = 0;
    int64_t until_ms = INT64_MAX;
    struct past_item item = {0};
    name_join_job(key.namespace_name, key.name, item.job);
    if (intake->self->is_ready && has_gap(intake, row, job))
        note_unheard(intake, row, item.job);
    for (const struct table_record *record = NULL; (record = table_job_next_record(row, record));) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct definition definition;
        if (record->kind != TABLE_RECORD_DEFINITION || !table_record_counts(record) ||
            (record == row->active && row->record_count == 1))
            continue;
        table_record_definition(record, &arena, &definition);
        item.is_each = definition.spread == DEFINITION_SPREAD_ALL;
        if (record->life != life)
            until_ms = last_end_ms(row, record->life, item.is_each, &item.is_end_unheard);
        bool is_known = record->life == life && definition.schedule_version >= version;
        bool is_after_gap = record->life == life && definition.schedule_version + 1 < version;
        life = record->life;
        version = is_known ? version : definition.schedule_version;
        if (!is_known) {
            item.life = life;
            item.schedule_version = version;
            item.definition = record->id;
            item.since_ms = stamp_wall_ms(definition.since);
            item.until_ms = until_ms;
            item.is_deleted =
                item.is_end_unheard || (until_ms != INT64_MAX && until_ms == table_job_deleted_ms(row, life));
            item.is_end_unheard |= is_after_gap;
            item.trigger_count = MIN_OF(definition.trigger_count, (size_t)LIMIT_TRIGGER_COUNT_MAX);
            if (until_ms != INT64_MAX)
                note(intake, &item, job);
            until_ms = MIN_OF(until_ms, item.since_ms);
            item.is_end_unheard = false; // the versions before ended with the next
        }
    }
}

// --- what is known of them ---

bool past_concerns(const struct intake *intake, const struct node_id *target)
{
    return node_id_is_zero(target) || node_id_equal(target, &intake->self->id);
}

// Who claims for any node what each sees to itself has decided nothing.
bool past_is_mine(const struct intake *intake, const struct past_item *item, const struct node_id *target)
{
    return past_concerns(intake, target) && node_id_is_zero(target) != item->is_each;
}

// What a node decided itself follows from what it knew; of others only that all is settled is believed.
// Single due times prove nothing about those before them.
void past_learn(struct intake *intake, const struct event_row *row)
{
    const struct ledger_cursor *cursor = &row->is.cursor;
    if (row->kind != EVENT_ROW_CURSOR)
        return;
    struct past_item *item = past_find(&intake->past, cursor->job, cursor->life, cursor->schedule_version);
    bool is_own = node_id_equal(&row->signer, &intake->self->id);
    if (!item || !past_is_mine(intake, item, &cursor->target) || cursor->trigger >= item->trigger_count)
        return;
    bool is_end = cursor->decided_ms == item->until_ms;
    if (is_own || is_end)
        raise_decided(item, cursor->trigger, cursor->decided_ms);
    item->is_closed[cursor->trigger] |= is_end;
}
