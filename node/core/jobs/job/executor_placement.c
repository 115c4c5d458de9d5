#include "node/core/jobs/job/executor_placement.h"

#include "crdt/job_table.h"
#include "gossip/rendezvous.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/zone_agreement.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "proto/record/definition.h"
#include "proto/record/node_filter.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>

const struct run_request *placement_find_request(const struct jobs *jobs, const struct attempts_key *key)
{
    bool is_requested = key->trigger == OCCURRENCE_RUN_REQUEST || run_kind_of_key(key) == RUN_BACKFILL;
    const struct table_run_request *row = is_requested ? jobs_find_request(jobs, &key->cause) : NULL;
    return row && row->body.target_count ? &row->body : NULL;
}

bool placement_allows(const struct jobs *jobs, const struct attempts_key *key, const struct node_id *node)
{
    const struct run_request *request = placement_find_request(jobs, key);
    return !request || node_id_is_among(node, request->targets, request->target_count);
}

bool placement_is_done(const struct jobs *jobs, const struct attempts_key *key, const struct node_id *id)
{
    const struct table_run_request *row =
        key->trigger == OCCURRENCE_RUN_REQUEST ? jobs_find_request(jobs, &key->cause) : NULL;
    const size_t index = spread_task_of(id).number - 1U;
    if (row && index / 8 < row->body.done_items.size)
        return row->body.done_items.data[index / 8] >> index % 8 & 1;
    return row && (node_id_is_among(id, row->body.done, row->body.done_count) ||
                   (!spread_task_of(id).number && node_filter_has(row->body.done_nodes, id)));
}

static bool is_pinned(const struct attempts_key *key)
{
    return run_target_of(&key->target) == RUN_ONE_NODE;
}

// Returns true if the attempt may be sent to another node to run. An attempt triggered by a membership event
// may not: each node observes those events for itself, so another node's runner could not verify the event.
static bool can_dispatch(const struct jobs *jobs, const struct job *job, const struct attempts_key *key)
{
    return run_kind_of_key(key) != RUN_EVENT || run_version_trigger_kind(jobs, job, key) != DEFINITION_MEMBER;
}

// Returns true if this node owns a job of workers that it cannot run itself, or that prefers some node.
static bool hands_over(const struct jobs *jobs, const struct job *job)
{
    const struct definition *definition = job->spec.runs_anywhere ? NULL : jobs_definition(jobs, job);
    return definition && definition_lets_any_peer_own(definition) &&
           (definition->prefer[0] || jobs->self->drained || !jobs_runs_on(jobs, job, &jobs->self->id));
}

bool placement_is_any(const struct job *job)
{
    return !job->spec.is_per_node && !job->spec.fanout_kind && transient_is_job(job->name);
}

bool placement_is_needed(const struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                         uint32_t attempt)
{
    // The retry of a batch's task waits in the owner's queue until some node has room.
    return !job->spec.is_per_node &&
           ((jobs_is_task(job, &key->target) && job->spec.fanout_kind != SPREAD_TASKS) ||
            placement_find_request(jobs, key) || hands_over(jobs, job) || placement_is_any(job) ||
            (attempt > 1 && jobs_definition(jobs, job)->retry_on == DEFINITION_RETRY_ON_OTHER));
}

// Returns the nodes among which the job's executors are chosen.
static const struct owner_view *view_of(struct jobs *jobs, const struct job *job)
{
    return job->row && !job->row->allows_workers ? owner_view_peers(jobs) : owner_view_get(jobs);
}

// --- nodes to avoid ---

struct handicap { // what speaks against a node; lower is better
    bool is_other_user;
    int64_t excluded_ms;     // see outliers_excluded_ms()
    uint32_t failed_attempt; // the last attempt of this run whose command failed on the node, or 0
};

// Returns the number of the last attempt whose command failed on `node`, or on any node if that is NULL; or
// 0.
static uint32_t last_failure(const struct attempts_row *due, const struct node_id *node)
{
    for (size_t i = due ? due->attempt_count : 0; i-- > 0;)
        if (ledger_status_is(due->attempts[i].status, LEDGER_IS_COMMAND_FAILURE) &&
            (!node || node_id_equal(&due->attempts[i].executor, node)))
            return due->attempts[i].number;
    return 0;
}

// A retry is never a probe, because it may be the run's last chance.
static struct handicap handicap_of(const struct jobs *jobs, const struct job *job,
                                   const struct attempts_row *due, const struct node_id *node)
{
    const struct features *features = fleet_features(jobs->fleet, node);
    return (struct handicap){.is_other_user = features && !features_allow_user(features, job->spec.user_tag),
                             .excluded_ms = outliers_excluded_ms(jobs, job, node, !last_failure(due, NULL)),
                             .failed_attempt = last_failure(due, node)};
}

