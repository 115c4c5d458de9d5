#include "node/core/jobs/groups/held_permits.h"

#include "crdt/directory_node.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/groups/permit_table.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

static void permit_free(struct permit *permit)
{
    free(permit->holder);
    free(permit);
}

void permits_deinit(struct permits *permits)
{
    for (size_t i = 0; i < permits->count; i++) {
        for (struct permit *permit; (permit = tree_pop_any(&permits->groups[i]->permits));)
            permit_free(permit);
        free(permits->groups[i]);
    }
    free(permits->groups);
    *permits = (struct permits){0};
}

static struct permit_list_item item_of(const struct permit *permit)
{
    struct permit_list_item item = {.id = permit->id,
                                    .scope = permit->scope,
                                    .due_ms = permit->due_ms,
                                    .limit = permit->limit,
                                    .priority = permit->priority,
                                    .is_held = permit->is_held};
    memcpy(item.job, permit->job, strlen(permit->job));
    return item;
}

static int compare_permits(const struct tree_node *node, const void *key)
{
    const struct permit_list_item a = item_of((const void *)node), b = item_of(key);
    int order = permit_table_compare(&a, &b);
    return order ? order : ORDER_OF(a.id, b.id);
}

static struct permits_group *find_group(const struct permits *permits, const char *name, size_t *ret_at)
{
    bool is_found =
        sorted_find(SORTED(permits->groups, permits->count, sorted_pointers_by_text), name, ret_at);
    return is_found ? permits->groups[*ret_at] : NULL;
}

static struct permits_group *get_group(struct permits *permits, const struct definition *definition)
{
    char name[NAME_JOB_SIZE];
    size_t at;
    name_join_job(definition->namespace_name, definition->group.name, name);
    struct permits_group *group = find_group(permits, name, &at);
    if (group)
        return group;
    group = base_alloc(1, sizeof *group);
    memcpy(group->name, name, strlen(name));
    tree_init(&group->permits, compare_permits);
    *SORTED_INSERT(permits->groups, permits->count, permits->capacity, at) = group;
    return group;
}

// Returns a hash of this node's value for the label `per`. A group's limit applies separately to each such
// value, called a scope. All nodes without the label share one scope.
static uint64_t scope_of(const struct self *self, const char *per)
{
    const struct directory_node *node = directory_find(&self->directory, &self->id);
    const char *value = node && per[0] ? labels_find(&node->labels, per) : NULL;
    struct hasher hasher;
    hasher_start(&hasher, "katydid-group-scope-1");
    hasher_add_text(&hasher, per);
    hasher_add_text(&hasher, value ? value : "");
    const struct hash hash = hasher_finish(&hasher);
    return bytes_load(hash.b, sizeof(uint64_t));
}

void permits_add(struct permits *permits, const struct job *job, struct queue_entry *entry, int64_t due_ms)
{
    const struct definition *definition = job->row ? jobs_definition(permits->jobs, job) : NULL;
    if (!definition || !definition->group.limit)
        return;
    struct permit *permit = base_alloc(1, sizeof *permit + strlen(job->name) + 1);
    permit->group = get_group(permits, definition);
    permit->id = ++permits->serial;
    permit->scope = scope_of(permits->jobs->self, definition->group.per);
    permit->due_ms = due_ms;
    permit->limit = (uint16_t)definition->group.limit;
    permit->priority = entry->params.priority;
    permit->is_held = entry->state != QUEUE_WAITING;
    memcpy(permit->job, job->name, strlen(job->name));
    queue_set_gate(&permits->jobs->queue, entry, &permit->gate);
    tree_add(&permit->group->permits, &permit->by_rank, permit);
    permit->group->waiting_count += !permit->is_held;
    permit->group->send_ms = 0;
    timer_hasten(&permits->jobs->self->timers, &permits->timer);
}

const struct permit *permits_of(const struct queue_entry *entry)
{
    return entry->gate ? CONTAINER_OF(entry->gate, struct permit, gate) : NULL;
}

const char *permits_group_name(const struct permit *permit)
{
    return strchr(permit->group->name, '/') + 1;
}

// Returns true if the group's owner has not replied for PERMITS_SILENT_MS.
static bool is_unanswered(const struct permits_group *group, uint64_t now_ms)
{
    return group->silent_ms && now_ms - group->silent_ms >= PERMITS_SILENT_MS;
}

void permits_sweep(struct permits *permits)
{
    struct queue *queue = &permits->jobs->queue;
    while (queue->released) {
        struct permit *permit = CONTAINER_OF(queue->released, struct permit, gate);
        queue->released = permit->gate.next;
        (void)tree_remove(&permit->group->permits, permit);
        permit->group->waiting_count -= !permit->is_held;
        permit->group->send_ms = 0;
        timer_hasten(&permits->jobs->self->timers, &permits->timer);
        permit_free(permit);
    }
}

