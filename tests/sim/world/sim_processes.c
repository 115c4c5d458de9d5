// sim_processes.c - the runs of a simulated runner: their output, exit and journal entries.
#include "node/ledger/service_digest.h"
#include "proto/reason/reason.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/invariants/sim_group.h"
#include "tests/sim/invariants/sim_queue.h"
#include "tests/sim/world/sim_authorize.h"
#include "tests/sim/world/sim_files.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/sim_runner.h"

#include <stdlib.h>
#include <string.h>

enum {
    ENDED_AGAIN_MS = 5000, // ENDED is resent at this interval until acknowledged
    REPORT_MS = 50,        // STARTED is sent for runs that last this long
    SYNC_MS = 700,         // maximum delay from a journal write to its sync
    TERM_MS = 5,           // time for a job to exit after SIGTERM
    CHUNK_COUNT = 4,       // minimum number of output chunks
    CHUNK_BYTES = 32768,   // maximum size of an output chunk
    PIPE_BYTES = 65536,
    SIGNAL_KILL = 9,
    SIGNAL_TERM = 15,
};

static struct sim_work work_of(const struct definition *definition)
{
    struct sim_work work = {0};
    for (size_t i = 1; i < definition->argument_count; i++) {
        const char *word = definition->argv[i];
        const char *value = strchr(word, '=');
        long long number = value ? atoll(value + 1) : 0;
        if (strncmp(word, "for=", 4) == 0)
            work.for_ms = (uint64_t)number;
        else if (strncmp(word, "spread=", 7) == 0)
            work.spread_ms = (uint64_t)number;
        else if (strncmp(word, "say=", 4) == 0)
            work.output_bytes = (uint64_t)number;
        else if (strncmp(word, "mark=", 5) == 0)
            work.mark_bytes = (uint64_t)number;
        else if (strncmp(word, "exit=", 5) == 0)
            work.exit_code = (int32_t)number;
        else if (strncmp(word, "fails=", 6) == 0)
            work.fails = (uint32_t)number;
        else if (strncmp(word, "failing-node=", 13) == 0)
            work.failing_node = (size_t)number;
        else if (strncmp(word, "slow-node=", 10) == 0)
            work.slow_node = (size_t)number;
        else if (strncmp(word, "bad-gpu-node=", 13) == 0)
            work.bad_gpu_node = (size_t)number;
        else if (strncmp(word, "signal=", 7) == 0)
            work.signal = (int32_t)number;
        else if (strcmp(word, "oom") == 0)
            work.is_oom = true;
        else if (strcmp(word, "deaf") == 0)
            work.ignores_term = true;
        else if (strcmp(word, "deadly") == 0)
            work.crashes_machine = true;
    }
    return work;
}

static struct sim_run *find(const struct sim_runner *runner, const struct run_id *id)
{
    for (size_t i = runner->run_count; i-- > runner->open;)
        if (run_id_equal(&runner->runs[i]->id, id))
            return runner->runs[i];
    return NULL;
}

size_t sim_runner_live_count(const struct sim_runner *runner)
{
    size_t count = 0;
    for (size_t i = runner->open; i < runner->run_count; i++)
        count += runner->runs[i]->state == SIM_RUN_LIVE;
    return count;
}

void sim_processes_synced(struct sim_runner *runner)
{
    runner->is_dirty = false;
    runner->synced_ms = runner->node->sim->now_ms;
}

static void synced(struct sim *sim, void *context, uint64_t number)
{
    struct sim_runner *runner = context;
    (void)sim;
    if (number != runner->number)
        return;
    const int r = journal_sync(&runner->real->journal, sim_node_wall_ms(runner->node));
    assert(r == 0);
    sim_processes_synced(runner);
}

static void sync_journal(struct sim_runner *runner, bool at_once)
{
    struct sim *sim = runner->node->sim;
    if (at_once)
        runner->synced_ms = sim->now_ms;
    else if (!runner->is_dirty)
        sim_after(sim, sim_random(sim, SYNC_MS), synced, runner, runner->number);
    runner->is_dirty = !at_once;
}

// --- output ---

