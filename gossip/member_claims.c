#include "gossip/member_claims.h"

#include "proto/record/signed_envelope.h"

#include <stdlib.h>
#include <string.h>

int claims_compare(uint64_t generation, uint64_t incarnation, const struct members_node *node)
{
    if (generation != node->generation)
        return generation < node->generation ? -1 : 1;
    return ORDER_OF(incarnation, node->incarnation);
}

// Returns true if the version (generation, incarnation) of a record is implausibly far ahead of the version
// that we know for the member. If the member is unknown, both counters are compared with zero. If the member
// has restarted (a new generation), its incarnation is compared with zero.
static bool is_leap(uint64_t generation, uint64_t incarnation, const struct members_node *node)
{
    uint64_t known_generation = node ? node->generation : 0;
    uint64_t known_incarnation = node && node->generation == generation ? node->incarnation : 0;
    return (generation > known_generation && generation - known_generation > CLAIMS_GENERATION_STEP_MAX) ||
           (incarnation > known_incarnation && incarnation - known_incarnation > CLAIMS_INCARNATION_STEP_MAX);
}

static struct bytes body_of(struct bytes envelope)
{
    struct envelope parsed;
    return envelope_parse(envelope, &parsed) == 0 ? parsed.body : envelope;
}

static void store_record(struct members_node *node, struct bytes envelope, uint64_t generation,
                         uint64_t incarnation)
{
    struct envelope before;
    if (envelope_parse(buffer_view(&node->record), &before) == 0)
        node->former = before.signature;
    buffer_clear(&node->record);
    buffer_add(&node->record, envelope.data, envelope.size);
    if (generation != node->generation)
        node->has_instance = false;
    node->generation = generation;
    node->incarnation = incarnation;
    members_drop_accusations(node);
}

// Stores the member's advertised addresses. If they changed and do not include the last working address, that
// address is forgotten.
static void store_addresses(struct members_node *node, const struct member_alive *alive)
{
    bool has_left = false, is_equal = node->address_count == alive->address_count;
    for (size_t i = 0; i < node->address_count; i++) {
        bool stays = address_is_among(&node->addresses[i], alive->addresses, alive->address_count);
        has_left |= !stays;
        is_equal &= stays;
    }
    if (!is_equal && !address_is_among(&node->reached, alive->addresses, alive->address_count))
        node->reached = (struct address){0};
    node->moves += has_left;
    free(node->addresses);
    node->addresses = base_copy(alive->addresses, alive->address_count * sizeof *alive->addresses);
    node->address_count = alive->address_count;
}

static void store_capacity(struct members_node *node, const struct resources *capacity)
{
    size_t size = capacity->count * sizeof *capacity->items;
    free((void *)(uintptr_t)node->capacity.items);
    node->capacity = (struct resources){size ? base_copy(capacity->items, size) : NULL, capacity->count};
}

// Discards the clock offset measurements, including pings in flight, if the member's clock may have been set:
// the member restarted, trusts its clock again or found a time source.
static void forget_clock(struct members_node *node, const struct member_alive *alive, uint64_t now_ms)
{
    bool is_better =
        (alive->clock_trusted && !node->clock_trusted) || (alive->clock_synced && !node->clock_synced);
    if (node->generation == alive->generation && !is_better)
        return;
    node->clock = (struct clock_offset){0};
    node->clock_since_ms = now_ms;
}

static void apply_alive(struct members *members, struct members_node *node, const struct claims_claim *claim,
                        const struct member_alive *alive, uint64_t now_ms)
{
    forget_clock(node, alive, now_ms);
    store_record(node, claim->envelope, alive->generation, alive->incarnation);
    store_addresses(node, alive);
    memcpy(node->instance, alive->instance, sizeof node->instance);
    node->has_instance = true;
    node->home = alive->home;
    monitors_follow_home(node);
    node->profile = alive->profile;
    node->slots = alive->slots;
    store_capacity(node, &alive->capacity);
    node->accepts_work = alive->accepts_work;
    node->clock_trusted = alive->clock_trusted;
    node->clock_doubted = false;
    node->clock_synced = alive->clock_synced;
    node->is_outbound_only = alive->is_outbound_only;
    node->clock_error_ms = alive->clock_error_ms;
    node->confined = alive->confined;
    node->storage = alive->storage;
    node->stall = alive->stall;
    node->voter = alive->voter;
    node->authority_number = alive->authority_number;
    node->features = alive->features;
    memcpy(node->version, alive->version, sizeof node->version);
    memcpy(node->zone_data, alive->zone_data, sizeof node->zone_data);
    node->zones = alive->zones;
    node->clone = alive->clone;
    members_touch(members, node);
}

