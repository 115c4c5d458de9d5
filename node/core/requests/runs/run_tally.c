#include "node/core/requests/runs/run_tally.h"

#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/table_job_merge.h"
#include "node/calendar/due_times.h"
#include "node/calendar/join_window.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/job/zone_agreement.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/misfire_catch_up.h"
#include "node/ledger/history_node_runs.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "proto/record/definition.h"

enum {
    // Time for the outcome of a task to arrive after its run request has expired or its schedule has ended
    GRACE_MS = 15 * 1000,
    RECORDED_MS = 12 * 1000, // by this age, a run that lacks tasks has its record
    DEFAULT_WINDOW_MS = 3600 * 1000,
    // Time in which the job's owner would start a retry of a run that an expelled node left unfinished
    ABANDONED_MS = 60 * 1000,
};

// Returns the row's job if it still runs on every node, otherwise NULL.
static const struct job *find_job(const struct ingest *ingest, const struct history_item *row)
{
    const struct job *job = jobs_find_incarnation(ingest->jobs, row->job, row->incarnation);
    return job && job->row && job->spec.is_per_node ? job : NULL;
}

const struct due *tally_find_trigger(const void *context, const struct history_item *due)
{
    const struct job *job =
        jobs_find_incarnation(((const struct ingest *)context)->jobs, due->job, due->incarnation);
    const struct trigger_state *state =
        job ? jobs_find_trigger(job, due->key.schedule_version, due->key.trigger) : NULL;
    return state ? state->compiled : NULL;
}

// Returns false if a history entry contradicts its job: it is for one specific node although the job runs
// once per fleet, or the reverse. Only a malicious node writes such entries. They never get a result
// (ingest/ledger_apply.c), and would be displayed as a run with several tasks.
static bool is_plausible(const void *ingest, const struct history_item *due)
{
    const struct job *job =
        jobs_find_incarnation(((const struct ingest *)ingest)->jobs, due->job, due->incarnation);
    if (!job || !jobs_find_trigger(job, due->key.schedule_version, due->key.trigger))
        return true;
    bool is_for_any = run_target_of(&due->key.target) == RUN_ANY_NODE || jobs_is_task(job, &due->key.target);
    return due->is_derived || run_kind_of_key(&due->key) != RUN_CALENDAR ||
           job->spec.is_per_node != is_for_any;
}

void tally_split(const struct ingest *ingest, struct history *history)
{
    history_keep(history, is_plausible, ingest);
    history_split(history, tally_find_trigger, ingest);
}

void tally_clip(const struct ingest *ingest, struct history *history, int64_t after_ms, int64_t until_ms)
{
    tally_split(ingest, history);
    history_clip(history, tally_find_trigger, ingest, after_ms, until_ms);
}

struct firing {
    int64_t at_ms;       // wall time of the due time, event or request
    int64_t deadline_ms; // wall time after which a node that has not started its task never will
    enum {
        ON_ONE_NODE,         // like a boot or a file change
        ON_ALL_UNLESS_PACED, // each node throttles and debounces the events that it sees
        ON_ALL_NODES,
    } scope;
};

