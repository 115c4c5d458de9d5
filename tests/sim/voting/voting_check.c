// voting_check.c - judges a finished voting run: fencing tokens, durable votes, and the outcome of every run.
#include "tests/sim/voting/voting_world.h"

enum { ROW_COUNT_MAX = 5000, FENCES_PER_MS = 64 };

void voting_expect(struct voting_world *world, enum sim_rule rule, const struct voting_job *job,
                   const struct voting_occurrence *run, struct voting_verdict verdict)
{
    struct sim *sim = world->sim;
    if (!sim_rule_unless(sim, rule, verdict.holds, verdict.exemption))
        sim_fail(sim, "main/%s@%lld (%s, %s) breaks the rule: %s", job->options.name,
                 (long long)(run->date_ms - sim->start_wall_ms), run->started_ms ? "started" : "not started",
                 ledger_status_text(run->status), sim_rule_text(rule));
}

static void read_row(struct sim *sim, struct voting_job *job, const struct control_run *row, int64_t date_ms)
{
    const int64_t last_ms = row->count > 1 ? row->last_due_ms : date_ms;
    sim_log(sim, "runs: %s@%lld (%llu) %s attempt %u on %s: %s: %s", row->job,
            (long long)(date_ms - sim->start_wall_ms), (unsigned long long)row->count, row->task_text,
            row->attempt, row->node, ledger_status_text(row->status), reason_text(row->reason).text);
    for (struct voting_occurrence *run = job->runs; run < job->runs + job->run_count; run++) {
        if (run->date_ms < date_ms || run->date_ms > last_ms)
            continue;
        run->was_too_old |= reason_code(row->reason) == REASON_VOTES_TOO_OLD;
        if (row->is_task) {
            run->task_status = MAX_OF(run->task_status, row->status);
        } else if (row->status >= run->status) {
            run->status = row->status;
            run->reason = reason_code(row->reason);
        }
    }
}

static void read_outcomes(struct voting_world *world, struct voting_job *job)
{
    struct sim *sim = world->sim;
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = sim_jobs_find(sim, job->options.name)->full, .limit = ROW_COUNT_MAX};
    struct sim_answer *answer = sim_client_request(sim, voting_pick_node(world, world->all), &request);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = {0};
        sim_answer_get(answer, i, &arena, &reply);
        const struct control_run *row = &reply.is.run;
        if (reply.kind != CONTROL_REPLY_RUN)
            continue;
        const struct voting_cause *cause = FIND_BY(world->causes, world->cause_count, id, &row->cause);
        read_row(sim, job, row,
                 cause                         ? cause->date_ms
                 : job->trigger >= BY_UPSTREAM ? row->root.time_ms
                                               : row->due_ms);
    }
    sim_answer_free(answer);
}

// Checks the fencing tokens of the job's starts, and notes when its runs ended.
static void read_starts(struct voting_world *world, const struct voting_job *job)
{
    const struct sim *sim = world->sim;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (strcmp(strchr(start->job, '/') + 1, job->options.name) != 0)
            continue;
        struct voting_occurrence *run = voting_find_run(world, start->job, start->due_ms, &start->cause);
        run->ended_ms = MAX_OF(run->ended_ms, sim->start_wall_ms + (int64_t)start->ended_ms);
        if (job->options.guarantee == DEFINITION_AT_MOST_ONCE)
            voting_expect(world, SIM_RULE_FENCE, job, run,
                          (struct voting_verdict){.holds = start->fence ==
                                                           run->date_ms * FENCES_PER_MS + start->attempt});
    }
}

unsigned voting_nodes_of(const struct sim *sim, const struct voting_occurrence *run)
{
    unsigned nodes = 0;
    for (size_t i = 0; i < VOTING_SHARD_COUNT_MAX; i++)
        if (run->last_starts[i])
            nodes |= 1U << sim->check->starts[run->last_starts[i] - 1].node;
    return nodes;
}

static bool has_succeeded(const struct sim *sim, const struct voting_occurrence *run)
{
    for (size_t i = 0; i < MAX_OF(run->shard_count, 1U); i++)
        if (!run->last_starts[i] || sim->check->starts[run->last_starts[i] - 1].status != LEDGER_OK)
            return false;
    return true;
}

