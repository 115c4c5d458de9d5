#include "proto/record/conditions_format.h"

#include <stdio.h>
#include <string.h>

#include "proto/codec/protobuf_codec.h"

const char *const conditions_keys[] = {
    "mains", "battery",   "load_below", "temperature_below", "memory_pressure_below", "io_pressure_below",
    "link",  "unmetered", "command"};

static const struct {
    uint32_t max;     // largest valid limit, or 0 if the kind has no limit
    const char *unit; // optional suffix of the number
    const char *expected;
} KINDS[] = {
    [CONDITIONS_MAINS] = {0, "", "must be yes; leave it out if not required"},
    [CONDITIONS_BATTERY] = {100, "%", "must be a percentage above 0 and at most 100"},
    [CONDITIONS_LOAD] = {100000, "", "must be a load average above 0, like 2 or 0.75"},
    [CONDITIONS_TEMPERATURE] = {200, "C", "must be a temperature in Celsius, above 0 and at most 200"},
    [CONDITIONS_MEMORY_PRESSURE] = {100, "%", "must be a percentage above 0 and at most 100"},
    [CONDITIONS_IO_PRESSURE] = {100, "%", "must be a percentage above 0 and at most 100"},
    [CONDITIONS_LINK] = {0, "", "must be an interface name, like eth0, or any"},
    [CONDITIONS_UNMETERED] = {0, "", "must be yes; leave it out if not required"},
    [CONDITIONS_COMMAND] = {0, "", "must be a shell command of 1 to 1024 bytes"},
};

// Returns true for a valid network interface name. The check is strict because the name becomes part of a
// path under /sys.
bool conditions_is_link(const char *name)
{
    size_t size = strlen(name);
    for (size_t i = 0; i < size; i++)
        if (name[i] <= ' ' || name[i] > '~' || name[i] == '/' || name[i] == ':')
            return false;
    return size > 0 && size < CONDITIONS_LINK_SIZE && name[0] != '.';
}

static bool is_valid(const struct conditions_item *item)
{
    uint32_t max = KINDS[item->kind].max;
    if (item->limit_centi > max * 100 || (max && !item->limit_centi))
        return false;
    if (item->kind == CONDITIONS_LINK)
        return item->text && conditions_is_link(item->text);
    if (item->kind == CONDITIONS_COMMAND)
        return item->text && item->text[0] && strlen(item->text) <= LIMIT_TEXT_SIZE_MAX;
    return !item->text;
}

static void check_item(struct codec *codec, void *out)
{
    codec_check(codec, is_valid(out));
}

static const struct codec_field FIELDS[] = {
    CODEC_NUMBER(1, struct conditions_item, kind, CONDITIONS_MAINS, CONDITIONS_COMMAND),
    CODEC_ANY(2, struct conditions_item, limit_centi),
    CODEC_TEXT_OR_NULL(3, struct conditions_item, text, LIMIT_TEXT_SIZE_MAX),
};
const struct codec_record conditions_record = {CODEC_ROWS(FIELDS, struct conditions_item),
                                               .read = check_item};

const char *conditions_command(const struct conditions *conditions)
{
    for (size_t i = 0; i < conditions->count; i++)
        if (conditions->items[i].kind == CONDITIONS_COMMAND)
            return conditions->items[i].text;
    return NULL;
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

const char *conditions_parse_centi(const char *text, int64_t *ret_centi)
{
    size_t digits = strspn(text, "0123456789");
    int64_t centi = 0;
    if (digits == 0 || digits > 7)
        return NULL;
    for (; is_digit(*text); text++)
        centi = centi * 10 + (*text - '0') * 100;
    if (text[0] == '.' && is_digit(text[1])) {
        text++;
        for (int worth = 10; worth && is_digit(*text); worth /= 10)
            centi += (*text++ - '0') * worth;
    }
    *ret_centi = centi;
    return text;
}

void conditions_print_centi(int64_t centi, char out[CONDITIONS_NUMBER_SIZE])
{
    long long size = centi < 0 ? -centi : centi;
    int end =
        snprintf(out, CONDITIONS_NUMBER_SIZE, "%s%lld.%02lld", centi < 0 ? "-" : "", size / 100, size % 100);
    out[end - (size % 100 == 0 ? 3 : size % 10 == 0)] = '\0';
}

const char *conditions_parse(enum conditions_kind kind, const char *value, struct conditions_item *ret_item)
{
    struct conditions_item item = {.kind = kind};
    bool is_read = true;
    if (KINDS[kind].max) {
        int64_t centi = 0;
        const char *rest = conditions_parse_centi(value, &centi);
        is_read = rest && (!*rest || strcmp(rest + (rest[0] == ' ' && rest[1]), KINDS[kind].unit) == 0);
        item.limit_centi = (uint32_t)centi;
    } else if (kind == CONDITIONS_LINK || kind == CONDITIONS_COMMAND) {
        item.text = value;
    } else {
        is_read = strcmp(value, "yes") == 0 || strcmp(value, "true") == 0;
    }
    if (!is_read || !is_valid(&item))
        return KINDS[kind].expected;
    *ret_item = item;
    return NULL;
}

const char *conditions_print(const struct conditions_item *item, char buffer[CONDITIONS_NUMBER_SIZE])
{
    if (!item->limit_centi)
        return item->text ? item->text : "yes";
    conditions_print_centi(item->limit_centi, buffer);
    return buffer;
}
