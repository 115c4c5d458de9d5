#include "node/core/jobs/job/outliers.h"

#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/live_runs.h"
#include "node/core/jobs/job/services.h"
#include "node/ledger/run_kind.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"
#include "proto/record/transient_job.h"

enum {
    FAILURE_COUNT = 3,   // failures in a row that exclude a node
    FLAKY_COUNT_MAX = 8, // further ones for flaky work
    STEADY_COUNT = 64,   // successes in a row after which work no longer counts as flaky
    LEVEL_MAX = 8,       // an exclusion then lasts for 1,024 successes, or 30 minutes
    NAMED_COUNT_MAX = 3,
    REPORT_MS = 10 * 60 * 1000, // how long `status` names a node once no probe is to be expected
    AHEAD_MS = 60 * 1000,       // maximum skew between trusted clocks
};
static const struct backoff BATCH_EXCLUSION = {10000, 1800000};

struct outlier_node {
    struct node_id id;      // must be first, for sorted_by_node
    struct run_id run;      // of its latest result
    int64_t ended_ms;       // wall time of that result
    uint32_t failure_count; // in a row
    uint32_t level;         // number of failed probes
    uint64_t since_ms;      // monotonic time at which the exclusion began
    uint64_t since_count,
        first_count;   // the record's success_count then, and when the node was first excluded
    bool is_failing;   // EXCLUDED or PROBE_DUE
    bool is_probed;    // this node has placed a probe there
    bool is_confirmed; // a probe failed after another node had succeeded
};

struct outlier_record {
    const struct job *job; // borrowed; for a batch, the chunk with the latest result
    struct hash definition;
    uint64_t success_count, steady_count; // on all nodes: in total, and since the last failure
    uint32_t flaky_count;                 // the longest row of failures from which a node has recovered
    struct outlier_node *nodes;           // owned; sorted by id
    size_t count, capacity;
};

static bool is_batch(const struct job *job)
{
    return job->spec.fanout_kind == SPREAD_TASKS;
}

// Returns the size of the part of the job's name that the chunks of a batch share. For other jobs it includes
// the NUL. The batches that `submit` has named itself count as one, since a loop may make one for each task.
static size_t key_size(const struct job *job)
{
    const char *name = strchr(job->name, '/') + 1;
    if (name_glob(TRANSIENT_BATCH "??????.????????.tmp??????", name))
        return (size_t)(name - job->name) + strlen(TRANSIENT_BATCH);
    return transient_is_job(job->name) ? strlen(job->name) - TRANSIENT_SUFFIX_SIZE : strlen(job->name) + 1;
}

static int by_job(const void *element, const void *key)
{
    const struct job *a = ((const struct outlier_record *)element)->job, *b = key;
    const size_t a_size = key_size(a), b_size = key_size(b);
    return a_size == b_size ? memcmp(a->name, b->name, a_size) : ORDER_OF(a_size, b_size);
}

static bool find_position(const struct jobs *jobs, const struct job *job, size_t *ret_at)
{
    return sorted_find(SORTED(jobs->outliers.items, jobs->outliers.count, by_job), job, ret_at);
}

static struct outlier_record *find_record(const struct jobs *jobs, const struct job *job)
{
    struct outlier_record *record =
        sorted_lookup(SORTED(jobs->outliers.items, jobs->outliers.count, by_job), job);
    return record && (is_batch(job) || hash_equal(&record->definition, &job->spec.definition_id)) ? record
                                                                                                  : NULL;
}

static struct outlier_node *find_failing(const struct outlier_record *record, const struct node_id *id)
{
    struct outlier_node *node =
        record ? sorted_lookup(SORTED(record->nodes, record->count, sorted_by_node), id) : NULL;
    return node && node->is_failing ? node : NULL;
}

void outliers_deinit(struct outliers *outliers)
{
    for (size_t i = 0; i < outliers->count; i++)
        free(outliers->items[i].nodes);
    free(outliers->items);
    *outliers = (struct outliers){0};
}

void outliers_forget(struct jobs *jobs, const struct job *job)
{
    size_t at;
    if (!find_position(jobs, job, &at) || jobs->outliers.items[at].job != job)
        return;
    free(jobs->outliers.items[at].nodes);
    SORTED_REMOVE(jobs->outliers.items, jobs->outliers.count, at);
}

// --- exclusions ---

static bool is_probe_due(const struct jobs *jobs, const struct outlier_record *record,
                         const struct outlier_node *node)
{
    if (is_batch(record->job))
        return jobs->self->now_ms - node->since_ms >= backoff_after_ms(&BATCH_EXCLUSION, node->level);
    return record->success_count - node->since_count >= (node->level ? UINT64_C(4) << node->level : 1);
}

