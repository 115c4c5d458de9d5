#include "proto/codec_json.h"

#include <inttypes.h>
#include <sodium.h>
#include <string.h>

#include "proto/wire.h"

struct place { // of one field
    const struct codec_field *row;
    const ProtobufCFieldDescriptor *wire;
};

// From *at on.
static bool next_place(struct codec_json_shape shape, size_t *at, struct place *ret)
{
    while (*at < shape.record->field_count) {
        ret->row = &shape.record->fields[(*at)++];
        ret->wire = protobuf_c_message_descriptor_get_field(shape.descriptor, ret->row->number);
        if (!shape.only || name_is_listed(ret->wire->name, shape.only))
            return true;
    }
    return false;
}

static struct place get_place(struct codec_json_shape shape)
{
    struct place place;
    size_t at = 0;
    bool is_there = next_place(shape, &at, &place);
    assert(is_there);
    return place;
}

static struct codec_json_shape part_of(struct place place)
{
    return (struct codec_json_shape){place.row->part, place.wire->descriptor, NULL};
}

static bool is_list(struct place place)
{
    return place.wire->label == PROTOBUF_C_LABEL_REPEATED;
}

// ---- values ----

static void write_word(const ProtobufCEnumValue *value, struct buffer *out)
{
    assert(value); // rows bound their enumerations
    buffer_add_u8(out, '"');
    for (const char *at = strchr(value->name, '_') + 1; *at; at++)
        buffer_add_u8(out, (uint8_t)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at));
    buffer_add_u8(out, '"');
}

static void write_number(struct place place, const void *in, struct buffer *out)
{
    bool is_signed = codec_is_signed(place.wire->type);
    uint64_t value = wire_load(in, place.row->size, is_signed);
    if (place.wire->type == PROTOBUF_C_TYPE_BOOL)
        buffer_add_text(out, value ? "true" : "false");
    else if (place.wire->type == PROTOBUF_C_TYPE_ENUM)
        write_word(protobuf_c_enum_descriptor_get_value(place.wire->descriptor, (int)value), out);
    else if (is_signed)
        buffer_add_format(out, "%" PRId64, (int64_t)value);
    else
        buffer_add_format(out, "%" PRIu64, value);
}

static void write_id(const uint8_t *id, size_t size, struct buffer *out)
{
    char text[2 * HASH_SIZE + 1] = "";
    assert(size <= HASH_SIZE);
    if (!codec_is_zero(id, size))
        hex_encode(id, size, text);
    buffer_add_quoted(out, text);
}

static void write_base64(const struct bytes *bytes, struct buffer *out)
{
    size_t room = sodium_base64_ENCODED_LEN(bytes->size, sodium_base64_VARIANT_ORIGINAL);
    buffer_add_u8(out, '"');
    GROW(out->data, out->size + room, out->capacity);
    if (bytes->size)
        sodium_bin2base64((char *)out->data + out->size, room, bytes->data, bytes->size,
                          sodium_base64_VARIANT_ORIGINAL);
    out->size += room - 1;
    buffer_add_u8(out, '"');
}

static void write_value(struct place place, const void *in, struct buffer *out)
{
    const char *text = in;
    switch (place.row->rule) {
    case CODEC_IS_NUMBER:
    case CODEC_IS_COUNT:
        write_number(place, in, out);
        return;
    case CODEC_IS_TEXT:
    case CODEC_IS_JOB_TEXT:
        memcpy(&text, in, sizeof text);
        break;
    case CODEC_IS_NAME:
    case CODEC_IS_JOB:
    case CODEC_IS_WORD:
        break;
    case CODEC_IS_ID:
        write_id(in, place.row->size, out);
        return;
    case CODEC_IS_BYTES:
        write_base64(in, out);
        return;
    case CODEC_IS_PART:
        codec_json_write(part_of(place), in, out);
        return;
    }
    buffer_add_quoted(out, text ? text : "");
}

static void write_list(struct place place, const uint8_t *in, struct buffer *out)
{
    size_t count;
    const uint8_t *items;
    memcpy(&count, in + place.row->count_offset, sizeof count);
    memcpy(&items, in + place.row->offset, sizeof items);
    buffer_add_u8(out, '[');
    for (size_t i = 0; i < count; i++) {
        buffer_add_text(out, i ? "," : "");
        write_value(place, items + i * place.row->size, out);
    }
    buffer_add_u8(out, ']');
}

static void write_name(struct place place, bool is_first, struct buffer *out)
{
    buffer_add_text(out, is_first ? "\"" : ",\"");
    buffer_add_text(out, place.wire->name);
    buffer_add_text(out, "\":");
}

void codec_json_write(struct codec_json_shape shape, const void *in, struct buffer *out)
{
    struct place place;
    buffer_add_u8(out, '{');
    for (size_t at = 0, count = 0; next_place(shape, &at, &place); count++) {
        write_name(place, count == 0, out);
        if (is_list(place))
            write_list(place, in, out);
        else
            write_value(place, (const uint8_t *)in + place.row->offset, out);
    }
    buffer_add_u8(out, '}');
}

// ---- schemas ----

#define NAME_PATTERN "[A-Za-z0-9][A-Za-z0-9._-]{0,%d}"

static void describe_words(const ProtobufCEnumDescriptor *words, struct buffer *out)
{
    buffer_add_text(out, "{\"type\":\"string\",\"enum\":[");
    for (unsigned i = 0; i < words->n_values; i++) {
        buffer_add_text(out, i ? "," : "");
        write_word(&words->values[i], out);
    }
    buffer_add_text(out, "]}");
}

struct bounds {
    int64_t least, most; // what lies above the latter no URL may say
};

