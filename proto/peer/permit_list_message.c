#include "proto/peer/permit_list_message.h"

#include "proto/codec/wire.h"

#include <stdlib.h>

enum { ITEM_SIZE_BEFORE_JOB = 31 };

static_assert((LIMIT_PERMIT_COUNT_MAX + 2) * (ITEM_SIZE_BEFORE_JOB + NAME_JOB_SIZE) <
                  LIMIT_STREAM_FRAME_SIZE_MAX,
              "a full list must fit in one message");

static void item_layout(struct wire *wire, struct permit_list_item *item)
{
    WIRE_NUMBER(wire, item->id, 8);
    WIRE_NUMBER(wire, item->scope, 8);
    WIRE_NUMBER(wire, item->due_ms, 8);
    WIRE_NUMBER(wire, item->limit, 2);
    WIRE_NUMBER(wire, item->held_count, 2);
    WIRE_NUMBER(wire, item->priority, 1);
    wire_bool(wire, &item->is_held);
    wire_full_name(wire, item->job);
    wire_check(wire, item->limit > 0 && item->limit <= LIMIT_GROUP_COUNT_MAX && item->priority <= 100);
}

// Encodes or decodes a permit list. For decoding, `list` must be zeroed.
static void layout(struct wire *wire, struct permit_list *list)
{
    wire_full_name(wire, list->group);
    WIRE_NUMBER(wire, list->generation, 8);
    WIRE_NUMBER(wire, list->serial, 8);
    WIRE_NUMBER(wire, list->challenge, 8);
    WIRE_BYTES(wire, list->awaited.b);
    WIRE_NUMBER(wire, list->count, 2);
    wire_check(wire, list->count <= LIMIT_PERMIT_COUNT_MAX &&
                         list->count <= wire->reader.rest.size / ITEM_SIZE_BEFORE_JOB);
    if (!wire->out && !wire->failed)
        list->items = base_alloc(list->count + 1, sizeof *list->items);
    for (size_t i = 0; !wire->failed && i < list->count; i++)
        item_layout(wire, &list->items[i]);
}

void permit_list_deinit(struct permit_list *list)
{
    free(list->items);
    list->items = NULL;
    list->count = 0;
}

int permit_list_decode(struct bytes body, struct permit_list *ret)
{
    struct wire wire = wire_reading(body);
    struct permit_list list = {0};
    layout(&wire, &list);
    if (!wire_is_valid(&wire)) {
        permit_list_deinit(&list);
        return PERMIT_LIST_MALFORMED;
    }
    *ret = list;
    return 0;
}

void permit_list_encode(const struct permit_list *list, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct permit_list copy = *list;
    layout(&wire, &copy);
}