static void begin_exclusion(const struct jobs *jobs, const struct outlier_record *record,
                            struct outlier_node *node)
{
    node->since_ms = jobs->self->now_ms;
    node->since_count = record->success_count;
}

int64_t outliers_excluded_ms(const struct jobs *jobs, const struct job *job, const struct node_id *node,
                             bool may_probe)
{
    const struct outlier_record *record = find_record(jobs, job);
    const struct outlier_node *failing = find_failing(record, node);
    return failing && !(may_probe && is_probe_due(jobs, record, failing)) ? failing->ended_ms : 0;
}

void outliers_on_placed(struct jobs *jobs, const struct job *job, const struct node_id *node)
{
    const struct outlier_record *record = find_record(jobs, job);
    struct outlier_node *failing = find_failing(record, node);
    if (!failing || !is_probe_due(jobs, record, failing))
        return;
    failing->is_probed = true;
    begin_exclusion(jobs, record, failing);
}

// --- results ---

static struct reason describe(const struct jobs *jobs, const struct outlier_node *node)
{
    return reason_make(REASON_NODE_AVOIDED, fleet_node_name(jobs->fleet, &node->id), node->failure_count);
}

// Returns what the result says about its node: LEDGER_OK, LEDGER_FAILED, or LEDGER_OPEN for nothing.
static enum ledger_status judge(const struct job *job, const struct ledger_result *result)
{
    const struct node_id *target = &result->occurrence.target;
    if (result->is_summary || jobs_is_fanout(job, target) || run_target_of(target) == RUN_ONE_NODE ||
        transient_is_job(job->name) != is_batch(job) ||
        !hash_equal(&result->definition, &job->spec.definition_id))
        return LEDGER_OPEN;
    if (job->spec.is_service && result->started_ms &&
        result->ended_ms - result->started_ms >= SERVICES_STABLE_MS)
        return LEDGER_OK;
    if (result->status == LEDGER_OK)
        return job->spec.is_service ? LEDGER_FAILED : LEDGER_OK;
    return result->status == LEDGER_DENIED || ledger_status_is(result->status, LEDGER_IS_COMMAND_FAILURE)
               ? LEDGER_FAILED
               : LEDGER_OPEN;
}

static void add_success(struct outlier_record *record, struct outlier_node *node,
                        const struct ledger_result *result)
{
    // A probe is a first attempt, so a retry that succeeds says nothing against its node.
    record->success_count += result->attempt == 1 ? result->count : 0;
    record->steady_count += result->count;
    // A run that was under way during the failures may have had a sound GPU, and left the broken one free.
    if (node->is_failing && result->count == 1 && result->started_ms < node->ended_ms &&
        is_batch(record->job))
        return;
    record->flaky_count = MIN_OF(MAX_OF(record->flaky_count, node->failure_count), (uint32_t)FLAKY_COUNT_MAX);
    if (record->steady_count >= STEADY_COUNT)
        record->flaky_count = 0;
    *node = (struct outlier_node){.id = node->id};
}

static void add_failure(struct jobs *jobs, struct outlier_record *record, struct outlier_node *node,
                        const struct ledger_result *result)
{
    const bool lacks_user = reason_find(result->reason, REASON_USER_UNKNOWN) ||
                            reason_find(result->reason, REASON_USER_NEEDS_ROOT);
    record->steady_count = 0;
    node->failure_count += result->count;
    if (!node->is_failing) {
        node->is_failing = lacks_user || node->failure_count >= FAILURE_COUNT + record->flaky_count;
        node->level = lacks_user ? LEVEL_MAX : 0;
        node->first_count = record->success_count;
    } else if (node->is_probed || is_probe_due(jobs, record, node)) {
        node->level += node->level < LEVEL_MAX;
        node->is_probed = false;
        node->is_confirmed = record->success_count > node->first_count;
        if (node->is_confirmed && record->job->ownership.role == OWNER_STATE_OWNER)
            event_log_announce(jobs->self, EFFECT_WARNING, record->job, NULL, describe(jobs, node).packed);
    }
    begin_exclusion(jobs, record, node);
}

static struct outlier_record *add_record(struct jobs *jobs, const struct job *job)
{
    struct outliers *all = &jobs->outliers;
    size_t at;
    outliers_forget(jobs, job); // the record of an earlier definition
    (void)find_position(jobs, job, &at);
    struct outlier_record *record = SORTED_INSERT(all->items, all->count, all->capacity, at);
    *record = (struct outlier_record){.job = job, .definition = job->spec.definition_id};
    return record;
}

