// job_keys_expand.c - turns the short form of a key into the map of its subkeys.
#include <string.h>

#include "node/cli/jobfile/job_keys.h"

static struct job_file_node *copy_node(const struct job_file_node *node, struct arena *arena)
{
    return memcpy(arena_alloc(arena, 1, sizeof *node), node, sizeof *node);
}

struct job_file_node *job_keys_expand(const struct job_key *key, const struct job_file_node *node,
                                      struct arena *arena)
{
    const struct job_key *main = key, *end = job_keys_next(key);
    struct job_file_node *first = copy_node(node, arena), *second = NULL;
    for (const struct job_key *row = key; node->text && !second && row < end; row++) {
        const char *separator = row->separator ? strstr(node->text, row->separator) : NULL;
        if (!separator)
            continue;
        main = row - 1;
        first->text = arena_text(arena, bytes_of(node->text, (size_t)(separator - node->text)));
        second = copy_node(node, arena);
        second->text = separator + strlen(row->separator);
        second->place.column += node->place.line ? (size_t)(second->text - node->text) : 0;
    }
    if (node->kind == JOB_FILE_MAP || !main->subkey)
        return first;
    struct job_file_node *map = job_file_map(arena);
    map->place = node->place;
    job_file_set(arena, map, main->subkey, first);
    if (second)
        job_file_set(arena, map, main[1].subkey, second);
    return map;
}
