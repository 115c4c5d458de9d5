#include "node/core/jobs/causes/run_parameters.h"

#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/table_record.h"
#include "node/core/event.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/ledger/audit_entry.h"
#include "node/ledger/kept_sets.h"
#include "node/ledger/parameters_use.h"
#include "node/ledger/row_accessors.h"
#include "proto/record/parameters.h"

static struct bytes if_own(struct bytes set, struct node_id signer, bool is_event)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    return parameters_open_own(set, &signer, is_event, &arena, &(struct parameter_set){0})
               ? set
               : (struct bytes){0};
}

static struct bytes find_in_cause(const struct trigger_sources *sources, const struct hash *cause,
                                  struct arena *arena)
{
    const struct event_set_item *item = event_set_find(&sources->self->events, cause);
    struct envelope envelope;
    struct event_record event;
    if (item && !envelope_parse(event_set_envelope(item), &envelope) &&
        !event_record_decode(envelope.body, arena, &event))
        return if_own(event.parameters, item->signer, true);
    const struct table_run_request *row = jobs_find_request(sources->jobs, cause);
    return row ? if_own(row->body.parameters, table_record_signer(row->record), false) : (struct bytes){0};
}

static struct bytes find_in_completion(const struct completions_item *item, struct arena *arena)
{
    struct event_row row = {.envelope = buffer_view(&item->envelope), .index = item->index};
    return item->result.root.parameters && row_decode(arena, &row) ? row_parameters(&row) : (struct bytes){0};
}

uint64_t run_parameters_of_cause(const struct trigger_sources *sources, const struct attempts_key *key)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    return parameters_tag(find_in_cause(sources, &key->cause, &arena));
}

void run_parameters_note_part(struct join_key *key, struct bytes proof)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct reader reader = reader_of(proof);
    struct event_row row = {0};
    (void)completions_read_proof(&reader, &row);
    if (key->parameters.size || !row_decode(&arena, &row) || !row_status(&row) || !row_root(&row).parameters)
        return;
    key->key.root.parameters = row_root(&row).parameters;
    buffer_add(&key->parameters, row_parameters(&row).data, row_parameters(&row).size);
}

void run_parameters_keep(const struct jobs *jobs, const struct event_row *row)
{
    struct job *job = row_occurrence(row) && row_parameters(row).size ? jobs_find(jobs, row_job(row)) : NULL;
    if (job)
        attempts_keep_set(&job->attempts, row_parameters(row));
}

// The cache gets a mark instead of the record, which a node can get into it in other ways.
static struct hash mark_of(struct bytes record)
{
    return hash_tagged("katydid-logged-set", record);
}

void run_parameters_note_logged(struct self *self, struct bytes record, const struct node_id *signer)
{
    if (!record.size || !if_own(record, *signer, true).size) // an override gets its own entry
        return;
    const struct hash mark = mark_of(record);
    verified_records_add(&self->verified, bytes_of(&mark, sizeof mark));
}

// Returns true if a request of the set's signer carries it, which outlasts the mark in the cache. A key can
// sign tens of thousands, so only the oldest are searched; a miss costs no more than a second entry.
static bool is_in_request(const struct table *table, const struct parameter_set *set)
{
    enum { SEARCHED_COUNT_MAX = 512 };
    char job[NAME_JOB_SIZE];
    if (!set->first_job)
        return false;
    name_join_job(set->namespace_name, set->first_job, job);
    const struct table_run_request *row = NULL;
    for (size_t count = 0;
         count < SEARCHED_COUNT_MAX && (row = table_next_request_of(table, job, RUN_REQUEST_RUN, row));
         count++)
        if (bytes_equal(row->body.parameters, set->envelope.raw))
            return if_own(set->envelope.raw, table_record_signer(row->record), false).size > 0;
    return false;
}

