#include "node/runner/trust/rollback_guard.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/permission.h"

enum {
    SLOT_COUNT_MIN = 64,
    COMPACT_SIZE_MIN = 256 * 1024,
    FORMAT = 2,
};

static void hash_name(const char *namespace_name, const char *name, uint8_t out[16])
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-floor-1");
    hasher_add_text(&hasher, namespace_name);
    hasher_add_text(&hasher, name);
    struct hash hash = hasher_finish(&hasher);
    memcpy(out, hash.b, 16);
}

// --- the table of names ------------------------------------------------------

static size_t find_slot(const struct floors *floors, const uint8_t job[16])
{
    uint64_t start;
    memcpy(&start, job, sizeof start); // the key is already a hash
    size_t at = (size_t)start & (floors->slot_count - 1);
    while (floors->slots[at] && memcmp(floors->slots[at]->job, job, 16) != 0)
        at = (at + 1) & (floors->slot_count - 1);
    return at;
}

static struct floor **find_list(const struct floors *floors, const struct hash *id)
{
    uint64_t start;
    memcpy(&start, id->b, sizeof start);
    return &floors->by_id[(size_t)start & (floors->slot_count - 1)];
}

static void link_id(struct floors *floors, struct floor *floor)
{
    struct floor **list = find_list(floors, &floor->definition.by.id);
    floor->next_by_id = *list;
    *list = floor;
}

static void unlink_id(struct floors *floors, struct floor *floor)
{
    struct floor **link = find_list(floors, &floor->definition.by.id);
    while (*link != floor)
        link = &(*link)->next_by_id;
    *link = floor->next_by_id;
}

static void set_definition(struct floors *floors, struct floor *floor,
                           const struct floors_definition *definition)
{
    unlink_id(floors, floor);
    floor->definition = *definition;
    link_id(floors, floor);
}

static void grow(struct floors *floors)
{
    struct floors old = *floors;
    if (floors->count * 4 < floors->slot_count * 3)
        return;
    floors->slot_count = MAX_OF(old.slot_count * 2, (size_t)SLOT_COUNT_MIN);
    floors->slots = base_alloc(floors->slot_count, sizeof(struct floor *));
    floors->by_id = base_alloc(floors->slot_count, sizeof(struct floor *));
    for (size_t i = 0; i < old.slot_count; i++) {
        if (!old.slots[i])
            continue;
        floors->slots[find_slot(floors, old.slots[i]->job)] = old.slots[i];
        link_id(floors, old.slots[i]);
    }
    free(old.slots);
    free(old.by_id);
}

static struct floor *find(const struct floors *floors, const uint8_t job[16])
{
    return floors->slot_count ? floors->slots[find_slot(floors, job)] : NULL;
}

// Returns the job's entry, creating it if necessary, or NULL if the table is full.
static struct floor *get(struct floors *floors, const uint8_t job[16])
{
    struct floor *floor = find(floors, job);
    if (floor || floors->count >= LIMIT_JOB_COUNT_MAX)
        return floor;
    grow(floors);
    floor = base_alloc(1, sizeof *floor);
    memcpy(floor->job, job, 16);
    floors->slots[find_slot(floors, job)] = floor;
    link_id(floors, floor);
    floors->count++;
    return floor;
}

static struct floor *get_named(struct floors *floors, const char *namespace_name, const char *name)
{
    uint8_t job[16];
    hash_name(namespace_name, name, job);
    return get(floors, job);
}

const struct floor *floors_find(const struct floors *floors, const char *namespace_name, const char *name)
{
    uint8_t job[16];
    hash_name(namespace_name, name, job);
    return find(floors, job);
}

bool floors_has_definition(const struct floors *floors, const struct hash *id)
{
    if (!floors->slot_count)
        return false;
    const struct floor *floor = *find_list(floors, id);
    while (floor && !hash_equal(&floor->definition.by.id, id))
        floor = floor->next_by_id;
    return floor && floor->definition.life;
}

// --- queries and pruning ---

uint64_t floors_incarnation(const struct floor *floor)
{
    return MAX_OF(floor->deleted.life, floor->definition.life);
}

static bool is_lifted(const struct floor *floor, const struct floors_pause *pause)
{
    for (size_t i = 0; i < floor->lift_count; i++)
        if (floor->lifts[i].life == pause->life && hash_equal(&floor->lifts[i].pause, &pause->by.id))
            return true;
    return false;
}