static bool is_read(const struct sim_run *run, const struct sim_node *node)
{
    return node->core && !run->is_silent;
}

// Sends the run's output from offset `from` to the network process.
static void send_output(struct sim_runner *runner, struct sim_run *run, uint64_t from, bool end)
{
    static uint8_t text[PIPE_BYTES];
    struct sim *sim = runner->node->sim;
    uint64_t bytes = run->written_bytes - from;
    for (size_t i = 0; i < bytes; i++)
        text[i] = (from + i) % 64 == 63 ? '\n' : (uint8_t)('a' + (from + i) % 26);
    for (uint64_t i = 0, at = run->work.mark_bytes; at && i < strlen("MARK"); i++)
        if (at + i >= from && at + i < run->written_bytes)
            text[at + i - from] = (uint8_t) "MARK"[i];
    struct event event = {.kind = EVENT_OUTPUT};
    event.is.output.run = run->id;
    event.is.output.stream = 1;
    event.is.output.position = from;
    event.is.output.end = end;
    runner->frame_ms = MAX_OF(runner->frame_ms, sim->now_ms);
    sim_node_post(runner->node, runner->frame_ms - sim->now_ms, &event, bytes_of(text, (size_t)bytes));
}

static void write_output(struct sim_runner *runner, struct sim_run *run, uint64_t bytes)
{
    uint64_t from = run->written_bytes;
    run->written_bytes += MIN_OF(bytes, PIPE_BYTES - (from - run->kept_bytes));
    if (is_read(run, runner->node) && run->written_bytes > from)
        send_output(runner, run, from, false);
}

static void close_output(struct sim_runner *runner, struct sim_run *run)
{
    run->is_closed = true;
    if (is_read(run, runner->node))
        send_output(runner, run, run->written_bytes, true);
}

// Sends a STARTED or RUNNING frame and connects the run's output pipe.
static void report_run(struct sim_runner *runner, struct sim_run *run, enum frame_kind kind)
{
    const struct frame frame = {.kind = kind,
                                .run = run->id,
                                .start = run->start,
                                .pid = run->pid,
                                .started_ms = run->started_wall_ms,
                                .record = run->command,
                                .consumed = {run->kept_bytes}};
    sim_runner_send(runner, &frame);
    run->is_silent = false;
    if (run->written_bytes > run->kept_bytes)
        send_output(runner, run, run->kept_bytes, false);
    if (run->is_closed)
        send_output(runner, run, run->written_bytes, true);
}

// Sends STARTED if the run is still alive. Shorter runs are reported only by ENDED.
static void report_started(struct sim *sim, void *context, uint64_t number)
{
    struct sim_run *run = context;
    struct sim_runner *runner = &sim->nodes[number >> 32]->runner;
    if (run->state != SIM_RUN_LIVE || !run->is_silent || (uint32_t)runner->forks != (uint32_t)number ||
        !runner->node->core)
        return;
    if (runner->node->is_stopped || runner->node->is_asleep)
        sim_after(sim, REPORT_MS, report_started, context, number);
    else
        report_run(runner, run, FRAME_STARTED);
}

struct chunk {
    struct sim_runner *runner;
    struct run_id id;
    uint64_t bytes;
};

static void write_chunk(struct sim *sim, void *context, uint64_t number)
{
    const struct chunk *chunk = context;
    struct sim_run *run = find(chunk->runner, &chunk->id);
    (void)sim;
    (void)number;
    if (run && run->state == SIM_RUN_LIVE)
        write_output(chunk->runner, run, chunk->bytes);
}

static void plan_output(struct sim_runner *runner, const struct sim_run *run, uint64_t for_ms)
{
    uint64_t left = run->work.output_bytes;
    uint64_t count = MAX_OF((uint64_t)CHUNK_COUNT, (left + CHUNK_BYTES - 1) / CHUNK_BYTES);
    for (uint64_t i = 0; left && i < count; i++) {
        struct chunk *chunk = base_alloc(1, sizeof *chunk);
        *chunk = (struct chunk){runner, run->id, left / (count - i)};
        left -= chunk->bytes;
        sim_after_owned(runner->node->sim, for_ms * i / count, write_chunk, chunk);
    }
}

