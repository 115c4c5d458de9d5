#include "node/core/triggers/sources/open_joins.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/core/job/jobs.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/completion_delivery.h"
#include "node/core/triggers/sources/job_completions.h"
#include "node/core/triggers/sources/local_cause.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/occurrence_id.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    UPDATE_MS = 10 * 1000,
    BURST_MS = 3600 * 1000, // JOINS_BURST_MAX applies to keys up to this age
    SAVE_MS = 2000,         // a key is written to disk once it has been open this long
};

static_assert(STORED_JOINS_KEY_MAX >= 2 * JOINS_BURST_MAX, "the owner needs time to give up the excess");

// --- grouping results by key ---

struct entry { // a result of one upstream job of a join
    struct upstream_key key;
    size_t upstream; // index in the trigger's list of jobs
    struct completions_item *item;
};

struct group { // the first fitting result of each upstream job for one key
    struct upstream_key key;
    struct completions_item *first[LIMIT_UPSTREAM_COUNT_MAX];
    size_t count;
    uint32_t ended; // bit set of the upstream jobs that have a result with any outcome
    bool is_open;
    bool is_certain; // the key is open, and not one whose run this node has forgotten or never seen
    bool is_excess;
    bool is_foreign; // the root may be a file change or a boot on another node, which leaves this one no task
                     // to wait for
    bool
        is_inherited; // the key was opened before the job had its present schedule, and is listed as expected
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
        if (upstream == of->trigger->job_count)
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
        group->ended |= 1U << entry->upstream;
        if (group->first[entry->upstream] || !upstream_fits(of->trigger, entry->item->result.status))
            continue;
        group->first[entry->upstream] = entry->item;
        group->count++;
    }
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (groups[i].count)
            groups[kept++] = groups[i];
    qsort(groups, kept, sizeof *groups, compare_groups);
    return kept;
}

// --- what a join waits for ---

static bool is_manual(const struct group *group)
{
    for (size_t i = 0; i < LIMIT_UPSTREAM_COUNT_MAX; i++)
        if (group->first[i] && group->first[i]->occurrence.trigger != OCCURRENCE_RUN_REQUEST)
            return false;
    return true;
}

// For each upstream job that follows this node's own file changes or boots, writes the job that they trigger.
static void find_local_origins(const struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                               const struct job *ret_origins[LIMIT_UPSTREAM_COUNT_MAX])
{
    const struct upstream_trigger of = completions_trigger(sources, job, trigger);
    for (size_t i = 0; job->spec.is_per_node && !of.window && i < of.trigger->job_count; i++) {
        const struct definition_trigger single = {
            .kind = DEFINITION_AFTER, .jobs = &of.trigger->jobs[i], .job_count = 1};
        ret_origins[i] = local_cause_find_origin(sources->jobs, job, &single, &sources->self->id);
    }
}

// Returns true if the chain may have begun with a file change or a boot, and nothing shows that it did so on
// this node: neither the task that began it, nor a result of an upstream job that follows that task.
static bool is_foreign(const struct trigger_sources *sources, const struct job *const *origins,
                       const struct group *group)
{
    static_assert(LIMIT_UPSTREAM_COUNT_MAX <= 32, "one bit per upstream job");
    bool may_be_local = false;
    for (size_t i = 0; !group->key.root.time_ms && i < LIMIT_UPSTREAM_COUNT_MAX; i++) {
        if (origins[i] && (group->ended >> i & 1 ||
                           local_cause_has_task(origins[i], &group->key.root.cause, &sources->self->id)))
            return false;
        may_be_local |= origins[i] != NULL;
    }
    return may_be_local;
}

// Returns true if `upstream` has a due time in the group's window, later than the join's definition.
static bool is_due_in_window(const struct job *upstream, const struct upstream_trigger *of,
                             const struct group *group)
{
    const int64_t after_ms =
        MAX_OF(group->key.root.time_ms - 1, MAX_OF(of->since_ms, stamp_wall_ms(upstream->spec.since)));
    for (size_t i = 0; group->key.end_ms > after_ms && i < upstream->trigger_count; i++) {
        int64_t due_ms = 0;
        if (upstream->triggers[i].compiled && due_next(upstream->triggers[i].compiled, after_ms, &due_ms) &&
            due_ms < group->key.end_ms)
            return true;
    }
    return false;
}