bool floors_is_paused(const struct floor *floor, int64_t wall_ms)
{
    uint64_t life = floors_incarnation(floor);
    for (size_t i = 0; i < floor->pause_count; i++) {
        const struct floors_pause *pause = &floor->pauses[i];
        bool in_time = pause->until_ms == 0 || wall_ms < pause->until_ms;
        if (pause->life == life && in_time && !is_lifted(floor, pause))
            return true;
    }
    return false;
}

static bool is_void(const struct authority_log *log, const struct floors_signed *by)
{
    return permission_is_void(log, &by->signer, &by->id);
}

struct drop_filter { // selects the pauses and lifts to drop; a zero field selects none
    uint64_t before_life;
    const struct hash *pause;        // drop this pause and its lifts
    const struct authority_log *log; // drop the records that this log makes void
};

static bool is_dropped(const struct drop_filter *filter, uint64_t life, const struct hash *pause,
                       const struct floors_signed *by)
{
    return life < filter->before_life || (filter->pause && hash_equal(pause, filter->pause)) ||
           (filter->log && is_void(filter->log, by));
}

// Removes the pauses and lifts that match the filter. Returns true if any were removed.
static bool drop(struct floor *floor, struct drop_filter filter)
{
    size_t pauses = 0, lifts = 0;
    for (size_t i = 0; i < floor->pause_count; i++)
        if (!is_dropped(&filter, floor->pauses[i].life, &floor->pauses[i].by.id, &floor->pauses[i].by))
            floor->pauses[pauses++] = floor->pauses[i];
    for (size_t i = 0; i < floor->lift_count; i++)
        if (!is_dropped(&filter, floor->lifts[i].life, &floor->lifts[i].pause, &floor->lifts[i].by))
            floor->lifts[lifts++] = floor->lifts[i];
    bool changed = pauses < floor->pause_count || lifts < floor->lift_count;
    floor->pause_count = pauses;
    floor->lift_count = lifts;
    return changed;
}

// Removes the pauses and resumes of earlier incarnations.
static void drop_outdated(struct floor *floor)
{
    drop(floor, (struct drop_filter){.before_life = floors_incarnation(floor)});
}

static const struct floors_lift *oldest_lift(const struct floor *floor)
{
    const struct floors_lift *oldest = NULL;
    for (size_t i = 0; i < floor->lift_count; i++)
        if (!oldest || floor->lifts[i].stamp < oldest->stamp)
            oldest = &floor->lifts[i];
    return oldest;
}

// Frees a slot by dropping the pauses that were lifted longest ago; returns false if there are none. This is
// safe: a replayed pause only stops the job until its resume is resent too.
static bool free_slot(struct floor *floor)
{
    while (floor->pause_count + floor->lift_count >= FLOORS_PAUSE_COUNT_MAX) {
        const struct floors_lift *oldest = oldest_lift(floor);
        if (!oldest)
            return false;
        const struct hash pause = oldest->pause;
        drop(floor, (struct drop_filter){.pause = &pause});
    }
    return true;
}

// --- the file ----------------------------------------------------------------

static void add_signed(struct buffer *out, const struct floors_signed *by)
{
    buffer_add(out, by->id.b, sizeof by->id.b);
    buffer_add(out, by->signer.b, sizeof by->signer.b);
}

static void read_signed(struct reader *reader, struct floors_signed *ret)
{
    reader_copy(reader, ret->id.b, sizeof ret->id.b);
    reader_copy(reader, ret->signer.b, sizeof ret->signer.b);
}

static void encode(const struct floor *floor, struct buffer *out)
{
    buffer_add_u8(out, FORMAT);
    buffer_add(out, floor->job, sizeof floor->job);
    buffer_add_u64(out, floor->deleted.life);
    add_signed(out, &floor->deleted.by);
    buffer_add_u64(out, floor->definition.life);
    buffer_add_u64(out, floor->definition.version);
    buffer_add_u64(out, floor->definition.stamp);
    add_signed(out, &floor->definition.by);
    buffer_add_u16(out, (uint16_t)floor->pause_count);
    for (size_t i = 0; i < floor->pause_count; i++) {
        add_signed(out, &floor->pauses[i].by);
        buffer_add_u64(out, floor->pauses[i].life);
        buffer_add_u64(out, (uint64_t)floor->pauses[i].until_ms);
    }
    buffer_add_u16(out, (uint16_t)floor->lift_count);
    for (size_t i = 0; i < floor->lift_count; i++) {
        buffer_add(out, floor->lifts[i].pause.b, sizeof floor->lifts[i].pause.b);
        buffer_add_u64(out, floor->lifts[i].life);
        buffer_add_u64(out, floor->lifts[i].stamp);
        add_signed(out, &floor->lifts[i].by);
    }
}

