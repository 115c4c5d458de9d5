#include "tests/sim/world/sim_runner.h"

#include "node/core/event.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "proto/reason/reason.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_authorize.h"
#include "tests/sim/world/sim_files.h"
#include "tests/sim/world/sim_host.h"
#include "tests/sim/world/sim_node.h"

#include <stdlib.h>
#include <string.h>

enum {
    FRAME_MAX_MS = 2, // maximum delivery time of a frame
    FORK_MIN_MS = 20,
    FORK_MAX_MS = 120,
    BACK_OFF_MIN_MS = 100,
    BACK_OFF_MAX_MS = 30000,
    STEADY_MS = 60000, // this much uptime resets the restart backoff
    HEARTBEAT_MS = 1000,
    GAP_MS = 1000,
};

struct sim_transit {
    struct sim_transit *next;
    struct sim_runner *runner;
    uint64_t forks;
    size_t size;
    uint8_t bytes[];
};

void sim_runner_init(struct sim_runner *runner, struct sim_node *node)
{
    *runner = (struct sim_runner){
        .node = node, .back_off_ms = BACK_OFF_MIN_MS, .directory = sim_files_open(node->sim)};
    runner->real = base_alloc(1, sizeof *runner->real);
    zone_files_init(&runner->real->zones);
}

static void drop_held(struct sim_runner *runner)
{
    struct sim_transit *transit;
    while ((transit = runner->held_first)) {
        runner->held_first = transit->next;
        free(transit);
    }
    runner->held_last = NULL;
}

void sim_runner_deinit(struct sim_runner *runner)
{
    drop_held(runner);
    for (size_t i = 0; i < runner->run_count; i++)
        free(runner->runs[i]);
    free(runner->runs);
    if (runner->is_running)
        sim_authorize_close(runner);
    sim_host_deinit(runner);
    free(runner->real);
    sim_files_close(runner->directory);
}

static bool is_paused(const struct sim_runner *runner)
{
    return runner->is_hung || runner->node->is_stopped || runner->node->is_asleep;
}

void sim_runner_send(struct sim_runner *runner, const struct frame *frame)
{
    struct sim *sim = runner->node->sim;
    struct buffer bytes = {0};
    if (!runner->node->core)
        return;
    frame_encode(frame, &bytes);
    uint64_t arrives_ms = sim->now_ms + sim_random(sim, FRAME_MAX_MS + 1);
    runner->frame_ms = MAX_OF(runner->frame_ms, arrives_ms);
    const struct event event = {.kind = EVENT_FRAME};
    sim_node_post(runner->node, runner->frame_ms - sim->now_ms, &event, buffer_view(&bytes));
    buffer_deinit(&bytes);
}

void sim_runner_forget_ahead(struct sim_runner *runner)
{
    const int64_t wall_ms = sim_node_wall_ms(runner->node);
    const int r = journal_forget_ahead(&runner->real->journal, wall_ms);
    assert(r == 0);
    sim_processes_synced(runner);
    for (size_t i = 0; i < runner->run_count; i++)
        if (runner->runs[i]->start.due_ms > wall_ms) // possibly by mistake, if this clock is behind
            sim_check_undone(runner->node->sim, runner->node, runner->runs[i]);
}

static void send_hello(struct sim_runner *runner)
{
    struct frame frame = {.kind = FRAME_HELLO,
                          .build = "sim",
                          .hello.confined = MEMBER_CONFINED_FULL,
                          .hello.is_root = true,
                          .hello.is_resumed = runner->back_off_ms > BACK_OFF_MIN_MS &&
                                              runner->back_off_ms < CHILD_CRASH_LOOP_MS,
                          .hello.slots = runner->is_broken ? 0 : LIMIT_RUNNING_COUNT_MAX};
    sim_node_boot_id(runner->node, frame.hello.boot);
    sim_runner_send(runner, &frame);
}

void sim_runner_break(struct sim_runner *runner)
{
    runner->is_broken = true;
    send_hello(runner);
}

static void send_heartbeat(struct sim_runner *runner)
{
    const struct frame frame = {.kind = FRAME_HEARTBEAT,
                                .heartbeat.accepts_starts = !runner->needs_resume,
                                .heartbeat.is_stopping = runner->is_stopping};
    sim_runner_send(runner, &frame);
}

