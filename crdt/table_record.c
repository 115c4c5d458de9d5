#include "crdt/table_record.h"

#include "crdt/hlc_stamp.h"
#include "proto/base/time_units.h"
#include "proto/record/job_outline.h"
#include "proto/record/secret_record.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>
#include <string.h>

// How long a resume record is kept. Once it is dropped, a peer could resend the pause that it ended, which at
// worst pauses the job again.
#define RESUME_REMEMBER_MS (400 * DAY_MS)

// Collects the ids of the versions that the author of a job definition had seen: the version that was edited,
// and the conflicting versions that the edit resolves.
static int read_seen(const struct definition *definition, struct arena *arena,
                     struct table_record_fields *fields)
{
    struct hash *seen;
    if (hash_is_zero(&definition->edited_from))
        return 0;
    seen = arena_alloc(arena, definition->settle_count + 1, sizeof *seen);
    if (!seen)
        return TABLE_RECORD_MALFORMED;
    seen[0] = definition->edited_from;
    if (definition->settle_count)
        memcpy(seen + 1, definition->settles, definition->settle_count * sizeof *seen);
    fields->lifts = seen;
    fields->lift_count = definition->settle_count + 1;
    return 0;
}

static uint64_t schedule_tag_of(const struct definition *definition)
{
    const struct hash settings = definition_schedule(definition);
    struct hasher hasher;
    hasher_start(&hasher, "katydid-schedule-tag-1");
    hasher_add(&hasher, settings.b, sizeof settings.b);
    hasher_add_u64(&hasher, definition->schedule_version);
    hasher_add_u64(&hasher, definition->since);
    for (size_t i = 0; i < definition->trigger_id_count; i++) {
        const struct trigger_id *id = &definition->trigger_ids[i];
        hasher_add_u64(&hasher, id->schedule_version);
        hasher_add_u64(&hasher, id->since);
        hasher_add_u64(&hasher, id->number);
    }
    const struct hash tag = hasher_finish(&hasher);
    return bytes_load(tag.b, sizeof(uint64_t));
}

static int decode_version(const struct envelope *envelope, struct arena *arena, struct definition *ret)
{
    return (envelope->kind == ENVELOPE_OUTLINE ? outline_decode : definition_decode)(envelope->body, arena,
                                                                                     ret);
}

static int read_definition(const struct envelope *envelope, struct arena *arena,
                           struct table_record_fields *fields)
{
    struct definition definition;
    if (decode_version(envelope, arena, &definition) != 0)
        return TABLE_RECORD_MALFORMED;
    fields->kind = envelope->kind == ENVELOPE_OUTLINE ? TABLE_RECORD_OUTLINE : TABLE_RECORD_DEFINITION;
    memcpy(fields->namespace_name, definition.namespace_name, NAME_SIZE);
    memcpy(fields->name, definition.name, NAME_SIZE);
    fields->body.definition = definition;
    fields->incarnation = definition.incarnation;
    fields->version = definition.version;
    fields->stamp = definition.stamp;
    fields->authority_number = definition.authority_number;
    return read_seen(&definition, arena, fields);
}

static int read_secret(struct bytes body, struct arena *arena, struct table_record_fields *fields)
{
    struct secret secret;
    if (secret_decode(body, arena, &secret) != 0)
        return TABLE_RECORD_MALFORMED;
    fields->kind = TABLE_RECORD_SECRET;
    fields->is_secret = true;
    memcpy(fields->namespace_name, secret.namespace_name, NAME_SIZE);
    memcpy(fields->name, secret.name, NAME_SIZE);
    fields->body.secret = secret;
    fields->incarnation = secret.incarnation;
    fields->version = secret.version;
    fields->page = secret.page;
    fields->stamp = secret.stamp;
    fields->authority_number = secret.authority_number;
    return 0;
}

static int read_pause(struct bytes body, struct arena *arena, struct table_record_fields *fields)
{
    struct pause pause;
    if (pause_decode(body, arena, &pause) != 0)
        return TABLE_RECORD_MALFORMED;
    fields->kind = pause.lift_count ? TABLE_RECORD_RESUME : TABLE_RECORD_PAUSE;
    memcpy(fields->namespace_name, pause.namespace_name, NAME_SIZE);
    memcpy(fields->name, pause.name, NAME_SIZE);
    fields->body.pause = pause;
    fields->incarnation = pause.incarnation;
    fields->stamp = pause.stamp;
    fields->authority_number = pause.authority_number;
    fields->until_ms = pause.lift_count ? 0 : pause.until_ms;
    fields->lifts = pause.lifts;
    fields->lift_count = pause.lift_count;
    if (pause.lift_count)
        fields->expires_ms = stamp_wall_ms(pause.stamp) + RESUME_REMEMBER_MS;
    else if (pause.until_ms)
        fields->expires_ms = pause.until_ms + DAY_MS;
    return 0;
}

