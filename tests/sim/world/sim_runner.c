#include "tests/sim/world/sim_runner.h"

#include "node/core/event.h"
#include "node/ledger/boot_cause.h"
#include "node/ledger/occurrence_id.h"
#include "proto/reason/reason.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_job.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/sim_votes.h"

#include <stdio.h>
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
    SILENT_MS = 5000, // a network process that is silent this long is replaced
    FRESH_MS = 2000,  // older START frames are stale
    GAP_MS = 1000,
    LATE_MS = 60000,
    RERUN_COUNT = 2,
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
    const struct sim_fleet *fleet = node->sim->fleet;
    *runner = (struct sim_runner){.node = node, .back_off_ms = BACK_OFF_MIN_MS};
    table_init(&runner->table);
    int outcome =
        authority_log_init(&runner->authority, buffer_view(&fleet->records[0].envelope), &fleet->id);
    assert(outcome == 0);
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
    table_deinit(&runner->table);
    ballot_box_deinit(&runner->ballots);
    authority_log_deinit(&runner->authority);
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
    for (size_t i = 0; i < runner->run_count; i++) {
        struct sim_run *run = runner->runs[i];
        run->is_undone |= run->start.due_ms > sim_node_wall_ms(runner->node);
        if (run->is_undone) // possibly by mistake, if this clock is behind
            sim_check_undone(runner->node->sim, runner->node, run);
    }
}

static void send_hello(struct sim_runner *runner)
{
    struct frame hello = {.kind = FRAME_HELLO,
                          .build = "sim",
                          .confined = MEMBER_CONFINED_FULL,
                          .is_root = true,
                          .slots = runner->is_broken ? 0 : LIMIT_RUNNING_COUNT_MAX};
    sim_node_boot_id(runner->node, hello.boot);
    sim_runner_send(runner, &hello);
}

void sim_runner_break(struct sim_runner *runner)
{
    runner->is_broken = true;
    send_hello(runner);
}

static void send_heartbeat(struct sim_runner *runner)
{
    const struct frame frame = {
        .kind = FRAME_HEARTBEAT, .accepts_starts = !runner->needs_resume, .is_stopping = runner->is_stopping};
    sim_runner_send(runner, &frame);
}

static void try_parked(struct sim_runner *runner);

