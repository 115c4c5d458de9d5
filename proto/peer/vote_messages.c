#include "proto/peer/vote_messages.h"

#include <string.h>

void vote_wire_row(struct wire *wire, struct vote_row *row)
{
    ballot_wire_value(wire, &row->value);
    wire_bool(wire, &row->has_failed);
}

void vote_wire_floor(struct wire *wire, struct vote_floor *floor)
{
    WIRE_BYTES(wire, floor->list.b);
    WIRE_BYTES(wire, floor->lists.b);
    wire_wall_ms(wire, &floor->date_ms);
}

static void wire_request(struct wire *wire, struct vote_request *request)
{
    ballot_wire(wire, &request->ballot);
    wire_bool(wire, &request->is_pre_vote);
    WIRE_NUMBER(wire, request->receipt_count, 1);
    wire_check(wire, request->receipt_count <= COUNT_OF(request->receipts));
    for (size_t i = 0; !wire->failed && i < request->receipt_count; i++)
        WIRE_BYTES(wire, request->receipts[i].b);
}

static void wire_reply(struct wire *wire, struct vote_reply *reply)
{
    WIRE_BYTES(wire, reply->challenge);
    WIRE_NUMBER(wire, reply->answer, 1);
    wire_check(wire, reply->answer >= VOTE_WILLING && reply->answer <= VOTE_TAKEN);
    if (reply->answer == VOTE_GRANTED)
        WIRE_BYTES(wire, reply->signature.b);
    if (reply->answer == VOTE_TAKEN)
        ballot_wire_value(wire, &reply->taken);
}

static void wire_seal(struct wire *wire, struct vote_seal *seal, bool is_reply)
{
    WIRE_BYTES(wire, seal->lists.b);
    if (!is_reply)
        return;
    wire_wall_ms(wire, &seal->latest_ms);
    vote_wire_floor(wire, &seal->floor);
}

static void wire_page(struct wire *wire, struct vote_page *page, bool is_reply)
{
    WIRE_NUMBER(wire, page->number, 8);
    WIRE_BYTES(wire, page->cursor.job.b);
    WIRE_NUMBER(wire, page->cursor.date_ms, 8);
    WIRE_BYTES(wire, page->cursor.id.b);
    if (!is_reply)
        return;
    wire_bool(wire, &page->is_end);
    wire_wall_ms(wire, &page->mark_ms);
    WIRE_NUMBER(wire, page->count, 1);
    wire_check(wire, page->count <= COUNT_OF(page->rows));
    for (size_t i = 0; !wire->failed && i < page->count; i++)
        vote_wire_row(wire, &page->rows[i]);
}

bool vote_message_is(uint8_t type)
{
    return type >= MESSAGE_VOTE_WANT && type <= MESSAGE_VOTE_COPY;
}

static void transcode(struct wire *wire, enum message_type type, void *message)
{
    assert(vote_message_is((uint8_t)type));
    if (type == MESSAGE_VOTE_WANT)
        wire_request(wire, message);
    else if (type == MESSAGE_VOTE)
        wire_reply(wire, message);
    else if (type == MESSAGE_SEAL_WANT || type == MESSAGE_SEAL)
        wire_seal(wire, message, type == MESSAGE_SEAL);
    else
        wire_page(wire, message, type == MESSAGE_VOTE_COPY);
}

int vote_message_decode(enum message_type type, struct bytes body, union vote_message *out)
{
    struct wire wire = wire_reading(body);
    memset(out, 0, sizeof *out);
    transcode(&wire, type, out);
    return wire_is_valid(&wire) ? 0 : MESSAGE_MALFORMED;
}

void vote_message_encode(enum message_type type, const void *message, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    transcode(&wire, type, (void *)(uintptr_t)message); // dropping const is safe, because encoding only reads
}