static int read_delete(struct bytes body, struct arena *arena, struct table_record_fields *fields)
{
    struct removal removal;
    if (removal_decode(body, arena, &removal) != 0)
        return TABLE_RECORD_MALFORMED;
    fields->kind = TABLE_RECORD_DELETE;
    fields->is_secret = removal.is_secret;
    memcpy(fields->namespace_name, removal.namespace_name, NAME_SIZE);
    memcpy(fields->name, removal.name, NAME_SIZE);
    fields->body.removal = removal;
    fields->incarnation = removal.incarnation;
    fields->stamp = removal.stamp;
    fields->authority_number = removal.authority_number;
    return 0;
}

static int read_request(struct bytes body, struct arena *arena, struct table_record_fields *fields)
{
    struct run_request request;
    if (run_request_decode(body, arena, &request) != 0)
        return TABLE_RECORD_MALFORMED;
    fields->kind = TABLE_RECORD_RUN_REQUEST;
    memcpy(fields->namespace_name, request.namespace_name, NAME_SIZE);
    memcpy(fields->name, request.name, NAME_SIZE);
    fields->body.request = request;
    fields->incarnation = request.incarnation;
    fields->stamp = request.stamp;
    fields->authority_number = request.authority_number;
    fields->is_cancel = request.action == RUN_REQUEST_CANCEL;
    fields->until_ms = request.not_after_ms;
    fields->expires_ms = request.not_after_ms + DAY_MS;
    return 0;
}

static int read_fields(const struct envelope *envelope, struct arena *arena,
                       struct table_record_fields *ret_fields)
{
    *ret_fields = (struct table_record_fields){0};
    switch (envelope->kind) {
    case ENVELOPE_DEFINITION:
    case ENVELOPE_OUTLINE:
        return read_definition(envelope, arena, ret_fields);
    case ENVELOPE_SECRET:
        return read_secret(envelope->body, arena, ret_fields);
    case ENVELOPE_PAUSE:
        return read_pause(envelope->body, arena, ret_fields);
    case ENVELOPE_DELETE:
        return read_delete(envelope->body, arena, ret_fields);
    case ENVELOPE_RUN_REQUEST:
        return read_request(envelope->body, arena, ret_fields);
    default:
        return TABLE_RECORD_WRONG_KIND;
    }
}

int table_record_read(const struct envelope *envelope, struct arena *arena,
                      struct table_record_fields *ret_fields)
{
    const int outcome = read_fields(envelope, arena, ret_fields);
    if (outcome || ret_fields->is_secret || !transient_is_job(ret_fields->name))
        return outcome;
    // One-off work is never edited. Otherwise `history` would have to search for the version that a request
    // starts.
    const struct definition *job = &ret_fields->body.definition;
    if (ret_fields->kind == TABLE_RECORD_DEFINITION && (job->incarnation != 1 || job->version != 1))
        return TABLE_RECORD_MALFORMED;
    ret_fields->expires_ms = transient_expires_ms(ret_fields->name);
    return ret_fields->expires_ms - stamp_wall_ms(ret_fields->stamp) > TRANSIENT_LIFE_MS_MAX
               ? TABLE_RECORD_MALFORMED
               : 0;
}

struct permission_request table_record_request(const struct table_record_fields *fields)
{
    switch (fields->kind) {
    case TABLE_RECORD_DEFINITION:
    case TABLE_RECORD_OUTLINE:
        return permission_for_definition(&fields->body.definition);
    case TABLE_RECORD_SECRET:
        return permission_for_secret(&fields->body.secret);
    case TABLE_RECORD_PAUSE:
    case TABLE_RECORD_RESUME:
        return permission_for_pause(&fields->body.pause);
    case TABLE_RECORD_DELETE:
        return permission_for_removal(&fields->body.removal);
    case TABLE_RECORD_RUN_REQUEST:
        break;
    }
    return permission_for_request(&fields->body.request);
}

static size_t wildcard_bytes_of(const char *const *patterns, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += strlen(patterns[i]) - strcspn(patterns[i], "*?");
    return bytes;
}