static void decode_pauses(struct reader *reader, struct floor *floor)
{
    size_t count = reader_u16(reader);
    for (size_t i = 0; i < count && !reader->failed; i++) {
        struct floors_pause pause;
        read_signed(reader, &pause.by);
        pause.life = reader_u64(reader);
        pause.until_ms = (int64_t)reader_u64(reader);
        *APPEND(floor->pauses, floor->pause_count, floor->pause_capacity) = pause;
    }
    count = reader_u16(reader);
    for (size_t i = 0; i < count && !reader->failed; i++) {
        struct floors_lift lift;
        reader_copy(reader, lift.pause.b, sizeof lift.pause.b);
        lift.life = reader_u64(reader);
        lift.stamp = reader_u64(reader);
        read_signed(reader, &lift.by);
        *APPEND(floor->lifts, floor->lift_count, floor->lift_capacity) = lift;
    }
}

// Loads one entry from the file, replacing any earlier entry for the same job.
static void load_entry(void *context, struct bytes payload)
{
    struct floors *floors = context;
    uint8_t job[16];
    struct reader reader = reader_of(payload);
    uint8_t format = reader_u8(&reader);
    reader_copy(&reader, job, sizeof job);
    struct floor *floor = format == FORMAT ? get(floors, job) : NULL;
    if (!floor)
        return;
    struct floors_definition definition;
    floor->pause_count = floor->lift_count = 0;
    floor->deleted.life = reader_u64(&reader);
    read_signed(&reader, &floor->deleted.by);
    definition.life = reader_u64(&reader);
    definition.version = reader_u64(&reader);
    definition.stamp = reader_u64(&reader);
    read_signed(&reader, &definition.by);
    set_definition(floors, floor, &definition);
    decode_pauses(&reader, floor);
}

static int append(struct applog *log, const struct floor *floor)
{
    CLEANUP(buffer_deinit) struct buffer out = {0};
    encode(floor, &out);
    return applog_append(log, buffer_view(&out));
}

static void write_compacted(void *context, struct applog *fresh)
{
    const struct floors *floors = context;
    CLEANUP(buffer_deinit) struct buffer out = {0};
    for (size_t i = 0; i < floors->slot_count; i++) {
        if (!floors->slots[i])
            continue;
        buffer_clear(&out);
        encode(floors->slots[i], &out);
        applog_append_buffered(fresh, buffer_view(&out));
    }
}

int floors_open(struct floors *floors, int directory)
{
    *floors = (struct floors){.log.fd = -1};
    int r = applog_open(&floors->log, directory, "floors", load_entry, floors);
    if (r != 0)
        floors_close(floors);
    floors->compact_at_bytes = MAX_OF(floors->log.size_bytes * 2, (uint64_t)COMPACT_SIZE_MIN);
    return r;
}

void floors_close(struct floors *floors)
{
    for (size_t i = 0; i < floors->slot_count; i++) {
        if (!floors->slots[i])
            continue;
        free(floors->slots[i]->pauses);
        free(floors->slots[i]->lifts);
        free(floors->slots[i]);
    }
    free(floors->slots);
    free(floors->by_id);
    applog_close(&floors->log);
    *floors = (struct floors){.log = {.fd = -1, .failed = true}};
}

int floors_sync(struct floors *floors)
{
    // If compaction fails, the old file is still valid and is synced instead.
    if (floors->log.size_bytes > floors->compact_at_bytes) {
        int r = applog_replace(&floors->log, write_compacted, floors);
        floors->compact_at_bytes = MAX_OF(floors->log.size_bytes * 2, (uint64_t)COMPACT_SIZE_MIN);
        if (r == 0)
            return 0;
    }
    return applog_sync(&floors->log);
}

// --- applying records ---

