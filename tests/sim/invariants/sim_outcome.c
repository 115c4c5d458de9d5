#include "tests/sim/invariants/sim_outcome.h"

#include "crdt/job_table.h"
#include "node/core/core_state.h"
#include "node/core/scheduling/scheduler/poison_guard.h"
#include "proto/base/arena.h"
#include "proto/base/ids.h"
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_client.h"
#include "tests/sim/world/sim_node.h"

#include <stdlib.h>
#include <string.h>

enum {
    ROWS_MAX = 5000,
    EXIT_INCOMPLETE = 5,    // exit status if some node was unreachable
    QUEUE_PAUSE_MS = 10000, // allowed gap between queued runs, for a retry delay
    TASK_PAUSE_MS = 60000,  // allowed gap between tasks, for retries, batches and queueing
    CORRECTION_MS = 4000,   // maximum error of a corrected clock, whose reference may step too
    FORGOTTEN_MS = 30000,   // due times this long before a disk image may be recorded after it
    QUERY_MS = 2000,        // time needed to query all nodes
    FORGED_CLAIM_MS = 210 * 1000,
    AHEAD_MS = 12000, // how far ahead claims are made, even for a schedule that then changes
};

void sim_outcomes_deinit(struct sim_outcomes *outcomes)
{
    free(outcomes->items);
    *outcomes = (struct sim_outcomes){0};
}

static void add_due(struct sim_outcomes *outcomes, const struct sim_outcome *outcome)
{
    *APPEND(outcomes->items, outcomes->count, outcomes->capacity) = *outcome;
}

static void list_due_times(const struct sim *sim, const char *job, int64_t until_ms,
                           struct sim_outcomes *outcomes)
{
    for (size_t i = 0; i < sim->jobs->version_count; i++) {
        const struct sim_version *version = &sim->jobs->versions[i];
        struct sim_outcome outcome = {.due_ms = version->since_ms, .version = i};
        if (strcmp(version->job, job) != 0)
            continue;
        while ((outcome.due_ms = sim_version_next(version, outcome.due_ms)) <= until_ms &&
               outcome.due_ms != INT64_MAX)
            add_due(outcomes, &outcome);
    }
}

static bool has_cause(const struct control_run *row)
{
    return !hash_is_zero(&row->cause);
}

// Returns whether the row covers exactly a range of this version's due times. The range may extend past the
// version's end by the time that a change needs to propagate.
static bool matches_version(const struct sim *sim, const struct control_run *row,
                            const struct sim_version *version)
{
    struct sim_version unbounded = *version;
    uint64_t count = 0;
    int64_t grace_ms = MAX_OF(sim->check->propagation_ms, (int64_t)AHEAD_MS);
    unbounded.until_ms = INT64_MAX;
    if (version->from_end || version->waits)
        return strcmp(version->job, row->job) == 0;
    if (strcmp(version->job, row->job) != 0 || sim_version_next(&unbounded, row->due_ms - 1) != row->due_ms ||
        (version->until_ms != INT64_MAX && row->last_due_ms > version->until_ms + grace_ms))
        return false;
    for (int64_t due_ms = row->due_ms; due_ms <= row->last_due_ms;
         due_ms = sim_version_next(&unbounded, due_ms))
        count++;
    return count == row->count;
}

// Returns whether the row names a malicious node, whose reports about itself prove nothing.
static bool is_forged(const struct sim *sim, const struct control_run *row)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i]->is_malicious && strcmp(sim->nodes[i]->identity->name, row->node) == 0)
            return true;
    return false;
}

// Returns whether the node left the fleet while it could reach no node that would remember it.
static bool has_left_unheard(const struct sim_node *node)
{
    const struct sim *sim = node->sim;
    for (size_t i = 0; i < MIN_OF(sim->node_count, (size_t)64); i++)
        if (node->left_heard_by >> i & 1 && !sim->nodes[i]->has_left && !sim->nodes[i]->has_lost_data)
            return false;
    return node->has_left;
}

