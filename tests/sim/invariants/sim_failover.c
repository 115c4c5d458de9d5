#include "tests/sim/invariants/sim_failover.h"

#include "node/core/core_state.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "proto/base/arena.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_client.h"
#include "tests/sim/world/sim_clone.h"
#include "tests/sim/world/sim_net.h"
#include "tests/sim/world/sim_node.h"

#include <stdio.h>
#include <string.h>

enum { ROWS_MAX = 5000, POISON_COUNT = 2, CATCH_UP_MS = 3600 * 1000 };

struct expected { // an occurrence that should execute
    const struct sim_name *name;
    int64_t due_ms;    // 0 if it has a cause instead
    struct hash cause; // the run request, event or upstream occurrence
    uint64_t at_ms;    // true time at which it became due
};

static double seconds(uint64_t ms)
{
    return (double)ms / 1000;
}

static uint64_t before(uint64_t at_ms, uint64_t by_ms)
{
    return at_ms - MIN_OF(at_ms, by_ms);
}

static const struct sim_name *name_of(const struct sim *sim, const struct sim_start *start)
{
    return sim_jobs_find(sim, name_short_job(start->job));
}

// --- repeats and duplicates ---

static bool is_retry(const struct sim *sim, const struct sim_start *earlier, const struct sim_start *later)
{
    return earlier->status != LEDGER_OK && later->attempt > earlier->attempt &&
           name_of(sim, later)->job.retry_times;
}

static bool is_repeat(const struct sim *sim, const struct sim_start *earlier, const struct sim_start *later)
{
    return hash_equal(&earlier->occurrence, &later->occurrence) && !is_retry(sim, earlier, later);
}

static bool was_settled(const struct sim *sim, const struct sim_start *start, uint64_t at_ms)
{
    uint64_t settled_ms = start->ended_ms + SIM_FAILOVER_SETTLED_MS;
    return start->status > LEDGER_LOST && settled_ms <= at_ms &&
           sim_connectivity_to_all(sim, start->ended_ms, settled_ms) >> start->node & 1;
}

void sim_failover_check_repeats(struct sim *sim)
{
    const struct sim_start *starts = sim->check->starts, *end = starts + sim->check->start_count;
    for (const struct sim_start *first = starts; first < end; first++) {
        const struct sim_start *later = first + 1;
        while (later < end && !(is_repeat(sim, first, later) && was_settled(sim, first, later->started_ms)))
            later++;
        if (!sim_rule(sim, SIM_RULE_REPEATED, later == end))
            sim_fail(sim, "n%zu repeats %s at %.3f s, although that run ended on n%zu at %.3f s",
                     later->node + 1, later->job, seconds(later->started_ms), first->node + 1,
                     seconds(first->ended_ms));
    }
}

static bool is_listed(const struct sim_answer *answer, const struct sim_start *start)
{
    bool is_found = false;
    for (size_t i = 0; i < answer->count && !is_found; i++) {
        struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        const struct control_run *row = &reply.is.run;
        is_found = reply.kind == CONTROL_REPLY_RUN && (row->duplicate_count || row->is_duplicate) &&
                   hash_equal(&row->cause, &start->cause) && (!start->due_ms || row->due_ms == start->due_ms);
        arena_deinit(&arena);
    }
    return is_found;
}

void sim_failover_check_duplicates(struct sim_node *node, const struct sim_name *name)
{
    struct sim *sim = node->sim;
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = name->full, .limit = ROWS_MAX, .duplicates = true};
    size_t count = sim->check->start_count; // runs that start during the query need not be listed
    struct sim_answer *answer = sim_client_request(sim, node, &request);
    const struct sim_start *starts = sim->check->starts;
    for (const struct sim_start *later = starts; later < starts + count; later++)
        for (const struct sim_start *first = starts; first < later; first++)
            if (is_repeat(sim, first, later) && strcmp(later->job, name->full) == 0 &&
                !sim_rule(sim, SIM_RULE_LISTED, is_listed(answer, later)))
                sim_fail(sim,
                         "%s does not list a duplicate of %s: n%zu at %.3f s (%s) and n%zu at %.3f s (%s)",
                         node->identity->name, name->full, first->node + 1, seconds(first->started_ms),
                         ledger_status_text(first->status), later->node + 1, seconds(later->started_ms),
                         ledger_status_text(later->status));
    sim_answer_free(answer);
}