static void beat(struct sim *sim, void *context, uint64_t number)
{
    struct sim_runner *runner = context;
    if (!runner->is_running || number != runner->number)
        return;
    if (!is_paused(runner)) {
        // An idle core gets no heartbeats at all, so that only its own deadlines wake it.
        if (!runner->node->core || !core_is_idle(runner->node->core))
            send_heartbeat(runner);
        try_parked(runner);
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
    sim_processes_lose_runs(runner); // journal entries without a process
    sim_after(sim, sim_between(sim, FORK_MIN_MS, FORK_MAX_MS), fork_network, runner, runner->forks);
    sim_after(sim, HEARTBEAT_MS, beat, runner, runner->number);
}

static void stop_running(struct sim_runner *runner)
{
    runner->is_running = false;
    runner->parked_count = 0;
    memset(runner->proofs, 0, sizeof runner->proofs);
    ballot_box_deinit(&runner->ballots);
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
    runner->parked_count = 0;
    for (size_t i = 0; i < runner->run_count; i++)
        runner->runs[i]->is_silent = true;
    sim_processes_unfreeze_all(runner);
    sim_after(sim, runner->back_off_ms + sim_between(sim, FORK_MIN_MS, FORK_MAX_MS), fork_network, runner,
              runner->forks);
    runner->back_off_ms = MIN_OF(2 * runner->back_off_ms, (uint64_t)BACK_OFF_MAX_MS);
}

// --- frames from the network process ---

static void handle_record(struct sim_runner *runner, struct bytes bytes)
{
    struct envelope envelope;
    uint64_t needed;
    int outcome = envelope_parse(bytes, &envelope);
    assert(outcome == 0);
    if (envelope.kind == ENVELOPE_AUTHORITY) {
        outcome = authority_log_add(&runner->authority, bytes, &needed);
        table_recheck(&runner->table, &runner->authority);
    } else if (envelope.kind >= ENVELOPE_DEFINITION && envelope.kind <= ENVELOPE_RUN_REQUEST) {
        outcome = table_restore(&runner->table, &runner->authority, bytes);
    }
    if (outcome > TABLE_SUPERSEDED)
        sim_log(runner->node->sim, "%s: the runner rejects a record: %d", runner->node->identity->name,
                outcome);
}

struct denial {
    uint8_t rule;
    const char *reason;
};

static struct denial check_fresh(const struct sim_runner *runner, const struct frame_start *start)
{
    if (runner->needs_resume || runner->is_stopping)
        return (struct denial){0, "waits for RESUME"};
    if (sim_node_boottime_ns(runner->node) - start->sent_boottime_ns > FRESH_MS * UINT64_C(1000000))
        return (struct denial){0, "stale"};
    return (struct denial){0, NULL};
}

static struct denial check_definition(const struct sim_runner *runner, const struct frame_start *start,
                                      const struct definition *definition)
{
    const struct table_job *row =
        table_find_job(&runner->table, definition->namespace_name, definition->name);
    if (!row || !row->active || row->incarnation != definition->incarnation ||
        !(hash_equal(&row->active->id.hash, &start->definition) ||
          sim_jobs_may_finish(runner->node->sim, start)))
        return (struct denial){1, "not the definition in force"};
    if (table_job_is_paused(row, sim_node_wall_ms(runner->node)))
        return (struct denial){1, "paused"};
    if (!table_job_is_runnable(row))
        return (struct denial){2, "not permitted"};
    if (definition->node[0] && strcmp(definition->node, runner->node->identity->name) != 0)
        return (struct denial){3, "not for this node"};
    if (start->task.count != definition->fanout.count ||
        (definition->fanout.kind == SPREAD_ROLLING && !start->targeted))
        return (struct denial){3, "not one of the job's tasks"};
    return (struct denial){0, NULL};
}

// Returns how long after its due time a run may still start.
static int64_t lateness_ms(const struct frame_start *start, const struct definition *definition)
{
    if (definition->fanout.kind == SPREAD_ROLLING)
        return (int64_t)(definition->triggers[0].period_ms ? definition->triggers[0].period_ms
                                                           : LIMIT_ROLLOUT_MS_MAX) +
               24 * 3600 * 1000;
    if (start->cause == FRAME_QUEUED || start->cause == FRAME_RETRY || definition->fanout.kind)
        return 24 * 3600 * 1000;
    int64_t window_ms = definition_catch_up_ms(definition, INT64_MAX);
    window_ms = MAX_OF(window_ms, (int64_t)definition->triggers[start->trigger].expires_ms);
    window_ms = MAX_OF(window_ms, (int64_t)LATE_MS);
    return window_ms + (int64_t)(definition->jitter_ms + definition->catch_up_spread_ms);
}

static struct denial check_interval(const struct sim_runner *runner, const struct frame_start *start,
                                    const struct definition_trigger *trigger)
{
    for (size_t i = runner->run_count; i-- > 0;) {
        const struct sim_run *run = runner->runs[i];
        if (hash_equal(&run->start.definition, &start->definition) && run->start.trigger == start->trigger &&
            run->start.due_ms != start->due_ms &&
            run->started_ms + trigger->period_ms > runner->node->sim->now_ms)
            return (struct denial){4, "the interval has not elapsed"};
    }
    return (struct denial){0, NULL};
}

// Checks a start that has no due time. For a boot trigger, recomputes the cause from the machine's boot id.
static struct denial check_event(const struct sim_runner *runner, const struct frame_start *start,
                                 const struct definition_trigger *trigger)
{
    uint8_t boot[BOOT_ID_SIZE];
    sim_node_boot_id(runner->node, boot);
    const struct hash of_boot = boot_cause(boot, &runner->node->identity->id);
    if (trigger->kind == DEFINITION_BOOT && !hash_equal(&start->cause_record, &of_boot))
        return (struct denial){4, "not of this boot"};
    if (trigger->kind == DEFINITION_BOOT && sim_node_boottime_ns(runner->node) / 1000000 < trigger->delay_ms)
        return (struct denial){4, "too soon after the boot"};
    return (struct denial){0, NULL};
}

static struct denial check_due(const struct sim_runner *runner, const struct frame_start *start,
                               const struct definition *definition)
{
    int64_t wall_ms = sim_node_wall_ms(runner->node) + start->clock_offset_ms;
    if (start->trigger == FRAME_TRIGGER_MANUAL)
        return (struct denial){0, NULL};
    if (start->clock_offset_ms &&
        (definition->triggers[start->trigger].kind == DEFINITION_CRON ||
         definition->triggers[start->trigger].kind == DEFINITION_AT || definition->blackout_count))
        return (struct denial){4, "the trigger is time-based"};
    if (start->due_ms == 0 && !hash_is_zero(&start->cause_record))
        return check_event(runner, start, &definition->triggers[start->trigger]);
    bool is_backfill = start->due_ms && !hash_is_zero(&start->cause_record);
    if (is_backfill && sim_jobs_was_due(runner->node->sim, &start->definition, start->due_ms))
        return (struct denial){0, NULL};
    if (is_backfill || !sim_jobs_is_due(runner->node->sim, &start->definition, start->due_ms))
        return (struct denial){4, "not a due time"};
    if (start->due_ms + start->zone_shift_ms > wall_ms)
        return (struct denial){4, "the time is in the future"};
    if (definition->triggers[start->trigger].from_end)
        return check_interval(runner, start, &definition->triggers[start->trigger]);
    if (start->due_ms + lateness_ms(start, definition) < wall_ms)
        return (struct denial){4, "too late"};
    uint64_t expires_ms = definition->triggers[start->trigger].expires_ms;
    if (expires_ms && start->attempt == 1 && start->due_ms + (int64_t)expires_ms < wall_ms)
        return (struct denial){4, "after its deadline"};
    return (struct denial){0, NULL};
}

static struct denial check_attempt(const struct sim_runner *runner, const struct frame_start *start,
                                   const struct definition *definition, const struct hash *occurrence)
{
    if (start->attempt <= sim_runner_last_attempt(runner, occurrence, start->clock_offset_ms))
        return (struct denial){5, "this attempt was made"};
    bool rolls = definition->fanout.kind == SPREAD_ROLLING;
    if (start->attempt > (rolls ? LIMIT_ATTEMPT_MAX : 1 + definition->retry_times + RERUN_COUNT))
        return (struct denial){5, "too many attempts"};
    return (struct denial){0, NULL};
}

static void deny(struct sim_runner *runner, const struct frame *frame, const struct run_id *run,
                 const struct denial *denial)
{
    struct frame denied = {.kind = FRAME_DENIED, .run = *run, .start = frame->start, .rule = denial->rule};
    snprintf(denied.reason, sizeof denied.reason, "%s", denial->reason);
    runner->denied[denial->rule]++;
    if (denial->rule < FRAME_RULE_NOT_NOW) // the core cannot predict denials due to conditions
        sim_check_denied(runner->node->sim, runner->node, &denied);
    sim_runner_send(runner, &denied);
}

static void park(struct sim_runner *runner, const struct frame *start, const struct hash *needed);

// Returns true if the start has to wait for its upstream results. Only a witness needs them.
static bool lacks_proof(const struct sim_runner *runner, const struct frame_start *start,
                        const struct definition *definition)
{
    if (!runner->node->sim->witness || start->trigger == FRAME_TRIGGER_MANUAL ||
        definition->triggers[start->trigger].kind != DEFINITION_AFTER)
        return false;
    for (size_t i = 0; i < SIM_RUNNER_PROOFS_MAX; i++) // position 0 of a proof arrives last
        if (hash_equal(&runner->proofs[i].cause, &start->cause_record) && !runner->proofs[i].upstream_index)
            return false;
    return true;
}

static bool needs_votes(const struct sim_runner *runner, const struct frame_start *start,
                        const struct definition *definition)
{
    const struct table_job *row =
        table_find_job(&runner->table, definition->namespace_name, definition->name);
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition current = {0};
    if (!hash_equal(&row->active->id.hash, &start->definition))
        table_record_definition(row->active, &arena, &current);
    return definition->guarantee == DEFINITION_AT_MOST_ONCE || current.guarantee == DEFINITION_AT_MOST_ONCE;
}

static void authorize(struct sim_runner *runner, const struct frame *frame,
                      const struct definition *definition)
{
    const struct frame_start *start = &frame->start;
    struct ledger_occurrence occurrence = {
        .incarnation = definition->incarnation,
        .schedule_version = start->trigger == FRAME_TRIGGER_MANUAL ? 0 : definition->schedule_version,
        .trigger = start->trigger,
        .target = start->targeted ? runner->node->identity->id : spread_target(start->task),
        .due_ms = start->due_ms,
        .cause = start->cause_record};
    name_join_job(definition->namespace_name, definition->name, occurrence.job);
    struct occurrence_id id = occurrence_id_of(&occurrence);
    struct frame known = *frame;
    known.run = run_id_of(&id, &runner->node->identity->id, start->generation, start->attempt);
    struct denial denial = check_fresh(runner, start);
    if (!denial.reason)
        denial = check_definition(runner, start, definition);
    if (!denial.reason)
        denial = check_due(runner, start, definition);
    if (!denial.reason)
        denial = check_attempt(runner, start, definition, &id.hash);
    if (!denial.reason && definition->when.count && runner->when_rule)
        denial = (struct denial){runner->when_rule, runner->when_reading};
    if (denial.reason)
        deny(runner, frame, &known.run, &denial);
    else if (lacks_proof(runner, start, definition))
        park(runner, frame, &start->cause_record);
    else if (needs_votes(runner, start, definition))
        sim_votes_start(runner, &known, definition, &occurrence);
    else
        sim_processes_spawn(runner, &known, definition, &occurrence);
}

// Refuses a parked START. The run id is unknown without the definition.
static void deny_parked(struct sim_runner *runner, const struct frame *start)
{
    deny(runner, start, &(struct run_id){{0}}, &(struct denial){0, "stale"});
}

// Holds a START until the needed record arrives. If the list is full, refuses the oldest, which the core will
// resend.
static void park(struct sim_runner *runner, const struct frame *start, const struct hash *needed)
{
    const struct frame need = {.kind = FRAME_NEED, .record = *needed};
    if (runner->parked_count == SIM_RUNNER_PARKED_MAX) {
        deny_parked(runner, &runner->parked[0]);
        memmove(runner->parked, runner->parked + 1, --runner->parked_count * sizeof runner->parked[0]);
    }
    runner->parked[runner->parked_count++] = *start;
    sim_runner_send(runner, &need);
}

static void handle_start(struct sim_runner *runner, const struct frame *frame)
{
    const struct record_id id = {frame->start.definition};
    const struct table_record *record = table_find_record(&runner->table, &id);
    if (!record) {
        park(runner, frame, &frame->start.definition);
        return;
    }
    struct envelope envelope;
    struct definition definition;
    struct arena arena = {0};
    int outcome = envelope_parse(table_record_bytes(record), &envelope);
    assert(outcome == 0);
    arena_allow(&arena, envelope.body.size);
    outcome = definition_decode(envelope.body, &arena, &definition);
    assert(outcome == 0);
    authorize(runner, frame, &definition);
    arena_deinit(&arena);
}

// Checks the parked START frames whose definition has arrived, and refuses stale ones.
static void try_parked(struct sim_runner *runner)
{
    struct frame parked[SIM_RUNNER_PARKED_MAX];
    size_t count = runner->parked_count;
    memcpy(parked, runner->parked, count * sizeof parked[0]);
    runner->parked_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct record_id id = {parked[i].start.definition};
        uint64_t age_ns = sim_node_boottime_ns(runner->node) - parked[i].start.sent_boottime_ns;
        if (table_find_record(&runner->table, &id))
            handle_start(runner, &parked[i]);
        else if (age_ns < FRESH_MS * UINT64_C(1000000))
            runner->parked[runner->parked_count++] = parked[i];
        else
            deny_parked(runner, &parked[i]);
    }
}

