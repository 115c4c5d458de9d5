#include "node/core/triggers/sources/stored_joins.h"

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/outbox.h"
#include "node/core/state/query_id.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"

#include <string.h>

enum {
    RECENT_MS = 3600 * 1000, // a restart loads the runs that results up to this age have triggered
    WRITE_MS = 5000,
    LINGER_MS = 60 * 1000, // an unneeded key stays listed this long, so that retired_causes.c finds it
    // No further join starts reading from disk while this many queries are in progress
    QUERY_COUNT_MAX = BOUND(64, 2),
};

// --- reading older runs from disk ---

static bool has_fired(const struct trigger_join *join, const struct hash *cause)
{
    for (size_t i = 0; join && i < join->fired_count; i++)
        if (hash_equal(&join->fired[i], cause))
            return true;
    return false;
}

bool stored_joins_has_run(const struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                          const struct hash *cause)
{
    const struct attempts_key key = {.schedule_version = job->spec.schedule_version,
                                     .trigger = trigger,
                                     .target = jobs_target(sources->jobs, job),
                                     .cause = *cause};
    return attempts_is_handled(&job->attempts, &key) || has_fired(job->triggers[trigger].join, cause);
}

// find_reader() relies on the ids of a join's queries in progress being consecutive, so start them together.
static void start_query(struct trigger_sources *sources, struct trigger_join *join, struct effect_query query)
{
    query.query = join->last_query = query_id_new(sources->self, QUERY_JOIN);
    query.until_ms = sources->self->wall_ms;
    if (!join->query_count++)
        join->first_query = query.query;
    sources->stored_joins.query_count++;
    outbox_query(&sources->self->outbox, &query);
}

// Reads the join's own latest runs, then each upstream job's latest runs and its last success, which any
// number of failures may have followed.
static void start_recall(struct trigger_sources *sources, const struct job *job, uint16_t index)
{
    const struct definition_trigger *trigger = &jobs_definition(sources->jobs, job)->triggers[index];
    struct trigger_join *join = job->triggers[index].join;
    start_query(
        sources, join,
        (struct effect_query){.kind = EFFECT_QUERY_RUNS, .job = job->name, .limit = COUNT_OF(join->fired)});
    for (size_t i = 0; i < trigger->job_count; i++) {
        const char *upstream = trigger->jobs[i];
        start_query(
            sources, join,
            (struct effect_query){.kind = EFFECT_QUERY_RUNS, .job = upstream, .limit = JOINS_OPEN_MAX});
        start_query(sources, join,
                    (struct effect_query){.kind = EFFECT_QUERY_LATEST,
                                          .job = upstream,
                                          .target = jobs_target(sources->jobs, job),
                                          .limit = 1});
    }
}

bool stored_joins_recall(struct trigger_sources *sources, struct job *job)
{
    bool is_done = true;
    for (uint16_t i = 0; i < job->trigger_count; i++) {
        const struct trigger_join *join = job->triggers[i].join;
        if (join && !join->first_query && sources->self->is_ready &&
            sources->stored_joins.query_count < QUERY_COUNT_MAX)
            start_recall(sources, job, i);
        is_done &= !join || join->is_recalled;
    }
    return is_done;
}

// Returns the trigger that started the query, or NULL if its job has been changed since.
static const struct completions_downstream *find_reader(struct trigger_sources *sources, uint64_t query)
{
    const struct completions *store = &sources->completions;
    completions_refresh(sources);
    for (size_t i = 0; i < store->downstream_count; i++) {
        const struct completions_downstream *downstream = &store->downstreams[i];
        const struct trigger_join *join = downstream->job->triggers[downstream->trigger].join;
        if (join && join->first_query <= query && query <= join->last_query)
            return downstream;
    }
    return NULL;
}

// Returns true if the row shows that the join has handled the row's cause, under any schedule version. A
// per-node join does so on each node separately.
static bool is_run_of(const struct trigger_sources *sources, const struct completions_downstream *reader,
                      const struct event_row *row)
{
    const struct ledger_occurrence *run = row_occurrence(row);
    const struct job *job = reader->job;
    return strcmp(run->job, job->name) == 0 && run->incarnation == job->incarnation &&
           run->trigger == reader->trigger &&
           (!job->spec.is_per_node || node_id_equal(&run->target, &sources->self->id)) &&
           !(row->kind == EVENT_ROW_SKIP && attempts_is_provisional(row->is.skip.reason));
}

static void note_fired(const struct trigger_sources *sources, const struct completions_downstream *reader,
                       const struct event_row *row)
{
    const struct hash *cause = &row_occurrence(row)->cause;
    struct trigger_join *join = reader->job->triggers[reader->trigger].join;
    join->read_ms = join->read_count++ ? MIN_OF(join->read_ms, row_written_ms(row)) : row_written_ms(row);
    // A key that has run stays complete after an edit, whereas one that was skipped may still run
    if (is_run_of(sources, reader, row) &&
        (row->kind == EVENT_ROW_RESULT ||
         row_occurrence(row)->schedule_version == reader->job->spec.schedule_version) &&
        join->fired_count < COUNT_OF(join->fired) && !has_fired(join, cause))
        join->fired[join->fired_count++] = *cause;
}