// Finds an upstream job from which the group can expect a result. Returns false if there is none.
static bool find_awaited(const struct trigger_sources *sources, const struct upstream_trigger *of,
                         const struct group *group, uint8_t *ret_index)
{
    const bool is_scheduled = !is_manual(group) && (opened_ms(group) > of->since_ms || group->is_inherited);
    for (size_t i = 0; !group->is_foreign && i < of->trigger->job_count; i++) {
        const struct job *upstream = group->first[i] ? NULL : jobs_find(sources->jobs, of->trigger->jobs[i]);
        if (upstream && ((is_scheduled && time_of(group) > stamp_wall_ms(upstream->spec.since)) ||
                         is_due_in_window(upstream, of, group))) {
            *ret_index = (uint8_t)i;
            return true;
        }
    }
    return false;
}

bool joins_is_own_key(const struct trigger_sources *sources, const struct upstream_trigger *of,
                      const struct upstream_key *key, int64_t opened_ms, size_t missing)
{
    if (opened_ms > of->since_ms || key->end_ms)
        return MAX_OF(opened_ms, key->end_ms) > of->since_ms;
    const struct job *upstream = jobs_find(sources->jobs, of->trigger->jobs[missing]);
    return opened_ms > of->since_ms - JOINS_ADOPT_MS && upstream &&
           opened_ms > stamp_wall_ms(upstream->spec.since);
}

// Returns the index of the first upstream job that has no result for the group, which must be open.
static uint8_t first_missing(const struct group *group)
{
    uint8_t index = 0;
    while (group->first[index])
        index++;
    return index;
}

static void note_wait(const struct trigger_sources *sources, const struct job *job,
                      const struct upstream_trigger *of, const struct group *group)
{
    struct trigger_join *join = job->triggers[of->index].join;
    if (!find_awaited(sources, of, group, &join->awaited))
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

// --- pinning, offering and saving ---

static bool is_replica(const struct job *job)
{
    return job->evidence.replica_ms || job->ownership.role == OWNER_STATE_OWNER;
}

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
    const bool is_syncing = self->directory.nodes.count > 1 && replica_for_ms < STORED_JOINS_SYNC_MS;
    return MAX_OF(since_ms, is_syncing ? self->wall_ms - replica_for_ms : 0);
}

// Returns true if the key needs no further run, because the join has a record for it.
static bool has_run(const struct trigger_sources *sources, const struct job *job,
                    const struct upstream_trigger *of, const struct hash *cause)
{
    const struct attempts_key key = cause_key(sources, job, of->index, cause);
    return stored_joins_has_run(sources, job, of->index, cause) || cause_ran_before_edit(job, &key);
}

// Describes an open group for the list of keys, or for the record that gives it up.
static struct stored_joins_key describe(const struct trigger_sources *sources,
                                        const struct upstream_trigger *of, const struct group *group)
{
    struct stored_joins_key key = {.cause = upstream_join_cause(of, &group->key),
                                   .root = group->key.root,
                                   .awaited = first_missing(group)};
    key.is_expected = find_awaited(sources, of, group, &key.awaited);
    return key;
}

// Decides for each group whether it is open, and remembers in its results if that is certain.
static void classify(const struct trigger_sources *sources, const struct job *job,
                     const struct upstream_trigger *of, struct group *groups, size_t count)
{
    const int64_t known_ms = known_since_ms(sources->self, job, job->triggers[of->index].join);
    const uint64_t bit = UINT64_C(1) << (job_hash_of(job->name, job->incarnation).b[0] + of->index) % 64;
    const uint64_t id = stored_joins_id(sources, job, of->index);
    const struct job *origins[LIMIT_UPSTREAM_COUNT_MAX] = {0};
    size_t open_count = 0;
    find_local_origins(sources, job, of->index, origins);
    for (struct group *group = groups; group < groups + count; group++) {
        struct stored_joins_key key = {.join = id};
        bool was_certain = false;
        for (size_t k = 0; k < of->trigger->job_count; k++)
            was_certain |= group->first[k] && group->first[k]->open_for & bit;
        if (group->count < of->trigger->job_count) {
            key.cause = upstream_join_cause(of, &group->key);
            group->is_open = !has_run(sources, job, of, &key.cause);
        }
        // The list outlasts both an edit and the records which show that the root is this node's
        const struct stored_joins_key *listed =
            group->is_open ? stored_joins_find(&sources->stored_joins, &key) : NULL;
        group->is_foreign = group->is_open && !listed && is_foreign(sources, origins, group);
        group->is_inherited = listed && listed->is_expected;
        group->is_certain =
            group->is_open && !group->is_foreign && (was_certain || opened_ms(group) >= known_ms) &&
            (listed || joins_is_own_key(sources, of, &group->key, opened_ms(group), first_missing(group)));
        open_count += group->is_open;
        const bool is_recent = opened_ms(group) > sources->self->wall_ms - BURST_MS;
        group->is_excess = open_count > (is_recent ? JOINS_BURST_MAX : JOINS_OPEN_MAX);
        const uint64_t kept = group->is_certain && is_replica(job) ? bit : 0;
        for (size_t k = 0; k < of->trigger->job_count; k++)
            if (group->first[k])
                group->first[k]->open_for = (group->first[k]->open_for & ~bit) | kept;
    }
}

