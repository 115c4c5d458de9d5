#include "node/core/reconcile/retired_schedules.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/calendar/due_times.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/event.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/jobs.h"
#include "node/core/job/local_due_times.h"
#include "node/core/job/open_occurrences.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/self.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/arena.h"
#include "proto/base/sorted_array.h"
#include "proto/base/time_units.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void retired_deinit(struct retired_schedules *retired)
{
    for (size_t i = 0; i < retired->count; i++)
        hash_index_deinit(&retired->items[i].asked);
    free(retired->items);
    *retired = (struct retired_schedules){0};
}

// --- detecting retired schedules ---

static int compare(const void *element, const void *key)
{
    const struct retired_item *item = element, *wanted = key;
    int order = strcmp(item->job, wanted->job);
    if (!order)
        order = ORDER_OF(item->incarnation, wanted->incarnation);
    return order ? order : ORDER_OF(item->schedule_version, wanted->schedule_version);
}

struct retired_item *retired_find(struct retired_schedules *retired, const char *job, uint64_t incarnation,
                                  uint64_t version)
{
    struct retired_item wanted = {.incarnation = incarnation, .schedule_version = version};
    snprintf(wanted.job, sizeof wanted.job, "%s", job);
    size_t at;
    return sorted_find(SORTED(retired->items, retired->count, compare), &wanted, &at) ? &retired->items[at]
                                                                                      : NULL;
}

void retired_remove(struct retired_schedules *retired, struct retired_item *item)
{
    hash_index_deinit(&item->asked);
    SORTED_REMOVE(retired->items, retired->count, (size_t)(item - retired->items));
}

// Returns the time of the job's earliest record from an incarnation after `incarnation`. The given
// incarnation must have ended by that time.
static int64_t later_incarnation_ms(const struct table_job *row, uint64_t incarnation)
{
    int64_t later_ms = INT64_MAX;
    for (const struct table_record *record = NULL; (record = table_job_next_record(row, record));)
        if (record->incarnation > incarnation && table_record_counts(record))
            later_ms = MIN_OF(later_ms, stamp_wall_ms(record->stamp));
    return later_ms;
}

// Returns true if the job's deletion shows that a later schedule had replaced that of `last`.
static bool was_replaced_before_deletion(const struct table_job *row, const struct definition *last)
{
    for (const struct table_record *record = NULL; (record = table_job_next_record(row, record));) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct removal removal;
        if (record->kind == TABLE_RECORD_DELETE && record->incarnation == last->incarnation + 1 &&
            table_record_counts(record) &&
            !removal_decode(table_record_envelope(record).body, &arena, &removal) &&
            removal.schedule_version > last->schedule_version)
            return true;
    }
    return false;
}

// Returns when the last schedule of this incarnation of the job ended. Returns INT64_MAX if the schedule is
// still in force, or if recording its missed due times is left to other nodes.
static int64_t last_end_ms(const struct table_job *row, uint64_t incarnation, bool is_per_node,
                           bool *ret_is_unknown)
{
    int64_t end_ms = table_job_deleted_ms(row, incarnation);
    *ret_is_unknown = is_per_node && end_ms == INT64_MAX && incarnation < row->incarnation;
    return *ret_is_unknown ? later_incarnation_ms(row, incarnation) : end_ms;
}

// Advances the time up to which all due times of a trigger in a replaced or deleted schedule are known to be
// claimed or skipped. A time far past the schedule's end comes from a clock jump and is ignored.
static void raise_decided(struct retired_item *item, size_t trigger, int64_t decided_ms)
{
    if (decided_ms - CLOCK_BACK_MS <= item->until_ms)
        item->decided_ms[trigger] = MAX_OF(item->decided_ms[trigger], decided_ms);
}

static void wake(struct ingest *ingest, const struct retired_item *item, uint64_t delay_ms)
{
    const struct ledger_occurrence subject = attempts_occurrence(
        item->job, item->incarnation, &(struct attempts_key){.schedule_version = item->schedule_version});
    inquiry_open(ingest->self, INQUIRY_SCHEDULE, &subject, delay_ms, 0);
}

void retired_wake(struct ingest *ingest, int64_t since_ms)
{
    for (size_t i = 0; since_ms != INT64_MAX && i < ingest->retired.count; i++)
        if (ingest->retired.items[i].until_ms >= since_ms && ingest->retired.items[i].is_collected)
            wake(ingest, &ingest->retired.items[i], RETIRED_FIRST_MS);
}

