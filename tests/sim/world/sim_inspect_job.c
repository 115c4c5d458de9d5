#include "tests/sim/world/sim_inspect_job.h"

#include "crdt/table_job_merge.h"
#include "node/core/core_state.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/scheduling/alerts/health_check.h"
#include "node/ledger/circuit_breaker.h"
#include "node/ledger/run_outcome.h"
#include "tests/sim/world/sim_clone.h"

#include <string.h>

static struct job *get_job(const struct sim_node *node, const char *name)
{
    struct job *job = jobs_find(&node->core->jobs, name);
    assert(job);
    return job;
}

struct sim_inspect_records sim_inspect_records(const struct sim_node *node, const char *name)
{
    const struct table_job *row = jobs_row(&node->core->jobs, name);
    if (!row)
        return (struct sim_inspect_records){0};
    const struct table_record *pause = table_job_next_pause(row, NULL);
    struct sim_inspect_records records = {.is_known = true,
                                          .has_records = row->records != NULL,
                                          .is_withdrawn = row->is_withdrawn,
                                          .incarnation = row->incarnation,
                                          .is_defined = row->active != NULL,
                                          .has_pause = pause != NULL,
                                          .is_paused = table_job_is_paused(row, node->core->self.wall_ms)};
    if (row->active)
        records.definition = row->active->id.hash;
    if (pause)
        records.pause = pause->id.hash;
    for (const struct table_record *at = NULL; (at = table_job_next_record(row, at)); records.count++)
        if (records.count < COUNT_OF(records.ids))
            records.ids[records.count] = at->id;
    return records;
}

void sim_inspect_definition(const struct sim_node *node, const char *name, struct arena *arena,
                            struct definition *ret_definition)
{
    table_record_definition(jobs_row(&node->core->jobs, name)->active, arena, ret_definition);
}

bool sim_inspect_has_request(const struct sim_node *node, const char *name)
{
    return table_next_request_of(&node->core->self.table, name, RUN_REQUEST_RUN, NULL) != NULL;
}

bool sim_inspect_has_job(const struct sim_node *node, const char *name)
{
    return node->core && jobs_find(&node->core->jobs, name);
}

static uint32_t count_triggers(const struct job *job)
{
    uint32_t count = 0;
    for (size_t i = 0; i < job->trigger_count; i++)
        count += job->triggers[i].schedule_version != 0;
    return count;
}

struct sim_inspect_job sim_inspect_job(const struct sim_node *node, const char *name)
{
    const struct job *job = get_job(node, name);
    struct sim_inspect_job facts = {
        .is_deleted = !job->row,
        .is_quarantined = job->spec.quarantine,
        .is_at_most_once = job->spec.is_at_most_once,
        .has_problem = job->problem != NULL,
        .has_warning =
            jobs_warning(job) != NULL || (job->row && poison_guard_suspects(&node->core->schedule, job)),
        .trigger_count = count_triggers(job),
        .is_owner = job->ownership.role == OWNER_STATE_OWNER,
        .is_taking_over = job->ownership.role == OWNER_STATE_TAKING,
        .is_executor = job->ownership.is_executor,
        .has_replica_role = job->evidence.replica_ms != 0,
        .epoch = job->ownership.epoch,
        .promised = job->ownership.promised,
        .asked_count = jobs_takeover(job)->peer_count,
        .claimed_count = job->pending.count,
        .queued_count = job->pending.queued_count,
        .running_count = job->run_count,
        .occurrence_count = job->attempts.count,
        .failure_due_ms = outcomes_of(job)->failure.due_ms,
        .mean_run_ms = outcomes_of(job)->estimate.mean_ms,
    };
    for (size_t i = 0; i < job->attempts.count; i++)
        facts.newest_due_ms = MAX_OF(facts.newest_due_ms, job->attempts.items[i].key.due_ms);
    return facts;
}

struct sim_inspect_health sim_inspect_health(const struct sim_node *node, const char *name)
{
    struct health_check check;
    health_check_job(&node->core->schedule, get_job(node, name), HEALTH_FOR_ALERTS, &check);
    return (struct sim_inspect_health){.state = check.summary.state, .problem = check.problem};
}

struct sim_inspect_join sim_inspect_join(const struct sim_node *node, const char *name)
{
    struct joins_wait wait;
    if (!joins_find_wait(&node->core->sources, get_job(node, name), &wait))
        return (struct sim_inspect_join){0};
    struct sim_inspect_join join = {
        .is_waiting = true, .is_missing = wait.is_missing, .since_ms = wait.since_ms, .due_ms = wait.due_ms};
    memcpy(join.upstream, wait.upstream, sizeof join.upstream);
    return join;
}

bool sim_inspect_has_report(const struct sim_node *node, const char *name, const struct sim_node *from)
{
    const struct health *health = &node->core->sources.health;
    for (size_t i = 0; i < health->report_count; i++)
        if (node_id_equal(&health->reports[i].from, &from->identity->id) &&
            strcmp(health->reports[i].message.job, name) == 0)
            return true;
    return false;
}

bool sim_inspect_has_read_failures(const struct sim_node *node, const char *name)
{
    return get_job(node, name)->breaker->is_read;
}

uint64_t sim_inspect_visit_ms(const struct sim_node *node, const char *name)
{
    const struct heap *upkeep = &node->core->jobs.upkeep;
    return (uint64_t)upkeep->entries[upkeep->positions[get_job(node, name)->index] - 1].due_ms;
}

