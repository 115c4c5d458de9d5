#include "node/calendar/time_zone_tzif.h"

#include <stdlib.h>
#include <string.h>

#include "node/calendar/ascii.h"
#include "node/calendar/calendar_arithmetic.h"
#include "node/calendar/posix_zone_rule.h"
#include "proto/base/limits.h"

enum {
    HEADER_SIZE = 44,
    TYPE_COUNT_MAX = 256, // a transition's type index is one byte
    TYPE_SIZE = 6,
    // Transitions to scan linearly before using a binary search; about 18 months in most zones
    FORWARD_STEPS = 3,
    // First year for which DST transitions are generated if the zone file has only a POSIX TZ rule and lists
    // no transitions
    UNROLLED_YEAR_MIN = 1968,
    UNROLLED_YEAR_MAX = 2500,
    UNROLLED_COUNT_MAX = 2 * (UNROLLED_YEAR_MAX - UNROLLED_YEAR_MIN + 2),
};

struct transition {
    int64_t at_s;
    uint32_t type; // index of the type that applies from at_s
};

struct zone {
    struct zone_offset *types;
    size_t type_count;
    uint32_t first_type;            // type that applies before the first transition
    struct transition *transitions; // sorted by time; transitions that change nothing are omitted
    size_t count;
    size_t capacity;
};

// One TZif data block, split into its arrays. The slices point into the file.
struct block {
    uint32_t time_count;
    uint32_t type_count;
    size_t time_size; // 4 or 8 bytes
    struct bytes times, indexes, types, names;
    bool has_leap_seconds;
    bool fits; // the header's counts are consistent
};

static uint64_t big_endian(const uint8_t *data, size_t size)
{
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++)
        value = value << 8 | data[i];
    return value;
}

static int64_t signed_of(uint64_t value, size_t size)
{
    return size == 4 ? (int32_t)(uint32_t)value : (int64_t)value;
}

// Reads a header and its data block. *ret_version is 0 for version 1, else the character '2' or higher.
static int block_read(struct reader *reader, size_t time_size, uint8_t *ret_version, struct block *ret)
{
    struct bytes head = reader_bytes(reader, HEADER_SIZE);
    if (reader->failed)
        return ZONE_TRUNCATED;
    uint8_t version = head.data[4];
    if (memcmp(head.data, "TZif", 4) != 0 || (version != 0 && (version < '2' || version > '9')))
        return ZONE_NOT_TZIF;
    uint32_t counts[6]; // UT flags, standard flags, leap seconds, transitions, types, characters
    for (size_t i = 0; i < COUNT_OF(counts); i++) {
        counts[i] = (uint32_t)big_endian(head.data + 20 + 4 * i, 4);
        if (counts[i] > LIMIT_ZONE_FILE_SIZE_MAX)
            return ZONE_TRUNCATED; // The count is larger than any file within the size limit could hold.
    }
    struct block block = {.time_count = counts[3], .type_count = counts[4], .time_size = time_size};
    block.times = reader_bytes(reader, counts[3] * time_size);
    block.indexes = reader_bytes(reader, counts[3]);
    block.types = reader_bytes(reader, (size_t)counts[4] * TYPE_SIZE);
    block.names = reader_bytes(reader, counts[5]);
    (void)reader_bytes(reader, counts[2] * (time_size + 4));
    (void)reader_bytes(reader, (size_t)counts[1] + counts[0]);
    if (reader->failed)
        return ZONE_TRUNCATED;
    block.has_leap_seconds = counts[2] != 0;
    block.fits = counts[4] >= 1 && counts[4] <= TYPE_COUNT_MAX && counts[5] >= 1 &&
                 (counts[1] == 0 || counts[1] == counts[4]) && (counts[0] == 0 || counts[0] == counts[4]);
    *ret_version = version;
    *ret = block;
    return 0;
}

