// boot_trigger.c - starts jobs once per machine boot.
#include "node/core/triggers/triggers.h"

#include "node/calendar/due_times.h"
#include "node/core/job/jobs.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/outbox.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/boot_cause.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/record/definition.h"

#include <string.h>

static bool is_pinned_here(const struct schedule *schedule, const struct job *job)
{
    return job->row && (job->spec.is_per_node || jobs_definition(schedule->jobs, job)->node[0]) &&
           jobs_runs_on(schedule->jobs, job, &schedule->self->id);
}

void triggers_ready(struct schedule *schedule)
{
    struct trigger_check *check = &schedule->sources->check;
    check->is_boot_new = memcmp(check->boot, check->boot_done, sizeof check->boot) != 0;
    for (size_t i = 0; check->is_boot_new && i < schedule->jobs->count; i++) {
        struct job *job = schedule->jobs->items[i];
        job->events.awaits_boot = job->spec.has_event_trigger && is_pinned_here(schedule, job) &&
                                  due_count_kind(jobs_definition(schedule->jobs, job), DEFINITION_BOOT);
    }
    JOBS_FOR_EACH (i, schedule->jobs)
        triggers_watch_files(schedule, schedule->jobs->items[i]);
}

// Fires the job's boot triggers whose delay after the machine's boot has passed. If the job still cannot run
// CAUSE_BOOT_MS later, it stops waiting, so that this node can record that all boot jobs were handled.
void triggers_scan_boot(struct schedule *schedule, struct job *job)
{
    const struct hash cause = boot_cause(schedule->sources->check.boot, &schedule->self->id);
    bool is_waiting = false;
    for (uint16_t i = 0; i < job->trigger_count; i++) {
        const struct definition_trigger *trigger = &jobs_definition(schedule->jobs, job)->triggers[i];
        if (trigger->kind != DEFINITION_BOOT)
            continue;
        uint64_t delay_ms = trigger->delay_ms, ready_ms = schedule->self->now_ms - schedule->self->booted_ms;
        if (schedule->self->boottime_ns / 1000000 < delay_ms)
            is_waiting = true;
        else if (schedule_can_claim(schedule, job))
            (void)schedule_fire(schedule, job, i, &cause);
        else
            is_waiting |= ready_ms < delay_ms + CAUSE_BOOT_MS;
    }
    job->events.awaits_boot = is_waiting;
}

// Marks the current machine boot as handled once no job with a boot trigger is still waiting to run. If the
// agent is killed before that, it fires the boot triggers again, and the ledger prevents duplicate runs.
void triggers_finish_boot(struct schedule *schedule)
{
    struct trigger_check *check = &schedule->sources->check;
    if (!check->is_boot_new)
        return;
    JOBS_FOR_EACH (i, schedule->jobs)
        if (schedule->jobs->items[i]->events.awaits_boot)
            return;
    check->is_boot_new = false;
    memcpy(check->boot_done, check->boot, sizeof check->boot);
    outbox_write_meta(&schedule->self->outbox, "boot", bytes_of(check->boot, sizeof check->boot));
}
