#include "gossip/rumor_queue.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"

enum { MISFITS_MAX = 64 };

static enum rumor_group group_of(uint8_t class)
{
    if (class >= RUMOR_APP)
        return RUMOR_GROUP_APP;
    return class == RUMOR_ALIVE ? RUMOR_GROUP_ALIVE : RUMOR_GROUP_URGENT;
}

static struct rumor_list *list_of(struct rumors *rumors, const struct rumor *rumor)
{
    return &rumors->lists[group_of(rumor->class)][rumor->sends];
}

static bool is_unsent_urgent(const struct rumor *rumor)
{
    return rumor->urgent && !rumor->sends;
}

// Finds where to insert `rumor` in a list sorted by age: returns the next newer entry, or NULL if `rumor` is
// the newest. The search starts at the previous insertion, because rumors usually move between lists in
// order, and a search from the head could visit thousands of entries.
static struct rumor *find_newer(const struct rumor_list *list, const struct rumor *rumor)
{
    struct rumor *newest = list->newest, *newer = list->last;
    if (!newest || newest->serial < rumor->serial)
        return NULL;
    if (!newer)
        newer = newest;
    while (newer->serial < rumor->serial)
        newer = newer->newer;
    while (newer->older && newer->older->serial > rumor->serial)
        newer = newer->older;
    return newer;
}

static void rumor_link(struct rumors *rumors, struct rumor *rumor)
{
    struct rumor_list *list = list_of(rumors, rumor);
    rumor->newer = find_newer(list, rumor);
    struct rumor **place = rumor->newer ? &rumor->newer->older : &list->newest;
    rumor->older = *place;
    *(*place ? &(*place)->newer : &list->oldest) = rumor;
    *place = list->last = rumor;
    rumors->unsent_urgent_count += is_unsent_urgent(rumor);
}

static void rumor_unlink(struct rumors *rumors, struct rumor *rumor)
{
    struct rumor_list *list = list_of(rumors, rumor);
    if (list->last == rumor)
        list->last = rumor->newer;
    *(rumor->newer ? &rumor->newer->older : &list->newest) = rumor->older;
    *(rumor->older ? &rumor->older->newer : &list->oldest) = rumor->newer;
    rumors->unsent_urgent_count -= is_unsent_urgent(rumor);
}

void rumor_deinit(struct rumors *rumors)
{
    for (size_t i = 0; i < rumors->count; i++) {
        buffer_deinit(&rumors->index[i]->data);
        free(rumors->index[i]);
    }
    free(rumors->index);
    *rumors = (struct rumors){0};
}

