#include "gossip/roster.h"

#include "gossip/failure_detector.h"
#include "gossip/packet_builder.h"
#include "gossip/state.h"
#include "proto/base/backoff.h"

enum {
    BATCH_MS = 50,
    ESTIMATE_MS = 1000,     // how long an estimate of a worker's free slots overrides its report
    STREAM_LEASE_MS = 8000, // added to the lease if heartbeats need a stream, which may be retransmitting
    RETURN_MS = 2500,       // time for a starting node's own workers to answer
    FEW_PEERS_COUNT = 16,   // among this many members, a starting node asks every peer for its list
};

static const struct backoff REQUEST = {2000, 60000};

static bool is_home(const struct gossip *gossip, const struct members_node *node)
{
    return node_id_equal(&node->home, &gossip->members.self);
}

bool roster_is_own(const struct gossip *gossip, const struct members_node *node)
{
    return node_id_equal(&node->worker.peer, &gossip->members.self);
}

static void set_timer(struct gossip *gossip, struct members_node *node, uint64_t due_ms)
{
    timers_set(&gossip->members.timers, &node->timer, due_ms);
}

// Returns the time after which a worker's next heartbeat is overdue.
static uint64_t overdue_ms(const struct gossip *gossip, const struct members_node *node)
{
    return profile_interval_ms(node->profile) + probe_limit_ms(&gossip->probe, node) / 2;
}

// Returns how long a worker may be silent. That grows with the fleet, like SWIM's suspicion timeout, because
// all workers of a peer move at once.
static uint64_t lease_ms(const struct gossip *gossip, const struct members_node *node)
{
    return overdue_ms(gossip, node) +
           MAX_OF(suspicion_minimum_ms(gossip->members.all_count), 2 * probe_limit_ms(&gossip->probe, node));
}

uint64_t roster_patience_ms(const struct gossip *gossip)
{
    if (gossip->home.is_active)
        return gossip->probe.patience_ms;
    return suspicion_minimum_ms(gossip->roster.enrolled_count) - suspicion_minimum_ms(1);
}

// --- rosters ---

static void queue_change(struct gossip *gossip, struct members_node *node)
{
    struct roster *roster = &gossip->roster;
    if (!node->worker.is_queued)
        *APPEND(roster->changes, roster->change_count, roster->change_capacity) = node->id;
    node->worker.is_queued = true;
}

// Moves the worker to the roster of `peer`, or to none if that is NULL.
static void set_roster(struct gossip *gossip, struct members_node *node, struct members_node *peer)
{
    struct members_node *former = members_find(&gossip->members, &node->worker.peer);
    const uint64_t before = node->worker.mark;
    if (former)
        former->roster.digest -= before;
    if (peer != former)
        node->worker.view = (struct packet_fingerprint){0};
    node->worker.peer = peer ? peer->id : (struct node_id){0};
    node->worker.mark = peer ? members_version_digest(node) * (2 * (uint64_t)node->state + 1) : 0;
    if (peer)
        peer->roster.digest += node->worker.mark;
    if (node->worker.mark != before && is_home(gossip, node))
        queue_change(gossip, node);
    if (peer != former && roster_is_own(gossip, node))
        members_touch(&gossip->members, node);
}

static struct members_node *self_of(const struct gossip *gossip)
{
    return members_find(&gossip->members, &gossip->members.self);
}

// Takes the worker off its roster. It is dead after `length_ms`, unless a peer hears from it.
static void start_lease(struct gossip *gossip, struct members_node *node, uint64_t length_ms)
{
    set_roster(gossip, node, NULL);
    node->worker.lease_end_ms = gossip->now_ms + length_ms;
    // A home that has restarted calls its workers, at most 1,000 a second.
    const uint64_t call_ms =
        random_below(&gossip->random, MIN_OF((uint64_t)gossip->members.all_count, length_ms / 2));
    set_timer(gossip, node, gossip->now_ms + (is_home(gossip, node) ? 1 + call_ms : length_ms));
}

// Empties the peer's roster. `spent_ms` is the part of its workers' leases that has already passed.
static void clear_roster(struct gossip *gossip, const struct members_node *peer, uint64_t spent_ms)
{
    for (size_t i = 0; peer->roster.digest && i < gossip->members.all_count; i++) {
        struct members_node *node = gossip->members.all[i];
        if (!node_id_equal(&node->worker.peer, &peer->id))
            continue;
        node->contact_ms = members_contact_ms(&gossip->members, node);
        start_lease(gossip, node, lease_ms(gossip, node) + roster_patience_ms(gossip) - spent_ms);
    }
}

