// crossing_witness.c - writes the history of a crossing run, from what the runners do and `status` says.
//
// A downstream run's round comes from the upstream results that its runner is shown, so it does not depend on
// how the scheduler computes roots or ids.
#include "node/ledger/row_accessors.h"
#include "tests/sim/crossings/crossing_world.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_client.h"

#include <string.h>

void crossing_add_cause(struct crossing_world *world, const struct hash *id, size_t round)
{
    *APPEND(world->causes, world->cause_count, world->cause_capacity) = (struct crossing_cause){*id, round};
}

size_t crossing_find_job(const struct crossing_world *world, const char *full_name)
{
    for (size_t i = 0; i < world->history.job_count; i++)
        if (strcmp(world->history.jobs[i].name, full_name) == 0)
            return i;
    return SIZE_MAX;
}

size_t crossing_find_round(const struct crossing_world *world, int64_t due_ms, const struct hash *cause)
{
    const int64_t round = (due_ms - world->sim->start_wall_ms) / CROSSING_ROUND_MS - 1;
    if (due_ms)
        return round >= 0 && round < CROSSING_ROUND_COUNT ? (size_t)round : SIZE_MAX;
    for (size_t i = 0; i < world->cause_count; i++)
        if (hash_equal(&world->causes[i].id, cause))
            return world->causes[i].round;
    return SIZE_MAX;
}

static void read_proof(struct crossing_world *world, const struct frame *proof)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope = {0};
    struct row_list list = {0};
    struct event_row row = {0};
    int outcome = envelope_parse(proof->data, &envelope) || row_list_decode(&envelope, &arena, &list);
    assert(outcome == 0 && proof->proof.index < list.count);
    row_list_get(&list, proof->proof.index, &row);
    const struct ledger_occurrence *upstream = row_occurrence(&row);
    const size_t job = crossing_find_job(world, upstream->job);
    if (world->crossing.values[CROSSING_SHAPE] == SHAPE_WINDOW && world->history.jobs[job].trigger == ON_FILE)
        return; // the other parent names the window
    const size_t round = crossing_find_round(world, upstream->due_ms, &upstream->cause);
    const size_t known = crossing_find_round(world, 0, &proof->cause);
    if (known == SIZE_MAX)
        crossing_add_cause(world, &proof->cause, round);
    else if (!sim_rule(world->sim, SIM_RULE_UPSTREAM, known == round))
        sim_fail(world->sim, "a join pairs %s of round %zu with a run of round %zu", upstream->job, round,
                 known);
}

static void on_frame(struct sim_witness *witness, const struct sim_node *node, const struct frame *frame)
{
    (void)node;
    struct crossing_world *world = CONTAINER_OF(witness, struct crossing_world, witness);
    if (frame->kind == FRAME_PROOF)
        read_proof(world, frame);
    if (frame->kind == FRAME_SETTLED)
        crossing_settle_files(world, frame);
}

// Decides how long the command takes and how it exits.
static void set_work(struct crossing_world *world, const struct crossing_attempt *attempt,
                     struct sim_run *run)
{
    const enum crossing_command command = world->crossing.values[CROSSING_COMMAND];
    run->work = (struct sim_work){.for_ms = CROSSING_WORK_MS, .spread_ms = CROSSING_WORK_MS / 2};
    const struct crossing_job *job = &world->history.jobs[attempt->job];
    run->work.fails = job->parents && job->retry != RETRIES_NONE && attempt->round == world->odd_round;
    if (attempt->job != 0 || attempt->round != world->odd_round || attempt->task != world->odd_task)
        return;
    if (command == COMMAND_OVERRUNS)
        run->work.for_ms = CROSSING_OVERRUN_MS;
    if (command == COMMAND_HANGS)
        run->work.for_ms = world->history.has_default_grace ? CROSSING_LONG_HANG_MS : CROSSING_HANG_MS;
    run->work.fails = command == COMMAND_FAILS_ONCE;
    run->work.exit_code = command == COMMAND_FAILS;
}

