#include "crdt/table_job_merge.h"

#include "crdt/hlc_stamp.h"
#include "proto/base/sorted_array.h"
#include "proto/record/incarnation.h"
#include "proto/record/secret_record.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>
#include <string.h>

struct page_list { // the pages of a secret that are in effect, by node id
    struct page_slot {
        const struct table_record *record;
        struct table_job_page *page; // NULL until the record is decoded
    } * slots;
    size_t count;
};

// Finds those pages, in slots as narrow as the narrowest page. It is never kept, because the signer of one
// small record chooses its size.
struct page_map {
    uint8_t bits;
    const struct table_record **slots; // 2^bits; the page in effect, or NULL
    // For each possible page, at 2^(its bits) + its number: the highest page in effect that overlaps it, or
    // NULL
    const struct table_record **overlaps;
};

struct table_job_decoded {
    struct table_job_cache *cache; // NULL for a secret, which stays decoded until it changes
    struct table_job_decoded *newer, *older;
    struct table_job *job;
    struct arena arena;
    union {
        struct definition definition;
        struct page_list pages;
    };
};

// --- definition cache --------------------------------------------------------

static void cache_remove(struct table_job_decoded *decoded)
{
    struct table_job_cache *cache = decoded->cache;
    *(decoded->newer ? &decoded->newer->older : &cache->newest) = decoded->older;
    *(decoded->older ? &decoded->older->newer : &cache->oldest) = decoded->newer;
    cache->count--;
}

static void cache_add(struct table_job_cache *cache, struct table_job_decoded *decoded)
{
    decoded->newer = NULL;
    decoded->older = cache->newest;
    *(cache->newest ? &cache->newest->newer : &cache->oldest) = decoded;
    cache->newest = decoded;
    cache->count++;
}

static void cache_evict(struct table_job *job)
{
    if (!job->decoded)
        return;
    if (job->decoded->cache)
        cache_remove(job->decoded);
    arena_deinit(&job->decoded->arena);
    free(job->decoded);
    job->decoded = NULL;
}

const struct definition *table_job_definition(struct table_job *job, struct table_job_cache *cache)
{
    if (!job->active)
        return NULL;
    if (!job->decoded) {
        job->decoded = base_alloc(1, sizeof *job->decoded);
        *job->decoded = (struct table_job_decoded){.cache = cache, .job = job};
        table_record_definition(job->active, &job->decoded->arena, &job->decoded->definition);
        cache_add(cache, job->decoded);
    }
    return &job->decoded->definition;
}

void table_job_cache_trim(struct table_job_cache *cache)
{
    while (cache->count > (cache->is_expired ? 0 : TABLE_JOB_DECODED_COUNT_MAX))
        cache_evict(cache->oldest->job);
    cache->is_expired = false;
}

void table_job_cache_expire(struct table_job_cache *cache)
{
    cache->is_expired = true;
}

void table_job_cache_rewind(struct table_job_cache *cache, size_t count)
{
    while (cache->count > MAX_OF(count, (size_t)TABLE_JOB_DECODED_COUNT_MAX))
        cache_evict(cache->newest->job);
}

// --- the pages of a secret ---------------------------------------------------

static struct page_map map_new(const struct table_job *entry, struct arena *arena)
{
    struct page_map map = {0};
    for (const struct table_record *record = entry->records; record; record = record->next)
        map.bits = MAX_OF(map.bits, record->page.bits);
    arena_allow(arena, sizeof(void *) << map.bits);
    map.slots = arena_alloc(arena, (size_t)1 << map.bits, sizeof(void *));
    arena_allow(arena, 2 * sizeof(void *) << map.bits);
    map.overlaps = arena_alloc(arena, (size_t)2 << map.bits, sizeof(void *));
    return map;
}

static size_t first_slot(const struct page_map *map, const struct table_record *record)
{
    return (size_t)record->page.number << (map->bits - record->page.bits);
}

static size_t end_slot(const struct page_map *map, const struct table_record *record)
{
    return ((size_t)record->page.number + 1) << (map->bits - record->page.bits);
}