static void beat(struct sim *sim, void *context, uint64_t number)
{
    struct sim_runner *runner = context;
    if (!runner->is_running || number != runner->number)
        return;
    if (!is_paused(runner)) {
        // An idle core gets no heartbeats at all, so that only its own deadlines wake it.
        if (!runner->node->core || !core_is_idle(runner->node->core))
            send_heartbeat(runner);
        sim_authorize_parked(runner, NULL);
        line_window_retry(&runner->real->lines);
        sim_host_send_lines(runner);
    }
    sim_after(sim, HEARTBEAT_MS, beat, runner, number);
}

static void fork_network(struct sim *sim, void *context, uint64_t number)
{
    struct sim_runner *runner = context;
    if (!runner->is_running || number != runner->forks || runner->node->core || runner->node->has_left)
        return;
    if (is_paused(runner)) { // a paused runner cannot fork
        sim_after(sim, FORK_MAX_MS, fork_network, runner, number);
        return;
    }
    sim_node_start_network(runner->node);
    send_hello(runner);
    sim_processes_report_runs(runner);
    send_heartbeat(runner);
}

void sim_runner_start(struct sim_runner *runner)
{
    struct sim *sim = runner->node->sim;
    if (runner->is_running)
        return;
    runner->is_running = true;
    runner->number++;
    runner->forks++;
    runner->needs_resume = runner->is_stopping = false;
    runner->back_off_ms = BACK_OFF_MIN_MS;
    sim_authorize_open(runner);
    sim_processes_lose_runs(runner); // journal entries without a process
    sim_after(sim, sim_between(sim, FORK_MIN_MS, FORK_MAX_MS), fork_network, runner, runner->forks);
    sim_after(sim, HEARTBEAT_MS, beat, runner, runner->number);
}

static void stop_running(struct sim_runner *runner)
{
    if (runner->is_running)
        sim_authorize_close(runner);
    runner->is_running = false;
    runner->number++;
    runner->forks++;
    drop_held(runner);
    sim_check_jobs_died(runner->node->sim, runner->node);
}

void sim_runner_stop(struct sim_runner *runner)
{
    runner->is_stopping = true;
    send_heartbeat(runner);
    for (size_t i = runner->open; i < runner->run_count; i++) {
        struct sim_run *run = runner->runs[i];
        if (run->state != SIM_RUN_LIVE)
            continue;
        sim_processes_signal(runner, &run->id, FRAME_TERM);
        run->end_status = LEDGER_LOST;
        run->end_reason = REASON_CONST(AGENT_STOPPED);
    }
}

void sim_runner_kill(struct sim_runner *runner)
{
    stop_running(runner);
}

void sim_runner_power_cut(struct sim_runner *runner)
{
    stop_running(runner);
    sim_processes_forget_unsynced(runner);
}

void sim_runner_network_died(struct sim_runner *runner)
{
    struct sim *sim = runner->node->sim;
    if (!runner->is_running)
        return;
    if (sim->now_ms - runner->node->up_ms >= STEADY_MS)
        runner->back_off_ms = BACK_OFF_MIN_MS;
    runner->forks++;
    runner->real->parked.count = 0;
    line_window_rewind(&runner->real->lines);
    for (size_t i = 0; i < runner->run_count; i++)
        runner->runs[i]->is_silent = true;
    sim_processes_unfreeze_all(runner);
    sim_after(sim, runner->back_off_ms + sim_between(sim, FORK_MIN_MS, FORK_MAX_MS), fork_network, runner,
              runner->forks);
    runner->back_off_ms = MIN_OF(2 * runner->back_off_ms, (uint64_t)BACK_OFF_MAX_MS);
}

// --- frames from the network process ---