// --- missed runs ---

// Returns the true time of the occurrence's first start, or UINT64_MAX if it never started.
static uint64_t first_start_ms(const struct sim *sim, const struct expected *expected)
{
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (start->due_ms == expected->due_ms && hash_equal(&start->cause, &expected->cause) &&
            strcmp(start->job, expected->name->full) == 0)
            return start->started_ms;
    }
    return UINT64_MAX;
}

// Returns whether the job's busy policy or the poison-job guard may skip a run that is due at `at_ms` and is
// considered at some time up to `until_ms`.
static enum sim_exemption excuse_skip(const struct sim *sim, const struct sim_name *name, uint64_t at_ms,
                                      uint64_t until_ms)
{
    size_t lost_count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (start->started_ms > until_ms || strcmp(start->job, name->full) != 0)
            continue;
        if (name->job.busy != DEFINITION_BUSY_ALLOW && start->started_ms <= at_ms + SIM_FAILOVER_LATE_MS &&
            start->due_ms < sim->start_wall_ms + (int64_t)at_ms &&
            (!start->ended_ms || start->ended_ms >= at_ms))
            return EXEMPT_MISSED_BUSY;
        lost_count += start->is_lost || start->is_end_lost;
    }
    return sim_exempt_if(lost_count >= POISON_COUNT, EXEMPT_MISSED_POISON);
}

static void check_in_time(struct sim *sim, const struct expected *expected, enum sim_rule rule)
{
    uint64_t late_ms = expected->at_ms + SIM_FAILOVER_LATE_MS, started_ms = first_start_ms(sim, expected);
    if (!sim_rule_unless(sim, rule, started_ms <= late_ms,
                         excuse_skip(sim, expected->name, expected->at_ms, late_ms)))
        sim_fail(sim, "%s, due at %.3f s, %s, with no new fault since %u s before", expected->name->full,
                 seconds(expected->at_ms), started_ms == UINT64_MAX ? "never starts" : "starts late",
                 SIM_FAILOVER_RECOVERY_MS / 1000);
}

static bool was_whole_at(const struct sim *sim, uint64_t at_ms)
{
    uint64_t from_ms = before(at_ms, SIM_FAILOVER_RECOVERY_MS + sim_check_slowness_ms(sim)),
             until_ms = at_ms + SIM_FAILOVER_LATE_MS;
    return until_ms <= sim->now_ms && !sim_connectivity_has_fault(sim, from_ms, until_ms) &&
           sim_connectivity_is_whole(sim, from_ms, until_ms);
}

static void check_eventually(struct sim *sim, const struct expected *expected, uint64_t expires_ms,
                             enum sim_rule rule)
{
    // A claim alone may count as a lost run.
    const bool only_reports = expected->name->job.on_lost == DEFINITION_ON_LOST_REPORT;
    uint64_t at_ms = expected->at_ms,
             until_ms = MIN_OF(before(expires_ms, SIM_FAILOVER_LATE_MS), sim->now_ms);
    while (at_ms < until_ms && !was_whole_at(sim, at_ms))
        at_ms += 1000;
    if (at_ms < until_ms &&
        !sim_rule_unless(sim, rule, first_start_ms(sim, expected) != UINT64_MAX,
                         only_reports ? EXEMPT_MISSED_REPORT_ONLY
                                      : excuse_skip(sim, expected->name, expected->at_ms, at_ms)))
        sim_fail(sim, "%s, due at %.3f s, never starts, although the fleet is whole at %.3f s",
                 expected->name->full, seconds(expected->at_ms), seconds(at_ms));
}

static uint64_t eligible_nodes(const struct sim *sim, const struct sim_name *name)
{
    uint64_t nodes = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        if (!name->job.node || strcmp(name->job.node, sim->nodes[i]->identity->name) == 0)
            nodes |= UINT64_C(1) << i;
    return nodes;
}

