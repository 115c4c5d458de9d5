// api_counts.c - counts the fleet's runs by outcome without fetching their records.
//
// This node assigns each job to one of its replicas (run_counter.h), so no job is counted twice even if the
// nodes disagree about the replicas. The counts are unsigned, and are used for display only.
// A node without other members has all the history, so it counts only the jobs that its disk lists.
#include "node/core/requests/api/api.h"

#include "crdt/job_table.h"
#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/requests/api/run_counter.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/query/query_window.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <string.h>

struct share {
    struct node_id node;
    struct buffer jobs; // names, each followed by a NUL
};

// Prefers the owner, which also has the results that are not written yet. A worker counts only for itself.
static struct node_id choose_counter(struct api *api, const struct answer *answer, const char *job)
{
    struct owner_rank rank = {0};
    if (!answer->local && !fleet_is_worker(api->fleet, &api->self->id))
        (void)replication_find_replicas(api->ledger, job, &rank);
    for (size_t i = 0; i < rank.count; i++)
        if (!fleet_is_worker(api->fleet, &rank.nodes[i]) &&
            fleet_profile(api->fleet, &rank.nodes[i]) != PROFILE_METERED &&
            !answer_is_unreachable(answer, fleet_node_name(api->fleet, &rank.nodes[i])))
            return rank.nodes[i];
    const bool is_replica = node_id_is_among(&api->self->id, rank.nodes, rank.count);
    return rank.count > 1 && !is_replica ? rank.nodes[1] : api->self->id;
}

static void send_share(struct api *api, struct answer *answer, const struct share *share)
{
    const struct message_query query = {.type = MESSAGE_QUERY_COUNTS,
                                        .number = answer->query,
                                        .since_ms = answer->since_ms,
                                        .failed = answer->failed,
                                        .jobs = buffer_view(&share->jobs)};
    if (node_id_equal(&share->node, &api->self->id)) {
        answer->waiting++;
        run_counter_start(api, &share->node, &query)->local = answer->local || answer->is_own_only;
        return;
    }
    const struct features *features = fleet_features(api->fleet, &share->node);
    if (answer->batches && !(features && features_has(features, FEATURES_CHUNK_TALLIES)))
        return;
    (void)query_window_add(api->ingest, answer, &share->node, &query);
}

static const struct table_job *next_counted(const struct api *api, const struct table_job *row)
{
    do
        row = table_next_job(&api->self->table, row);
    while (row && transient_is_job(table_job_get_key(row).name));
    return row;
}

static void list_more(struct api *api, struct answer *answer)
{
    struct effect_query query = {.kind = EFFECT_QUERY_JOBS,
                                 .job = answer->searched,
                                 .since_ms = MAX_OF(answer->since_ms, 1),
                                 .limit = RUN_COUNTER_JOB_COUNT_MAX};
    const bool may_continue = answer->has_more_jobs && run_counter_has_time(api, answer);
    answer->has_more_jobs = false;
    if (may_continue)
        (void)peer_query_node(api->ingest, answer, &query, &api->self->id);
    else
        answer_finish(api->answers, answer, 0);
}

void api_counts_listed(struct api *api, struct answer *answer, struct bytes names)
{
    struct share share = {.node = api->self->id};
    struct control_reply reply = {.kind = CONTROL_REPLY_TALLY, .is.tally.match_count = !names.size};
    for (size_t at = 0; at < names.size; at += strlen(answer->searched) + 1) {
        snprintf(answer->searched, sizeof answer->searched, "%s", (const char *)names.data + at);
        if (transient_is_job(answer->searched) || !jobs_row(api->jobs, answer->searched))
            continue;
        buffer_add(&share.jobs, answer->searched, strlen(answer->searched) + 1);
        reply.is.tally.job_count++;
    }
    answer->has_more_jobs = names.size > 0;
    answer_reply(api->answers, answer->client, &reply);
    if (share.jobs.size)
        send_share(api, answer, &share);
    buffer_deinit(&share.jobs);
}

bool api_counts_ask(struct api *api, struct answer *answer, const char *const *jobs, size_t count)
{
    AUTO_FREE struct share *shares = base_alloc(count + 1, sizeof *shares);
    size_t share_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct node_id node = choose_counter(api, answer, jobs[i]);
        struct share *share = FIND_BY(shares, share_count, node, &node);
        share = share ? share : &shares[share_count++];
        share->node = node;
        buffer_add(&share->jobs, jobs[i], strlen(jobs[i]) + 1);
    }
    answer_begin_query(api->answers, answer);
    for (size_t i = 0; i < share_count; i++) {
        send_share(api, answer, &shares[i]);
        buffer_deinit(&shares[i].jobs);
    }
    return answer->waiting > 0;
}

static void assign_more(struct api *api, struct answer *answer)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    const char *jobs[RUN_COUNTER_JOB_COUNT_MAX];
    const struct table_job *row = answer->searched[0] ? jobs_row(api->jobs, answer->searched) : NULL;
    const bool may_continue = (row || !answer->searched[0]) && run_counter_has_time(api, answer);
    size_t count = 0;
    while (may_continue && count < COUNT_OF(jobs) && (row = next_counted(api, row))) {
        table_job_get_name(row, answer->searched);
        jobs[count++] = arena_text(&arena, bytes_of_text(answer->searched));
    }
    if (!count || !api_counts_ask(api, answer, jobs, count))
        answer_finish(api->answers, answer, 0);
}

void api_counts_more(struct api *api, struct answer *answer)
{
    (answer->lists_disk ? list_more : assign_more)(api, answer);
}

void api_counts(struct api *api, uint64_t client, const struct control_request *request)
{
    struct answer *answer = answer_new(api->answers, client, request);
    struct control_reply total = {.kind = CONTROL_REPLY_TALLY};
    answer->lists_disk = answer->has_more_jobs = api->self->directory.nodes.count == 1;
    total.is.tally.job_count = answer->lists_disk; // the list stands for one uncounted job until it has ended
    for (const struct table_job *row = NULL; !answer->lists_disk && (row = next_counted(api, row));)
        total.is.tally.job_count++;
    answer_reply(api->answers, client, &total);
    answer->since_ms = request->since_ms;
    answer->is_own_only = fleet_is_worker(api->fleet, &api->self->id);
    api_counts_more(api, answer);
}

void api_counts_received(struct api *api, const struct answer *answer, struct bytes counts)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply decoded;
    if (control_reply_decode(counts, &arena, &decoded) || decoded.kind != CONTROL_REPLY_TALLY ||
        decoded.is.tally.job_count)
        api->self->rejected++;
    else if (answer->batches)
        for (size_t i = 0; i < decoded.is.tally.chunk_count; i++)
            api_batches_add_tally(api, answer, &decoded.is.tally.chunks[i]);
    else
        answer_reply(api->answers, answer->client,
                     &(struct control_reply){.kind = CONTROL_REPLY_TALLY, .is.tally = decoded.is.tally});
}
