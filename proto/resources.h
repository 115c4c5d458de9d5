// resources.h - what a node has, and what a run demands of it: slots, cpu, memory, and things with a name.
//
// A node tells its capacity in its alive record; a job's demand is part of its definition. What a list does
// not name is none, but for slots: a run takes one, and a node that names none has as many as may ever run.
#ifndef PROTO_RESOURCES_H
#define PROTO_RESOURCES_H

#include "proto/base.h"

#define RESOURCES_SLOTS  "slots"
#define RESOURCES_CPU    "cpu"    // in thousandths of a core
#define RESOURCES_MEMORY "memory" // in bytes

#define RESOURCES_MEMORY_BYTES_MAX (UINT64_C(1) << 46)

enum {
    RESOURCES_COUNT_MAX = 10, // an alive record fits into a datagram
    RESOURCES_NAME_ROOM = 16,
    RESOURCES_AMOUNT_MAX = 10000000, // of all but memory
    RESOURCES_TEXT_ROOM = 48,
};

struct resources_item {
    char name[RESOURCES_NAME_ROOM]; // first: no two of a list have the same
    uint64_t amount;                // 1 and more
};

struct resources {
    const struct resources_item *items;
    size_t count;
};

// Of a message with a name in field 1 and an amount in field 2, whatever the .proto file (proto/codec.h).
extern const struct codec_record resources_record;
#define RESOURCES_ROW(field, type, member)                                                                   \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_PART, type, member.items, member.count, RESOURCES_COUNT_MAX),         \
            .size = sizeof(struct resources_item), .key_size = RESOURCES_NAME_ROOM,                          \
            .part = &resources_record                                                                        \
    }

uint64_t resources_amount(const struct resources *resources, const char *name);  // 0: not named
uint64_t resources_capacity(const struct resources *capacity, const char *name); // and slots by default
// The first of the demand of which the capacity has too little; NULL: it fits.
const struct resources_item *resources_find_lack(const struct resources *capacity,
                                                 const struct resources *demand);

// "gpu" and "2", "cpu" and "0.5", "memory" and "64M". NULL, or what belongs there.
const char *resources_parse(const char *name, const char *amount, struct resources_item *ret_item);
const char *resources_parse_pair(const char *text, struct resources_item *ret_item); // "gpu=2"
// The amount as it is read. `is_short`: memory may be rounded, as people want it in a table.
void resources_print(const struct resources_item *item, bool is_short, char out[RESOURCES_TEXT_ROOM]);

// Parses a size such as "4096", "64k" or "1.5G" (up to three decimals). K, M, G and T, in either case, are
// powers of `base`. Returns bytes, rounded down; 0 if the text is invalid or the size exceeds `max_bytes`
// (below 2^54).
uint64_t resources_parse_size(const char *text, uint64_t base, uint64_t max_bytes);

#endif
