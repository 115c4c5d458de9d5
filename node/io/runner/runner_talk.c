// runner_talk.c - what the runner says to the network process.
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/io/clock.h"
#include "node/io/notice.h"
#include "node/io/runner/runner_state.h"

enum { OTHER_FILE_COUNT = 128 }; // that are not of runs

void runner_beat(struct runner *runner)
{
    const struct frame frame = {.kind = FRAME_HEARTBEAT, .accepts_starts = runner->refuses[0] == '\0'};
    child_send(&runner->child, &frame);
}

static void tell_run(struct runner *runner, struct processes_run *run)
{
    if (run->output >= 0) {
        struct frame frame = run->frame;
        frame.kind = FRAME_RUNNING;
        run->is_told = true;
        memcpy(frame.taken, run->taken, sizeof frame.taken);
        child_send_pipes(&runner->child, &frame, run->output, run->errors);
    }
    if (run->state == PROCESSES_ENDED) {
        run->told_ms = clock_now_ms();
        child_send(&runner->child, &run->frame);
    }
}

// Each run has four descriptors here and two there, and two more until its command has them; the rest is for
// clients and links.
static uint16_t count_slots(const struct runner *runner)
{
    struct rlimit limit;
    if (runner->journal.log.failed || getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return 0;
    rlim_t room =
        limit.rlim_cur > 2 * OTHER_FILE_COUNT ? limit.rlim_cur - OTHER_FILE_COUNT : OTHER_FILE_COUNT;
    return (uint16_t)MIN_OF(room / 6, (rlim_t)LIMIT_RUNNING_COUNT_MAX);
}

// The first word; again when what it says has changed.
static void say_hello(struct runner *runner)
{
    bool apart = agent_dir_has_own_network_user(&runner->dir);
    struct frame hello = {.kind = FRAME_HELLO,
                          .confined = apart ? MEMBER_CONFINED_FULL : MEMBER_CONFINED_PARTLY,
                          .is_root = geteuid() == 0,
                          .slots = count_slots(runner)};
    snprintf(hello.build, sizeof hello.build, "%s", runner->options->build);
    memcpy(hello.boot, runner->boot, sizeof hello.boot);
    child_send(&runner->child, &hello);
}

void runner_give_up(struct runner *runner, int error)
{
    notice_say(EFFECT_ERROR, "the journal cannot be written: %s; nothing starts", strerror(-error));
    if (runner->journal.log.failed && !runner->has_given_up)
        say_hello(runner);
    runner->has_given_up = runner->journal.log.failed;
}

void runner_greet(struct runner *runner)
{
    say_hello(runner);
    for (size_t i = 0; i < runner->processes.count; i++)
        tell_run(runner, runner->processes.items[i]);
    runner_beat(runner);
}

void runner_report_started(struct runner *runner, struct processes_run *run)
{
    if (!run->is_told)
        child_send_pipes(&runner->child, &run->frame, run->output, run->errors);
    run->is_told = true;
}

static bool is_young(const struct processes_run *run)
{
    return !run->is_told && run->state != PROCESSES_ENDED;
}

void runner_tell_young(struct runner *runner, uint64_t now_ms)
{
    uint64_t age_ms = RUNNER_TELL_MS;
    if (now_ms < runner->tell_at_ms)
        return;
    runner->tell_at_ms = UINT64_MAX;
    for (size_t i = 0; i < runner->processes.count; i++)
        age_ms += is_young(runner->processes.items[i]);
    for (size_t i = 0; i < runner->processes.count; i++) {
        struct processes_run *run = runner->processes.items[i];
        if (is_young(run) && now_ms >= run->told_ms + age_ms)
            runner_report_started(runner, run);
        else if (is_young(run))
            runner->tell_at_ms = MIN_OF(runner->tell_at_ms, run->told_ms + age_ms);
    }
}

void runner_tell_again(struct runner *runner, uint64_t now_ms)
{
    for (size_t i = 0; i < runner->processes.count; i++) {
        struct processes_run *run = runner->processes.items[i];
        if (run->state == PROCESSES_ENDED && now_ms - run->told_ms >= PROCESSES_TELL_AGAIN_MS) {
            run->told_ms = now_ms;
            child_send(&runner->child, &run->frame);
        }
    }
}
