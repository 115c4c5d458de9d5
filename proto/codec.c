#include "proto/codec.h"
#include "proto/wire.h"

#include <stdlib.h>
#include <string.h>

static void *codec_allocate(void *arena, size_t size)
{
    return arena_take(arena, 1, size);
}

static void codec_forget(void *arena, void *memory)
{
    (void)arena; // given back with the arena
    (void)memory;
}

static bool codec_is_exact(const ProtobufCMessage *message);

static bool codec_field_is_exact(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    const uint8_t *start = (const uint8_t *)message;
    const uint8_t *children = start + field->offset; // pointers to messages
    size_t count = 1;
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        const uint8_t *array;
        memcpy(&count, start + field->quantifier_offset, sizeof count);
        memcpy(&array, start + field->offset, sizeof array);
        children = array;
    }
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *child;
        memcpy(&child, children + i * sizeof child, sizeof child);
        if (child && !codec_is_exact(child))
            return false;
    }
    return true;
}

// Recursion ends: no message type of ours contains itself.
static bool codec_is_exact(const ProtobufCMessage *message)
{
    if (message->n_unknown_fields)
        return false;
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        if (field->type == PROTOBUF_C_TYPE_MESSAGE && !codec_field_is_exact(message, field))
            return false;
    }
    return true;
}

void codec_check(struct codec *codec, bool holds)
{
    if (!holds)
        codec->failed = true;
}

void codec_instant(struct codec *codec, int64_t value)
{
    codec_check(codec, value >= -LIMIT_WALL_MS_MAX && value <= LIMIT_WALL_MS_MAX);
}

void *codec_array(struct codec *codec, size_t *count, size_t max, size_t size)
{
    void *array = *count && *count <= max ? arena_take(codec->arena, *count, size) : NULL;
    if (!array) {
        codec_check(codec, *count == 0);
        *count = 0;
    }
    return array;
}

// ---- numbers, whose width on the wire and in the struct may differ ----

static bool codec_is_signed(ProtobufCType type)
{
    return type == PROTOBUF_C_TYPE_INT32 || type == PROTOBUF_C_TYPE_SINT32 || type == PROTOBUF_C_TYPE_INT64;
}

// Of one value in protobuf-c's struct.
static size_t codec_wire_size(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        return sizeof(uint64_t);
    default:
        return sizeof(uint32_t); // also a bool's
    }
}

static uint64_t codec_read_number(struct codec *codec, const struct codec_field *field, ProtobufCType type,
                                  const void *in)
{
    bool is_signed = codec_is_signed(type);
    uint64_t value = wire_load(in, codec_wire_size(type), is_signed);
    if (field->rule == CODEC_IS_COUNT)
        return value ? value : 1;
    if (field->least == 0 && field->most == 0)
        return value;
    codec_check(codec, is_signed
                           ? (int64_t)value >= (int64_t)field->least && (int64_t)value <= (int64_t)field->most
                           : value >= field->least && value <= field->most);
    return value;
}

// ---- names, texts, ids and bytes, which all travel as bytes ----

static const char *codec_read_text(struct codec *codec, const struct codec_field *field, struct bytes in)
{
    if (in.size == 0 && field->may_lack)
        return NULL;
    const char *text = name_is_text(in, field->most) ? arena_text(codec->arena, in) : NULL;
    codec_check(codec, text != NULL);
    return text ? text : "";
}

// "namespace/name". Otherwise "".
static void codec_read_job(struct codec *codec, struct bytes in, char ret_job[NAME_JOB_ROOM])
{
    char text[NAME_JOB_ROOM] = "", namespace_name[NAME_ROOM], name[NAME_ROOM];
    if (name_is_text(in, sizeof text - 1) && in.size)
        memcpy(text, in.data, in.size);
    if (strchr(text, '/') && name_split_job(text, namespace_name, name))
        name_join_job(namespace_name, name, ret_job);
    else
        codec->failed = true;
}

static struct bytes codec_read_bytes(struct codec *codec, const struct codec_field *field, struct bytes in)
{
    size_t size = in.size;
    uint8_t *copy = codec_array(codec, &size, field->most, 1);
    if (size)
        memcpy(copy, in.data, size);
    return bytes_of(copy, size);
}

// Into an array of chars or bytes in the struct, whose rest was zero.
static void codec_read_array(struct codec *codec, const struct codec_field *field, struct bytes in, void *out)
{
    bool holds = field->rule == CODEC_IS_NAME   ? name_is_valid(in)
                 : field->rule == CODEC_IS_WORD ? name_is_text(in, field->most)
                                                : in.size == field->size;
    codec_check(codec, holds || (field->may_lack && in.size == 0));
    if (holds && in.size)
        memcpy(out, in.data, in.size);
}

