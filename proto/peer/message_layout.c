#include "proto/peer/message_layout.h"

#include <string.h>

void layout_text(struct wire *wire, char *member, size_t capacity)
{
    struct bytes text = wire->out ? bytes_of_text(member) : (struct bytes){0};
    wire_blob(wire, &text, 4);
    wire_check(wire, !wire->reader.failed && name_is_text(text, capacity - 1));
    if (wire->out || wire->failed)
        return;
    if (text.size)
        memcpy(member, text.data, text.size);
    member[text.size] = 0;
}

void layout_job_name(struct wire *wire, char member[NAME_JOB_SIZE])
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    layout_text(wire, member, NAME_JOB_SIZE);
    wire_check(wire, !wire->failed && strchr(member, '/') && name_split_job(member, namespace_name, name));
}

static void *alloc_list(struct wire *wire, struct arena *arena, const struct list *list, uint32_t count)
{
    wire_check(wire, !wire->reader.failed && count <= list->max_count &&
                         count <= wire->reader.rest.size / list->wire_size);
    if (wire->failed)
        return NULL;
    arena_allow(arena, count * list->item_size);
    void *items = arena_alloc(arena, count ? count : 1, list->item_size);
    wire_check(wire, items != NULL);
    memcpy(list->items, &items, sizeof items);
    *list->count = items ? count : 0;
    return items;
}

void layout_transcode_list(struct wire *wire, struct arena *arena, const struct list *list)
{
    uint32_t count = (uint32_t)*list->count;
    char *items;
    if (!list->is_counted)
        WIRE_NUMBER(wire, count, 4);
    if (wire->out)
        memcpy(&items, list->items, sizeof items);
    else
        items = alloc_list(wire, arena, list, count);
    for (size_t i = 0; !wire->failed && i < count; i++)
        list->layout(wire, arena, items + i * list->item_size);
}

size_t layout_write_list(struct buffer *out, const struct list *list)
{
    struct wire wire = wire_writing(out);
    size_t start = out->size, written = 0;
    char *items;
    memcpy(&items, list->items, sizeof items);
    buffer_add_u32(out, 0);
    for (; written < MIN_OF(*list->count, (size_t)MESSAGE_LIST_MAX); written++) {
        size_t before = out->size;
        list->layout(&wire, NULL, items + written * list->item_size);
        if (written && out->size - start + (written + 1) * list->trailer_size > LIMIT_STREAM_FRAME_SIZE_MAX) {
            out->size = before;
            break;
        }
    }
    bytes_store(written, out->data + start, 4);
    return written;
}

void layout_blob(struct wire *wire, struct arena *arena, void *item)
{
    (void)arena;
    wire_blob(wire, item, 4);
}

void layout_run_id(struct wire *wire, struct arena *arena, void *item)
{
    (void)arena;
    wire_bytes(wire, item, RUN_ID_SIZE);
}
