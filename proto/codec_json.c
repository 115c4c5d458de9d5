#include "proto/codec_json.h"

#include <inttypes.h>
#include <string.h>

#include "proto/wire.h"

struct place { // one field: its table row and its protobuf descriptor
    const struct codec_field *row;
    const ProtobufCFieldDescriptor *wire;
};

static struct place get_place(const struct codec_record *record, const char *name)
{
    struct place place = {record->fields,
                          protobuf_c_message_descriptor_get_field_by_name(record->descriptor, name)};
    assert(place.wire);
    while (place.row->number != place.wire->id)
        place.row++;
    return place;
}

static bool is_list(struct place place)
{
    return place.wire->label == PROTOBUF_C_LABEL_REPEATED;
}

// ---- schemas ----

#define NAME_PATTERN "[A-Za-z0-9][A-Za-z0-9._-]{0,%d}"

struct bounds {
    int64_t least, most; // inclusive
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
    if (place.wire->type == PROTOBUF_C_TYPE_BOOL)
        buffer_add_text(out, "{\"type\":\"boolean\"}");
    else if (place.wire->type != PROTOBUF_C_TYPE_BYTES)
        describe_integer(place, out);
    else if (place.row->rule == CODEC_IS_JOB_TEXT)
        buffer_add_format(out, "{\"type\":\"string\",\"pattern\":\"^(" NAME_PATTERN "/)?" NAME_PATTERN "$\"}",
                          LIMIT_NAME_SIZE_MAX - 1, LIMIT_NAME_SIZE_MAX - 1);
    else if (place.row->rule == CODEC_IS_BYTES)
        buffer_add_text(out, "{\"type\":\"string\",\"contentEncoding\":\"base64\"}");
    else
        buffer_add_text(out, "{\"type\":\"string\"}");
}

void codec_json_schema(const struct codec_record *record, const char *name, struct buffer *out)
{
    const struct place place = get_place(record, name);
    if (is_list(place))
        buffer_add_format(out,
                          "{\"type\":\"array\",\"maxItems\":%" PRIu32 ",\"items\":", place.row->count_most);
    describe_value(place, out);
    buffer_add_text(out, is_list(place) ? "}" : "");
}

// ---- parsing ----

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

// Returns "namespace/name", or NULL if the text is not a valid job name.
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

bool codec_json_set(const struct codec_record *record, const char *name, struct bytes value,
                    struct arena *arena, void *out)
{
    const struct place place = get_place(record, name);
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