static struct firing firing_of(const struct ingest *ingest, const struct job *job,
                               const struct history_item *row)
{
    const struct attempts_key *key = &row->key;
    const int64_t at_ms = history_time_ms(row);
    const struct firing separate = {at_ms, at_ms + DEFAULT_WINDOW_MS, ON_ONE_NODE};
    if (!job)
        return separate;
    if (key->trigger == OCCURRENCE_RUN_REQUEST || run_kind_of_key(key) == RUN_BACKFILL) {
        const struct table_run_request *request = jobs_find_request(ingest->jobs, &key->cause);
        if (request) // the runs of a backfill are its due times
            return (struct firing){stamp_wall_ms(request->body.stamp), request->body.not_after_ms + GRACE_MS,
                                   request->body.from_ms && !key->due_ms ? ON_ONE_NODE : ON_ALL_NODES};
        // The request is deleted a day after it expires. The root still tells whether it was for all nodes.
        return (struct firing){at_ms, separate.deadline_ms, key->due_ms ? ON_ONE_NODE : ON_ALL_NODES};
    }
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct definition_trigger *trigger = run_version_init_trigger(&version, ingest->jobs, job, key);
    if (!trigger || version.definition->spread != DEFINITION_SPREAD_ALL)
        return separate;
    // No task starts after its trigger was removed.
    const bool is_current = run_version_is_of_schedule(job, key);
    const int64_t closed_ms = is_current ? INT64_MAX : stamp_wall_ms(job->spec.since) + GRACE_MS;
    if (!is_current && key->due_ms)
        return (struct firing){at_ms, closed_ms, due_has_calendar(trigger) ? ON_ALL_NODES : ON_ONE_NODE};
    // A time that is not due comes from a concurrent edit that has lost, so no further node will run it
    const struct due *calendar = is_current ? job->triggers[key->trigger].compiled : NULL;
    if (key->due_ms && !(calendar && due_is(calendar, key->due_ms)))
        return separate;
    const int64_t latest_ms = is_current ? misfire_latest_ms(ingest->schedule, job, key) : INT64_MAX;
    if (latest_ms != INT64_MAX)
        return (struct firing){at_ms, latest_ms, ON_ALL_NODES};
    const struct event_set_item *event = event_set_find(&ingest->self->events, &key->cause);
    // An event that this node lacks has expired, or has yet to arrive. The root has its time.
    if (trigger->kind == DEFINITION_EVENT)
        return (struct firing){event               ? stamp_wall_ms(event->stamp)
                               : row->root.time_ms ? row->root.time_ms
                                                   : at_ms,
                               MIN_OF(event ? event->expires_ms : separate.deadline_ms, closed_ms),
                               trigger->throttle_ms || trigger->quiet_ms ? ON_ALL_UNLESS_PACED
                                                                         : ON_ALL_NODES};
    const int64_t window_ms =
        trigger->kind == DEFINITION_AFTER ? completions_window_ms(ingest->jobs, job) : DEFAULT_WINDOW_MS;
    // A job that waits for a failure starts only on the nodes where that happened, and a clean-up again only
    // where a retry has.
    const bool is_local = trigger->outcome == DEFINITION_OUTCOME_NOT_OK ||
                          (trigger->outcome == DEFINITION_OUTCOME_ANY && row->root.pass.is_partial &&
                           !ledger_root_is_targeted(&row->root));
    return (struct firing){at_ms,
                           MIN_OF(at_ms + window_ms + zone_agreement_delay_ms(ingest->jobs), closed_ms),
                           trigger->kind == DEFINITION_AFTER && !is_local ? ON_ALL_NODES : ON_ONE_NODE};
}

int64_t tally_deadline_ms(const struct ingest *ingest, const struct history_item *run)
{
    const struct job *job = find_job(ingest, run);
    const struct firing firing = firing_of(ingest, job, run);
    const int64_t deadline_ms = firing.deadline_ms;
    if (!run->deadline_ms)
        return deadline_ms;
    // No further task starts, also for a due time of a concurrent edit that has lost
    if (!job || (run_kind_of_key(&run->key) == RUN_CALENDAR && firing.scope == ON_ONE_NODE))
        return 0;
    return run_version_is_of_schedule(job, &run->key) ? run->deadline_ms
                                                      : MIN_OF(run->deadline_ms, deadline_ms);
}

bool tally_is_removed(const struct ingest *ingest, const struct history_item *task)
{
    const struct job *job = find_job(ingest, task);
    const int64_t since_ms = ingest->self->wall_ms - TASK_NODES_GRACE_MS;
    return job && ((task->is_derived && fleet_state_of(ingest->fleet, &task->key.target) == FLEET_LEFT) ||
                   (history_time_ms(task) <= since_ms &&
                    task_nodes_is_removed(ingest->jobs, job, &task->key.target, since_ms)));
}

bool tally_awaits_offline(const struct ingest *ingest, const struct history_item *run)
{
    const struct job *job = find_job(ingest, run);
    struct attempts_row row = {.key = run->key, .root = run->root};
    bool has_offline = false;
    for (const struct history_item *item = run + 1; item <= run + run->task_count; item++) {
        const struct run_task task = tally_task(ingest, item);
        has_offline |= task.status == LEDGER_OPEN && task.is_offline && !tally_is_removed(ingest, item);
        ledger_pass_merge(&row.root.pass, item->root.pass);
    }
    return has_offline && ingest->self->wall_ms <= tally_deadline_ms(ingest, run) &&
           !(job && recovery_is_cancelled(ingest->schedule, job, &row,
                                          MAX_OF(history_time_ms(run), row.root.pass.at_ms)));
}

enum ledger_status tally_absent_status(const struct ingest *ingest, const struct history_item *task)
{
    const struct table_job *row = jobs_row(ingest->jobs, task->job);
    if (row && table_job_deleted_ms(row, task->incarnation) < task->deadline_ms)
        return LEDGER_CANCELLED;
    const struct job *job = task->deadline_ms && !task->key.due_ms ? find_job(ingest, task) : NULL;
    if (job && recovery_cancels_cause(ingest->schedule, job, stamp_of_wall_ms(history_time_ms(task))) &&
        !recovery_cancels_cause(ingest->schedule, job, stamp_of_wall_ms(task->deadline_ms)))
        return LEDGER_CANCELLED;
    return task->is_excused ? LEDGER_SKIPPED : LEDGER_MISSED;
}

