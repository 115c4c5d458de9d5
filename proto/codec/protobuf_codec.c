#include "proto/codec/protobuf_codec.h"
#include "proto/codec/wire.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

static void *codec_allocate(void *arena, size_t size)
{
    return arena_alloc(arena, 1, size);
}

static void codec_free_nothing(void *arena, void *memory)
{
    (void)arena; // Nothing to do: the memory is freed together with the arena.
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

// Returns true if neither the message nor any nested one has unknown fields. The recursion is bounded because
// no message type contains itself.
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
    void *array = *count && *count <= max ? arena_alloc(codec->arena, *count, size) : NULL;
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

// Returns the size of one value of this type in a protobuf-c struct.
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
        return sizeof(uint32_t); // protobuf-c stores bools in 32 bits too
    }
}

static uint64_t codec_read_number(struct codec *codec, const struct codec_field *field, ProtobufCType type,
                                  const void *in)
{
    bool is_signed = codec_is_signed(type);
    uint64_t value = wire_load(in, codec_wire_size(type), is_signed);
    if (field->rule == CODEC_IS_COUNT)
        return value ? value : 1;
    if (field->lower == 0 && field->upper == 0)
        return value;
    const bool is_low = is_signed ? (int64_t)value < (int64_t)field->lower : value < field->lower;
    const bool is_high = is_signed ? (int64_t)value > (int64_t)field->upper : value > field->upper;
    codec_check(codec, field->is_clamped || !(is_low || is_high));
    return is_low ? field->lower : is_high ? field->upper : value;
}

// ---- names, texts and ids, all encoded as bytes ----

static const char *codec_read_text(struct codec *codec, const struct codec_field *field, struct bytes in)
{
    if (in.size == 0 && field->is_optional)
        return NULL;
    const char *text = name_is_text(in, field->upper) ? arena_text(codec->arena, in) : NULL;
    codec_check(codec, text != NULL);
    return text ? text : "";
}

// Decodes a "namespace/name" job name, or fails the codec if it is invalid.
static void codec_read_job(struct codec *codec, struct bytes in, char ret_job[NAME_JOB_SIZE])
{
    char text[NAME_JOB_SIZE] = "", namespace_name[NAME_SIZE], name[NAME_SIZE];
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
    uint8_t *copy = codec_array(codec, &size, field->upper, 1);
    if (size)
        memcpy(copy, in.data, size);
    return bytes_of(copy, size);
}

// Validates a value and copies it into a zeroed, fixed-size array member.
static void codec_read_array(struct codec *codec, const struct codec_field *field, struct bytes in, void *out)
{
    bool holds = field->rule == CODEC_IS_NAME   ? name_is_valid(in)
                 : field->rule == CODEC_IS_WORD ? name_is_text(in, field->upper)
                                                : in.size == field->size;
    codec_check(codec, holds || (field->is_optional && in.size == 0));
    if (holds && in.size)
        memcpy(out, in.data, in.size);
}

static void codec_read_data(struct codec *codec, const struct codec_field *field, struct bytes in, void *out)
{
    char job[NAME_JOB_SIZE];
    switch (field->rule) {
    case CODEC_IS_JOB:
        codec_read_job(codec, in, out);
        break;
    case CODEC_IS_TEXT:
    case CODEC_IS_JOB_TEXT:
        if (field->rule == CODEC_IS_JOB_TEXT && in.size)
            codec_read_job(codec, in, job);
        *(const char **)out = codec_read_text(codec, field, in);
        break;
    case CODEC_IS_BYTES:
        *(struct bytes *)out = codec_read_bytes(codec, field, in);
        break;
    default:
        codec_read_array(codec, field, in, out);
    }
}

static ProtobufCBinaryData codec_put(const void *data, size_t size)
{
    // The cast drops const: protobuf-c uses one type for both directions, but packing only reads.
    return (ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)data};
}

static ProtobufCBinaryData codec_put_text(const char *text)
{
    return codec_put(text, text ? strlen(text) : 0);
}