uint32_t sim_inspect_history_limit(const struct sim_node *node, const char *name)
{
    return jobs_retention(&node->core->jobs, name).drop_runs;
}

static struct sim_inspect_rank machines_of(const struct sim *sim, const struct owner_rank *rank)
{
    struct sim_inspect_rank machines = {0};
    assert(rank->count <= COUNT_OF(machines.nodes));
    for (size_t i = 0; i < rank->count; i++)
        machines.nodes[i] = sim_clone_find(sim, &rank->nodes[i]);
    return machines;
}

struct sim_inspect_rank sim_inspect_replicas(const struct sim_node *node, const char *name)
{
    struct owner_rank rank;
    const bool is_known = replication_find_replicas(&node->core->ledger, name, &rank);
    assert(is_known);
    return machines_of(node->sim, &rank);
}

struct sim_inspect_rank sim_inspect_successors(const struct sim_node *node, const char *name)
{
    struct owner_rank rank;
    owner_rank(&node->core->jobs, get_job(node, name), &node->identity->id, 1, &rank);
    return machines_of(node->sim, &rank);
}

bool sim_inspect_rank_has(struct sim_inspect_rank rank, const struct sim_node *node)
{
    for (size_t i = 0; i < COUNT_OF(rank.nodes); i++)
        if (rank.nodes[i] == node)
            return true;
    return false;
}

bool sim_inspect_is_replica(const struct sim_node *node, const char *name)
{
    return owner_is_replica(&node->core->jobs, get_job(node, name));
}

bool sim_inspect_selects_a_node(const struct sim_node *node, const char *name)
{
    return jobs_next_node(&node->core->jobs, get_job(node, name), NULL) != NULL;
}

enum sim_dispatch sim_inspect_dispatch(const struct sim_node *node)
{
    static const enum sim_dispatch stages[] = {[REMOTE_DISPATCH_OFFERED] = SIM_DISPATCH_OFFERED,
                                               [REMOTE_DISPATCH_DECLINED] = SIM_DISPATCH_DECLINED,
                                               [REMOTE_DISPATCH_CLAIMED] = SIM_DISPATCH_CLAIMED,
                                               [REMOTE_DISPATCH_SENT] = SIM_DISPATCH_SENT};
    const struct remote_dispatch *remote = &node->core->schedule.remote;
    return remote->count ? stages[remote->items[remote->count - 1].state] : SIM_DISPATCH_NONE;
}

struct sim_inspect_run sim_inspect_run(const struct sim_node *node, const char *name)
{
    const struct job *job = get_job(node, name);
    assert(node->core->runs.count == 1 && job->run_count == 1);
    const struct run *run = node->core->runs.items[0];
    return (struct sim_inspect_run){.id = run->id,
                                    .occurrence = jobs_occurrence(job, &run->key),
                                    .definition = run->start.definition,
                                    .generation = run->start.generation,
                                    .started_ms = run->started_ms,
                                    .output_bytes = run->log.offset};
}

enum ledger_status sim_inspect_outcome(const struct sim_node *node, const char *name, int64_t due_ms)
{
    const struct attempt_table *table = &get_job(node, name)->attempts;
    for (size_t i = 0; i < table->count; i++)
        if (table->items[i].key.due_ms == due_ms)
            return run_status_so_far(&table->items[i]);
    return LEDGER_OPEN;
}

int64_t sim_inspect_settled_ms(const struct sim_node *node, const char *name, const struct hash *cause)
{
    const struct attempt_table *table = &get_job(node, name)->attempts;
    const struct attempts_row *row = FIND_BY(table->items, table->count, key.cause, cause);
    assert(row);
    return row->settled_ms;
}

size_t sim_inspect_signed_count(const struct sim_node *node, const char *name, const struct sim_node *signer)
{
    return attempts_count_of(&get_job(node, name)->attempts, &signer->identity->id);
}

size_t sim_inspect_triggered_count(const struct sim_node *node, const char *name)
{
    return cause_count_since(get_job(node, name), 0, 0);
}

size_t sim_inspect_open_count(const struct sim_node *node, uint64_t age_ms)
{
    size_t count = 0;
    for (size_t i = 0; i < node->core->jobs.count; i++) {
        const struct attempt_table *table = &node->core->jobs.items[i]->attempts;
        for (size_t k = 0; k < table->count; k++)
            count += run_status_so_far(&table->items[k]) == LEDGER_OPEN && table->items[k].key.due_ms &&
                     table->items[k].key.due_ms < sim_wall_ms(node->sim) - (int64_t)age_ms;
    }
    return count;
}

bool sim_inspect_has_doubts(const struct sim_node *node)
{
    for (size_t i = 0; i < node->core->jobs.count; i++)
        if (node->core->jobs.items[i]->open)
            return true;
    return false;
}

int64_t sim_inspect_horizon_ms(const struct sim_node *node)
{
    const struct jobs *jobs = &node->core->jobs;
    int64_t horizon_ms = INT64_MIN;
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->items[i]->ownership.role == OWNER_STATE_OWNER)
            horizon_ms = MAX_OF(horizon_ms, evidence_horizon_ms(jobs, jobs->items[i]));
    return horizon_ms;
}