// Enters a record in the map and returns it, unless it overlaps a page there: then returns the highest of
// those. Records must be offered in descending order.
static const struct table_record *map_offer(struct page_map *map, const struct table_record *record)
{
    const size_t at = ((size_t)1 << record->page.bits) + record->page.number;
    if (map->overlaps[at])
        return map->overlaps[at];
    for (size_t i = first_slot(map, record); i < end_slot(map, record); i++) {
        map->slots[i] = record;
        for (size_t wider = ((size_t)1 << map->bits) + i; wider && !map->overlaps[wider]; wider /= 2)
            map->overlaps[wider] = record;
    }
    return record;
}

static const struct page_list *get_pages(struct table_job *entry)
{
    assert(entry->is_secret);
    if (entry->decoded)
        return &entry->decoded->pages;
    CLEANUP(arena_deinit) struct arena scratch = {0};
    struct page_map map = map_new(entry, &scratch);
    size_t count = 0;
    for (const struct table_record *record = entry->records; record; record = record->next)
        if (record->is_live && record->kind == TABLE_RECORD_SECRET)
            count += map_offer(&map, record) == record;
    entry->decoded = base_alloc(1, sizeof *entry->decoded);
    struct page_list *list = &entry->decoded->pages;
    arena_allow(&entry->decoded->arena, count * sizeof *list->slots);
    list->slots = arena_alloc(&entry->decoded->arena, count, sizeof *list->slots);
    for (size_t i = 0; list->count < count; i = map.slots[i] ? end_slot(&map, map.slots[i]) : i + 1)
        if (map.slots[i])
            list->slots[list->count++].record = map.slots[i];
    return list;
}

// Compares a slot with a page that is no wider. Returns 0 if the slot's page covers that one.
static int compare_page(const void *element, const void *key)
{
    const struct secret_page own = ((const struct page_slot *)element)->record->page, *other = key;
    return own.number - (other->number << (16 - other->bits) >> (16 - own.bits));
}

// Returns the position of the page that covers `page`, or SIZE_MAX.
static size_t find_page(struct table_job *entry, struct secret_page page)
{
    const struct page_list *list = get_pages(entry);
    size_t at;
    return sorted_find(SORTED(list->slots, list->count, compare_page), &page, &at) ? at : SIZE_MAX;
}

// Returns NULL if there is no page at that position.
static const struct table_job_page *decode_page(struct table_job *entry, size_t at)
{
    const struct page_list *list = get_pages(entry);
    if (at >= list->count)
        return NULL;
    struct page_slot *slot = &list->slots[at];
    struct arena *arena = &entry->decoded->arena;
    if (!slot->page) {
        arena_allow(arena, sizeof *slot->page);
        slot->page = arena_alloc(arena, 1, sizeof *slot->page);
        slot->page->record = slot->record;
        int outcome = secret_decode(table_record_envelope(slot->record).body, arena, &slot->page->secret);
        assert(outcome == 0);
    }
    return slot->page;
}

const struct secret *table_job_secret(struct table_job *entry)
{
    return entry->active ? &decode_page(entry, find_page(entry, entry->active->page))->secret : NULL;
}

const struct table_job_page *table_job_page(struct table_job *entry, const struct node_id *node)
{
    const struct secret_page narrowest = {.bits = 16, .number = secret_page_of(node, 16)};
    return entry && entry->active ? decode_page(entry, find_page(entry, narrowest)) : NULL;
}

const struct table_job_page *table_job_next_page(struct table_job *entry, const struct table_job_page *last)
{
    return decode_page(entry, last ? find_page(entry, last->record->page) + 1 : 0);
}

// --- the index of resumes ----------------------------------------------------

struct lift {
    struct tree_node by_pause; // must be the first member
    const struct hash *pause;
    const struct table_record *resume;
};

static int compare_lift(const struct tree_node *node, const void *key)
{
    const struct lift *a = (const void *)node, *b = key;
    const int order = id_compare(a->pause, b->pause, sizeof *a->pause);
    return order ? order : table_record_compare(b->resume, a->resume);
}

