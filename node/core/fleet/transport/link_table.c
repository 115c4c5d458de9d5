#include "node/core/fleet/transport/link_table.h"

#include "node/core/fleet/transport/links.h"

struct search {
    enum link_index index;
    struct link_key key;
};

static struct search search_for(const struct link *link, enum link_index index)
{
    if (index == LINK_BY_RELAY)
        return (struct search){index, {link->via, link->channel, link->id}};
    return (struct search){index, {index == LINK_BY_NODE ? link->node : (struct node_id){{0}}, 0, link->id}};
}

static struct link *link_of(const struct tree_node *node, enum link_index index)
{
    return (struct link *)(uintptr_t)(node - index); // the nodes are the first member
}

static int compare(const struct tree_node *node, const void *wanted)
{
    const struct search *search = wanted;
    const struct link_key key = search_for(link_of(node, search->index), search->index).key;
    const int order = id_compare(key.node.b, search->key.node.b, NODE_ID_SIZE);
    if (order)
        return order;
    return key.channel != search->key.channel ? ORDER_OF(key.channel, search->key.channel)
                                              : ORDER_OF(key.id, search->key.id);
}

void link_table_index(struct links *links, struct link *link, enum link_index index)
{
    const struct search search = search_for(link, index);
    links->indexes[index].compare = compare;
    if (!tree_find(&links->indexes[index], &search))
        tree_add(&links->indexes[index], &link->place.nodes[index], &search);
}

void link_table_unindex(struct links *links, struct link *link, enum link_index index)
{
    const struct search search = search_for(link, index);
    (void)tree_remove(&links->indexes[index], &search);
}

struct link *link_table_after(const struct links *links, enum link_index index, struct link_key key)
{
    const struct tree_node *node = tree_find_after(&links->indexes[index], &(struct search){index, key});
    if (!node)
        return NULL;
    const struct search found = search_for(link_of(node, index), index);
    return node_id_equal(&found.key.node, &key.node) ? link_of(node, index) : NULL;
}

struct link *link_table_next(const struct links *links, enum link_index index, const struct link *link)
{
    return link_table_after(links, index, search_for(link, index).key);
}

void link_table_move(struct links *links, struct link *link, enum link_pool pool)
{
    struct link_place *place = &link->place;
    struct link_list *from = &links->pools[place->pool], *to = &links->pools[pool];
    if (place->pool != LINK_NO_POOL) {
        *(place->older ? &place->older->place.newer : &from->oldest) = place->newer;
        *(place->newer ? &place->newer->place.older : &from->newest) = place->older;
        from->count--;
    }
    place->pool = pool;
    place->older = to->newest;
    place->newer = NULL;
    if (pool != LINK_NO_POOL) {
        *(to->newest ? &to->newest->place.newer : &to->oldest) = link;
        to->newest = link;
        to->count++;
    }
}

void link_table_add(struct links *links, struct link *link)
{
    link->place.position = (uint32_t)links->count;
    *APPEND(links->items, links->count, links->capacity) = link;
    link_table_index(links, link, LINK_BY_ID);
}

void link_table_remove(struct links *links, struct link *link)
{
    assert(links->items[link->place.position] == link);
    struct link *last = links->items[--links->count];
    last->place.position = link->place.position;
    links->items[last->place.position] = last;
    link_table_move(links, link, LINK_NO_POOL);
    for (enum link_index index = 0; index < LINK_INDEX_COUNT; index++)
        link_table_unindex(links, link, index);
}