static int compare(const struct floors_definition *a, const struct floors_definition *b)
{
    if (a->life != b->life)
        return a->life < b->life ? -1 : 1;
    if (a->version != b->version)
        return a->version < b->version ? -1 : 1;
    if (a->stamp != b->stamp)
        return a->stamp < b->stamp ? -1 : 1;
    return memcmp(a->by.id.b, b->by.id.b, sizeof a->by.id.b);
}

int floors_define(struct floors *floors, const struct definition *definition, const struct floors_signed *by)
{
    const struct floors_definition candidate = {
        .life = definition->life, .version = definition->version, .stamp = definition->stamp, .by = *by};
    struct floor *floor = get_named(floors, definition->namespace_name, definition->name);
    if (!floor)
        return FLOORS_FULL;
    int order = compare(&candidate, &floor->definition);
    if (order == 0)
        return FLOORS_KNOWN;
    if (order < 0 || candidate.life < floor->deleted.life)
        return FLOORS_SUPERSEDED;
    set_definition(floors, floor, &candidate);
    drop_outdated(floor);
    return append(&floors->log, floor);
}

int floors_delete(struct floors *floors, const struct removal *removal, const struct floors_signed *by)
{
    struct floor *floor = get_named(floors, removal->namespace_name, removal->name);
    if (!floor)
        return FLOORS_FULL;
    if (removal->life <= floor->deleted.life)
        return removal->life == floor->deleted.life ? FLOORS_KNOWN : FLOORS_SUPERSEDED;
    floor->deleted = (struct floors_delete){removal->life, *by};
    drop_outdated(floor);
    return append(&floors->log, floor);
}

static int add_pause(struct floor *floor, const struct pause *pause, const struct floors_signed *by)
{
    for (size_t i = 0; i < floor->pause_count; i++)
        if (hash_equal(&floor->pauses[i].by.id, &by->id))
            return FLOORS_KNOWN;
    if (!free_slot(floor))
        return FLOORS_FULL;
    *APPEND(floor->pauses, floor->pause_count, floor->pause_capacity) =
        (struct floors_pause){*by, pause->life, pause->until_ms};
    return 0;
}

static int add_lifts(struct floor *floor, const struct pause *resume, const struct floors_signed *by)
{
    int outcome = FLOORS_KNOWN;
    for (size_t i = 0; i < resume->lift_count; i++) {
        const struct floors_lift lift = {resume->lifts[i], resume->life, resume->stamp, *by};
        bool known = false;
        for (size_t k = 0; k < floor->lift_count; k++)
            known |= hash_equal(&floor->lifts[k].pause, &lift.pause) &&
                     hash_equal(&floor->lifts[k].by.id, &lift.by.id);
        if (known)
            continue;
        if (!free_slot(floor))
            return FLOORS_FULL;
        *APPEND(floor->lifts, floor->lift_count, floor->lift_capacity) = lift;
        outcome = 0;
    }
    return outcome;
}

int floors_pause(struct floors *floors, const struct pause *pause, const struct floors_signed *by)
{
    struct floor *floor = get_named(floors, pause->namespace_name, pause->name);
    if (!floor)
        return FLOORS_FULL;
    if (pause->life < floors_incarnation(floor))
        return FLOORS_SUPERSEDED;
    int outcome = pause->lift_count ? add_lifts(floor, pause, by) : add_pause(floor, pause, by);
    return outcome ? outcome : append(&floors->log, floor);
}

// --- applying revocations ---

static bool recheck(struct floors *floors, struct floor *floor, const struct authority_log *log)
{
    bool changed = drop(floor, (struct drop_filter){.log = log});
    if (floor->definition.life && is_void(log, &floor->definition.by)) {
        set_definition(floors, floor, &(struct floors_definition){0});
        changed = true;
    }
    if (floor->deleted.life && is_void(log, &floor->deleted.by)) {
        // Incarnations before the current one stay deleted, whoever deleted them.
        uint64_t before = floor->definition.life ? floor->definition.life - 1 : 0;
        floor->deleted = (struct floors_delete){before, floor->definition.by};
        changed = true;
    }
    return changed;
}

int floors_recheck(struct floors *floors, const struct authority_log *log)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < floors->slot_count; i++)
        if (floors->slots[i] && recheck(floors, floors->slots[i], log))
            r = append(&floors->log, floors->slots[i]);
    return r;
}