void stored_joins_row(struct trigger_sources *sources, uint64_t query, const struct event_row *row)
{
    struct completions *store = &sources->completions;
    const struct completions_downstream *reader = find_reader(sources, query);
    const uint64_t serial = store->serial;
    if (!reader || (row->kind != EVENT_ROW_RESULT && row->kind != EVENT_ROW_SKIP) ||
        fleet_is_expelled(sources->fleet, &row->signer))
        return;
    if (reader->job->triggers[reader->trigger].join->is_recalled) { // the row answers stored_joins_check()
        const struct stored_joins_key key = {.join = stored_joins_id(sources, reader->job, reader->trigger),
                                             .cause = row_occurrence(row)->cause};
        if (is_run_of(sources, reader, row))
            stored_joins_remove(&sources->stored_joins, &key);
        return;
    }
    if (strcmp(row_job(row), reader->job->name) == 0) {
        note_fired(sources, reader, row);
        return;
    }
    completions_add(sources, row);
    for (size_t i = store->count; i-- > 0 && store->items[i]->serial > serial;)
        store->items[i]->is_recalled = store->items[i]->result.ended_ms < sources->self->wall_ms - RECENT_MS;
}

void stored_joins_rows_done(struct trigger_sources *sources, uint64_t query)
{
    const struct completions_downstream *reader = find_reader(sources, query);
    struct trigger_join *join = reader ? reader->job->triggers[reader->trigger].join : NULL;
    sources->stored_joins.query_count--;
    if (!join || --join->query_count)
        return;
    join->is_recalled = true;
    sources->joins.update_ms = 0;
    sources_check_at(sources, sources->self->now_ms);
}

// --- the list of open keys ---

uint64_t stored_joins_id(const struct trigger_sources *sources, const struct job *job, uint16_t trigger)
{
    const struct hash settings = upstream_join_settings(jobs_definition(sources->jobs, job), trigger);
    return bytes_load(job_hash_of(job->name, job->incarnation).b, 8) ^ bytes_load(settings.b, 8) ^ trigger;
}

static int compare_keys(const void *left, const void *right)
{
    const struct stored_joins_key *a = left, *b = right;
    if (a->join != b->join)
        return a->join < b->join ? -1 : 1;
    return memcmp(&a->cause, &b->cause, HASH_SIZE);
}

static bool find_key(const struct stored_joins *stored, const struct stored_joins_key *key, size_t *ret_at)
{
    return sorted_find(SORTED(stored->keys, stored->count, compare_keys), key, ret_at);
}

// Returns the index of the join's first key, or the place for it.
static size_t first_of(const struct stored_joins *stored, uint64_t join)
{
    size_t at = 0;
    (void)find_key(stored, &(struct stored_joins_key){.join = join}, &at);
    return at;
}

static bool is_of(const struct stored_joins *stored, size_t at, uint64_t join)
{
    return at < stored->count && stored->keys[at].join == join;
}

const struct stored_joins_key *stored_joins_find(const struct stored_joins *stored,
                                                 const struct stored_joins_key *key)
{
    size_t at = 0;
    return find_key(stored, key, &at) ? &stored->keys[at] : NULL;
}

void stored_joins_save(struct stored_joins *stored, const struct stored_joins_key *key)
{
    size_t at = 0;
    if (!find_key(stored, key, &at)) {
        if (is_of(stored, first_of(stored, key->join) + STORED_JOINS_KEY_MAX - 1, key->join))
            return;
        *SORTED_INSERT(stored->keys, stored->count, stored->capacity, at) =
            (struct stored_joins_key){.is_recent = true};
    }
    const struct stored_joins_key before = stored->keys[at];
    stored->is_unwritten |= !key->is_recent && (before.is_recent || before.awaited != key->awaited ||
                                                before.is_expected != key->is_expected ||
                                                before.schedule_version != key->schedule_version);
    stored->keys[at] = *key;
    stored->keys[at].is_recent &= before.is_recent;
    stored->keys[at].is_needed = true;
}

void stored_joins_keep(struct stored_joins *stored, const struct stored_joins_key *key)
{
    size_t at = 0;
    if (!find_key(stored, key, &at))
        return;
    stored->keys[at].is_needed = true;
    stored->keys[at].is_forgotten = false;
    stored->is_unwritten |= stored->keys[at].schedule_version != key->schedule_version;
    stored->keys[at].schedule_version = key->schedule_version;
}

void stored_joins_remove(struct stored_joins *stored, const struct stored_joins_key *key)
{
    size_t at = 0;
    if (!find_key(stored, key, &at))
        return;
    stored->is_unwritten |= !stored->keys[at].is_recent;
    SORTED_REMOVE(stored->keys, stored->count, at);
}