// Returns whether the row waits for such a node. To the others it is merely offline, so what it claimed or
// may have run stays open for 24 hours (docs/reference/fleet-rules.md).
static bool awaits_departed_node(const struct sim *sim, const struct control_run *row)
{
    if (row->status != LEDGER_OPEN)
        return false;
    const struct reason_text named = reason_string(row->reason, "node");
    const char *name = reason_code(row->reason) == REASON_MAY_HAVE_RUN ? named.text : row->owner;
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_node *awaited = sim->nodes[i];
        if (strcmp(awaited->identity->name, name) == 0 && has_left_unheard(awaited))
            return true;
    }
    return false;
}

static bool mark(const struct sim *sim, struct sim_outcomes *outcomes, const struct control_run *row)
{
    bool is_of_any = false;
    for (size_t version = 0; version < sim->jobs->version_count; version++) {
        if (!matches_version(sim, row, &sim->jobs->versions[version]))
            continue;
        is_of_any = true;
        for (size_t i = 0; i < outcomes->count; i++) {
            struct sim_outcome *outcome = &outcomes->items[i];
            if (outcome->version != version || outcome->due_ms < row->due_ms ||
                outcome->due_ms > row->last_due_ms)
                continue;
            outcome->row_count++;
            outcome->is_forged |= row->status == LEDGER_OPEN && is_forged(sim, row);
            outcome->is_unknowable |= awaits_departed_node(sim, row);
            outcome->status = MAX_OF(outcome->status, row->status);
        }
    }
    return is_of_any;
}

// Returns whether a reported time matches the machine's clock, or fleet time if that clock was wrong.
static bool matches_time(const struct sim *sim, int64_t reported_ms, int64_t shown_ms, uint64_t at_ms)
{
    int64_t true_ms = sim->start_wall_ms + (int64_t)at_ms;
    bool is_right = llabs(shown_ms - true_ms) <= CORRECTION_MS;
    if (sim->check->lag_ms && llabs(reported_ms - shown_ms) <= CORRECTION_MS)
        return true; // the time was recorded while the clock was wrong
    return reported_ms == shown_ms ||
           (!is_right && reported_ms <= true_ms + CORRECTION_MS + sim->check->lag_ms &&
            reported_ms >= true_ms - CORRECTION_MS - sim->check->lag_ms);
}

static void check_run(struct sim *sim, const struct sim_node *node, const struct control_run *row)
{
    const struct sim_start *start = sim_check_find_start(sim, &row->run);
    const enum sim_exemption forged = sim_exempt_if(is_forged(sim, row), EXEMPT_MALICIOUS);
    if (!sim_rule_unless(sim, SIM_RULE_INVENTED, row->status < LEDGER_FAILED || start, forged))
        sim_fail(sim, "%s reports a run of %s that no runner started", node->identity->name, row->job);
    if (!start || !start->is_acknowledged || row->status < LEDGER_TIMEOUT)
        return;
    // A run that a wrong clock started is reported by that clock until shortly after the correction.
    const enum sim_exemption clock =
        sim_exempt_if(sim->check->is_time_unknown || sim_check_was_early(sim, start), EXEMPT_ACCURATE_CLOCK);
    // A result cannot end before its start, although the clock may have been set back in between.
    const int64_t ended_wall_ms = MAX_OF(start->ended_wall_ms, start->started_wall_ms);
    bool is_then = matches_time(sim, row->started_ms, start->started_wall_ms, start->started_ms) &&
                   matches_time(sim, row->ended_ms, ended_wall_ms, start->ended_ms);
    if (!sim_rule_unless(sim, SIM_RULE_ACCURATE, row->status == start->status,
                         start->is_judged ? EXEMPT_ACCURATE_JUDGED : forged) ||
        !sim_rule_unless(sim, SIM_RULE_ACCURATE, is_then, forged ? forged : clock))
        sim_fail(sim, "%s reports %s as %s from %lld to %lld, but it was %s from %lld to %lld",
                 node->identity->name, row->job, ledger_status_text(row->status), (long long)row->started_ms,
                 (long long)row->ended_ms, ledger_status_text(start->status),
                 (long long)start->started_wall_ms, (long long)start->ended_wall_ms);
}

static const struct spread *parts_of(const struct sim *sim, const char *job)
{
    return &sim_jobs_find(sim, strchr(job, '/') + 1)->job.parts;
}