// An operator repeats a run that is listed as not run, so that must be true. Only a restore may erase
// records, except that a fleet that has lost the time may record a missed run under a date far ahead.
static struct voting_verdict judge_outcome(const struct voting_world *world,
                                           const struct voting_occurrence *run)
{
    if (run->status == LEDGER_OK)
        return (struct voting_verdict){.holds = has_succeeded(world->sim, run)};
    if (run->status == LEDGER_OPEN && world->was_time_lost && !run->ballot_ms &&
        run->ready_ms < world->far_clock_repaired_ms)
        return (struct voting_verdict){false, EXEMPT_VOTING_CLOCK};
    unsigned informed = voting_nodes_of(world->sim, run);
    bool holds = false;
    if (run->status == LEDGER_OPEN)
        informed = (run->origin | run->executors) ? run->origin | run->executors : world->all;
    else if (run->status > LEDGER_LOST)
        holds = run->task_status || (run->started_ms && !has_succeeded(world->sim, run));
    else
        holds = MAX_OF(run->status, run->task_status) >= LEDGER_LOST || !run->started_ms;
    return (struct voting_verdict){
        holds, sim_exempt_if(voting_was_restored(world, informed, run->date_ms), EXEMPT_VOTING_RESTORED)};
}

static void check_run(struct voting_world *world, const struct voting_job *job,
                      const struct voting_occurrence *run)
{
    uint64_t *totals = world->totals;
    totals[VOTING_RUNS]++;
    totals[VOTING_STARTED] += run->started_ms != 0;
    totals[VOTING_CONTENDED] += !job->options.parts.count && __builtin_popcount(run->executors) > 1;
    totals[VOTING_BLOCKED] += run->status == LEDGER_BLOCKED;
    totals[VOTING_LOST] += run->status == LEDGER_LOST;
    totals[VOTING_LOST_UNSTARTED] += run->status == LEDGER_LOST && !run->started_ms;
    if (run->started_ms)
        voting_expect(world, SIM_RULE_DURABLE, job, run,
                      (struct voting_verdict){!run->lacked_votes,
                                              sim_exempt_if(world->vote_limit, EXEMPT_DURABLE_STORE_FULL)});
    if (run->ready_ms)
        voting_check_liveness(world, job, run);
    voting_expect(world, SIM_RULE_RECORDED, job, run, judge_outcome(world, run));
}

// Returns the fault that may have erased the success of a run before any other node knew of it.
static enum sim_exemption excuse_lost_success(const struct voting_world *world,
                                              const struct voting_occurrence *run)
{
    for (size_t i = 0; i < MAX_OF(run->shard_count, 1U); i++) {
        const struct sim_start *start = &world->sim->check->starts[run->last_starts[i] - 1];
        if (start->is_lost || start->is_end_lost)
            return EXEMPT_VOTING_END_LOST;
    }
    return sim_exempt_if(voting_was_restored(world, voting_nodes_of(world->sim, run), run->date_ms),
                         EXEMPT_VOTING_RESTORED);
}

// Makes `run` ready if the commands of its upstream run have succeeded, unless a fault erased that result.
static void follow_upstream(struct voting_world *world, const struct voting_job *upstream_job,
                            const struct voting_occurrence *upstream, struct voting_occurrence *run)
{
    if (!has_succeeded(world->sim, upstream) && upstream->status != LEDGER_OK)
        return;
    if (upstream->status != LEDGER_OK) {
        voting_expect(world, SIM_RULE_RECORDED, upstream_job, upstream,
                      (struct voting_verdict){false, excuse_lost_success(world, upstream)});
        return;
    }
    run->ready_ms = upstream->ended_ms;
    run->origin = has_succeeded(world->sim, upstream)
                      ? upstream->origin | voting_nodes_of(world->sim, upstream)
                      : world->all;
}

void voting_check(struct voting_world *world)
{
    for (struct voting_job *job = world->jobs; job < world->jobs + VOTING_JOB_COUNT; job++) {
        read_outcomes(world, job);
        read_starts(world, job);
    }
    for (struct voting_job *job = world->jobs; job < world->jobs + VOTING_JOB_COUNT; job++)
        for (size_t i = 0; job->options.guarantee == DEFINITION_AT_MOST_ONCE && i < job->run_count; i++) {
            struct voting_occurrence *run = &job->runs[i];
            if (job->trigger >= BY_UPSTREAM)
                follow_upstream(world, &job[-1], &job[-1].runs[i], run);
            if (run->ready_ms || run->started_ms)
                check_run(world, job, run);
        }
}