// Returns true if `other` lacks the worst part of the handicap `own`. The runs of a job that fails everywhere
// go round, so that they find a node that has recovered. Such a batch uses all nodes at once.
static bool is_relief(const struct jobs *jobs, const struct job *job, const struct attempts_row *due,
                      const struct handicap *own, const struct node_id *other)
{
    const struct handicap theirs = handicap_of(jobs, job, due, other);
    if (own->is_other_user || theirs.is_other_user)
        return !theirs.is_other_user;
    if (!own->excluded_ms)
        return !theirs.excluded_ms && theirs.failed_attempt < own->failed_attempt;
    return job->spec.fanout_kind == SPREAD_TASKS ? !outliers_excluded_ms(jobs, job, other, false)
                                                 : theirs.excluded_ms < own->excluded_ms;
}

bool placement_avoids(struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                      const struct node_id *node)
{
    const struct attempts_row *due = key ? attempts_find(&job->attempts, key) : NULL;
    const struct handicap own = handicap_of(jobs, job, due, node);
    if (job->spec.is_per_node || !(own.is_other_user || own.excluded_ms || own.failed_attempt))
        return false;
    // The owner cannot tell whether a condition will ever hold on another node.
    if (!own.is_other_user && !job->spec.fanout_kind && jobs_definition(jobs, job)->when.count)
        return false;
    const struct owner_view *view = view_of(jobs, job);
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    const enum profile profile = fleet_profile(jobs->fleet, node);
    for (size_t i = 0; i < view->count; i++) {
        const struct owner_view_node *other = &view->nodes[i];
        if (!other->stall && (own.is_other_user || other->profile <= profile) &&
            is_relief(jobs, job, due, &own, &other->rank.id) && owner_may_run(job, &reach, other))
            return true;
    }
    return false;
}

void placement_commit(struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                      const struct node_id *node)
{
    const struct node_id *self = &jobs->self->id;
    outliers_on_placed(jobs, job, node);
    // The first task speaks for a fan-out run.
    if (is_pinned(key) || spread_task_of(&key->target).number > 1 || placement_find_request(jobs, key))
        return;
    const struct attempts_key run = attempts_parent_of(key);
    const struct reason avoided = outliers_explain(jobs, job, node);
    if (avoided.packed[0])
        event_log_write(jobs->self, job, &run, avoided.packed);
    if (!node_id_equal(node, self) && !features_allow_user(&jobs->self->features, job->spec.user_tag))
        event_log_add(jobs->self, job, &run, REASON_NODE_OTHER_USER, fleet_node_name(jobs->fleet, self),
                      jobs_definition(jobs, job)->user);
}

// --- choosing ---

struct candidate { // ranking criteria; lower is better
    struct handicap handicap;
    bool is_stalled;
    bool is_suspect;
    uint32_t failed_attempt; // with `retry_on: other`: the last attempt that ended on this node, or 0
    bool must_wait;          // the local time has yet to come by its zone rules (job/local_due_times.h)
    enum profile profile;    // PROFILE_LAN for the job's preferred node
    bool delays_retry;       // it is full of other work, which may take any time
    bool is_full;
    uint32_t task_count;
    bool is_second_choice; // not the job's preferred node
    bool is_other;
    struct rendezvous_place place;
};

#define ORDER(field)                                                                                         \
    if (a->field != b->field)                                                                                \
    return a->field < b->field

static bool is_better(const struct candidate *a, const struct candidate *b)
{
    ORDER(handicap.is_other_user);
    ORDER(is_stalled);
    ORDER(is_suspect);
    ORDER(failed_attempt);
    ORDER(must_wait);
    ORDER(profile);
    ORDER(handicap.excluded_ms);
    ORDER(delays_retry);
    ORDER(handicap.failed_attempt);
    ORDER(is_full);
    ORDER(task_count);
    ORDER(is_second_choice);
    ORDER(is_other);
    return rendezvous_compare(&a->place, &b->place) < 0;
}

struct choice { // inputs shared by all candidates
    struct jobs *jobs;
    const struct job *job;
    const struct jobs_reach *reach;
    const struct placement_request *request;
    const struct attempts_row *due; // the occurrence's attempts, or NULL
    bool retries_on_other;
    bool can_dispatch;
    struct hash key;
    struct node_id *executors; // owned; the nodes that execute the other tasks of the same fan-out run
    size_t executor_count, executor_capacity;
};