void roster_on_change(struct gossip *gossip, struct members_node *node)
{
    node->worker.has_new_record = true;
    clear_roster(gossip, node, 0); // it may have been a peer
    if (!node->is_attached) {
        set_roster(gossip, node, NULL);
    } else if (!members_is_live(node)) {
        set_roster(gossip, node, NULL);
        set_timer(gossip, node, node->state_ms + GOSSIP_FORGET_MS);
    } else if (!node->confirmed) {
        start_lease(gossip, node, MAX_OF(lease_ms(gossip, node), detector_grace_ms(gossip)));
    } else if (node->worker.mark && node_id_equal(&node->worker.peer, &node->home)) {
        set_roster(gossip, node, members_find(&gossip->members, &node->home));
    } else {
        start_lease(gossip, node, lease_ms(gossip, node));
    }
}

void roster_remove(struct gossip *gossip, struct members_node *node)
{
    set_roster(gossip, node, NULL);
    members_remove(&gossip->members, node);
}

static void mark_dead(struct gossip *gossip, struct members_node *node)
{
    members_move(&gossip->members, node, MEMBERS_DEAD, gossip->now_ms);
    roster_on_change(gossip, node);
}

// --- this node's own workers ---

void roster_on_heartbeat(struct gossip *gossip, struct members_node *node, bool over_stream)
{
    if (!is_home(gossip, node) || node->state == MEMBERS_LEFT)
        return;
    const bool is_known = roster_is_own(gossip, node) && node->state == MEMBERS_ALIVE;
    node->stream_acks = over_stream ? node->stream_acks + 1 : 0;
    node->route.datagram_misses = (uint8_t)MIN_OF(node->stream_acks, (unsigned)ROUTES_MISS_COUNT);
    node->reached = node->source;
    members_confirm(&gossip->members, node, gossip->now_ms, false, gossip->now_ms);
    members_move(&gossip->members, node, MEMBERS_ALIVE, gossip->now_ms);
    if (!is_known)
        set_roster(gossip, node, self_of(gossip));
    if (node->worker.free_slots != node->free_slots)
        queue_change(gossip, node);
    node->worker.free_slots = node->free_slots;
    node->worker.lease_end_ms = gossip->now_ms + lease_ms(gossip, node) + (over_stream ? STREAM_LEASE_MS : 0);
    set_timer(gossip, node, gossip->now_ms + overdue_ms(gossip, node) + roster_patience_ms(gossip));
}

void roster_read_clock(struct gossip *gossip, struct members_node *node, struct bytes items)
{
    struct bytes item;
    const bool has_item = packet_find_item(items, PACKET_CLOCK, &item) && item.size == sizeof(int32_t);
    const int32_t clock_s = has_item ? (int32_t)bytes_load(item.data, item.size) : 0;
    if (!roster_is_own(gossip, node) || clock_s == node->worker.clock_s)
        return;
    node->worker.clock_s = clock_s;
    queue_change(gossip, node);
}

void roster_ping(struct gossip *gossip, struct members_node *node, const struct address *at)
{
    struct packet_builder_target target = {.node = node->id};
    if (at)
        target.address = *at;
    node->attempts++;
    if (at || packet_builder_route(gossip, node, &target))
        packet_builder_ping(gossip, &target, probe_next_sequence(&gossip->probe));
}

void roster_contact_dead(struct gossip *gossip)
{
    const struct members *members = &gossip->members;
    if (members->all_count == members->count)
        return;
    struct members_node *node = members->all[random_below(&gossip->random, members->all_count)];
    if (node->is_attached && node->state == MEMBERS_DEAD && !node->is_outbound_only &&
        !random_below(&gossip->random, profile_interval_ms(node->profile) / 1000))
        roster_ping(gossip, node, NULL);
}

// Pings a worker whose heartbeat is overdue. It is suspect if an earlier ping has had no answer either.
static void call_worker(struct gossip *gossip, struct members_node *node)
{
    if (node->unanswered++ && roster_is_own(gossip, node)) {
        members_move(&gossip->members, node, MEMBERS_SUSPECT, gossip->now_ms);
        set_roster(gossip, node, self_of(gossip));
    }
    roster_ping(gossip, node, NULL);
}

