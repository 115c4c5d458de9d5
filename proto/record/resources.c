#include "proto/record/resources.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/name_validation.h"
#include "proto/codec/protobuf_codec.h"

static const char UNITS[] = "KMGT"; // size suffixes, in ascending order

static bool is_memory(const struct resources_item *item)
{
    return strcmp(item->name, RESOURCES_MEMORY) == 0;
}

static uint64_t max_amount(const struct resources_item *item)
{
    if (strcmp(item->name, RESOURCES_SLOTS) == 0)
        return LIMIT_RUNNING_COUNT_MAX;
    return is_memory(item) ? RESOURCES_MEMORY_BYTES_MAX : RESOURCES_AMOUNT_MAX;
}

static void check_item(struct codec *codec, void *out)
{
    const struct resources_item *item = out;
    codec_check(codec, name_is_valid(bytes_of_text(item->name)) && item->amount <= max_amount(item));
}

static const struct codec_field FIELDS[] = {
    CODEC_WORD(1, struct resources_item, name),
    CODEC_NUMBER(2, struct resources_item, amount, 1, RESOURCES_MEMORY_BYTES_MAX),
};
const struct codec_record resources_record = {CODEC_ROWS(FIELDS, struct resources_item), .read = check_item};

uint64_t resources_amount(const struct resources *resources, const char *name)
{
    for (size_t i = 0; i < resources->count; i++)
        if (strcmp(resources->items[i].name, name) == 0)
            return resources->items[i].amount;
    return 0;
}

uint64_t resources_capacity(const struct resources *capacity, const char *name)
{
    uint64_t amount = resources_amount(capacity, name);
    return !amount && strcmp(name, RESOURCES_SLOTS) == 0 ? LIMIT_RUNNING_COUNT_MAX : amount;
}

const struct resources_item *resources_find_shortage(const struct resources *capacity,
                                                     const struct resources *demand)
{
    for (size_t i = 0; i < demand->count; i++)
        if (demand->items[i].amount > resources_capacity(capacity, demand->items[i].name))
            return &demand->items[i];
    return NULL;
}

// Parses a number with up to three decimals into thousandths. Returns the text after it, or NULL if it is
// invalid.
static const char *read_milli(const char *text, uint64_t *ret_milli)
{
    size_t digits = strspn(text, "0123456789");
    size_t decimals = text[digits] == '.' ? strspn(text + digits + 1, "0123456789") : 0;
    uint64_t milli = 0;
    if (!digits || digits > 15 || decimals > 3)
        return NULL;
    for (size_t i = 0; i < digits; i++)
        milli = 10 * milli + (uint64_t)(text[i] - '0');
    for (size_t i = 0; i < 3; i++)
        milli = 10 * milli + (i < decimals ? (uint64_t)(text[digits + 1 + i] - '0') : 0);
    *ret_milli = milli;
    return text + digits + (decimals ? decimals + 1 : 0);
}

uint64_t resources_parse_size(const char *text, uint64_t base, uint64_t max_bytes)
{
    uint64_t milli, factor = 1;
    const char *rest = read_milli(text, &milli);
    if (!rest || (rest[0] && (rest[1] || !strchr("KMGTkmgt", rest[0]))) || (!rest[0] && milli % 1000))
        return 0;
    // & ~0x20 converts to upper case
    for (const char *unit = UNITS; rest[0] && unit <= strchr(UNITS, rest[0] & ~0x20); unit++)
        factor *= base;
    return milli <= max_bytes * 1000 / factor ? milli * factor / 1000 : 0;
}

// Parses the amount of a resource. Returns 0 if the text is invalid.
static uint64_t read_amount(const struct resources_item *item, const char *text)
{
    uint64_t milli;
    if (is_memory(item))
        return resources_parse_size(text, 1024, RESOURCES_MEMORY_BYTES_MAX);
    const char *rest = read_milli(text, &milli);
    if (!rest || rest[0])
        return 0;
    return strcmp(item->name, RESOURCES_CPU) == 0 ? milli : milli % 1000 ? 0 : milli / 1000;
}

const char *resources_parse(const char *name, const char *amount, struct resources_item *ret_item)
{
    struct resources_item item = {0};
    if (strlen(name) >= sizeof item.name || !name_is_valid(bytes_of_text(name)))
        return "a resource name must be slots, cpu, memory, or up to 15 letters and digits, like gpu";
    memcpy(item.name, name, strlen(name));
    item.amount = read_amount(&item, amount);
    if (item.amount && item.amount <= max_amount(&item)) {
        *ret_item = item;
        return NULL;
    }
    static_assert(LIMIT_RUNNING_COUNT_MAX == 1024 && RESOURCES_AMOUNT_MAX == 10000000,
                  "update the messages below");
    if (strcmp(name, RESOURCES_SLOTS) == 0)
        return "slots must be a whole number from 1 to 1024";
    if (strcmp(name, RESOURCES_CPU) == 0)
        return "cpu must be a number of cores from 0.001 to 10000, like 0.5";
    return is_memory(&item) ? "memory must be a size from 1 to 64T, like 64M or 1.5G"
                            : "the amount must be a whole number from 1 to 10000000";
}

const char *resources_parse_pair(const char *text, struct resources_item *ret_item)
{
    const char *equals = strchr(text, '=');
    char name[2 * RESOURCES_NAME_SIZE] = "";
    if (!equals)
        return "expected a name and an amount, like gpu=1";
    memcpy(name, text, MIN_OF((size_t)(equals - text), sizeof name - 1));
    return resources_parse(name, equals + 1, ret_item);
}

static void print_memory(uint64_t bytes, bool is_short, char out[RESOURCES_TEXT_SIZE])
{
    int power = 0;
    while (UNITS[power] && bytes >> 10 * (power + 1) &&
           (is_short || bytes % (UINT64_C(1) << 10 * (power + 1)) == 0))
        power++;
    uint64_t tenths = 10 * bytes >> 10 * power;
    int size = snprintf(out, RESOURCES_TEXT_SIZE, "%llu", (unsigned long long)(tenths / 10));
    if (tenths % 10 && tenths < 100)
        size += snprintf(out + size, RESOURCES_TEXT_SIZE - (size_t)size, ".%u", (unsigned)(tenths % 10));
    if (power)
        snprintf(out + size, RESOURCES_TEXT_SIZE - (size_t)size, "%c", UNITS[power - 1]);
}

void resources_print(const struct resources_item *item, bool is_short, char out[RESOURCES_TEXT_SIZE])
{
    if (is_memory(item))
        print_memory(item->amount, is_short, out);
    else if (strcmp(item->name, RESOURCES_CPU) == 0)
        snprintf(out, RESOURCES_TEXT_SIZE, "%.9g", (double)item->amount / 1000);
    else
        snprintf(out, RESOURCES_TEXT_SIZE, "%llu", (unsigned long long)item->amount);
}
