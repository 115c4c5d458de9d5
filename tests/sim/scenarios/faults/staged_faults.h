// staged_faults.h - faults that are timed by the starts of the job `work`, and what `runs` then lists.
#ifndef TESTS_SIM_SCENARIOS_FAULTS_STAGED_FAULTS_H
#define TESTS_SIM_SCENARIOS_FAULTS_STAGED_FAULTS_H

#include "tests/sim/world/scenario.h"

#define AT(time) "2026-09-22 " time

struct run_count {
    enum ledger_status status;
    size_t count;
};

static inline void count_reply(const struct control_reply *reply, void *context)
{
    struct run_count *runs = context;
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task && reply->is.run.status == runs->status)
        runs->count += (size_t)MAX_OF(reply->is.run.count, UINT64_C(1));
}

// Returns how many runs of `work` the node lists with `status`.
static inline size_t count_runs(struct sim_node *node, enum ledger_status status)
{
    struct run_count runs = {.status = status};
    assert_string_equal(node->sim->failure, "");
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"}, count_reply,
                     &runs);
    return runs.count;
}

static inline bool has_more_starts(struct sim *sim, void *count)
{
    return scenario_starts(sim, "work") > *(const size_t *)count;
}

// Runs until `work` starts once more, and returns the node on which it does.
static inline struct sim_node *await_start(struct sim *sim, uint64_t within_ms)
{
    size_t count = scenario_starts(sim, "work");
    scenario_wait(sim, has_more_starts, &count, within_ms);
    return sim->nodes[sim_check_last_start(sim, "work")->node];
}

static inline bool has_more_requests(struct sim *sim, void *count)
{
    return sim->check->asked_count > *(const size_t *)count;
}

// Runs until a start request is on its way to a runner.
static inline void await_start_request(struct sim *sim, uint64_t within_ms)
{
    size_t count = sim->check->asked_count;
    scenario_wait(sim, has_more_requests, &count, within_ms);
}

static inline void submit(struct sim_node *node, struct sim_record record)
{
    assert_int_equal(sim_client_put(node->sim, node, record), SIM_PUT_ADDED);
}

#endif
