#include "node/core/schedule/ending.h"

#include "node/core/job/jobs.h"
#include "node/core/job/start_time.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/self.h"
#include "proto/definition.h"
#include "proto/frame.h"

#include <stdio.h>
#include <string.h>

void ending_prepare(struct schedule *schedule, struct run *run)
{
    const struct job *job = jobs_find(schedule->jobs, run->job);
    if (!job || job->life != run->life)
        return;
    int64_t limit_ms = start_time_limit_ms(schedule->jobs, job, &run->key);
    run->limit_ms = limit_ms == INT64_MAX ? 0 : limit_ms;
}

bool ending_is_of_limit(const char *reason)
{
    return strstr(reason, "its total limit") != NULL;
}

void ending_tick(struct schedule *schedule, struct run *run)
{
    if (run->state != RUN_RUNNING || !run->limit_ms || run->is_overdue ||
        schedule->self->wall_ms < run->limit_ms)
        return;
    runs_signal(schedule->runs, run, FRAME_TERM);
    run->is_overdue = true;
}

static void judge_as(struct run *run, enum ledger_status status, const char *reason)
{
    run->ended.status = status;
    snprintf(run->ended.reason, sizeof run->ended.reason, "%s", reason);
}

void ending_judge(struct run *run)
{
    const struct frame *ended = &run->ended;
    if (ended->kind != FRAME_ENDED || !run->started_ms || ended->status < LEDGER_CANCELLED ||
        run->is_cancelled)
        return;
    if (run->limit_ms && ended->ended_ms >= run->limit_ms)
        judge_as(run, LEDGER_TIMEOUT, "it still ran when its total limit had passed");
}
