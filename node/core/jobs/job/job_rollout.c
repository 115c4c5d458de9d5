#define MODULE job_rollout
#include "node/core/jobs/job/job_rollout.h"

#include "crdt/directory_node.h"
#include "crdt/secret_reach.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/services.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/ledger/ensure_cause.h"
#include "node/ledger/service_digest.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

void rollout_free(struct job *job)
{
    if (!job->rollout)
        return;
    rollout_record_deinit(&job->rollout->record);
    free(job->rollout->partners);
    free(job->rollout->problem);
    free(job->rollout);
    OWN(job, rollout) = NULL;
}

// --- the two versions ---

static struct rollout_version version_of(const struct jobs *jobs, const struct table_record *record,
                                         const struct definition *definition)
{
    const bool is_old_service =
        definition_is_service(definition) && !definition->release; // signed before 1.2
    return (struct rollout_version){.id = record->id.hash,
                                    .digest = service_digest(definition),
                                    .signer = table_record_signer(record),
                                    .files = definition->files.attached,
                                    .number = definition->version,
                                    .release = is_old_service ? definition->stamp : definition->release,
                                    .secrets_stamp = services_secrets_stamp(jobs, definition, INT64_MAX)};
}

static void read_versions(const struct jobs *jobs, const struct job *job, struct job_rollout *rollout)
{
    const struct self *self = jobs->self;
    const struct definition *current = jobs_definition(jobs, job);
    const struct table_record *record = table_job_last_good(job->row);
    const struct directory_node *node = directory_find(&self->directory, &self->id);
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct definition fallback = table_record_as_definition(record, &arena);
    struct permission_request naming = permission_for_fallback(current, &fallback);
    naming.record = &job->row->active->id.hash;
    const struct node_id signer = table_record_signer(job->row->active);
    const bool is_valid = record && definition_may_fall_back(current, &fallback) &&
                          permission_check(&self->authority, &signer, &naming) == PERMISSION_GRANTED;

    rollout->current = version_of(jobs, job->row->active, current);
    rollout->fallback = is_valid ? version_of(jobs, record, &fallback) : (struct rollout_version){0};
    rollout->names_fallback = !hash_is_zero(&current->fallback);
    rollout->fallback_selects_self =
        is_valid && node &&
        directory_node_is_selected(node, !node->is_worker && table_job_moves_last_good(record) ? current
                                                                                               : &fallback) &&
        !secret_find_missing(&self->table, &fallback, &self->id);
    rollout->has_check = current->check != NULL;
    rollout->has_stages = current->stages.kind;
    rollout->goes_back = job->spec.is_service || current->rolls_back;
}

static void begin(const struct self *self, struct job_rollout *rollout, struct rollout_id id)
{
    if (rollout->record.id.incarnation != id.incarnation) {
        rollout->good = rollout->failed = (struct hash){0};
        rollout->own.version = 0;
    }
    rollout_record_begin(&rollout->record, id);
    rollout->own.phase = ROLLOUT_UNKNOWN;
    rollout->own.run = (struct run_id){0};
    rollout->reason[0] = '\0';
    rollout->interruption_count = rollout->report_count = rollout->stage_end = 0;
    rollout->fetch_count = 0;
    rollout->edited_ms = rollout->begun_ms = rollout->prepare_ms = self->now_ms;
    rollout->is_informed = rollout->knows_back_stage = false;
    rollout->back_ms = 0;
    rollout->choice = NULL;
    rollout->partner_count = 0;
    rollout->proposed = rollout->announced = ROLLOUT_OPEN;
}

struct job_rollout *rollout_follow(struct jobs *jobs, struct job *job)
{
    const bool is_current =
        job->row && job->rollout && hash_equal(&job->rollout->current.id, &job->spec.definition_id);
    return is_current ? job->rollout : rollout_refresh(jobs, job);
}

