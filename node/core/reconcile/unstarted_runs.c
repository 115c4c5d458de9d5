// unstarted_runs.c - records the expired events and run requests that no owner is responsible for.
//
// That is the case if all nodes of a job that runs on every node were offline, or if an edit has added or
// removed `--spread all` after a run request (job/run_version.h). The job's first replica then has a skip
// record written for each such cause that has none (unrecorded_causes.c). A request that names its nodes
// gets a record for each task instead, because the other nodes owe nothing.

#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/event.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/blackout_state.h"
#include "node/core/job/jobs.h"
#include "node/core/job/run_version.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/scheduler/failover_recovery.h"
#include "node/core/state/self.h"
#include "node/core/triggers/event_trigger.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>
#include <string.h>

enum {
    // Time after the expiry in which a last claim arrives, and a node that has just failed is declared dead
    GRACE_MS = 20 * 1000,
    SYNC_MS = 15 * 1000,   // time for events and requests to reach a node after its return
    CLOSE_MS = 300 * 1000, // causes that expired longer ago, for example before a restart, are not examined
    INQUIRY_COUNT_MAX = BOUND(256, 2), // with more, one worker's record stands for all that missed a run
};

struct expired {
    struct attempts_key key;
    int64_t at_ms;     // wall time of the event or request
    bool is_overtaken; // by an edit of the placement
};

struct expired_list {
    struct expired *items; // owned
    size_t count, capacity;
};

static void expired_list_deinit(struct expired_list *list)
{
    free(list->items);
}

static bool is_in_pass(const struct api *api, int64_t expires_ms)
{
    return api->survey.since_ms < expires_ms && expires_ms <= api->survey.until_ms;
}

// Returns true if any event or request has expired within the pass. Most passes end with this test.
static bool has_expiries(const struct api *api)
{
    for (size_t i = 0; i < api->self->events.count; i++)
        if (is_in_pass(api, api->self->events.items[i]->expires_ms))
            return true;
    return table_next_expiring(&api->self->table, api->survey.since_ms, api->survey.until_ms, NULL) != NULL;
}

// Returns true if the node was offline when the pass's causes expired, or had only just returned.
static bool was_offline(const struct api *api, const struct node_id *id)
{
    const struct members_node *member = gossip_find(api->fleet->gossip, id);
    const uint64_t ago_ms = (uint64_t)MAX_OF(api->self->wall_ms - api->survey.since_ms, 0);
    return !node_id_equal(id, &api->self->id) &&
           (fleet_is_offline(api->fleet, id) ||
            (member && member->confirmed_ms + SYNC_MS + ago_ms > api->self->now_ms));
}

// Collects the tasks that the request's nodes cannot record themselves.
static void collect_tasks(const struct api *api, const struct job *job, const struct run_request *request,
                          struct expired task, struct expired_list *list)
{
    for (size_t i = 0; i < request->target_count; i++) {
        task.key.target = request->targets[i];
        task.is_overtaken = !jobs_runs_on(api->jobs, job, &task.key.target);
        if (task.is_overtaken || was_offline(api, &task.key.target))
            *APPEND(list->items, list->count, list->capacity) = task;
    }
}

static void collect_requests(const struct api *api, const struct job *job, struct expired_list *list)
{
    for (const struct table_run_request *row = NULL;
         (row = table_next_expiring(&api->self->table, api->survey.since_ms, api->survey.until_ms, row));) {
        char name[NAME_JOB_SIZE];
        const struct run_request *request = &row->body;
        name_join_job(request->namespace_name, request->name, name);
        if (strcmp(name, job->name) != 0 || request->action != RUN_REQUEST_RUN ||
            request->incarnation != job->incarnation || table_run_request_is_denied(row))
            continue;
        const struct expired cause = {{.trigger = OCCURRENCE_RUN_REQUEST, .cause = row->record->id.hash},
                                      MAX_OF(stamp_wall_ms(request->stamp), request->not_before_ms),
                                      run_version_is_overtaken(api->jobs, job, request)};
        if (!cause.is_overtaken && job->spec.is_per_node && request->target_count && !transient_is_job(name))
            collect_tasks(api, job, request, cause, list);
        else if (cause.is_overtaken || job->spec.is_per_node)
            *APPEND(list->items, list->count, list->capacity) = cause;
    }
}

// Returns the outcome of a cause that has expired in this pass.
static enum ledger_status status_of(const struct api *api, const struct job *job, const struct expired *cause)
{
    if (recovery_cancels_cause(api->ingest->schedule, job, stamp_of_wall_ms(cause->at_ms)))
        return LEDGER_CANCELLED;
    const bool is_paused = job->spec.is_paused && job->suspension;
    return is_paused && job->suspension->from_ms <= api->survey.until_ms ? LEDGER_SKIPPED : LEDGER_MISSED;
}

// Returns true if every node that the job selects now had to run the cause.
static bool was_due_everywhere(const struct api *api, const struct job *job, const struct expired *cause)
{
    if (cause->is_overtaken || run_target_of(&cause->key.target) != RUN_ANY_NODE ||
        transient_is_job(job->name))
        return false;
    const struct table_record *pause =
        table_job_find_ended_pause(job->row, cause->at_ms, api->self->wall_ms, &(int64_t){0});
    return status_of(api, job, cause) == LEDGER_MISSED &&
           (!pause || stamp_wall_ms(pause->stamp) > cause->at_ms) &&
           stamp_wall_ms(jobs_definition(api->jobs, job)->nodes_since) <= cause->at_ms;
}

