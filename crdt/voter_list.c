#include "crdt/voter_list.h"

struct voter_list voter_list_of(const struct authority_log_entry *entry)
{
    if (entry->entry.change != AUTHORITY_VOTERS)
        return (struct voter_list){0};
    struct voter_list list = {.id = entry->id.hash,
                              .number = entry->number,
                              .count = entry->entry.voters.node_count,
                              .forced_ms = entry->entry.voters.forced_ms};
    memcpy(list.nodes, entry->entry.voters.nodes, list.count * sizeof *list.nodes);
    return list;
}

struct voter_list voter_list_before(const struct authority_log *log, uint64_t number)
{
    for (size_t i = log->chain_count; i-- > 0;)
        if (log->chain[i]->number < number && log->chain[i]->entry.change == AUTHORITY_VOTERS)
            return voter_list_of(log->chain[i]);
    return (struct voter_list){0};
}

struct voter_list voter_list_current(const struct authority_log *log)
{
    return voter_list_before(log, UINT64_MAX);
}

size_t voter_list_majority(const struct voter_list *list)
{
    return list->count / 2 + 1;
}

int voter_list_find(const struct voter_list *list, const struct node_id *node)
{
    for (size_t i = 0; i < list->count; i++)
        if (node_id_equal(&list->nodes[i], node))
            return (int)i;
    return -1;
}