bool tally_is_paced(const struct ingest *ingest, const struct history_item *run)
{
    return firing_of(ingest, find_job(ingest, run), run).scope == ON_ALL_UNLESS_PACED;
}

struct grouping {
    const struct ingest *ingest;
    int64_t complete_ms; // a node's records of runs up to this wall time may be missing from the history
    bool is_own_only;    // no task is expected of other nodes
    const struct job *recorded;    // the job whose run record is being written, whatever its spread is by now
    const struct node_id *starter; // a node that has a task in that run, or NULL
};

// Returns true if `node` owes a task in a run of the dependency `trigger`, whose chain may have begun on only
// some nodes: by the request `targeted`, or like a file change. After a change upstream, only the run's
// record tells.
static bool is_reached(const struct jobs *jobs, const struct history_item *run,
                       const struct definition_trigger *trigger, const struct table_run_request *targeted,
                       const struct directory_node *node)
{
    char name[NAME_JOB_SIZE] = "";
    if (targeted ? node_id_is_among(&node->id, targeted->body.targets, targeted->body.target_count)
                 : run->root.time_ms && !window_is_set(trigger))
        return true;
    if (targeted)
        name_join_job(targeted->body.namespace_name, targeted->body.name, name);
    const struct job *job = jobs_find(jobs, run->job), *requested = jobs_find_present(jobs, name);
    if (targeted && !(requested && run_version_is_of_schedule(job, &run->key)))
        return false;
    const struct run_origin origin = run_record_find_origin(jobs, job, trigger, &node->id, requested);
    const int64_t at_ms = history_time_ms(run);
    const bool has_changed =
        origin.changed_ms > at_ms || directory_node_at(node, at_ms).labels.items != node->labels.items;
    return !origin.job && (!has_changed || jobs->self->wall_ms < at_ms + RECORDED_MS);
}

static struct node_id *find_expected(const void *context, const struct history_item *run, size_t *ret_count)
{
    const struct grouping *grouping = context;
    const struct ingest *ingest = grouping->ingest;
    const struct job *job = grouping->recorded ? grouping->recorded : find_job(ingest, run);
    struct firing firing = firing_of(ingest, job, run);
    const bool is_shared = firing.scope >= (grouping->recorded ? ON_ALL_UNLESS_PACED : ON_ALL_NODES);
    struct node_id *ids = NULL;
    size_t capacity = 0;
    *ret_count = 0;
    if (!job || !is_shared || firing.at_ms <= grouping->complete_ms)
        return NULL;
    const struct hash *request = run->root.round.number ? &run->key.cause : &run->root.request;
    const struct table_run_request *targeted = jobs_find_request(ingest->jobs, request);
    if (!hash_is_zero(request) && !targeted) // the request, which names the nodes, has expired
        return NULL;
    const struct node_id *starter = run->task_count ? &run[1].key.target : grouping->starter;
    const bool has_moved =
        starter && task_nodes_have_moved(ingest->jobs, job, firing.at_ms, history_time_ms(run), starter);
    firing.at_ms = has_moved ? history_time_ms(run) : firing.at_ms;
    struct jobs_reach reach = jobs_reach_of(ingest->jobs, job);
    const struct definition *definition = jobs_definition(ingest->jobs, job);
    CLEANUP(run_version_deinit) struct run_version selecting = {0};
    if (!job->spec.is_per_node || firing.at_ms < stamp_wall_ms(definition->nodes_since)) {
        if (!run_version_init_at(&selecting, ingest->jobs, job, firing.at_ms) ||
            selecting.definition->spread != DEFINITION_SPREAD_ALL ||
            firing.at_ms < stamp_wall_ms(selecting.definition->nodes_since))
            return NULL;
        reach.definition = selecting.definition;
    }
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct definition_trigger *trigger =
        run_version_init_trigger(&version, ingest->jobs, job, &run->key);
    const bool is_dependent = trigger && trigger->kind == DEFINITION_AFTER;

    for (const struct directory_node *node = NULL; (node = directory_next(&ingest->self->directory, node));) {
        const struct directory_node then = directory_node_at(node, firing.at_ms);
        if (jobs_reaches(&reach, &then) && !(has_moved && then.is_worker) &&
            (!grouping->is_own_only || node_id_equal(&node->id, &ingest->self->id)) &&

            fleet_state_of(ingest->fleet, &node->id) != FLEET_LEFT &&
            !fleet_is_obsolete(ingest->fleet, node) && directory_node_joined_ms(node) <= firing.at_ms &&

            placement_allows(ingest->jobs, &run->key, &node->id) &&
            (!is_dependent || is_reached(ingest->jobs, run, trigger, targeted, node)))
            *APPEND(ids, *ret_count, capacity) = node->id;
    }
    return ids;
}