void outliers_add_result(struct jobs *jobs, const struct job *job, const struct ledger_result *result,
                         const struct node_id *node)
{
    const enum ledger_status status = judge(job, result);
    const int64_t ended_ms = ledger_result_ended_ms(result, result->count - 1);
    struct outlier_record *record = find_record(jobs, job);
    // Old history may arrive after the successes that followed it.
    if (!record && status == LEDGER_FAILED && ended_ms >= outcomes_of(job)->good_ms)
        record = add_record(jobs, job);
    if (!record || status == LEDGER_OPEN)
        return;
    struct outlier_node *entry = SORTED_GET_NODE(record->nodes, record->count, record->capacity, node);
    if (run_id_equal(&entry->run, &result->run) ||
        (ended_ms < entry->ended_ms && entry->ended_ms <= jobs->self->wall_ms + AHEAD_MS))
        return;
    record->job = job;
    if (status == LEDGER_OK)
        add_success(record, entry, result);
    else
        add_failure(jobs, record, entry, result);
    entry->run = result->run;
    entry->ended_ms = ended_ms;
}

// --- reports ---

static bool is_in_use(const struct jobs *jobs, const struct job *job, const struct outlier_node *node)
{
    return fleet_is_counted(jobs->fleet, &node->id) && fleet_may_own(jobs->fleet, &node->id) &&
           jobs_runs_on(jobs, job, &node->id);
}

struct reason outliers_explain(const struct jobs *jobs, const struct job *job, const struct node_id *chosen)
{
    const struct outlier_record *record = find_record(jobs, job);
    struct reason nodes = {0};
    for (size_t i = 0, count = 0; record && i < record->count && count < NAMED_COUNT_MAX; i++) {
        const struct outlier_node *node = &record->nodes[i];
        if (!node->is_failing || is_probe_due(jobs, record, node) || node_id_equal(&node->id, chosen) ||
            !is_in_use(jobs, job, node))
            continue;
        reason_append(&nodes, describe(jobs, node).packed);
        count++;
    }
    return nodes;
}

// Returns true if the service has a stable run on a sound node. That run has no result yet, and no probe
// follows it.
static bool is_up_elsewhere(const struct jobs *jobs, const struct outlier_record *record)
{
    const struct live_run *copy = live_runs_find_oldest(jobs, record->job, LIVE_RUN_RUNNING);
    return copy && (int64_t)jobs->self->now_ms - copy->started_ms >= SERVICES_STABLE_MS &&
           !find_failing(record, &copy->report.node);
}

static bool is_to_blame(const struct jobs *jobs, const struct outlier_record *record,
                        const struct outlier_node *node)
{
    const bool is_recent = llabs(jobs->self->wall_ms - node->ended_ms) < REPORT_MS;
    if (record->job->spec.is_service)
        return node->is_failing && is_recent && is_up_elsewhere(jobs, record);
    if (is_batch(record->job))
        return node->is_confirmed && (is_recent || record->job->has_open_fanout);
    return node->is_confirmed && (is_recent || !is_probe_due(jobs, record, node));
}

struct reason outliers_finding(const struct jobs *jobs, const struct job *job)
{
    const struct outlier_record *record = find_record(jobs, job);
    struct reason nodes = {0};
    char batch[NAME_JOB_SIZE];
    if (!record || record->job != job || !job->row || job->spec.is_paused ||
        job->ownership.role != OWNER_STATE_OWNER)
        return nodes;
    for (size_t i = 0, count = 0; i < record->count && count < NAMED_COUNT_MAX; i++) {
        if (!is_to_blame(jobs, record, &record->nodes[i]) || !is_in_use(jobs, job, &record->nodes[i]))
            continue;
        reason_append(&nodes, describe(jobs, &record->nodes[i]).packed);
        count++;
    }
    if (!nodes.packed[0])
        return nodes;
    if (!is_batch(job))
        return reason_make(REASON_FINDING_NODE_AVOIDED, job->name, nodes.packed);
    const struct definition *definition = jobs_definition(jobs, job);
    name_join_job(definition->namespace_name, definition->batch.name, batch);
    return reason_make(REASON_FINDING_NODE_AVOIDED_BY_BATCH, batch, nodes.packed);
}

bool outliers_is_finding(const char *reason)
{
    const enum reason_code code = reason_code(reason);
    return code == REASON_FINDING_NODE_AVOIDED || code == REASON_FINDING_NODE_AVOIDED_BY_BATCH;
}