// Reads a zone abbreviation. It is displayed to users, so only letters, digits, + and - are accepted.
static bool abbreviation_read(struct bytes names, size_t at, char *ret)
{
    for (size_t size = 0; size < ZONE_ABBREVIATION_SIZE && at + size < names.size; size++) {
        char c = (char)names.data[at + size];
        ret[size] = c;
        if (!c)
            return true;
        if (!ascii_is_digit(c) && !ascii_is_letter(c) && c != '+' && c != '-')
            return false;
    }
    return false;
}

static bool types_read(const struct block *block, struct zone *zone)
{
    for (size_t i = 0; i < block->type_count; i++) {
        const uint8_t *data = block->types.data + i * TYPE_SIZE;
        struct zone_offset *type = &zone->types[i];
        int64_t offset_s = signed_of(big_endian(data, 4), 4);
        if (offset_s <= -ZONE_OFFSET_S_MAX || offset_s >= ZONE_OFFSET_S_MAX || data[4] > 1)
            return false;
        type->utc_offset_s = (int32_t)offset_s;
        type->is_dst = data[4];
        if (!abbreviation_read(block->names, data[5], type->abbreviation))
            return false;
    }
    zone->type_count = block->type_count;
    return true;
}

static bool type_equal(const struct zone_offset *a, const struct zone_offset *b)
{
    return a->utc_offset_s == b->utc_offset_s && a->is_dst == b->is_dst &&
           strcmp(a->abbreviation, b->abbreviation) == 0;
}

// Appends a transition, in time order. It replaces an earlier one at the same instant, and is omitted if it
// changes nothing.
static void transition_add(struct zone *zone, int64_t at_s, uint32_t type)
{
    if (zone->count && zone->transitions[zone->count - 1].at_s == at_s)
        zone->count--;
    uint32_t before = zone->count ? zone->transitions[zone->count - 1].type : zone->first_type;
    if (type_equal(&zone->types[before], &zone->types[type]))
        return;
    *APPEND(zone->transitions, zone->count, zone->capacity) = (struct transition){at_s, type};
}

static bool transitions_read(const struct block *block, struct zone *zone, int64_t *ret_last_s)
{
    int64_t last_s = INT64_MIN;
    for (size_t i = 0; i < block->time_count; i++) {
        int64_t at_s = signed_of(big_endian(block->times.data + i * block->time_size, block->time_size),
                                 block->time_size);
        uint32_t type = block->indexes.data[i];
        if (type >= block->type_count || (i > 0 && at_s <= last_s))
            return false;
        last_s = at_s;
        if (at_s <= ZONE_INSTANT_MIN)
            zone->first_type = type;
        else if (at_s < ZONE_INSTANT_MAX)
            transition_add(zone, at_s, type);
    }
    *ret_last_s = last_s;
    return true;
}

// Inserts into a sorted array, stably. This is cheap because only unusual rules produce transitions out of
// order.
static void boundary_insert(struct transition *sorted, size_t count, struct transition boundary)
{
    size_t at = count;
    for (; at > 0 && sorted[at - 1].at_s > boundary.at_s; at--)
        sorted[at] = sorted[at - 1];
    sorted[at] = boundary;
}

static void rule_unroll(const struct zone_rule *rule, int64_t last_s, struct zone *zone)
{
    uint32_t standard = (uint32_t)zone->type_count++;
    uint32_t daylight = (uint32_t)zone->type_count++;
    zone->types[standard] = rule->standard;
    zone->types[daylight] = rule->daylight;
    if (last_s == INT64_MIN)
        zone->first_type = standard;
    if (!rule->has_daylight || last_s >= ZONE_INSTANT_MAX)
        return;
    int32_t year = UNROLLED_YEAR_MIN;
    if (last_s > 0)
        year = calendar_date_of(last_s / CALENDAR_DAY_S).year - 1;
    AUTO_FREE struct transition *boundaries = base_alloc(UNROLLED_COUNT_MAX, sizeof *boundaries);
    size_t count = 0;
    for (; year <= UNROLLED_YEAR_MAX; year++) {
        boundary_insert(boundaries, count++, (struct transition){zone_rule_start_s(rule, year), daylight});
        boundary_insert(boundaries, count++, (struct transition){zone_rule_end_s(rule, year), standard});
    }
    for (size_t i = 0; i < count; i++)
        if (boundaries[i].at_s > last_s && boundaries[i].at_s < ZONE_INSTANT_MAX)
            transition_add(zone, boundaries[i].at_s, boundaries[i].type);
}