void run_parameters_audit(struct self *self, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct parameter_set set;
    struct record_id id;
    char hash[2 * HASH_SIZE + 1];
    if (!record.size)
        return;
    const struct hash mark = mark_of(record);
    if (verified_records_has(&self->verified, bytes_of(&mark, sizeof mark)) ||
        !parameters_open(record, &arena, &set))
        return;
    const struct authority_log_operator *signer =
        authority_log_find_operator(&self->authority, &set.envelope.signer);
    if (!signer || envelope_verify(&set.envelope, &self->fleet, &signer->key, &id))
        return;
    verified_records_add(&self->verified, bytes_of(&mark, sizeof mark));
    if (!set.overridden.size && is_in_request(&self->table, &set))
        return;
    if (set.overridden.size || audit_has_event_entries(&self->authority))
        outbox_write(&self->outbox,
                     &(struct effect_write){
                         .kind = EFFECT_WRITE_AUDIT,
                         .class = self->storage == EVENT_STORAGE_OK ? EFFECT_WRITE_MUST : EFFECT_WRITE_MAY,
                         .is_restricted = share_key_is_restricted(&self->authority, &signer->id),
                         .stamp = stamp_of_wall_ms(self->wall_ms),
                         .envelope = record});
    hex_encode(&id, HASH_SIZE, hash);
    outbox_notice(&self->outbox, EFFECT_INFO, "audit: record %.32s: %s set variables for a chain in %s", hash,
                  signer->name, set.namespace_name);
}

// Returns the set with this tag, or else its redacted form, or nothing.
static struct bytes find_set(const struct trigger_sources *sources, const struct job *job,
                             const struct hash *cause, uint64_t tag, struct arena *arena)
{
    struct bytes set = kept_sets_find(job->attempts.sets, tag);
    if (!set.size)
        set = find_in_cause(sources, cause, arena);
    bool is_whole = set.size && !parameters_is_redacted(set);
    for (size_t i = sources->completions.count; !is_whole && i-- > 0;) {
        if (sources->completions.items[i]->result.root.parameters != tag)
            continue;
        CLEANUP(arena_deinit) struct arena scratch = {0};
        const struct bytes found = find_in_completion(sources->completions.items[i], &scratch);
        if (parameters_tag(found) != tag || (set.size && parameters_is_redacted(found)))
            continue;
        set = bytes_of(arena_keep(arena, found.data, found.size), found.size);
        is_whole = !parameters_is_redacted(set);
    }
    return set;
}

struct node_id run_parameters_find_overrider(const struct trigger_sources *sources, const struct job *job,
                                             const struct attempts_key *key)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct attempts_row *run = attempts_find(&job->attempts, key);
    struct parameter_set set;
    if (!run || !run->root.parameters ||
        !parameters_open(find_set(sources, job, &key->cause, run->root.parameters, &arena), &arena, &set) ||
        !parameters_override(&set, jobs_definition(sources->jobs, job)))
        return (struct node_id){{0}};
    return set.envelope.signer;
}

// Returns a copy in `copies` of what the run's records may hold of the set with this tag. If that is not all,
// clears `cause_record`, which has the set too.
static struct bytes copy_set(const struct trigger_sources *sources, const struct ledger_occurrence *run,
                             uint64_t tag, struct bytes *cause_record, struct arena *copies)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    CLEANUP(buffer_deinit) struct buffer redacted = {0};
    struct job *job = tag ? jobs_find(sources->jobs, run->job) : NULL;
    if (!job)
        return (struct bytes){0};
    struct bytes record = find_set(sources, job, &run->cause, tag, &arena);
    struct parameter_set set;
    run_parameters_audit(sources->self, record);
    attempts_keep_set(&job->attempts, record);
    if (parameters_open(record, &arena, &set) &&
        !parameters_may_read(&sources->self->authority, &job->spec.signer, set.namespace_name)) {
        parameters_redact(&set, &redacted);
        record = buffer_view(&redacted);
        *cause_record = (struct bytes){0};
    }
    if (jobs_is_task(job, &run->target))
        return (struct bytes){0};
    return bytes_of(arena_keep(copies, record.data, record.size), record.size);
}

void run_parameters_attach(const struct trigger_sources *sources, struct ledger_writer *writer)
{
    for (size_t i = 0; i < writer->claim_count; i++) {
        struct ledger_claim *item = &writer->claims[i];
        item->parameters =
            copy_set(sources, &item->occurrence, item->root.parameters, &item->cause_record, &writer->copies);
    }
    for (size_t i = 0; i < writer->result_count; i++) {
        struct ledger_result *item = &writer->results[i];
        item->parameters =
            copy_set(sources, &item->occurrence, item->root.parameters, &item->cause_record, &writer->copies);
    }
    for (size_t i = 0; i < writer->skip_count; i++) {
        struct ledger_skip *item = &writer->skips[i];
        item->parameters =
            copy_set(sources, &item->occurrence, item->root.parameters, &item->cause_record, &writer->copies);
    }
}

void run_parameters_prove(struct trigger_sources *sources, const struct completions_item *item)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope set;
    if (!envelope_parse(find_in_completion(item, &arena), &set) && !node_id_is_zero(&set.signer))
        runner_feed_node(sources->self, &set.signer);
}
