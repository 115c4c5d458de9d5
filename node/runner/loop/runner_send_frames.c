// runner_send_frames.c - sends frames from the runner to the network process.
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/runner/loop/runner_state.h"

enum { OTHER_FILE_COUNT = 128 }; // number of descriptors set aside for everything except runs

void runner_heartbeat(struct runner *runner)
{
    runner_review_aside(runner, clock_now_ms());
    struct frame frame = {.kind = FRAME_HEARTBEAT,
                          .heartbeat.accepts_starts = runner->refusal[0] == '\0',
                          .heartbeat.is_stopping = runner->is_stopping,
                          .data = bytes_of_text(runner->aside.packed)};
    for (size_t i = 0; i < COUNT_OF(runner->policies) && !frame.reason[0]; i++)
        reason_copy(frame.reason, sizeof frame.reason, policy_check(&runner->policies[i]));
    for (size_t is_loopback = 0; is_loopback < 2; is_loopback++)
        frame.heartbeat.denies_webhooks[is_loopback] =
            policy_denies_webhook(&runner->policies[0], is_loopback) ||
            policy_denies_webhook(&runner->policies[1], is_loopback);
    child_send(&runner->child, &frame);
}

// Returns false if the link is too busy, so that the result must wait until it is sent again.
static bool send_lists(struct runner *runner, const struct processes_run *run)
{
    enum { PIECE_SIZE = 64 * 1024 };
    CLEANUP(buffer_deinit) struct buffer lists = {0};
    if (runner->child.link.queued_bytes > LINK_QUEUE_SIZE_MAX / 4)
        return false;
    supervisor_read_lists(run->values_file, &lists);
    for (size_t at = 0; at < lists.size; at += PIECE_SIZE) {
        const struct bytes piece = bytes_of(lists.data + at, MIN_OF(lists.size - at, (size_t)PIECE_SIZE));
        child_send(&runner->child, &(struct frame){.kind = FRAME_LISTS, .ok = !at, .data = piece});
    }
    return true;
}

void runner_report_result(struct runner *runner, struct processes_run *run)
{
    if (!processes_has_result(run))
        return;
    run->reported_ms = clock_now_ms();
    if (!run->frame.result.lists.size_bytes || send_lists(runner, run))
        child_send(&runner->child, &run->frame);
}

void runner_report_checked(struct runner *runner, struct processes_run *run)
{
    if (!processes_is_checked(run))
        return;
    runner_report_started(runner, run);
    child_send(&runner->child, &(struct frame){.kind = FRAME_CHECKED, .run = run->id});
}

static void send_run(struct runner *runner, struct processes_run *run)
{
    if (run->output >= 0) {
        struct frame frame = run->frame;
        frame.kind = FRAME_RUNNING;
        run->is_reported = true;
        memcpy(frame.consumed, run->consumed, sizeof frame.consumed);
        child_send_pipes(&runner->child, &frame, run->output, run->errors);
        runner_report_checked(runner, run);
    }
    runner_report_result(runner, run);
}

// Returns how many runs the descriptor limit allows, or 0 if the journal has failed. A run needs four
// descriptors in the runner, plus three while it is being spawned.
static uint16_t count_slots(const struct runner *runner)
{
    struct rlimit limit;
    if (runner->journal.log.failed || getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return 0;
    rlim_t available =
        limit.rlim_cur > 2 * OTHER_FILE_COUNT ? limit.rlim_cur - OTHER_FILE_COUNT : OTHER_FILE_COUNT;
    return (uint16_t)MIN_OF(available / 7, (rlim_t)LIMIT_RUNNING_COUNT_MAX);
}

// Sends HELLO, the first frame to a new network process. It is sent again when the slot count changes.
static void send_hello(struct runner *runner)
{
    bool has_own_user = agent_dir_has_own_network_user(&runner->dir);
    struct frame frame = {.kind = FRAME_HELLO,
                          .hello.confined = has_own_user ? MEMBER_CONFINED_FULL : MEMBER_CONFINED_PARTLY,
                          .hello.is_root = geteuid() == 0,
                          .hello.is_resumed =
                              runner->is_ready && runner->child.retry_ms < CHILD_CRASH_LOOP_MS,
                          .hello.slots = count_slots(runner)};
    snprintf(frame.build, sizeof frame.build, "%s", runner->options->build);
    memcpy(frame.hello.boot, runner->boot, sizeof frame.hello.boot);
    child_send(&runner->child, &frame);
}

void runner_journal_failed(struct runner *runner, int error)
{
    process_log(EFFECT_ERROR, "cannot write the journal: %s; no runs will start", strerror(-error));
    if (runner->journal.log.failed && !runner->has_journal_failed)
        send_hello(runner);
    runner->has_journal_failed = runner->journal.log.failed;
}

void runner_update_addresses(struct runner *runner)
{
    CLEANUP(buffer_deinit) struct buffer data = {0};
    const char **words = runner->child_args + runner->options->argument_count;
    const size_t count = resolver_write(runner->resolver, words);
    runner->child.arguments = runner->child_args;
    runner->child.argument_count = runner->options->argument_count + count;
    for (size_t i = 0; i < count; i++)
        buffer_add(&data, words[i], strlen(words[i]) + 1);
    child_send(&runner->child, &(struct frame){.kind = FRAME_ADDRESSES, .data = buffer_view(&data)});
}

void runner_greet(struct runner *runner)
{
    runner->parked.count = 0; // the new process knows nothing of its predecessor's requests
    send_hello(runner);
    for (size_t i = 0; i < runner->processes.count; i++)
        send_run(runner, runner->processes.items[i]);
    runner_heartbeat(runner);
}

void runner_report_started(struct runner *runner, struct processes_run *run)
{
    if (!run->is_reported)
        child_send_pipes(&runner->child, &run->frame, run->output, run->errors);
    run->is_reported = true;
}

static bool is_unreported(const struct processes_run *run)
{
    return !run->is_reported && !run->is_held && run->state != PROCESSES_ENDED;
}

void runner_report_new(struct runner *runner, uint64_t now_ms)
{
    uint64_t age_ms = RUNNER_REPORT_MS;
    if (now_ms < runner->report_at_ms)
        return;
    runner->report_at_ms = UINT64_MAX;
    for (size_t i = 0; i < runner->processes.count; i++)
        age_ms += is_unreported(runner->processes.items[i]);
    for (size_t i = 0; i < runner->processes.count; i++) {
        struct processes_run *run = runner->processes.items[i];
        if (is_unreported(run) && now_ms >= run->reported_ms + age_ms)
            runner_report_started(runner, run);
        else if (is_unreported(run))
            runner->report_at_ms = MIN_OF(runner->report_at_ms, run->reported_ms + age_ms);
    }
}

void runner_resend_results(struct runner *runner, uint64_t now_ms)
{
    for (size_t i = 0; i < runner->processes.count; i++) {
        struct processes_run *run = runner->processes.items[i];
        if (run->state == PROCESSES_ENDED && now_ms >= run->reported_ms + PROCESSES_RESEND_MS)
            runner_report_result(runner, run);
    }
}