// Checks a fan-out run that is reported as ok. Only the owner knows how many nodes a rollout targeted, so for
// a rollout this checks that every node that started a task also succeeded.
static void check_fanout(struct sim *sim, const struct sim_node *node, const struct control_run *row)
{
    struct node_id started[SPREAD_COUNT_MAX], ended[SPREAD_COUNT_MAX];
    size_t started_count = 0, ended_count = 0;
    uint64_t first_ms = UINT64_MAX;
    bool has_attacker = false;
    for (size_t i = 0; i < sim->node_count; i++)
        has_attacker |= sim->nodes[i]->is_malicious;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (strcmp(start->job, row->job) != 0 || !hash_equal(&start->cause, &row->cause) ||
            (start->due_ms && start->due_ms != row->due_ms))
            continue;
        first_ms = MIN_OF(first_ms, start->started_ms);
        if (!node_id_is_among(&start->target, started, started_count))
            started[started_count++] = start->target;
        if (start->status == LEDGER_OK && !node_id_is_among(&start->target, ended, ended_count))
            ended[ended_count++] = start->target;
    }
    const size_t shard_count = parts_of(sim, row->job)->count,
                 count = shard_count ? shard_count : started_count;
    const bool was_split =
        !shard_count && ended_count && sim->check->disturbed_ms && sim_check_was_disturbed(sim, first_ms);
    if (!sim_rule_unless(sim, SIM_RULE_FANOUT, ended_count && ended_count >= count,
                         has_attacker ? EXEMPT_MALICIOUS : sim_exempt_if(was_split, EXEMPT_FANOUT_DISTURBED)))
        sim_fail(sim, "%s reports %s, due %lld, as ok, but only %zu of %zu tasks succeeded",
                 node->identity->name, row->job, (long long)row->due_ms, ended_count, count);
}

static bool is_per_node(const struct sim *sim, const char *job)
{
    const struct sim_name *name = sim_jobs_find(sim, strchr(job, '/') + 1);
    return name->job.spread == DEFINITION_SPREAD_ALL;
}

// Returns whether the row predates the job, which is possible when clocks are behind.
static bool predates_job(const struct sim *sim, const struct control_run *row)
{
    for (size_t i = 0; i < sim->jobs->version_count; i++)
        if (strcmp(sim->jobs->versions[i].job, row->job) == 0)
            return sim->check->is_time_unknown && row->last_due_ms <= sim->jobs->versions[i].since_ms;
    return false;
}

// Returns whether the row counts dropped events instead of due times. The job must have had such a trigger.
static bool is_dropped_event(const struct sim *sim, const struct control_run *row)
{
    const enum reason_code code = reason_code(row->reason);
    if (code != REASON_EVENT_THROTTLED && code != REASON_RATE_EXPIRED && code != REASON_TRIGGERS_EDITED)
        return false;
    for (size_t i = 0; i < sim->jobs->version_count; i++)
        if (sim->jobs->versions[i].waits && strcmp(sim->jobs->versions[i].job, row->job) == 0)
            return true;
    return false;
}

