#include "gossip/probe.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"

void probe_init(struct probe *probe, struct members *members, struct random *random, uint64_t interval_ms,
                uint64_t now_ms)
{
    *probe = (struct probe){.members = members, .random = random, .interval_ms = interval_ms};
    probe->sequence = (uint32_t)random_u64(random);
    probe->next_ms = now_ms + random_below(random, interval_ms);
}

static void pending_drop(struct probe *probe, struct probe_pending *pending)
{
    for (size_t i = 0; i < pending->suspicion_count; i++)
        buffer_deinit(&pending->suspicions[i].record);
    SORTED_REMOVE(probe->pending, probe->pending_count, (size_t)(pending - probe->pending));
}

static void actions_clear(struct probe *probe)
{
    struct probe_action action;
    while (probe_next(probe, &action))
        for (size_t i = 0; i < action.suspicion_count; i++)
            buffer_deinit(&action.suspicions[i].record);
}

void probe_deinit(struct probe *probe)
{
    actions_clear(probe);
    while (probe->pending_count)
        pending_drop(probe, &probe->pending[0]);
    free(probe->actions);
    free(probe->pending);
    free(probe->order);
    *probe = (struct probe){0};
}

uint32_t probe_next_sequence(struct probe *probe)
{
    return probe->sequence++;
}

static struct probe_action *action_add(struct probe *probe, const struct probe_pending *pending,
                                       enum probe_action_kind kind)
{
    struct probe_action *action = APPEND(probe->actions, probe->action_count, probe->action_capacity);
    *action = (struct probe_action){.kind = kind, .target = pending->target, .sequence = pending->sequence};
    return action;
}

bool probe_next(struct probe *probe, struct probe_action *ret_action)
{
    if (probe->action_next == probe->action_count) {
        probe->action_next = probe->action_count = 0;
        return false;
    }
    *ret_action = probe->actions[probe->action_next++];
    return true;
}

static struct probe_pending *find_target(const struct probe *probe, const struct node_id *target)
{
    return FIND_BY(probe->pending, probe->pending_count, target, target);
}

static struct probe_pending *find_sequence(const struct probe *probe, uint32_t sequence)
{
    return FIND_BY(probe->pending, probe->pending_count, sequence, &sequence);
}

bool probe_is_pending(const struct probe *probe, const struct node_id *target)
{
    return find_target(probe, target) != NULL;
}

void probe_cancel(struct probe *probe, const struct node_id *target)
{
    struct probe_pending *pending = find_target(probe, target);
    if (pending)
        pending_drop(probe, pending);
}

void probe_cancel_elsewhere(struct probe *probe, const struct node_id *target, const struct address *address)
{
    struct probe_pending *pending = find_target(probe, target);
    if (pending && !address_equal(&pending->pinged[0], address) &&
        !(pending->is_repeated && address_equal(&pending->pinged[1], address)))
        pending_drop(probe, pending);
}

uint64_t probe_limit_ms(const struct probe *probe, const struct members_node *node)
{
    return profile_timeout_ms(monitors_pace(probe->members, node));
}

uint64_t probe_timeout_ms(const struct probe *probe, const struct members_node *node)
{
    const uint64_t limit_ms = probe_limit_ms(probe, node);
    // Earlier round trips say little about a modem that has gone to sleep since.
    const uint64_t least_ms =
        monitors_pace(probe->members, node) == PROFILE_LAN ? PROBE_TIMEOUT_MS_MIN : limit_ms / 3;
    return roundtrip_timeout_ms(&node->roundtrip, least_ms, limit_ms / 2);
}

void probe_lag(struct probe *probe, uint64_t lag_ms, uint64_t now_ms)
{
    uint64_t halvings = MIN_OF((now_ms - probe->lag_since_ms) / PROBE_LAG_HALF_MS, UINT64_C(63));
    if (lag_ms < probe->lag_ms >> halvings)
        return;
    probe->lag_ms = lag_ms;
    probe->lag_since_ms = now_ms;
}

// Returns the extra time that an ack from the member may need because it comes over a stream.
static uint64_t stream_ms(const struct probe *probe, const struct members_node *node, uint64_t now_ms)
{
    return routes_needs_stream(probe->members, node) ? routes_stream_delay_ms(&probe->members->routes, now_ms)
                                                     : 0;
}