static void codec_read_data(struct codec *codec, const struct codec_field *field, struct bytes in, void *out)
{
    char job[NAME_JOB_ROOM];
    const char *text;
    struct bytes bytes;
    switch (field->rule) {
    case CODEC_IS_JOB:
        codec_read_job(codec, in, out);
        break;
    case CODEC_IS_TEXT:
    case CODEC_IS_JOB_TEXT:
        if (field->rule == CODEC_IS_JOB_TEXT && in.size)
            codec_read_job(codec, in, job);
        text = codec_read_text(codec, field, in);
        memcpy(out, &text, sizeof text);
        break;
    case CODEC_IS_BYTES:
        bytes = codec_read_bytes(codec, field, in);
        memcpy(out, &bytes, sizeof bytes);
        break;
    default:
        codec_read_array(codec, field, in, out);
    }
}

static ProtobufCBinaryData codec_put(const void *data, size_t size)
{
    // Packing only reads, but protobuf-c has one type for both directions.
    return (ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)data};
}

static bool codec_is_zero(const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (bytes[i])
            return false;
    return true;
}

static ProtobufCBinaryData codec_put_text(const char *text)
{
    return codec_put(text, text ? strlen(text) : 0);
}

static ProtobufCBinaryData codec_write_data(const struct codec_field *field, const void *in)
{
    const char *text;
    struct bytes bytes;
    switch (field->rule) {
    case CODEC_IS_TEXT:
    case CODEC_IS_JOB_TEXT:
        memcpy(&text, in, sizeof text);
        return codec_put_text(text);
    case CODEC_IS_NAME:
    case CODEC_IS_JOB:
    case CODEC_IS_WORD:
        return codec_put_text(in);
    case CODEC_IS_BYTES:
        memcpy(&bytes, in, sizeof bytes);
        return codec_put(bytes.data, bytes.size);
    default:
        assert(field->rule == CODEC_IS_ID);
        return codec_put(in, field->may_lack && codec_is_zero(in, field->size) ? 0 : field->size);
    }
}

// ---- reading ----

static void codec_read_part(struct codec *codec, const struct codec_field *field, const void *in, void *out)
{
    const void *message;
    memcpy(&message, in, sizeof message);
    if (message)
        codec_read(codec, field->part, message, out);
    else
        codec_check(codec, field->may_lack);
}

static void codec_read_value(struct codec *codec, const struct codec_field *field, ProtobufCType type,
                             const void *in, void *out)
{
    ProtobufCBinaryData data;
    if (type == PROTOBUF_C_TYPE_MESSAGE) {
        codec_read_part(codec, field, in, out);
    } else if (type == PROTOBUF_C_TYPE_BYTES) {
        memcpy(&data, in, sizeof data);
        codec_read_data(codec, field, bytes_of(data.data, data.len), out);
    } else {
        wire_store(codec_read_number(codec, field, type, in), out, field->size);
    }
}

static void codec_check_keys(struct codec *codec, const struct codec_field *field, const uint8_t *items,
                             size_t count)
{
    for (size_t i = 1; i < count; i++)
        for (size_t k = 0; k < i; k++)
            codec_check(codec,
                        memcmp(items + i * field->size, items + k * field->size, field->key_size) != 0);
}

static void codec_read_list(struct codec *codec, const struct codec_field *field,
                            const ProtobufCFieldDescriptor *wire, const uint8_t *message, uint8_t *out)
{
    size_t count;
    const uint8_t *in;
    memcpy(&count, message + wire->quantifier_offset, sizeof count);
    memcpy(&in, message + wire->offset, sizeof in);
    uint8_t *items = codec_array(codec, &count, field->count_most, field->size);
    for (size_t i = 0; i < count; i++)
        codec_read_value(codec, field, wire->type, in + i * codec_wire_size(wire->type),
                         items + i * field->size);
    if (field->key_size)
        codec_check_keys(codec, field, items, count);
    memcpy(out + field->offset, &items, sizeof items);
    memcpy(out + field->count_offset, &count, sizeof count);
}

// Rows mostly come in the order of their numbers, as the descriptor's fields do: `after` is that of the last.
static const ProtobufCFieldDescriptor *codec_find(const ProtobufCMessageDescriptor *descriptor,
                                                  uint16_t number, const ProtobufCFieldDescriptor *after)
{
    const ProtobufCFieldDescriptor *wire = after ? after + 1 : descriptor->fields;
    if (wire == descriptor->fields + descriptor->n_fields || wire->id != number)
        wire = protobuf_c_message_descriptor_get_field(descriptor, number);
    assert(wire); // a row speaks of a field in the .proto file
    return wire;
}

// Recursion ends: no message type of ours contains itself.
void codec_read(struct codec *codec, const struct codec_record *record, const void *message, void *out)
{
    const ProtobufCMessageDescriptor *descriptor = ((const ProtobufCMessage *)message)->descriptor;
    const uint8_t *in = message;
    uint8_t *to = out;
    const ProtobufCFieldDescriptor *wire = NULL;
    for (size_t i = 0; i < record->field_count; i++) {
        const struct codec_field *field = &record->fields[i];
        wire = codec_find(descriptor, field->number, wire);
        if (wire->label == PROTOBUF_C_LABEL_REPEATED)
            codec_read_list(codec, field, wire, in, to);
        else
            codec_read_value(codec, field, wire->type, in + wire->offset, to + field->offset);
    }
    codec->message = message;
    if (record->read && !codec->failed)
        record->read(codec, out);
}