// Saves the keys that are certainly open, and removes the saved keys that are complete. A
// saved key beyond the limits that is no longer certain is left to stored_joins_check(), which asks the disk.
static void save_open(struct trigger_sources *sources, const struct job *job,
                      const struct upstream_trigger *of, const struct group *groups, size_t count)
{
    struct stored_joins *stored = &sources->stored_joins;
    const uint64_t id = stored_joins_id(sources, job, of->index);
    for (const struct group *group = groups; group < groups + count; group++) {
        if (!group->is_certain && !stored->count)
            continue;
        struct stored_joins_key key =
            group->is_certain ? describe(sources, of, group)
                              : (struct stored_joins_key){.cause = upstream_join_cause(of, &group->key)};
        key.join = id;
        key.schedule_version = job->spec.schedule_version;
        key.is_recent = opened_ms(group) > sources->self->wall_ms - SAVE_MS;
        if (!group->is_open)
            stored_joins_remove(stored, &key);
        else if (group->is_certain)
            stored_joins_save(stored, &key);
        else if (!group->is_excess)
            stored_joins_keep(stored, &key);
        if (group->is_certain && key.is_recent) // come back to write the key
            sources->joins.update_ms = MIN_OF(sources->joins.update_ms, sources->self->now_ms + SAVE_MS);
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
        const size_t open_max = group->is_certain ? STORED_JOINS_KEY_MAX : JOINS_OPEN_MAX;
        if (i >= JOINS_NEWEST_COUNT && (!group->is_open || open_count > open_max))
            continue;
        for (size_t k = 0; k < of.trigger->job_count; k++)
            if (group->first[k])
                group->first[k]->is_pinned = true;
    }
    offer(sources, job, join, groups, count);
    // The keys of a per-node join concern only the node that runs the task
    if (job->spec.is_per_node ? job->ownership.role != OWNER_STATE_OWNER : !is_replica(job))
        return;
    if (join->is_recalled)
        save_open(sources, job, &of, groups, count);
    stored_joins_check(sources, job, trigger);
}

struct stored_joins_key *joins_list_excess(struct trigger_sources *sources, const struct job *job,
                                           uint16_t trigger, size_t *ret_count)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    completions_view_init(&view, sources, job);
    const struct upstream_trigger of = completions_trigger(sources, job, trigger);
    AUTO_FREE struct group *groups = base_alloc(view.count + 1, sizeof *groups);
    const size_t count = list_groups(&of, &view, groups);
    struct stored_joins_key *list = base_alloc(count + sources->stored_joins.count + 1, sizeof *list);
    size_t found = 0;
    classify(sources, job, &of, groups, count);
    for (size_t i = count; i-- > 0;)
        if (groups[i].is_certain && groups[i].is_excess)
            list[found++] = describe(sources, &of, &groups[i]);
    found += stored_joins_list_forgotten(sources, job, trigger, list + found);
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
    for (size_t i = 0; i < store->downstream_count; i++) {
        const struct completions_downstream *downstream = &store->downstreams[i];
        if (downstream->job->triggers[downstream->trigger].join)
            update_join(sources, downstream->job, downstream->trigger);
    }
    stored_joins_write(sources);
    if (sources->stored_joins.is_unwritten)
        sources->joins.update_ms = MIN_OF(sources->joins.update_ms, sources->stored_joins.write_ms);
}

void joins_tick(struct trigger_sources *sources)
{
    const struct completions *store = &sources->completions;
    completions_refresh(sources);
    for (size_t i = 0; i < store->downstream_count; i++)
        (void)stored_joins_recall(sources, store->downstreams[i].job);
    if (sources->joins.serial != store->serial || sources->self->now_ms >= sources->joins.update_ms)
        joins_update(sources);
}
