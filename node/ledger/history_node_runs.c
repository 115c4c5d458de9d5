#include "node/ledger/history_node_runs.h"

#include "proto/reason/reason.h"
#include "proto/record/spread_settings.h"

#include <stdlib.h>
#include <string.h>

static bool is_recorded(const void *context, const struct history_item *row)
{
    (void)context;
    return !row->is_derived;
}

void history_drop_derived(struct history *history)
{
    history_keep(history, is_recorded, NULL);
}

static bool is_not_lone_run(const void *wanted, const struct history_item *row)
{
    return !row->is_derived || row->is_task || row->task_count > 1 ||
           (wanted && history_is_same_run(row, wanted));
}

static void add_derived(struct history *history, const struct history_item *like, struct node_id target)
{
    struct history_item row = {.incarnation = like->incarnation,
                               .key = history_run_key(like),
                               .root = like->root,
                               .last_due_ms = like->key.due_ms,
                               .count = 1,
                               .at_ms = history_time_ms(like),
                               .is_derived = true};
    row.key.target = target;
    memcpy(row.job, like->job, sizeof row.job);
    *APPEND(history->items, history->count, history->capacity) = row;
}

// --- tasks on both sides of an edit ---

enum link_by { BY_LINEAGE, BY_CAUSE, BY_TRIGGER }; // each divides the groups of the one before

struct link {
    uint64_t group; // hash of what the tasks of one run share
    struct history_item *task;
};

static uint64_t group_of(const struct history_item *task, enum link_by by)
{
    const struct ledger_root *root = &task->root;
    const struct attempts_key key = {.cause = task->key.cause,
                                     .trigger = by == BY_TRIGGER ? task->key.trigger : 0};
    if (by != BY_LINEAGE || !root->lineage)
        return attempts_key_hash(task->job, task->incarnation, &key);
    const uint64_t parts[] = {short_hash(root->request.b, bytes_of_text(task->job)), task->incarnation,
                              root->lineage, (uint64_t)root->time_ms};
    return short_hash(root->cause.b, bytes_of(parts, sizeof parts));
}

// Returns true if the row only says that the task has not started under this id. It may do so under another.
static bool is_placeholder(const struct history_item *task)
{
    const enum reason_code code = reason_code(task->reason);
    return !task->run_count && (attempts_is_provisional(task->reason) || code == REASON_TRIGGERS_EDITED ||
                                code == REASON_EXPIRED_WHILE_OFFLINE);
}

static int compare_versions(const struct attempts_key *a, const struct attempts_key *b)
{
    const int order = ORDER_OF(a->schedule_version, b->schedule_version);
    return order ? order : memcmp(&a->cause, &b->cause, sizeof a->cause);
}

// Returns true if task `a` is earlier than `b`. A run has the id of its earliest task, so the id is stable.
static bool precedes(const struct history_item *a, const struct history_item *b)
{
    if (a->key.schedule_version == b->key.schedule_version && history_time_ms(a) != history_time_ms(b))
        return history_time_ms(a) < history_time_ms(b);
    return compare_versions(&a->key, &b->key) < 0;
}

static int by_group_and_node(const void *left, const void *right)
{
    const struct link *a = left, *b = right;
    int order = ORDER_OF(a->group, b->group);
    if (!order)
        order = memcmp(&a->task->key.target, &b->task->key.target, sizeof(struct node_id));
    if (!order)
        order = is_placeholder(b->task) - is_placeholder(a->task);
    return order ? order : compare_versions(&a->task->key, &b->task->key);
}

static void sort_into_groups(struct link *links, size_t count, enum link_by by)
{
    for (size_t i = 0; i < count; i++)
        links[i].group = group_of(links[i].task, by);
    qsort(links, count, sizeof *links, by_group_and_node);
}

static size_t group_end(const struct link *links, size_t count, size_t first)
{
    size_t end = first;
    while (end < count && links[end].group == links[first].group)
        end++;
    return end;
}

static bool is_last_of_node(const struct link *links, size_t count, size_t at)
{
    return at + 1 == count || !node_id_equal(&links[at].task->key.target, &links[at + 1].task->key.target);
}

// Returns the key under which the tasks, sorted by node, form one run. Returns NULL if a node has two tasks,
// if two triggers of one schedule version have fired, or if the causes differ and no edit explains that.
static const struct attempts_key *find_run_key(const struct link *links, size_t count,
                                               const struct history_nodes *nodes)
{
    const struct history_item *first = links[count - 1].task;
    bool has_one_cause = true;
    for (size_t i = 0; i < count; i++) {
        const struct attempts_key *key = &links[i].task->key;
        if (is_last_of_node(links, count, i))
            first = precedes(links[i].task, first) ? links[i].task : first;
        else if (!is_placeholder(links[i].task) || compare_versions(key, &links[i + 1].task->key) == 0)
            return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        const struct attempts_key *key = &links[i].task->key;
        if (key->schedule_version == first->key.schedule_version && key->trigger != first->key.trigger)
            return NULL;
        has_one_cause &= hash_equal(&key->cause, &first->key.cause);
    }
    return has_one_cause || nodes->follows_edit(nodes->context, links->task) ? &first->key : NULL;
}

