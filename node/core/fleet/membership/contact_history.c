#include "node/core/fleet/membership/contact_history.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

enum {
    CHECK_INTERVAL_MS = 10 * 1000,
    FIRST_CONTACT_MS = 2000, // time in which a node that starts hears from a peer that it can reach
};
static const char STOP_KEY[] = CONTACT_META_PREFIX "stop";

void contact_history_deinit(struct contact_history *history)
{
    free(history->peers);
    *history = (struct contact_history){0};
}

static struct contact_peer *find_peer(const struct contact_history *history, const struct node_id *id)
{
    return sorted_lookup(SORTED(history->peers, history->count, sorted_by_node), id);
}

static struct contact_peer *get_peer(struct contact_history *history, const struct node_id *id)
{
    return SORTED_GET_NODE(history->peers, history->count, history->capacity, id);
}

// Stores the time of the last contact with the peer, or deletes it if `wall_ms` is 0.
static void store(struct fleet *fleet, struct contact_peer *peer, int64_t wall_ms)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    char key[sizeof CONTACT_META_PREFIX + 2 * NODE_ID_SIZE] = CONTACT_META_PREFIX;
    hex_encode(peer->id.b, NODE_ID_SIZE, key + strlen(CONTACT_META_PREFIX));
    if (wall_ms)
        buffer_add_u64(&value, (uint64_t)wall_ms);
    peer->stored_wall_ms = wall_ms;
    outbox_write_meta(&fleet->self->outbox, key, buffer_view(&value));
}

void contact_history_load(struct fleet *fleet, const char *key, struct bytes value)
{
    struct node_id id;
    struct reader reader = reader_of(value);
    uint64_t wall_ms = reader_u64(&reader);
    if (!reader_is_done(&reader) || wall_ms > LIMIT_WALL_MS_MAX)
        return;
    if (strcmp(key, STOP_KEY) == 0)
        fleet->contacts.stopped_wall_ms = (int64_t)wall_ms;
    else if (hex_decode(key + strlen(CONTACT_META_PREFIX), id.b, sizeof id.b))
        get_peer(&fleet->contacts, &id)->stored_wall_ms = (int64_t)wall_ms;
}

void contact_history_on_stop(struct fleet *fleet)
{
    if (fleet->self->is_loaded)
        outbox_write_number(&fleet->self->outbox, STOP_KEY, (uint64_t)fleet->self->wall_ms);
}

void contact_history_wake(struct fleet *fleet)
{
    fleet->contacts.awake_ms = (int64_t)fleet->self->now_ms;
}

void contact_history_note_downtime(struct fleet *fleet, int64_t since_wall_ms)
{
    fleet->contacts.down_wall_ms =
        MIN_OF(MAX_OF(since_wall_ms, fleet->contacts.stopped_wall_ms), fleet->self->wall_ms);
}

static void note_loss(struct fleet *fleet, struct contact_peer *peer, const struct members_node *member)
{
    struct contact_history *history = &fleet->contacts;
    const int64_t now_ms = (int64_t)fleet->self->now_ms;
    if (!history->last_suspicion_ms || now_ms - history->last_suspicion_ms > CONTACT_SERIES_MS)
        history->first_suspicion_ms = now_ms;
    if (!fleet_is_worker(fleet, &peer->id)) // a flapping worker would prolong the series forever
        history->last_suspicion_ms = now_ms;
    peer->lost_ms = MAX_OF(member ? (int64_t)member->contact_ms : 0,
                           MAX_OF(peer->since_ms, history->first_suspicion_ms - CONTACT_SUSPICION_MS));
    if (peer->since_ms < history->awake_ms && peer->lost_ms < history->awake_ms)
        peer->since_ms = 0; // not heard from since the suspension
}

static void note_return(struct fleet *fleet, struct contact_peer *peer)
{
    const struct contact_span span = contact_history_get(fleet, &peer->id);
    const int64_t now_ms = (int64_t)fleet->self->now_ms;
    peer->absent_wall_ms =
        span.is_assumed ? 0 : fleet->self->wall_ms - (now_ms - span.until_ms) - span.unnoticed_ms;
    peer->since_ms = now_ms;
    if (!fleet_is_worker(fleet, &peer->id))
        fleet->contacts.peer_returned_ms = now_ms;
}

bool contact_history_has_returned_since(const struct fleet *fleet, int64_t wall_ms)
{
    const int64_t returned_ms = MAX_OF(fleet->contacts.peer_returned_ms, fleet->contacts.awake_ms);
    return (int64_t)fleet->self->now_ms - returned_ms < fleet->self->wall_ms - wall_ms;
}

