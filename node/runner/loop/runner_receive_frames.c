// runner_receive_frames.c - handles the frames that the runner receives from the network process.
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/runner/loop/runner_state.h"
#include "proto/reason/reason.h"

static void send_answer(struct runner *runner, const struct verified_answer *answer)
{
    struct frame frame = {.kind = FRAME_RECORD_ACK, .record = answer->record, .ok = answer->ok};
    reason_copy(frame.reason, sizeof frame.reason, answer->reason.packed);
    child_send(&runner->child, &frame);
}

static struct check_context context_of(void *runner)
{
    return runner_context(runner);
}

static void draw_random(void *runner, uint8_t *out, size_t size)
{
    (void)runner;
    clock_entropy(out, size);
}

static void send_reply(void *context, const struct check *check, const struct frame *frame)
{
    struct runner *runner = context;
    (void)check;
    child_send(&runner->child, frame);
}

static struct gate gate_of(struct runner *runner)
{
    static const struct gate_host HOST = {context_of, start_files_check, start_check_conditions,
                                          start_run,  draw_random,       send_reply};
    return (struct gate){&HOST, runner, &runner->parked, &runner->ballots};
}

// Syncs the received records to disk, acknowledges each one, and retries the STARTs that were waiting for
// them.
static void flush_records(struct runner *runner)
{
    rollback_expire(&runner->verified.rollback, clock_wall_ms());
    if (verified_is_unsynced(&runner->verified)) {
        int r = verified_sync(&runner->verified);
        if (r != 0)
            process_log(EFFECT_ERROR, "cannot write verified records to disk: %s", strerror(-r));
        for (size_t i = 0; r != 0 && i < runner->answer_count; i++) {
            runner->answers[i].ok = false;
            runner->answers[i].reason = reason_make(REASON_RECORD_NOT_WRITTEN, strerror(-r));
        }
    }
    for (size_t i = 0; i < runner->answer_count; i++) {
        send_answer(runner, &runner->answers[i]);
        if (runner->answers[i].ok && watchers_register(&runner->watchers, &runner->answers[i].record))
            runner->beat_at_ms = 0; // start the watchers at once
        if (runner->answers[i].ok &&
            streams_register(&runner->streams, &runner->verified, &runner->answers[i].record))
            runner->beat_at_ms = 0;
    }
    gate_retry_parked(gate_of(runner), runner->answers, runner->answer_count);
    runner->answer_count = 0;
}

static void on_record(struct runner *runner, const struct frame *frame)
{
    (void)verified_feed(&runner->verified, frame->data,
                        APPEND(runner->answers, runner->answer_count, runner->answer_capacity));
}

static void on_withdraw(struct runner *runner, const struct frame *frame)
{
    // The answer retries the starts that wait for this definition.
    if (rollback_set_withdrawn(&runner->verified.rollback, &frame->record, !frame->ok))
        *APPEND(runner->answers, runner->answer_count, runner->answer_capacity) =
            (struct verified_answer){.record = frame->record, .ok = true};
}

static void on_upstream(struct runner *runner, const struct frame *frame)
{
    verified_add_result(&runner->verified, frame,
                        APPEND(runner->answers, runner->answer_count, runner->answer_capacity));
}

static void on_prepare(struct runner *runner, const struct frame *frame)
{
    flush_records(runner);
    gate_prepare(gate_of(runner), &frame->record);
}

// There is no reply while a sensor is being read.
static void on_sensors(struct runner *runner, const struct frame *frame)
{
    CLEANUP(check_deinit) struct check check = {0};
    struct check_context context = context_of(runner);
    const struct frame_start start = {.definition = frame->record, .cause = FRAME_SCHEDULED, .attempt = 1};
    context.allows_pause = true;
    const uint8_t rule = check_eligibility(&check, &context, &start) ? FRAME_RULE_NOT_NOW
                                                                     : start_check_download(runner, &check);
    if (rule != FRAME_RULE_PENDING)
        child_send(&runner->child,
                   &(struct frame){.kind = FRAME_SENSORS, .record = frame->record, .ok = !rule});
}

static void on_start(struct runner *runner, const struct frame *frame)
{
    flush_records(runner); // the records that authorize a start must be on disk first
    gate_submit(gate_of(runner), &frame->start);
    buffer_deinit(&runner->verified.proofs.payload);
}