void roster_on_timer(struct gossip *gossip, struct members_node *node)
{
    const uint64_t limit_ms = probe_limit_ms(&gossip->probe, node), backoff_ms = overload_backoff_ms(gossip);
    const uint64_t end_ms =
        MAX_OF(node->worker.lease_end_ms,
               MIN_OF(gossip->roster.late_ms + limit_ms, node->worker.lease_end_ms + PROBE_EXTEND_MS)) +
        backoff_ms;
    if (!members_is_live(node)) {
        members_remove(&gossip->members, node);
    } else if (node->worker.mark && !roster_is_own(gossip, node)) {
        node->free_slots = node->worker.free_slots;
        timers_remove(&gossip->members.timers, &node->timer);
    } else if (gossip->now_ms >= end_ms) {
        mark_dead(gossip, node);
    } else {
        if (is_home(gossip, node) && !overload_postpones(gossip))
            call_worker(gossip, node);
        set_timer(gossip, node, MIN_OF(end_ms, gossip->now_ms + limit_ms / 2 * MAX_OF(node->unanswered, 1U)));
    }
}

void roster_on_estimate(struct gossip *gossip, struct members_node *node)
{
    if (node->worker.mark && !node->timer.position)
        set_timer(gossip, node, gossip->now_ms + ESTIMATE_MS);
}

bool roster_set_view(struct gossip *gossip, const struct node_id *id, const struct packet_fingerprint *view)
{
    struct members_node *node = members_find(&gossip->members, id);
    const struct packet_fingerprint before = node->worker.view;
    node->worker.view = *view;
    return !packet_fingerprint_equal(&before, view) &&
           !packet_fingerprint_equal(&before, &(struct packet_fingerprint){0});
}

// --- reports ---

bool roster_describe(const struct gossip *gossip, const struct members_node *node,
                     struct roster_entry *ret_entry)
{
    *ret_entry = (struct roster_entry){
        .id = node->id,
        .version = members_version_digest(node),
        .state = !members_is_live(node)         ? ROSTER_OFFLINE
                 : node->state == MEMBERS_ALIVE ? ROSTER_ONLINE
                                                : ROSTER_SUSPECT,
        .free_slots = node->worker.free_slots,
        .clock_s = node->worker.clock_s,
        .silent_ms = (uint32_t)MIN_OF(gossip->now_ms - node->contact_ms, (uint64_t)UINT32_MAX),
        .record = buffer_view(&node->record)};
    // Every peer lists the workers that have left, because a new peer cannot learn of them otherwise.
    return node->is_attached && (roster_is_own(gossip, node) || node->state == MEMBERS_LEFT ||
                                 (node->state == MEMBERS_DEAD && is_home(gossip, node)));
}

bool roster_next_change(struct gossip *gossip, struct roster_entry *ret_entry)
{
    while (gossip->roster.change_count) {
        struct members_node *node =
            members_find(&gossip->members, &gossip->roster.changes[--gossip->roster.change_count]);
        if (node)
            node->worker.is_queued = false;
        if (!node || !roster_describe(gossip, node, ret_entry))
            continue;
        if (!node->worker.has_new_record)
            ret_entry->record = (struct bytes){0};
        node->worker.has_new_record = false;
        return true;
    }
    return false;
}

void roster_tick(struct gossip *gossip)
{
    if (gossip->now_ms < roster_deadline_ms(&gossip->roster))
        return;
    gossip->roster.report_ms = gossip->now_ms + BATCH_MS;
    outputs_add(&gossip->outbox, &(struct gossip_output){.kind = GOSSIP_ROSTER_CHANGED});
}

uint64_t roster_deadline_ms(const struct roster *roster)
{
    return roster->change_count ? roster->report_ms : UINT64_MAX;
}

static void apply_entry(struct gossip *gossip, struct members_node *peer, const struct roster_entry *entry)
{
    struct members_node *node = members_find(&gossip->members, &entry->id);
    if (!node || !node->is_attached || node->state == MEMBERS_LEFT ||
        !node_id_equal(&node->home, &peer->id) || entry->version != members_version_digest(node))
        return;
    const uint64_t heard_ms = gossip->now_ms - MIN_OF((uint64_t)entry->silent_ms, gossip->now_ms);
    if (entry->state == ROSTER_OFFLINE) {
        node->contact_ms = MAX_OF(node->contact_ms, heard_ms);
        mark_dead(gossip, node);
        return;
    }
    members_confirm(&gossip->members, node, heard_ms, false, gossip->now_ms);
    members_move(&gossip->members, node, entry->state == ROSTER_ONLINE ? MEMBERS_ALIVE : MEMBERS_SUSPECT,
                 gossip->now_ms);
    node->free_slots = node->worker.free_slots = entry->free_slots;
    node->worker.clock_s = entry->clock_s;
    set_roster(gossip, node, peer);
    timers_remove(&gossip->members.timers, &node->timer);
}

