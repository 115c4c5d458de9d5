// protobuf_codec.h - table-driven conversion and validation between protobuf messages and our structs.
//
// Each record has one table that maps the fields of its .proto file to struct members and states their valid
// values. The table drives decoding, encoding and validation. It is used only by the files proto/X.c, which
// convert between proto/X.proto and proto/X.h. Wire types and repetition come from protobuf-c's descriptors,
// so a new field needs a line in X.proto, a member in X.h and a row such as:
//
//     CODEC_SPAN(57, struct definition, retry_delay_ms),
//
// The control protocol gets all three from one row of proto/local/control_fields.h.
//
// Anything that a row cannot express, mainly constraints between fields, goes in the record's hooks: `read`
// is called after all rows have passed, and `write` after all rows are written.
//
// Protobuf-c unpacks into a scratch arena; the decoder copies its results into the caller's arena. Text is
// encoded as `bytes`, because protobuf-c detects neither invalid UTF-8 nor a zero byte in a string. As with
// struct reader, errors are sticky: an invalid value sets a flag that is checked once, at the end.
#ifndef PROTO_CODEC_PROTOBUF_CODEC_H
#define PROTO_CODEC_PROTOBUF_CODEC_H

#include <protobuf-c/protobuf-c.h>
#include <stddef.h>

#include "proto/record/authority_records.h"

struct codec {
    struct arena *arena; // the caller's arena, which receives decoded data
    bool failed;         // a value was invalid
    const void *message; // the unpacked protobuf-c message, for `read` hooks
};

enum codec_rule {
    CODEC_IS_NUMBER,   // any integer, enumeration or bool
    CODEC_IS_COUNT,    // a count of at least 1; a count of 1 is encoded by omitting the field
    CODEC_IS_NAME,     // char[NAME_SIZE], checked by name_is_valid
    CODEC_IS_JOB,      // char[NAME_JOB_SIZE], "namespace/name"
    CODEC_IS_WORD,     // text in a fixed-size char array
    CODEC_IS_TEXT,     // const char *, in the arena, never NULL
    CODEC_IS_JOB_TEXT, // like CODEC_IS_TEXT, but must be "" or "namespace/name"
    CODEC_IS_ID,       // byte array of an exact size
    CODEC_IS_BYTES,    // struct bytes, in the arena
    CODEC_IS_PART,     // nested message, decoded into a nested struct
};

struct codec_field {
    uint16_t number; // field number in the .proto file
    enum codec_rule rule;
    bool is_optional;      // the field may be absent; the member is then zero, or NULL for a text
    bool is_clamped;       // a number beyond its range is read as the nearest valid one
    uint16_t offset, size; // position and size of the member; for a list, the size of one item
    uint16_t count_offset; // offset of a list's size_t count
    uint16_t key_size;     // list items must be unique in their first `key_size` bytes; 0 allows duplicates
    uint32_t count_max;
    uint64_t lower,
        upper; // valid range of a number (both 0 for any value), or the maximum size of a text
    const struct codec_record *part;
};

struct codec_record {
    const struct codec_field *fields;
    size_t field_count;
    size_t size; // size of the struct
    // protobuf-c descriptor; needed only for a message that is not nested
    const ProtobufCMessageDescriptor *descriptor;
    size_t body_max;                              // maximum encoded size, or 0 for no limit
    void (*read)(struct codec *codec, void *out); // optional hook, called after all fields are decoded
    // Optional hook, called after all fields are encoded
    void (*write)(const void *in, struct arena *scratch, void *message);
    bool is_exact; // reject unknown fields, including nested ones, instead of skipping them
};

// Initializes the `fields`, `field_count` and `size` of a struct codec_record.
#define CODEC_ROWS(rows, type) .fields = (rows), .field_count = COUNT_OF(rows), .size = sizeof(type)

// ---- the rows ----

#define CODEC_ROW(field, is, type, member)                                                                   \
    .number = (field), .rule = (is), .offset = offsetof(type, member), .size = sizeof(((type *)0)->member)
#define CODEC_ROW_LIST(field, is, type, member, count, max)                                                  \
    .number = (field), .rule = (is), .offset = offsetof(type, member),                                       \
    .count_offset = offsetof(type, count), .count_max = (max)

#define CODEC_NUMBER(field, type, member, min, max)                                                          \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_NUMBER, type, member), .lower = (uint64_t)(min), .upper = (uint64_t)(max)  \
    }
// For a number that is only displayed, and must not spoil its message.
#define CODEC_CLAMPED(field, type, member, min, max)                                                         \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_NUMBER, type, member), .is_clamped = true, .lower = (uint64_t)(min),       \
                                                         .upper = (uint64_t)(max)                            \
    }
#define CODEC_ANY(field, type, member)                                                                       \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_NUMBER, type, member)                                                      \
    }