// `selected_ms` is the time of the last edit that may have added this node to a per-node schedule, or 0.
// Unless the node has a cursor that says otherwise, it has missed nothing before then.
static void add_item(struct ingest *ingest, const struct retired_item *fields, const struct job *job,
                     int64_t selected_ms)
{
    struct retired_schedules *retired = &ingest->retired;
    struct retired_item item = *fields;
    bool is_present = job && job->row && job->incarnation == item.incarnation &&
                      job->spec.schedule_version == item.schedule_version;
    size_t at;
    if (sorted_find(SORTED(retired->items, retired->count, compare), &item, &at)) {
        retired->items[at].until_ms = item.until_ms;
        retired->items[at].is_end_unknown = item.is_end_unknown;
        return;
    }
    if (item.until_ms < clock_aging_ms(ingest->self) - RETIRED_DAYS * DAY_MS)
        return;
    for (size_t i = 0; i < item.trigger_count; i++) {
        item.decided_ms[i] =
            is_present || !ingest->self->is_ready ? item.since_ms : MAX_OF(item.since_ms, selected_ms);
        if (!is_present || i >= job->trigger_count)
            continue;
        const int64_t decided_ms = open_decided_ms(job, &job->triggers[i]);
        raise_decided(&item, i, decided_ms);
        if (decided_ms == job->triggers[i].cursor.decided_ms) // no due time is open
            raise_decided(&item, i, MIN_OF(local_due_repeated_ms(&job->triggers[i]), item.until_ms));
    }
    item.added_ms = ingest->self->now_ms;
    item.has_upstream &= is_present || !ingest->self->is_ready; // otherwise it was handled and removed before
    item.was_missed =
        item.has_upstream && (item.until_ms < ingest->self->wall_ms - RETIRED_FIRST_MS ||
                              ingest->self->now_ms < ingest->fleet->returned_ms + RETIRED_FIRST_MS);
    // An event must be noted before it expires
    const bool has_causes = is_present && job->spec.has_event_trigger;
    wake(ingest, &item, has_causes ? 0 : RETIRED_FIRST_MS);
    *SORTED_INSERT(retired->items, retired->count, retired->capacity, at) = item;
}

// Takes the job's current schedule off the list. It is there if the edit that replaced it has lost to
// another.
static void reinstate(struct retired_schedules *retired, const struct retired_item *current)
{
    struct retired_item *item =
        retired_find(retired, current->job, current->incarnation, current->schedule_version);
    if (item)
        retired_remove(retired, item);
}

enum { ANY_VERSION = 0 };

static bool has_definition(const struct table_job *row, uint64_t incarnation, uint64_t version)
{
    bool has = false;
    for (const struct table_record *record = NULL; !has && (record = table_job_next_record(row, record));) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct definition definition;
        if (record->kind != TABLE_RECORD_DEFINITION || record->incarnation != incarnation)
            continue;
        table_record_definition(record, &arena, &definition);
        has = version == ANY_VERSION || definition.schedule_version == version;
    }
    return has;
}

bool retired_has_definition(const struct ingest *ingest, const char *job, uint64_t incarnation,
                            const struct attempts_key *key)
{
    const struct table_job *row = jobs_row(ingest->jobs, job);
    return row &&
           has_definition(row, incarnation,
                          key->trigger == OCCURRENCE_RUN_REQUEST ? ANY_VERSION : key->schedule_version);
}

// Returns true if this node missed a version of the job: the job has a new schedule or was deleted, but the
// definition that preceded the change is not in our job table.
static bool has_gap(struct ingest *ingest, struct table_job *row, const struct job *job)
{
    uint64_t version = row->active ? table_definition(&ingest->self->table, row)->schedule_version : 0;
    if (job && job->row && job->incarnation == row->incarnation && job->spec.schedule_version == version)
        return false;
    if (version > 1)
        return !has_definition(row, row->incarnation, version - 1);
    // An incarnation number is odd while the job exists and even while it is deleted
    uint64_t back = table_job_state_of(row) == TABLE_JOB_EXISTS ? 2 : 1;
    return row->incarnation > back && !has_definition(row, row->incarnation - back, ANY_VERSION);
}

// Returns the time after which the schedule was due. On each node, a per-node job is due only since the node
// has had the job's labels.
static int64_t first_due_ms(const struct ingest *ingest, const struct definition *definition,
                            int64_t until_ms)
{
    const struct directory_node *self = directory_find(&ingest->self->directory, &ingest->self->id);
    bool has_labels = definition->spread == DEFINITION_SPREAD_ALL && self &&
                      labels_cover(&self->labels, &definition->where);
    int64_t labelled_ms = has_labels ? directory_node_labelled_ms(self, &definition->where) : 0;
    return MAX_OF(stamp_wall_ms(definition->since), MIN_OF(labelled_ms, until_ms));
}

// Adds a placeholder to the list of retired schedules that stands for all earlier schedules of the job that
// this node never saw. Does nothing if this node joined the fleet after the job's last change.
static void add_unknown(struct ingest *ingest, const struct table_job *row, const char *name)
{
    const struct directory_node *self = directory_find(&ingest->self->directory, &ingest->self->id);
    struct retired_item item = {.incarnation = RETIRED_UNKNOWN,
                                .since_ms = self ? directory_node_joined_ms(self) : 0};
    snprintf(item.job, sizeof item.job, "%s", name);
    for (const struct table_record *record = NULL; (record = table_job_next_record(row, record));)
        item.until_ms = MAX_OF(item.until_ms, stamp_wall_ms(record->stamp));
    if (item.until_ms > item.since_ms)
        add_item(ingest, &item, NULL, 0);
}