static uint16_t count_wildcard_bytes(const struct definition *definition)
{
    size_t bytes = wildcard_bytes_of(definition->selectors, definition->selector_count);
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        bytes += wildcard_bytes_of(trigger->jobs, trigger->job_count) +
                 wildcard_bytes_of(&trigger->name, trigger->name != NULL);
    }
    static_assert(LIMIT_DEFINITION_SIZE_MAX <= UINT16_MAX, "the patterns are part of a definition");
    return (uint16_t)bytes;
}

bool table_record_is_crafted(uint64_t incarnation, int64_t wall_ms)
{
    return incarnation > stamp_of_wall_ms(wall_ms);
}

uint32_t table_record_weigh_trigger(const struct definition *definition,
                                    const struct definition_trigger *trigger)
{
    enum { PATTERN_WEIGHT = 32 };  // about the root of the default share, as n such jobs can have n * n links
    enum { CHANNEL_WEIGHT = 200 }; // an alert channel reviews every unhealthy job once a second
    uint32_t weight = trigger->kind == DEFINITION_ALERT ? CHANNEL_WEIGHT : !trigger->job_count;
    // Each change of owner compares a pattern with all stored events, and after an inner star that takes time
    // in the square of their length. Each computation of a worker's view compares them too.
    const char *star = trigger->kind == DEFINITION_EVENT ? strchr(trigger->name, '*') : NULL;
    if ((star && star[1]) || (trigger->kind == DEFINITION_EVENT && definition_allows_workers(definition) &&
                              strpbrk(trigger->name, "*?")))
        weight += PATTERN_WEIGHT - 1;
    for (size_t k = 0; k < trigger->job_count; k++)
        weight += strpbrk(trigger->jobs[k], "*?") ? PATTERN_WEIGHT : 1;
    return weight;
}

uint32_t table_record_weigh(const struct table_record_fields *fields)
{
    const struct definition *definition = &fields->body.definition;
    uint32_t weight = 0;
    if (fields->kind != TABLE_RECORD_DEFINITION)
        return 0;
    for (size_t i = 0; i < definition->trigger_count; i++)
        weight += table_record_weigh_trigger(definition, &definition->triggers[i]);
    return weight ? weight : !transient_is_job(definition->name);
}

struct table_record *table_record_new(const struct record_id *id, const struct table_record_fields *fields,
                                      struct bytes envelope)
{
    assert(envelope.size <= LIMIT_RECORD_SIZE_MAX);
    struct table_record *record = base_alloc(1, sizeof *record + envelope.size);
    record->id = *id;
    record->stamp = fields->stamp;
    record->incarnation = fields->incarnation;
    record->version = fields->version;
    record->page = fields->page;
    if (fields->kind == TABLE_RECORD_DEFINITION || fields->kind == TABLE_RECORD_OUTLINE)
        record->schedule_tag = schedule_tag_of(&fields->body.definition);
    record->authority_number = fields->authority_number;
    record->until_ms = fields->until_ms;
    record->expires_ms = fields->expires_ms;
    record->kind = (uint8_t)fields->kind;
    record->trigger_weight = table_record_weigh(fields);
    record->size = (uint32_t)envelope.size;
    memcpy(record->envelope, envelope.data, envelope.size);
    if (fields->kind == TABLE_RECORD_DEFINITION) {
        record->wildcard_bytes = count_wildcard_bytes(&fields->body.definition);
        record->task_count = (uint16_t)fields->body.definition.batch.count;
        record->names_last_good = !hash_is_zero(&fields->body.definition.fallback);
    }
    if (fields->kind == TABLE_RECORD_RUN_REQUEST)
        record->run_count = (uint16_t)run_request_run_count(&fields->body.request);
    const size_t id_count = fields->lift_count + record->names_last_good;
    record->lifts = id_count ? base_alloc(id_count, sizeof *record->lifts) : NULL;
    record->lift_count = (uint32_t)fields->lift_count;
    for (size_t i = 0; i < id_count; i++)
        record->lifts[i] = i < fields->lift_count ? fields->lifts[i] : fields->body.definition.fallback;
    return record;
}

// Returns true if the record was in its signer's scope, and that has never changed.
static bool is_still_in_scope(const struct authority_log *log, const struct table_record *record,
                              const struct authority_log_operator *signer)
{
    const bool only_grew = !log->has_fork && authority_log_get_head(log).number % LIMIT_AUTHORITY_TERM_SPAN;
    return only_grew && signer && signer->grant_count == 1 &&
           (record->permission == PERMISSION_GRANTED ||
            (record->permission == PERMISSION_REVOKED && signer->is_revoked));
}