// Returns true once the node has had time to receive what happened while it was stopped.
static bool has_synced(const struct self *self)
{
    return self->is_ready && self->now_ms - self->booted_ms >= STORED_JOINS_SYNC_MS;
}

void stored_joins_check(struct trigger_sources *sources, const struct job *job, uint16_t trigger)
{
    struct stored_joins *stored = &sources->stored_joins;
    struct trigger_join *join = job->triggers[trigger].join;
    const uint64_t id = stored_joins_id(sources, job, trigger);
    const bool may_query = has_synced(sources->self) && !join->query_count;
    for (size_t i = first_of(stored, id); is_of(stored, i, id); i++) {
        struct stored_joins_key *key = &stored->keys[i];
        key->is_needed |= !join->is_recalled; // its results may still come from disk
        if (key->is_needed || job->ownership.role != OWNER_STATE_OWNER ||
            stored_joins_has_run(sources, job, trigger, &key->cause))
            continue;
        key->is_needed = true;
        join->has_excess |= key->is_forgotten;
        if (!may_query || key->is_forgotten || stored->query_count >= QUERY_COUNT_MAX)
            continue;
        key->is_forgotten = true; // stored_joins_row() removes the key if the query finds its run
        start_query(sources, join,
                    (struct effect_query){.kind = EFFECT_QUERY_CAUSE, .job = job->name, .cause = key->cause});
    }
}

size_t stored_joins_list_forgotten(const struct trigger_sources *sources, const struct job *job,
                                   uint16_t trigger, struct stored_joins_key *ret_keys)
{
    const struct stored_joins *stored = &sources->stored_joins;
    const uint64_t id = stored_joins_id(sources, job, trigger);
    const size_t upstream_count = jobs_definition(sources->jobs, job)->triggers[trigger].job_count;
    size_t count = 0;
    if (job->triggers[trigger].join->query_count)
        return 0;
    for (size_t i = first_of(stored, id); is_of(stored, i, id); i++) {
        const struct stored_joins_key *key = &stored->keys[i];
        if (key->is_forgotten && key->awaited < upstream_count &&
            !stored_joins_has_run(sources, job, trigger, &key->cause))
            ret_keys[count++] = *key;
    }
    return count;
}

static void remove_unneeded(struct stored_joins *stored, const struct self *self)
{
    size_t kept = 0;
    for (size_t i = 0; i < stored->count; i++) {
        if (stored->keys[i].is_needed)
            stored->keys[i].needed_ms = self->now_ms;
        if (self->now_ms - stored->keys[i].needed_ms > LINGER_MS && has_synced(self))
            continue;
        stored->keys[kept] = stored->keys[i];
        stored->keys[kept++].is_needed = false;
    }
    stored->is_unwritten |= kept != stored->count;
    stored->count = kept;
}

void stored_joins_write(struct trigger_sources *sources)
{
    struct stored_joins *stored = &sources->stored_joins;
    CLEANUP(buffer_deinit) struct buffer value = {0};
    remove_unneeded(stored, sources->self);
    if (!stored->is_unwritten || !sources->self->is_ready || sources->self->now_ms < stored->write_ms)
        return;
    for (size_t i = 0; i < stored->count; i++) {
        const struct stored_joins_key *key = &stored->keys[i];
        if (key->is_recent)
            continue;
        buffer_add_u64(&value, key->join);
        buffer_add_u64(&value, key->schedule_version);
        buffer_add(&value, key->cause.b, HASH_SIZE);
        buffer_add_u64(&value, (uint64_t)key->root.time_ms);
        buffer_add(&value, key->root.cause.b, HASH_SIZE);
        buffer_add_u8(&value, key->awaited);
        buffer_add_u8(&value, key->is_expected);
    }
    outbox_write_meta(&sources->self->outbox, STORED_JOINS_META, buffer_view(&value));
    stored->is_unwritten = false;
    stored->write_ms = sources->self->now_ms + WRITE_MS;
}

void stored_joins_load(struct stored_joins *stored, struct bytes value)
{
    enum { ITEM_SIZE = 3 * 8 + 2 * HASH_SIZE + 2 };
    struct reader reader = reader_of(value);
    for (size_t i = 0; i < value.size / ITEM_SIZE; i++) {
        struct stored_joins_key key = {.join = reader_u64(&reader)};
        key.schedule_version = reader_u64(&reader);
        reader_copy(&reader, key.cause.b, HASH_SIZE);
        key.root.time_ms = (int64_t)reader_u64(&reader);
        reader_copy(&reader, key.root.cause.b, HASH_SIZE);
        key.awaited = reader_u8(&reader);
        key.is_expected = reader_u8(&reader);
        stored_joins_save(stored, &key);
    }
    stored->is_unwritten = false;
}