void sim_failover_check_due_times(struct sim *sim, const struct sim_name *name, uint64_t until_ms)
{
    const struct sim_version *version = sim_jobs_version_of(sim, &name->definition);
    struct expected due = {.name = name, .due_ms = version->since_ms};
    while ((due.due_ms = sim_version_next(version, due.due_ms)) <= sim->start_wall_ms + (int64_t)until_ms) {
        due.at_ms = (uint64_t)(due.due_ms - sim->start_wall_ms);
        uint64_t from_ms = before(due.at_ms, SIM_FAILOVER_RECOVERY_MS + sim_check_slowness_ms(sim));
        uint64_t late_ms = due.at_ms + SIM_FAILOVER_LATE_MS;
        bool is_known = version->since_ms + SIM_FAILOVER_RECOVERY_MS <= due.due_ms;
        if (is_known && !sim_connectivity_has_fault(sim, from_ms, late_ms) &&
            sim_connectivity_to_most(sim, from_ms, late_ms) & eligible_nodes(sim, name))
            check_in_time(sim, &due, SIM_RULE_MISSED);
        if (!version->every_ms && name->job.catch_up != DEFINITION_CATCH_UP_NONE)
            check_eventually(sim, &due, due.at_ms + CATCH_UP_MS, SIM_RULE_MISSED);
    }
}

static void check_caused(struct sim *sim, const struct expected *expected, uint64_t expires_ms,
                         enum sim_rule rule)
{
    if (was_whole_at(sim, expected->at_ms))
        check_in_time(sim, expected, rule);
    else
        check_eventually(sim, expected, expires_ms, rule);
}

void sim_failover_check_request(struct sim *sim, const struct sim_name *name, const struct hash *cause,
                                uint64_t at_ms, uint64_t expires_ms)
{
    const struct expected request = {.name = name, .cause = *cause, .at_ms = at_ms};
    check_caused(sim, &request, expires_ms, SIM_RULE_MISSED);
}

void sim_failover_check_downstream(struct sim *sim, const struct sim_name *name,
                                   const struct sim_name *upstream, uint64_t until_ms)
{
    int64_t since_ms = sim_jobs_version_of(sim, &name->definition)->since_ms - sim->start_wall_ms;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (start->status != LEDGER_OK || start->is_lost || start->is_end_lost ||
            start->ended_ms > until_ms || (int64_t)start->ended_ms <= since_ms ||
            strcmp(start->job, upstream->full) != 0)
            continue;
        const struct expected next = {.name = name, .cause = start->occurrence, .at_ms = start->ended_ms};
        check_caused(sim, &next, start->ended_ms + CATCH_UP_MS, SIM_RULE_FOLLOWED);
    }
}

// --- status ---

static bool can_answer(const struct sim *sim, const struct sim_node *node)
{
    for (size_t i = 0; node->core && i < sim->node_count; i++)
        if (i != node->index &&
            (sim_net_can_dial(sim, i, node->index) || sim_net_can_dial(sim, node->index, i)))
            return true;
    return false;
}

// Returns another node that `node` takes for the owner of a job but that cannot answer, or NULL.
static const struct sim_node *find_silent_owner(const struct sim_node *node)
{
    for (size_t i = 0; sim_node_is_up(node) && node->core->self.is_ready && i < node->core->jobs.count; i++) {
        const struct job *job = node->core->jobs.items[i];
        struct owner_rank rank = {0};
        if (job->row && !job->spec.is_per_node)
            owner_rank(&node->core->jobs, job, NULL, 0, &rank);
        const struct sim_node *owner = rank.count ? sim_clone_find(node->sim, &rank.nodes[0]) : NULL;
        if (owner && owner != node && !(can_answer(node->sim, owner) && can_answer(node->sim, node)))
            return owner;
    }
    return NULL;
}

void sim_failover_check_status(struct sim_node *node)
{
    struct sim *sim = node->sim;
    const struct control_request request = {.kind = CONTROL_STATUS};
    const struct sim_node *owner = find_silent_owner(node);
    struct sim_answer *answer = sim_client_request(sim, node, &request);
    if (owner && owner == find_silent_owner(node) &&
        !sim_rule(sim, SIM_RULE_STATUS, !answer->is_done || answer->exit_status))
        sim_fail(sim, "%s reports that all is well without an answer from the owner %s", node->identity->name,
                 owner->identity->name);
    sim_answer_free(answer);
}
