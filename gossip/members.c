#include "gossip/members.h"

#include <stdlib.h>

#include "proto/base/sorted_array.h"

// Allowed state transitions, indexed [from][to]. See the diagram in members.h.
static const bool allowed[MEMBERS_STATE_COUNT][MEMBERS_STATE_COUNT] = {
    [MEMBERS_ALIVE] = {[MEMBERS_SUSPECT] = true, [MEMBERS_DEAD] = true, [MEMBERS_LEFT] = true},
    [MEMBERS_SUSPECT] = {[MEMBERS_ALIVE] = true, [MEMBERS_DEAD] = true, [MEMBERS_LEFT] = true},
    [MEMBERS_DEAD] = {[MEMBERS_ALIVE] = true, [MEMBERS_LEFT] = true},
    [MEMBERS_LEFT] = {[MEMBERS_ALIVE] = true},
};

void members_init(struct members *members, const struct node_id *self, uint64_t now_ms)
{
    *members = (struct members){.self = *self, .routes.datagram_ms = now_ms};
    struct members_node *node = members_add(members, self, now_ms);
    node->confirmed = true;
    node->contact_ms = now_ms;
}

static void node_free(struct members_node *node)
{
    members_drop_accusations(node);
    buffer_deinit(&node->record);
    free(node->addresses);
    free((void *)(uintptr_t)node->capacity.items);
    free(node);
}

void members_deinit(struct members *members)
{
    for (size_t i = 0; i < members->count; i++)
        node_free(members->nodes[i]);
    free(members->nodes);
    free(members->prefixes);
    free(members->changes);
    timers_deinit(&members->timers);
    *members = (struct members){0};
}

static uint32_t prefix_of(const struct node_id *id)
{
    return (uint32_t)id->b[0] << 24 | (uint32_t)id->b[1] << 16 | (uint32_t)id->b[2] << 8 | id->b[3];
}

