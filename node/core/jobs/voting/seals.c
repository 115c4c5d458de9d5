#include "node/core/jobs/voting/seals.h"

#include <stdlib.h>

void seals_deinit(struct seals *seals)
{
    free(seals->items);
    *seals = (struct seals){0};
}

struct hash seals_digest(const struct authority_log *log)
{
    const struct voter_list current = voter_list_current(log);
    struct hasher hasher;
    hasher_start(&hasher, "katydid-voter-lists-1");
    hasher_add(&hasher, &current.id, sizeof current.id);
    for (size_t i = 0; i < log->entry_count; i++)
        if (log->entries[i]->entry.change == AUTHORITY_VOTERS && !log->entries[i]->is_void)
            hasher_add(&hasher, &log->entries[i]->id, sizeof log->entries[i]->id);
    return hasher_finish(&hasher);
}

void seals_add(struct seals *seals, const struct node_id *from, const struct vote_seal *seal)
{
    struct seals_item *item = FIND_BY(seals->items, seals->count, node, from);
    if (item)
        *item = (struct seals_item){*from, true, *seal};
}

// Returns the node's seal, or NULL after noting that it is wanted.
static const struct vote_seal *find_seal(struct seals *seals, const struct node_id *node)
{
    const struct seals_item *item = FIND_BY(seals->items, seals->count, node, node);
    if (!item)
        *APPEND(seals->items, seals->count, seals->capacity) = (struct seals_item){.node = *node};
    return item && item->has_answered ? &item->seal : NULL;
}

// Returns true if a majority of the list has sealed. Raises `floor_ms` to their dates.
static bool is_sealed(struct seals *seals, const struct voter_list *list, int64_t *floor_ms)
{
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++) {
        const struct vote_seal *seal = find_seal(seals, &list->nodes[i]);
        count += seal != NULL;
        if (seal)
            *floor_ms = MAX_OF(*floor_ms, seal->latest_ms);
    }
    return count >= voter_list_majority(list);
}

// Returns true if the list was forced, or one of its voters has found its floor. Raises `floor_ms` to that
// floor. The floor of the current list must also account for every list that is known now.
static bool has_floor(struct seals *seals, const struct voter_list *list, bool is_current, int64_t *floor_ms)
{
    *floor_ms = MAX_OF(*floor_ms, list->forced_ms);
    for (size_t i = 0; i < list->count; i++) {
        const struct vote_seal *seal = find_seal(seals, &list->nodes[i]);
        if (seal && hash_equal(&seal->floor.list, &list->id) &&
            (!is_current || hash_equal(&seal->floor.lists, &seal->lists))) {
            *floor_ms = MAX_OF(*floor_ms, seal->floor.date_ms);
            return true;
        }
    }
    return list->forced_ms != 0;
}

// A list on a losing branch of the log may have voted too. Only a later forced list does without its seals.
static bool are_forks_sealed(struct seals *seals, const struct authority_log *log, int64_t *floor_ms)
{
    bool are_sealed = true;
    for (size_t i = log->entry_count; i-- > 0;) {
        const struct authority_log_entry *entry = log->entries[i];
        const struct voter_list list = voter_list_of(entry);
        const bool is_active = authority_log_is_active(log, entry);
        if (is_active && list.forced_ms)
            break;
        if (!is_active && !entry->is_void && list.count)
            are_sealed &= is_sealed(seals, &list, floor_ms);
    }
    return are_sealed;
}

bool seals_find_floor(struct seals *seals, const struct authority_log *log, int64_t *ret_floor_ms)
{
    struct voter_list list = voter_list_current(log);
    int64_t floor_ms = 0;
    bool is_complete = true;
    if (!has_floor(seals, &list, true, &floor_ms)) {
        is_complete = are_forks_sealed(seals, log, &floor_ms);
        // A list that never found its floor says nothing about those before it, so their seals are needed
        // too.
        while ((list = voter_list_before(log, list.number)).count) {
            is_complete &= is_sealed(seals, &list, &floor_ms);
            if (has_floor(seals, &list, false, &floor_ms))
                break;
        }
    }
    if (is_complete)
        *ret_floor_ms = floor_ms;
    return is_complete;
}
