// codec.h - one table for each record: which field of its .proto file becomes which member of our struct, and
// what it may hold. Reading, writing and checking all go by that table.
//
// Used by proto/X.c only, each of which turns the messages of proto/X.proto into the structs of proto/X.h and
// back. What a field is on the wire (its type, whether it repeats) stands in protobuf-c's own descriptor; a
// row says the rest. So a new field is a line in X.proto, a member in X.h and a row here:
//
//     CODEC_SPAN(57, struct definition, retry_delay_ms),
//
// What no row can say, rules between fields above all, is said by the record's own `read`, which is called
// after the rows and only if all of them held, and `write`, after the rows were written.
//
// Protobuf-c unpacks into a scratch arena that is gone when the decoder returns; what the decoder returns is
// copied into the caller's. Text travels as `bytes`, because protobuf-c neither checks UTF-8 nor sees a zero
// byte inside a string. Like a struct reader, a codec that meets something out of bounds remembers it, hands
// out zeroes, and is asked once, at the end.
#ifndef PROTO_CODEC_H
#define PROTO_CODEC_H

#include <protobuf-c/protobuf-c.h>
#include <stddef.h>

#include "proto/authority.h"

struct codec {
    struct arena *arena; // the caller's
    bool failed;         // something was out of bounds
    const void *message; // protobuf-c's, for a record's own `read`
};

enum codec_rule {
    CODEC_IS_NUMBER,   // any integer, enumeration or bool
    CODEC_IS_COUNT,    // 1 and more; 1 is left out on the wire
    CODEC_IS_NAME,     // char[NAME_ROOM], as name_is_valid
    CODEC_IS_JOB,      // char[NAME_JOB_ROOM], "namespace/name"
    CODEC_IS_WORD,     // char[most + 1], a text
    CODEC_IS_TEXT,     // const char *, in the arena, never NULL
    CODEC_IS_JOB_TEXT, // the same, "" or "namespace/name"
    CODEC_IS_ID,       // so many bytes, exactly
    CODEC_IS_BYTES,    // struct bytes, in the arena
    CODEC_IS_PART,     // a message in this one: a struct in the struct
};

struct codec_field {
    uint16_t number; // as in the .proto file
    enum codec_rule rule;
    bool may_lack;         // empty on the wire: zeroes, or a NULL text
    uint16_t offset, size; // of the member; of a list: of one item
    uint16_t count_offset; // of a list's size_t
    uint16_t key_size;     // items of a list differ in their first so many bytes; 0: they need not
    uint32_t count_most;
    uint64_t least,
        most; // of a number, signed if it is; both 0: all that its type holds. `most` of a text: bytes
    const struct codec_record *part;
};

struct codec_record {
    const struct codec_field *fields;
    size_t field_count;
    size_t size;                                  // of the struct
    const ProtobufCMessageDescriptor *descriptor; // of a whole record; a part needs none
    size_t body_most;                             // bytes of a whole record; 0: no bound of its own
    void (*read)(struct codec *codec, void *out); // NULL: the rows say all
    void (*write)(const void *in, struct arena *room, void *message); // likewise
    bool is_exact; // unknown fields, also in messages inside, are refused instead of skipped
};

// `.fields` and `.size` of a record.
#define CODEC_ROWS(rows, type) .fields = (rows), .field_count = COUNT_OF(rows), .size = sizeof(type)

// ---- the rows ----

#define CODEC_ROW(field, is, type, member)                                                                   \
    .number = (field), .rule = (is), .offset = offsetof(type, member), .size = sizeof(((type *)0)->member)
#define CODEC_ROW_LIST(field, is, type, member, count, max)                                                  \
    .number = (field), .rule = (is), .offset = offsetof(type, member),                                       \
    .count_offset = offsetof(type, count), .count_most = (max)

#define CODEC_NUMBER(field, type, member, min, max)                                                          \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_NUMBER, type, member), .least = (uint64_t)(min), .most = (uint64_t)(max)   \
    }
#define CODEC_ANY(field, type, member)                                                                       \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_NUMBER, type, member)                                                      \
    }
#define CODEC_COUNT(field, type, member)                                                                     \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_COUNT, type, member)                                                       \
    }
#define CODEC_COUNTER(field, type, member)                                                                   \
    CODEC_NUMBER(field, type, member, 0, INT64_MAX) // as SQLite stores it
#define CODEC_SPAN(field, type, member) CODEC_NUMBER(field, type, member, 0, LIMIT_PERIOD_MS_MAX)
#define CODEC_STAMP(field, type, member)                                                                     \
    CODEC_NUMBER(field, type, member, 0, (uint64_t)LIMIT_WALL_MS_MAX << 16)
#define CODEC_INSTANT(field, type, member)                                                                   \
    CODEC_NUMBER(field, type, member, -LIMIT_WALL_MS_MAX, LIMIT_WALL_MS_MAX)

#define CODEC_NAME(field, type, member)                                                                      \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_NAME, type, member)                                                        \
    }
