#include "proto/peer/gossip_packet.h"

#include <string.h>

#include "proto/codec/wire.h"

enum {
    TYPE_MASK = 0x0f,
    FLAG_FULL = 0x10,
};

#define WALL_DOUBTED (UINT64_C(1) << 47)

static bool has_summary(enum packet_type type)
{
    return type == PACKET_PING || type == PACKET_ACK;
}

static void wire_clock(struct wire *wire, struct packet *packet)
{
    assert(packet->wall_ms < WALL_DOUBTED);
    uint64_t bits = packet->wall_ms | (packet->is_doubted ? WALL_DOUBTED : 0);
    WIRE_NUMBER(wire, bits, 6);
    packet->wall_ms = bits & ~WALL_DOUBTED;
    packet->is_doubted = bits & WALL_DOUBTED;
}

// Reads or writes, depending on `wire`, everything after the first byte.
static void wire_body(struct wire *wire, struct packet *packet)
{
    if (packet->type != PACKET_RUMORS)
        WIRE_NUMBER(wire, packet->sequence, 4);
    if (packet->type == PACKET_PING && !packet->is_full)
        WIRE_BYTES(wire, packet->digest.b);
    if (packet->type == PACKET_ACK)
        wire_clock(wire, packet);
    if (packet->type == PACKET_PING_REQ) {
        WIRE_BYTES(wire, packet->target.b);
        WIRE_NUMBER(wire, packet->wait_ms, 2);
    }
    if (packet->is_full) {
        WIRE_BYTES(wire, packet->summary.members.b);
        WIRE_BYTES(wire, packet->summary.table.b);
        WIRE_BYTES(wire, packet->summary.authority_head.b);
        WIRE_NUMBER(wire, packet->summary.authority_number, 8);
    }
    wire_rest(wire, &packet->items);
}

static bool are_complete(struct bytes items)
{
    struct packet_item item;
    while (packet_next_item(&items, &item))
        ;
    return items.size == 0;
}

int packet_decode(struct bytes input, struct packet *ret_packet)
{
    struct wire wire = wire_reading(input);
    uint8_t first = reader_u8(&wire.reader);
    struct packet packet = {.type = (enum packet_type)(first & TYPE_MASK), .is_full = first & FLAG_FULL};
    if (input.size > PACKET_SIZE_MAX || packet.type < PACKET_PING || packet.type > PACKET_RUMORS)
        return PACKET_MALFORMED;
    if ((first & ~(TYPE_MASK | FLAG_FULL)) || (packet.is_full && !has_summary(packet.type)))
        return PACKET_MALFORMED;
    wire_body(&wire, &packet);
    if (!wire_is_done(&wire) || !are_complete(packet.items))
        return PACKET_MALFORMED;
    *ret_packet = packet;
    return 0;
}

void packet_encode(const struct packet *packet, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct packet copy = *packet;
    assert(!packet->is_full || has_summary(packet->type));
    buffer_add_u8(out, (uint8_t)(packet->type | (packet->is_full ? FLAG_FULL : 0)));
    wire_body(&wire, &copy);
}

bool packet_next_item(struct bytes *items, struct packet_item *ret_item)
{
    struct reader reader = reader_of(*items);
    uint8_t class = reader_u8(&reader);
    struct bytes data = reader_bytes(&reader, reader_u16(&reader));
    if (reader.failed)
        return false;
    *ret_item = (struct packet_item){class, data};
    *items = reader.rest;
    return true;
}

bool packet_find_item(struct bytes items, uint8_t class, struct bytes *ret_data)
{
    struct packet_item item;
    while (packet_next_item(&items, &item)) {
        if (item.class != class)
            continue;
        *ret_data = item.data;
        return true;
    }
    return false;
}

void packet_add_item(struct buffer *items, uint8_t class, struct bytes data)
{
    assert(data.size <= PACKET_ITEM_SIZE_MAX);
    buffer_add_u8(items, class);
    buffer_add_u16(items, (uint16_t)data.size);
    buffer_add(items, data.data, data.size);
}

struct packet_fingerprint packet_summary_digest(const struct packet_summary *summary)
{
    struct hasher hasher;
    struct packet_fingerprint digest;
    hasher_start(&hasher, "katydid-summary-1");
    hasher_add(&hasher, summary->members.b, PACKET_FINGERPRINT_SIZE);
    hasher_add(&hasher, summary->table.b, PACKET_FINGERPRINT_SIZE);
    hasher_add(&hasher, summary->authority_head.b, PACKET_FINGERPRINT_SIZE);
    hasher_add_u64(&hasher, summary->authority_number);
    struct hash hash = hasher_finish(&hasher);
    memcpy(digest.b, hash.b, sizeof digest.b);
    return digest;
}

bool packet_fingerprint_equal(const struct packet_fingerprint *a, const struct packet_fingerprint *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}