// Takes the workers in the page's range off the peer's roster. Its entries put back those that belong there.
static void clear_page(struct gossip *gossip, const struct members_node *peer,
                       const struct roster_message *page)
{
    const struct members *members = &gossip->members;
    const size_t end = page->kind == ROSTER_PAGE
                           ? members_index_after(members, &page->entries[page->count - 1].id)
                           : members->all_count;
    for (size_t i = members_index_after(members, &page->after); i < end; i++)
        if (node_id_equal(&members->all[i]->worker.peer, &peer->id))
            start_lease(gossip, members->all[i], lease_ms(gossip, members->all[i]));
}

void roster_apply(struct gossip *gossip, const struct node_id *from, const struct roster_message *message)
{
    struct members_node *peer = members_find(&gossip->members, from);
    if (!peer || !members_is_live(peer) || peer->is_worker)
        return;
    if (message->kind != ROSTER_CHANGES) {
        clear_page(gossip, peer, message);
        peer->roster.request_ms = gossip->now_ms + MAX_OF(peer->roster.backoff_ms, (uint64_t)GOSSIP_RETRY_MS);
    }
    for (size_t i = 0; i < message->count; i++)
        apply_entry(gossip, peer, &message->entries[i]);
    peer->roster.is_listed |= message->kind == ROSTER_LAST_PAGE;
}

// --- repair ---

static bool lacks_list(const struct gossip *gossip, const struct members_node *peer)
{
    return gossip->roster.enrolled_count && gossip->members.count <= FEW_PEERS_COUNT &&
           members_is_witness(peer) && !peer->roster.is_listed && !members_is_self(&gossip->members, peer);
}

static void request_list(struct gossip *gossip, struct members_node *peer)
{
    if (gossip->now_ms < peer->roster.request_ms)
        return;
    peer->roster.backoff_ms = backoff_next_ms(&REQUEST, peer->roster.backoff_ms);
    peer->roster.request_ms = gossip->now_ms + peer->roster.backoff_ms;
    outputs_add(&gossip->outbox, &(struct gossip_output){.kind = GOSSIP_ROSTER_DIFFERS, .node = peer->id});
}

void roster_compare(struct gossip *gossip, struct members_node *peer, struct bytes items)
{
    struct bytes item;
    const bool has_digest = packet_find_item(items, PACKET_ROSTER, &item) && item.size == sizeof(uint64_t);
    if (!gossip->roster.enrolled_count || peer->is_worker)
        return;
    if (peer->roster.digest == (has_digest ? bytes_load(item.data, item.size) : 0) &&
        !lacks_list(gossip, peer))
        peer->roster.request_ms = peer->roster.backoff_ms = 0;
    else if (peer->roster.request_ms || !peer->roster.is_listed)
        request_list(gossip, peer);
    else // a batch may be on its way
        peer->roster.request_ms = gossip->now_ms + GOSSIP_RETRY_MS;
}

void roster_follow_peers(struct gossip *gossip)
{
    for (size_t i = 0; gossip->roster.enrolled_count && i < gossip->members.count; i++) {
        struct members_node *peer = gossip->members.nodes[i];
        if (!members_is_live(peer) || peer->is_worker) // its workers have known that since it was suspected
            clear_roster(gossip, peer, peer->accusation_count ? suspicion_minimum_ms(1) : 0);
        if (!peer->confirmed)
            peer->roster = (struct roster_peer){.digest = peer->roster.digest};
        else if (lacks_list(gossip, peer))
            request_list(gossip, peer);
    }
}

void roster_on_gap(struct gossip *gossip)
{
    for (size_t i = 0; i < gossip->members.all_count; i++) {
        struct members_node *node = gossip->members.all[i];
        if (node->is_attached && members_is_live(node))
            start_lease(gossip, node, lease_ms(gossip, node));
        node->roster.is_listed = false;
    }
}

bool roster_is_awaited(const struct gossip *gossip)
{
    const struct members *members = &gossip->members;
    for (size_t i = 0; i < members->count; i++)
        if (lacks_list(gossip, members->nodes[i]))
            return true;
    if (gossip->now_ms >= MAX_OF(gossip->started_ms, gossip->resumed_ms) + RETURN_MS)
        return false;
    for (size_t i = 0; gossip->roster.enrolled_count && i < members->all_count; i++)
        if (members->all[i]->is_attached && members_is_live(members->all[i]) && !members->all[i]->worker.mark)
            return true;
    return false;
}