static struct bounds bounds_of(struct place place)
{
    if (place.row->least || place.row->most)
        return (struct bounds){(int64_t)place.row->least, (int64_t)place.row->most};
    if (place.wire->type == PROTOBUF_C_TYPE_UINT32)
        return (struct bounds){0, UINT32_MAX};
    return (struct bounds){codec_is_signed(place.wire->type) ? -INT64_MAX : 0, INT64_MAX};
}

static void describe_integer(struct place place, struct buffer *out)
{
    const struct bounds bounds = bounds_of(place);
    buffer_add_text(out, "{\"type\":\"integer\"");
    if (bounds.least != -INT64_MAX)
        buffer_add_format(out, ",\"minimum\":%" PRId64, bounds.least);
    if (bounds.most != INT64_MAX)
        buffer_add_format(out, ",\"maximum\":%" PRId64, bounds.most);
    buffer_add_u8(out, '}');
}

static void describe_value(struct place place, struct buffer *out)
{
    if (place.row->rule == CODEC_IS_PART)
        codec_json_schema(part_of(place), out);
    else if (place.wire->type == PROTOBUF_C_TYPE_BOOL)
        buffer_add_text(out, "{\"type\":\"boolean\"}");
    else if (place.wire->type == PROTOBUF_C_TYPE_ENUM)
        describe_words(place.wire->descriptor, out);
    else if (place.wire->type != PROTOBUF_C_TYPE_BYTES)
        describe_integer(place, out);
    else if (place.row->rule == CODEC_IS_ID)
        buffer_add_format(out, "{\"type\":\"string\",\"pattern\":\"^([0-9a-f]{%d})?$\"}",
                          2 * place.row->size);
    else if (place.row->rule == CODEC_IS_BYTES)
        buffer_add_text(out, "{\"type\":\"string\",\"contentEncoding\":\"base64\"}");
    else
        buffer_add_text(out, "{\"type\":\"string\"}");
}

static void describe_field(struct place place, struct buffer *out)
{
    if (is_list(place))
        buffer_add_format(out,
                          "{\"type\":\"array\",\"maxItems\":%" PRIu32 ",\"items\":", place.row->count_most);
    describe_value(place, out);
    buffer_add_text(out, is_list(place) ? "}" : "");
}

void codec_json_field_schema(struct codec_json_shape shape, struct buffer *out)
{
    const struct place place = get_place(shape);
    if (place.row->rule == CODEC_IS_JOB_TEXT) // as whole_job takes it
        buffer_add_format(out, "{\"type\":\"string\",\"pattern\":\"^(" NAME_PATTERN "/)?" NAME_PATTERN "$\"}",
                          LIMIT_NAME_SIZE_MAX - 1, LIMIT_NAME_SIZE_MAX - 1);
    else
        describe_field(place, out);
}

void codec_json_schema(struct codec_json_shape shape, struct buffer *out)
{
    struct place place;
    buffer_add_text(out, "{\"type\":\"object\",\"properties\":{");
    for (size_t at = 0, count = 0; next_place(shape, &at, &place); count++) {
        write_name(place, count == 0, out);
        describe_field(place, out);
    }
    buffer_add_text(out, "}}");
}

// ---- from letters ----

static bool read_integer(const char *text, int64_t *ret)
{
    int64_t value = 0;
    const char *digits = text + (text[0] == '-');
    size_t count = strspn(digits, "0123456789");
    if (!count || count > 18 || digits[count])
        return false;
    for (size_t i = 0; i < count; i++)
        value = 10 * value + (digits[i] - '0');
    *ret = digits == text ? value : -value;
    return true;
}

static bool set_number(struct place place, const char *text, void *out)
{
    const struct bounds bounds = bounds_of(place);
    int64_t value = strcmp(text, "true") == 0;
    bool holds = place.wire->type == PROTOBUF_C_TYPE_BOOL
                     ? value || strcmp(text, "false") == 0
                     : read_integer(text, &value) && value >= bounds.least && value <= bounds.most;
    if (holds)
        wire_store((uint64_t)value, out, place.row->size);
    return holds;
}

// NULL: it is no job's name.
static const char *whole_job(const char *text, struct arena *arena)
{
    char namespace_name[NAME_ROOM], name[NAME_ROOM], job[NAME_JOB_ROOM];
    if (!name_split_job(text, namespace_name, name))
        return NULL;
    name_join_job(namespace_name, name, job);
    return arena_text(arena, bytes_of_text(job));
}

static bool add_text(const struct codec_field *row, const char *text, struct arena *arena, uint8_t *out)
{
    size_t count;
    const char **items;
    memcpy(&count, out + row->count_offset, sizeof count);
    memcpy(&items, out + row->offset, sizeof items);
    items = count ? items : arena_take(arena, row->count_most, sizeof *items);
    if (!items || count == row->count_most)
        return false;
    items[count++] = text;
    memcpy(out + row->count_offset, &count, sizeof count);
    memcpy(out + row->offset, &items, sizeof items);
    return true;
}

bool codec_json_set(struct codec_json_shape shape, struct bytes value, struct arena *arena, void *out)
{
    const struct place place = get_place(shape);
    const struct codec_field *row = place.row;
    bool is_number = row->rule == CODEC_IS_NUMBER;
    const char *text =
        name_is_text(value, is_number ? NAME_ROOM : row->most) ? arena_text(arena, value) : NULL;
    assert(is_number || row->rule == CODEC_IS_TEXT || row->rule == CODEC_IS_JOB_TEXT);
    if (text && row->rule == CODEC_IS_JOB_TEXT)
        text = whole_job(text, arena);
    if (!text)
        return false;
    if (is_number)
        return set_number(place, text, (uint8_t *)out + row->offset);
    if (is_list(place))
        return add_text(row, text, arena, out);
    memcpy((uint8_t *)out + row->offset, &text, sizeof text);
    return true;
}