static void list_group(struct permits_group *group, struct permit_list *list)
{
    size_t count = MIN_OF(group->permits.count, (size_t)LIMIT_PERMIT_COUNT_MAX);
    list->items = base_alloc(count + 1, sizeof *list->items);
    for (struct permit *permit = tree_find_first(&group->permits); list->count < count;
         permit = tree_find_after(&group->permits, permit)) {
        if (list->challenge || !permit->last_serial || permit->last_serial != group->serial)
            permit->first_serial = list->serial;
        permit->last_serial = list->serial;
        list->items[list->count++] = item_of(permit);
    }
    group->serial = list->serial;
}

struct permit_list permits_list(struct permits *permits, const char *name, uint64_t query)
{
    const struct self *self = permits->jobs->self;
    struct permit_list list = {
        .generation = self->generation, .serial = ++permits->serial, .challenge = query};
    size_t at;
    snprintf(list.group, sizeof list.group, "%s", name);
    permits_sweep(permits);
    struct permits_group *group = find_group(permits, name, &at);
    if (!group)
        return list;
    list_group(group, &list);
    group->send_ms = self->now_ms + (group->waiting_count ? PERMITS_RETRY_MS : PERMITS_REPEAT_MS);
    timer_hasten(&permits->jobs->self->timers, &permits->timer);
    if (!group->waiting_count || !group->silent_ms)
        group->silent_ms = group->waiting_count ? self->now_ms : 0;
    if (is_unanswered(group, self->now_ms))
        group->awaited = group->owner;
    if (!list.count) {
        SORTED_REMOVE(permits->groups, permits->count, at);
        free(group);
    }
    return list;
}

static void apply_item(struct permits *permits, struct permit *permit, const struct permit_list_item *item)
{
    uint64_t now_ms = permits->jobs->self->now_ms;
    if (!item->is_held) {
        permit->held_count = item->held_count;
        if (item->held_count && !fleet_is_attached(permits->jobs->fleet, &permits->jobs->self->id)) {
            free(permit->holder);
            permit->holder = base_copy_text(item->job);
        }
        return;
    }
    (void)tree_remove(&permit->group->permits, permit);
    permit->is_held = true;
    tree_add(&permit->group->permits, &permit->by_rank, permit);
    permit->group->waiting_count--;
    permit->waited_ms = queue_entry_spent_ms(permit->gate.entry, QUEUE_WAITING, now_ms);
    queue_open_gate(&permits->jobs->queue, permit->gate.entry, now_ms);
}

// Fills `out` with this node's permit requests that are still waiting and were included in its last message
// to the concurrency group's owner. Returns their number. Only the first LIMIT_PERMIT_COUNT_MAX permits are
// examined; the others are handled after a later reply from the owner.
static size_t collect_listed(const struct permits_group *group, struct permit *out[LIMIT_PERMIT_COUNT_MAX])
{
    struct permit *permit = tree_find_first(&group->permits);
    size_t count = 0;
    for (size_t i = 0; permit && i < LIMIT_PERMIT_COUNT_MAX; i++) {
        if (!permit->is_held && permit->last_serial && permit->last_serial == group->serial)
            out[count++] = permit;
        permit = tree_find_after(&group->permits, permit);
    }
    return count;
}

int64_t permits_find_problem(const struct permits *permits, const struct job *job, struct reason *ret)
{
    for (size_t i = 0; job->run_count && i < permits->count; i++) {
        const struct tree *tree = &permits->groups[i]->permits;
        for (const struct permit *held = tree_find_first(tree); held && held->is_held;
             held = tree_find_after(tree, held))
            if (held->exceeded_ms && strcmp(held->job, job->name) == 0) {
                *ret = reason_make(REASON_GROUP_EXCEEDED, permits_group_name(held), (uint32_t)held->limit);
                return held->exceeded_ms;
            }
    }
    return 0;
}

void permits_receive(struct permits *permits, const struct permit_list *list)
{
    const struct self *self = permits->jobs->self;
    struct permit *listed[LIMIT_PERMIT_COUNT_MAX];
    size_t at;
    permits_sweep(permits);
    struct permits_group *group = find_group(permits, list->group, &at);
    if (!group || list->generation != self->generation)
        return;
    for (size_t i = 0, count = collect_listed(group, listed); i < count; i++)
        for (size_t k = 0; k < list->count && !listed[i]->is_held; k++)
            if (list->items[k].id == listed[i]->id && list->serial >= listed[i]->first_serial)
                apply_item(permits, listed[i], &list->items[k]);
    for (struct permit *held = tree_find_first(&group->permits); held && held->is_held;
         held = tree_find_after(&group->permits, held)) {
        const struct permit_list_item *item = FIND_BY(list->items, list->count, id, &held->id);
        held->exceeded_ms = item && item->is_held && item->held_count
                                ? (held->exceeded_ms ? held->exceeded_ms : self->wall_ms)
                                : 0;
    }
    group->awaited = list->awaited;
    group->silent_ms = 0;
    if (list->serial == group->serial && group->send_ms)
        group->send_ms = self->now_ms + PERMITS_REPEAT_MS;
}
