#include "node/core/triggers/sources/open_joins.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/join_window.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/outbox.h"
#include "node/core/state/query_id.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/job_completions.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    UPDATE_MS = 10 * 1000,
    RECENT_MS = 3600 * 1000, // a restart loads the runs that results up to this age have triggered
    SYNC_MS = 600 * 1000,    // time for a new replica to receive the earlier runs of a join
    SAVE_MS = 60 * 1000,     // a key is saved once it has been open this long
    QUERY_COUNT_MAX = 64, // no further join starts reading from disk while this many queries are in progress
};

// --- grouping results by key ---

struct entry { // a result that fits one upstream job of a join
    struct upstream_key key;
    size_t upstream; // index in the trigger's list of jobs
    struct completions_item *item;
};

struct group { // the first result of each upstream job for one key
    struct upstream_key key;
    struct completions_item *first[LIMIT_UPSTREAM_COUNT_MAX];
    size_t count;
    bool is_open;
    bool is_certain; // the key is open, and not one whose run this node has forgotten or never seen
    bool is_excess;
};

// Orders the newest key first, and the results of one key by their end.
static int compare_entries(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;
    if (a->key.root.time_ms != b->key.root.time_ms)
        return a->key.root.time_ms > b->key.root.time_ms ? -1 : 1;
    int order = memcmp(&a->key.root.cause, &b->key.root.cause, HASH_SIZE);
    if (!order && a->item->result.ended_ms != b->item->result.ended_ms)
        return a->item->result.ended_ms < b->item->result.ended_ms ? -1 : 1;
    return order ? order : (a->item->serial > b->item->serial) - (a->item->serial < b->item->serial);
}

static size_t list_entries(const struct upstream_trigger *of, const struct completions_view *view,
                           struct entry *entries)
{
    struct upstream_key key = {0};
    size_t count = 0;
    for (size_t i = 0; i < view->count; i++) {
        const struct upstream_result *result = &view->results[i];
        size_t upstream = 0;
        while (upstream < of->trigger->job_count && strcmp(of->trigger->jobs[upstream], result->job) != 0)
            upstream++;
        if (upstream == of->trigger->job_count || !upstream_fits(of->trigger, result->status))
            continue;
        if (!count || !upstream_has_key(result, &key))
            key = upstream_key_of(of, result);
        // Dropping const is safe, because the view borrows the items from this node's own store
        entries[count++] =
            (struct entry){key, upstream, (struct completions_item *)(uintptr_t)view->items[i]};
    }
    qsort(entries, count, sizeof *entries, compare_entries);
    return count;
}

static int64_t opened_ms(const struct group *group)
{
    int64_t first_ms = INT64_MAX;
    for (size_t i = 0; i < LIMIT_UPSTREAM_COUNT_MAX; i++)
        if (group->first[i])
            first_ms = MIN_OF(first_ms, group->first[i]->result.ended_ms);
    return first_ms;
}

// Returns the time of the group's root, or when the group was opened if the root has no time.
static int64_t time_of(const struct group *group)
{
    return group->key.root.time_ms ? group->key.root.time_ms : opened_ms(group);
}

static int compare_groups(const void *left, const void *right)
{
    const struct group *a = left, *b = right;
    if (time_of(a) != time_of(b))
        return time_of(a) > time_of(b) ? -1 : 1;
    return memcmp(&a->key.root.cause, &b->key.root.cause, HASH_SIZE);
}

// Writes the groups of the view's results, newest first, and returns their number.
static size_t list_groups(const struct upstream_trigger *of, const struct completions_view *view,
                          struct group *groups)
{
    AUTO_FREE struct entry *entries = base_alloc(view->count + 1, sizeof *entries);
    size_t entry_count = list_entries(of, view, entries), count = 0;
    for (const struct entry *entry = entries; entry < entries + entry_count; entry++) {
        if (!count || !upstream_has_key(&entry->item->result, &groups[count - 1].key))
            groups[count++].key = entry->key;
        struct group *group = &groups[count - 1];
        if (group->first[entry->upstream])
            continue;
        group->first[entry->upstream] = entry->item;
        group->count++;
    }
    qsort(groups, count, sizeof *groups, compare_groups);
    return count;
}

