#include "node/ledger/history_node_runs.h"

#include "proto/base/sorted_array.h"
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
                               .deadline_ms = like->deadline_ms,
                               .is_excused = like->is_excused,
                               .is_derived = true};
    row.key.target = target;
    if (!hash_is_zero(&like->retry)) // it stands for the first round
        row.root.round = (struct ledger_round){0};
    memcpy(row.job, like->job, sizeof row.job);
    *APPEND(history->items, history->count, history->capacity) = row;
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
    struct history_item *row = &history->items[at];
    struct history_record record = history_find_record(history, row);
    // The tasks of a cause that is still valid are never pruned
    if (history_time_ms(row) <= nodes->complete_ms &&
        (row->key.due_ms || nodes->complete_ms == INT64_MAX || nodes->wall_ms > record.deadline_ms))
        record = (struct history_record){0};
    row->deadline_ms = record.deadline_ms;
    row->is_excused = record.is_excused;
    if (record.is_paced && nodes->wanted) // no dependent job waits for such nodes
        record.count = 0;
    size_t count = 0;
    AUTO_FREE struct node_id *expected =
        row->is_derived ? nodes->find_expected(nodes->context, row, &count) : NULL;
    for (size_t i = 0; i < record.count + count; i++) {
        const struct history_item *run = &history->items[at];
        const struct node_id *node = i < record.count ? &record.nodes[i] : &expected[i - record.count];
        if (i >= record.count &&
            sorted_find(SORTED(record.nodes, record.count, sorted_by_node), node, &(size_t){0}))
            continue;
        if (!bsearch(node, run + 1, run->task_count, sizeof *run, compare_target))
            add_derived(history, run, *node);
    }
}

void history_group_nodes(struct history *history, const struct history_nodes *nodes)
{
    history_drop_derived(history);
    history_sort_by_run(history);
    const size_t recorded_count = history->count;
    add_runs(history, nodes);
    if (history->count > recorded_count || history->record_count) {
        history_isolate(history, recorded_count, nodes->find_trigger, nodes->context);
        history_sort_by_run(history);
        for (size_t i = history->count; i-- > 0;)
            if (run_target_of(&history->items[i].key.target) == RUN_ANY_NODE)
                add_absent_tasks(history, i, nodes);
        history_sort_by_run(history);
        history_keep(history, is_not_lone_run, nodes->wanted);
    }
    history_sort(history);
}