// --- ending runs ---

static sim_event_fn repeat_ended;

static void report_ended(struct sim *sim, void *context, uint64_t number)
{
    struct sim_run *run = context;
    struct sim_runner *runner = &sim->nodes[number >> 32]->runner;
    if (run->state != SIM_RUN_ENDED || (uint32_t)runner->forks != (uint32_t)number || !runner->node->core)
        return; // sim_processes_report_runs informs a new process
    if (!runner->node->is_stopped && !runner->node->is_asleep)
        sim_runner_send(runner, &run->ended);
    sim_after(sim, ENDED_AGAIN_MS, repeat_ended, context, number);
}

// Also repeats the end of the output, as output_finish() does.
static void repeat_ended(struct sim *sim, void *context, uint64_t number)
{
    struct sim_run *run = context;
    struct sim_node *node = sim->nodes[number >> 32];
    report_ended(sim, context, number);
    if (run->state == SIM_RUN_ENDED && sim_node_is_up(node) &&
        (uint32_t)node->runner.forks == (uint32_t)number)
        send_output(&node->runner, run, run->written_bytes, true);
}

static struct processes_run *get_process(const struct sim_runner *runner, const struct sim_run *run)
{
    struct processes_run *process = processes_find(&runner->real->processes, &run->id);
    assert(process); // otherwise the journal has lost an unacknowledged run
    return process;
}

// Writes the run's end to the journal and sends ENDED until the network process acknowledges it.
static void end(struct sim_runner *runner, struct sim_run *run)
{
    struct sim_node *node = runner->node;
    run->state = SIM_RUN_ENDED;
    run->ended_ms = node->sim->now_ms;
    run->ended = (struct frame){.kind = FRAME_ENDED,
                                .run = run->id,
                                .start = run->start,
                                .pid = run->pid,
                                .started_ms = run->started_wall_ms,
                                .result.ended_ms = sim_node_wall_ms(node),
                                .result.status = run->end_status,
                                .result.exit_code = run->end_exit,
                                .result.signal = run->end_signal,
                                .result.files = runner->collected,
                                .result.frozen_ms = run->frozen_ms};
    if (ledger_status_is(run->end_status, LEDGER_IS_COMMAND_FAILURE) ||
        (run->end_status == LEDGER_OK && run->is_judged))
        run->ended.result.receipt = run->receipt;
    if (run->end_reason)
        reason_copy(run->ended.reason, sizeof run->ended.reason, run->end_reason);
    else if (run->work.is_oom)
        reason_copy(run->ended.reason, sizeof run->ended.reason,
                    reason_make(REASON_MEMORY_LIMIT, "64 MB").packed);
    else if (run->work.signal)
        reason_copy(run->ended.reason, sizeof run->ended.reason,
                    reason_make(REASON_SIGNAL, run->end_signal, "").packed);
    struct processes_run *process = get_process(runner, run);
    if (process->state != PROCESSES_ENDED) {
        process->child = &(struct children_entry){.report.phase = SUPERVISOR_DONE}; // no real process
        processes_end(&runner->real->processes, process, run->ended.result.ended_ms, node->sim->now_ms);
        processes_end_output(process);
    }
    const int r = journal_end(&runner->real->journal, &run->ended);
    assert(r == 0);
    sync_journal(runner, false);
    sim_check_ended(node->sim, node, run);
    bool output_first = sim_chance(node->sim, 500);
    if (run->is_silent && run->written_bytes && node->core)
        report_run(runner, run, FRAME_STARTED);
    if (output_first)
        close_output(runner, run);
    report_ended(node->sim, run, (uint64_t)node->index << 32 | (uint32_t)runner->forks);
    if (!output_first)
        close_output(runner, run);
    run->has_no_pipe |= !run->written_bytes;
}

