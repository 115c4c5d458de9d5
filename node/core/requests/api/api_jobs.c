#include "node/core/requests/api/api.h"

#include "crdt/fair_share.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/calendar/due_times.h"
#include "node/calendar/text/job_text.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/fixed_delay.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/requests/api/rollout_reply.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/scheduling/triggers/event_trigger.h"
#include "node/core/scheduling/triggers/interval_fill_in.h"
#include "proto/base/name_index.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <string.h>

enum {
    ANSWER_LIST_MAX = 64, // maximum conflicts or pauses listed per job
    // The bytes of a reply that are left for those, after the definition, the streams or the rollout, and 12
    // KiB for texts and framing
    ANSWER_LISTS_SIZE_MAX = LIMIT_CONTROL_FRAME_SIZE_MAX - LIMIT_DEFINITION_SIZE_MAX -
                            CONTROL_STREAM_COUNT_MAX * (NAME_SIZE + STREAM_ACTIVITY_ERROR_SIZE + 64) -
                            12 * 1024,
};

// Every listing searches the calendars of all jobs, so a restricted key's get only a brief search.
static void set_brief(const struct api *api, const struct job *job, bool is_listed)
{
    for (size_t i = 0; i < job->trigger_count; i++)
        if (job->triggers[i].compiled)
            due_set_brief(job->triggers[i].compiled,
                          is_listed && share_key_is_restricted(&api->self->authority, &job->spec.signer));
}

// Finds the trigger's next due time outside any blackout. Returns false if it finds none.
static bool next_trigger_due(const struct trigger_state *trigger, int64_t after_ms, int64_t *ret_due_ms)
{
    return trigger->compiled && due_next_outside(trigger->compiled, after_ms, INT64_MAX, ret_due_ms);
}

// Returns the job's earliest due time after `after_ms`, or 0 if there is none. For a trigger that counts from
// the end of the previous run, only the next due time is known. If `is_first` is true, that due time counts
// even if it is not after `after_ms`.
static int64_t due_after_ms(const struct api *api, const struct job *job, int64_t after_ms, bool is_first)
{
    JOBS_WORK_ON(api->jobs, job);
    int64_t next_ms = 0;
    for (size_t i = 0; i < job->trigger_count; i++) {
        const struct trigger_state *trigger = &job->triggers[i];
        int64_t due_ms;
        bool has_one = fixed_delay_is(trigger) ? fixed_delay_due_ms(api->jobs, job, trigger, &due_ms) &&
                                                     (is_first || due_ms > after_ms)
                                               : next_trigger_due(trigger, after_ms, &due_ms);
        int64_t behind_ms = fill_in_next_ms(api->ingest->schedule, job, trigger);
        if (behind_ms > after_ms || (behind_ms && is_first)) { // the due times before it have already run
            due_ms = behind_ms;
            has_one = true;
        }
        if (has_one && (!next_ms || due_ms < next_ms))
            next_ms = due_ms;
    }
    return next_ms;
}

int64_t api_job_next_ms(const struct api *api, const struct job *job)
{
    set_brief(api, job, true);
    const int64_t next_ms = due_after_ms(api, job, api->self->wall_ms, true);
    set_brief(api, job, false);
    return job->spec.is_service && next_ms < api->self->wall_ms ? 0 : next_ms; // a start on other nodes
}

// Fills in the names of the nodes that store the job's history. Returns the name of the job's owner, or "" if
// no node can own the job.
static const char *name_replicas(struct api *api, const struct owner_rank *rank,
                                 const char *replicas[OWNER_REPLICA_COUNT])
{
    for (size_t i = 0; i < rank->count; i++)
        replicas[i] = fleet_node_name(api->fleet, &rank->nodes[i]);
    return rank->count && !rank->none_eligible ? replicas[0] : "";
}

struct signed_records { // a job's signed records other than its definition
    struct bytes conflicts[ANSWER_LIST_MAX], pauses[ANSWER_LIST_MAX];
};

// Appends the record to a list of the reply if it fits, and deducts its size from *free_bytes.
static void list_record(const struct table_record *record, struct bytes *list, size_t *count,
                        size_t *free_bytes)
{
    if (*count == ANSWER_LIST_MAX || record->size > *free_bytes)
        return;
    list[(*count)++] = table_record_bytes(record);
    *free_bytes -= record->size;
}

static struct bytes find_fallback(const struct job *job)
{
    const struct table_record *record = table_job_last_good(job->row);
    return record ? table_record_bytes(record) : (struct bytes){0};
}

