// message_layout.h - building blocks of the messages in message.h: each function both encodes and decodes.
#ifndef PROTO_PEER_MESSAGE_LAYOUT_H
#define PROTO_PEER_MESSAGE_LAYOUT_H

#include "proto/codec/wire.h"
#include "proto/peer/message.h"

typedef void item_layout(struct wire *wire, struct arena *arena, void *item);

// Describes a counted list. When decoding, the count is checked against `max_count` and the minimum wire size
// of an item before the items are allocated in the arena.
struct list {
    void *items; // address of the pointer to the items
    size_t *count;
    size_t item_size, wire_size, max_count;
    item_layout *layout;
    size_t trailer_size; // bytes per item that the message may need after the list
    bool is_counted;     // the list has as many items as an earlier list, so its count is not encoded
};

#define LIST(pointer, length, min_size, max, function)                                                       \
    {                                                                                                        \
        .items = &(pointer), .count = &(length), .item_size = sizeof *(pointer), .wire_size = (min_size),    \
        .max_count = (max), .layout = (function)                                                             \
    }

// Encodes or decodes a string, which must be valid UTF-8 of at most capacity - 1 bytes.
void layout_text(struct wire *wire, char *member, size_t capacity);
void layout_job_name(struct wire *wire, char member[NAME_JOB_SIZE]);
void layout_transcode_list(struct wire *wire, struct arena *arena, const struct list *list);
// Encodes as many items as fit in one message, at least one, and returns their number.
size_t layout_write_list(struct buffer *out, const struct list *list);
void layout_blob(struct wire *wire, struct arena *arena, void *item);
void layout_run_id(struct wire *wire, struct arena *arena, void *item);

#endif