struct job_rollout *rollout_refresh(struct jobs *jobs, struct job *job)
{
    struct self *self = jobs->self;
    struct job_rollout *rollout = job->rollout;
    const uint64_t generation = self->table.generation + self->directory.generation;
    if (!job->row || !job->spec.has_releases) {
        if (rollout) {
            timer_stop(&self->timers, &rollout->timer);
            if (self->is_loaded)
                outbox_write_job_meta(&self->outbox, ROLLOUT_META_PREFIX, job->name, (struct bytes){0});
        }
        rollout_free(job);
        return NULL;
    }
    if (!rollout) {
        rollout = ON_DEMAND(OWN(job, rollout));
        rollout->job = job;
        rollout->own = (struct rollout_member){
            .node = self->id, .sequence = (uint64_t)MAX_OF(self->wall_ms, 0), .reason = rollout->reason};
        rollout->record.serial = random_below(&self->random, INT32_MAX) << 32; // unlike that before a restart
    } else if (!job->row->active || (rollout->generation == generation &&
                                     hash_equal(&rollout->current.id, &job->spec.definition_id))) {
        return rollout;
    }
    rollout->generation = generation;
    if (!hash_equal(&rollout->current.id, &job->spec.definition_id))
        rollout->edited_ms = self->now_ms;
    // `set --again` gives the failed nodes another try, and cannot reject what has succeeded.
    const struct hash proven = rollout->record.is_proven && rollout->record.id.incarnation == job->incarnation
                                   ? rollout->current.digest
                                   : (struct hash){0};
    read_versions(jobs, job, rollout);
    const struct rollout_id id = {job->incarnation, rollout->current.release, rollout->current.secrets_stamp};
    if (rollout->record.outcome == ROLLOUT_REJECTED) // a new secret is no reason to try the release again
        rollout->record.id.secrets_stamp = id.secrets_stamp;
    if (memcmp(&id, &rollout->record.id, sizeof id) != 0) {
        begin(self, rollout, id);
        rollout_record_raise(&rollout->record, ROLLOUT_OPEN,
                             job->spec.is_service && hash_equal(&proven, &rollout->current.digest));
        timer_hasten(&self->timers, &rollout->timer);
    }
    return rollout;
}

// --- on disk ---

struct rollout_message rollout_describe(const struct job *job, enum rollout_message_kind kind)
{
    const struct rollout_record *record = &job->rollout->record;
    return (struct rollout_message){.kind = kind,
                                    .job = job->name,
                                    .id = record->id,
                                    .outcome = record->outcome,
                                    .is_proven = record->is_proven};
}

bool rollout_store(struct jobs *jobs, struct job *job)
{
    struct self *self = jobs->self;
    struct job_rollout *rollout = job->rollout;
    const struct rollout_record *record = &rollout->record;
    if (self->storage != EVENT_STORAGE_OK) {
        rollout->written_serial = rollout->durable_serial; // the write may be lost
        return false;
    }
    if (self->settled_ticket < rollout->ticket)
        return false;
    rollout->durable_serial = rollout->written_serial;
    if (rollout->written_serial == record->serial)
        return true;

    CLEANUP(buffer_deinit) struct buffer value = {0};
    AUTO_FREE struct rollout_member *members = base_alloc(record->count + 1, sizeof *members);
    struct rollout_message stored = rollout_describe(job, ROLLOUT_STORED);
    members[stored.member_count++] = rollout->own;
    for (size_t i = 0; i < record->count; i++)
        members[stored.member_count++] = record->members[i];
    stored.members = members;
    stored.good = rollout->good;
    stored.failed = rollout->failed;
    stored.interruption_count = rollout->interruption_count;
    rollout_message_encode(&stored, &value);
    outbox_write_job_meta(&self->outbox, ROLLOUT_META_PREFIX, job->name, buffer_view(&value));
    rollout->ticket = self->outbox.ticket;
    rollout->written_serial = record->serial;
    return false;
}

// Takes the stored state of this node. The runner has to confirm again that it is ready.
static void load_own(struct job *job, const struct rollout_message *stored)
{
    struct job_rollout *rollout = job->rollout;
    const struct rollout_member *own = stored->members;
    rollout->good = stored->good;
    rollout->failed = stored->failed;
    rollout->interruption_count = stored->interruption_count;
    rollout->own.version = own->version;
    if (own->phase <= ROLLOUT_READY)
        return;
    const bool is_interrupted =
        own->phase == ROLLOUT_TRIAL && job->spec.is_service && rollout->names_fallback;
    rollout->own.phase = is_interrupted ? ROLLOUT_INTERRUPTED : own->phase;
    rollout->own.run = own->run;
    reason_copy(rollout->reason, sizeof rollout->reason, own->reason ? own->reason : "");
}

void rollout_load(struct jobs *jobs, const char *key, struct bytes value)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct job *job = jobs_find(jobs, key + strlen(ROLLOUT_META_PREFIX));
    struct job_rollout *rollout = job ? rollout_follow(jobs, job) : NULL;
    struct rollout_message stored;
    if (!rollout || rollout_message_decode(value, &arena, &stored) || !stored.member_count) {
        outbox_write_meta(&jobs->self->outbox, key, (struct bytes){0});
        return;
    }
    rollout->record.id = stored.id;
    rollout_record_raise(&rollout->record, stored.outcome, stored.is_proven);
    for (size_t i = 1; i < stored.member_count; i++)
        rollout_record_merge(&rollout->record, &stored.members[i]);
    if (node_id_equal(&stored.members->node, &jobs->self->id))
        load_own(job, &stored);
    rollout->announced = stored.outcome;
    rollout->written_serial = rollout->record.serial;
    rollout->generation = 0;
    rollout_refresh(jobs, job);
}