static bool find(const struct members *members, const struct node_id *id, size_t *ret_at)
{
    const uint32_t prefix = prefix_of(id);
    size_t low = 0, high = members->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const uint32_t other = members->prefixes[middle];
        const int order = other == prefix  ? sorted_by_node(members->nodes[middle], id)
                          : other < prefix ? -1
                                           : 1;
        if (!order) {
            *ret_at = middle;
            return true;
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    *ret_at = low;
    return false;
}

struct members_node *members_find(const struct members *members, const struct node_id *id)
{
    size_t at;
    return find(members, id, &at) ? members->nodes[at] : NULL;
}

struct members_node *members_add(struct members *members, const struct node_id *id, uint64_t now_ms)
{
    size_t at;
    if (find(members, id, &at))
        return members->nodes[at];
    if (members->count == LIMIT_MEMBER_COUNT_MAX)
        return NULL;
    struct members_node *node = base_alloc(1, sizeof *node);
    node->id = *id;
    node->state = MEMBERS_ALIVE;
    node->state_ms = node->unconfirmed_ms = now_ms;
    size_t prefix_count = members->count;
    *SORTED_INSERT(members->prefixes, prefix_count, members->prefix_capacity, at) = prefix_of(id);
    *SORTED_INSERT(members->nodes, members->count, members->capacity, at) = node;
    members->in_state[MEMBERS_ALIVE]++;
    members_touch(members, node);
    return node;
}

void members_remove(struct members *members, struct members_node *node)
{
    size_t at;
    bool found = find(members, &node->id, &at);
    assert(found);
    members_touch(members, node);
    members->in_state[node->state]--;
    members->digest -= node->digest;
    timers_remove(&members->timers, &node->timer);
    sorted_close(members->prefixes, members->count, at, sizeof *members->prefixes);
    SORTED_REMOVE(members->nodes, members->count, at);
    node_free(node);
}

bool members_is_self(const struct members *members, const struct members_node *node)
{
    return node_id_equal(&members->self, &node->id);
}

size_t members_live_count(const struct members *members)
{
    return members->in_state[MEMBERS_ALIVE] + members->in_state[MEMBERS_SUSPECT];
}

bool members_is_live(const struct members_node *node)
{
    return node->state == MEMBERS_ALIVE || node->state == MEMBERS_SUSPECT;
}

bool members_is_counted(const struct members_node *node)
{
    return node->confirmed && members_is_live(node);
}

bool members_is_witness(const struct members_node *node)
{
    return members_is_trusted(node) && !node->is_worker;
}

bool members_is_trusted(const struct members_node *node)
{
    return node->confirmed && node->state == MEMBERS_ALIVE;
}

const struct members_accusation *members_find_accusation(const struct members_node *node,
                                                         const struct node_id *accuser)
{
    return FIND_BY(node->accusations, node->accusation_count, accuser, accuser);
}

void members_drop_accusations(struct members_node *node)
{
    for (size_t i = 0; i < node->accusation_count; i++)
        buffer_deinit(&node->accusations[i].envelope);
    node->accusation_count = 0;
    node->accusing = false;
}

void members_move(struct members *members, struct members_node *node, enum members_state state,
                  uint64_t now_ms)
{
    if (node->state == state)
        return;
    assert(allowed[node->state][state]);
    members->in_state[node->state]--;
    members->in_state[state]++;
    node->state = state;
    node->state_ms = now_ms;
    if (!node->confirmed)
        node->unconfirmed_ms = now_ms;
    if (state == MEMBERS_DEAD || state == MEMBERS_LEFT)
        members_unconfirm(members, node, now_ms);
    members_touch(members, node);
}

void members_confirm(struct members *members, struct members_node *node, uint64_t at_ms, bool direct,
                     uint64_t now_ms)
{
    bool was_confirmed = node->confirmed;
    node->unanswered = 0;
    node->contact_ms = was_confirmed ? MAX_OF(node->contact_ms, at_ms) : at_ms;
    if (!was_confirmed)
        node->confirmed_ms = now_ms;
    node->confirmed = true;
    node->answered = node->answered || direct;
    const bool is_back =
        node->state == MEMBERS_DEAD || (node->state == MEMBERS_SUSPECT && at_ms > node->state_ms);
    if (is_back && !node->accusation_count)
        members_move(members, node, MEMBERS_ALIVE, now_ms);
    else if (!was_confirmed)
        members_touch(members, node);
}

void members_unconfirm(struct members *members, struct members_node *node, uint64_t now_ms)
{
    bool was_confirmed = node->confirmed;
    node->unconfirmed_ms = now_ms;
    node->answered = false;
    node->confirmed = false;
    node->unanswered = 0;
    if (was_confirmed)
        members_touch(members, node);
}

static uint64_t node_digest(const struct members_node *node)
{
    struct hasher hasher;
    if (!members_is_live(node) || !node->record.size)
        return 0;
    hasher_start(&hasher, "katydid-member-1");
    hasher_add(&hasher, node->id.b, sizeof node->id.b);
    hasher_add_u64(&hasher, node->generation);
    hasher_add_u64(&hasher, (uint64_t)monitors_is_hidden(node) << 8 | node->stall);
    hasher_add_u64(&hasher, (uint64_t)node->clock_error_ms << 2 | (uint64_t)node->accepts_work << 1 |
                                (uint64_t)node->clock_trusted);
    hasher_add_u64(&hasher, node->zones.knows_none);
    for (size_t i = 0; i < COUNT_OF(node->zones.unknown) && node->zones.unknown[i]; i++)
        hasher_add_u64(&hasher, node->zones.unknown[i]);
    for (size_t i = 0; i < COUNT_OF(node->zones.rules) && node->zones.rules[i]; i++)
        hasher_add_u64(&hasher, node->zones.rules[i]);
    for (size_t i = 0; i < node->address_count; i++) {
        hasher_add_u64(&hasher, (uint64_t)node->addresses[i].ip_size << 16 | node->addresses[i].port);
        hasher_add(&hasher, node->addresses[i].ip, node->addresses[i].ip_size);
    }
    hasher_add(&hasher, node->clone.ip, node->clone.ip_size);
    struct hash hash = hasher_finish(&hasher);
    return bytes_load(hash.b, sizeof(uint64_t));
}

void members_touch(struct members *members, struct members_node *node)
{
    uint64_t digest = node_digest(node);
    // The list's digest is the sum of the members' digests, so the order of updates does not matter.
    members->digest += digest - node->digest;
    node->digest = digest;
    node->app_digest = 0;
    members->change_count++;
    if (node->changed)
        return;
    node->changed = true;
    *APPEND(members->changes, members->changes_count, members->changes_capacity) = node->id;
}

bool members_next_change(struct members *members, struct node_id *ret_id)
{
    if (!members->changes_count)
        return false;
    *ret_id = members->changes[--members->changes_count];
    struct members_node *node = members_find(members, ret_id);
    if (node)
        node->changed = false;
    return true;
}

struct packet_fingerprint members_fingerprint(const struct members *members)
{
    struct packet_fingerprint fingerprint;
    bytes_store(members->digest, fingerprint.b, sizeof fingerprint.b);
    return fingerprint;
}

bool members_next_address(const struct members_node *node, struct address *ret_address)
{
    size_t count =
        node->address_count +
        (node->source.ip_size && !address_is_among(&node->source, node->addresses, node->address_count));
    if (!count)
        return false;
    size_t next = node->attempts % count;
    *ret_address = next < node->address_count ? node->addresses[next] : node->source;
    return true;
}

bool members_address(const struct members_node *node, struct address *ret_address)
{
    if (!node->reached.ip_size)
        return members_next_address(node, ret_address);
    *ret_address = node->reached;
    return true;
}
