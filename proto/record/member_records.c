#include "proto/record/member_records.h"

#include <string.h>

#include "proto/codec/protobuf_codec.h"
#include "proto/record/member_records.pb-c.h"
#include "proto/record/signed_envelope.h"

static_assert((int)MEMBER_MALFORMED == (int)CODEC_MALFORMED, "error codes must match");

uint32_t member_zone_tag(const char *name)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-zone-1");
    hasher_add_text(&hasher, name);
    struct hash hash = hasher_finish(&hasher);
    return (uint32_t)bytes_load(hash.b, 4) | 1;
}

bool member_knows_zone(const struct member_zones *zones, uint32_t tag)
{
    bool is_unknown = zones->knows_none;
    for (size_t i = 0; i < COUNT_OF(zones->unknown); i++)
        is_unknown |= zones->unknown[i] == tag;
    return !is_unknown;
}

enum { OFFSET_BITS = 18, HASH_BITS = 22, TAG_MASK = 0xffffff };

uint64_t member_zone_rules(uint32_t tag, uint32_t changes_hash, int32_t utc_offset_s)
{
    return (uint64_t)(tag & TAG_MASK) << (HASH_BITS + OFFSET_BITS) |
           (uint64_t)(changes_hash & ((1U << HASH_BITS) - 1)) << OFFSET_BITS |
           (uint64_t)(utc_offset_s + (1 << (OFFSET_BITS - 1)));
}

int32_t member_zone_offset_s(uint64_t rules)
{
    return (int32_t)(rules & ((1U << OFFSET_BITS) - 1)) - (1 << (OFFSET_BITS - 1));
}

uint64_t member_find_zone_rules(const struct member_zones *zones, uint32_t tag)
{
    for (size_t i = 0; i < COUNT_OF(zones->rules) && zones->rules[i]; i++)
        if (zones->rules[i] >> (HASH_BITS + OFFSET_BITS) == (tag & TAG_MASK))
            return zones->rules[i];
    return 0;
}

static void member_read_address(struct codec *codec, void *out)
{
    const Katydid__Member__Address *in = codec->message;
    struct address *address = out;
    codec_check(codec, in->ip.len == 4 || in->ip.len == 16);
    if (codec->failed)
        return;
    memcpy(address->ip, in->ip.data, in->ip.len);
    address->ip_size = (uint8_t)in->ip.len;
    codec_check(codec, address_is_unicast(address));
}

static void member_write_address(const void *in, struct arena *scratch, void *message)
{
    const struct address *address = in;
    Katydid__Member__Address *out = message;
    (void)scratch;
    // Dropping const is safe, because packing only reads
    out->ip = (ProtobufCBinaryData){address->ip_size, (uint8_t *)(uintptr_t)address->ip};
}

static const struct codec_field ADDRESS_FIELDS[] = {
    CODEC_NUMBER(2, struct address, port, 1, UINT16_MAX),
};
static const struct codec_record ADDRESS = {CODEC_ROWS(ADDRESS_FIELDS, struct address),
                                            .read = member_read_address, .write = member_write_address};

// Returns true if `text` is a valid zone data version: only letters, digits, '-', '.' and '+'.
static bool member_is_zone_data(const char *text)
{
    return strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-.+") == strlen(text);
}

static void member_read_alive(struct codec *codec, void *out)
{
    const Katydid__Member__Alive *in = codec->message;
    struct member_alive *alive = out;
    codec_check(codec, alive->address_count > 0 && member_is_zone_data(alive->zone_data));
    codec_check(codec, in->n_unknown_zones <= COUNT_OF(alive->zones.unknown));
    for (size_t i = 0; i < in->n_unknown_zones && !codec->failed; i++) {
        alive->zones.unknown[i] = in->unknown_zones[i];
        codec_check(codec, in->unknown_zones[i] != 0);
    }
    codec_check(codec, in->n_features <= COUNT_OF(alive->features.tags));
    for (size_t i = 0; i < in->n_features && !codec->failed; i++) {
        alive->features.tags[i] = in->features[i];
        codec_check(codec, in->features[i] != 0);
    }
    codec_check(codec, in->n_zone_rules <= COUNT_OF(alive->zones.rules));
    for (size_t i = 0; i < in->n_zone_rules && !codec->failed; i++) {
        alive->zones.rules[i] = in->zone_rules[i];
        codec_check(codec, in->zone_rules[i] != 0);
    }
}

static void member_write_alive(const void *in, struct arena *scratch, void *message)
{
    const struct member_alive *alive = in;
    Katydid__Member__Alive *out = message;
    (void)scratch;
    // Dropping const is safe, because packing only reads
    out->unknown_zones = (uint32_t *)(uintptr_t)alive->zones.unknown;
    while (out->n_unknown_zones < COUNT_OF(alive->zones.unknown) &&
           alive->zones.unknown[out->n_unknown_zones])
        out->n_unknown_zones++;
    out->features = (uint32_t *)(uintptr_t)alive->features.tags;
    while (out->n_features < COUNT_OF(alive->features.tags) && alive->features.tags[out->n_features])
        out->n_features++;
    out->zone_rules = (uint64_t *)(uintptr_t)alive->zones.rules;
    while (out->n_zone_rules < COUNT_OF(alive->zones.rules) && alive->zones.rules[out->n_zone_rules])
        out->n_zone_rules++;
    if (!alive->clone.ip_size)
        out->copy = NULL;
}