int64_t contact_history_absence_start_ms(const struct fleet *fleet, const struct contact_peer *peer)
{
    // An absence that was longer when this node went down would be on its disk
    return peer->absent_wall_ms ? peer->absent_wall_ms : fleet->contacts.down_wall_ms - CONTACT_STORE_MS;
}

// Returns false if the peer comes into contact only because it has just joined, or this node has just
// started.
static bool was_missing(const struct fleet *fleet, const struct contact_peer *peer)
{
    const struct self *self = fleet->self;
    const struct directory_node *node = directory_find(&self->directory, &peer->id);
    const int64_t up_ms = (int64_t)self->now_ms - fleet->contacts.awake_ms;
    return peer->since_ms || (node && up_ms > FIRST_CONTACT_MS && node->admitted_ms < self->wall_ms - up_ms);
}

// Returns true if this node lacked a majority of the peers until `peer` returned, and so has probably missed
// records. Gossip already counts the peer as alive.
static bool returns_to_minority(const struct fleet *fleet, const struct contact_peer *peer)
{
    const size_t *in_state = gossip_members(fleet->gossip)->in_state;
    const size_t missing_before = in_state[MEMBERS_DEAD] + in_state[MEMBERS_SUSPECT] + 1;
    const bool had_majority = in_state[MEMBERS_ALIVE] > missing_before + 1; // + 1 for the peer itself
    return !had_majority && was_missing(fleet, peer) && !fleet_is_worker(fleet, &peer->id);
}

void contact_history_on_change(struct fleet *fleet, const struct node_id *id)
{
    const int64_t now_ms = (int64_t)fleet->self->now_ms;
    const bool is_alive = fleet_state_of(fleet, id) == FLEET_ALIVE;
    if (node_id_equal(id, &fleet->self->id))
        return;
    struct contact_peer *peer = get_peer(&fleet->contacts, id);
    if (peer->is_alive && !is_alive)
        note_loss(fleet, peer, gossip_find(fleet->gossip, id));
    if (!peer->is_alive && is_alive && returns_to_minority(fleet, peer))
        fleet->contacts.rejoined_ms = fleet->self->now_ms;
    if (!peer->is_alive && is_alive && (!peer->since_ms || now_ms - peer->lost_ms > CONTACT_BRIEF_MS))
        note_return(fleet, peer);
    fleet->contacts.return_count += !peer->is_alive && is_alive;
    if (is_alive && peer->stored_wall_ms)
        store(fleet, peer, 0);
    peer->is_alive = is_alive;
    peer->has_no_links = stall_of(fleet, id) == MEMBER_STALL_NO_LINKS;
    peer->is_silent |= is_alive && peer->has_no_links;
}

void contact_history_on_message(struct fleet *fleet, const struct node_id *id)
{
    struct contact_peer *peer = find_peer(&fleet->contacts, id);
    if (!peer)
        return;
    peer->message_ms = (int64_t)fleet->self->now_ms;
    peer->is_silent = peer->is_alive && peer->has_no_links;
    if (!peer->is_alive && fleet_is_offline(fleet, id) && !fleet_is_worker(fleet, id))
        fleet->contacts.reunion_ms = peer->message_ms;
}

void contact_history_on_silence(struct fleet *fleet, const struct node_id *id)
{
    struct contact_peer *peer = find_peer(&fleet->contacts, id);
    if (peer)
        peer->is_silent = true;
}

void contact_history_on_no_links(struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->contacts.count; i++)
        fleet->contacts.peers[i].is_silent |= fleet->contacts.peers[i].is_alive;
}

void contact_history_on_catch_up(struct fleet *fleet, uint64_t until_ms)
{
    for (size_t i = 0; i < fleet->contacts.count; i++)
        if (fleet->contacts.peers[i].is_alive)
            fleet->contacts.peers[i].backlog_ms = (int64_t)until_ms;
}

void contact_history_on_cause(struct fleet *fleet, int64_t issued_ms)
{
    // A rumor can reach an isolated node before its sender counts as back
    const size_t *in_state = gossip_members(fleet->gossip)->in_state;
    if (in_state[MEMBERS_DEAD] && in_state[MEMBERS_ALIVE] + in_state[MEMBERS_SUSPECT] == 1)
        fleet->contacts.rejoined_ms = fleet->self->now_ms;
    if (fleet->self->wall_ms - issued_ms >= CONTACT_LATE_MS)
        fleet->contacts.reunion_ms = (int64_t)fleet->self->now_ms;
}

