// missed_work.h - the job `work` in a fleet whose third node goes offline, for scenarios about missed runs.
#ifndef TESTS_SIM_SCENARIOS_JOBS_MISSED_WORK_H
#define TESTS_SIM_SCENARIOS_JOBS_MISSED_WORK_H

#include "tests/sim/world/scenario.h"

#include <string.h>

static const char *const WORK[] = {"main/work"};
static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
static const struct definition_trigger AFTER_WORK = {.kind = DEFINITION_AFTER, .jobs = WORK, .job_count = 1};
static const struct sim_job EVERYWHERE = {.name = "work", .waits = &ON_GO, .spread = DEFINITION_SPREAD_ALL};

struct report {
    size_t run_count, task_count; // the tasks are those of the newest run
    enum ledger_status status;    // of the newest run
    bool is_named;                // by `status`
};

// Asks about `work`, and accepts an answer that is incomplete because a node is offline.
static inline struct report ask(struct sim_node *node, enum control_request_kind kind)
{
    const struct control_request request = {.kind = kind, .job = kind == CONTROL_RUNS ? WORK[0] : ""};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    struct report report = {0};
    assert_true(answer->is_done);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = {0};
        sim_answer_get(answer, i, &arena, &reply);
        if (reply.kind == CONTROL_REPLY_RUN && !reply.is.run.is_task && !report.run_count++) {
            report.status = reply.is.run.status;
            report.task_count = reply.is.run.task_count;
        }
        for (size_t k = 0; reply.kind == CONTROL_REPLY_STATUS && k < reply.is.status.finding_count; k++)
            report.is_named |= strcmp(reply.is.status.findings[k].subject, WORK[0]) == 0;
    }
    sim_answer_free(answer);
    return report;
}

static inline void assert_named(struct sim *sim, bool is_named)
{
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(ask(sim->nodes[i], CONTROL_STATUS).is_named, is_named);
}

static inline void restart_all(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_kill(sim->nodes[i]);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_start(sim->nodes[i]);
    sim_run(sim, MINUTES(2));
}

static inline void emit(struct sim *sim, const char *event, uint64_t expires_ms)
{
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, event, expires_ms)), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(3));
}

// Dismisses the dropped events of `work`, which leaves its health as it is.
static inline void dismiss(struct sim *sim)
{
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_dismiss(sim, "work")), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(3));
}

// Defines `work` and a job that depends on it.
static inline struct sim *begin(size_t node_count, const struct sim_job *work)
{
    struct sim *sim = scenario_begin(3, node_count, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], work);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_WORK});
    sim_run(sim, SECONDS(10));
    return sim;
}

static inline struct sim *begin_without_n3(size_t node_count, const struct sim_job *work)
{
    struct sim *sim = begin(node_count, work);
    sim_node_kill(sim->nodes[2]);
    sim_run(sim, SECONDS(15));
    return sim;
}

static inline void bring_back_after(struct sim *sim, uint64_t offline_ms)
{
    sim_run(sim, offline_ms);
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(2));
}

// Stops the whole fleet meanwhile, which is quicker to simulate. The third node returns last.
static inline void bring_back_after_hours(struct sim *sim, uint64_t hours)
{
    sim_run(sim, SECONDS(10));
    for (size_t i = 0; i < 2; i++)
        sim_node_kill(sim->nodes[i]);
    sim_run(sim, HOURS(hours));
    for (size_t i = 0; i < 2; i++)
        sim_node_start(sim->nodes[i]);
    bring_back_after(sim, MINUTES(2));
}

static inline void assert_one_run(struct sim *sim, enum ledger_status status, size_t task_count)
{
    const struct report report = ask(sim->nodes[0], CONTROL_RUNS);
    assert_int_equal(report.run_count, 1);
    assert_int_equal(report.status, status);
    assert_int_equal(report.task_count, task_count);
    assert_int_equal(scenario_starts(sim, "ship"), 0);
}

#endif