static void send_zone(struct sim_runner *runner, const char *name)
{
    static uint8_t data[LIMIT_ZONE_FILE_SIZE_MAX];
    char path[256];
    struct frame zone = {.kind = FRAME_ZONE};
    snprintf(path, sizeof path, "/usr/share/zoneinfo/%s", runner->zone_file ? runner->zone_file : name);
    snprintf(zone.zone, sizeof zone.zone, "%s", name);
    const bool is_version = strcmp(name, FRAME_ZONE_VERSION) == 0;
    FILE *file = is_version || (runner->zone_file && !runner->zone_file[0]) ? NULL : fopen(path, "rb");
    if (is_version)
        zone.data = bytes_of_text(runner->zone_version ? runner->zone_version : "# version 2026a\n# more\n");
    if (file) {
        zone.data = bytes_of(data, fread(data, 1, sizeof data, file));
        fclose(file);
    }
    sim_runner_send(runner, &zone);
}

static void want_zone(struct sim_runner *runner, const char *name)
{
    bool is_new = strcmp(name, FRAME_ZONE_VERSION) != 0;
    for (size_t i = 0; i < runner->zones_wanted_count; i++)
        is_new &= strcmp(runner->zones_wanted[i], name) != 0;
    if (is_new) {
        assert(runner->zones_wanted_count < SIM_RUNNER_ZONES_MAX);
        snprintf(runner->zones_wanted[runner->zones_wanted_count++], FRAME_NAME_SIZE, "%s", name);
    }
    send_zone(runner, name);
}