// Refutations are the first sign that a partition has ended: the other side sends no rumor to a node before
// the node has refuted its death. They are common otherwise, so those of online peers count only if many are
// missing.
void contact_history_on_refutation(struct fleet *fleet, const struct node_id *id)
{

    const size_t *in_state = gossip_members(fleet->gossip)->in_state;
    const bool lacks_quarter =
        3 * (in_state[MEMBERS_SUSPECT] + in_state[MEMBERS_DEAD]) >= in_state[MEMBERS_ALIVE];
    if (!fleet_is_worker(fleet, id) &&
        (node_id_equal(id, &fleet->self->id) || !fleet_is_counted(fleet, id) || lacks_quarter))
        fleet->contacts.reunion_ms = (int64_t)fleet->self->now_ms;
}

// Returns when contact counts as lost with a peer that has not been heard from since this node's start.
static int64_t assumed_loss_ms(const struct fleet *fleet)
{
    const struct contact_history *history = &fleet->contacts;
    const int64_t earliest_ms = history->awake_ms - CONTACT_RESTART_MS;
    const int64_t stopped_ms =
        (int64_t)fleet->self->now_ms - (fleet->self->wall_ms - history->stopped_wall_ms);
    // A power cut may have taken down the peers too, along with the record of what they had just run.
    return stopped_ms >= earliest_ms ? earliest_ms : MAX_OF(earliest_ms, 0);
}

static struct contact_span find_period(const struct fleet *fleet, const struct contact_peer *peer)
{
    const int64_t now_ms = (int64_t)fleet->self->now_ms;
    const int64_t assumed_ms = assumed_loss_ms(fleet);
    if (peer && peer->is_alive)
        return (struct contact_span){.since_ms = peer->since_ms, .until_ms = now_ms, .is_alive = true};
    if (peer && peer->since_ms && (peer->stored_wall_ms || peer->lost_ms >= assumed_ms))
        return (struct contact_span){.since_ms = peer->since_ms, .until_ms = peer->lost_ms};
    if (peer && peer->stored_wall_ms)
        return (struct contact_span){
            .until_ms = MIN_OF(now_ms - (fleet->self->wall_ms - peer->stored_wall_ms), assumed_ms)};
    return (struct contact_span){.until_ms = assumed_ms, .is_assumed = true};
}

struct contact_span contact_history_get(const struct fleet *fleet, const struct node_id *id)
{
    const struct contact_peer *peer = find_peer(&fleet->contacts, id);
    struct contact_span span = find_period(fleet, peer);
    const enum profile pace = fleet_pace(fleet, id);
    span.unnoticed_ms = pace == PROFILE_LAN ? 0 : (int64_t)profile_interval_ms(pace);
    if (peer) {
        span.message_ms = peer->message_ms;
        span.backlog_ms = peer->backlog_ms;
        span.is_silent = peer->is_silent;
    }
    return span;
}

static bool reaches_half(const struct fleet *fleet)
{
    size_t count = 0, reached = 0;
    for (const struct directory_node *node = NULL;
         (node = directory_next_peer(&fleet->self->directory, node));) {
        count += !node->is_worker && fleet_state_of(fleet, &node->id) != FLEET_LEFT;
        reached += !node->is_worker && fleet_is_counted(fleet, &node->id);
    }
    return 2 * reached >= count;
}

static void store_absences(void *context, struct timeout *timer)
{
    struct fleet *fleet = context;
    (void)timer;
    const struct self *self = fleet->self;
    const bool can_store = self->storage == EVENT_STORAGE_OK && clock_is_trusted(self);
    const bool is_majority = reaches_half(fleet);
    for (const struct directory_node *node = NULL; (node = directory_next(&self->directory, node));) {
        const struct contact_span span = contact_history_get(fleet, &node->id);
        const struct contact_peer *peer = find_peer(&fleet->contacts, &node->id);
        const int64_t absent_ms = (int64_t)self->now_ms - span.until_ms;
        const bool is_stored = peer && peer->stored_wall_ms, is_wanted = !node->is_purged;
        if (span.is_alive || node_id_equal(&node->id, &self->id) || is_stored == is_wanted)
            continue;
        if (can_store && (node->is_revoked || (is_majority && absent_ms >= CONTACT_STORE_MS)))
            store(fleet, get_peer(&fleet->contacts, &node->id),
                  is_wanted ? MAX_OF(self->wall_ms - absent_ms, 1) : 0);
        else
            contact_history_recheck(fleet);
    }
}

void contact_history_recheck(struct fleet *fleet)
{
    const uint64_t interval_ms = CHECK_INTERVAL_MS + 4 * fleet_scan_pause_ms(fleet);
    timer_start_lazy(&fleet->self->timers, &fleet->contacts.timer, fleet->self->now_ms + interval_ms,
                     store_absences, fleet);
}