static uint64_t lag_allowance_ms(const struct probe *probe)
{
    return MAX_OF(PROBE_LAG_FACTOR * probe->lag_ms, probe->backoff_ms / 2);
}

static uint64_t direct_ms(const struct probe *probe, const struct members_node *node, enum probe_kind kind,
                          uint64_t now_ms)
{
    uint64_t wait_ms = kind == PROBE_CONTACT ? probe_limit_ms(probe, node) : probe_timeout_ms(probe, node);
    return wait_ms + stream_ms(probe, node, now_ms) / 4 + lag_allowance_ms(probe) + probe->patience_ms;
}

static uint64_t indirect_ms(const struct probe *probe, const struct members_node *node, uint64_t now_ms)
{
    uint64_t wait_ms = MAX_OF(3 * probe_timeout_ms(probe, node), (uint64_t)PROBE_INDIRECT_MS_MIN);
    wait_ms = MIN_OF(wait_ms, probe_limit_ms(probe, node) / 2);
    if (probe->members->routes.has_relay && routes_is_lossy(&probe->members->routes, now_ms))
        wait_ms *= PROBE_LOSSY_FACTOR;
    return wait_ms + stream_ms(probe, node, now_ms) + lag_allowance_ms(probe);
}

static void ask_helper(struct probe *probe, const struct probe_pending *pending, const struct node_id *helper,
                       uint64_t wait_ms)
{
    struct probe_action *action = action_add(probe, pending, PROBE_PING_REQ);
    action->helper = *helper;
    action->wait_ms = (uint16_t)MIN_OF(wait_ms, (uint64_t)UINT16_MAX);
}

void probe_add_helper(struct probe *probe, const struct node_id *target, const struct node_id *helper,
                      uint64_t now_ms)
{
    struct probe_pending *pending = find_target(probe, target);
    if (!pending || pending->helper_count == PROBE_HELPER_COUNT || node_id_equal(helper, target) ||
        node_id_is_among(helper, pending->helpers, pending->helper_count))
        return;
    pending->helpers[pending->helper_count++] = *helper;
    ask_helper(probe, pending, helper, MAX_OF(pending->deadline_ms, now_ms + 1) - now_ms);
}

static void ping_over_stream(struct probe *probe, struct probe_pending *pending, uint64_t now_ms)
{
    if (pending->streamed_ms)
        return;
    pending->streamed_ms = now_ms;
    action_add(probe, pending, PROBE_STREAM);
}

// Pings the member by the route that is expected to work, if that is not a direct datagram. A node that needs
// a relay for some members expects to need it for those that have not answered yet.
static void use_route(struct probe *probe, struct probe_pending *pending, const struct members_node *node,
                      uint64_t now_ms)
{
    enum routes_kind route = routes_kind_of(probe->members, node);
    bool is_unknown = !node->answered && !node->reached.ip_size && probe->members->routes.has_relay;
    struct node_id helpers[PROBE_HELPER_COUNT];
    if (route == ROUTES_STREAM)
        ping_over_stream(probe, pending, now_ms);
    if (route != ROUTES_RELAY && !is_unknown)
        return;
    // Faster members are asked before a relay that is a leaf, so that one of them takes its place.
    const struct members_node *relay = routes_find_relay(probe->members, node);
    const size_t wanted = relay && monitors_is_leaf(probe->members, relay) ? PROBE_HELPER_COUNT : 1;
    for (size_t i = routes_choose_helpers(probe->members, node, probe->random, helpers, wanted); i-- > 0;)
        probe_add_helper(probe, &node->id, &helpers[i], now_ms);
}

// Returns true if a probe of `target` is pending. An unanswered ping to a dead member (PROBE_CONTACT) is
// dropped after a short time, so that it does not block a new probe.
static bool is_busy(struct probe *probe, const struct node_id *target, uint64_t now_ms)
{
    struct probe_pending *pending = find_target(probe, target);
    if (!pending)
        return false;
    if (pending->kind != PROBE_CONTACT || now_ms < pending->sent_ms + PROBE_TIMEOUT_MS_MIN)
        return true;
    pending_drop(probe, pending);
    return false;
}