// Simulates the exit of the job's process. The runner reaps it as soon as it is not paused.
static void on_exited(struct sim *sim, void *context, uint64_t number)
{
    struct sim_run *run = context;
    struct sim_runner *runner = &sim->nodes[number >> 32]->runner;
    if (run->state != SIM_RUN_LIVE || (uint32_t)run->end_number != (uint32_t)number)
        return;
    if (run->work.crashes_machine) {
        sim_node_power_cut(runner->node);
        return;
    }
    run->state = SIM_RUN_OVER;
    sim_processes_reap(runner);
}

void sim_processes_reap(struct sim_runner *runner)
{
    if (!runner->is_running || runner->node->is_stopped || runner->node->is_asleep)
        return;
    for (size_t i = runner->open; i < runner->run_count; i++)
        if (runner->runs[i]->state == SIM_RUN_OVER)
            end(runner, runner->runs[i]);
}

static void end_after(struct sim_runner *runner, struct sim_run *run, uint64_t delay_ms)
{
    run->end_number++;
    run->end_ms = runner->node->sim->now_ms + delay_ms;
    sim_after(runner->node->sim, delay_ms, on_exited, run,
              (uint64_t)runner->node->index << 32 | (uint32_t)run->end_number);
}

static void plan_end(struct sim_runner *runner, struct sim_run *run, uint64_t for_ms)
{
    const struct sim_work *work = &run->work;
    bool fails = run->start.attempt <= work->fails || work->failing_node == runner->node->index + 1;
    for (size_t i = runner->open; work->bad_gpu_node == runner->node->index + 1 && runner->runs[i] != run;
         i++)
        if (runner->runs[i]->state == SIM_RUN_LIVE && !runner->runs[i]->end_exit) {
            fails = true;
            for_ms = TERM_MS;
        }
    run->end_exit = fails ? 1 : work->exit_code;
    if (work->signal || work->is_oom) {
        run->end_exit = -1;
        run->end_signal = work->is_oom ? SIGNAL_KILL : work->signal;
    }
    run->end_status = run->end_exit ? LEDGER_FAILED : LEDGER_OK;
    if (for_ms > run->time_limit_ms) {
        for_ms = run->time_limit_ms + (work->ignores_term ? run->grace_ms : TERM_MS);
        run->end_status = LEDGER_TIMEOUT;
        run->end_exit = -1;
        run->end_signal = work->ignores_term ? SIGNAL_KILL : SIGNAL_TERM;
    }
    end_after(runner, run, for_ms);
}

static void freeze(struct sim_runner *runner, struct sim_run *run)
{
    struct sim *sim = runner->node->sim;
    if (run->frozen_since_ms || run->is_stopping)
        return;
    sim_log(sim, "%s: freezes %02x%02x", runner->node->identity->name, run->occurrence.b[0],
            run->occurrence.b[1]);
    run->frozen_since_ms = sim->now_ms;
    run->end_number++;
}

static void unfreeze(struct sim_runner *runner, struct sim_run *run)
{
    struct sim *sim = runner->node->sim;
    if (!run->frozen_since_ms || run->state != SIM_RUN_LIVE)
        return;
    sim_log(sim, "%s: thaws %02x%02x", runner->node->identity->name, run->occurrence.b[0],
            run->occurrence.b[1]);
    run->frozen_ms += sim->now_ms - run->frozen_since_ms;
    end_after(runner, run, run->end_ms - MIN_OF(run->end_ms, run->frozen_since_ms));
    run->frozen_since_ms = 0;
}

void sim_processes_unfreeze_all(struct sim_runner *runner)
{
    for (size_t i = runner->open; i < runner->run_count; i++)
        unfreeze(runner, runner->runs[i]);
}

void sim_processes_signal(struct sim_runner *runner, const struct run_id *id, enum frame_signal action)
{
    struct sim_run *run = find(runner, id);
    if (!run || run->state != SIM_RUN_LIVE || action == FRAME_ABANDON)
        return;
    if (action == FRAME_STOP) {
        sim_queue_frozen(runner->node, run);
        freeze(runner, run);
        return;
    }
    unfreeze(runner, run);
    if (action == FRAME_CONTINUE)
        return;
    run->is_stopping = true;
    bool waits = run->work.ignores_term && action == FRAME_TERM;
    run->end_status = LEDGER_FAILED;
    run->end_exit = -1;
    run->end_signal = run->work.ignores_term || action == FRAME_KILL ? SIGNAL_KILL : SIGNAL_TERM;
    end_after(runner, run, waits ? run->grace_ms : TERM_MS);
}

