// fleet_clock_median.c - estimates the fleet's time as the median of the peers' clock offsets.
#include "gossip/gossip.h"

#include "gossip/state.h"

enum { SAMPLE_INTERVALS = 5 };

// Returns false if the member's clock has not been measured lately and may never be, because one of the two
// nodes is slow and probes only a few others.
static bool is_measured(const struct gossip *gossip, const struct members_node *node)
{
    const enum profile pace =
        gossip->home.is_active ? PROFILE_METERED : monitors_pace(&gossip->members, node);
    if (pace == PROFILE_LAN)
        return true;
    if (node->clock.known)
        return gossip->now_ms - node->clock.at_ms <= SAMPLE_INTERVALS * profile_interval_ms(pace);
    if (node->monitors.turn_ms && node->answered)
        return true;
    return !monitors_is_hidden(node) &&
           monitors_include(gossip_find(gossip, &gossip->members.self), &node->id);
}

static bool is_voter(const struct gossip *gossip, const struct members_node *node)
{
    return members_is_counted(node) && node->clock_trusted && !node->is_worker && is_measured(gossip, node);
}

static bool has_usable_clock(const struct gossip *gossip, const struct members_node *node)
{
    return is_voter(gossip, node) && !node->clock_doubted && node->clock.known;
}

void gossip_forget_clocks(struct gossip *gossip)
{
    for (size_t i = 0; i < gossip->members.count; i++)
        gossip->members.nodes[i]->clock = (struct clock_offset){0};
    gossip->members.monitors.compare_ms = gossip->now_ms;
    probe_hurry(&gossip->probe, gossip->now_ms);
}

struct gossip_clock gossip_clock(const struct gossip *gossip, bool is_outsider, int64_t near_ms)
{
    const struct members *members = &gossip->members;
    const struct members_node *self = members_find(members, &members->self);
    const struct clock_offset own = {.known = true};
    AUTO_FREE const struct clock_offset **offsets = base_alloc(members->count + 1, sizeof *offsets);
    struct gossip_clock clock = {0};
    size_t count = 0;
    bool any_kept = false;
    for (size_t i = 0; i < members->count; i++)
        any_kept |= has_usable_clock(gossip, members->nodes[i]) && members->nodes[i]->clock_synced;
    for (size_t i = 0; i < members->count; i++) {
        const struct members_node *node = members->nodes[i];
        if (members_is_self(members, node))
            continue;
        clock.unmeasured_count += is_voter(gossip, node) && !node->clock.known;
        if (!has_usable_clock(gossip, node) || (any_kept && !node->clock_synced))
            continue;
        offsets[count++] = &node->clock;
        uint64_t unsure_ms = clock_offset_uncertainty_ms(&node->clock, gossip->now_ms);
        clock.uncertainty_ms = MAX_OF(clock.uncertainty_ms, unsure_ms);
    }
    clock.peer_count = count;
    if (count && !is_outsider && (!any_kept || (self && self->clock_synced)))
        offsets[count++] = &own;
    clock.offset_ms = clock_offset_median_ms(offsets, count, near_ms);
    return clock;
}