// --- the version to run ---

bool rollout_is_staged(const struct job *job)
{
    return job->spec.is_per_node && (job->spec.is_service || job->rollout->has_stages);
}

static bool has_fallback(const struct jobs *jobs, const struct job_rollout *rollout)
{
    return rollout->fallback_selects_self &&
           !permission_has_expired(&jobs->self->authority, &rollout->fallback.signer, jobs->self->wall_ms);
}

// Returns true if only the secrets are new. Their old values are gone, so there is no way back.
static bool has_committed_release(const struct job_rollout *rollout)
{
    const bool has_no_other = hash_is_zero(&rollout->good) || !rollout->job->spec.is_per_node;
    if (rollout->record.outcome == ROLLOUT_OPEN && rollout->record.is_proven && has_no_other)
        return true;
    return hash_equal(&rollout->good, &rollout->current.digest) &&
           rollout->record.outcome != ROLLOUT_REJECTED;
}

bool rollout_has_failed_node(const struct jobs *jobs, const struct job *job)
{
    const struct rollout_record *record = &job->rollout->record;
    for (size_t i = 0; i < record->count; i++)
        if (record->members[i].phase == ROLLOUT_FAILED &&
            task_nodes_is_current(jobs, job, &record->members[i].node))
            return true;
    return false;
}

bool rollout_has_turn(const struct jobs *jobs, const struct job *job)
{
    const struct job_rollout *rollout = job->rollout;
    const bool has_succeeded = rollout->record.outcome == ROLLOUT_SUCCEEDED;
    const bool is_idle = !rollout->own.version; // so a switch interrupts nothing
    if (rollout->record.outcome == ROLLOUT_REJECTED)
        return false;
    if (has_succeeded && !job->spec.is_per_node) // a failover is no reason to go back
        return true;
    switch (rollout->own.phase) {
    case ROLLOUT_TRIAL:
    case ROLLOUT_COMMITTED:
        return true;
    case ROLLOUT_FAILED:
        return !rollout->goes_back || !has_fallback(jobs, rollout) || has_committed_release(rollout);
    case ROLLOUT_INTERRUPTED:
        return false;
    default:
        if (rollout_is_staged(job))
            return has_succeeded && is_idle && rollout->own.phase != ROLLOUT_BLOCKED;
        if (rollout->own.phase == ROLLOUT_BLOCKED && job->spec.is_service && has_fallback(jobs, rollout))
            return false; // a standby that cannot start the release takes over with the fallback
        return rollout->own.phase == ROLLOUT_READY || is_idle || !job->spec.is_service;
    }
}

// What a later version has done to the node stays, unless the operator has asked for a rollback.
static bool owes_fallback(const struct job_rollout *rollout)
{
    const bool has_failed =
        rollout->own.phase == ROLLOUT_FAILED || rollout->record.outcome == ROLLOUT_REJECTED;
    return rollout->own.version <= rollout->fallback.number || (has_failed && rollout->goes_back);
}

const struct rollout_version *rollout_choose(const struct jobs *jobs, const struct job *job)
{
    const struct job_rollout *rollout = job->rollout;
    const bool is_guarded = rollout_is_staged(job) && (rollout->names_fallback || rollout->has_stages);
    if (is_guarded && rollout->record.outcome == ROLLOUT_OPEN && !rollout->is_informed &&
        !(rollout->own.phase == ROLLOUT_FAILED && rollout->goes_back && has_fallback(jobs, rollout)))
        return NULL; // the rollout may have ended while this node was offline
    if (rollout_has_turn(jobs, job))
        return &rollout->current;
    if (!job->spec.is_service)
        return has_fallback(jobs, rollout) && owes_fallback(rollout) ? &rollout->fallback : NULL;
    if (has_committed_release(rollout))
        return &rollout->current;
    if (has_fallback(jobs, rollout))
        return &rollout->fallback;
    return is_guarded || rollout->record.outcome == ROLLOUT_REJECTED ? NULL : &rollout->current;
}

bool rollout_withholds_start(const struct jobs *jobs, const struct job *job)
{
    return !rollout_choose(jobs, job) && (job->spec.is_per_node || jobs_runs_on(jobs, job, &jobs->self->id));
}

const struct rollout_version *rollout_find_ensured(const struct jobs *jobs, const struct job *job,
                                                   const struct hash *cause)
{
    const struct job_rollout *rollout = job->rollout;
    if (ensure_cause_matches(cause, rollout->current.release, &jobs->self->id))
        return &rollout->current;
    return has_fallback(jobs, rollout) &&
                   ensure_cause_matches(cause, rollout->fallback.release, &jobs->self->id)
               ? &rollout->fallback
               : NULL;
}
