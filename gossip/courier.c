#include "gossip/courier.h"

#include "gossip/introducer.h"
#include "gossip/state.h"
#include "proto/envelope.h"

#include <string.h>

enum {
    TOLD_MS = 200,    // between two corrections for one member
    WARNER_COUNT = 8, // of the whole fleet, more or less
};

struct parcel {
    struct gossip *gossip;
    struct courier_stop stop;
    struct packet packet;
    size_t size_max;     // of the packet; 0: as its receiver can be sent
    struct buffer items; // owned
};

struct packet_summary courier_summary(const struct gossip *gossip)
{
    struct packet_summary summary = gossip->summary;
    summary.members = members_fingerprint(&gossip->members);
    return summary;
}

static uint8_t vouch_of(const struct gossip *gossip, const struct node_id *about)
{
    const struct members_node *node = members_find(&gossip->members, about);
    uint64_t age_ms = node ? gossip_vouch_ms(gossip, node) : GOSSIP_NOT_VOUCHED;
    if (age_ms == GOSSIP_NOT_VOUCHED || age_ms / COURIER_VOUCH_UNIT_MS >= COURIER_NOT_VOUCHED)
        return COURIER_NOT_VOUCHED;
    return (uint8_t)(age_ms / COURIER_VOUCH_UNIT_MS);
}

// Whether somebody lives must not depend on how much there is to tell: an answer is small, and so is a ping
// that was silent before. Some links lose every large packet and say nothing.
static size_t choose_size_max(const struct parcel *parcel)
{
    const struct members_node *node = members_find(&parcel->gossip->members, &parcel->stop.node);
    bool is_small = parcel->stop.is_small || parcel->packet.type == PACKET_ACK || (node && node->narrow_ms);
    return is_small && !parcel->stop.over_stream ? PACKET_SMALL_SIZE_MAX : PACKET_SIZE_MAX;
}

static size_t parcel_room(struct parcel *parcel)
{
    if (!parcel->size_max)
        parcel->size_max = choose_size_max(parcel);
    return parcel->size_max - PACKET_HEADER_SIZE_MAX - parcel->items.size;
}

// A large packet on purpose, to learn whether such arrive.
static bool is_on_trial(const struct parcel *parcel, const struct members_node *node)
{
    bool is_due =
        node && (node->is_on_trial || (node->narrow_ms && parcel->gossip->now_ms >= node->narrow_ms));
    return is_due && !parcel->stop.is_small && !parcel->stop.over_stream;
}

static void parcel_fill(struct parcel *parcel)
{
    static const uint8_t nothing[PACKET_SIZE_MAX];
    size_t room = parcel_room(parcel);
    if (room > PACKET_ITEM_OVERHEAD_SIZE)
        packet_add_item(&parcel->items, PACKET_FILLING, bytes_of(nothing, room - PACKET_ITEM_OVERHEAD_SIZE));
}

// Left out if there is no room for it.
static void parcel_add(struct parcel *parcel, uint8_t class, struct bytes data)
{
    if (PACKET_ITEM_OVERHEAD_SIZE + data.size <= parcel_room(parcel))
        packet_add_item(&parcel->items, class, data);
}

static void parcel_add_load(struct parcel *parcel)
{
    if (parcel->gossip->load)
        parcel_add(parcel, PACKET_FILLING, bytes_of(&parcel->gossip->load, 1));
}

static void parcel_add_alive(struct parcel *parcel, const struct node_id *about, struct bytes envelope)
{
    CLEANUP(buffer_deinit) struct buffer item = {0};
    buffer_add_u8(&item, vouch_of(parcel->gossip, about));
    buffer_add(&item, envelope.data, envelope.size);
    parcel_add(parcel, RUMOR_ALIVE, buffer_view(&item));
}

static void parcel_put(void *context, const struct rumor *rumor)
{
    struct node_id about;
    memcpy(about.b, rumor->key.b, sizeof about.b);
    if (rumor->class == RUMOR_ALIVE)
        parcel_add_alive(context, &about, buffer_view(&rumor->data));
    else
        parcel_add(context, rumor->class, buffer_view(&rumor->data));
}

static size_t parcel_add_rumors(struct parcel *parcel, bool is_continued)
{
    struct gossip *gossip = parcel->gossip;
    struct rumor_plan plan = {
        .to = parcel->stop.node,
        .room_bytes = parcel_room(parcel),
        .is_continued = is_continued,
        .sends_needed = rumor_sends_needed(members_live_count(&gossip->members)),
    };
    return rumor_pick(&gossip->rumors, &plan, parcel_put, parcel);
}

