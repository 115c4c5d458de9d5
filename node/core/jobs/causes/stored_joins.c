#include "node/core/jobs/causes/stored_joins.h"

#include "node/calendar/due_times.h"
#include "node/core/effect.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_parameters.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/join_tombstone.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LINGER_MS = 24 * 3600 * 1000,
    TOMBSTONE_COUNT_MAX = BOUND(10000, 4), // per job
    TOMBSTONE_SHARE_BYTES = 8192,          // a job has at most one tombstone for this much of the database
};

struct meta_name {
    char text[NAME_JOB_SIZE];
};

// A `part` of -1 gives the prefix of all the key's names.
static struct meta_name name_of(const struct join *join, const struct join_key *key, int part)
{
    struct meta_name name;
    char cause[2 * HASH_SIZE + 1];
    hex_encode(key->cause.b, HASH_SIZE, cause);
    snprintf(name.text, sizeof name.text, STORED_JOINS_META_PREFIX "%llx/%llx/%.32s/%c",
             (unsigned long long)join->id, (unsigned long long)key->key.root.time_ms, cause,
             part < 0 ? 0 : 'a' + part);
    return name;
}

static void free_key(struct join_key *key)
{
    for (size_t i = 0; i < key->part_count; i++)
        buffer_deinit(&key->parts[i].proof);
    buffer_deinit(&key->parameters);
    free(key->parts);
}

static void free_join(struct join **link)
{
    struct join *join = *link;
    *link = join->next;
    while (join->count)
        free_key(&join->keys[--join->count]);
    free(join->keys);
    free(join);
}

void stored_joins_deinit(struct trigger_sources *sources)
{
    while (sources->joins)
        free_join(&sources->joins);
    share_deinit(&sources->join_shares);
}

void stored_joins_remove(struct trigger_sources *sources, struct join *join, size_t at)
{
    struct join_key *key = &join->keys[at];
    for (size_t i = 0; i < key->part_count; i++)
        if (key->parts[i].saved_bytes)
            outbox_write_meta(&sources->self->outbox, name_of(join, key, (int)i).text, (struct bytes){0});
    join->query_count -= key->query != 0;
    free_key(key);
    SORTED_REMOVE(join->keys, join->count, at);
}

static struct join **find_link(struct trigger_sources *sources, uint64_t id)
{
    struct join **link = &sources->joins;
    while (*link && (*link)->id != id)
        link = &(*link)->next;
    return link;
}

void stored_joins_charge(struct trigger_sources *sources, struct join *join, const struct node_id *key,
                         uint64_t size_bytes)
{
    if (join->charge.used.bytes)
        share_release(&sources->join_shares, &join->charge.owner.id, join->charge.used);
    join->charge = (struct share_account){{*key, SHARE_RESTRICTED}, {1, size_bytes}};
    if (size_bytes)
        share_charge(&sources->join_shares, &join->charge.owner, join->charge.used);
}

void stored_joins_end(struct trigger_sources *sources, struct join *join)
{
    while (join->count)
        stored_joins_remove(sources, join, join->count - 1);
    stored_joins_charge(sources, join, &(struct node_id){0}, 0);
    timer_stop(&sources->self->timers, &join->expiry);
    free_join(find_link(sources, join->id));
}

static void expire(void *context, struct timeout *timer)
{
    struct trigger_sources *sources = context;
    struct join *join = CONTAINER_OF(timer, struct join, expiry);
    if (join->is_used) {
        join->is_used = false;
        timer_start(&sources->self->timers, timer, sources->self->now_ms + LINGER_MS, expire, sources);
        return;
    }
    stored_joins_end(sources, join);
}

struct join *stored_joins_get(struct trigger_sources *sources, uint64_t id)
{
    struct join **link = find_link(sources, id);
    if (!*link) {
        *link = base_copy(&(struct join){.id = id}, sizeof **link);
        timer_start(&sources->self->timers, &(*link)->expiry, sources->self->now_ms + LINGER_MS, expire,
                    sources);
    }
    (*link)->is_used = true;
    return *link;
}

int64_t stored_joins_time_ms(const struct join_key *key)
{
    return key->key.root.time_ms ? key->key.root.time_ms : key->opened_ms;
}

struct join_key *stored_joins_find(const struct join *join, const struct hash *cause)
{
    for (size_t i = join->count; i-- > 0;)
        if (memcmp(&join->keys[i].cause, cause, HASH_SIZE) == 0)
            return &join->keys[i];
    return NULL;
}