static void read_row(struct sim *sim, const struct sim_node *node, const struct control_run *row,
                     struct sim_outcomes *outcomes)
{
    char first[32], last[32];
    if (is_per_node(sim, row->job) &&
        strcmp(row->node[0] ? row->node : row->owner, node->identity->name) != 0)
        return; // this row belongs to another node
    if (reason_code(row->reason) == REASON_TASK_NOT_STARTED ||
        reason_code(row->reason) == REASON_TASK_NODE_REMOVED)
        return; // no record stands behind this row, so it is no outcome
    bool is_part = !is_per_node(sim, row->job) && (row->is_task || row->task_text[0]),
         is_fanout = parts_of(sim, row->job)->kind && !is_part;
    if (row->has_run && !is_fanout)
        check_run(sim, node, row);
    if (is_fanout && row->status == LEDGER_OK)
        check_fanout(sim, node, row);
    if (is_part) {
        for (size_t i = 0; i < outcomes->count; i++)
            if (outcomes->items[i].due_ms == row->due_ms)
                outcomes->items[i].task_claimed_ms =
                    MAX_OF(outcomes->items[i].task_claimed_ms, row->claimed_ms);
        sim_log(sim, "    %s: %s, attempt %u on %s: %s", row->task_text, ledger_status_text(row->status),
                row->attempt, row->node, reason_text(row->reason).text);
        return;
    }
    outcomes->row_count++;
    if (has_cause(row)) {
        outcomes->manual_by_status[row->status]++;
        return;
    }
    if (is_dropped_event(sim, row)) {
        outcomes->throttled_rows++;
        outcomes->throttled += (size_t)row->count;
        return;
    }
    sim_time_text(row->due_ms, first);
    sim_time_text(row->last_due_ms, last);
    sim_log(sim, "  %s: %s %s .. %s (%llu) %s, attempt %u on %s: %s", node->identity->name, row->job, first,
            last, (unsigned long long)row->count, ledger_status_text(row->status), row->attempt, row->node,
            reason_text(row->reason).text);
    if (!sim_rule_unless(sim, SIM_RULE_INVENTED, mark(sim, outcomes, row),
                         sim_exempt_if(predates_job(sim, row), EXEMPT_INVENTED_CLOCK_BEHIND)))
        sim_fail(sim, "%s reports %llu due times of %s from %s to %s that are not in its schedule",
                 node->identity->name, (unsigned long long)row->count, row->job, first, last);
}

// Returns whether the due time may still be in progress: its run is alive, or the job queues due times (as
// catch-up does) and any of its runs is alive or has just ended.
static bool is_running(const struct sim *sim, const char *job, int64_t due_ms)
{
    enum definition_busy busy = sim_jobs_find(sim, strchr(job, '/') + 1)->job.busy;
    bool queues = busy == DEFINITION_BUSY_QUEUE || busy == DEFINITION_BUSY_REPLACE ||
                  sim_jobs_find(sim, strchr(job, '/') + 1)->job.catch_up == DEFINITION_CATCH_UP_ALL;
    bool has_parts = parts_of(sim, job)->kind;
    if (has_parts && sim_jobs_find(sim, strchr(job, '/') + 1)->pause_count)
        return true; // the remaining tasks wait for a resume
    for (size_t i = sim->check->start_count; i-- > 0;) {
        const struct sim_start *start = &sim->check->starts[i];
        if (strcmp(start->job, job) != 0)
            continue;
        if (has_parts && (queues || start->due_ms == due_ms) && start->ended_ms + TASK_PAUSE_MS > sim->now_ms)
            return true;
        if (start->status == LEDGER_OPEN && (queues || start->due_ms == due_ms))
            return true;
        if (queues && start->ended_ms + QUEUE_PAUSE_MS > sim->now_ms)
            return true;
    }
    return false;
}

bool sim_outcome_is_forgotten(const struct sim *sim, int64_t due_ms)
{
    int64_t at_ms = due_ms - sim->start_wall_ms;
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_disk *disk = &sim->nodes[i]->disk;
        if (disk->restored_ms && at_ms >= (int64_t)disk->saved_ms - FORGOTTEN_MS &&
            at_ms <= (int64_t)disk->restored_ms)
            return true;
    }
    return false;
}

// Returns whether the node received this schedule version. Only active definitions are gossiped
// (crdt/table_job_merge.h), so a node that was offline throughout a version never has due times for it.
static bool has_version(const struct sim *sim, const struct sim_node *node, size_t version)
{
    const struct sim_jobs *jobs = sim->jobs;
    for (size_t i = 0; node->core && i < jobs->signed_count; i++) {
        const struct record_id id = {jobs->signed_[i].id};
        if (jobs->signed_[i].version == version && table_find_record(&node->core->self.table, &id))
            return true;
    }
    return !node->core;
}

// Returns whether every honest running node has lost data, so that history may be missing everywhere.
static bool have_all_forgotten(const struct sim *sim)
{
    bool have_all = true;
    for (size_t i = 0; i < sim->node_count; i++)
        have_all &= sim->nodes[i]->has_lost_data || sim->nodes[i]->is_malicious || !sim->nodes[i]->core;
    return have_all;
}