static void add_lifts(struct table_job *job, const struct table_record *resume)
{
    if (!job->lifts) {
        job->lifts = base_alloc(1, sizeof *job->lifts);
        tree_init(job->lifts, compare_lift);
    }
    for (size_t i = 0; i < resume->lift_count; i++) {
        const struct lift lift = {.pause = &resume->lifts[i], .resume = resume};
        if (!tree_find(job->lifts, &lift))
            tree_add(job->lifts, base_copy(&lift, sizeof lift), &lift);
    }
}

static void remove_lifts(struct table_job *job, const struct table_record *resume)
{
    for (size_t i = 0; i < resume->lift_count; i++)
        free(tree_remove(job->lifts, &(struct lift){.pause = &resume->lifts[i], .resume = resume}));
}

// Returns the earliest resume that has ended the pause, or NULL.
static const struct table_record *find_resume(const struct table_job *job, const struct table_record *pause)
{
    // Precedes all resumes of the pause's incarnation
    const struct table_record start = {.incarnation = pause->incarnation};
    const struct lift key = {.pause = &pause->id.hash, .resume = &start}, *lift = &key;
    while (job->lifts && (lift = tree_find_after(job->lifts, lift)) && hash_equal(lift->pause, key.pause) &&
           lift->resume->incarnation == pause->incarnation)
        if (table_record_counts(lift->resume))
            return lift->resume;
    return NULL;
}

// --- the job and its record list ---------------------------------------------

struct table_job *table_job_new(const struct table_job_key *key)
{
    size_t namespace_size = strlen(key->namespace_name) + 1, name_size = strlen(key->name) + 1;
    assert(namespace_size <= NAME_SIZE && name_size <= NAME_SIZE);
    struct table_job *job = base_alloc(1, sizeof *job + namespace_size + name_size);
    job->is_secret = key->is_secret;
    job->name_offset = (uint8_t)namespace_size;
    memcpy(job->names, key->namespace_name, namespace_size);
    memcpy(job->names + namespace_size, key->name, name_size);
    return job;
}

void table_job_free(struct table_job *job)
{
    if (!job)
        return;
    cache_evict(job);
    while (job->lifts && job->lifts->count)
        free(tree_pop_any(job->lifts));
    free(job->lifts);
    while (job->records) {
        struct table_record *record = job->records;
        job->records = record->next;
        table_record_free(record);
    }
    free(job);
}

void table_job_get_name(const struct table_job *job, char out[NAME_JOB_SIZE])
{
    name_join_job(job->names, job->names + job->name_offset, out);
}

struct table_job_key table_job_get_key(const struct table_job *job)
{
    return (struct table_job_key){job->names, job->names + job->name_offset, job->is_secret};
}

int table_job_compare(const struct tree_node *node, const void *key)
{
    struct table_job_key mine = table_job_get_key((const struct table_job *)(const void *)node);
    const struct table_job_key *wanted = key;
    if (mine.is_secret != wanted->is_secret)
        return mine.is_secret ? 1 : -1;
    int order = strcmp(mine.namespace_name, wanted->namespace_name);
    return order ? order : strcmp(mine.name, wanted->name);
}

void table_job_add(struct table_job *job, struct table_record *record)
{
    struct table_record **link = &job->records;
    while (*link && table_record_compare(*link, record) < 0)
        link = &(*link)->next;
    record->next = *link;
    record->job = job;
    *link = record;
    job->record_count++;
    if (record->kind == TABLE_RECORD_RESUME)
        add_lifts(job, record);
}

void table_job_remove(struct table_job *job, struct table_record *record)
{
    struct table_record **link = &job->records;
    while (*link != record)
        link = &(*link)->next;
    *link = record->next;
    record->next = NULL;
    record->job = NULL;
    job->record_count--;
    job->open_pause_count -= record->is_live && record->kind == TABLE_RECORD_PAUSE;
    if (record->kind == TABLE_RECORD_RESUME)
        remove_lifts(job, record);
    if (job->active == record || job->is_secret)
        cache_evict(job);
    if (job->active == record)
        job->active = NULL;
}

// --- derived state -----------------------------------------------------------

struct derived {
    uint64_t incarnation;
    const struct table_record *active;
    const struct table_record *last_delete;
    struct page_map pages; // of a secret
};