static size_t rumor_place(const struct rumors *rumors, uint8_t class, const struct hash *key)
{
    size_t low = 0, high = rumors->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct rumor *rumor = rumors->index[middle];
        int order =
            rumor->class != class ? (rumor->class < class ? -1 : 1) : memcmp(&rumor->key, key, sizeof *key);
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct rumor *rumor_find(const struct rumors *rumors, uint8_t class, const struct hash *key)
{
    size_t place = rumor_place(rumors, class, key);
    if (place == rumors->count || rumors->index[place]->class != class ||
        !hash_equal(&rumors->index[place]->key, key))
        return NULL;
    return rumors->index[place];
}

static void rumor_drop(struct rumors *rumors, struct rumor *rumor)
{
    size_t place = rumor_place(rumors, rumor->class, &rumor->key);
    rumor_unlink(rumors, rumor);
    rumors->group_count[group_of(rumor->class)]--;
    SORTED_REMOVE(rumors->index, rumors->count, place);
    buffer_deinit(&rumor->data);
    free(rumor);
}

void rumor_remove(struct rumors *rumors, uint8_t class, const struct hash *key)
{
    struct rumor *rumor = rumor_find(rumors, class, key);
    if (rumor)
        rumor_drop(rumors, rumor);
}

void rumor_remove_suspicions(struct rumors *rumors, const struct node_id *target)
{
    // This key sorts before the keys of all suspicions of the target.
    struct hash key = rumor_key(target, NULL);
    for (;;) {
        size_t place = rumor_place(rumors, RUMOR_SUSPICION, &key);
        if (place == rumors->count || rumors->index[place]->class != RUMOR_SUSPICION ||
            memcmp(rumors->index[place]->key.b, target->b, sizeof target->b) != 0)
            return;
        rumor_drop(rumors, rumors->index[place]);
    }
}

void rumor_received(struct rumors *rumors, uint8_t class, const struct hash *key)
{
    struct rumor *rumor = rumor_find(rumors, class, key);
    if (!rumor || rumor->sends == RUMOR_SENDS_MAX)
        return;
    rumor_unlink(rumors, rumor);
    rumor->sends++;
    rumor_link(rumors, rumor);
}

void rumor_drop_app(struct rumors *rumors)
{
    for (size_t i = rumors->count; i-- > 0;)
        if (rumors->index[i]->class >= RUMOR_APP && !rumors->index[i]->is_vital)
            rumor_drop(rumors, rumors->index[i]);
}

void rumor_expire(struct rumors *rumors, uint64_t now_ms)
{
    for (size_t i = rumors->count; i-- > 0;)
        if (rumors->index[i]->added_ms + RUMOR_AGE_MS_MAX <= now_ms)
            rumor_drop(rumors, rumors->index[i]);
}

struct hash rumor_key(const struct node_id *about, const struct node_id *by)
{
    struct hash key = {0};
    memcpy(key.b, about->b, sizeof about->b);
    if (by)
        memcpy(key.b + sizeof about->b, by->b, sizeof by->b);
    return key;
}

// Evicts the most-sent rumor of the lowest-priority group that is not empty.
static void evict_one(struct rumors *rumors)
{
    for (size_t group = RUMOR_GROUP_COUNT; group-- > 0;)
        for (size_t sends = RUMOR_SENDS_MAX + 1; sends-- > 0;)
            if (rumors->lists[group][sends].oldest) {
                rumor_drop(rumors, rumors->lists[group][sends].oldest);
                return;
            }
}

static struct rumor *rumor_insert(struct rumors *rumors, const struct rumor_input *input)
{
    if (rumors->count == RUMOR_COUNT_MAX)
        evict_one(rumors);
    size_t place = rumor_place(rumors, input->class, &input->key);
    struct rumor *rumor = base_alloc(1, sizeof *rumor);
    rumor->class = input->class;
    rumor->key = input->key;
    *SORTED_INSERT(rumors->index, rumors->count, rumors->capacity, place) = rumor;
    rumors->group_count[group_of(input->class)]++;
    return rumor;
}

int rumor_add(struct rumors *rumors, const struct rumor_input *input, uint64_t now_ms)
{
    if (input->data.size > RUMOR_SIZE_MAX)
        return RUMOR_TOO_LARGE;
    struct rumor *rumor = rumor_find(rumors, input->class, &input->key);
    if (rumor && bytes_equal(buffer_view(&rumor->data), input->data))
        return RUMOR_KNOWN;
    if (rumor)
        rumor_unlink(rumors, rumor);
    else
        rumor = rumor_insert(rumors, input);
    rumor->urgent = input->urgent;
    rumor->is_vital = input->is_vital;
    rumor->source = input->from;
    rumor->sends = 0;
    rumor->added_ms = now_ms;
    rumor->serial = ++rumors->serial;
    rumors->urgent_serial += input->urgent;
    buffer_clear(&rumor->data);
    buffer_add(&rumor->data, input->data.data, input->data.size);
    rumor_link(rumors, rumor);
    return 0;
}

unsigned rumor_sends_needed(size_t live_count)
{
    unsigned digits = 0;
    for (size_t left = live_count; left; left /= 10) // computes ceil(log10(live_count + 1))
        digits++;
    unsigned sends = MIN_OF(4 * MAX_OF(digits, 2U), (unsigned)RUMOR_SENDS_MAX);
    return (unsigned)MIN_OF((size_t)sends, 3 * MAX_OF(live_count, (size_t)2) - 3);
}

bool rumor_is_for(const struct rumor *rumor, const struct node_id *to)
{
    if (node_id_equal(&rumor->source, to))
        return false;
    return rumor->class != RUMOR_ALIVE || memcmp(rumor->key.b, to->b, sizeof to->b) != 0;
}

struct pick {
    struct rumors *rumors;
    const struct rumor_plan *plan;
    rumor_put *put;
    void *context;
    size_t left_bytes; // space left in the packet
    size_t chosen;
};

size_t rumor_wire_size(const struct rumor *rumor)
{
    return PACKET_ITEM_OVERHEAD_SIZE + rumor->data.size + (rumor->class == RUMOR_ALIVE);
}

static void pick_one(struct pick *pick, struct rumor *rumor)
{
    pick->put(pick->context, rumor);
    pick->left_bytes -= rumor_wire_size(rumor);
    pick->chosen++;
    rumor_unlink(pick->rumors, rumor);
    rumor->sends++;
    rumor->pick = pick->rumors->picks;
    rumor_link(pick->rumors, rumor);
    if (rumor->sends >= pick->plan->sends_needed)
        rumor_drop(pick->rumors, rumor);
}

// Selects rumors from one group, leaving `reserve_bytes` of the packet free.
static void pick_group(struct pick *pick, enum rumor_group group, size_t reserve_bytes)
{
    // Number of rumors that did not fit; the scan stops after too many, to stay fast on a long queue
    unsigned misfits = 0;
    for (unsigned sends = 0; sends < pick->plan->sends_needed; sends++) {
        struct rumor *older = NULL;
        for (struct rumor *rumor = pick->rumors->lists[group][sends].newest; rumor; rumor = older) {
            older = rumor->older;
            if (rumor->pick == pick->rumors->picks || !rumor_is_for(rumor, &pick->plan->to) ||
                (pick->plan->is_own_only && !node_id_is_zero(&rumor->source)))
                continue;
            if (rumor_wire_size(rumor) + reserve_bytes <= pick->left_bytes)
                pick_one(pick, rumor);
            else if (++misfits == MISFITS_MAX)
                return;
        }
    }
}

// Drops the rumors that have been sent at least `sends_needed` times. That limit falls when the fleet
// shrinks.
static void drop_exhausted(struct rumors *rumors, unsigned sends_needed)
{
    for (size_t group = 0; group < RUMOR_GROUP_COUNT; group++)
        for (unsigned sends = sends_needed; sends <= RUMOR_SENDS_MAX; sends++)
            while (rumors->lists[group][sends].newest)
                rumor_drop(rumors, rumors->lists[group][sends].newest);
}

size_t rumor_pick(struct rumors *rumors, const struct rumor_plan *plan, rumor_put *put, void *context)
{
    struct pick pick = {rumors, plan, put, context, plan->space_bytes, 0};
    bool has_app = rumors->group_count[RUMOR_GROUP_APP] > 0;
    size_t reserve_bytes = has_app ? plan->space_bytes / 2 : 0;
    rumors->picks += !plan->is_continued;
    drop_exhausted(rumors, plan->sends_needed);
    pick_group(&pick, RUMOR_GROUP_URGENT, reserve_bytes);
    pick_group(&pick, RUMOR_GROUP_ALIVE, reserve_bytes);
    if (has_app) {
        // Add the application rumors, then fill any remaining space with more membership rumors.
        pick_group(&pick, RUMOR_GROUP_APP, 0);
        pick_group(&pick, RUMOR_GROUP_URGENT, 0);
        pick_group(&pick, RUMOR_GROUP_ALIVE, 0);
    }
    return pick.chosen;
}
