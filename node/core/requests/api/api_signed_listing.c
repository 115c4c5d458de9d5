#include "node/core/requests/api/api.h"

#include "crdt/authority_log.h"
#include "crdt/directory_node.h"
#include "crdt/directory_record.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/record_queue.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/core/fleet/membership/join_sessions.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/fleet/workers/upstream_outlines.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/ingest/ingest.h"
#include "proto/record/transient_job.h"

#include <string.h>

void api_reply_record(struct api *api, uint64_t client, struct bytes envelope)
{
    struct control_reply reply = {.kind = CONTROL_REPLY_RECORD, .is.record = envelope};
    answer_reply(api->answers, client, &reply);
}

static void reply_with_id(struct api *api, uint64_t client, const struct record_id *id, struct bytes envelope)
{
    CLEANUP(buffer_deinit) struct buffer record = {0};
    buffer_add(&record, id->hash.b, sizeof id->hash.b);
    buffer_add(&record, envelope.data, envelope.size);
    api_reply_record(api, client, buffer_view(&record));
}

// Sends the record without its body, which the client does not need. One key's bodies can fill a small node's
// memory.
static void reply_header(struct api *api, uint64_t client, const struct record_id *id,
                         const uint8_t *envelope)
{
    uint8_t header[ENVELOPE_HEADER_SIZE] = {0};
    memcpy(header, envelope, sizeof header - sizeof(uint32_t)); // all but the size of the body
    header[1] = ENVELOPE_VERSION;                               // without the proof of a group signature
    reply_with_id(api, client, id, bytes_of(header, sizeof header));
}

// Sends the client the job and secret records that `signer` signed and that are still in effect. Run requests
// are left out, since they expire quickly.
static void reply_jobs(struct api *api, uint64_t client, const struct node_id *signer)
{
    for (struct table_job *job = NULL; (job = table_next_entry(&api->self->table, job));)
        for (const struct table_record *record = NULL; (record = table_job_next_record(job, record));) {
            const struct node_id by = table_record_signer(record);
            if (node_id_equal(&by, signer) && table_job_outlasts_signer(record, api->self->wall_ms))
                reply_header(api, client, &record->id, record->envelope);
        }
}

// Sends the ids of the signer's outlines that workers need, each with the header of its definition.
static void reply_outlines(struct api *api, uint64_t client, const struct node_id *signer)
{
    for (struct table_job *job = NULL; (job = table_next_job(&api->self->table, job));) {
        const struct node_id by = job->active ? table_record_signer(job->active) : (struct node_id){0};
        char name[NAME_JOB_SIZE];
        struct record_id id;
        table_job_get_name(job, name);
        if (node_id_equal(&by, signer) && !table_record_is_crafted(job->incarnation, api->self->wall_ms) &&
            completions_may_reach_worker(api->ingest->sources, name) &&
            outlines_find(api->self, job, &id) == OUTLINES_VALID)
            reply_header(api, client, &id, job->active->envelope);
    }
}

// Sends the node records signed by `signer`, and its invites with the records of the nodes that used them.
// Unused invites are left out.
static void reply_nodes(struct api *api, uint64_t client, const struct node_id *signer)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));)
        for (const struct directory_record *record = node->records; record; record = record->next) {
            const struct directory_record *invite = record->invite;
            bool is_invited = invite && node_id_equal(&invite->signer, signer);
            if (is_invited)
                reply_header(api, client, &invite->id, invite->envelope);
            if (is_invited || node_id_equal(&record->signer, signer))
                reply_with_id(api, client, &record->id, directory_record_bytes(record));
        }
}

// Sends the admissions that are void although the signer's invite is valid, each after that invite.
static void reply_unseated(struct api *api, uint64_t client, const struct node_id *signer)
{
    const struct directory *directory = &api->self->directory;
    for (const struct directory_record *record = tree_find_first(&directory->inactive); record;
         record = tree_find_after(&directory->inactive, &record->id)) {
        const struct directory_record *invite =
            record->kind == ENVELOPE_ADMISSION
                ? tree_find(&directory->records, &record->body.admission.invite)
                : NULL;
        if (!invite || !node_id_equal(&invite->signer, signer))
            continue;
        reply_header(api, client, &invite->id, invite->envelope);
        reply_with_id(api, client, &record->id, directory_record_bytes(record));
    }
}

