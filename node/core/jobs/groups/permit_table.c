#include "node/core/jobs/groups/permit_table.h"

#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

void permit_table_deinit(struct permit_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        free(table->rows[i].entries);
    free(table->rows);
    table->rows = NULL;
    table->count = 0;
}

struct permit_table_row *permit_table_find(const struct permit_table *table, const struct node_id *node)
{
    return sorted_lookup(SORTED(table->rows, table->count, sorted_by_node), node);
}

void permit_table_set_members(struct permit_table *table, const struct node_id *ids, size_t count)
{
    struct permit_table_row *rows = base_alloc(count + 1, sizeof *rows);
    for (size_t i = 0; i < count; i++) {
        struct permit_table_row *row = permit_table_find(table, &ids[i]);
        rows[i] = row ? *row : (struct permit_table_row){.node = ids[i]};
        if (row)
            row->entries = NULL;
    }
    permit_table_deinit(table);
    table->rows = rows;
    table->count = count;
}

// --- lists from nodes ---

// Replaces the permits recorded for one node with those in the `list` that it sent. A permit that we have
// granted stays granted even if the list still shows it as requested, because the node may not have received
// the grant yet.
static void replace_entries(struct permit_table_row *row, const struct permit_list *list, uint64_t now_ms)
{
    struct permit_table_entry *entries = list->count ? base_alloc(list->count, sizeof *entries) : NULL;
    size_t old_count = row->generation == list->generation ? row->count : 0;
    for (size_t i = 0; i < list->count; i++) {
        entries[i] = (struct permit_table_entry){.item = list->items[i], .since_ms = now_ms};
        for (size_t k = 0; k < old_count; k++) {
            if (row->entries[k].item.id != entries[i].item.id)
                continue;
            entries[i].item.is_held |= row->entries[k].item.is_held;
            entries[i].since_ms = row->entries[k].since_ms;
            break;
        }
    }
    free(row->entries);
    row->entries = entries;
    row->count = list->count;
    row->generation = list->generation;
    row->serial = list->serial;
}

// Stores the list of permits that a node holds or wants. If the list comes from a different agent process on
// that node than the previous one, it is accepted only as the reply to our query. The processes' start
// counters (generations) do not show which is newer, because the node's disk may have been restored from a
// backup.
void permit_table_receive(struct permit_table_row *row, const struct permit_list *list, uint64_t now_ms)
{
    bool is_answer = row->query && list->challenge == row->query;
    bool is_same = !row->generation || row->generation == list->generation;
    if (is_answer) {
        row->stage = row->stage == PERMIT_TABLE_NEW ? PERMIT_TABLE_YIELDED : PERMIT_TABLE_SYNCED;
        row->query = 0;
        row->is_suspect = false;
    } else if (!is_same) {
        row->is_suspect = true;
        return;
    }
    if (!is_same || list->serial > row->serial)
        replace_entries(row, list, now_ms);
    row->received_ms = now_ms;
    row->must_send |= list->count > 0;
}

// --- queries ---

const struct permit_table_row *permit_table_find_awaited(const struct permit_table *table)
{
    const struct permit_table_row *awaited = NULL;
    for (size_t i = 0; i < table->count; i++)
        if (table->rows[i].stage < (awaited ? awaited->stage : PERMIT_TABLE_SYNCED))
            awaited = &table->rows[i];
    return awaited;
}

static bool has_waiting(const struct permit_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        if (table->rows[i].is_suspect)
            // We do not have this node's current list of permits, so assume that it is waiting for one
            return true;
        for (size_t k = 0; k < table->rows[i].count; k++)
            if (!table->rows[i].entries[k].item.is_held)
                return true;
    }
    return false;
}

// Returns when to next ask a node which permits it holds, or UINT64_MAX for never. A new table queries all
// nodes in two rounds. `surveyed` is the stage of the nodes that the current round queries, or
// PERMIT_TABLE_SYNCED if no round is in progress.
static uint64_t query_time_ms(const struct permit_table_row *row, enum permit_table_stage surveyed)
{
    if (row->stage != PERMIT_TABLE_SYNCED && row->stage != surveyed)
        return UINT64_MAX;
    if (row->query)
        return row->queried_ms + PERMIT_TABLE_RETRY_MS;
    if (row->stage != PERMIT_TABLE_SYNCED || row->is_suspect)
        return 0;
    // If a node holds or awaits permits and has been silent for a while, query it again, because a message
    // that released its permits may have been lost.
    return row->count ? row->received_ms + PERMIT_TABLE_SILENT_MS : UINT64_MAX;
}

static void start_query(struct permit_table *table, struct permit_table_row *row, uint64_t now_ms)
{
    while (!row->query)
        row->query = ++table->query;
    row->queried_ms = now_ms;
    row->must_send = true;
}