// Reads the footer of a TZif file, a POSIX TZ rule between two newlines, and adds the future transitions that
// the rule defines. An empty rule adds none.
static int footer_read(struct reader *reader, int64_t last_s, struct zone *zone)
{
    struct bytes rest = reader->rest;
    const uint8_t *end = rest.size > 1 ? memchr(rest.data + 1, '\n', rest.size - 1) : NULL;
    if (!end)
        return ZONE_TRUNCATED;
    if (rest.data[0] != '\n')
        return ZONE_BAD_RULE;
    struct bytes text = {rest.data + 1, (size_t)(end - rest.data) - 1};
    struct zone_rule rule;
    if (!text.size)
        return 0;
    if (!zone_rule_parse(text, &rule))
        return ZONE_BAD_RULE;
    rule_unroll(&rule, last_s, zone);
    return 0;
}

static int zone_fill(struct reader *reader, struct zone *zone)
{
    uint8_t version;
    struct block block;
    int outcome = block_read(reader, 4, &version, &block);
    if (!outcome && version)
        outcome = block_read(reader, 8, &version, &block);
    if (outcome)
        return outcome;
    if (block.has_leap_seconds)
        return ZONE_LEAP_SECONDS;
    int64_t last_s;
    zone->types = base_alloc(TYPE_COUNT_MAX + 2, sizeof *zone->types);
    if (!block.fits || !types_read(&block, zone) || !transitions_read(&block, zone, &last_s))
        return ZONE_MALFORMED;
    return version ? footer_read(reader, last_s, zone) : 0;
}

int zone_decode(struct bytes tzif, struct zone **ret)
{
    if (tzif.size > LIMIT_ZONE_FILE_SIZE_MAX)
        return ZONE_TOO_LARGE;
    struct reader reader = reader_of(tzif);
    struct zone *zone = base_alloc(1, sizeof *zone);
    int outcome = zone_fill(&reader, zone);
    if (outcome) {
        zone_free(zone);
        return outcome;
    }
    zone->types = base_resize(zone->types, zone->type_count, sizeof *zone->types);
    *ret = zone;
    return 0;
}

const char *zone_outcome_text(int outcome)
{
    static const char *const TEXTS[] = {
        [ZONE_TOO_LARGE] = "the zone file is larger than 64 KiB",
        [ZONE_NOT_TZIF] = "the file is not a compiled time zone (TZif)",
        [ZONE_TRUNCATED] = "the zone file is truncated",
        [ZONE_MALFORMED] = "the zone file is corrupt",
        [ZONE_LEAP_SECONDS] =
            "the zone file counts leap seconds, but Unix time does not (omit the right/ prefix)",
        [ZONE_BAD_RULE] = "the TZ rule at the end of the zone file is invalid",
    };
    return TEXT_AT(TEXTS, outcome, "the zone file is fine");
}

void zone_free(struct zone *zone)
{
    if (!zone || zone == zone_utc())
        return;
    free(zone->types);
    free(zone->transitions);
    free(zone);
}

const struct zone *zone_utc(void)
{
    static const struct zone_offset type = {.abbreviation = "UTC"};
    // Casting away const is safe, because a zone is never modified after zone_decode.
    static const struct zone utc = {.types = (struct zone_offset *)(uintptr_t)&type, .type_count = 1};
    return &utc;
}

struct bytes zone_utc_file(void)
{
    static const uint8_t file[HEADER_SIZE + TYPE_SIZE + sizeof "UTC"] = {
        'T', 'Z', 'i', 'f', [39] = 1, [43] = sizeof "UTC", [HEADER_SIZE + TYPE_SIZE] = 'U', 'T', 'C'};
    return bytes_of(file, sizeof file);
}

