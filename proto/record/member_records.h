// member_records.h - the membership records that a node signs: alive, leave and suspicion (kinds 0x30, 0x31,
// 0x32).
//
// Decoding follows the conventions of proto/record/authority_records.h. Each decoder returns 0 or
// MEMBER_MALFORMED.
#ifndef PROTO_RECORD_MEMBER_RECORDS_H
#define PROTO_RECORD_MEMBER_RECORDS_H

#include "proto/base/address.h"
#include "proto/record/authority_records.h"
#include "proto/record/features.h"
#include "proto/record/profile.h"
#include "proto/record/resources.h"

enum {
    MEMBER_MALFORMED = 1,
};

enum {
    MEMBER_ZONE_DATA_SIZE = 16,
    MEMBER_UNKNOWN_ZONE_COUNT_MAX = 16,
    MEMBER_ZONE_RULES_COUNT_MAX = 24,
};

enum member_storage { MEMBER_STORAGE_OK, MEMBER_STORAGE_FULL, MEMBER_STORAGE_FAILED };
// Why a node that answers probes cannot do its work (node/core/fleet/membership/stall.h)
enum member_stall {
    MEMBER_STALL_NONE,
    MEMBER_STALL_RECOVERING, // the symptom has gone, but only recently
    MEMBER_STALL_STARVED,
    MEMBER_STALL_RUNNER,
    MEMBER_STALL_DISK,
    MEMBER_STALL_NO_LINKS,
};
// What a node says about itself as a voter (node/core/jobs/voting/voter.h)
enum member_voter_state {
    MEMBER_VOTER_NONE, // not on the newest voter list that the node knows
    MEMBER_VOTER_READY,
    MEMBER_VOTER_RECOVERING, // votes only on runs dated after its start, until it has copied the others'
                             // votes
    MEMBER_VOTER_AWAITS_SEALS,
    MEMBER_VOTER_CLOCK_UNTRUSTED,
    MEMBER_VOTER_CANNOT_STORE,
};

struct member_voter {
    enum member_voter_state state;
    uint32_t awaited; // while recovering: bit i is set if voter i of the list has failed to send its votes
};

enum member_confined { MEMBER_CONFINED_NO, MEMBER_CONFINED_PARTLY, MEMBER_CONFINED_FULL };

// Lists the time zones that jobs use but for which a node has no usable data; any that do not fit in the
// array are omitted. `knows_none` is set if the node has no zone data at all.
struct member_zones {
    bool knows_none;
    // member_zone_tag of each unknown zone, followed by zeroes
    uint32_t unknown[MEMBER_UNKNOWN_ZONE_COUNT_MAX];
    // The node's rules for the zones that jobs use (member_zone_rules), followed by zeroes
    uint64_t rules[MEMBER_ZONE_RULES_COUNT_MAX];
};

struct member_alive {
    // Stored counter that increases each time the agent starts; see member_next_generation
    uint64_t generation;
    // Chosen at random each time the agent starts. A record that has this node's signature but another value
    // reveals a second machine with the same key.
    uint8_t instance[16];
    uint64_t incarnation;
    const struct address *addresses;
    size_t address_count; // 1..LIMIT_ADDRESS_COUNT_MAX, each unicast with a port
    enum profile profile;
    uint32_t slots; // maximum concurrent runs, at most LIMIT_RUNNING_COUNT_MAX
    struct resources capacity;
    bool accepts_work;
    // This process has replaced that of the previous generation while the node kept its runs and its database
    bool is_resumed;
    struct node_id home;   // of an attached worker: the peer that it pings, or zero
    bool is_outbound_only; // other nodes cannot dial this node
    bool clock_trusted;
    bool clock_synced;       // the clock is synchronized to a time source
    uint32_t clock_error_ms; // estimated maximum clock error, or 0 if unknown
    uint64_t authority_number;
    struct hash authority_head;
    enum member_confined confined;
    enum member_storage storage;
    enum member_stall stall;
    struct member_voter voter;
    char version[NAME_SIZE];
    struct features features;
    char zone_data[MEMBER_ZONE_DATA_SIZE]; // version of the time zone data, such as "2026a", or "" if unknown
    struct member_zones zones;
    // How long this process has been acting as the node; if two machines share the node's key, the one with
    // the larger value continues
    uint64_t active_ms;
    // Address of a second machine that has this node's key and runs no jobs; ip_size is 0 if none
    struct address clone;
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

uint32_t member_zone_tag(const char *name); // hash of a zone name; never 0
bool member_knows_zone(const struct member_zones *zones, uint32_t tag);
// Packs a node's rules for one zone into a nonzero number: 24 bits of the zone's tag, 22 bits of a hash of
// its coming offset changes, and its current UTC offset. Equal rules give equal numbers.
uint64_t member_zone_rules(uint32_t tag, uint32_t changes_hash, int32_t utc_offset_s);
int32_t member_zone_offset_s(uint64_t rules);
// Returns the rules that a node announces for the zone, or 0 if it announces none.
uint64_t member_find_zone_rules(const struct member_zones *zones, uint32_t tag);

// A generation identifies one start of a node's agent. It is a count of starts followed by this many random
// bits, so that machines cloned from one disk do not produce the same run ids. member_next_generation returns
// a generation above `last`.
#define MEMBER_GENERATION_RANDOM_BITS 24
#define MEMBER_GENERATION_META        "store.generation" // database key of the stored generation
static inline uint64_t member_next_generation(uint64_t last, uint32_t random_bits)
{
    uint64_t count = (last >> MEMBER_GENERATION_RANDOM_BITS) + 1;
    return count << MEMBER_GENERATION_RANDOM_BITS |
           (random_bits & ((1u << MEMBER_GENERATION_RANDOM_BITS) - 1));
}

int member_alive_decode(struct bytes body, struct arena *arena, struct member_alive *ret) WARN_UNUSED;
void member_alive_encode(const struct member_alive *alive, struct buffer *out);
// Drops zone rules from the end until the encoded record fits in an envelope. They are the only part that is
// optional, and a node with very many addresses and resources has no room for all of them.
void member_alive_fit(struct member_alive *alive);
int member_leave_decode(struct bytes body, struct arena *arena, struct member_leave *ret) WARN_UNUSED;
void member_leave_encode(const struct member_leave *leave, struct buffer *out);
int member_suspicion_decode(struct bytes body, struct arena *arena, struct member_suspicion *ret) WARN_UNUSED;
void member_suspicion_encode(const struct member_suspicion *suspicion, struct buffer *out);

struct join_hello { // what a joining machine says about itself in the handshake; not signed
    char version[NAME_SIZE];
};

int join_hello_decode(struct bytes body, struct arena *arena, struct join_hello *ret) WARN_UNUSED;
void join_hello_encode(const struct join_hello *hello, struct buffer *out);

#endif