int codec_decode(const struct codec_record *record, struct bytes body, struct arena *arena, void *ret)
{
    CLEANUP(arena_deinit) struct arena scratch = {0};
    struct codec codec = {.arena = arena, .failed = true};
    if (record->body_most && body.size > record->body_most)
        return CODEC_MALFORMED;
    ProtobufCAllocator allocator = {codec_allocate, codec_forget, &scratch};
    arena_allow(&scratch, body.size);
    const ProtobufCMessage *message =
        protobuf_c_message_unpack(record->descriptor, &allocator, body.size, body.data);
    if (message && (!record->is_exact || codec_is_exact(message))) {
        AUTO_FREE void *out = base_alloc(1, record->size);
        codec.failed = false;
        arena_allow(arena, body.size);
        codec_read(&codec, record, message, out);
        if (!codec.failed)
            memcpy(ret, out, record->size);
    }
    return codec.failed ? CODEC_MALFORMED : 0;
}

// ---- writing ----

static void *codec_put_room(struct arena *room, size_t count, size_t size)
{
    room->ceiling = SIZE_MAX; // ours, not a peer's: bounded by what is encoded
    void *memory = arena_take(room, count, size);
    assert(memory);
    return memory;
}

static void codec_write_value(const struct codec_field *field, const ProtobufCFieldDescriptor *wire,
                              const void *in, struct arena *room, void *out)
{
    if (wire->type == PROTOBUF_C_TYPE_MESSAGE) {
        const void *part = codec_write(field->part, wire->descriptor, in, room);
        memcpy(out, &part, sizeof part);
    } else if (wire->type == PROTOBUF_C_TYPE_BYTES) {
        ProtobufCBinaryData data = codec_write_data(field, in);
        memcpy(out, &data, sizeof data);
    } else {
        uint64_t value = wire_load(in, field->size, codec_is_signed(wire->type));
        if (field->rule == CODEC_IS_COUNT && value == 1)
            value = 0;
        wire_store(value, out, codec_wire_size(wire->type));
    }
}

static void codec_write_list(const struct codec_field *field, const ProtobufCFieldDescriptor *wire,
                             const uint8_t *in, struct arena *room, uint8_t *message)
{
    size_t count, size = codec_wire_size(wire->type);
    const uint8_t *items;
    memcpy(&count, in + field->count_offset, sizeof count);
    memcpy(&items, in + field->offset, sizeof items);
    if (!count)
        return;
    uint8_t *out = codec_put_room(room, count, size);
    for (size_t i = 0; i < count; i++)
        codec_write_value(field, wire, items + i * field->size, room, out + i * size);
    memcpy(message + wire->quantifier_offset, &count, sizeof count);
    memcpy(message + wire->offset, &out, sizeof out);
}

void *codec_write(const struct codec_record *record, const ProtobufCMessageDescriptor *descriptor,
                  const void *in, struct arena *room)
{
    uint8_t *message = codec_put_room(room, 1, descriptor->sizeof_message);
    const uint8_t *from = in;
    const ProtobufCFieldDescriptor *wire = NULL;
    protobuf_c_message_init(descriptor, message);
    for (size_t i = 0; i < record->field_count; i++) {
        const struct codec_field *field = &record->fields[i];
        wire = codec_find(descriptor, field->number, wire);
        if (wire->label == PROTOBUF_C_LABEL_REPEATED)
            codec_write_list(field, wire, from, room, message);
        else
            codec_write_value(field, wire, from + field->offset, room, message + wire->offset);
    }
    if (record->write)
        record->write(in, room, message);
    return message;
}

struct codec_sink {
    ProtobufCBuffer base; // first
    struct buffer *out;
};

static void codec_append(ProtobufCBuffer *sink, size_t size, const uint8_t *data)
{
    buffer_add(((struct codec_sink *)sink)->out, data, size);
}

void codec_encode(const struct codec_record *record, const void *in, struct buffer *out)
{
    CLEANUP(arena_deinit) struct arena room = {0};
    struct codec_sink sink = {{codec_append}, out};
    protobuf_c_message_pack_to_buffer(codec_write(record, record->descriptor, in, &room), &sink.base);
}

static const struct codec_field LABEL[] = {
    CODEC_NAME(1, struct label, key),
    {CODEC_ROW(2, CODEC_IS_WORD, struct label, value), .most = LIMIT_LABEL_VALUE_SIZE_MAX},
};
const struct codec_record codec_label = {CODEC_ROWS(LABEL, struct label)};