// --- what a join waits for ---

static bool has_run(const struct trigger_sources *sources, const struct job *job,
                    const struct upstream_trigger *of, struct hash cause)
{
    const struct attempts_key key = {.schedule_version = job->spec.schedule_version,
                                     .trigger = of->index,
                                     .target = jobs_target(sources->jobs, job),
                                     .cause = cause};
    return attempts_find(&job->attempts, &key) || joins_has_fired(job, of->index, &key.cause);
}

static bool is_manual(const struct group *group)
{
    for (size_t i = 0; i < LIMIT_UPSTREAM_COUNT_MAX; i++)
        if (group->first[i] && group->first[i]->occurrence.trigger != OCCURRENCE_RUN_REQUEST)
            return false;
    return true;
}

// Finds an upstream job from which the group can expect a result. Returns false if there is none.
static bool find_awaited(const struct trigger_sources *sources, const struct job *job,
                         const struct upstream_trigger *of, const struct group *group, uint8_t *ret_index)
{
    if (is_manual(group) || opened_ms(group) <= stamp_wall_ms(job->spec.since))
        return false;
    for (size_t i = 0; i < of->trigger->job_count; i++) {
        const struct job *upstream = jobs_find(sources->jobs, of->trigger->jobs[i]);
        if (group->first[i] || !upstream || time_of(group) <= stamp_wall_ms(upstream->spec.since))
            continue;
        // After a file change or a boot on another node, this node has no upstream task to wait for
        if (!of->window && !group->key.root.time_ms && job->spec.is_per_node && upstream->row &&
            upstream->spec.is_per_node && jobs_runs_on(sources->jobs, upstream, &sources->self->id))
            return false;
        *ret_index = (uint8_t)i;
        return true;
    }
    return false;
}

static void note_wait(const struct trigger_sources *sources, const struct job *job,
                      const struct upstream_trigger *of, const struct group *group)
{
    struct trigger_join *join = job->triggers[of->index].join;
    if (!find_awaited(sources, job, of, group, &join->awaited))
        return;
    join->since_ms = opened_ms(group);
    join->due_ms = of->window ? group->key.end_ms : join->since_ms;
}

bool joins_find_wait(const struct trigger_sources *sources, const struct job *job, struct joins_wait *ret)
{
    const struct definition *definition =
        job->row && job->spec.has_dependencies ? jobs_definition(sources->jobs, job) : NULL;
    struct joins_wait wait = {0};
    for (size_t i = 0; definition && i < job->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        const struct trigger_join *join = job->triggers[i].join;
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++) {
            const struct job *upstream = jobs_find(sources->jobs, trigger->jobs[k]);
            if ((upstream && upstream->row) || strpbrk(trigger->jobs[k], "*?"))
                continue;
            *ret = (struct joins_wait){.is_missing = true};
            snprintf(ret->upstream, sizeof ret->upstream, "%s", trigger->jobs[k]);
            return true;
        }
        if (!join || !join->since_ms || (wait.since_ms && wait.due_ms <= join->due_ms))
            continue;
        wait = (struct joins_wait){
            .since_ms = join->since_ms, .due_ms = join->due_ms, .has_window = join->window != NULL};
        snprintf(wait.upstream, sizeof wait.upstream, "%s", trigger->jobs[join->awaited]);
    }
    if (wait.since_ms)
        *ret = wait;
    return wait.since_ms != 0;
}

// --- open keys across restarts ---

static void start_query(struct trigger_sources *sources, struct trigger_join *join, struct effect_query query)
{
    query.query = join->last_query = query_id_new(sources->self, QUERY_JOIN);
    query.until_ms = sources->self->wall_ms;
    if (!join->first_query)
        join->first_query = query.query;
    join->query_count++;
    sources->joins.query_count++;
    outbox_query(&sources->self->outbox, &query);
}

static bool is_replica(const struct job *job)
{
    return job->evidence.replica_ms || job->ownership.role == OWNER_STATE_OWNER;
}