// --- starting runs ---

static struct sim_run *add(struct sim_runner *runner)
{
    GROW(runner->runs, runner->run_count + 1, runner->run_capacity);
    return runner->runs[runner->run_count++] = base_alloc(1, sizeof(struct sim_run));
}

void sim_processes_spawn(struct sim_runner *runner, const struct check *check)
{
    const struct definition *definition = &check->definition;
    const struct ledger_occurrence *occurrence = &check->occurrence;
    const struct processes_run process = {.id = check->run,
                                          .job = check->job_hash,
                                          .authority.definer = check->entry->signer,
                                          .output = -1,
                                          .errors = -1};
    processes_add(&runner->real->processes, &process);
    struct sim *sim = runner->node->sim;
    struct sim_run *run = add(runner);
    *run = (struct sim_run){
        .id = check->run,
        .occurrence = occurrence_id_of(occurrence).hash,
        .start = *check->start,
        .work = work_of(definition),
        .command = definition_is_service(definition) ? service_digest(definition) : (struct hash){{0}},
        .grace_ms = definition->grace_ms ? definition->grace_ms : (uint64_t)DEFINITION_GRACE_MS_DEFAULT,
        .time_limit_ms = (uint64_t)definition_time_limit_ms(definition),
        .is_judged = definition->total_limit_ms || definition->success_pattern || definition->failure_pattern,
        .pid = ++runner->pid,
        .started_wall_ms = sim_node_wall_ms(runner->node),
        .started_ms = sim->now_ms,
        .forks = runner->forks,
        .receipt = check->receipt,
        .boot = runner->node->boot,
        .job = job_hash_of(occurrence->job, occurrence->incarnation),
        .slots = MAX_OF(resources_amount(&definition->demand, RESOURCES_SLOTS), UINT64_C(1)),
        .gpus = resources_amount(&definition->demand, "gpu"),
        .is_pinned = definition->preemptible == DEFINITION_PREEMPTIBLE_NO,
        .is_silent = true};
    sim_queue_started(runner->node, run, definition);
    sim_group_started(runner->node, run, definition);
    sync_journal(runner, !check_may_skip_sync(check));
    runner->node->started_count++;
    sim_check_started(sim, runner->node, run, occurrence);
    if (sim->witness)
        sim->witness->on_start(sim->witness, runner->node, run, occurrence);
    if (sim->witness && sim->witness->on_environment)
        sim->witness->on_environment(sim->witness, definition);
    sim_after(sim, REPORT_MS, report_started, run,
              (uint64_t)runner->node->index << 32 | (uint32_t)runner->forks);
    uint64_t for_ms = run->work.for_ms + sim_random(sim, run->work.spread_ms + 1);
    if (run->work.slow_node && run->work.slow_node != runner->node->index + 1)
        for_ms = 1;
    plan_end(runner, run, for_ms);
    plan_output(runner, run, for_ms);
}

void sim_processes_acknowledged(struct sim_runner *runner, const struct run_id *id)
{
    struct sim_run *run = find(runner, id);
    if (!run || run->state != SIM_RUN_ENDED)
        return;
    run->state = SIM_RUN_ACKNOWLEDGED;
    processes_remove(&runner->real->processes, get_process(runner, run));
    journal_acknowledge(&runner->real->journal, id);
    run->acknowledged_ms = runner->node->sim->now_ms;
    sync_journal(runner, false);
    sim_check_acknowledged(runner->node->sim, runner->node, run);
    while (runner->open < runner->run_count && runner->runs[runner->open]->state == SIM_RUN_ACKNOWLEDGED)
        runner->open++;
}

void sim_processes_kept(struct sim_runner *runner, const struct run_id *id, uint64_t bytes)
{
    struct sim_run *run = find(runner, id);
    if (run)
        run->kept_bytes = MAX_OF(run->kept_bytes, MIN_OF(bytes, run->written_bytes));
}

