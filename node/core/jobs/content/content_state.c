#include "node/core/jobs/content/content_state.h"

#include "crdt/fair_share.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/content/content_clients.h"
#include "node/core/jobs/content/swarm.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"
#include <string.h>

struct content_query {
    content_query_callback *on_done; // NULL once it has been called
    void *context;
};

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct content_query *query = read->detail;
    if (query->on_done)
        query->on_done(read->context, query->context, row ? &row->is.list : NULL);
    query->on_done = NULL;
}

static void on_rows_done(const struct disk_read *read)
{
    on_row(read, NULL);
}

void content_state_query(struct contents *contents, struct effect_query query,
                         content_query_callback *on_done, void *context)
{
    const struct content_query detail = {on_done, context};
    disk_read_start(contents->self, &query,
                    (struct disk_read){on_row, on_rows_done, .context = contents,
                                       .detail = base_copy(&detail, sizeof detail)});
}

enum effect_content_state content_state_of(const struct bytes *row)
{
    return row && row->data[0] != EFFECT_CONTENT_DEFERRED ? (enum effect_content_state)row->data[0]
                                                          : EFFECT_CONTENT_ABSENT;
}

bool content_state_is_deferred(const struct contents *contents, const struct bytes *row)
{
    return row && row->data[0] == EFFECT_CONTENT_DEFERRED && contents->self->storage == EVENT_STORAGE_OK;
}

// Returns whose share the files use: that of a restricted key, of the worker that has collected them, or of
// the two together. Other collected files count for their job or batch. An upload is taken for collected
// files while the job runs here.
static struct node_id account_of(const struct contents *contents, const struct content_request *request)
{
    const struct job *job = jobs_find(contents->jobs, request->job);
    const bool is_attached = !node_id_is_zero(&request->owner);
    struct {
        struct node_id key, worker;
        char job[NAME_JOB_SIZE];
    } name = {0};
    if (!job || !job->row || request->guest)
        return name.key;
    if (share_key_is_restricted(&contents->self->authority, &job->spec.signer))
        name.key = job->spec.signer;
    const bool collects = job->run_count && jobs_definition(contents->jobs, job)->files.collect_count;
    if (is_attached || (node_id_is_zero(&request->hint) && !collects))
        return name.key;
    if (!node_id_is_zero(&request->hint) && fleet_is_worker(contents->jobs->fleet, &request->hint))
        name.worker = request->hint;
    else if (!node_id_is_zero(&name.key))
        return name.key;
    else
        transient_strip(job->name, name.job);
    const struct hash hash =
        hash_tagged("katydid-account", bytes_of(&name, 2 * (size_t)NODE_ID_SIZE + strlen(name.job)));
    memcpy(&name.key, &hash, sizeof name.key);
    return name.key;
}

void content_state_write(struct contents *contents, enum effect_write_kind kind,
                         const struct content_request *request)
{
    struct content_in_use in_use = {0};
    // A peer caches the files of a deleted job, for `katydid revert`.
    const bool may_return =
        !transient_is_job(request->job) && !fleet_is_worker(contents->jobs->fleet, &contents->self->id);
    const bool is_gone =
        kind == EFFECT_WRITE_CONTENT_PIN && !may_return && !jobs_find_present(contents->jobs, request->job);
    if (contents->self->storage != EVENT_STORAGE_OK)
        return;
    swarm_list_content(contents, &in_use);
    content_clients_list_content(contents, &in_use);
    buffer_add(&in_use.by_node, in_use.by_guests.data, in_use.by_guests.size);
    outbox_write(&contents->self->outbox,
                 &(struct effect_write){.kind = kind,
                                        .class = EFFECT_WRITE_MUST,
                                        .job = request->job,
                                        .content = request->ref.hash,
                                        .record = request->former,
                                        .size_bytes = request->ref.size_bytes,
                                        .signer = request->owner,
                                        .account = account_of(contents, request),
                                        .guest = request->guest,
                                        .is_upload = request->is_upload,
                                        .after_ms = is_gone ? 0 : contents->self->wall_ms,
                                        .value = buffer_view(&in_use.by_node),
                                        .guests_use_size = (uint32_t)in_use.by_guests.size});
    buffer_deinit(&in_use.by_node);
    buffer_deinit(&in_use.by_guests);
}

void content_state_reserve(struct contents *contents, const struct content_request *request,
                           content_query_callback *on_done, void *context)
{
    content_state_write(contents, EFFECT_WRITE_CONTENT, request);
    content_state_query(contents,
                        (struct effect_query){.kind = EFFECT_QUERY_CONTENT,
                                              .job = request->job,
                                              .cause = request->ref.hash,
                                              .size_bytes = request->ref.size_bytes},
                        on_done, context);
}

bool content_state_obeys_conditions(struct jobs *jobs, const char *name)
{
    const struct job *job = jobs_find_present(jobs, name);
    const struct definition *definition = job && !transient_is_job(name) ? jobs_definition(jobs, job) : NULL;
    for (size_t i = 0; definition && i < definition->when.count; i++)
        if (definition->when.items[i].kind == CONDITIONS_LINK ||
            definition->when.items[i].kind == CONDITIONS_UNMETERED)
            return jobs_runs_on(jobs, job, &jobs->self->id);
    return false;
}