static const struct codec_field ALIVE_FIELDS[] = {
    CODEC_COUNTER(1, struct member_alive, generation),
    CODEC_ID(2, struct member_alive, instance),
    CODEC_COUNTER(3, struct member_alive, incarnation),
    CODEC_PARTS(4, struct member_alive, addresses, address_count, LIMIT_ADDRESS_COUNT_MAX, struct address,
                &ADDRESS),
    CODEC_NUMBER(26, struct member_alive, profile, 0, PROFILE_COUNT - 1),
    CODEC_NUMBER(6, struct member_alive, slots, 0, LIMIT_RUNNING_COUNT_MAX),
    CODEC_ANY(7, struct member_alive, accepts_work),
    CODEC_ANY(8, struct member_alive, clock_trusted),
    CODEC_COUNTER(9, struct member_alive, authority_number),
    CODEC_ID(10, struct member_alive, authority_head),
    CODEC_NUMBER(11, struct member_alive, confined, 0, MEMBER_CONFINED_FULL),
    CODEC_NAME(12, struct member_alive, version),
    CODEC_ANY(13, struct member_alive, clock_error_ms),
    CODEC_WORD(14, struct member_alive, zone_data),
    CODEC_ANY(15, struct member_alive, zones.knows_none),
    CODEC_COUNTER(17, struct member_alive, active_ms),
    CODEC_PART_OR_NONE(18, struct member_alive, clone, &ADDRESS),
    CODEC_NUMBER(19, struct member_alive, storage, 0, MEMBER_STORAGE_FAILED),
    CODEC_ANY(20, struct member_alive, clock_synced),
    RESOURCES_ROW(21, struct member_alive, capacity),
    CODEC_NUMBER(22, struct member_alive, stall, 0, MEMBER_STALL_NO_LINKS),
    CODEC_ID_OR_ZERO(29, struct member_alive, home),
    CODEC_ANY(25, struct member_alive, is_outbound_only),
    CODEC_ANY(30, struct member_alive, is_resumed),
    CODEC_NUMBER(27, struct member_alive, voter.state, 0, MEMBER_VOTER_CANNOT_STORE),
    CODEC_NUMBER(28, struct member_alive, voter.awaited, 0, (1 << LIMIT_VOTER_COUNT_MAX) - 1),
};
static const struct codec_record ALIVE = {CODEC_ROWS(ALIVE_FIELDS, struct member_alive),
                                          .descriptor = &katydid__member__alive__descriptor,
                                          .read = member_read_alive, .write = member_write_alive};

CODEC_FUNCTIONS(member_alive, struct member_alive, ALIVE);

void member_alive_fit(struct member_alive *alive)
{
    enum { MARGIN_SIZE = 16 }; // for counters that grow before the record is signed
    CLEANUP(buffer_deinit) struct buffer body = {0};
    for (size_t i = COUNT_OF(alive->zones.rules); i-- > 0;) {
        if (!alive->zones.rules[i])
            continue;
        buffer_clear(&body);
        member_alive_encode(alive, &body);
        if (body.size + MARGIN_SIZE <= LIMIT_RUMOR_RECORD_SIZE_MAX - ENVELOPE_HEADER_SIZE)
            return;
        alive->zones.rules[i] = 0;
    }
}

static const struct codec_field LEAVE_FIELDS[] = {
    CODEC_COUNTER(1, struct member_leave, generation),
    CODEC_COUNTER(2, struct member_leave, incarnation),
};
static const struct codec_record LEAVE = {CODEC_ROWS(LEAVE_FIELDS, struct member_leave),
                                          .descriptor = &katydid__member__leave__descriptor};

CODEC_FUNCTIONS(member_leave, struct member_leave, LEAVE);

static const struct codec_field SUSPICION_FIELDS[] = {
    CODEC_ID(1, struct member_suspicion, target),
    CODEC_COUNTER(2, struct member_suspicion, generation),
    CODEC_COUNTER(3, struct member_suspicion, incarnation),
    CODEC_ANY(4, struct member_suspicion, reason),
};
static const struct codec_record SUSPICION = {CODEC_ROWS(SUSPICION_FIELDS, struct member_suspicion),
                                              .descriptor = &katydid__member__suspicion__descriptor};

CODEC_FUNCTIONS(member_suspicion, struct member_suspicion, SUSPICION);

static const struct codec_field JOIN_HELLO_FIELDS[] = {CODEC_NAME(1, struct join_hello, version)};
static const struct codec_record JOIN_HELLO = {CODEC_ROWS(JOIN_HELLO_FIELDS, struct join_hello),
                                               .descriptor = &katydid__member__join_hello__descriptor};

CODEC_FUNCTIONS(join_hello, struct join_hello, JOIN_HELLO);
