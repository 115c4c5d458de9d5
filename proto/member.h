// member.h - what a node signs about itself and whom it suspects (kinds 30, 31, 32).
//
// Decoded like everything in proto/authority.h; each decoder returns 0 or MEMBER_MALFORMED.
#ifndef PROTO_MEMBER_H
#define PROTO_MEMBER_H

#include "proto/address.h"
#include "proto/authority.h"
#include "proto/resources.h"

enum {
    MEMBER_MALFORMED = 1,
};

enum {
    MEMBER_ZONE_DATA_ROOM = 16,
    MEMBER_UNKNOWN_ZONE_COUNT_MAX = 16,
};

enum member_storage { MEMBER_STORAGE_OK, MEMBER_STORAGE_FULL, MEMBER_STORAGE_FAILED };
enum member_confined { MEMBER_CONFINED_NO, MEMBER_CONFINED_PARTLY, MEMBER_CONFINED_FULL };

// Which of the time zones that jobs go by the machine has no usable data of. Where it has none at all, no
// zone has to be named, and one that a job brings tomorrow is covered. Of more zones than fit the others are
// not told; that takes as many names that do not exist.
struct member_zones {
    bool knows_none;
    uint32_t unknown[MEMBER_UNKNOWN_ZONE_COUNT_MAX]; // member_zone_tag of each, 0 behind the last
};

struct member_alive {
    uint64_t generation;  // rises with every boot, persisted; see member_next_generation
    uint8_t instance[16]; // drawn at each start: another one with our key lives on a copy of our disk
    uint64_t incarnation;
    const struct address *addresses;
    size_t address_count;       // 1..LIMIT_ADDRESS_COUNT_MAX, each unicast with a port
    uint32_t probe_interval_ms; // LIMIT_PROBE_INTERVAL_MS_MIN..MAX
    uint32_t slots;             // processes that its runner can hold; <= LIMIT_RUNNING_COUNT_MAX
    struct resources capacity;
    bool takes_work;
    bool clock_trusted;
    bool clock_kept;         // right, by a time source
    uint32_t clock_error_ms; // how wrong it may be; 0: nobody can tell
    uint64_t authority_number;
    struct hash authority_head;
    enum member_confined confined;
    enum member_storage storage;
    char version[NAME_ROOM];
    char zone_data[MEMBER_ZONE_DATA_ROOM]; // version of the time zone data, as "2026a"; "": not known
    struct member_zones zones;
    uint64_t speaking_ms; // how long this process has spoken as the node
    struct address copy;  // where a copy of the node stands aside; ip_size 0: there is none
};

struct member_leave {
    uint64_t generation;
    uint64_t incarnation;
};

struct member_suspicion {
    struct node_id target;
    uint64_t generation;
    uint64_t incarnation;
    uint32_t reason;
};

uint32_t member_zone_tag(const char *name); // never 0
bool member_knows_zone(const struct member_zones *zones, uint32_t tag);

// Above `last`. The count of boots, and below it bits drawn at each start, so that two that count on from
// copies of one disk do not name their runs alike.
#define MEMBER_GENERATION_CHANCE_BITS 24
#define MEMBER_GENERATION_META        "store.generation" // where it is kept
static inline uint64_t member_next_generation(uint64_t last, uint32_t chance)
{
    uint64_t count = (last >> MEMBER_GENERATION_CHANCE_BITS) + 1;
    return count << MEMBER_GENERATION_CHANCE_BITS | (chance & ((1u << MEMBER_GENERATION_CHANCE_BITS) - 1));
}

int member_alive_decode(struct bytes body, struct arena *arena, struct member_alive *ret) WARN_UNUSED;
void member_alive_encode(const struct member_alive *alive, struct buffer *out);
int member_leave_decode(struct bytes body, struct arena *arena, struct member_leave *ret) WARN_UNUSED;
void member_leave_encode(const struct member_leave *leave, struct buffer *out);
int member_suspicion_decode(struct bytes body, struct arena *arena, struct member_suspicion *ret) WARN_UNUSED;
void member_suspicion_encode(const struct member_suspicion *suspicion, struct buffer *out);

#endif