static const struct table_record *find_first(const struct table_job *job, enum table_record_kind kind)
{
    const struct table_record *record = job->records;
    while (record && (record->kind != kind || !table_record_counts(record)))
        record = record->next;
    return record;
}

// Returns true if the author of the job's current definition, `active`, knew of the definition `record` when
// editing. A definition that lists no predecessors is assumed to be based on all earlier ones.
static bool was_seen(const struct table_record *active, const struct table_record *record)
{
    for (size_t i = 0; i < active->lift_count; i++)
        if (hash_equal(&active->lifts[i], &record->id.hash))
            return true;
    return active->lift_count == 0;
}

static bool is_concurrent(const struct table_record *active, const struct table_record *record)
{
    return record->version == active->version ||
           (record->version + 1 == active->version && !was_seen(active, record));
}

// Returns the record that is in effect in place of a definition or page, which may be that record itself.
// Returns NULL if the record does not compete. Call once for each record, in descending order.
static const struct table_record *find_winner(struct derived *derived, const struct table_record *record)
{
    if (!table_record_is_versioned(record) || !table_record_counts(record) ||
        record->incarnation != derived->incarnation)
        return NULL;
    return derived->pages.slots ? map_offer(&derived->pages, record) : derived->active;
}

// Returns true if the record lost to a concurrent `winner`, and the job has space for a further conflict.
static bool is_conflict(const struct table_job *job, const struct table_record *record,
                        const struct table_record *winner)
{
    const size_t count_max = job->is_secret ? TABLE_SECRET_CONFLICT_COUNT_MAX : TABLE_JOB_CONFLICT_COUNT_MAX;
    return winner && winner != record && job->conflict_count < count_max && is_concurrent(winner, record);
}

bool table_job_update_pause(struct table_job *job, struct table_record *record, struct fingerprint *live)
{
    const bool is_pause = record->kind == TABLE_RECORD_PAUSE;
    const bool is_live = job->active && record->incarnation == job->incarnation &&
                         table_record_counts(record) && !(is_pause && find_resume(job, record));
    if (is_pause)
        job->open_pause_count = job->open_pause_count - record->is_live + is_live;
    return table_record_set_live(record, is_live, live);
}

static void derived_init(struct derived *derived, const struct table_job *job)
{
    const struct table_record *definition =
        find_first(job, job->is_secret ? TABLE_RECORD_SECRET : TABLE_RECORD_DEFINITION);
    *derived = (struct derived){.last_delete = find_first(job, TABLE_RECORD_DELETE)};
    if (definition)
        derived->incarnation = definition->incarnation;
    if (derived->last_delete && derived->last_delete->incarnation > derived->incarnation)
        derived->incarnation = derived->last_delete->incarnation;
    if (incarnation_exists(derived->incarnation))
        derived->active = definition;
}

bool table_job_update(struct table_job *job, struct fingerprint *live)
{
    struct derived derived;
    CLEANUP(arena_deinit) struct arena arena = {0};
    derived_init(&derived, job);
    if (job->is_secret)
        derived.pages = map_new(job, &arena);
    bool is_changed = job->incarnation != derived.incarnation || job->active != derived.active;
    if (job->active != derived.active)
        cache_evict(job);
    job->is_withdrawn &= job->active == derived.active && job->records;
    job->incarnation = derived.incarnation;
    job->active = derived.active;
    job->conflict_count = 0;
    for (struct table_record *record = job->records; record; record = record->next) {
        if (table_record_is_pause_or_resume(record)) {
            is_changed |= table_job_update_pause(job, record, live);
            continue;
        }
        const struct table_record *winner = find_winner(&derived, record);
        const bool has_lost = is_conflict(job, record, winner);
        job->conflict_count += has_lost;
        is_changed |= table_record_set_live(
            record, has_lost || record == winner || record == derived.last_delete, live);
    }
    if (is_changed && job->is_secret)
        cache_evict(job);
    return is_changed;
}