struct join_key *stored_joins_add(struct join *join, const struct join_key *fields, size_t part_count)
{
    struct join_key *key = stored_joins_find(join, &fields->cause);
    if (!key) {
        size_t at = join->count;
        while (at && stored_joins_time_ms(&join->keys[at - 1]) > stored_joins_time_ms(fields))
            at--;
        key = SORTED_INSERT(join->keys, join->count, join->capacity, at);
        *key = *fields;
    }
    key->key.end_ms = fields->key.end_ms;
    key->opened_ms = MIN_OF(key->opened_ms, fields->opened_ms);
    if (key->part_count < part_count)
        key->parts = base_resize(key->parts, part_count, sizeof *key->parts);
    while (key->part_count < part_count)
        key->parts[key->part_count++] = (struct join_part){0};
    return key;
}

// --- the disk ---

// Returns true if a run of `upstream` has ended for the key. That of an old key may have left memory, so any
// later run then stands for it.
static bool has_ended(const struct trigger_sources *sources, const struct job *job,
                      const struct join_key *key, const struct job *upstream)
{
    for (size_t i = 0; i < sources->completions.count; i++) {
        const struct completions_item *item = sources->completions.items[i];
        if (upstream_has_key(&item->result, &key->key) && strcmp(item->result.job, upstream->name) == 0 &&
            completions_is_followed(job, item) && completions_is_final(sources, item))
            return true;
    }
    return key->opened_ms < sources->self->wall_ms - COMPLETIONS_WINDOW_MS &&
           outcomes_of(upstream)->last.due_ms >= stored_joins_time_ms(key);
}

bool stored_joins_is_due_in_window(const struct job *upstream, const struct join_key *key, int64_t since_ms)
{
    const int64_t after_ms = MAX_OF(key->key.root.time_ms - 1, since_ms);
    for (size_t i = 0; key->key.end_ms > after_ms && i < upstream->trigger_count; i++) {
        int64_t due_ms = 0;
        if (upstream->triggers[i].compiled && due_next(upstream->triggers[i].compiled, after_ms, &due_ms) &&
            due_ms < key->key.end_ms)
            return true;
    }
    return false;
}

static bool lacks_part(const struct join *join, const struct join_key *key, const struct job *upstream)
{
    const uint64_t origin = completions_origin_of(upstream->name);
    for (size_t i = 0; i < LIMIT_UPSTREAM_COUNT_MAX; i++)
        if (join->origins[i] == origin && (i >= key->part_count || !key->parts[i].first_ms))
            return true;
    return false;
}

bool stored_joins_is_continued(const struct trigger_sources *sources, const struct join *join,
                               const struct join_key *key, const struct job *job)
{
    const struct definition *next = jobs_definition(sources->jobs, job);
    // No further result is expected for a past window, or for one that only manual runs have opened.
    if (key->unreached ||
        (key->key.end_ms && (key->key.end_ms <= sources->self->wall_ms || !key->is_scheduled)))
        return false;
    for (size_t i = 0; i < next->trigger_count; i++)
        for (size_t k = 0; next->triggers[i].kind == DEFINITION_AFTER && k < next->triggers[i].job_count;
             k++) {
            const struct job *upstream = jobs_find_present(sources->jobs, next->triggers[i].jobs[k]);
            if (upstream && lacks_part(join, key, upstream) &&
                (stored_joins_is_due_in_window(upstream, key, sources->self->wall_ms) ||
                 !has_ended(sources, job, key, upstream)))
                return true;
        }
    return false;
}

void stored_joins_save(struct trigger_sources *sources, const struct join *join, struct join_key *key)
{
    for (size_t i = 0; i < key->part_count; i++) {
        CLEANUP(buffer_deinit) struct buffer value = {0};
        struct join_part *part = &key->parts[i];
        if (!part->is_unsaved)
            continue;
        buffer_add_u64(&value, join->id);
        buffer_add_u64(&value, (uint64_t)key->key.end_ms);
        buffer_add(&value, key->cause.b, HASH_SIZE);
        buffer_add_u64(&value, (uint64_t)key->key.root.time_ms);
        buffer_add(&value, key->key.root.cause.b, HASH_SIZE);
        buffer_add_u8(&value, (uint8_t)i);
        buffer_add_u8(&value, key->is_scheduled);
        buffer_add_u8(&value, part->is_shared);
        buffer_add_u64(&value, (uint64_t)part->first_ms);
        buffer_add_u64(&value, (uint64_t)part->last_ms);
        buffer_add(&value, part->proof.data, part->proof.size);
        outbox_write_meta(&sources->self->outbox, name_of(join, key, (int)i).text, buffer_view(&value));
        part->saved_bytes = (uint32_t)value.size;
        part->is_unsaved = false;
    }
}

