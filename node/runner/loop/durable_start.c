// durable_start.c - syncs the journal in the background, and holds back each command until its start is
// durable.
//
// A start that is not on disk when the power fails is forgotten. The job would then run again whatever its
// `on_lost` policy, no history would show the repeat, and a job that cuts its own power would do so at every
// boot. All starts that arrive during one sync share the next (group commit), so the delay is at most two
// syncs and does not limit the rate of starts. Other entries are synced within RUNNER_SYNC_MS.
#include <errno.h>
#include <string.h>

#include "node/os/clock.h"
#include "node/runner/loop/runner_state.h"
#include "proto/reason/reason.h"

enum {
    HOLD_MAX_MS = 60000, // a start is given up if the disk has not confirmed it after this long
};

static void submit(struct runner *runner, struct processes_run *run, uint64_t now_ms)
{
    run->is_held = false;
    run->reported_ms = now_ms;
    runner->report_at_ms = MIN_OF(runner->report_at_ms, now_ms + RUNNER_REPORT_MS);
    children_submit(run->child);
}

void durable_start_add(struct runner *runner, const struct check *check, struct processes_run *run)
{
    struct durable_starts *starts = &runner->durable;
    if (check_may_skip_sync(check)) {
        submit(runner, run, run->reported_ms);
        return;
    }
    run->is_held = true;
    *APPEND(starts->held, starts->held_count, starts->held_capacity) =
        (struct durable_held){.run = run, .sync_number = starts->begun_count + 1};
    runner->sync_at_ms = 0;
}

void durable_start_sync_soon(struct runner *runner)
{
    if (runner->sync_at_ms == UINT64_MAX && runner->journal.log.unsynced)
        runner->sync_at_ms = clock_now_ms() + RUNNER_SYNC_MS;
}

static void begin_sync(struct runner *runner)
{
    struct durable_starts *starts = &runner->durable;
    struct append_log *log = &runner->journal.log;
    runner->sync_at_ms = UINT64_MAX;
    starts->begun_count++;
    if (journal_compact_if_large(&runner->journal, clock_wall_ms())) {
        starts->done_count = starts->begun_count;
    } else if (log->failed) {
        runner_journal_failed(runner, -EIO);
    } else {
        append_log_sync_begin(log);
        background_sync_begin(starts->sync, log->fd);
        if (journal_is_large(&runner->journal)) // the disk may have no space until it is compacted
            runner->sync_at_ms = clock_now_ms() + RUNNER_SYNC_MS;
    }
}

static void collect_sync(struct runner *runner)
{
    struct durable_starts *starts = &runner->durable;
    int error;
    if (!runner->journal.log.is_syncing || !background_sync_collect(starts->sync, &error))
        return;
    append_log_sync_end(&runner->journal.log, error);
    if (error)
        runner_journal_failed(runner, error);
    else
        starts->done_count = starts->begun_count;
}

// Ends a held run without executing its command. The run is lost for `reason`, unless it was being stopped.
static void give_up(struct runner *runner, struct processes_run *run, const char *reason, uint64_t now_ms)
{
    if (run->state == PROCESSES_RUNNING)
        reason_copy(run->frame.reason, sizeof run->frame.reason, reason);
    run->frame.started_ms = 0;
    processes_signal(&runner->processes, run, FRAME_KILL, PROCESSES_SHUTDOWN, now_ms);
    children_submit(run->child);
}

// Starts the command or gives it up. Returns false if the run has to wait longer.
static bool release(struct runner *runner, const struct durable_held *held, uint64_t now_ms)
{
    struct processes_run *run = held->run;
    uint64_t waited_ms = now_ms - run->reported_ms;
    if (run->state != PROCESSES_RUNNING || runner->journal.log.failed) {
        give_up(runner, run, reason_make(REASON_JOURNAL_ERROR, strerror(EIO)).packed, now_ms);
    } else if (held->sync_number <= runner->durable.done_count) {
        run->frame.started_ms = clock_wall_ms();
        run->deadline_ms += waited_ms; // the time limit counts from here
        runner->processes.next_check_ms = MIN_OF(runner->processes.next_check_ms, run->deadline_ms);
        submit(runner, run, now_ms);
    } else if (waited_ms >= HOLD_MAX_MS) {
        give_up(runner, run, reason_make(REASON_JOURNAL_SLOW, waited_ms).packed, now_ms);
    } else {
        return false;
    }
    return true;
}

void durable_start_tick(struct runner *runner)
{
    struct durable_starts *starts = &runner->durable;
    size_t kept = 0;
    collect_sync(runner);
    if (clock_now_ms() >= durable_start_deadline_ms(runner))
        begin_sync(runner);
    uint64_t now_ms = clock_now_ms();
    for (size_t i = 0; i < starts->held_count; i++)
        if (!release(runner, &starts->held[i], now_ms))
            starts->held[kept++] = starts->held[i];
    starts->held_count = kept;
}

uint64_t durable_start_deadline_ms(const struct runner *runner)
{
    return runner->journal.log.is_syncing ? UINT64_MAX : runner->sync_at_ms;
}