void table_job_mark_fallbacks(struct table_job *job)
{
    AUTO_FREE struct highest {
        struct holder {
            struct node_id signer;
            bool is_void;
        } holder;
        uint64_t stamp;
        size_t unmarked_count; // of its pages; any other record counts as one page
    } *keys = NULL;
    size_t count = 0, capacity = 0;
    uint64_t incarnation = 0; // of the last record marked; definitions precede their pauses
    for (struct table_record *record = job->records; record; record = record->next) {
        record->is_fallback = table_job_is_last_good(record);
        record->is_hidden &= !record->is_live;
        const bool is_void = !table_record_counts(record);
        if (record->kind == TABLE_RECORD_OUTLINE || (is_void && table_record_is_pause_or_resume(record)))
            continue;
        if (table_record_is_pause_or_resume(record)) {
            record->is_fallback = record->incarnation == incarnation && incarnation < job->incarnation;
            continue;
        }
        const struct holder holder = {table_record_signer(record), is_void};
        struct highest *highest = FIND_BY(keys, count, holder, &holder);
        if (!highest) {
            highest = APPEND(keys, count, capacity);
            *highest = (struct highest){holder, record->stamp, (size_t)1 << record->page.bits};
        }
        if (highest->unmarked_count && highest->stamp == record->stamp) {
            highest->unmarked_count--;
            record->is_fallback = true;
            incarnation = is_void ? incarnation : record->incarnation;
        }
    }
}

bool table_job_outlasts_signer(const struct table_record *record, int64_t wall_ms)
{
    // No later record could undo a postdated one: the pauses and resumes of tasks are ordered by their
    // stamps, and a record is too old for a transient job that expires so late.
    if ((record->kind == TABLE_RECORD_RESUME ||
         transient_is_job(record->job->names + record->job->name_offset)) &&
        stamp_wall_ms(record->stamp) > wall_ms + LIMIT_STAMP_AHEAD_MS)
        return false;
    if (record->kind != TABLE_RECORD_DELETE)
        return record->is_live && !table_record_is_crafted(record->incarnation, wall_ms);
    const struct table_record *first = record->job->records;
    while (first && (first->kind != TABLE_RECORD_DELETE || !table_record_counts(first) ||
                     table_record_is_crafted(first->incarnation, wall_ms)))
        first = first->next;
    return record == first;
}

struct table_record *table_job_find_surplus(struct table_job *job)
{
    size_t counts[TABLE_RECORD_OUTLINE + 1] = {0};
    for (struct table_record *record = job->records; record; record = record->next) {
        const size_t count_max = record->kind == TABLE_RECORD_DELETE ? TABLE_JOB_OLD_DELETE_COUNT_MAX
                                                                     : TABLE_JOB_OLD_DEFINITION_COUNT_MAX;
        if (record->is_live || table_record_is_pause_or_resume(record) || ++counts[record->kind] <= count_max)
            continue;
        if (!record->is_fallback)
            return record;
        record->is_hidden = true;
    }
    return NULL;
}

struct table_job_own table_job_find_own(const struct table_job *job, const struct node_id *key)
{
    struct table_job_own own = {0};
    for (struct table_record *record = job->records; record; record = record->next) {
        const struct node_id signer = table_record_signer(record);
        if (!node_id_equal(&signer, key))
            continue;
        own.count++;
        own.pause_count += table_record_is_pause_or_resume(record);
        own.has_open_pause |= record->is_live && record->kind == TABLE_RECORD_PAUSE;
        if (!own.dispensable || !(record->is_live || table_job_is_last_good(record)))
            own.dispensable = record;
    }
    return own;
}

// --- queries -----------------------------------------------------------------

bool table_job_is_last_good(const struct table_record *record)
{
    const struct table_record *active = record->kind == TABLE_RECORD_DEFINITION ? record->job->active : NULL;
    return active && active->names_last_good && active->incarnation == record->incarnation &&
           hash_equal(&active->lifts[active->lift_count], &record->id.hash);
}

const struct table_record *table_job_last_good(const struct table_job *job)
{
    const struct table_record *record = job->active && job->active->names_last_good ? job->active : NULL;
    while (record && !table_job_is_last_good(record))
        record = record->next;
    return record && !table_record_is_denied(record) ? record : NULL;
}

bool table_job_moves_last_good(const struct table_record *record)
{
    if (!table_job_is_last_good(record) || table_record_is_denied(record) ||
        !table_job_is_runnable(record->job))
        return false;
    const struct node_id own = table_record_signer(record), other = table_record_signer(record->job->active);
    return node_id_equal(&own, &other);
}