// Gets the address for the first ping of a probe. A probe that another route answers ends before the ping is
// repeated elsewhere, so once datagrams have stopped working, the member's addresses take turns here.
static bool first_address(const struct members_node *node, struct address *ret_address)
{
    if (node->route.datagram_misses == ROUTES_MISS_COUNT && members_next_address(node, ret_address))
        return true;
    return members_address(node, ret_address);
}

void probe_start(struct probe *probe, struct members_node *node, enum probe_kind kind, struct probe_time time,
                 const struct address *at)
{
    struct address address = at ? *at : (struct address){0};
    if (members_is_self(probe->members, node) || (!at && !first_address(node, &address)) ||
        is_busy(probe, &node->id, time.now_ms) || probe->pending_count == PROBE_PENDING_COUNT_MAX)
        return;
    struct probe_pending *pending = APPEND(probe->pending, probe->pending_count, probe->pending_capacity);
    *pending = (struct probe_pending){
        .target = node->id,
        .kind = kind,
        .sequence = probe_next_sequence(probe),
        .sent_ms = time.now_ms,
        .sent_wall_ms = time.wall_ms,
        .deadline_ms = time.now_ms + direct_ms(probe, node, kind, time.now_ms),
        .pinged = {address},
    };
    node->attempts++;
    action_add(probe, pending, PROBE_PING)->address = address;
    use_route(probe, pending, node, time.now_ms);
}

// Repeats the ping at another address: the source of the member's last datagram (which may differ because of
// NAT or a tunnel), else its next advertised address.
static void ping_again(struct probe *probe, struct probe_pending *pending, const struct members_node *node)
{
    struct address address = node->source;
    for (size_t i = 0; i < node->address_count; i++)
        if (!address.ip_size || address_equal(&address, &pending->pinged[0]))
            address = node->addresses[(node->attempts + i) % node->address_count];
    if (!address.ip_size)
        address = pending->pinged[0];
    pending->pinged[1] = address;
    if (!pending->is_repeated)
        pending->small_sequence = probe_next_sequence(probe);
    pending->is_repeated = true;
    struct probe_action *action = action_add(probe, pending, PROBE_PING);
    action->address = address;
    action->sequence = pending->small_sequence;
    action->is_retry = true;
}

void probe_stream(struct probe *probe, const struct node_id *target, uint64_t now_ms)
{
    struct probe_pending *pending = find_target(probe, target);
    const struct members_node *node = members_find(probe->members, target);
    if (!pending || !node)
        return;
    // The first ping may have been lost with an earlier link, and a slow probe takes seconds to time out.
    if (pending->streamed_ms && pending->streamed_ms < now_ms && node->profile != PROFILE_LAN &&
        !node->confirmed)
        action_add(probe, pending, PROBE_STREAM);
    ping_over_stream(probe, pending, now_ms);
}

static void start_indirect(struct probe *probe, struct probe_pending *pending, uint64_t now_ms)
{
    const struct members_node *node = members_find(probe->members, &pending->target);
    // A large ping is first repeated alone. An ack by another route could overtake that of the small ping,
    // and a small MTU would then look like a path without datagrams.
    if (node && node->answered && pending->is_large && !pending->is_repeated &&
        !node->route.datagram_misses) {
        pending->deadline_ms = now_ms + probe_timeout_ms(probe, node);
        ping_again(probe, pending, node);
        return;
    }
    pending->is_indirect = true;
    uint64_t wait_ms = node ? indirect_ms(probe, node, now_ms) : 0;
    pending->deadline_ms = now_ms + wait_ms;
    if (!node)
        return;
    if (!node->answered && !node->unanswered) {
        ping_again(probe, pending, node);
        return;
    }
    // Each helper costs the peers three packets, which is too much if all workers ask at once.
    if (probe->patience_ms && node->route.has_link) {
        ping_again(probe, pending, node);
        ping_over_stream(probe, pending, now_ms);
        return;
    }
    pending->helper_count =
        routes_choose_helpers(probe->members, node, probe->random, pending->helpers, PROBE_HELPER_COUNT);
    for (size_t i = 0; i < pending->helper_count; i++)
        ask_helper(probe, pending, &pending->helpers[i], wait_ms);
    ping_again(probe, pending, node);
    ping_over_stream(probe, pending, now_ms);
    pending->search_ms = node->state == MEMBERS_ALIVE ? now_ms + wait_ms / 2 : 0;
    if (routes_find_relay(probe->members, node))
        pending->repeat_ms = now_ms + probe_limit_ms(probe, node) / 10;
}