// Returns whether the schedule version has been replaced, and a fault may have kept it from the node until
// then.
static bool was_cut_off(const struct sim *sim, const struct sim_node *node, const struct sim_version *version)
{
    const uint64_t since_ms = (uint64_t)MAX_OF(version->since_ms - sim->start_wall_ms, 0);
    bool has_restarted = false; // this node, or one that had to pass the version on
    for (size_t i = 0; i < sim->node_count; i++)
        has_restarted |= sim->nodes[i]->up_ms >= since_ms;
    return version->until_ms != INT64_MAX &&
           (has_restarted || node->has_lost_data || sim_check_was_disturbed(sim, since_ms));
}

// Returns whether the runners have recently executed enough runs of the job's group to fill it.
static bool was_group_full(const struct sim *sim, const char *job)
{
    const struct definition_group *group = &sim_jobs_find(sim, strchr(job, '/') + 1)->job.group;
    size_t count = 0;
    for (size_t i = 0; group->limit && i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        const struct definition_group *other = &sim_jobs_find(sim, strchr(start->job, '/') + 1)->job.group;
        count += (!start->ended_ms || start->ended_ms + TASK_PAUSE_MS > sim->now_ms) && other->limit &&
                 strcmp(other->name, group->name) == 0;
    }
    return group->limit && count >= group->limit;
}

// Returns whether the poison-job guard holds the due time (docs/reference/job-rules.md): the job would catch
// it up, a node reports the guard, and three runs have really died since the last success.
static bool is_held_by_guard(const struct sim *sim, const char *job, const struct sim_outcome *outcome)
{
    enum { DEATH_COUNT = 3 };
    if (sim_jobs_find(sim, name_short_job(job))->job.catch_up != DEFINITION_CATCH_UP_ALL &&
        sim_version_next(&sim->jobs->versions[outcome->version], outcome->due_ms) <= sim_wall_ms(sim))
        return false;
    size_t death_count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (strcmp(start->job, job) != 0)
            continue;
        if (start->is_lost || start->is_end_lost)
            death_count++;
        else if (start->status == LEDGER_OK)
            death_count = 0;
    }
    for (size_t i = 0; death_count >= DEATH_COUNT && i < sim->node_count; i++) {
        struct core *core = sim->nodes[i]->core;
        const struct job *held = core ? jobs_find(&core->jobs, job) : NULL;
        if (held && held->row && poison_guard_find_problem(&core->schedule, held, &(struct reason){0}))
            return true;
    }
    return false;
}

static enum sim_exemption excuse_open(const struct sim *sim, const char *job,
                                      const struct sim_outcome *outcome)
{
    if (is_running(sim, job, outcome->due_ms))
        return EXEMPT_OUTCOME_RUNNING;
    // Each task may wait for the group and time out in turn, so the run advances although nothing starts.
    if (outcome->task_claimed_ms + TASK_PAUSE_MS > sim_wall_ms(sim) && was_group_full(sim, job))
        return EXEMPT_OUTCOME_GROUP_FULL;
    if (is_held_by_guard(sim, job, outcome))
        return EXEMPT_MISSED_POISON;
    if (outcome->is_unknowable)
        return EXEMPT_OUTCOME_LEFT_UNHEARD;
    // A claim on a retired schedule stays open as long as its executor might still run it
    // (removed_triggers.h).
    return sim_exempt_if(outcome->is_forged && outcome->due_ms + FORGED_CLAIM_MS > sim_wall_ms(sim),
                         EXEMPT_OUTCOME_FORGED);
}

static enum sim_exemption excuse_no_row(const struct sim_node *node, const char *job,
                                        const struct sim_outcome *outcome)
{
    const struct sim *sim = node->sim;
    if (is_per_node(sim, job) && was_cut_off(sim, node, &sim->jobs->versions[outcome->version]) &&
        !has_version(sim, node, outcome->version))
        return EXEMPT_OUTCOME_CUT_OFF;
    if (sim_outcome_is_forgotten(sim, outcome->due_ms))
        return EXEMPT_OUTCOME_RESTORED;
    return sim_exempt_if(have_all_forgotten(sim), EXEMPT_OUTCOME_ALL_LOST_DATA);
}