static uint64_t start_queries(struct permit_table *table, size_t open_max, uint64_t now_ms)
{
    const struct permit_table_row *awaited = has_waiting(table) ? permit_table_find_awaited(table) : NULL;
    enum permit_table_stage surveyed = awaited ? awaited->stage : PERMIT_TABLE_SYNCED;
    uint64_t next_ms = UINT64_MAX;
    size_t open_count = 0;
    for (size_t i = 0; i < table->count; i++)
        open_count += table->rows[i].query && query_time_ms(&table->rows[i], surveyed) != UINT64_MAX;
    for (size_t i = 0; i < table->count; i++) {
        struct permit_table_row *row = &table->rows[i];
        if (!row->query && open_count >= open_max)
            continue;
        if (query_time_ms(row, surveyed) <= now_ms) {
            open_count += !row->query;
            start_query(table, row, now_ms);
        }
        next_ms = MIN_OF(next_ms, query_time_ms(row, surveyed));
    }
    return next_ms;
}

// --- permits ---

struct place {
    struct permit_table_row *row;
    struct permit_table_entry *entry;
};

int permit_table_compare(const struct permit_list_item *a, const struct permit_list_item *b)
{
    if (a->is_held != b->is_held)
        return a->is_held ? -1 : 1;
    if (a->priority != b->priority)
        return a->priority > b->priority ? -1 : 1;
    if (a->due_ms != b->due_ms)
        return a->due_ms < b->due_ms ? -1 : 1;
    return strcmp(a->job, b->job);
}

// Orders permit requests by scope (the set of nodes that share one limit), then in the order in which they
// should be granted. Ties are broken by node id, then by position in the node's list.
static int compare_places(const void *left, const void *right)
{
    const struct place *a = left, *b = right;
    if (a->entry->item.scope != b->entry->item.scope)
        return a->entry->item.scope < b->entry->item.scope ? -1 : 1;
    int order = permit_table_compare(&a->entry->item, &b->entry->item);
    if (order || a->row != b->row)
        return order ? order : a->row < b->row ? -1 : 1;
    return ORDER_OF(a->entry, b->entry);
}

static uint64_t gathered_ms(const struct place *places, size_t count)
{
    uint64_t at_ms = UINT64_MAX;
    for (size_t i = 0; i < count; i++)
        if (!places[i].entry->item.is_held)
            at_ms = MIN_OF(at_ms, places[i].entry->since_ms + PERMIT_TABLE_GATHER_MS);
    return at_ms;
}

// Grants permits to the requests in `places`, which all share one concurrency limit. They must be sorted in
// the order in which they should be granted.
static void grant_scope(const struct place *places, size_t count, bool may_grant)
{
    size_t held_count = 0, limit = SIZE_MAX;
    for (; held_count < count; held_count++) {
        struct permit_list_item *item = &places[held_count].entry->item;
        limit = MIN_OF(limit, item->limit);
        if (!item->is_held && (!may_grant || held_count >= limit))
            break;
        places[held_count].row->must_send |= !item->is_held;
        item->is_held = true;
    }
    for (size_t i = 0; i < count; i++) {
        const bool is_within_limit = i < held_count && held_count <= places[i].entry->item.limit;
        places[i].entry->held_count = is_within_limit ? 0 : (uint16_t)MIN_OF(held_count, (size_t)UINT16_MAX);
        places[i].entry->holder = held_count ? places[held_count - 1].entry : NULL;
    }
}

static uint64_t grant_all(struct permit_table *table, uint64_t now_ms)
{
    struct place *places = NULL;
    size_t count = 0, capacity = 0;
    uint64_t next_ms = UINT64_MAX;
    bool is_synced = !permit_table_find_awaited(table);
    for (size_t i = 0; i < table->count; i++)
        for (size_t k = 0; k < table->rows[i].count; k++)
            *APPEND(places, count, capacity) = (struct place){&table->rows[i], &table->rows[i].entries[k]};
    if (!count)
        return next_ms;
    table->used_ms = now_ms;
    qsort(places, count, sizeof *places, compare_places);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && places[end].entry->item.scope == places[first].entry->item.scope)
            end++;
        uint64_t at_ms = gathered_ms(places + first, end - first);
        grant_scope(places + first, end - first, is_synced && at_ms <= now_ms);
        if (at_ms > now_ms)
            next_ms = MIN_OF(next_ms, at_ms);
    }
    free(places);
    return next_ms;
}

uint64_t permit_table_decide(struct permit_table *table, size_t open_max, uint64_t now_ms)
{
    uint64_t query_ms = start_queries(table, open_max, now_ms), grant_ms = grant_all(table, now_ms);
    return MIN_OF(query_ms, grant_ms);
}

struct permit_list permit_table_reply(const struct permit_table *table, const struct permit_table_row *row)
{
    const struct permit_table_row *awaited = row->count ? permit_table_find_awaited(table) : NULL;
    struct permit_list list = {.generation = row->generation,
                               .serial = row->serial,
                               .challenge = row->query,
                               .awaited = awaited ? awaited->node : (struct node_id){{0}},
                               .items = base_alloc(row->count + 1, sizeof *list.items),
                               .count = row->count};
    memcpy(list.group, table->group, sizeof list.group);
    for (size_t i = 0; i < row->count; i++) {
        const struct permit_table_entry *entry = &row->entries[i];
        list.items[i] = entry->item;
        list.items[i].held_count = entry->held_count;
        if (entry->held_count && !entry->item.is_held)
            memcpy(list.items[i].job, entry->holder->item.job, sizeof list.items[i].job);
    }
    return list;
}