#define CODEC_NAME_OR_EMPTY(field, type, member)                                                             \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_NAME, type, member), .may_lack = true                                      \
    }
#define CODEC_JOB(field, type, member)                                                                       \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_JOB, type, member)                                                         \
    }
#define CODEC_WORD(field, type, member)                                                                      \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_WORD, type, member), .most = sizeof(((type *)0)->member) - 1               \
    }
#define CODEC_TEXT(field, type, member, max)                                                                 \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_TEXT, type, member), .most = (max)                                         \
    }
#define CODEC_TEXT_OR_NULL(field, type, member, max)                                                         \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_TEXT, type, member), .may_lack = true, .most = (max)                       \
    }
#define CODEC_REASON(field, type, member) CODEC_TEXT(field, type, member, LIMIT_TEXT_SIZE_MAX) // see reason.h
#define CODEC_JOB_TEXT(field, type, member)                                                                  \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_JOB_TEXT, type, member), .most = NAME_JOB_ROOM - 1                         \
    }
#define CODEC_ID(field, type, member)                                                                        \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_ID, type, member)                                                          \
    }
#define CODEC_ID_OR_ZERO(field, type, member)                                                                \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_ID, type, member), .may_lack = true                                        \
    }
#define CODEC_BYTES(field, type, member, max)                                                                \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_BYTES, type, member), .most = (max)                                        \
    }
#define CODEC_PART(field, type, member, table)                                                               \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_PART, type, member), .part = (table)                                       \
    }
#define CODEC_PART_OR_NONE(field, type, member, table)                                                       \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_PART, type, member), .may_lack = true, .part = (table)                     \
    }

// Lists: an array in the arena and its size_t.
#define CODEC_NUMBERS(field, type, member, count, max, min_value, max_value)                                 \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_NUMBER, type, member, count, max),                                    \
            .size = sizeof *((type *)0)->member, .least = (uint64_t)(min_value),                             \
            .most = (uint64_t)(max_value)                                                                    \
    }
#define CODEC_TEXTS(field, type, member, count, max, text_max)                                               \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_TEXT, type, member, count, max), .size = sizeof(char *),              \
                                                                        .most = (text_max)                   \
    }
#define CODEC_IDS(field, type, member, count, max)                                                           \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_ID, type, member, count, max), .size = sizeof *((type *)0)->member    \
    }
#define CODEC_ID_SET(field, type, member, count, max)                                                        \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_ID, type, member, count, max),                                        \
            .size = sizeof *((type *)0)->member, .key_size = sizeof *((type *)0)->member                     \
    }
#define CODEC_BLOBS(field, type, member, count, max, blob_max)                                               \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_BYTES, type, member, count, max), .size = sizeof(struct bytes),       \
                                                                         .most = (blob_max)                  \
    }
#define CODEC_PARTS(field, type, member, count, max, item, table)                                            \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_PART, type, member, count, max), .size = sizeof(item),                \
                                                                        .part = (table)                      \
    }
#define CODEC_LABELS(field, type, member)                                                                    \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_PART, type, member.items, member.count, LIMIT_LABEL_COUNT_MAX),       \
            .size = sizeof(struct label), .key_size = NAME_ROOM, .part = &codec_label                        \
    }
extern const struct codec_record
    codec_label; // a key in field 1, a value in field 2, whatever the .proto file

// ---- whole records ----

enum {
    CODEC_MALFORMED = 1, // every decoder's own X_MALFORMED has this value
};

// Defines X_decode and X_encode for struct `type`, as a header declares them.
#define CODEC_FUNCTIONS(name, type, record)                                                                  \
    int name##_decode(struct bytes body, struct arena *arena, type *ret)                                     \
    {                                                                                                        \
        return codec_decode(&(record), body, arena, ret);                                                    \
    }                                                                                                        \
    void name##_encode(const type *in, struct buffer *out)                                                   \
    {                                                                                                        \
        codec_encode(&(record), in, out);                                                                    \
    }                                                                                                        \
    void name##_encode(const type *in, struct buffer *out)

// Unpacks, reads and checks. `ret` (record->size bytes) is written on 0 only.
int codec_decode(const struct codec_record *record, struct bytes body, struct arena *arena,
                 void *ret) WARN_UNUSED;
// Appends. Nothing fails: encoders are given what decoders accept.
void codec_encode(const struct codec_record *record, const void *in, struct buffer *out);

// ---- for a record's own `read` and `write` ----

void codec_check(struct codec *codec, bool holds);
void codec_instant(struct codec *codec, int64_t value); // within +-LIMIT_WALL_MS_MAX
// *count is what the message has; it becomes 0, and the list NULL, when that is over `max`.
void *codec_array(struct codec *codec, size_t *count, size_t max, size_t size);
void codec_read(struct codec *codec, const struct codec_record *part, const void *message, void *out);
// The message, in `room`, which holds all it points to until it is packed.
void *codec_write(const struct codec_record *part, const ProtobufCMessageDescriptor *descriptor,
                  const void *in, struct arena *room);

#endif