// Records the job's schedules that were replaced or deleted. The definitions are visited newest first. The
// first one found for a schedule version describes that schedule, and the definition visited just before
// gives its end time.
void retired_update(struct ingest *ingest, struct table_job *row, const struct job *job)
{
    struct table_job_key key = table_job_get_key(row);
    uint64_t incarnation = 0, version = 0;
    int64_t until_ms = INT64_MAX;
    struct retired_item item = {0};
    name_join_job(key.namespace_name, key.name, item.job);
    if (ingest->self->is_ready && has_gap(ingest, row, job))
        add_unknown(ingest, row, item.job);
    for (const struct table_record *record = NULL; (record = table_job_next_record(row, record));) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct definition definition;
        if (record->kind != TABLE_RECORD_DEFINITION || !table_record_counts(record) ||
            (record == row->active && row->record_count == 1))
            continue;
        table_record_definition(record, &arena, &definition);
        item.is_per_node = definition.spread == DEFINITION_SPREAD_ALL;
        item.has_upstream = item.is_per_node && due_count_kind(&definition, DEFINITION_AFTER);
        if (record->incarnation != incarnation)
            until_ms = last_end_ms(row, record->incarnation, item.is_per_node, &item.is_end_unknown);
        bool is_seen = record->incarnation == incarnation && definition.schedule_version >= version;
        bool is_after_gap = record->incarnation == incarnation
                                ? definition.schedule_version + 1 < version
                                : was_replaced_before_deletion(row, &definition);
        incarnation = record->incarnation;
        version = is_seen ? version : definition.schedule_version;
        if (!is_seen) {
            item.incarnation = incarnation;
            item.schedule_version = version;
            item.definition = record->id;
            item.since_ms = first_due_ms(ingest, &definition, until_ms);
            item.until_ms = until_ms;
            item.is_deleted = item.is_end_unknown ||
                              (until_ms != INT64_MAX && until_ms == table_job_deleted_ms(row, incarnation));
            item.is_end_unknown |= is_after_gap;
            item.trigger_count = MIN_OF(definition.trigger_count, (size_t)LIMIT_TRIGGER_COUNT_MAX);
            if (until_ms != INT64_MAX)
                add_item(ingest, &item, job, item.is_per_node ? stamp_wall_ms(definition.nodes_since) : 0);
            else
                reinstate(&ingest->retired, &item);
            until_ms = MIN_OF(until_ms, item.since_ms);
            // The end of an older schedule is known: it is the start of the next one
            item.is_end_unknown = false;
        }
    }
}

void retired_on_request(struct ingest *ingest, const struct run_request *request)
{
    struct table_job *row = table_find_job(&ingest->self->table, request->namespace_name, request->name);
    char name[NAME_JOB_SIZE];
    if (!ingest->self->is_ready || request->action != RUN_REQUEST_RUN || !row ||
        row->incarnation <= request->incarnation)
        return;
    name_join_job(request->namespace_name, request->name, name);
    retired_update(ingest, row, jobs_find(ingest->jobs, name));
    inquiries_note_cause(ingest->self, table_job_deleted_ms(row, request->incarnation));
}

// --- tracking how far each retired schedule has been handled ---

bool retired_concerns(const struct ingest *ingest, const struct node_id *target)
{
    return run_target_of(target) == RUN_ANY_NODE || node_id_equal(target, &ingest->self->id);
}

bool retired_matches_target(const struct ingest *ingest, const struct retired_item *item,
                            const struct node_id *target)
{
    return retired_concerns(ingest, target) && (run_target_of(target) == RUN_ANY_NODE) != item->is_per_node;
}

// Updates how far a replaced or deleted schedule has been handled, if `row` is a cursor record for it. This
// node's own cursor records are always accepted, but a peer's only if it marks the end of the schedule.
// Claims and results are ignored, as they prove nothing about earlier due times.
void retired_apply_cursor(struct ingest *ingest, const struct event_row *row)
{
    const struct ledger_cursor *cursor = &row->is.cursor;
    if (row->kind != EVENT_ROW_CURSOR)
        return;
    struct retired_item *item =
        retired_find(&ingest->retired, cursor->job, cursor->incarnation, cursor->schedule_version);
    bool is_own = node_id_equal(&row->signer, &ingest->self->id);
    if (!item || !retired_matches_target(ingest, item, &cursor->target) ||
        cursor->trigger >= item->trigger_count)
        return;
    bool is_end = cursor->decided_ms == item->until_ms;
    if (is_own || is_end)
        raise_decided(item, cursor->trigger, cursor->decided_ms);
    item->is_closed[cursor->trigger] |= is_end;
    item->was_missed &= !is_end;
}