// Makes a run of each of the sorted groups, or else divides the group further. Placeholders that another row
// has replaced are marked as derived, so that the caller drops them.
static void link_groups(struct link *links, size_t count, enum link_by by, const struct history_nodes *nodes)
{
    for (size_t first = 0, end; first < count; first = end) {
        end = group_end(links, count, first);
        const struct attempts_key *run = find_run_key(links + first, end - first, nodes);
        for (size_t i = first; run && i < end; i++) {
            struct history_item *task = links[i].task;
            task->is_derived = !is_last_of_node(links, end, i);
            task->run_schedule_version = compare_versions(&task->key, run) ? run->schedule_version : 0;
            task->run_trigger = run->trigger;
            task->run_cause = run->cause;
        }
        if (run || by == BY_TRIGGER)
            continue;
        const enum link_by finer = by == BY_LINEAGE ? BY_CAUSE : BY_TRIGGER;
        sort_into_groups(links + first, end - first, finer);
        link_groups(links + first, end - first, finer, nodes);
    }
}

// Returns the group by lineage of tasks with one cause. Only started ones count, because a join gets its
// lineage at the start. 1.0 records none. If the tasks disagree, they stay by themselves.
static uint64_t common_group(const struct link *links, size_t count)
{
    uint64_t common = 0;
    for (size_t i = 0; i < count; i++) {
        if (!links[i].task->root.lineage || !links[i].task->run_count)
            continue;
        const uint64_t group = group_of(links[i].task, BY_LINEAGE);
        if (common && group != common)
            return links->group;
        common = group;
    }
    return common ? common : group_of(links->task, BY_LINEAGE);
}

static void sort_by_lineage(struct link *links, size_t count)
{
    sort_into_groups(links, count, BY_CAUSE);
    for (size_t first = 0, end; first < count; first = end) {
        end = group_end(links, count, first);
        const uint64_t group = common_group(links + first, end - first);
        for (size_t i = first; i < end; i++)
            links[i].group = group;
    }
    qsort(links, count, sizeof *links, by_group_and_node);
}

static void link_across_edits(struct history *history, const struct history_nodes *nodes)
{
    AUTO_FREE struct link *links = base_alloc(history->count + 1, sizeof *links);
    size_t count = 0;
    for (size_t i = 0; i < history->count; i++) {
        struct history_item *row = &history->items[i];
        row->run_schedule_version = 0;
        row->is_task = false;
        if (run_kind_of_key(&row->key) == RUN_EVENT && run_target_of(&row->key.target) != RUN_ANY_NODE &&
            nodes->is_per_node(nodes->context, row))
            links[count++].task = row;
    }
    sort_by_lineage(links, count);
    link_groups(links, count, BY_LINEAGE, nodes);
    history_drop_derived(history);
}

// --- derived rows ---

// Adds a row for each run in which some node started a task. The history must be sorted by run.
static void add_runs(struct history *history, const struct history_nodes *nodes)
{
    const size_t count = history->count;
    for (size_t first = 0, end = 0; first < count; first = end) {
        const struct history_item *rows = history->items, *earliest = &rows[first];
        bool has_begun = false, has_row = false;
        for (; end < count && history_is_same_run(&rows[first], &rows[end]); end++) {
            const struct history_item *row = &rows[end];
            has_row |= run_target_of(&row->key.target) != RUN_ONE_NODE;
            has_begun |= !history_never_ran(row) && reason_code(row->reason) != REASON_UPSTREAM_TASK_NOT_OK;
            if (history_time_ms(row) < history_time_ms(earliest))
                earliest = row;
        }
        has_begun |= nodes->wanted && history_is_same_run(&rows[first], nodes->wanted);
        if (has_begun && !has_row && nodes->is_per_node(nodes->context, earliest))
            add_derived(history, earliest, (struct node_id){{0}});
    }
}

static int compare_target(const void *id, const void *row)
{
    return memcmp(id, &((const struct history_item *)row)->key.target, sizeof(struct node_id));
}

// The history must be sorted by run.
static void add_absent_tasks(struct history *history, size_t at, const struct history_nodes *nodes)
{
    size_t count = 0;
    AUTO_FREE struct node_id *expected = nodes->find_expected(nodes->context, &history->items[at], &count);
    for (size_t i = 0; i < count; i++) {
        const struct history_item *run = &history->items[at];
        if (!bsearch(&expected[i], run + 1, run->task_count, sizeof *run, compare_target))
            add_derived(history, run, expected[i]);
    }
}

void history_group_nodes(struct history *history, const struct history_nodes *nodes)
{
    history_drop_derived(history);
    link_across_edits(history, nodes);
    history_sort_by_run(history);
    const size_t recorded_count = history->count;
    add_runs(history, nodes);
    if (history->count > recorded_count) {
        history_isolate(history, recorded_count, nodes->find_trigger, nodes->context);
        history_sort_by_run(history);
        for (size_t i = history->count; i-- > 0;)
            if (history->items[i].is_derived && !history->items[i].is_task)
                add_absent_tasks(history, i, nodes);
        history_sort_by_run(history);
        history_keep(history, is_not_lone_run, nodes->wanted);
    }
    history_sort(history);
}