static void find_tasks(struct choice *choice)
{
    const struct attempts_key *key = choice->request->key, parent = attempts_parent_of(key);
    for (const struct attempts_row *task = NULL;
         (task = attempts_next_task(&choice->job->attempts, &parent, task));) {
        const struct attempt *ended = attempts_last_ended(task);
        const struct attempt *open = attempts_open_above(task, ended ? ended->number : 0);
        bool is_running = open && task->skip == LEDGER_OPEN;
        // A node that gets through its items faster is given more of them.
        if ((is_running || (ended && !ended->list_tag)) && attempts_key_compare(&task->key, key) != 0)
            *APPEND(choice->executors, choice->executor_count, choice->executor_capacity) =
                (is_running ? open : ended)->executor;
    }
}

static struct candidate rate_node(const struct choice *choice, const struct owner_view_node *node)
{
    const struct fleet *fleet = choice->jobs->fleet;
    const struct node_id *id = &node->rank.id;
    bool is_self = node_id_equal(id, &choice->jobs->self->id);
    bool is_preferred = jobs_prefers(choice->reach, node->entry);
    // Between slow nodes, the last report of free slots may be hours old.
    bool is_slow = MAX_OF(node->profile, choice->jobs->self->profile) != PROFILE_LAN && !is_self;
    bool is_worth_waiting = (is_preferred || is_slow) && !choice->request->is_offload;
    struct candidate candidate = {
        .handicap = handicap_of(choice->jobs, choice->job, choice->due, id),
        .is_stalled = node->stall != MEMBER_STALL_NONE,
        .is_suspect =
            !is_self && (fleet_state_of(fleet, id) != FLEET_ALIVE ||
                         node_id_is_among(id, choice->request->declined, choice->request->declined_count)),
        .must_wait = run_kind_of_key(choice->request->key) == RUN_CALENDAR &&
                     zone_agreement_is_later(choice->jobs, choice->job, node->zones),
        .profile = is_preferred ? PROFILE_LAN : node->profile,
        .is_full = !fleet_free_slots(fleet, id) && !is_worth_waiting,
        .is_second_choice = !is_preferred,
        .is_other = !is_self && !placement_is_any(choice->job) &&
                    run_target_of(&choice->request->key->target) == RUN_ANY_NODE,
        .place = rendezvous_draw(&choice->key, &node->rank)};
    candidate.task_count = placement_is_done(choice->jobs, choice->request->key, id);
    for (size_t i = 0; i < choice->executor_count; i++)
        candidate.task_count += node_id_equal(&choice->executors[i], id);
    candidate.delays_retry = candidate.is_full && !candidate.task_count &&
                             !candidate.handicap.failed_attempt && last_failure(choice->due, NULL);
    if (is_preferred)
        candidate.handicap.failed_attempt = 0;
    for (size_t i = 0; choice->retries_on_other && choice->due && i < choice->due->attempt_count; i++) {
        const struct attempt *attempt = &choice->due->attempts[i];
        if (attempt->status != LEDGER_OPEN && node_id_equal(&attempt->executor, id))
            candidate.failed_attempt = attempt->number;
    }
    return candidate;
}

static bool is_unreachable(const struct jobs *jobs, const struct node_id *id)
{
    return stall_of(jobs->fleet, id) == MEMBER_STALL_NO_LINKS;
}

static bool has_no_path(const struct placement_request *request, const struct node_id *id)
{
    return node_id_is_among(id, request->unreachable, request->unreachable_count);
}

static bool is_allowed(const struct choice *choice, const struct node_id *id)
{
    const struct attempts_key *key = choice->request->key;
    bool can_dispatch =
        choice->can_dispatch && !is_unreachable(choice->jobs, id) && !has_no_path(choice->request, id);
    if (node_id_equal(id, &choice->jobs->self->id) ? choice->request->is_offload : !can_dispatch)
        return false;
    if (choice->request->excluded_count &&
        (node_id_is_among(id, choice->request->excluded, choice->request->excluded_count) ||
         fleet_lacks_feature(choice->jobs->fleet, id, FEATURES_PROBES)))
        return false;
    return is_pinned(key) ? node_id_equal(id, &key->target) : placement_allows(choice->jobs, key, id);
}

static bool qualifies(const struct choice *choice, const struct candidate *candidate)
{
    if (choice->job->spec.fanout_kind == SPREAD_NODES && candidate->task_count)
        return false;
    return !choice->request->is_offload ||
           !(candidate->handicap.is_other_user || candidate->handicap.excluded_ms || candidate->is_stalled ||
             candidate->is_suspect || candidate->is_full || candidate->failed_attempt ||
             candidate->must_wait || candidate->profile > choice->jobs->self->profile);
}

static struct hash key_of(const struct job *job, const struct attempts_key *key)
{
    struct hash hash = job_hash_of(job->name, job->incarnation);
    return run_target_of(&key->target) == RUN_ANY_NODE
               ? hash
               : jobs_occurrence_id(job, &(struct attempts_key){.target = key->target}).hash;
}