// Asks the target's relay again. It may be the only helper, and each try fails if one of four datagrams is
// lost.
static void repeat_request(struct probe *probe, struct probe_pending *pending, uint64_t now_ms)
{
    const struct members_node *node = members_find(probe->members, &pending->target);
    const struct members_node *relay = node ? routes_find_relay(probe->members, node) : NULL;
    pending->repeat_ms = 0;
    if (!relay || routes_needs_stream(probe->members, node))
        return;
    ask_helper(probe, pending, &relay->id, 0);
    pending->repeat_ms = now_ms + probe_limit_ms(probe, node) / 10;
}

// Asks the members that are not helpers yet to ping the target, starting at a random one. They reply only if
// the target answers. The probe is extended to leave them two round trips.
static void search_relay(struct probe *probe, struct probe_pending *pending, uint64_t now_ms)
{
    const struct members *members = probe->members;
    const struct members_node *target = members_find(members, &pending->target);
    uint64_t cost_ms = PROBE_SEARCH_MS;
    size_t first = (size_t)random_below(probe->random, members->count), asked = 0;
    pending->search_ms = 0;
    if (!target || probe->backoff_ms ||
        !rate_limiter_allows(&probe->searches, now_ms,
                             (struct rate){cost_ms * 1000, PROBE_SEARCH_BURST * cost_ms * 1000}))
        return;
    for (size_t i = 0; i < members->count && asked < PROBE_SEARCH_COUNT_MAX; i++) {
        const struct members_node *node = members->nodes[(first + i) % members->count];
        if (!routes_can_help(members, node, target) ||
            node_id_is_among(&node->id, pending->helpers, pending->helper_count))
            continue;
        ask_helper(probe, pending, &node->id, 0);
        asked++;
    }
    if (!asked)
        return;
    rate_limiter_charge(&probe->searches, now_ms, cost_ms * 1000);
    pending->deadline_ms = MAX_OF(pending->deadline_ms, now_ms + indirect_ms(probe, target, now_ms) * 2 / 3);
}

// Keeps the probe's ping over a stream, if there was one, so that its ack still counts after the probe.
static void keep_late(struct probe *probe, const struct probe_pending *pending)
{
    if (pending->streamed_ms)
        probe->late[probe->late_next++ % PROBE_LATE_COUNT_MAX] =
            (struct probe_late){pending->target, pending->sequence, pending->streamed_ms};
}

static void fail_probe(struct probe *probe, struct probe_pending *pending)
{
    keep_late(probe, pending);
    struct probe_action *action = action_add(probe, pending, PROBE_FAILED);
    action->probe = pending->kind;
    action->sent_ms = pending->sent_ms;
    memcpy(action->suspicions, pending->suspicions, sizeof action->suspicions);
    action->suspicion_count = pending->suspicion_count;
    pending->suspicion_count = 0; // the action now owns the suspicion buffers
    pending_drop(probe, pending);
}

static void time_out(struct probe *probe, uint64_t now_ms)
{
    for (size_t i = 0; i < probe->pending_count;) {
        struct probe_pending *pending = &probe->pending[i];
        if (pending->deadline_ms > now_ms) {
            if (pending->repeat_ms && pending->repeat_ms <= now_ms)
                repeat_request(probe, pending, now_ms);
            if (pending->search_ms && pending->search_ms <= now_ms)
                search_relay(probe, pending, now_ms);
            i++;
        } else if (!pending->is_indirect && pending->kind != PROBE_CONTACT) {
            start_indirect(probe, pending, now_ms);
            i++;
        } else {
            fail_probe(probe, pending);
        }
    }
}

static void swap_order(struct probe *probe, size_t a, size_t b)
{
    struct node_id kept = probe->order[a];
    probe->order[a] = probe->order[b];
    probe->order[b] = kept;
}

void probe_insert(struct probe *probe, const struct node_id *id)
{
    *APPEND(probe->order, probe->order_count, probe->order_capacity) = *id;
    size_t left = probe->order_count - probe->order_next;
    swap_order(probe, probe->order_count - 1, probe->order_next + (size_t)random_below(probe->random, left));
}