// Builds a reply with the job's signed definition. If `storage` is not NULL, the reply also lists the job's
// pauses and conflicting versions, which are kept there.
static struct control_reply build_signed_reply(const struct api *api, const struct job *job,
                                               struct signed_records *storage)
{
    struct control_reply reply = {.kind = CONTROL_REPLY_JOB};
    struct control_job *out = &reply.is.job;
    *out = (struct control_job){.job = job->name,
                                .incarnation = job->incarnation,
                                .version = job->row->active->version,
                                .paused = job->spec.is_paused,
                                .definition = table_record_bytes(job->row->active),
                                .conflict_total = job->row->conflict_count,
                                .conflicts = storage ? storage->conflicts : NULL,
                                .pauses = storage ? storage->pauses : NULL};
    out->has_next_step = completions_has_next_step(api->ingest->sources, job->name) &&
                         !fleet_is_worker(api->fleet, &api->self->id);
    size_t free_bytes = ANSWER_LISTS_SIZE_MAX - find_fallback(job).size;
    for (const struct table_record *record = NULL;
         storage && (record = table_job_next_pause(job->row, record));)
        list_record(record, storage->pauses, &out->pause_count, &free_bytes);
    for (const struct table_record *record = NULL;
         storage && (record = table_job_next_conflict(job->row, record));)
        list_record(record, storage->conflicts, &out->conflict_count, &free_bytes);
    return reply;
}

// Returns the buffer's text, truncated to the size that a reply allows.
static const char *truncated_text(struct buffer *buffer)
{
    char *text = (char *)buffer->data;
    if (buffer->size > LIMIT_TEXT_SIZE_MAX) {
        text[LIMIT_TEXT_SIZE_MAX] = '\0';
        name_trim(text);
    }
    return text ? text : "";
}

// Describes when and where the job runs. Times use the job's time zone, since the agent does not know the
// client's.
static void describe_job(const struct api *api, const struct job *job, struct buffer *when,
                         struct buffer *where)
{
    const struct definition *definition = jobs_definition(api->jobs, job);
    const struct zones_item *cached = zones_find_item(&api->self->zones, definition->zone);
    struct job_text_viewer reader = {zone_utc(), "UTC", api->self->wall_ms, true};
    if (cached && cached->zone)
        reader = (struct job_text_viewer){cached->zone, cached->name, api->self->wall_ms, true};
    job_text_when(definition, &reader, when);
    job_text_where(definition, where);
}

// For a job on every node, replaces the result that a single node reported by the outcome of the run as a
// whole. Keeps that result, and marks it as incomplete, if the run was not looked up, or if it would hide the
// failure that makes the job unhealthy.
static void add_last_run(const struct answer_last_run *last, const struct health_summary *health,
                         struct control_job *out)
{
    const bool hides_failure =
        health->state == HEALTH_FAILED && !ledger_status_is(last->row.status, LEDGER_IS_PROBLEM);
    if (strcmp(last->job, out->job) != 0 || last->row.status == LEDGER_OPEN || hides_failure) {
        out->is_last_incomplete = out->last_due_ms != 0;
        return;
    }
    out->last_due_ms = last->row.last_due_ms;
    out->last_status = last->row.status;
    if (last->row.status == LEDGER_OK || !last->row.task_count)
        return;
    out->last_reason = last->reason.packed;
    out->last_task_count = last->row.task_count;
    out->last_ok_count = last->row.ok_count;
    out->last_failed_count = last->row.failed_count;
    out->last_offline_count = last->row.offline_count;
}

// Adds the job's status to a reply built by build_signed_reply, and sends it.
static void reply_job(struct api *api, const struct answer *answer, const struct job *job,
                      struct control_reply reply)
{
    JOBS_WORK_ON(api->jobs, job);
    const struct api_job_state state = api_job_state(api, job, answer->health_query);
    const char *replicas[OWNER_REPLICA_COUNT] = {0};
    struct control_job *out = &reply.is.job;
    CLEANUP(buffer_deinit) struct buffer when = {0}, where = {0};
    struct owner_rank rank;
    set_brief(api, job, true);
    const struct reason blackout = blackout_explain(job, api->self->wall_ms);
    set_brief(api, job, false);
    owner_rank(api->jobs, job, NULL, 0, &rank);
    if (!job->spec.quarantine)
        describe_job(api, job, &when, &where);
    out->paused = state.is_paused;
    out->running = job->run_count > 0;
    out->owner = name_replicas(api, &rank, replicas);
    out->replicas = replicas;
    out->replica_count = rank.count;
    out->next_ms = api_job_next_ms(api, job);
    // A lone node with a wrong clock counts on from its last saved time, which its clients do not know.
    if (out->next_ms && !clock_is_trusted(api->self) && !api->self->clock.follows_peers &&
        !job->spec.needs_clock)
        out->next_ms -= api->self->clock.correction_ms;
    out->last_due_ms = state.health.summary.last_ms;
    out->last_status = state.health.summary.last_status;
    if (job->spec.is_per_node)
        add_last_run(&answer->last_run, &state.health.summary, out);
    out->problem = state.health.problem.packed[0] ? state.health.problem.packed : blackout.packed;
    // Say that the problem is another node's, unless it holds for the job on every node.
    const enum reason_code code = reason_code(out->problem);
    const struct reason reported = reason_make(REASON_FINDING_REPORTED, out->problem);
    if (state.is_reported && state.health.summary.state == HEALTH_PROBLEM && code != REASON_SELF_PAUSED &&
        code != REASON_JOB_DENIED)
        out->problem = reported.packed;
    out->health = state.health.summary.state;
    out->retry_ms = state.health.summary.retry_ms;
    out->is_unknown = api_job_is_unknown(api, answer, job);
    out->when = truncated_text(&when);
    out->where = truncated_text(&where);
    answer_reply(api->answers, answer->client, &reply);
}