void sim_processes_report_runs(struct sim_runner *runner)
{
    struct sim_node *node = runner->node;
    for (size_t i = runner->open; i < runner->run_count; i++) {
        struct sim_run *run = runner->runs[i];
        if (run->state == SIM_RUN_LIVE || (run->state == SIM_RUN_ENDED && !run->has_no_pipe))
            report_run(runner, run, FRAME_RUNNING);
        if (run->state == SIM_RUN_ENDED)
            report_ended(node->sim, run, (uint64_t)node->index << 32 | (uint32_t)runner->forks);
    }
}

// Marks unfinished runs as lost. Jobs die with their runner, and the next runner finds them in the journal.
void sim_processes_lose_runs(struct sim_runner *runner)
{
    for (size_t i = runner->open; i < runner->run_count; i++) {
        struct sim_run *run = runner->runs[i];
        run->has_no_pipe = true;
        if (run->state != SIM_RUN_LIVE && run->state != SIM_RUN_OVER)
            continue;
        run->end_number++;
        run->end_status = LEDGER_LOST;
        run->end_reason =
            run->boot == runner->node->boot ? REASON_CONST(AGENT_DIED) : REASON_CONST(MACHINE_RESTARTED);
        run->end_exit = -1;
        run->end_signal = 0;
        run->is_silent = true;
        end(runner, run);
    }
}

void sim_processes_terminate_runs(struct sim_runner *runner)
{
    for (size_t i = runner->open; runner->is_running && i < runner->run_count; i++) {
        struct sim_run *run = runner->runs[i];
        if (run->state != SIM_RUN_LIVE)
            continue;
        run->end_number++;
        run->end_status = LEDGER_LOST;
        run->end_exit = -1;
        run->end_signal = SIGNAL_TERM;
        end(runner, run);
        reason_copy(run->ended.reason, sizeof run->ended.reason, REASON_CONST(AGENT_STOPPED));
    }
    sync_journal(runner, true);
}

void sim_runner_copy(struct sim_runner *runner, const struct sim_runner *from)
{
    for (size_t i = 0; i < from->run_count; i++) {
        struct sim_run *run = add(runner);
        *run = *from->runs[i];
        run->has_no_pipe = run->is_silent = true;
    }
    sim_files_copy(runner->directory, from->directory);
    runner->open += from->open;
    runner->pid = from->pid;
    runner->synced_ms = runner->node->sim->now_ms;
}

// Erases the journal. The runs stay allocated because scheduled events still point to them.
void sim_runner_erase(struct sim_runner *runner)
{
    for (size_t i = 0; i < runner->run_count; i++) {
        runner->runs[i]->state = SIM_RUN_ACKNOWLEDGED;
        runner->runs[i]->occurrence = (struct hash){{0}};
    }
    runner->open = runner->run_count;
    runner->is_dirty = false;
    sim_files_erase(runner->directory);
}

// Simulates a power cut: drops the journal entries after a random time since the last sync.
void sim_processes_forget_unsynced(struct sim_runner *runner)
{
    struct sim *sim = runner->node->sim;
    if (!runner->is_dirty)
        return;
    uint64_t kept_ms = sim_between(sim, runner->synced_ms, sim->now_ms);
    sim_files_truncate(runner->directory, "journal", kept_ms);
    sim_processes_synced(runner);
    for (size_t i = 0; i < runner->run_count; i++) {
        struct sim_run *run = runner->runs[i];
        if (run->acknowledged_ms > kept_ms) {
            run->acknowledged_ms = 0;
            run->state = SIM_RUN_ENDED;
            runner->open = MIN_OF(runner->open, i);
        }
        if (run->ended_ms > kept_ms && run->state == SIM_RUN_ENDED) {
            run->ended_ms = 0;
            run->state = SIM_RUN_LIVE;
            sim_check_end_forgotten(sim, runner->node, run);
        }
        if (run->started_ms > kept_ms) { // even the start is lost
            sim_check_forgotten(sim, runner->node, run);
            run->state = SIM_RUN_ACKNOWLEDGED;
            run->occurrence = (struct hash){{0}};
        }
    }
}