// Collects the tasks of a run that offline workers have missed. Unlike a peer, a worker cannot learn that
// from the other nodes' tasks when it returns. `runs` derives such tasks anyway, so a record is needed only
// where it changes the job's health.
static void collect_worker_tasks(const struct api *api, const struct job *job, struct expired task,
                                 struct expired_list *list)
{
    const size_t open_count = api->self->inquiries.queues[INQUIRY_CAUSE].count;
    for (const struct directory_node *node = NULL; (node = jobs_next_node(api->jobs, job, node));) {
        if (!node->is_worker || fleet_may_sleep(api->fleet, &node->id) || !was_offline(api, &node->id) ||
            MAX_OF(directory_node_joined_ms(node),
                   directory_node_labelled_ms(node, &jobs_definition(api->jobs, job)->where)) > task.at_ms)
            continue;
        const struct job_node_outcomes *own = outcomes_find_node(job, &node->id);
        if (own && (own->good_ms >= task.at_ms || own->outage.due_ms > own->good_ms))
            continue;
        task.key.target = node->id;
        *APPEND(list->items, list->count, list->capacity) = task;
        if (open_count + list->count >= INQUIRY_COUNT_MAX)
            return;
    }
}

static void collect_events(const struct api *api, const struct job *job, struct expired_list *list)
{
    for (size_t i = 0; job->spec.is_per_node && i < api->self->events.count; i++) {
        const struct event_set_item *event = api->self->events.items[i];
        const int64_t at_ms = stamp_wall_ms(event->stamp);
        if (!is_in_pass(api, event->expires_ms) || event->stamp <= job->spec.since)
            continue;
        for (uint16_t k = 0; k < job->trigger_count; k++) {
            const struct definition *definition = jobs_definition(api->jobs, job);
            const struct definition_trigger *trigger = &definition->triggers[k];
            const struct attempts_key key = {
                .schedule_version = job->spec.schedule_version, .trigger = k, .cause = event->id.hash};
            if (trigger->kind == DEFINITION_EVENT &&
                event_trigger_matches(api->self, definition, trigger, event) &&
                !blackout_reason(job, k, at_ms) && !event_trigger_is_debounced(api->jobs, job, k, event, 0))
                *APPEND(list->items, list->count, list->capacity) = (struct expired){key, at_ms, false};
        }
    }
}

// Returns true if this node is the first replica, apart from those of version 1.0, which record no tasks.
static bool is_recorder(const struct api *api, const struct owner_rank *rank)
{
    for (size_t i = 0; i < rank->count; i++) {
        const struct directory_node *node = directory_find(&api->self->directory, &rank->nodes[i]);
        if (!node || !fleet_is_old_peer(api->fleet, node))
            return node_id_equal(&rank->nodes[i], &api->self->id);
    }
    return false;
}

// Collects the job's causes that this node must record if they have no run. Returns true if all nodes of a
// per-node job were offline. Those nodes are not ranked then, because one that has just returned lacks the
// causes.
static bool collect(const struct api *api, const struct job *job, struct expired_list *list)
{
    AUTO_FREE struct node_id *absent = NULL;
    size_t count = 0, capacity = 0, kept = 0;
    struct owner_rank rank = {0};
    if (!job || !job->row)
        return false;
    if (table_next_request_of(&api->self->table, job->name, RUN_REQUEST_RUN, NULL))
        collect_requests(api, job, list);
    collect_events(api, job, list);
    for (const struct directory_node *node = NULL;
         list->count && job->spec.is_per_node && (node = jobs_next_node(api->jobs, job, node));) {
        if (!was_offline(api, &node->id)) {
            count = 0;
            break;
        }
        *APPEND(absent, count, capacity) = node->id;
    }
    for (size_t i = list->count; i-- > 0;)
        if (was_due_everywhere(api, job, &list->items[i]))
            collect_worker_tasks(api, job, list->items[i], list);
    for (size_t i = 0; i < list->count; i++)
        if (count || list->items[i].is_overtaken || run_target_of(&list->items[i].key.target) == RUN_ONE_NODE)
            list->items[kept++] = list->items[i];
    if (kept)
        owner_rank(api->jobs, job, absent, count, &rank);
    list->count = is_recorder(api, &rank) ? kept : 0;
    return count > 0;
}

static void examine_job(struct api *api, const struct job *job)
{
    CLEANUP(expired_list_deinit) struct expired_list list = {0};
    const bool were_offline = collect(api, job, &list);
    for (size_t i = 0; i < list.count; i++) {
        const struct expired *expired = &list.items[i];
        const struct ledger_occurrence run = jobs_occurrence(job, &expired->key);
        const struct inquiry_cause cause = {.root = cause_root(api->ingest->sources, job, &expired->key),
                                            .at_ms = expired->at_ms,
                                            .since_ms = expired->at_ms,
                                            .status = status_of(api, job, expired),
                                            .condition = INQUIRY_IF_NOWHERE,
                                            .origin = INQUIRY_EXPIRED};
        inquiry_open_cause(api->self, &run, &cause,
                           cause.status == LEDGER_CANCELLED         ? REASON_CONST(CANCELLED_BEFORE_START)
                           : cause.status == LEDGER_SKIPPED         ? job->suspension->reason
                           : were_offline || !expired->is_overtaken ? REASON_CONST(EXPIRED_WHILE_OFFLINE)
                                                                    : REASON_CONST(VERSION_UNUSABLE),
                           0);
    }
}

void unstarted_runs_survey(struct api *api)
{
    api->survey.since_ms = MAX_OF(api->survey.until_ms, api->self->wall_ms - CLOSE_MS);
    api->survey.until_ms = api->self->wall_ms - GRACE_MS;
    if (has_expiries(api))
        JOBS_FOR_EACH (i, api->jobs)
            examine_job(api, api->jobs->items[i]);
}