static void begin_round(struct probe *probe)
{
    probe->order_count = probe->order_next = 0;
    for (size_t i = 0; i < probe->members->count; i++) {
        const struct members_node *node = probe->members->nodes[i];
        if (members_is_live(node) && !members_is_self(probe->members, node))
            *APPEND(probe->order, probe->order_count, probe->order_capacity) = node->id;
    }
    for (size_t left = probe->order_count; left > 1; left--)
        swap_order(probe, left - 1, (size_t)random_below(probe->random, left));
}

// Returns true if the round includes the member. Between lan nodes it always does. A slow node probes the lan
// members that are cheap to reach. A node that would otherwise send no probes, and so never notice that it is
// cut off, probes its slow monitors.
static bool is_in_round(const struct probe *probe, const struct members_node *node, uint64_t now_ms)
{
    const struct members *members = probe->members;
    if (node->is_attached)
        return false;
    if (monitors_pace(members, node) == PROFILE_LAN)
        return true;
    const bool is_monitor = monitors_include(members_find(members, &members->self), &node->id);
    if (node->profile == PROFILE_LAN)
        return is_monitor || ((node->answered || probe->hurry_count) && !node->is_outbound_only &&
                              routes_kind_of(members, node) == ROUTES_DATAGRAM);
    return is_monitor &&
           (probe->hurry_count || (!members->monitors.monitored_count && now_ms >= probe->slow_ms));
}

static void probe_one(struct probe *probe, struct probe_time time)
{
    for (bool began = false;;) {
        if (probe->order_next == probe->order_count) {
            if (began)
                return; // there is no member to probe
            begin_round(probe);
            began = true;
            continue;
        }
        struct members_node *node = members_find(probe->members, &probe->order[probe->order_next++]);
        // Members that have not been heard from yet are skipped here, because the failure detector probes
        // them on a separate schedule (gossip/failure_detector.h).
        if (node && members_is_counted(node) && !members_is_self(probe->members, node) &&
            !probe_is_pending(probe, &node->id) && is_in_round(probe, node, time.now_ms)) {
            if (node->profile > probe->members->monitors.profile)
                probe->slow_ms = time.now_ms + profile_interval_ms(node->profile);
            probe_start(probe, node, PROBE_ROUND, time, NULL);
            return;
        }
    }
}

static uint64_t round_ms(const struct probe *probe)
{
    return probe->is_on_demand && !probe->hurry_count ? UINT64_MAX : probe->next_ms;
}

void probe_tick(struct probe *probe, struct probe_time time)
{
    time_out(probe, time.now_ms);
    if (round_ms(probe) > time.now_ms)
        return;
    probe_one(probe, time);
    probe->hurry_count -= probe->hurry_count > 0;
    const uint64_t interval_ms = probe->hurry_count ? profile_interval_ms(PROFILE_LAN) : probe->interval_ms;
    probe->next_ms += interval_ms + probe->backoff_ms / 4;
    // If this process was suspended, do not make up the probes that it missed.
    if (probe->next_ms <= time.now_ms)
        probe->next_ms = time.now_ms + interval_ms;
}

void probe_hurry(struct probe *probe, uint64_t now_ms)
{
    probe->hurry_count = PROBE_HURRY_COUNT;
    probe->next_ms = MIN_OF(probe->next_ms, now_ms + profile_interval_ms(PROFILE_LAN));
}

uint64_t probe_deadline_ms(const struct probe *probe)
{
    uint64_t deadline_ms = round_ms(probe);
    for (size_t i = 0; i < probe->pending_count; i++) {
        const struct probe_pending *pending = &probe->pending[i];
        deadline_ms = MIN_OF(deadline_ms, pending->search_ms ? pending->search_ms : pending->deadline_ms);
        deadline_ms = MIN_OF(deadline_ms, pending->repeat_ms ? pending->repeat_ms : UINT64_MAX);
    }
    return deadline_ms;
}

void probe_extend(struct probe *probe, uint64_t now_ms)
{
    for (size_t i = 0; i < probe->pending_count; i++) {
        struct probe_pending *pending = &probe->pending[i];
        const struct members_node *node = members_find(probe->members, &pending->target);
        if (!node || now_ms - pending->sent_ms >= PROBE_EXTEND_MS)
            continue;
        uint64_t wait_ms = pending->is_indirect ? indirect_ms(probe, node, now_ms)
                                                : direct_ms(probe, node, pending->kind, now_ms);
        pending->deadline_ms = now_ms + wait_ms;
        pending->search_ms = pending->search_ms ? now_ms + wait_ms / 2 : 0;
    }
}