static void parcel_send(struct parcel *parcel)
{
    CLEANUP(buffer_deinit) struct buffer wire = {0};
    parcel->packet.items = buffer_view(&parcel->items);
    packet_encode(&parcel->packet, &wire);
    if (parcel->packet.type == PACKET_PING && !parcel->stop.over_stream && wire.size > PACKET_SMALL_SIZE_MAX)
        probe_note_large(&parcel->gossip->probe, parcel->packet.sequence);
    outputs_add(&parcel->gossip->outbox, &(struct gossip_output){.kind = GOSSIP_SEND,
                                                                 .node = parcel->stop.node,
                                                                 .address = parcel->stop.address,
                                                                 .over_stream = parcel->stop.over_stream,
                                                                 .is_elsewhere = parcel->stop.is_elsewhere,
                                                                 .data = buffer_view(&wire)});
    buffer_deinit(&parcel->items);
}

// News goes only where something of ours was acknowledged, or where somebody we heard vouches for; a
// stranger's new address gets a ping at most.
static bool is_tellable(const struct members *members, const struct members_node *node)
{
    return members_is_live(node) && !members_is_self(members, node) &&
           (node->reached.ip_size || (node->heard && !node->answered));
}

// A member we hold to be suspect or dead is told so: if it lives it will refute. Who has proved its key over
// a stream is no stranger.
static void parcel_add_news(struct parcel *parcel, const struct members_node *node)
{
    if (node->accusation_count)
        parcel_add(parcel, RUMOR_SUSPICION, buffer_view(&node->accusations[0].envelope));
    if (is_tellable(&parcel->gossip->members, node) || (parcel->stop.over_stream && members_is_live(node)))
        parcel_add_rumors(parcel, false);
}

void courier_ping(struct gossip *gossip, const struct courier_stop *stop, uint32_t sequence)
{
    const struct members_node *node = members_find(&gossip->members, &stop->node);
    const struct members_node *self = members_find(&gossip->members, &gossip->members.self);
    struct packet_summary summary = courier_summary(gossip);
    struct parcel parcel = {.gossip = gossip,
                            .stop = *stop,
                            .packet = {.type = PACKET_PING, .sequence = sequence, .summary = summary}};
    parcel.packet.whole = !node || !node->answered || node->is_behind;
    parcel.packet.digest = packet_summary_digest(&summary);
    bool is_trial = is_on_trial(&parcel, node);
    if (is_trial)
        parcel.size_max = PACKET_SIZE_MAX;
    parcel_add_load(&parcel);
    if (parcel.packet.whole && self->record.size) // it may not know us, or not where we are
        parcel_add_alive(&parcel, &self->id, buffer_view(&self->record));
    if (node)
        parcel_add_news(&parcel, node);
    if (is_trial)
        parcel_fill(&parcel);
    parcel_send(&parcel);
}

static bool is_equal_summary(const struct packet *ping, const struct packet_summary *ours)
{
    struct packet_fingerprint digest = packet_summary_digest(ours);
    struct packet_fingerprint theirs = ping->whole ? packet_summary_digest(&ping->summary) : ping->digest;
    return packet_fingerprint_equal(&digest, &theirs);
}

static bool speaks_from_elsewhere(const struct members_node *node, const struct courier_stop *stop)
{
    return !stop->over_stream && !address_is_among(&stop->address, node->addresses, node->address_count);
}

void courier_ack(struct gossip *gossip, const struct courier_stop *stop, const struct packet *ping)
{
    const struct members_node *node = members_find(&gossip->members, &stop->node);
    struct packet_summary summary = courier_summary(gossip);
    struct parcel parcel = {.gossip = gossip,
                            .stop = *stop,
                            .packet = {.type = PACKET_ACK, .sequence = ping->sequence, .summary = summary}};
    parcel.packet.whole = !is_equal_summary(ping, &summary);
    parcel.packet.wall_ms = (uint64_t)MAX_OF(gossip->wall_ms, 0) & UINT64_C(0x7fffffffffff);
    parcel.packet.is_doubted = !members_find(&gossip->members, &gossip->members.self)->clock_trusted;
    parcel_add_load(&parcel);
    // Another process with this node's key may ask, whom no news about it reach: it hears them here.
    bool is_told = node && node->record.size && parcel.packet.whole;
    if (is_told && stop->over_stream)
        parcel_add_alive(&parcel, &node->id, buffer_view(&node->record));
    if (node)
        parcel_add_news(&parcel, node);
    parcel_send(&parcel);
    if (is_told && speaks_from_elsewhere(node, stop))
        courier_correct(gossip, &stop->node, node);
}

void courier_send(struct gossip *gossip, const struct courier_stop *stop, const struct packet *packet,
                  struct bytes suspicion)
{
    struct parcel parcel = {.gossip = gossip, .stop = *stop, .packet = *packet};
    if (suspicion.size)
        parcel_add(&parcel, RUMOR_SUSPICION, suspicion);
    parcel_send(&parcel);
}

static void tell_at(struct gossip *gossip, const struct courier_stop *stop, uint8_t class,
                    struct bytes envelope)
{
    struct parcel parcel = {.gossip = gossip, .stop = *stop, .packet = {.type = PACKET_NEWS}};
    if (class == RUMOR_ALIVE) {
        struct envelope parsed;
        if (envelope_parse(envelope, &parsed) != 0)
            return;
        parcel_add_alive(&parcel, &parsed.signer, envelope);
    } else {
        parcel_add(&parcel, class, envelope);
    }
    parcel_send(&parcel);
}

