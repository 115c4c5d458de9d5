#include "node/cli/client/shown_versions.h"

#include "crdt/table_record.h"
#include "node/cli/output/print.h"
#include "proto/record/incarnation.h"
#include "proto/record/transient_job.h"

enum level { INCARNATION, VERSION, STAMP, LEVEL_COUNT };

struct rank {
    const char *namespace_name, *name;
    uint64_t values[LEVEL_COUNT];
    bool is_secret;
};

// Its mark counts the job's waivers. Marks only rise, so a waiver starts a new set of them.
static struct hash key_of_waivers(const struct rank *rank)
{
    return seen_key(rank->is_secret ? SEEN_SHOWN_SECRET : SEEN_SHOWN, rank->namespace_name, rank->name);
}

// A mark holds the highest value at its level, among the records that agree at the levels before it.
static struct hash key_of(const struct trust *trust, const struct rank *rank, size_t level)
{
    CLEANUP(buffer_deinit) struct buffer name = {0};
    buffer_add_format(&name, "%s %llu", rank->name,
                      (unsigned long long)seen_get(trust->seen, key_of_waivers(rank)));
    for (size_t i = 0; i < level; i++)
        buffer_add_format(&name, " %llu", (unsigned long long)rank->values[i]);
    buffer_add_u8(&name, 0);
    return seen_key(rank->is_secret ? SEEN_SHOWN_SECRET : SEEN_SHOWN, rank->namespace_name,
                    (const char *)name.data);
}

// Returns false unless the record sets or deletes a job or secret that can have several versions.
static bool read_record(struct bytes record, struct arena *arena, struct envelope *envelope,
                        struct table_record_fields *fields)
{
    return !envelope_parse(record, envelope) && !table_record_read(envelope, arena, fields) &&
           (fields->is_secret || envelope->kind == ENVELOPE_DEFINITION ||
            envelope->kind == ENVELOPE_DELETE) &&
           !transient_is_job(fields->name);
}

static struct rank rank_of(const struct table_record_fields *fields)
{
    const bool exists = incarnation_exists(fields->incarnation);
    return (struct rank){fields->namespace_name,
                         fields->name,
                         {fields->incarnation, exists ? fields->version : 0, exists ? fields->stamp : 0},
                         fields->is_secret};
}

// Notes how many waivers the job had when the record was first listed. Returns true if there has been one
// since.
static bool was_waived(const struct trust *trust, const struct rank *rank, const struct record_id *id)
{
    const struct hash key = seen_key(SEEN_SHOWN, "", print_hex(id, HASH_SIZE).text);
    const uint64_t first = seen_get(trust->seen, key),
                   present = seen_get(trust->seen, key_of_waivers(rank)) + 1;
    if (!first)
        seen_raise_number(trust->seen, key, present);
    return first && first < present;
}

void shown_add(const struct trust *trust, struct bytes record, bool is_of_history)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields job;
    if (!read_record(record, &arena, &envelope, &job))
        return;
    const struct public_key *key = authority_log_find_key(&trust->log, &envelope.signer);
    if (!key)
        return;
    const struct record_id id = envelope_id(&envelope, &trust->log.fleet, key);
    struct permission_request request = table_record_request(&job);
    request.record = &id.hash; // a revocation may have kept it
    // The history has no id of a secret's record, so one that a revocation has made void counts too.
    if (job.is_secret ? !permission_was_granted(&trust->log, &envelope.signer, &request)
                      : !permission_is_accepted(permission_check(&trust->log, &envelope.signer, &request)))
        return;
    const struct rank rank = rank_of(&job);
    if (is_of_history && was_waived(trust, &rank, &id))
        return;
    for (size_t level = 0; level < (is_of_history ? LEVEL_COUNT : STAMP); level++)
        if (rank.values[level] > 1) // the first outranks nothing
            seen_raise_number(trust->seen, key_of(trust, &rank, level),
                              MIN_OF(rank.values[level], (uint64_t)INT64_MAX));
}

static bool is_outranked(const struct trust *trust, const struct rank *rank)
{
    for (size_t level = 0; level < LEVEL_COUNT; level++)
        if (seen_get(trust->seen, key_of(trust, rank, level)) > rank->values[level])
            return true;
    return false;
}

bool shown_outranks(const struct trust *trust, const struct definition *job)
{
    return is_outranked(
        trust,
        &(struct rank){job->namespace_name, job->name, {job->incarnation, job->version, job->stamp}, false});
}

bool shown_outranks_secret(const struct trust *trust, const char *namespace_name, const char *name,
                           const struct table_record *newest)
{
    const struct table_record *record = newest ? newest : &(const struct table_record){0};
    return is_outranked(
        trust,
        &(struct rank){namespace_name, name, {record->incarnation, record->version, record->stamp}, true});
}

void shown_waive(const struct trust *trust, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields fields;
    if (!read_record(record, &arena, &envelope, &fields))
        return;
    const struct rank rank = rank_of(&fields);
    const struct hash key = key_of_waivers(&rank);
    if (is_outranked(trust, &rank))
        seen_raise_number(trust->seen, key, seen_get(trust->seen, key) + 1);
}