// Avoids decoding the record where it can, because one event rechecks all of them.
enum permission table_record_authorize(const struct authority_log *log, const struct table_record *record)
{
    const struct envelope envelope = table_record_envelope(record);
    const struct authority_log_operator *signer = authority_log_find_operator(log, &envelope.signer);
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct table_record_fields fields;
    if (is_still_in_scope(log, record, signer))
        return signer->is_revoked
                   ? permission_of_revoked(log, &envelope.signer, &record->id.hash, record->incarnation)
                   : PERMISSION_GRANTED;
    int outcome = table_record_read(&envelope, &arena, &fields);
    assert(outcome == 0);
    struct permission_request request = table_record_request(&fields);
    request.record = &record->id.hash;
    return permission_check(log, &envelope.signer, &request);
}

void table_record_free(struct table_record *record)
{
    if (record)
        free(record->lifts);
    free(record);
}

struct bytes table_record_bytes(const struct table_record *record)
{
    return bytes_of(record->envelope, record->size);
}

struct envelope table_record_envelope(const struct table_record *record)
{
    struct envelope envelope;
    int outcome = envelope_parse(table_record_bytes(record), &envelope);
    assert(outcome == 0); // the envelope was parsed when the record was added
    return envelope;
}

struct node_id table_record_signer(const struct table_record *record)
{
    // Without parsing, because a job's limits scan thousands of records for each new one
    struct node_id signer;
    memcpy(signer.b, record->envelope + ENVELOPE_SIGNER_OFFSET, sizeof signer.b);
    return signer;
}

void table_record_definition(const struct table_record *record, struct arena *arena, struct definition *ret)
{
    assert(table_record_places_job(record));
    const struct envelope envelope = table_record_envelope(record);
    int outcome = decode_version(&envelope, arena, ret);
    assert(outcome == 0);
}

struct definition table_record_as_definition(const struct table_record *record, struct arena *arena)
{
    struct definition definition = {0};
    if (record && record->kind == TABLE_RECORD_DEFINITION)
        table_record_definition(record, arena, &definition);
    return definition;
}

bool table_record_outline(const struct table_record *record, const struct authority_log *log,
                          struct buffer *out)
{
    const struct envelope envelope = table_record_envelope(record);
    const struct public_key *key = authority_log_find_key(log, &envelope.signer);
    return record->kind == TABLE_RECORD_DEFINITION && key && outline_derive(&envelope, &log->fleet, key, out);
}

bool table_record_places_job(const struct table_record *record)
{
    return record->kind == TABLE_RECORD_DEFINITION || record->kind == TABLE_RECORD_OUTLINE;
}

void table_record_pause(const struct table_record *record, struct arena *arena, struct pause *ret)
{
    assert(table_record_is_pause_or_resume(record));
    int outcome = pause_decode(table_record_envelope(record).body, arena, ret);
    assert(outcome == 0);
}

void table_record_run_request(const struct table_record *record, struct arena *arena, struct run_request *ret)
{
    assert(record->kind == TABLE_RECORD_RUN_REQUEST);
    int outcome = run_request_decode(table_record_envelope(record).body, arena, ret);
    assert(outcome == 0);
}

bool table_record_set_live(struct table_record *record, bool is_live, struct fingerprint *live)
{
    if (record->is_live == is_live)
        return false;
    if (is_live)
        fingerprint_add(live, &record->id.hash);
    else
        fingerprint_remove(live, &record->id.hash);
    record->is_live = is_live;
    return true;
}

bool table_record_is_versioned(const struct table_record *record)
{
    return record->kind == TABLE_RECORD_DEFINITION || record->kind == TABLE_RECORD_SECRET;
}

bool table_record_is_pause_or_resume(const struct table_record *record)
{
    return record->kind == TABLE_RECORD_PAUSE || record->kind == TABLE_RECORD_RESUME;
}

bool table_record_counts(const struct table_record *record)
{
    return permission_is_accepted(record->permission);
}

bool table_record_is_denied(const struct table_record *record)
{
    return record->permission != PERMISSION_GRANTED;
}

bool table_record_is_sibling(const struct table_record *a, const struct table_record *b)
{
    const struct node_id signers[] = {table_record_signer(a), table_record_signer(b)};
    return a->version == b->version && a->stamp == b->stamp && a->page.bits == b->page.bits &&
           node_id_equal(&signers[0], &signers[1]);
}

int table_record_compare(const struct table_record *a, const struct table_record *b)
{
    if (a->incarnation != b->incarnation)
        return a->incarnation > b->incarnation ? -1 : 1;
    if (a->version != b->version)
        return a->version > b->version ? -1 : 1;
    if (a->stamp != b->stamp)
        return a->stamp > b->stamp ? -1 : 1;
    return memcmp(&b->id, &a->id, sizeof a->id);
}