// Builds a zone file from a POSIX TZ rule. The format requires the transition table twice, followed by the
// rule.
bool zone_add_rule_file(const char *rule, struct buffer *out)
{
    const struct bytes table = zone_utc_file();
    struct zone_rule parsed;
    if (!zone_rule_parse(bytes_of_text(rule), &parsed))
        return false;
    for (int turn = 0; turn < 2; turn++) {
        buffer_add_text(out, "TZif3");
        buffer_add(out, table.data + strlen("TZif3"), table.size - strlen("TZif3"));
    }
    buffer_add_text(out, "\n");
    buffer_add_text(out, rule);
    buffer_add_text(out, "\n");
    return true;
}

// Returns the number of transitions at or before `unix_s`.
static size_t count_until(const struct zone *zone, int64_t unix_s)
{
    size_t low = 0, high = zone->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (zone->transitions[middle].at_s <= unix_s)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

// Returns the UTC offset, DST flag and abbreviation of the period with this index. Period 0 precedes the
// zone's first transition, and each transition starts the next period.
static const struct zone_offset *period_type(const struct zone *zone, size_t index)
{
    return &zone->types[index ? zone->transitions[index - 1].type : zone->first_type];
}

static struct zone_period period_of(const struct zone *zone, size_t index)
{
    return (struct zone_period){
        .start_s = index ? zone->transitions[index - 1].at_s : ZONE_INSTANT_MIN,
        .end_s = index < zone->count ? zone->transitions[index].at_s : ZONE_FOREVER,
        .utc_offset_s = period_type(zone, index)->utc_offset_s,
        .before_s = period_type(zone, index ? index - 1 : 0)->utc_offset_s,
        .index = index,
    };
}

struct zone_offset zone_offset_at(const struct zone *zone, int64_t unix_s)
{
    return *period_type(zone, count_until(zone, unix_s));
}

struct zone_period zone_period_at(const struct zone *zone, int64_t unix_s)
{
    return period_of(zone, count_until(zone, unix_s));
}

struct zone_period zone_period_forward(const struct zone *zone, const struct zone_period *from,
                                       int64_t unix_s)
{
    const size_t near = MIN_OF(from->index + FORWARD_STEPS, zone->count);
    for (size_t i = from->index; i <= near; i++)
        if (i == zone->count || unix_s < zone->transitions[i].at_s)
            return period_of(zone, i);
    return zone_period_at(zone, unix_s);
}

bool zone_next_transition(const struct zone *zone, int64_t after_s, int64_t *ret_s)
{
    size_t index = count_until(zone, after_s);
    if (index >= zone->count)
        return false;
    *ret_s = zone->transitions[index].at_s;
    return true;
}

struct zone_local zone_local_at(const struct zone *zone, int64_t local_s)
{
    local_s = MAX_OF(MIN_OF(local_s, ZONE_FOREVER), ZONE_INSTANT_MIN);
    struct zone_local local = {.kind = ZONE_GAP};
    bool found = false;
    size_t last = count_until(zone, local_s + ZONE_OFFSET_S_MAX);
    for (size_t i = count_until(zone, local_s - ZONE_OFFSET_S_MAX); i <= last; i++) {
        struct zone_period period = period_of(zone, i);
        int64_t unix_s = local_s - period.utc_offset_s;
        bool is_open = i == 0 || unix_s >= period.start_s;
        if (is_open && (i == zone->count || unix_s < period.end_s)) {
            local.kind = found ? ZONE_OVERLAP : ZONE_UNIQUE;
            local.first_s = found ? local.first_s : unix_s;
            local.second_s = unix_s;
            local.jump_s = local.first_s;
            found = true;
        } else if (!found && !is_open && local_s - period.before_s >= period.start_s) {
            local.first_s = local_s - period.before_s;
            local.second_s = unix_s;
            local.jump_s = period.start_s;
        }
    }
    return local;
}