static void handle_frame(struct sim_runner *runner, const struct frame *frame)
{
    size_t count;
    const struct run_id *ended;
    struct sim_witness *witness = runner->node->sim->witness;
    if (witness)
        witness->on_frame(witness, runner->node, frame);
    switch (frame->kind) {
    case FRAME_RECORD:
    case FRAME_PROOF:
    case FRAME_WITHDRAW:
        sim_authorize_record(runner, frame);
        return;
    case FRAME_PREPARE:
    case FRAME_PROBE:
        sim_authorize_prepare(runner, frame);
        break;
    case FRAME_START:
        sim_authorize_start(runner, &frame->start);
        buffer_deinit(&runner->real->verified.proofs.payload);
        return;
    case FRAME_PAYLOAD:
        proofs_add_payload(&runner->real->verified.proofs, frame);
        return;
    case FRAME_SETTLED:
        sim_host_settle_files(runner, &frame->cause);
        return;
    case FRAME_SENSORS:
        sim_runner_send(runner, &(struct frame){.kind = FRAME_SENSORS, .record = frame->record, .ok = true});
        return;
    case FRAME_LINE_ACK:
        (void)line_window_acknowledge(&runner->real->lines, frame);
        sim_host_send_lines(runner);
        return;
    case FRAME_VOTES:
        ballot_box_add_votes(&runner->real->ballots, &runner->real->verified.authority, frame->data);
        return;
    case FRAME_SIGNAL:
        sim_processes_signal(runner, &frame->run, frame->signal.action);
        return;
    case FRAME_ENDED_ACK:
        ended = frame_acknowledged(frame, &count);
        for (size_t i = 0; i < count; i++)
            sim_processes_acknowledged(runner, &ended[i]);
        return;
    case FRAME_SAVED:
        sim_processes_kept(runner, &frame->run, frame->consumed[0]);
        return;
    case FRAME_ZONE_REQUEST:
        sim_host_send_zone(runner, frame->zone);
        return;
    case FRAME_RESUME:
        if (frame->resume.boottime_ns < runner->gap_end_ns || !runner->needs_resume)
            return;
        runner->needs_resume = false;
        send_heartbeat(runner);
        return;
    default:
        return;
    }
}

static void deliver(struct sim_runner *runner, const struct sim_transit *transit)
{
    struct frame frame;
    if (!runner->is_running || transit->forks != runner->forks)
        return;
    int outcome = frame_decode(bytes_of(transit->bytes, transit->size), &frame);
    assert(outcome == 0);
    handle_frame(runner, &frame);
}

static void arrive(struct sim *sim, void *context, uint64_t number)
{
    const struct sim_transit *transit = context;
    struct sim_runner *runner = transit->runner;
    (void)sim;
    (void)number;
    if (!is_paused(runner)) {
        deliver(runner, transit);
        return;
    }
    struct sim_transit *kept = base_copy(transit, sizeof *transit + transit->size);
    kept->next = NULL;
    if (runner->held_last)
        runner->held_last->next = kept;
    else
        runner->held_first = kept;
    runner->held_last = kept;
}

void sim_runner_receive(struct sim_runner *runner, const struct frame *frame)
{
    struct sim *sim = runner->node->sim;
    struct frame sent = *frame;
    struct buffer bytes = {0};
    if (sent.kind == FRAME_RESUME)
        sent.resume.boottime_ns = sim_node_boottime_ns(runner->node);
    frame_encode(&sent, &bytes);
    sim_trace(sim, bytes.data, bytes.size);
    struct sim_transit *transit = base_alloc(1, sizeof *transit + bytes.size);
    transit->runner = runner;
    transit->forks = runner->forks;
    transit->size = bytes.size;
    memcpy(transit->bytes, bytes.data, bytes.size);
    buffer_deinit(&bytes);
    uint64_t arrives_ms = sim->now_ms + sim_random(sim, FRAME_MAX_MS + 1);
    runner->receive_ms = MAX_OF(runner->receive_ms, arrives_ms);
    sim_after_owned(sim, runner->receive_ms - sim->now_ms, arrive, transit);
}

// Resumes the runner after a pause and handles the frames that arrived meanwhile. After a long pause, it
// starts no runs until the network process has taken its jobs over again and sent RESUME.
void sim_runner_thaw(struct sim_runner *runner, uint64_t gap_ms)
{
    if (!runner->is_running)
        return;
    if (gap_ms > GAP_MS) {
        runner->needs_resume = true;
        runner->gap_ms = gap_ms;
        runner->gap_end_ns = sim_node_boottime_ns(runner->node);
        send_heartbeat(runner);
    }
    struct sim_transit *transit = runner->held_first;
    runner->held_first = runner->held_last = NULL;
    while (transit) {
        struct sim_transit *next = transit->next;
        deliver(runner, transit);
        free(transit);
        transit = next;
    }
    sim_processes_reap(runner);
}