void api_job_reply(struct api *api, const struct answer *answer, const struct job *job)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply reply = build_signed_reply(api, job, NULL);
    reply.is.job.rollout = rollout_reply_build(api->ingest->schedule, job, false, &arena);
    struct control_rollout *rollout = &reply.is.job.rollout;
    if (rollout->state != CONTROL_ROLLOUT_SUCCEEDED || rollout->ok_count < rollout->total_count)
        rollout->fallback = find_fallback(job); // a listing has it only while nodes need it
    reply_job(api, answer, job, reply);
}

static struct job *find_or_refuse(struct api *api, uint64_t client, const char *name)
{
    struct job *job = jobs_find(api->jobs, name);
    if (job && job->row)
        return job;
    const struct table_job *row = jobs_row(api->jobs, name);
    if (table_job_state_of(row) == TABLE_JOB_DELETED)
        answer_last(api->answers, client, 4, "%s was deleted; `katydid runs %s` shows its history",
                    name_short_job(name), name_short_job(name));
    else
        api_no_such_job(api, client, name);
    return NULL;
}

// Tells the client that the job was deleted. The reply includes the deletion, whose incarnation number
// distinguishes jobs that reuse a name. A new job of the same name must use a higher number.
static void reply_deleted(struct api *api, uint64_t client, const char *name)
{
    const struct table_job *row = jobs_row(api->jobs, name);
    if (table_job_state_of(row) != TABLE_JOB_DELETED)
        return;
    struct control_reply reply = {.kind = CONTROL_REPLY_JOB,
                                  .is.job = {.job = name, .incarnation = row->incarnation}};
    for (const struct table_record *record = row->records; record; record = record->next)
        if (record->kind == TABLE_RECORD_DELETE && record->is_live)
            reply.is.job.deletion = table_record_bytes(record);
    answer_reply(api->answers, client, &reply);
}

void api_job_changed_reply(struct api *api, uint64_t client, const char *name)
{
    const struct job *job = jobs_find(api->jobs, name);
    if (!job || !job->row) {
        reply_deleted(api, client, name);
        return;
    }
    struct control_reply reply = build_signed_reply(api, job, NULL);
    reply.is.job.definition = (struct bytes){0};
    answer_reply(api->answers, client, &reply);
}

// Sends the signed records of the jobs that the request lists by name. Their owners and results are left out,
// because a client that is about to edit the jobs does not need them.
static void reply_named(struct api *api, uint64_t client, const struct control_request *request)
{
    struct signed_records storage;
    for (size_t i = 0; i < request->name_count; i++) {
        const struct job *job = jobs_find(api->jobs, request->names[i]);
        if (!job || !job->row) {
            reply_deleted(api, client, request->names[i]);
            continue;
        }
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = build_signed_reply(api, job, &storage);
        reply.is.job.rollout = rollout_reply_build(api->ingest->schedule, job, false, &arena);
        reply.is.job.rollout.fallback = find_fallback(job);
        answer_reply(api->answers, client, &reply);
    }
    answer_last(api->answers, client, 0, "%s", "");
}

static void reply_listeners(struct api *api, uint64_t client, const struct control_request *request)
{
    struct answer *answer = answer_new(api->answers, client, request);
    answer->is_own_only = fleet_is_worker(api->fleet, &api->self->id);
    NAME_INDEX_FOR_EACH (i, event_trigger_listeners(api->ingest->schedule), request->event) {
        const struct job *job = api->jobs->by_index[i];
        if (!job || !job->row)
            continue;
        struct control_reply reply = build_signed_reply(api, job, NULL);
        answer_reply(api->answers, client, &reply);
    }
    answer_finish_anyway(api->answers, answer);
}