static uint64_t id_of(const struct job *job, uint16_t trigger)
{
    return bytes_load(job_hash_of(job->name, job->incarnation).b, 8) ^ job->spec.schedule_version << 16 ^
           trigger;
}

static struct joins_saved *find_saved(const struct joins *joins, uint64_t id, const struct hash *cause)
{
    for (size_t i = 0; i < joins->saved_count; i++)
        if (joins->saved[i].join == id && hash_equal(&joins->saved[i].key.cause, cause))
            return &joins->saved[i];
    return NULL;
}

static void remove_saved(struct joins *joins, struct joins_saved *saved)
{
    *saved = joins->saved[--joins->saved_count];
    joins->is_unwritten = true;
}

// Returns true once the node has had time to receive what happened while it was stopped.
static bool has_synced(const struct self *self)
{
    return self->is_ready && self->now_ms - self->booted_ms >= SYNC_MS;
}

// Saves the keys that are certainly open, and marks the saved keys that still are open.
static void save_open(struct trigger_sources *sources, const struct job *job,
                      const struct upstream_trigger *of, const struct group *groups, size_t count)
{
    struct joins *joins = &sources->joins;
    const uint64_t id = id_of(job, of->index);
    for (const struct group *group = groups; group < groups + count; group++) {
        if (!group->is_certain && !joins->saved_count)
            continue;
        struct joins_excess key = {.cause = upstream_join_cause(of, &group->key), .root = group->key.root};
        struct joins_saved *saved = find_saved(joins, id, &key.cause);
        if (saved && !group->is_open) {
            remove_saved(joins, saved);
        } else if (saved) {
            saved->is_needed = true;
            saved->key.is_forgotten = false;
        } else if (group->is_certain && joins->saved_count < JOINS_SAVED_MAX &&
                   opened_ms(group) < sources->self->wall_ms - SAVE_MS &&
                   find_awaited(sources, job, of, group, &key.awaited)) {
            *APPEND(joins->saved, joins->saved_count, joins->saved_capacity) =
                (struct joins_saved){id, key, true};
            joins->is_unwritten = true;
        }
    }
}

// On the owner, looks on disk for a run of each saved key that has no result in memory. Those that
// joins_row() does not remove are given up.
static void check_forgotten(struct trigger_sources *sources, const struct job *job,
                            const struct upstream_trigger *of)
{
    struct trigger_join *join = job->triggers[of->index].join;
    const uint64_t id = id_of(job, of->index);
    const bool may_query = has_synced(sources->self) && !join->query_count;
    for (size_t i = 0; job->ownership.role == OWNER_STATE_OWNER && i < sources->joins.saved_count; i++) {
        struct joins_saved *saved = &sources->joins.saved[i];
        if (saved->join != id || saved->is_needed || has_run(sources, job, of, saved->key.cause))
            continue;
        saved->is_needed = true;
        join->has_excess |= saved->key.is_forgotten;
        if (!may_query || saved->key.is_forgotten || sources->joins.query_count >= QUERY_COUNT_MAX)
            continue;
        saved->key.is_forgotten = true;
        if (!join->query_count)
            join->first_query = 0; // the ids of one join's queries must be consecutive
        start_query(
            sources, join,
            (struct effect_query){.kind = EFFECT_QUERY_CAUSE, .job = job->name, .cause = saved->key.cause});
    }
}

// Removes the saved keys that no join needs, and writes the list if it has changed.
static void write_saved(struct trigger_sources *sources)
{
    struct joins *joins = &sources->joins;
    CLEANUP(buffer_deinit) struct buffer value = {0};
    for (size_t i = joins->saved_count; has_synced(sources->self) && i-- > 0;)
        if (!joins->saved[i].is_needed)
            remove_saved(joins, &joins->saved[i]);
    if (!joins->is_unwritten)
        return;
    for (size_t i = 0; i < joins->saved_count; i++) {
        const struct joins_excess *key = &joins->saved[i].key;
        buffer_add_u64(&value, joins->saved[i].join);
        buffer_add(&value, key->cause.b, HASH_SIZE);
        buffer_add_u64(&value, (uint64_t)key->root.time_ms);
        buffer_add(&value, key->root.cause.b, HASH_SIZE);
        buffer_add_u8(&value, key->awaited);
    }
    outbox_write_meta(&sources->self->outbox, JOINS_META, buffer_view(&value));
    joins->is_unwritten = false;
}