#define CODEC_COUNT(field, type, member)                                                                     \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_COUNT, type, member)                                                       \
    }
// Defines a codec table row for a number from 0 to INT64_MAX, the largest integer that SQLite can store.
#define CODEC_COUNTER(field, type, member) CODEC_NUMBER(field, type, member, 0, INT64_MAX)
#define CODEC_SPAN(field, type, member)    CODEC_NUMBER(field, type, member, 0, LIMIT_PERIOD_MS_MAX)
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
        CODEC_ROW(field, CODEC_IS_NAME, type, member), .is_optional = true                                   \
    }
#define CODEC_JOB(field, type, member)                                                                       \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_JOB, type, member)                                                         \
    }
#define CODEC_WORD(field, type, member)                                                                      \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_WORD, type, member), .upper = sizeof(((type *)0)->member) - 1              \
    }
#define CODEC_TEXT(field, type, member, max)                                                                 \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_TEXT, type, member), .upper = (max)                                        \
    }
#define CODEC_TEXT_OR_NULL(field, type, member, max)                                                         \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_TEXT, type, member), .is_optional = true, .upper = (max)                   \
    }
#define CODEC_REASON(field, type, member) CODEC_TEXT(field, type, member, LIMIT_TEXT_SIZE_MAX) // see reason.h
#define CODEC_JOB_TEXT(field, type, member)                                                                  \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_JOB_TEXT, type, member), .upper = NAME_JOB_SIZE - 1                        \
    }
#define CODEC_ID(field, type, member)                                                                        \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_ID, type, member)                                                          \
    }
#define CODEC_ID_OR_ZERO(field, type, member)                                                                \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_ID, type, member), .is_optional = true                                     \
    }
#define CODEC_BYTES(field, type, member, max)                                                                \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_BYTES, type, member), .upper = (max)                                       \
    }
#define CODEC_PART(field, type, member, table)                                                               \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_PART, type, member), .part = (table)                                       \
    }
#define CODEC_PART_OR_NONE(field, type, member, table)                                                       \
    {                                                                                                        \
        CODEC_ROW(field, CODEC_IS_PART, type, member), .is_optional = true, .part = (table)                  \
    }

// These macros define codec table rows for repeated fields. Each field decodes to an array in the arena and a
// size_t count.
#define CODEC_NUMBERS(field, type, member, count, max, min_value, max_value)                                 \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_NUMBER, type, member, count, max),                                    \
            .size = sizeof *((type *)0)->member, .lower = (uint64_t)(min_value),                             \
            .upper = (uint64_t)(max_value)                                                                   \
    }
#define CODEC_TEXTS(field, type, member, count, max, text_max)                                               \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_TEXT, type, member, count, max), .size = sizeof(char *),              \
                                                                        .upper = (text_max)                  \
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
                                                                         .upper = (blob_max)                 \
    }
#define CODEC_PARTS(field, type, member, count, max, item, table)                                            \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_PART, type, member, count, max), .size = sizeof(item),                \
                                                                        .part = (table)                      \
    }
#define CODEC_LABELS(field, type, member)                                                                    \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_PART, type, member.items, member.count, LIMIT_LABEL_COUNT_MAX),       \
            .size = sizeof(struct label), .key_size = NAME_SIZE, .part = &codec_label                        \
    }
extern const struct codec_record
    codec_label; // decodes any message with a key in field 1 and a value in field 2

// ---- whole records ----

enum {
    // Returned for invalid input; each record module's *_MALFORMED constant has the same value
    CODEC_MALFORMED = 1,
};

// Defines the functions NAME_decode and NAME_encode for `type`.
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

// Decodes and validates a record. Returns 0 or CODEC_MALFORMED; writes `ret` (record->size bytes) only on
// success.
int codec_decode(const struct codec_record *record, struct bytes body, struct arena *arena,
                 void *ret) WARN_UNUSED;
// Appends the encoded record to `out`. Cannot fail; the input must be valid.
void codec_encode(const struct codec_record *record, const void *in, struct buffer *out);

// ---- helpers for `read` and `write` hooks ----

void codec_check(struct codec *codec, bool holds);
void codec_instant(struct codec *codec, int64_t value); // checks that the value is within +-LIMIT_WALL_MS_MAX
// Allocates an array of `*count` items in the arena. If `*count` exceeds `max`, fails the codec, sets
// `*count` to 0 and returns NULL.
void *codec_array(struct codec *codec, size_t *count, size_t max, size_t size);
void codec_read(struct codec *codec, const struct codec_record *part, const void *message, void *out);
// Builds and returns a protobuf-c message in `scratch`, which must stay alive until the message is packed.
void *codec_write(const struct codec_record *part, const ProtobufCMessageDescriptor *descriptor,
                  const void *in, struct arena *scratch);

#endif