bool placement_choose(struct jobs *jobs, const struct job *job, const struct placement_request *request,
                      struct node_id *ret_node)
{
    const struct owner_view *view = view_of(jobs, job);
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    const struct definition *definition = jobs_definition(jobs, job);
    struct choice choice = {.jobs = jobs,
                            .job = job,
                            .reach = &reach,
                            .request = request,
                            .key = key_of(job, request->key),
                            .due = attempts_find(&job->attempts, request->key),
                            .retries_on_other = definition->retry_on == DEFINITION_RETRY_ON_OTHER,
                            .can_dispatch = can_dispatch(jobs, job, request->key)};
    struct candidate best = {0};
    if (request->is_offload && view->own && jobs_prefers(&reach, view->own->entry) &&
        !jobs_is_task(job, &request->key->target))
        return false;
    if (run_target_of(&request->key->target) == RUN_NUMBERED)
        find_tasks(&choice);
    const struct owner_view_node *first =
        is_pinned(request->key) ? owner_view_find(view, &request->key->target) : view->nodes;
    for (size_t i = 0; first && i < (is_pinned(request->key) ? 1 : view->count); i++) {
        const struct owner_view_node *node = &first[i];
        if (!is_allowed(&choice, &node->rank.id) || !owner_may_run(job, &reach, node))
            continue;
        const struct candidate candidate = rate_node(&choice, node);
        if (qualifies(&choice, &candidate) && (!best.place.id || is_better(&candidate, &best)))
            best = candidate;
    }
    free(choice.executors);
    if (best.place.id)
        *ret_node = *best.place.id;
    return best.place.id != NULL;
}

bool placement_find_account(struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                            struct node_id *ret_node)
{
    return placement_choose(jobs, job, &(struct placement_request){.key = key}, ret_node) &&
           !handicap_of(jobs, job, NULL, ret_node).is_other_user;
}

bool placement_is_declined(struct jobs *jobs, const struct job *job, const struct attempts_row *due)
{
    const struct attempt *open = run_task_may_be_open(due) ? attempts_open_attempt(due) : NULL;
    if (!open || !open->running.number || node_id_equal(&open->executor, &jobs->self->id))
        return false;
    const struct features *features = fleet_features(jobs->fleet, &open->executor);
    struct node_id other;
    return features && features_has_tag(features, features_missing_user_tag(job->spec.user_tag)) &&
           (ledger_epoch_compare(&open->epoch, &job->ownership.epoch) < 0 ||
            placement_find_account(jobs, job, &due->key, &other));
}

struct reason placement_explain(const struct jobs *jobs, const struct job *job,
                                const struct placement_request *placement)
{
    const struct attempts_key *key = placement->key;
    const struct run_request *request = placement_find_request(jobs, key);
    const struct node_id *node = is_pinned(key)                                     ? &key->target
                                 : request && job->spec.fanout_kind != SPREAD_NODES ? request->targets
                                                                                    : NULL;
    for (size_t i = 0; !node && i < placement->unreachable_count; i++)
        if (jobs_runs_on(jobs, job, &placement->unreachable[i]) &&
            placement_allows(jobs, key, &placement->unreachable[i]))
            node = &placement->unreachable[i];
    if (!node)
        return reason_make(REASON_NO_NODE_LEFT);
    if (fleet_is_counted(jobs->fleet, node) && is_unreachable(jobs, node))
        return reason_make(REASON_NODE_STALLED, fleet_node_name(jobs->fleet, node),
                           stall_explain(MEMBER_STALL_NO_LINKS).packed);
    if (has_no_path(placement, node))
        return reason_make(REASON_NODE_UNREACHABLE, fleet_node_name(jobs->fleet, node),
                           fleet_node_name(jobs->fleet, &jobs->self->id));
    const char *feature = jobs_find_missing_feature(jobs->fleet, jobs_definition(jobs, job), node);
    if (feature)
        return reason_make(REASON_OWNER_TOO_OLD, feature, fleet_node_name(jobs->fleet, node));
    const struct directory_node *entry = directory_find(&jobs->self->directory, node);
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    if (entry && reach.secrets && jobs_selects(&reach, entry) && !jobs_reaches(&reach, entry))
        return jobs_explain_secrets(jobs, reach.definition, entry);
    enum reason_code code = !fleet_is_counted(jobs->fleet, node) ? REASON_NODE_OFFLINE
                            : !fleet_may_own(jobs->fleet, node)  ? REASON_NODE_UNAVAILABLE
                                                                 : REASON_NODE_NOT_ALLOWED;
    return reason_make(code, fleet_node_name(jobs->fleet, node));
}
