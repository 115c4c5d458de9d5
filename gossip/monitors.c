#include "gossip/monitors.h"

#include "gossip/failure_detector.h"
#include "gossip/state.h"
#include "proto/base/time_units.h"

enum { UNSUITABLE = 2 * PROFILE_COUNT };

enum profile monitors_pace(const struct members *members, const struct members_node *node)
{
    return MAX_OF(members->monitors.profile, node->profile);
}

bool monitors_is_hidden(const struct members_node *node)
{
    return (node->profile != PROFILE_LAN || node->is_attached) && node->is_outbound_only;
}

bool monitors_is_leaf(const struct members *members, const struct members_node *node)
{
    return node->profile > members->monitors.fastest || (monitors_is_hidden(node) && node->monitors.count);
}

bool monitors_include(const struct members_node *node, const struct node_id *id)
{
    return node_id_is_among(id, node->monitors.ids, node->monitors.count);
}

// Returns the time between two turns of one of the member's monitors.
static uint64_t period_ms(const struct members *members, const struct members_node *node)
{
    return node->monitors.count * profile_interval_ms(monitors_pace(members, node));
}

uint64_t monitors_probes_per_day(const struct members *members)
{
    const struct monitors *state = &members->monitors;
    if (!node_id_is_zero(&members_find(members, &members->self)->home))
        return DAY_MS / profile_interval_ms(state->profile);
    if (members_live_count(members) < 2)
        return 0;
    const uint64_t received = DAY_MS / profile_interval_ms(MAX_OF(state->profile, state->fastest_other));
    uint64_t sent = !state->monitored_count || state->fastest_other == PROFILE_LAN ? received : 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct members_node *node = members->nodes[i];
        if (node->monitors.turn_ms) // a leaf also probes its monitors, or nodes like them
            sent += (monitors_is_leaf(members, node) ? 2 : 1) * (DAY_MS / period_ms(members, node));
    }
    return sent + received;
}

// --- choosing monitors ---

// Returns how suitable the member is as a monitor; lower is better.
static unsigned rank_of(const struct members_node *node)
{
    if (!members_is_live(node) || !node->record.size || node->is_worker)
        return UNSUITABLE;
    return (node->is_outbound_only ? PROFILE_COUNT : 0U) + node->profile;
}

static unsigned best_rank(const struct members *members, const struct members_node *without)
{
    unsigned best = UNSUITABLE;
    for (size_t i = 0; i < members->count; i++)
        if (members->nodes[i] != without)
            best = MIN_OF(best, rank_of(members->nodes[i]));
    return best;
}

// Gives each live member without monitors its successors of this rank. The ring is walked backwards twice,
// so that the last members get the first ones.
static void assign(struct members *members, unsigned rank)
{
    const struct members_node *next[MONITORS_COUNT] = {0};
    for (size_t i = 2 * members->count; rank != UNSUITABLE && i-- > 0;) {
        struct members_node *node = members->nodes[i % members->count];
        const bool needs_monitors = i < members->count && members_is_live(node) && !node->monitors.count;
        for (size_t k = 0; needs_monitors && k < MONITORS_COUNT; k++)
            if (next[k] && next[k] != node && !monitors_include(node, &next[k]->id))
                node->monitors.ids[node->monitors.count++] = next[k]->id;
        if (rank_of(node) != rank)
            continue;
        for (size_t k = MONITORS_COUNT - 1; k > 0; k--)
            next[k] = next[k - 1];
        next[0] = node;
    }
}

// Returns the time of this node's first turn for the member that is more than `after_ms` from now.
static uint64_t next_turn_ms(const struct gossip *gossip, const struct members_node *node, uint64_t after_ms)
{
    const uint64_t span_ms = period_ms(&gossip->members, node);
    uint64_t phase_ms = (uint64_t)gossip->wall_ms + after_ms + bytes_load(node->id.b, sizeof(uint32_t));
    for (size_t k = 0; !node_id_equal(&node->monitors.ids[k], &gossip->members.self); k++)
        phase_ms += span_ms / node->monitors.count;
    return gossip->now_ms + after_ms + span_ms - phase_ms % span_ms;
}