void api_jobs(struct api *api, uint64_t client, const struct control_request *request)
{
    if (request->name_count)
        reply_named(api, client, request);
    else if (request->event && request->event[0])
        reply_listeners(api, client, request);
    else
        api_list_jobs(api, client, request);
}

void api_job(struct api *api, uint64_t client, const struct control_request *request)
{
    const struct job *job = jobs_find(api->jobs, request->job);
    if (!job || !job->row)
        reply_deleted(api, client, request->job);
    if (find_or_refuse(api, client, request->job))
        api_query_latest(api, answer_new(api->answers, client, request));
}

void api_job_add_stream(struct api *api, struct answer *answer, const struct node_id *node,
                        const struct stream_activity *activity)
{
    const struct job *job = jobs_find(api->jobs, answer->job);
    struct answer_stream stream = {.activity = *activity};
    size_t at;
    if (!job || !job->row || !jobs_runs_on(api->jobs, job, node) ||
        answer->stream_count == CONTROL_STREAM_COUNT_MAX)
        return;
    snprintf(stream.node, sizeof stream.node, "%s", fleet_node_name(api->fleet, node));
    if (!sorted_find(SORTED(answer->streams, answer->stream_count, sorted_by_text), stream.node, &at))
        *SORTED_INSERT(answer->streams, answer->stream_count, answer->stream_capacity, at) = stream;
}

static void reply_details(struct api *api, struct answer *answer, const struct job *job)
{
    struct signed_records storage;
    struct control_reply reply = build_signed_reply(api, job, &storage);
    int64_t times_ms[CONTROL_NEXT_TIME_COUNT];
    size_t count = 0;
    for (int64_t due_ms = api_job_next_ms(api, job); due_ms && count < COUNT_OF(times_ms);
         due_ms = due_after_ms(api, job, MAX_OF(due_ms, api->self->wall_ms), false))
        times_ms[count++] = due_ms;
    reply.is.job.next_times_ms = times_ms;
    reply.is.job.next_time_count = count;
    struct control_stream streams[CONTROL_STREAM_COUNT_MAX];
    if (jobs_find_stream(job))
        api_job_add_stream(api, answer, &api->self->id, &jobs_find_stream(job)->activity);
    for (size_t i = 0; i < answer->stream_count; i++) {
        const struct stream_activity *of = &answer->streams[i].activity;
        streams[i] = (struct control_stream){answer->streams[i].node, of->line_count,    of->since_ms,
                                             of->last_line_ms,        of->last_error_ms, of->last_error};
    }
    reply.is.job.streams = streams;
    reply.is.job.stream_count = answer->stream_count;
    CLEANUP(arena_deinit) struct arena arena = {0};
    reply.is.job.rollout = rollout_reply_build(api->ingest->schedule, job, true, &arena);
    reply.is.job.rollout.fallback = find_fallback(job);
    reply_job(api, answer, job, reply);
}

void api_job_done(struct api *api, struct answer *answer)
{
    struct job *job = find_or_refuse(api, answer->client, answer->job);
    if (job && !answer->last_run.job[0] && api_query_last_run(api, answer, job))
        return;
    if (job) {
        reply_details(api, answer, job);
        answer_last(api->answers, answer->client, 0, "%s", "");
    }
    answer_end(api->answers, answer);
}

void api_owner_reply(struct api *api, uint64_t client, const struct job *job, const struct owner_rank *rank)
{
    const char *replicas[OWNER_REPLICA_COUNT] = {0};
    struct control_reply reply = {.kind = CONTROL_REPLY_OWNER,
                                  .is.owner = {.job = job->name,
                                               .owner = name_replicas(api, rank, replicas),
                                               .replicas = replicas,
                                               .replica_count = rank->count,
                                               .is_per_node = job->spec.is_per_node}};
    answer_reply(api->answers, client, &reply);
}

void api_owner(struct api *api, uint64_t client, const struct control_request *request)
{
    struct node_id without[CONTROL_NAME_COUNT_MAX];
    struct owner_rank rank;
    if (!request->job[0]) {
        api_list_successors(api, client, request);
        return;
    }
    struct job *job = find_or_refuse(api, client, request->job);
    if (!job || !api_find_nodes(api, client, request, without))
        return;
    owner_rank(api->jobs, job, without, request->name_count, &rank);
    api_owner_reply(api, client, job, &rank);
    answer_last(api->answers, client, 0, "%s", "");
}