static void on_start(struct sim_witness *witness, const struct sim_node *node, struct sim_run *run,
                     const struct ledger_occurrence *occurrence)
{
    struct crossing_world *world = CONTAINER_OF(witness, struct crossing_world, witness);
    struct crossing_history *history = &world->history;
    const size_t job = crossing_find_job(world, occurrence->job);
    const enum crossing_placement placement = history->jobs[job].placement;
    struct crossing_attempt *attempt =
        APPEND(history->attempts, history->attempt_count, history->attempt_capacity);
    *attempt = (struct crossing_attempt){
        .job = job,
        .round = crossing_find_round(world, occurrence->due_ms, &occurrence->cause),
        .node = node->index,
        .started_ms = (int64_t)run->started_ms,
        .ended_ms = CROSSING_NEVER,
        .is_edited = hash_equal(&run->start.definition, &world->definitions[job].edited_id)};
    if (placement == PLACE_ALL || placement == PLACE_ROLLING)
        attempt->task = node->index;
    if (placement == PLACE_SHARDS)
        attempt->task = run->start.task.number - 1U;
    sim_log(world->sim, "witness: %s, round %zu, task %zu starts on %s", occurrence->job, attempt->round,
            attempt->task, node->identity->name);
    if (!sim_rule(world->sim, SIM_RULE_UNEXPECTED, attempt->round != SIZE_MAX))
        sim_fail(world->sim, "%s starts %s for no known cause", node->identity->name, occurrence->job);
    set_work(world, attempt, run);
}

void crossing_witness_init(struct crossing_world *world)
{
    world->witness = (struct sim_witness){.on_frame = on_frame, .on_start = on_start};
    world->sim->witness = &world->witness;
}

static enum crossing_end end_of(const struct sim *sim, const struct sim_start *start)
{
    if (start->status == LEDGER_OPEN || start->status == LEDGER_OK)
        return start->status == LEDGER_OK ? END_OK : END_RUNNING;
    const struct sim_runner *runner = &sim->nodes[start->node]->runner;
    for (size_t i = 0; start->status != LEDGER_LOST && i < runner->run_count; i++)
        if (run_id_equal(&runner->runs[i]->id, &start->run))
            return runner->runs[i]->is_stopping ? END_STOPPED : END_FAILED;
    return END_LOST;
}

void crossing_update_attempts(struct crossing_world *world)
{
    assert(world->history.attempt_count == world->sim->check->start_count);
    for (size_t i = 0; i < world->history.attempt_count; i++) {
        const struct sim_start *start = &world->sim->check->starts[i];
        world->history.attempts[i].end = end_of(world->sim, start);
        world->history.attempts[i].ended_ms = start->ended_ms ? (int64_t)start->ended_ms : CROSSING_NEVER;
    }
}

void crossing_poll_status(struct crossing_world *world, struct sim_node *node)
{
    struct sim *sim = world->sim;
    struct crossing_history *history = &world->history;
    struct sim_answer *answer =
        sim_client_request(sim, node, &(struct control_request){.kind = CONTROL_STATUS});
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply reply = {0};
    struct crossing_poll poll = {.at_ms = (int64_t)sim->now_ms};
    if (answer->count)
        sim_answer_get(answer, 0, &arena, &reply);
    for (size_t i = 0; i < reply.is.status.finding_count; i++) {
        const struct control_problem *finding = &reply.is.status.findings[i];
        const size_t job = crossing_find_job(world, finding->subject);
        sim_log(sim, "status on %s: %s", node->identity->name, reason_text(finding->text).text);
        if (finding->topic != CONTROL_OF_JOB || job == SIZE_MAX || answer->exit_status != 1)
            continue;
        poll.named |= 1U << job;
        if (reason_code(finding->text) != REASON_FINDING_REQUESTS_DROPPED)
            poll.unhealthy |= 1U << job;
    }
    *APPEND(history->polls, history->poll_count, history->poll_capacity) = poll;
    sim_answer_free(answer);
}