void joins_load(struct trigger_sources *sources, struct bytes value)
{
    enum { ITEM_SIZE = 2 * 8 + 2 * HASH_SIZE + 1 };
    struct joins *joins = &sources->joins;
    struct reader reader = reader_of(value);
    for (size_t i = 0; i < value.size / ITEM_SIZE && joins->saved_count < JOINS_SAVED_MAX; i++) {
        struct joins_saved saved = {.join = reader_u64(&reader)};
        reader_copy(&reader, saved.key.cause.b, HASH_SIZE);
        saved.key.root.time_ms = (int64_t)reader_u64(&reader);
        reader_copy(&reader, saved.key.root.cause.b, HASH_SIZE);
        saved.key.awaited = reader_u8(&reader);
        *APPEND(joins->saved, joins->saved_count, joins->saved_capacity) = saved;
    }
}

// --- pinning and offering ---

// Returns true if this node passes the result on. Every node holds the results of a per-node join, so only
// their signer does. A node's own task concerns no other node.
static bool is_offered(const struct trigger_sources *sources, const struct job *job,
                       const struct completions_item *item)
{
    return item && node_id_is_zero(&item->occurrence.target) &&
           (!job->spec.is_per_node || node_id_equal(&item->signer, &sources->self->id));
}

// Offers the results of the open and the newest keys to the join's owner and replicas, if those have changed.
// A node that has just started waits, so that peers which start with it read these results from their own
// disks first.
static void offer(struct trigger_sources *sources, const struct job *job, struct trigger_join *join,
                  const struct group *groups, size_t count)
{
    AUTO_FREE const struct completions_item **items =
        base_alloc(count * LIMIT_UPSTREAM_COUNT_MAX + 1, sizeof *items);
    size_t item_count = 0;
    if (!join->is_recalled || sources->self->now_ms - sources->self->booted_ms < UPDATE_MS)
        return;
    for (size_t i = 0, open_count = 0; i < count; open_count += groups[i++].is_open) {
        // Other nodes have the results of some upstream jobs only, so that every key looks open to them
        const bool is_needed = i < JOINS_NEWEST_COUNT || groups[i].is_certain ||
                               (groups[i].is_open && is_replica(job) && open_count < JOINS_OPEN_MAX);
        for (size_t k = 0; is_needed && k < LIMIT_UPSTREAM_COUNT_MAX; k++)
            if (is_offered(sources, job, groups[i].first[k]))
                items[item_count++] = groups[i].first[k];
    }
    if (item_count)
        completions_hand_over(sources, job, items, item_count, &join->offered);
}

// Returns the wall time since which this node has every run of the join in memory, or INT64_MAX.
static int64_t known_since_ms(const struct self *self, const struct job *job, const struct trigger_join *join)
{
    const int64_t replica_for_ms =
        (int64_t)(self->now_ms - MAX_OF(job->evidence.replica_ms, self->booted_ms));
    int64_t since_ms = INT64_MAX;
    if (!is_replica(job) || !join->is_recalled)
        return INT64_MAX;
    if (job->attempts.count < JOBS_SETTLED_KEEP_COUNT)
        since_ms = join->read_count < COUNT_OF(join->fired) ? 0 : join->read_ms;
    for (size_t i = 0; i < job->attempts.count; i++)
        if (job->attempts.items[i].settled_ms)
            since_ms = MIN_OF(since_ms, job->attempts.items[i].settled_ms);
    return MAX_OF(since_ms, replica_for_ms < SYNC_MS ? self->wall_ms - replica_for_ms : 0);
}

