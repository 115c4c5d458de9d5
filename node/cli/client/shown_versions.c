#include "node/cli/client/shown_versions.h"

#include "crdt/table_record.h"
#include "node/cli/output/print.h"
#include "proto/record/transient_job.h"

enum level { INCARNATION, VERSION, STAMP, LEVEL_COUNT };

struct rank {
    const char *namespace_name, *name;
    uint64_t values[LEVEL_COUNT];
};

// A mark holds the highest value at its level, among the records that agree at the levels before it.
static struct hash key_of(const struct rank *rank, size_t level, bool is_waiver)
{
    CLEANUP(buffer_deinit) struct buffer name = {0};
    buffer_add_format(&name, "%s %d", rank->name, is_waiver);
    for (size_t i = 0; i < level; i++)
        buffer_add_format(&name, " %llu", (unsigned long long)rank->values[i]);
    buffer_add_u8(&name, 0);
    return seen_key(SEEN_SHOWN, rank->namespace_name, (const char *)name.data);
}

static struct rank rank_of(const struct definition *job)
{
    return (struct rank){job->namespace_name, job->name, {job->incarnation, job->version, job->stamp}};
}

void shown_add(const struct trust *trust, struct bytes record, bool with_stamp)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields job;
    if (envelope_parse(record, &envelope) ||
        (envelope.kind != ENVELOPE_DEFINITION && envelope.kind != ENVELOPE_DELETE) ||
        table_record_read(&envelope, &arena, &job) || job.is_secret || transient_is_job(job.name))
        return;
    const struct public_key *key = authority_log_find_key(&trust->log, &envelope.signer);
    if (!key)
        return;
    const struct record_id id = envelope_id(&envelope, &trust->log.fleet, key);
    struct permission_request request = table_record_request(&job);
    request.record = &id.hash; // a revocation may have kept it
    if (!permission_is_accepted(permission_check(&trust->log, &envelope.signer, &request)))
        return;
    const struct rank rank = envelope.kind == ENVELOPE_DEFINITION
                                 ? rank_of(&job.body.definition)
                                 : (struct rank){job.namespace_name, job.name, {job.incarnation}};
    for (size_t level = 0; level < (with_stamp ? LEVEL_COUNT : STAMP); level++)
        if (rank.values[level] > 1) // the first outranks nothing
            seen_raise_number(trust->seen, key_of(&rank, level, false),
                              MIN_OF(rank.values[level], (uint64_t)INT64_MAX));
}

// Returns the mark at this level if it outranks `rank` and is not waived, otherwise 0.
static uint64_t find_higher(const struct trust *trust, const struct rank *rank, size_t level)
{
    const uint64_t mark = seen_get(trust->seen, key_of(rank, level, false));
    return mark > rank->values[level] && mark > seen_get(trust->seen, key_of(rank, level, true)) ? mark : 0;
}

bool shown_outranks(const struct trust *trust, const struct definition *job)
{
    const struct rank rank = rank_of(job);
    for (size_t level = 0; level < LEVEL_COUNT; level++)
        if (find_higher(trust, &rank, level))
            return true;
    return false;
}

void shown_waive(const struct trust *trust, const struct definition *job)
{
    const struct rank rank = rank_of(job);
    for (size_t level = 0; level < LEVEL_COUNT; level++) {
        const uint64_t mark = find_higher(trust, &rank, level);
        if (mark)
            seen_raise_number(trust->seen, key_of(&rank, level, true), mark);
    }
}