void sim_runner_set_zones(struct sim_runner *runner, const char *zone_file)
{
    runner->zone_file = zone_file;
    for (size_t i = 0; i < runner->zones_wanted_count; i++)
        send_zone(runner, runner->zones_wanted[i]);
}

static void handle_frame(struct sim_runner *runner, const struct frame *frame)
{
    size_t count;
    const struct run_id *ended;
    struct sim_witness *witness = runner->node->sim->witness;
    if (witness)
        witness->on_frame(witness, frame);
    switch (frame->kind) {
    case FRAME_RECORD:
        handle_record(runner, frame->data);
        try_parked(runner);
        return;
    case FRAME_PROOF:
        runner->proofs[runner->proof_count++ % SIM_RUNNER_PROOFS_MAX] =
            (struct sim_proof){frame->cause, frame->upstream_index};
        try_parked(runner);
        return;
    case FRAME_START:
        handle_start(runner, frame);
        return;
    case FRAME_VOTES:
        ballot_box_add_votes(&runner->ballots, &runner->authority, frame->data);
        return;
    case FRAME_SIGNAL:
        sim_processes_signal(runner, &frame->run, frame->action);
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
        want_zone(runner, frame->zone);
        return;
    case FRAME_RESUME:
        if (frame->boottime_ns < runner->gap_end_ns || !runner->needs_resume)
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
        sent.boottime_ns = sim_node_boottime_ns(runner->node);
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