// Decides for each group whether it is open, and remembers in its results if that is certain.
static void classify(const struct trigger_sources *sources, const struct job *job,
                     const struct upstream_trigger *of, struct group *groups, size_t count)
{
    const int64_t known_ms = known_since_ms(sources->self, job, job->triggers[of->index].join);
    const uint64_t bit = UINT64_C(1) << (job_hash_of(job->name, job->incarnation).b[0] + of->index) % 64;
    size_t open_count = 0;
    for (struct group *group = groups; group < groups + count; group++) {
        uint8_t awaited = 0;
        bool was_certain = false;
        for (size_t k = 0; k < of->trigger->job_count; k++)
            was_certain |= group->first[k] && group->first[k]->open_for & bit;
        group->is_open = group->count < of->trigger->job_count &&
                         !has_run(sources, job, of, upstream_join_cause(of, &group->key));
        group->is_certain = group->is_open && (was_certain || opened_ms(group) >= known_ms) &&
                            find_awaited(sources, job, of, group, &awaited);
        open_count += group->is_open;
        const bool is_recent = opened_ms(group) > sources->self->wall_ms - RECENT_MS;
        group->is_excess = open_count > (is_recent ? JOINS_BURST_MAX : JOINS_OPEN_MAX);
        const uint64_t kept = group->is_certain && is_replica(job) ? bit : 0;
        for (size_t k = 0; k < of->trigger->job_count; k++)
            if (group->first[k])
                group->first[k]->open_for = (group->first[k]->open_for & ~bit) | kept;
    }
}

static void update_join(struct trigger_sources *sources, const struct job *job, uint16_t trigger)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct trigger_join *join = job->triggers[trigger].join;
    completions_view_init(&view, sources, job);
    const struct upstream_trigger of = completions_trigger(sources, job, trigger);
    AUTO_FREE struct group *groups = base_alloc(view.count + 1, sizeof *groups);
    const size_t count = list_groups(&of, &view, groups);
    size_t open_count = 0;
    classify(sources, job, &of, groups, count);
    join->since_ms = 0;
    join->has_excess = false;
    for (size_t i = 0; i < count; i++) {
        const struct group *group = &groups[i];
        if (group->is_open && open_count == i && join->is_recalled)
            note_wait(sources, job, &of, group);
        open_count += group->is_open;
        join->has_excess |= group->is_certain && group->is_excess;
        // The owner gives up the excess within seconds. The bound protects a node whose owner does not.
        const size_t open_max = group->is_certain ? 2 * JOINS_BURST_MAX : JOINS_OPEN_MAX;
        if (i >= JOINS_NEWEST_COUNT && (!group->is_open || open_count > open_max))
            continue;
        for (size_t k = 0; k < of.trigger->job_count; k++)
            if (group->first[k])
                group->first[k]->is_pinned = true;
    }
    offer(sources, job, join, groups, count);
    if (!join->is_recalled || !is_replica(job) || job->spec.is_per_node)
        return;
    save_open(sources, job, &of, groups, count);
    check_forgotten(sources, job, &of);
}

struct joins_excess *joins_list_excess(struct trigger_sources *sources, const struct job *job,
                                       uint16_t trigger, size_t *ret_count)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    completions_view_init(&view, sources, job);
    const struct upstream_trigger of = completions_trigger(sources, job, trigger);
    AUTO_FREE struct group *groups = base_alloc(view.count + 1, sizeof *groups);
    const size_t count = list_groups(&of, &view, groups);
    struct joins_excess *list = base_alloc(count + sources->joins.saved_count + 1, sizeof *list);
    size_t found = 0;
    classify(sources, job, &of, groups, count);
    for (size_t i = count; i-- > 0;) {
        if (!groups[i].is_certain || !groups[i].is_excess ||
            !find_awaited(sources, job, &of, &groups[i], &list[found].awaited))
            continue;
        list[found].cause = upstream_join_cause(&of, &groups[i].key);
        list[found++].root = groups[i].key.root;
    }
    for (size_t i = 0; !job->triggers[trigger].join->query_count && i < sources->joins.saved_count; i++) {
        const struct joins_saved *saved = &sources->joins.saved[i];
        if (saved->key.is_forgotten && saved->join == id_of(job, trigger) &&
            saved->key.awaited < of.trigger->job_count && !has_run(sources, job, &of, saved->key.cause))
            list[found++] = saved->key;
    }
    job->triggers[trigger].join->has_excess = false;
    *ret_count = found;
    return list;
}