// Returns 0 if this alive record is newer than the member's stored record, else CLAIMS_STALE or CLAIMS_KNOWN.
static int check_alive(const struct members_node *node, const struct claims_claim *claim,
                       const struct member_alive *alive)
{
    int order = claims_compare(alive->generation, alive->incarnation, node);
    if (order == 0 && node->state != MEMBERS_LEFT)
        order = bytes_compare(body_of(claim->envelope), body_of(buffer_view(&node->record)));
    return order > 0 ? 0 : order < 0 ? CLAIMS_STALE : CLAIMS_KNOWN;
}

// Handles the first record of a member's new process, with which we have had no direct contact yet.
static void restart(struct members *members, struct members_node *node, const struct member_alive *alive,
                    uint64_t now_ms)
{
    const bool is_next =
        alive->generation == member_next_generation(node->generation, (uint32_t)alive->generation);
    if (alive->is_resumed && is_next && members_is_counted(node))
        members_resume(node, now_ms);
    else
        members_unconfirm(members, node, now_ms);
}

int claims_add_alive(struct members *members, const struct claims_claim *claim,
                     const struct member_alive *alive, uint64_t now_ms)
{
    struct members_node *node = members_find(members, &claim->signer);
    if (is_leap(alive->generation, alive->incarnation, node))
        return CLAIMS_LEAP;
    int outcome = node && node->record.size ? check_alive(node, claim, alive) : 0;
    if (outcome)
        return outcome;
    if (!node && !(node = members_add(members, &claim->signer, now_ms)))
        return CLAIMS_FULL;
    if (alive->generation != node->generation && !members_is_self(members, node))
        restart(members, node, alive, now_ms);
    apply_alive(members, node, claim, alive, now_ms);
    members_move(members, node, MEMBERS_ALIVE, now_ms);
    return 0;
}

int claims_add_leave(struct members *members, const struct claims_claim *claim,
                     const struct member_leave *leave, uint64_t now_ms)
{
    struct members_node *node = members_find(members, &claim->signer);
    if (is_leap(leave->generation, leave->incarnation, node))
        return CLAIMS_LEAP;
    if (node && node->record.size) {
        int order = claims_compare(leave->generation, leave->incarnation, node);
        if (order < 0)
            return CLAIMS_STALE;
        if (order == 0 && node->state == MEMBERS_LEFT)
            return CLAIMS_KNOWN;
    }
    if (!node && !(node = members_add(members, &claim->signer, now_ms)))
        return CLAIMS_FULL;
    store_record(node, claim->envelope, leave->generation, leave->incarnation);
    members_move(members, node, MEMBERS_LEFT, now_ms);
    return 0;
}

int claims_add_suspicion(struct members *members, const struct claims_claim *claim,
                         const struct member_suspicion *suspicion, uint64_t now_ms)
{
    struct members_node *node = members_find(members, &suspicion->target);
    const struct members_node *accuser = members_find(members, &claim->signer);
    if (!node || node->is_attached || !node->record.size || !accuser || accuser == node ||
        accuser->state == MEMBERS_LEFT)
        return CLAIMS_UNKNOWN;
    int order = claims_compare(suspicion->generation, suspicion->incarnation, node);
    if (order)
        return order < 0 ? CLAIMS_STALE : CLAIMS_UNKNOWN;
    if (!members_is_live(node) || node->accusation_count == COUNT_OF(node->accusations) ||
        members_find_accusation(node, &claim->signer))
        return CLAIMS_KNOWN;
    struct members_accusation *accusation = &node->accusations[node->accusation_count++];
    *accusation = (struct members_accusation){.accuser = claim->signer};
    buffer_add(&accusation->envelope, claim->envelope.data, claim->envelope.size);
    members_move(members, node, MEMBERS_SUSPECT, now_ms);
    members_touch(members, node);
    return 0;
}
