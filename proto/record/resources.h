// resources.h - a node's capacity and a run's demand: slots, cpu, memory and user-named resources.
//
// A node announces its capacity in its alive record; a job's demand is part of its definition. An unlisted
// resource counts as 0, except for slots: a run takes one by default, and a node has LIMIT_RUNNING_COUNT_MAX.
#ifndef PROTO_RECORD_RESOURCES_H
#define PROTO_RECORD_RESOURCES_H

#include "proto/base/base.h"

#define RESOURCES_SLOTS  "slots"
#define RESOURCES_CPU    "cpu"    // name of the CPU resource, whose amounts are in thousandths of a core
#define RESOURCES_MEMORY "memory" // in bytes

#define RESOURCES_MEMORY_BYTES_MAX (UINT64_C(1) << 46)

enum {
    // Maximum number of resources in a list; small, so that the record in which a node announces them fits in
    // one datagram
    RESOURCES_COUNT_MAX = 10,
    RESOURCES_NAME_SIZE = 16,
    RESOURCES_AMOUNT_MAX = 10000000, // largest amount of any resource except memory and slots
    RESOURCES_TEXT_SIZE = 48,
};

struct resources_item {
    // Must be the first member, because the decoder compares the leading bytes of items to reject duplicates
    char name[RESOURCES_NAME_SIZE];
    uint64_t amount; // at least 1
};

struct resources {
    const struct resources_item *items;
    size_t count;
};

// Codec table for any message with a name in field 1 and an amount in field 2 (proto/codec/protobuf_codec.h).
extern const struct codec_record resources_record;
#define RESOURCES_ROW(field, type, member)                                                                   \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_PART, type, member.items, member.count, RESOURCES_COUNT_MAX),         \
            .size = sizeof(struct resources_item), .key_size = RESOURCES_NAME_SIZE,                          \
            .part = &resources_record                                                                        \
    }

uint64_t resources_amount(const struct resources *resources, const char *name); // returns 0 if not listed
// Returns a node's amount of the resource `name`, like resources_amount(). If the node does not list `slots`,
// their amount is LIMIT_RUNNING_COUNT_MAX.
uint64_t resources_capacity(const struct resources *capacity, const char *name);
// Returns the first item of `demand` that exceeds the capacity, or NULL if everything fits.
const struct resources_item *resources_find_shortage(const struct resources *capacity,
                                                     const struct resources *demand);

// Parses a resource name and amount, such as "cpu" and "0.5" or "memory" and "64M". Returns NULL on success,
// or a message that says what was expected.
const char *resources_parse(const char *name, const char *amount, struct resources_item *ret_item);
// Like resources_parse(), for a NAME=AMOUNT pair such as "gpu=2".
const char *resources_parse_pair(const char *text, struct resources_item *ret_item);
// Prints an amount in the syntax that resources_parse accepts. With `is_short`, memory may be rounded for
// display.
void resources_print(const struct resources_item *item, bool is_short, char out[RESOURCES_TEXT_SIZE]);

// Parses a size such as "4096", "64k" or "1.5G" (up to three decimals). K, M, G and T, in either case, are
// powers of `base`. Returns bytes, rounded down; 0 if the text is invalid or the size exceeds `max_bytes`
// (below 2^54).
uint64_t resources_parse_size(const char *text, uint64_t base, uint64_t max_bytes);

#endif
