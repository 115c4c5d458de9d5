// staged_runs.h - makes single commands fail or take long, and reads what `runs` and `status` then say.
#ifndef TESTS_SIM_SCENARIOS_JOBS_STAGED_RUNS_H
#define TESTS_SIM_SCENARIOS_JOBS_STAGED_RUNS_H

#include "tests/sim/scenarios/jobs/missed_work.h"

static const struct definition_trigger ON_FILE = {
    .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};

static inline struct sim *staged_begin(size_t node_count)
{
    return scenario_begin(1, node_count, "2026-09-22 10:00:30");
}

static inline void staged_define(struct sim *sim, struct sim_job job)
{
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(3));
}

// Defines `work` with `count` due times: 10:01, 10:02 and so on.
static inline void staged_define_minutely(struct sim *sim, size_t count, struct sim_job job)
{
    job.name = "work";
    job.every_ms = MINUTES(1);
    job.anchor_ms = scenario_time("2026-09-22 10:01:00");
    job.not_after_ms = job.anchor_ms + (int64_t)MINUTES(count - 1);
    staged_define(sim, job);
}

// --- commands ---

struct staged_command {
    struct sim_witness witness; // must be first
    const struct sim_node *node;
    struct sim_work work;
};

static inline void staged_on_frame(struct sim_witness *witness, const struct sim_node *node,
                                   const struct frame *frame)
{
    (void)witness;
    (void)node;
    (void)frame;
}

static inline void staged_on_start(struct sim_witness *witness, const struct sim_node *node,
                                   struct sim_run *run, const struct ledger_occurrence *occurrence)
{
    (void)occurrence;
    struct staged_command *command = (struct staged_command *)witness;
    if (node != command->node)
        return;
    run->work = command->work;
    command->node = NULL;
}

// Makes the next command on the node do `work` instead of what its job says. Replaces an earlier call.
static inline void staged_next_command(struct sim_node *node, struct sim_work work)
{
    static struct staged_command command;
    command = (struct staged_command){{.on_frame = staged_on_frame, .on_start = staged_on_start}, node, work};
    node->sim->witness = &command.witness;
}

// --- answers, which may be incomplete because a node is offline ---

struct staged_history {
    size_t count;
    struct staged_run {
        enum ledger_status status;
        enum reason_code reason;
        uint32_t ok_count; // of its tasks
    } runs[8];             // newest first
};

// Returns the rows of `runs` for a job, without those of tasks.
static inline struct staged_history staged_history(struct sim_node *node, const char *name)
{
    const struct control_request request = {.kind = CONTROL_RUNS,
                                            .job = sim_jobs_find(node->sim, name)->full};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    struct staged_history history = {0};
    assert_true(answer->is_done);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = {0};
        sim_answer_get(answer, i, &arena, &reply);
        if (reply.kind != CONTROL_REPLY_RUN || reply.is.run.is_task)
            continue;
        assert_true(history.count < COUNT_OF(history.runs));
        history.runs[history.count++] =
            (struct staged_run){reply.is.run.status, reason_code(reply.is.run.reason), reply.is.run.ok_count};
    }
    sim_answer_free(answer);
    return history;
}

// Returns true if `status` names the job in a finding that contains `code`.
static inline bool staged_has_finding(struct sim_node *node, const char *name, enum reason_code code)
{
    const struct control_request request = {.kind = CONTROL_STATUS, .job = ""};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    bool is_found = false;
    assert_true(answer->is_done && answer->count);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = {0};
        sim_answer_get(answer, i, &arena, &reply);
        for (size_t k = 0; reply.kind == CONTROL_REPLY_STATUS && k < reply.is.status.finding_count; k++)
            is_found |=
                strcmp(reply.is.status.findings[k].subject, sim_jobs_find(node->sim, name)->full) == 0 &&
                reason_find(reply.is.status.findings[k].text, code);
    }
    sim_answer_free(answer);
    return is_found;
}

#endif
