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
    for (size_t i = 0; i < members->all_count; i++)
        node_free(members->all[i]);
    free(members->all);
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
    size_t low = 0, high = members->all_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const uint32_t other = members->prefixes[middle];
        const int order = other == prefix  ? sorted_by_node(members->all[middle], id)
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
    return find(members, id, &at) ? members->all[at] : NULL;
}

size_t members_index_after(const struct members *members, const struct node_id *id)
{
    size_t at;
    return find(members, id, &at) ? at + 1 : at;
}

static void set_digest(struct members *members, struct members_node *node, uint64_t digest)
{
    // The list's digest is the sum of the members' digests, so the order of updates does not matter.
    members->digest += digest - node->digest;
    members->peers_digest += node->is_worker ? 0 : digest - node->digest;
    node->digest = digest;
}

// Adds the member to those that gossip, or removes it.
static void set_gossiping(struct members *members, struct members_node *node, bool is_gossiping)
{
    size_t at;
    if (sorted_find(SORTED(members->nodes, members->count, sorted_pointers_by_node), &node->id, &at) ==
        is_gossiping)
        return;
    if (is_gossiping) {
        *SORTED_INSERT(members->nodes, members->count, members->capacity, at) = node;
        members->in_state[node->state]++;
    } else {
        SORTED_REMOVE(members->nodes, members->count, at);
        members->in_state[node->state]--;
    }
}

bool members_update_role(struct members *members, struct members_node *node)
{
    const enum members_role role =
        members->role_of ? members->role_of(members->role_context, &node->id) : MEMBERS_PEER;
    const bool was_attached = node->is_attached,
               is_attached = role == MEMBERS_ATTACHED && !members_is_self(members, node);
    if (node->is_worker == (role != MEMBERS_PEER) && was_attached == is_attached)
        return false;
    set_digest(members, node, 0);
    node->is_worker = role != MEMBERS_PEER;
    node->is_attached = is_attached;
    set_gossiping(members, node, !is_attached);
    members_touch(members, node);
    return was_attached != is_attached;
}

bool members_may_know(const struct members_node *to, const struct members_node *about)
{
    return to == about || !to->is_worker || !about->is_worker || !(to->is_attached || about->is_attached);
}

uint64_t members_version_digest(const struct members_node *node)
{
    uint8_t version[2 * sizeof(uint64_t)];
    bytes_store(node->generation, version, sizeof(uint64_t));
    bytes_store(node->incarnation, version + sizeof(uint64_t), sizeof(uint64_t));
    return short_hash(node->id.b, bytes_of(version, sizeof version)) | 1;
}

uint64_t members_contact_ms(const struct members *members, const struct members_node *node)
{
    const struct members_node *peer =
        node->worker.mark && node->state == MEMBERS_ALIVE ? members_find(members, &node->worker.peer) : NULL;
    return MAX_OF(node->contact_ms, peer ? peer->contact_ms : 0);
}

struct members_node *members_add(struct members *members, const struct node_id *id, uint64_t now_ms)
{
    size_t at;
    if (find(members, id, &at))
        return members->all[at];
    if (members->all_count == LIMIT_MEMBER_COUNT_MAX)
        return NULL;
    struct members_node *node = base_alloc(1, sizeof *node);
    node->id = *id;
    node->state = MEMBERS_ALIVE;
    node->state_ms = node->unconfirmed_ms = now_ms;
    size_t prefix_count = members->all_count;
    *SORTED_INSERT(members->prefixes, prefix_count, members->prefix_capacity, at) = prefix_of(id);
    *SORTED_INSERT(members->all, members->all_count, members->all_capacity, at) = node;
    set_gossiping(members, node, true);
    (void)members_update_role(members, node);
    members_touch(members, node);
    return node;
}

void members_remove(struct members *members, struct members_node *node)
{
    size_t at;
    bool found = find(members, &node->id, &at);
    assert(found);
    members_touch(members, node);
    set_gossiping(members, node, false);
    set_digest(members, node, 0);
    timers_remove(&members->timers, &node->timer);
    sorted_close(members->prefixes, members->all_count, at, sizeof *members->prefixes);
    SORTED_REMOVE(members->all, members->all_count, at);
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
    members->in_state[node->state] -= !node->is_attached;
    members->in_state[state] += !node->is_attached;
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
        node->confirmed_ms = node->online_ms = now_ms;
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

void members_resume(struct members_node *node, uint64_t now_ms)
{
    assert(members_is_counted(node));
    node->confirmed_ms = now_ms;
    node->answered = false;
    node->unanswered = 0;
}

static uint64_t node_digest(const struct members_node *node)
{
    struct hasher hasher;
    if (!members_is_live(node) || !node->record.size || node->is_attached)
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
    set_digest(members, node, node_digest(node));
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
