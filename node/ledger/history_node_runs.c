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

// Orders rows by what fired them, whatever their schedule version and trigger.
static int compare_causes(const struct history_item *a, const struct history_item *b)
{
    int order = memcmp(&a->key.cause, &b->key.cause, HASH_SIZE);
    if (!order)
        order = strcmp(a->job, b->job);
    return order ? order : (a->incarnation > b->incarnation) - (a->incarnation < b->incarnation);
}

static int by_cause_and_node(const void *left, const void *right)
{
    const struct history_item *a = *(struct history_item *const *)left,
                              *b = *(struct history_item *const *)right;
    const int order = compare_causes(a, b);
    return order ? order : memcmp(&a->key.target, &b->key.target, sizeof a->key.target);
}

static int by_trigger_and_node(const void *left, const void *right)
{
    const int order = (*(struct history_item *const *)left)->key.trigger -
                      (*(struct history_item *const *)right)->key.trigger;
    return order ? order : by_cause_and_node(left, right);
}

// Assigns tasks, sorted by node, to the run of the earliest. Returns false if they belong to several runs,
// because a node has two of them, or two triggers of that schedule version have fired.
static bool link_tasks(struct history_item **tasks, size_t count)
{
    const struct attempts_key *earliest = &tasks[0]->key;
    bool is_one_run = true;
    for (size_t i = 1; i < count; i++)
        if (tasks[i]->key.schedule_version < earliest->schedule_version)
            earliest = &tasks[i]->key;
    for (size_t i = 0; i < count; i++) {
        const struct attempts_key *key = &tasks[i]->key;
        is_one_run &=
            (!i || !node_id_equal(&tasks[i - 1]->key.target, &key->target)) &&
            (key->schedule_version != earliest->schedule_version || key->trigger == earliest->trigger);
    }
    for (size_t i = 0; i < count; i++) {
        tasks[i]->run_schedule_version = is_one_run ? earliest->schedule_version : 0;
        tasks[i]->run_trigger = earliest->trigger;
    }
    return is_one_run;
}

static void link_by_trigger(struct history_item **tasks, size_t count)
{
    qsort(tasks, count, sizeof *tasks, by_trigger_and_node);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && tasks[end]->key.trigger == tasks[first]->key.trigger)
            end++;
        (void)link_tasks(tasks + first, end - first);
    }
}

// Assigns the tasks with the same cause to one run, or else to one run per trigger.
static void link_across_edits(struct history *history, const struct history_nodes *nodes)
{
    AUTO_FREE struct history_item **tasks = base_alloc(history->count + 1, sizeof *tasks);
    size_t count = 0;
    for (size_t i = 0; i < history->count; i++) {
        struct history_item *row = &history->items[i];
        if (run_kind_of_key(&row->key) == RUN_EVENT && run_target_of(&row->key.target) != RUN_ANY_NODE &&
            nodes->is_per_node(nodes->context, row))
            tasks[count++] = row;
    }
    qsort(tasks, count, sizeof *tasks, by_cause_and_node);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && compare_causes(tasks[first], tasks[end]) == 0)
            end++;
        if (!link_tasks(tasks + first, end - first))
            link_by_trigger(tasks + first, end - first);
    }
}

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
    history_keep(history, is_recorded, NULL);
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