void stored_joins_add_tombstone(struct trigger_sources *sources, const struct event_row *row)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    struct self *self = sources->self;
    const struct ledger_occurrence *run = row_occurrence(row);
    const struct job *job =
        self->is_ready && row->kind == EVENT_ROW_RESULT ? jobs_find(sources->jobs, run->job) : NULL;
    if (!job || run->trigger >= job->trigger_count || !job->triggers[run->trigger].join)
        return;
    const struct node_id target = jobs_target(sources->jobs, job);
    const uint64_t share_count = self->store_space.size_max_bytes / TOMBSTONE_SHARE_BYTES;
    const struct tombstone tombstone = {
        .job = job->name,
        .incarnation = (uint32_t)run->incarnation,
        .cause = run->cause,
        .key_ms = row_root(row).time_ms ? row_root(row).time_ms : row->is.result.ended_ms,
        .signer = row->signer,
        .keep_count =
            share_count && share_count < TOMBSTONE_COUNT_MAX ? (uint32_t)share_count : TOMBSTONE_COUNT_MAX};
    if (!node_id_equal(&run->target, &target) || tombstone.key_ms > clock_horizon_ms(self))
        return;
    tombstone_encode(&tombstone, &value);
    outbox_write(&self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_TOMBSTONE,
                                                       .class = EFFECT_WRITE_MUST,
                                                       .can_wait = !node_id_equal(&row->signer, &self->id),
                                                       .value = buffer_view(&value)});
}

void stored_joins_read(struct trigger_sources *sources, const struct job *job, struct join *join,
                       struct join_key *key, struct disk_read read)
{
    const struct meta_name prefix = name_of(join, key, -1);
    assert(!key->query);
    join->query_count++;
    const struct effect_query query = {.kind = EFFECT_QUERY_JOIN,
                                       .job = job->name,
                                       .ids = bytes_of(prefix.text, strlen(prefix.text) + 1),
                                       .from = (uint32_t)job->incarnation,
                                       .since_ms = key->key.root.time_ms,
                                       .chain.tag = chain_key_tag(&key->key.root),
                                       .cause = key->cause};
    key->query = disk_read_start(sources->self, &query, read);
}

// Reads what both formats have after the join's id. Returns the index of the part.
static size_t read_key(struct reader *reader, struct join_key *ret_key)
{
    *ret_key = (struct join_key){.key.end_ms = (int64_t)reader_u64(reader), .is_own = true};
    reader_copy(reader, ret_key->cause.b, HASH_SIZE);
    ret_key->key.root.time_ms = (int64_t)reader_u64(reader);
    reader_copy(reader, ret_key->key.root.cause.b, HASH_SIZE);
    const size_t index = reader_u8(reader);
    ret_key->is_scheduled = reader_u8(reader);
    return index;
}

void stored_joins_load(struct trigger_sources *sources, struct bytes value)
{
    struct reader reader = reader_of(value);
    struct join_key fields;
    const uint64_t id = reader_u64(&reader);
    const size_t index = read_key(&reader, &fields);
    struct join_part saved = {.is_shared = reader_u8(&reader), .saved_bytes = (uint32_t)value.size};
    saved.first_ms = fields.opened_ms = (int64_t)reader_u64(&reader);
    saved.last_ms = (int64_t)reader_u64(&reader);
    if (reader.failed || index >= LIMIT_UPSTREAM_COUNT_MAX)
        return;
    struct join_key *key = stored_joins_add(stored_joins_get(sources, id), &fields, index + 1);
    if (!key->parts[index].first_ms)
        key->parts[index] = saved;
    run_parameters_note_part(key, reader.rest);
    if (key->query && !key->parts[index].proof.size)
        buffer_add(&key->parts[index].proof, reader.rest.data, reader.rest.size);
}

void stored_joins_load_old(struct trigger_sources *sources, struct bytes value)
{
    for (struct reader reader = reader_of(value); reader_has_more(&reader);) {
        struct join_key fields;
        const uint64_t id = reader_u64(&reader);
        (void)read_key(&reader, &fields);
        fields.key.end_ms = 0; // the old format has the schedule version there
        fields.opened_ms = sources->self->wall_ms;
        if (!reader.failed)
            stored_joins_add(stored_joins_get(sources, id), &fields, 0);
    }
    outbox_write_meta(&sources->self->outbox, STORED_JOINS_OLD_META, (struct bytes){0});
}