void probe_cancel_all(struct probe *probe, uint64_t now_ms)
{
    while (probe->pending_count)
        pending_drop(probe, &probe->pending[probe->pending_count - 1]);
    memset(probe->late, 0, sizeof probe->late);
    actions_clear(probe);
    probe->next_ms = MAX_OF(probe->next_ms, now_ms + profile_interval_ms(PROFILE_LAN) / 4);
}

void probe_send_failed(struct probe *probe, const struct node_id *target, uint64_t now_ms)
{
    struct probe_pending *pending = find_target(probe, target);
    if (pending && !pending->is_indirect && !pending->helper_count && !pending->streamed_ms)
        pending->deadline_ms = now_ms;
}

void probe_mark_large(struct probe *probe, uint32_t sequence)
{
    struct probe_pending *pending = find_sequence(probe, sequence);
    if (pending)
        pending->is_large = true;
}

static struct probe_pending *find_repeated(const struct probe *probe, uint32_t sequence)
{
    for (size_t i = 0; i < probe->pending_count; i++)
        if (probe->pending[i].is_repeated && probe->pending[i].small_sequence == sequence)
            return &probe->pending[i];
    return NULL;
}

bool probe_acked(struct probe *probe, const struct node_id *from, uint32_t sequence,
                 struct probe_success *ret_success)
{
    struct probe_pending *pending = find_sequence(probe, sequence);
    if (!pending)
        pending = find_repeated(probe, sequence);
    if (!pending || !node_id_equal(&pending->target, from))
        return false;
    bool is_second = sequence != pending->sequence;
    *ret_success = (struct probe_success){
        .sent_ms = pending->sent_ms,
        .sent_wall_ms = pending->sent_wall_ms,
        .pinged = pending->pinged[is_second ? 1 : 0],
        .was_large = pending->is_large,
        .is_large_lost = is_second,
    };
    pending_drop(probe, pending);
    return true;
}

bool probe_stream_acked(struct probe *probe, const struct node_id *from, uint32_t sequence,
                        uint64_t *ret_sent_ms)
{
    struct probe_pending *pending = find_sequence(probe, sequence);
    if (pending && pending->streamed_ms && node_id_equal(&pending->target, from)) {
        *ret_sent_ms = pending->streamed_ms;
        pending_drop(probe, pending);
        return true;
    }
    for (size_t i = 0; i < PROBE_LATE_COUNT_MAX; i++) {
        struct probe_late *late = &probe->late[i];
        if (!late->streamed_ms || late->sequence != sequence || !node_id_equal(&late->target, from))
            continue;
        *ret_sent_ms = late->streamed_ms;
        *late = (struct probe_late){0};
        return true;
    }
    return false;
}

const struct probe_pending *probe_find(const struct probe *probe, uint32_t sequence)
{
    return find_sequence(probe, sequence);
}

void probe_proven(struct probe *probe, uint32_t sequence)
{
    struct probe_pending *pending = find_sequence(probe, sequence);
    assert(pending);
    keep_late(probe, pending);
    pending_drop(probe, pending);
}

bool probe_relayed(struct probe *probe, const struct node_id *from, uint32_t sequence,
                   struct node_id *ret_target)
{
    struct probe_pending *pending = find_sequence(probe, sequence);
    if (!pending || !node_id_is_among(from, pending->helpers, pending->helper_count))
        return false;
    *ret_target = pending->target;
    pending_drop(probe, pending);
    return true;
}

void probe_nacked(struct probe *probe, const struct node_id *from, uint32_t sequence, struct bytes suspicion)
{
    struct probe_pending *pending = find_sequence(probe, sequence);
    if (!pending || !node_id_is_among(from, pending->helpers, pending->helper_count) || !suspicion.size ||
        pending->suspicion_count == COUNT_OF(pending->suspicions))
        return;
    struct probe_suspicion *kept = &pending->suspicions[pending->suspicion_count++];
    *kept = (struct probe_suspicion){.from = *from};
    buffer_add(&kept->record, suspicion.data, suspicion.size);
}