// Sends the revocations of tokens that `signer` signed. Without them, those tokens would be valid again.
static void reply_revocations(struct api *api, uint64_t client, const struct node_id *signer)
{
    for (const struct directory_record *record = NULL;
         (record = join_sessions_next_record(api->net, record, ENVELOPE_INVITE));)
        if (!record->body.invite.uses && node_id_equal(&record->signer, signer))
            reply_header(api, client, &record->id, record->envelope);
}

// Sends the definitions of the transient jobs that `signer` signed.
static void reply_transient(struct api *api, uint64_t client, const struct node_id *signer)
{
    for (size_t i = 0; i < api->jobs->count; i++) {
        const struct job *job = api->jobs->items[i];
        if (job->row && node_id_equal(&job->spec.signer, signer) && transient_is_job(job->name))
            api_reply_record(api, client, table_record_bytes(job->row->active));
    }
}

void api_signed(struct api *api, uint64_t client, const struct control_request *request)
{
    struct node_id signer;
    if (!hex_decode(request->run, signer.b, sizeof signer.b)) {
        answer_last(api->answers, client, 1, "invalid signer id");
        return;
    }
    if (request->chunks) {
        reply_transient(api, client, &signer);
    } else {
        reply_jobs(api, client, &signer);
        reply_outlines(api, client, &signer);
        reply_nodes(api, client, &signer);
        reply_unseated(api, client, &signer);
        reply_revocations(api, client, &signer);
    }
    answer_last(api->answers, client, 0, "%s", "");
}

void api_secrets(struct api *api, uint64_t client, const struct control_request *request)
{
    for (struct table_job *secret = NULL; (secret = table_next_secret(&api->self->table, secret));) {
        const struct table_job_key key = table_job_get_key(secret);
        char name[NAME_JOB_SIZE];
        name_join_job(key.namespace_name, key.name, name);
        if (request->omits_deleted && !secret->active && strcmp(name, request->job) != 0)
            continue;
        for (const struct table_record *record = NULL; (record = table_job_next_record(secret, record));)
            if (record->is_live)
                api_reply_record(api, client, table_record_bytes(record));
    }
    answer_last(api->answers, client, 0, "%s", "");
}

// Iterates over the invites whose token has no final revocation. Pass NULL to start; returns NULL at the end.
static const struct directory_record *next_unclosed(const struct net *net,
                                                    const struct directory_record *last)
{
    while ((last = join_sessions_next_record(net, last, ENVELOPE_INVITE))) {
        const struct directory_record *revocation = net->self->directory.final_revocations;
        while (revocation && !directory_record_has_token(revocation, &last->body.invite))
            revocation = revocation->next;
        if (last->body.invite.uses && !revocation)
            break;
    }
    return last;
}

void api_invites(struct api *api, uint64_t client, const struct control_request *request)
{
    for (const struct directory_record *invite = NULL;
         (invite = request->with_spent ? next_unclosed(api->net, invite)
                                       : join_sessions_next_open(api->net, invite));)
        api_reply_record(api, client, directory_record_bytes(invite));
    answer_last(api->answers, client, 0, "%s", "");
}

void api_authority(struct api *api, uint64_t client, const struct control_request *request)
{
    if (request->from_number == 0)
        api_reply_record(api, client, buffer_view(&api->self->authority.genesis_envelope));
    for (size_t i = authority_log_index_of(&api->self->authority, request->from_number);
         i < api->self->authority.entry_count; i++)
        api_reply_record(api, client, buffer_view(&api->self->authority.entries[i]->envelope));
    CLEANUP(record_queue_deinit) struct record_queue proof = {0};
    struct record_id id;
    AUTO_FREE struct node_id *nodes = NULL;
    size_t count = 0, capacity = 0;
    for (const struct directory_node *node = NULL;
         !request->without_nodes && (node = directory_next(&api->self->directory, node));)
        *APPEND(nodes, count, capacity) = node->id;
    directory_prove_all(&api->self->directory, nodes, count, &proof);
    while (record_queue_pop(&proof, &id))
        api_reply_record(api, client,
                         directory_record_bytes(directory_find_record(&api->self->directory, &id)));
    answer_last(api->answers, client, 0, "%s", "");
}