static void plan_turn(struct gossip *gossip, struct members_node *node)
{
    struct members *members = &gossip->members;
    uint64_t *turn_ms = &node->monitors.turn_ms;
    if (!monitors_include(node, &members->self) || monitors_pace(members, node) == PROFILE_LAN) {
        *turn_ms = 0;
        return;
    }
    // A new monitor probes soon, because its predecessor may have failed together with the member.
    *turn_ms =
        *turn_ms ? MIN_OF(*turn_ms, next_turn_ms(gossip, node, 0)) : gossip->now_ms + MONITORS_COMPARE_MS;
    members->monitors.monitored_count++;
    members->monitors.turn_ms = gossip->now_ms; // monitors_tick() finds the earliest
}

void monitors_follow_home(struct members_node *node)
{
    if (node->is_worker && !node_id_is_zero(&node->home))
        node->monitors = (struct monitors_member){.ids = {node->home}, .count = 1};
}

void monitors_choose(struct gossip *gossip)
{
    struct members *members = &gossip->members;
    struct monitors *state = &members->monitors;
    bool has_slow = false;
    state->fastest_other = PROFILE_COUNT - 1;
    for (size_t i = 0; i < members->count; i++) {
        struct members_node *node = members->nodes[i];
        node->monitors.count = 0;
        monitors_follow_home(node);
        has_slow |= node->profile != PROFILE_LAN;
        if (node->profile < state->fastest_other && members_is_live(node) && !members_is_self(members, node))
            state->fastest_other = node->profile;
    }
    if (members_live_count(members) < 2)
        state->fastest_other = PROFILE_LAN;
    const unsigned best = has_slow ? best_rank(members, NULL) : UNSUITABLE;
    state->fastest = best == UNSUITABLE ? state->profile : (enum profile)(best % PROFILE_COUNT);
    state->leaf_count = state->monitored_count = 0;
    assign(members, best);
    for (size_t i = 0; i < members->count; i++) {
        struct members_node *node = members->nodes[i];
        if (best != UNSUITABLE && !node->monitors.count && rank_of(node) == best) // it has no equal
            assign(members, best_rank(members, node));
        state->leaf_count += monitors_is_leaf(members, node) && members_is_live(node);
        plan_turn(gossip, node);
    }
}

// --- probing ---

void monitors_on_table_change(struct gossip *gossip)
{
    struct monitors *state = &gossip->members.monitors;
    if (state->monitored_count && !state->compare_ms)
        state->compare_ms = gossip->now_ms + MONITORS_COMPARE_MS;
}

void monitors_tick(struct gossip *gossip)
{
    struct members *members = &gossip->members;
    struct monitors *state = &members->monitors;
    if (gossip->now_ms < monitors_deadline_ms(state))
        return;
    const bool is_comparing = state->compare_ms && gossip->now_ms >= state->compare_ms;
    state->compare_ms = is_comparing ? 0 : state->compare_ms;
    state->turn_ms = UINT64_MAX;
    for (size_t i = 0; i < members->count; i++) {
        struct members_node *node = members->nodes[i];
        if (!node->monitors.turn_ms)
            continue;
        if (is_comparing || gossip->now_ms >= node->monitors.turn_ms) {
            node->monitors.turn_ms = next_turn_ms(gossip, node, GOSSIP_RETRY_MS);
            detector_check(gossip, node, NULL);
        }
        state->turn_ms = MIN_OF(state->turn_ms, node->monitors.turn_ms);
    }
}

uint64_t monitors_deadline_ms(const struct monitors *monitors)
{
    const uint64_t turn_ms = monitors->turn_ms ? monitors->turn_ms : UINT64_MAX;
    return monitors->compare_ms ? MIN_OF(turn_ms, monitors->compare_ms) : turn_ms;
}