static void check_outcomes(struct sim *sim, const struct sim_node *node, const char *name,
                           struct sim_outcomes *outcomes)
{
    char due[32];
    for (size_t i = 0; i < outcomes->count; i++) {
        const struct sim_outcome *outcome = &outcomes->items[i];
        if (is_per_node(sim, name) && outcome->due_ms <= sim->start_wall_ms + (int64_t)node->joined_ms &&
            node->joined_ms)
            continue; // not a due time of this node, which joined later
        const bool is_open = outcome->status == LEDGER_OPEN;
        enum sim_exemption exemption = EXEMPT_NONE;
        if (is_open)
            exemption =
                outcome->row_count ? excuse_open(sim, name, outcome) : excuse_no_row(node, name, outcome);
        sim_time_text(outcome->due_ms, due);
        if (!sim_rule_unless(sim, SIM_RULE_OUTCOME, !is_open, exemption))
            sim_fail(sim, "%s: %s, due %s, has %s", node->identity->name, name, due,
                     outcome->row_count ? "no outcome yet" : "no row");
        outcomes->by_status[outcome->status] += outcome->row_count && exemption != EXEMPT_OUTCOME_FORGED;
    }
}

struct sim_outcomes sim_outcomes_get(struct sim *sim, struct sim_node *node, const char *name,
                                     int64_t until_ms)
{
    struct sim_outcomes outcomes = {0};
    const char *job = sim_jobs_find(sim, name)->full;
    const struct control_request request = {.kind = CONTROL_RUNS, .job = job, .limit = ROWS_MAX};
    list_due_times(sim, job, until_ms, &outcomes);
    struct sim_answer *answer = sim_client_request(sim, node, &request);
    outcomes.is_complete = answer->is_done && !answer->exit_status;
    outcomes.is_answered =
        outcomes.is_complete || (answer->is_done && answer->exit_status == EXIT_INCOMPLETE);
    if (answer->count == ROWS_MAX)
        sim_fail(sim, "%s has too many runs for one query", name);
    for (size_t i = 0; i < answer->count && (outcomes.count || sim_jobs_find(sim, name)->job.waits); i++) {
        struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        if (reply.kind == CONTROL_REPLY_RUN)
            read_row(sim, node, &reply.is.run, &outcomes);
        arena_deinit(&arena);
    }
    sim_answer_free(answer);
    return outcomes;
}

struct sim_outcomes sim_outcomes_check(struct sim *sim, struct sim_node *node, const char *name,
                                       int64_t until_ms)
{
    struct sim_outcomes outcomes = sim_outcomes_get(sim, node, name, until_ms);
    if (!outcomes.is_answered)
        sim_fail(sim, "%s does not answer the query for runs of %s", node->identity->name, name);
    check_outcomes(sim, node, sim_jobs_find(sim, name)->full, &outcomes);
    return outcomes;
}

// Returns whether an attempt may have started or ended while the nodes were being queried.
static bool is_changing(const struct sim *sim, const struct sim_outcome *outcome)
{
    const char *job = sim->jobs->versions[outcome->version].job;
    for (size_t i = sim->check->start_count; i-- > 0;) {
        const struct sim_start *start = &sim->check->starts[i];
        if (start->due_ms == outcome->due_ms && strcmp(start->job, job) == 0 &&
            (start->status == LEDGER_OPEN || start->ended_ms + QUERY_MS > sim->now_ms))
            return true;
    }
    return false;
}

size_t sim_outcomes_differ(struct sim *sim, const struct sim_outcomes *a, const struct sim_outcomes *b)
{
    size_t count = a->count > b->count ? a->count - b->count : b->count - a->count;
    for (size_t i = 0; i < a->count && i < b->count; i++) {
        const struct sim_outcome *one = &a->items[i], *other = &b->items[i];
        if (one->due_ms != other->due_ms)
            count++;
        else if (one->status != other->status)
            count += !sim_rule_unless(sim, SIM_RULE_SAME, false,
                                      sim_exempt_if(is_changing(sim, one), EXEMPT_SAME_CHANGING));
    }
    return count;
}