static ProtobufCBinaryData codec_write_data(const struct codec_field *field, const void *in)
{
    switch (field->rule) {
    case CODEC_IS_TEXT:
    case CODEC_IS_JOB_TEXT:
        return codec_put_text(*(const char *const *)in);
    case CODEC_IS_NAME:
    case CODEC_IS_JOB:
    case CODEC_IS_WORD:
        return codec_put_text(in);
    case CODEC_IS_BYTES:
        return codec_put(((const struct bytes *)in)->data, ((const struct bytes *)in)->size);
    default:
        assert(field->rule == CODEC_IS_ID);
        return codec_put(in, field->is_optional && sodium_is_zero(in, field->size) ? 0 : field->size);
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
        codec_check(codec, field->is_optional);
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
    uint8_t *items = codec_array(codec, &count, field->count_max, field->size);
    for (size_t i = 0; i < count; i++)
        codec_read_value(codec, field, wire->type, in + i * codec_wire_size(wire->type),
                         items + i * field->size);
    if (field->key_size)
        codec_check_keys(codec, field, items, count);
    memcpy(out + field->offset, &items, sizeof items);
    memcpy(out + field->count_offset, &count, sizeof count);
}

// Returns the descriptor of the field with a given number. It first tries the field that follows `after`,
// because codec tables usually list fields in order.
static const ProtobufCFieldDescriptor *codec_find(const ProtobufCMessageDescriptor *descriptor,
                                                  uint16_t number, const ProtobufCFieldDescriptor *after)
{
    const ProtobufCFieldDescriptor *wire = after ? after + 1 : descriptor->fields;
    if (wire == descriptor->fields + descriptor->n_fields || wire->id != number)
        wire = protobuf_c_message_descriptor_get_field(descriptor, number);
    assert(wire); // every row must name a field of the .proto file
    return wire;
}

// Decodes each field of a message into the struct, recursing into nested messages. The recursion is bounded
// because no message type contains itself.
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
    if (record->body_max && body.size > record->body_max)
        return CODEC_MALFORMED;
    ProtobufCAllocator allocator = {codec_allocate, codec_free_nothing, &scratch};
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

static void *codec_alloc(struct arena *scratch, size_t count, size_t size)
{
    // Lift the arena's size limit, because we are encoding our own data rather than a peer's.
    scratch->ceiling = SIZE_MAX;
    void *memory = arena_alloc(scratch, count, size);
    assert(memory);
    return memory;
}

static void codec_write_value(const struct codec_field *field, const ProtobufCFieldDescriptor *wire,
                              const void *in, struct arena *scratch, void *out)
{
    if (wire->type == PROTOBUF_C_TYPE_MESSAGE) {
        const void *part = codec_write(field->part, wire->descriptor, in, scratch);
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
                             const uint8_t *in, struct arena *scratch, uint8_t *message)
{
    size_t count, size = codec_wire_size(wire->type);
    const uint8_t *items;
    memcpy(&count, in + field->count_offset, sizeof count);
    memcpy(&items, in + field->offset, sizeof items);
    if (!count)
        return;
    uint8_t *out = codec_alloc(scratch, count, size);
    for (size_t i = 0; i < count; i++)
        codec_write_value(field, wire, items + i * field->size, scratch, out + i * size);
    memcpy(message + wire->quantifier_offset, &count, sizeof count);
    memcpy(message + wire->offset, &out, sizeof out);
}

void *codec_write(const struct codec_record *record, const ProtobufCMessageDescriptor *descriptor,
                  const void *in, struct arena *scratch)
{
    uint8_t *message = codec_alloc(scratch, 1, descriptor->sizeof_message);
    const uint8_t *from = in;
    const ProtobufCFieldDescriptor *wire = NULL;
    protobuf_c_message_init(descriptor, message);
    for (size_t i = 0; i < record->field_count; i++) {
        const struct codec_field *field = &record->fields[i];
        wire = codec_find(descriptor, field->number, wire);
        if (wire->label == PROTOBUF_C_LABEL_REPEATED)
            codec_write_list(field, wire, from, scratch, message);
        else
            codec_write_value(field, wire, from + field->offset, scratch, message + wire->offset);
    }
    if (record->write)
        record->write(in, scratch, message);
    return message;
}

struct codec_sink {
    ProtobufCBuffer base; // must be the first member
    struct buffer *out;
};

static void codec_append(ProtobufCBuffer *sink, size_t size, const uint8_t *data)
{
    buffer_add(((struct codec_sink *)sink)->out, data, size);
}

void codec_encode(const struct codec_record *record, const void *in, struct buffer *out)
{
    CLEANUP(arena_deinit) struct arena scratch = {0};
    struct codec_sink sink = {{codec_append}, out};
    protobuf_c_message_pack_to_buffer(codec_write(record, record->descriptor, in, &scratch), &sink.base);
}

static const struct codec_field LABEL[] = {
    CODEC_NAME(1, struct label, key),
    {CODEC_ROW(2, CODEC_IS_WORD, struct label, value), .upper = LIMIT_LABEL_VALUE_SIZE_MAX},
};
const struct codec_record codec_label = {CODEC_ROWS(LABEL, struct label)};
