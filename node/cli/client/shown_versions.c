#include "node/cli/client/shown_versions.h"

#include "crdt/table_record.h"
#include "node/cli/output/print.h"
#include "proto/record/transient_job.h"

// The marks of a job are its highest incarnation (level 0), and the highest version of each incarnation (that
// level).
struct rank {
    const char *namespace_name, *name;
    uint64_t level, value;
};

static const char ANY[] = "any", WAIVED[] = "waived";

static struct hash key_of(const struct rank *rank, const char *holder)
{
    AUTO_FREE char *name = print_new("%s %llu %s", rank->name, (unsigned long long)rank->level, holder);
    return seen_key(SEEN_SHOWN, rank->namespace_name, name);
}

static struct hash key_of_grant(const struct rank *rank, const struct authority_log_operator *signer)
{
    return key_of(
        rank,
        print_format("%s %zu", print_hex(&signer->id, sizeof signer->id).text, signer->grant_count).text);
}

static void add(const struct trust *trust, struct rank rank, const struct authority_log_operator *signer)
{
    if (rank.value <= 1) // outranks nothing
        return;
    seen_raise_number(trust->seen, key_of(&rank, ANY), rank.value);
    seen_raise_number(trust->seen, key_of_grant(&rank, signer), rank.value);
}

void shown_add(const struct trust *trust, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields job;
    if (envelope_parse(record, &envelope) ||
        (envelope.kind != ENVELOPE_DEFINITION && envelope.kind != ENVELOPE_DELETE) ||
        table_record_read(&envelope, &arena, &job) || job.is_secret || transient_is_job(job.name))
        return;
    const struct permission_request request = table_record_request(&job);
    const struct authority_log_operator *signer = authority_log_find_operator(&trust->log, &envelope.signer);
    if (!signer || !permission_is_accepted(permission_check(&trust->log, &envelope.signer, &request)))
        return;
    add(trust, (struct rank){job.namespace_name, job.name, 0, job.incarnation}, signer);
    if (envelope.kind == ENVELOPE_DEFINITION)
        add(trust, (struct rank){job.namespace_name, job.name, job.incarnation, job.body.definition.version},
            signer);
}

static bool is_outranked(const struct trust *trust, struct rank rank)
{
    const uint64_t highest = seen_get(trust->seen, key_of(&rank, ANY)); // spares most jobs the search
    const uint64_t floor = MAX_OF(rank.value, seen_get(trust->seen, key_of(&rank, WAIVED)));
    for (size_t i = 0; highest > floor && i < trust->log.operator_count; i++) {
        const struct authority_log_operator *signer = &trust->log.operators[i];
        if (!signer->is_revoked && seen_get(trust->seen, key_of_grant(&rank, signer)) > floor)
            return true;
    }
    return false;
}

static struct rank rank_of(const struct definition *job, bool is_version)
{
    return (struct rank){job->namespace_name, job->name, is_version ? job->incarnation : 0,
                         is_version ? job->version : job->incarnation};
}

bool shown_outranks(const struct trust *trust, const struct definition *job)
{
    return is_outranked(trust, rank_of(job, false)) || is_outranked(trust, rank_of(job, true));
}

void shown_waive(const struct trust *trust, const struct definition *job)
{
    for (int is_version = 0; is_version < 2; is_version++) {
        const struct rank rank = rank_of(job, is_version);
        if (is_outranked(trust, rank))
            seen_raise_number(trust->seen, key_of(&rank, WAIVED), seen_get(trust->seen, key_of(&rank, ANY)));
    }
}