void joins_update(struct trigger_sources *sources)
{
    struct completions *store = &sources->completions;
    completions_refresh(sources);
    sources->joins.serial = store->serial;
    sources->joins.update_ms = sources->self->now_ms + UPDATE_MS;
    for (size_t i = 0; i < store->count; i++)
        store->items[i]->is_pinned = false;
    for (size_t i = 0; i < sources->joins.saved_count; i++)
        sources->joins.saved[i].is_needed = false;
    for (size_t i = 0; i < store->downstream_count; i++) {
        const struct completions_downstream *downstream = &store->downstreams[i];
        if (downstream->job->triggers[downstream->trigger].join)
            update_join(sources, downstream->job, downstream->trigger);
    }
    write_saved(sources);
}

void joins_tick(struct trigger_sources *sources)
{
    const struct completions *store = &sources->completions;
    completions_refresh(sources);
    for (size_t i = 0; i < store->downstream_count; i++)
        (void)joins_recall(sources, store->downstreams[i].job);
    if (sources->joins.serial != store->serial || sources->self->now_ms >= sources->joins.update_ms)
        joins_update(sources);
}

// --- reading older results from disk ---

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
                    (struct effect_query){.kind = EFFECT_QUERY_LATEST, .job = upstream, .limit = 1});
    }
}

bool joins_recall(struct trigger_sources *sources, struct job *job)
{
    bool is_done = true;
    for (uint16_t i = 0; i < job->trigger_count; i++) {
        const struct trigger_join *join = job->triggers[i].join;
        if (join && !join->first_query && sources->self->is_ready &&
            sources->joins.query_count < QUERY_COUNT_MAX)
            start_recall(sources, job, i);
        is_done &= !join || join->is_recalled;
    }
    return is_done;
}

bool joins_has_fired(const struct job *job, uint16_t trigger, const struct hash *cause)
{
    const struct trigger_join *join = job->triggers[trigger].join;
    for (size_t i = 0; join && i < join->fired_count; i++)
        if (hash_equal(&join->fired[i], cause))
            return true;
    return false;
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

// Remembers that the join has fired for the row's cause. A per-node join fires on each node separately.
static void note_fired(const struct trigger_sources *sources, const struct completions_downstream *reader,
                       const struct event_row *row)
{
    const struct ledger_occurrence *run = row_occurrence(row);
    const struct job *job = reader->job;
    struct trigger_join *join = job->triggers[reader->trigger].join;
    join->read_ms = join->read_count++ ? MIN_OF(join->read_ms, row_written_ms(row)) : row_written_ms(row);
    if (job->spec.is_per_node && !node_id_equal(&run->target, &sources->self->id))
        return;
    if (run->incarnation == job->incarnation && run->schedule_version == job->spec.schedule_version &&
        run->trigger == reader->trigger && join->fired_count < COUNT_OF(join->fired) &&
        !joins_has_fired(job, reader->trigger, &run->cause))
        join->fired[join->fired_count++] = run->cause;
}

void joins_row(struct trigger_sources *sources, uint64_t query, const struct event_row *row)
{
    struct completions *store = &sources->completions;
    const struct completions_downstream *reader = find_reader(sources, query);
    const uint64_t serial = store->serial;
    if (!reader || (row->kind != EVENT_ROW_RESULT && row->kind != EVENT_ROW_SKIP) ||
        fleet_is_expelled(sources->fleet, &row->signer))
        return;
    if (reader->job->triggers[reader->trigger].join->is_recalled) { // the row answers check_forgotten()
        struct joins_saved *saved =
            find_saved(&sources->joins, id_of(reader->job, reader->trigger), &row_occurrence(row)->cause);
        if (saved)
            remove_saved(&sources->joins, saved);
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

void joins_rows_done(struct trigger_sources *sources, uint64_t query)
{
    const struct completions_downstream *reader = find_reader(sources, query);
    struct trigger_join *join = reader ? reader->job->triggers[reader->trigger].join : NULL;
    sources->joins.query_count--;
    if (!join || --join->query_count)
        return;
    join->is_recalled = true;
    sources->joins.update_ms = 0;
    sources_check_at(sources, sources->self->now_ms);
}