void courier_tell(struct gossip *gossip, struct members_node *node, uint8_t class, struct bytes envelope)
{
    struct courier_stop stop = {.node = node->id};
    if (members_address(node, &stop.address))
        tell_at(gossip, &stop, class, envelope);
}

// Who is behind in what it says of itself may be another process with the same key: it hears where it spoke.
void courier_correct(struct gossip *gossip, const struct node_id *to, const struct members_node *about)
{
    struct members_node *node = members_find(&gossip->members, to);
    if (!node || members_is_self(&gossip->members, node) || !about->record.size ||
        (node->told_ms && gossip->now_ms < node->told_ms + TOLD_MS))
        return;
    struct courier_stop stop = {.node = node->id, .address = node->source};
    bool is_there = node == about && node->source.ip_size;
    node->told_ms = gossip->now_ms;
    if (is_there || members_address(node, &stop.address))
        tell_at(gossip, &stop, about->state == MEMBERS_LEFT ? RUMOR_LEAVE : RUMOR_ALIVE,
                buffer_view(&about->record));
}

void courier_warn(struct gossip *gossip, const struct members_node *node, const struct address *before)
{
    const struct courier_stop stop = {.node = node->id, .address = *before, .is_elsewhere = true};
    if (random_below(&gossip->random, members_live_count(&gossip->members)) < WARNER_COUNT)
        tell_at(gossip, &stop, RUMOR_ALIVE, buffer_view(&node->record));
}

void courier_accuse(struct gossip *gossip, const struct node_id *to, const struct members_node *about)
{
    struct members_node *node = members_find(&gossip->members, to);
    for (size_t i = 0; node && i < about->accusation_count; i++)
        courier_tell(gossip, node, RUMOR_SUSPICION, buffer_view(&about->accusations[i].envelope));
}

_Static_assert((int)INTRODUCER_COUNT <= (int)GOSSIP_FAN_OUT, "all of them are told in one round");

static size_t choose_introducers(const struct gossip *gossip, struct members_node *chosen[GOSSIP_FAN_OUT])
{
    size_t count = 0;
    for (size_t i = 0; i < INTRODUCER_COUNT; i++) {
        struct members_node *node = introducer_at(gossip, i);
        if (is_tellable(&gossip->members, node) && (!count || chosen[0] != node))
            chosen[count++] = node;
    }
    return count;
}

// Members chosen at random among those who can be told.
static size_t choose_members(struct gossip *gossip, struct members_node *chosen[GOSSIP_FAN_OUT])
{
    size_t seen = 0;
    for (size_t i = 0; i < gossip->members.count; i++) {
        struct members_node *node = gossip->members.nodes[i];
        if (!is_tellable(&gossip->members, node))
            continue;
        uint64_t place = random_place(&gossip->random, seen++, GOSSIP_FAN_OUT);
        if (place < GOSSIP_FAN_OUT)
            chosen[place] = node;
    }
    return MIN_OF(seen, (size_t)GOSSIP_FAN_OUT);
}

// True when the last packet was as full as the others: there may be more.
static bool tell_one(struct gossip *gossip, const struct members_node *node)
{
    for (size_t i = 0; i < COURIER_PACKET_COUNT_MAX; i++) {
        struct parcel parcel = {
            .gossip = gossip, .stop = {.node = node->id}, .packet = {.type = PACKET_NEWS}};
        bool is_known = members_address(node, &parcel.stop.address);
        if (!is_known || !parcel_add_rumors(&parcel, i > 0)) {
            buffer_deinit(&parcel.items);
            return false;
        }
        parcel_send(&parcel);
    }
    return true;
}

bool courier_round(struct gossip *gossip)
{
    struct members_node *chosen[GOSSIP_FAN_OUT];
    bool has_more = false;
    size_t count =
        introducer_left_ms(gossip) ? choose_introducers(gossip, chosen) : choose_members(gossip, chosen);
    for (size_t i = 0; i < count; i++)
        has_more = tell_one(gossip, chosen[i]) || has_more;
    return has_more;
}

void courier_flood(struct gossip *gossip)
{
    struct members_node *chosen[GOSSIP_FAN_OUT];
    if (gossip->untold_count >= COURIER_FLOOD_NEWS)
        gossip->flood_rounds = COURIER_FLOOD_ROUNDS;
    gossip->untold_count = 0;
    size_t count = gossip->flood_rounds ? choose_members(gossip, chosen) : 0;
    for (size_t i = 0; i < count; i++)
        outputs_add(
            &gossip->outbox,
            &(struct gossip_output){.kind = GOSSIP_DIFFERS, .node = chosen[i]->id, .what = GOSSIP_TABLE});
    gossip->flood_rounds -= gossip->flood_rounds > 0;
}
