#include "node/ledger/delivery_row.h"

#include <assert.h>

#include "proto/base/arena.h"
#include "proto/codec/wire.h"
#include "proto/record/signed_envelope.h"

bool delivery_decode(struct bytes record, struct delivery *ret_delivery)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct event_record event;
    if (envelope_parse(record, &envelope) || envelope.kind != ENVELOPE_EVENT ||
        event_record_decode(envelope.body, &arena, &event) || !event.position.series)
        return false;
    *ret_delivery = (struct delivery){event, envelope.signer, event_record_range(&event)};
    ret_delivery->event.data = ret_delivery->event.parameters = (struct bytes){0};
    return true;
}

struct delivery delivery_of_row(const struct backlog_row *row)
{
    struct delivery delivery;
    const bool is_valid = delivery_decode(row->proof, &delivery);
    assert(is_valid);
    return delivery;
}

static void layout(struct wire *wire, struct delivery_span *span)
{
    inbox_wire_id(wire, &span->id);
    inbox_wire_range(wire, &span->range);
    WIRE_NUMBER(wire, span->state, 1);
    wire_check(wire, span->range.from < span->range.until);
}

void delivery_span_encode(struct delivery_span span, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    layout(&wire, &span);
}

bool delivery_span_decode(struct bytes encoded, struct delivery_span *ret_span)
{
    struct wire wire = wire_reading(encoded);
    *ret_span = (struct delivery_span){0};
    layout(&wire, ret_span);
    return wire_is_done(&wire);
}