static void on_probe(struct runner *runner, const struct frame *frame)
{
    flush_records(runner);
    gate_probe(gate_of(runner), frame);
}

static void on_hand_back(struct runner *runner, const struct frame *frame)
{
    struct processes_run *run = processes_find(&runner->processes, &frame->run);
    if (run)
        runner_hand_back(runner, run);
}

static void on_payload(struct runner *runner, const struct frame *frame)
{
    proofs_add_payload(&runner->verified.proofs, frame);
}

static void on_votes(struct runner *runner, const struct frame *frame)
{
    ballot_box_add_votes(&runner->ballots, &runner->verified.authority, frame->data);
}

static void on_preflight(struct runner *runner, const struct frame *frame)
{
    flush_records(runner);
    const struct check_context context = runner_context(runner);
    preflight_start(&runner->preflight, &context, &frame->preflight, runner->is_stopping);
}

static void on_signal(struct runner *runner, const struct frame *frame)
{
    struct processes_run *run = processes_find(&runner->processes, &frame->run);
    // The cancellation of a task comes from its owner too, and must not cost the files that it has left.
    if (run && processes_is_finishing(run) &&
        (frame->signal.action == FRAME_ABANDON ||
         (frame->signal.action <= FRAME_KILL && run->frame.result.status != LEDGER_CANCELLED)))
        finish_files_cancel(runner, run);
    else if (run)
        processes_signal(&runner->processes, run, frame->signal.action, PROCESSES_CANCELLED, clock_now_ms());
}

static void on_ended_ack(struct runner *runner, const struct frame *frame)
{
    size_t count;
    const struct run_id *ids = frame_acknowledged(frame, &count);
    for (size_t i = 0; i < count; i++) {
        struct processes_run *run = processes_find(&runner->processes, &ids[i]);
        if (!run || run->state != PROCESSES_ENDED || run->final_log || processes_is_finishing(run))
            continue;
        processes_remove(&runner->processes, run);
        journal_acknowledge(&runner->journal, &ids[i]);
    }
    durable_start_sync_soon(runner);
}

static void on_output_saved(struct runner *runner, const struct frame *frame)
{
    struct processes_run *run = processes_find(&runner->processes, &frame->run);
    if (!run)
        return;
    processes_consume(run, frame->consumed);
    struct frame reply = {.kind = FRAME_DRAINED, .run = run->id};
    memcpy(reply.consumed, run->consumed, sizeof reply.consumed);
    child_send(&runner->child, &reply);
}

static void on_settled(struct runner *runner, const struct frame *frame)
{
    if (frame->ok && frame->batch == FRAME_BATCH_KEPT)
        watchers_keep(&runner->watchers, &frame->cause);
    else
        watchers_settle(&runner->watchers, &frame->cause, frame->ok, clock_now_ms());
    streams_settle_dropped(&runner->streams, &frame->cause);
    watchers_settle_dropped(&runner->watchers, &frame->cause);
}

static void on_file_cancel(struct runner *runner, const struct frame *frame)
{
    const int64_t until_ms = MIN_OF(frame->start.due_ms, clock_wall_ms());
    watchers_cancel(&runner->watchers, frame->data, until_ms);
}

static void on_line_ack(struct runner *runner, const struct frame *frame)
{
    streams_acknowledge(&runner->streams, frame);
}

static void on_boot_time(struct runner *runner, const struct frame *frame)
{
    runner->streams.boot_ms = frame->start.due_ms;
}

static void on_webhook_secret(struct runner *runner, const struct frame *frame)
{
    CLEANUP(check_deinit) struct check check = {0};
    const struct frame_start start = {.definition = frame->record};
    struct frame reply = {.kind = FRAME_WEBHOOK_SECRET, .record = frame->record};
    flush_records(runner);
    struct check_context context = runner_context(runner);
    context.allows_pause = true;
    const int outcome = check_webhook_secret(&check, &context, &start);
    if (outcome == 0)
        reply.data = bytes_of(check.secrets.items[0].value, check.secrets.items[0].size);
    else
        reason_copy(reply.reason, sizeof reply.reason,
                    outcome == CHECK_DENIED ? check.reason.packed : REASON_CONST(WEBHOOK_SECRET_WITHHELD));
    child_send(&runner->child, &reply);
}