const struct table_record *table_job_outline(const struct table_job *job)
{
    const struct table_record *outline = find_first(job, TABLE_RECORD_OUTLINE);
    if (!outline || outline->incarnation < job->incarnation)
        return NULL;
    const struct envelope envelope = table_record_envelope(outline);
    const struct hash definition = envelope_neighbour(&envelope);
    return !job->active || hash_equal(&definition, &job->active->id.hash) ||
                   table_record_compare(outline, job->active) < 0
               ? outline
               : NULL;
}

bool table_job_is_paused(const struct table_job *job, int64_t wall_ms)
{
    const struct table_record *pause = NULL;
    while ((pause = table_job_next_pause(job, pause)))
        if (!pause->until_ms || wall_ms < pause->until_ms)
            return true;
    return false;
}

enum table_job_state table_job_state_of(const struct table_job *job)
{
    if (!job || !job->incarnation)
        return TABLE_JOB_UNKNOWN;
    return incarnation_exists(job->incarnation) ? TABLE_JOB_EXISTS : TABLE_JOB_DELETED;
}

int64_t table_job_deleted_ms(const struct table_job *job, uint64_t incarnation)
{
    int64_t end_ms = INT64_MAX;
    for (const struct table_record *record = job->records; record; record = record->next)
        if (record->kind == TABLE_RECORD_DELETE && record->incarnation == incarnation + 1 &&
            table_record_counts(record))
            end_ms = MIN_OF(end_ms, stamp_wall_ms(record->stamp));
    return end_ms;
}

bool table_job_is_runnable(const struct table_job *job)
{
    return job->active && !table_record_is_denied(job->active);
}

enum permission table_job_permission(const struct table_job *job)
{
    return job->active ? job->active->permission : PERMISSION_GRANTED;
}

const struct table_record *table_job_next_record(const struct table_job *job, const struct table_record *last)
{
    const struct table_record *record = last ? last->next : job->records;
    while (record && record->is_hidden && !record->is_live)
        record = record->next;
    return record;
}

const struct table_record *table_job_next_pause(const struct table_job *job, const struct table_record *last)
{
    const struct table_record *record = table_job_next_record(job, last);
    while (record && !(record->is_live && record->kind == TABLE_RECORD_PAUSE))
        record = record->next;
    return record;
}

// Returns the wall time at which the pause expires or was first lifted, or INT64_MAX if neither applies.
static int64_t pause_end_ms(const struct table_job *job, const struct table_record *pause)
{
    const struct table_record *resume = find_resume(job, pause);
    const int64_t end_ms = pause->until_ms ? pause->until_ms : INT64_MAX;
    return resume ? MIN_OF(end_ms, stamp_wall_ms(resume->stamp)) : end_ms;
}

const struct table_record *table_job_find_ended_pause(const struct table_job *job, int64_t after_ms,
                                                      int64_t wall_ms, int64_t *ret_end_ms)
{
    const struct table_record *first = NULL;
    bool has_recent_resume = false; // usually false, which saves the lookups
    for (const struct table_record *record = job->records; record; record = record->next)
        has_recent_resume |= record->kind == TABLE_RECORD_RESUME && stamp_wall_ms(record->stamp) > after_ms;
    for (const struct table_record *record = job->records; record; record = record->next) {
        if (record->kind != TABLE_RECORD_PAUSE || record->incarnation != job->incarnation ||
            !table_record_counts(record) || (!has_recent_resume && record->until_ms <= after_ms) ||
            (first && first->stamp < record->stamp))
            continue;
        const int64_t end_ms = pause_end_ms(job, record);
        if (end_ms <= after_ms || end_ms > wall_ms)
            continue;
        first = record;
        *ret_end_ms = end_ms;
    }
    return first;
}

const struct table_record *table_job_next_conflict(const struct table_job *job,
                                                   const struct table_record *last)
{
    const struct table_record *record = table_job_next_record(job, last);
    while (record && !(record->is_live && table_record_is_versioned(record) && record != job->active))
        record = record->next;
    return record;
}