struct node_id *tally_find_expected(const struct ingest *ingest, const struct history_item *run,
                                    const struct node_id *starter, size_t *ret_count)
{
    const struct job *job = jobs_find_incarnation(ingest->jobs, run->job, run->incarnation);
    return find_expected(
        &(struct grouping){ingest, .recorded = job && job->row ? job : NULL, .starter = starter}, run,
        ret_count);
}

static bool is_per_node(const void *context, const struct history_item *row)
{
    const struct jobs *jobs = ((const struct grouping *)context)->ingest->jobs;
    const struct job *job = jobs_find(jobs, row->job);
    if (!jobs_is_task(job, &row->key.target))
        return true;
    CLEANUP(run_version_deinit) struct run_version version = {0}; // the job may have become a rollout since
    return job && job->row && run_version_init_at(&version, jobs, job, history_time_ms(row)) &&
           version.definition->spread == DEFINITION_SPREAD_ALL;
}

static const struct due *find_trigger(const void *context, const struct history_item *row)
{
    const struct ingest *ingest = ((const struct grouping *)context)->ingest;
    return find_job(ingest, row) ? tally_find_trigger(ingest, row) : NULL;
}

void tally_group(const struct ingest *ingest, const struct answer *answer, struct history *history,
                 const struct history_item *wanted)
{
    // A client that asks for this node's records alone learns nothing about the tasks of the others.
    const struct grouping grouping = {
        ingest, answer->local && !wanted ? INT64_MAX : answer->history_end.deleted_ms,
        .is_own_only = !wanted && fleet_is_worker(ingest->fleet, &ingest->self->id)};
    history_group_nodes(history,
                        &(struct history_nodes){&grouping, find_trigger, is_per_node, find_expected, wanted,
                                                grouping.is_own_only ? INT64_MAX : grouping.complete_ms,
                                                ingest->self->wall_ms});
}

// Returns true if the row's unfinished attempt will never get a result, because its node was expelled.
static bool is_abandoned(const struct ingest *ingest, const struct history_item *row)
{
    const struct history_run *run = history_deciding_run(row);
    return run && run->status == LEDGER_OPEN && !run->is_live &&
           fleet_is_expelled(ingest->fleet, &run->executor) &&
           ingest->self->wall_ms - history_time_ms(row) > ABANDONED_MS;
}

// Returns true if the node is one of many workers and has just returned, so that its records may be on their
// way.
static bool may_deliver(const struct ingest *ingest, const struct node_id *node)
{
    return fleet_is_attached(ingest->fleet, node) && evidence_is_delivering(ingest->jobs, node) &&
           worker_are_many(ingest->jobs, NULL);
}

struct run_task tally_task(const struct ingest *ingest, const struct history_item *row)
{
    const struct job *job = jobs_find(ingest->jobs, row->job);
    const struct definition *definition = job ? jobs_definition(ingest->jobs, job) : NULL;
    struct run_task task = run_task_of_history(definition, row, ingest->self->wall_ms);
    const struct node_id *node = &row->key.target;
    if (task.status == LEDGER_OPEN && is_abandoned(ingest, row))
        return (struct run_task){.status = LEDGER_LOST};
    if (task.status != LEDGER_OPEN || run_target_of(node) == RUN_ANY_NODE ||
        (!row->is_derived && jobs_is_task(job, node)))
        return task;
    task.is_offline = fleet_is_offline(ingest->fleet, node);
    if (fleet_is_expelled(ingest->fleet, node))
        task.status = row->is_derived ? tally_absent_status(ingest, row) : LEDGER_LOST;
    else if (row->is_derived && !may_deliver(ingest, node) &&
             (tally_is_removed(ingest, row) ||
              (!task.is_offline && ingest->self->wall_ms > tally_deadline_ms(ingest, row))))
        task.status = tally_absent_status(ingest, row);
    return task;
}

bool tally_is_unowed(const struct ingest *ingest, const struct history_item *task)
{
    if (reason_code(task->reason) != REASON_REMOVED_BEFORE_DUE)
        return !task->run_count && attempts_is_unowed(task->reason);
    const struct job *job = find_job(ingest, task); // a second edit may have selected the node again in time
    const struct directory_node *node = directory_find(&ingest->self->directory, &task->key.target);
    return history_status(task) == LEDGER_SKIPPED &&
           !(job && node && fleet_state_of(ingest->fleet, &node->id) != FLEET_LEFT &&
             task_nodes_include(ingest->jobs, job, task->key.due_ms, node));
}

struct run_outcome tally_outcome(const struct ingest *ingest, const struct history_item *run)
{
    struct run_outcome outcome = {0};
    if (!run->task_count)
        run_outcome_add(&outcome, tally_task(ingest, run));
    for (const struct history_item *task = run + 1; task <= run + run->task_count; task++)
        if (!tally_is_unowed(ingest, task))
            run_outcome_add(&outcome, tally_task(ingest, task));
    return outcome;
}