static void on_zone_request(struct runner *runner, const struct frame *frame)
{
    struct zone_file *file = zone_files_get(&runner->zones, frame->zone);
    struct frame reply = {.kind = FRAME_ZONE};
    snprintf(reply.zone, sizeof reply.zone, "%s", frame->zone);
    if (file) {
        file->is_wanted = true;
        reply.data = buffer_view(&file->bytes);
    }
    child_send(&runner->child, &reply);
}

static void on_resume(struct runner *runner, const struct frame *frame)
{
    if (frame->resume.boottime_ns < runner->resume_after_ns ||
        frame->resume.boottime_ns > clock_boottime_ns() || runner->is_stopping)
        return;
    runner->refusal[0] = '\0';
    runner_heartbeat(runner);
}

static void on_heartbeat(struct runner *runner, const struct frame *frame)
{
    runner->child.is_idle = frame->heartbeat.is_idle;
    if (frame->heartbeat.is_idle &&
        clock_now_ms() < runner->beat_at_ms) // otherwise the beat that is due answers
        runner_heartbeat(runner);
}

typedef void handler(struct runner *runner, const struct frame *frame);
static handler *const HANDLERS[FRAME_KIND_COUNT] = {
    [FRAME_RECORD] = on_record,
    [FRAME_PROOF] = on_upstream,
    [FRAME_WITHDRAW] = on_withdraw,
    [FRAME_START] = on_start,
    [FRAME_PREPARE] = on_prepare,
    [FRAME_PROBE] = on_probe,
    [FRAME_HAND_BACK] = on_hand_back,
    [FRAME_SENSORS] = on_sensors,
    [FRAME_VOTES] = on_votes,
    [FRAME_PAYLOAD] = on_payload,
    [FRAME_SIGNAL] = on_signal,
    [FRAME_ENDED_ACK] = on_ended_ack,
    [FRAME_ZONE_REQUEST] = on_zone_request,
    [FRAME_RESUME] = on_resume,
    [FRAME_HEARTBEAT] = on_heartbeat,
    [FRAME_SAVED] = on_output_saved,
    [FRAME_PREFLIGHT] = on_preflight,
    [FRAME_WEBHOOK_SECRET] = on_webhook_secret,
    [FRAME_SETTLED] = on_settled,
    [FRAME_FILE_CANCEL] = on_file_cancel,
    [FRAME_LINE_ACK] = on_line_ack,
    [FRAME_BOOT_TIME] = on_boot_time,
};

uint64_t runner_check_gap(struct runner *runner)
{
    uint64_t now_ns = clock_boottime_ns();
    uint64_t gap_ms = gap_wake(&runner->gap, now_ns);
    if (gap_ms <= RUNNER_GAP_MS)
        return now_ns;
    process_log(
        EFFECT_WARNING,
        "the runner was suspended for %llu ms; no runs will start until this node has reacquired its jobs",
        (unsigned long long)gap_ms);
    child_reset_watchdog(&runner->child, clock_now_ms());
    runner->resume_after_ns = now_ns;
    if (!runner->is_stopping)
        reason_copy(runner->refusal, sizeof runner->refusal,
                    reason_make(REASON_RUNNER_SUSPENDED, gap_ms).packed);
    runner_heartbeat(runner);
    return now_ns;
}

void runner_listen(struct runner *runner)
{
    for (int count = 0; count < RUNNER_FRAME_BATCH && child_is_connected(&runner->child); count++) {
        struct link_delivery delivery;
        int outcome = link_receive(&runner->child.link, &delivery);
        if (outcome == LINK_EMPTY)
            break;
        // Check whether the runner was just suspended, because the frame may then be out of date.
        runner_check_gap(runner);
        handler *handle = outcome == 0 ? HANDLERS[delivery.frame.kind] : NULL;
        if (outcome == LINK_CLOSED) {
            child_closed(&runner->child, clock_now_ms());
        } else if (!handle) {
            for (size_t i = 0; outcome == 0 && i < delivery.descriptor_count; i++)
                close(delivery.descriptors[i]);
            child_kill(&runner->child, "it sent a malformed frame");
        } else {
            child_on_frame(&runner->child, clock_now_ms());
            if (delivery.frame.kind != FRAME_HEARTBEAT)
                runner->active_ms = runner->child.last_frame_ms;
            handle(runner, &delivery.frame);
        }
    }
    flush_records(runner);
}
