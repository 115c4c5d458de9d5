// boot_trigger.c - starts jobs once per machine boot.
#include "node/core/scheduling/triggers/triggers.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/boot_cause.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/record/definition.h"

#include <string.h>

#define MODULE triggers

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
        OWN(job, events).awaits_boot = job->spec.has_event_trigger && is_pinned_here(schedule, job) &&
                                       due_count_kind(jobs_definition(schedule->jobs, job), DEFINITION_BOOT);
    }
    JOBS_FOR_EACH (i, schedule->jobs)
        triggers_watch_files(schedule, schedule->jobs->items[i]);
}

// Lists the job's boot triggers whose delay has passed. The job awaits the boot until each has a claim or an
// outcome.
void triggers_scan_boot(struct schedule *schedule, struct job *job)
{
    const struct self *self = schedule->self;
    const struct hash cause = boot_cause(schedule->sources->check.boot, &self->id);
    const int64_t ready_ms = self->wall_ms - (int64_t)(self->now_ms - self->booted_ms);
    OWN(job, events).awaits_boot = false;
    for (uint16_t i = 0; i < job->trigger_count; i++) {
        const struct definition_trigger *trigger = trigger_by_number(jobs_definition(schedule->jobs, job), i);
        const struct backlog_row row = {
            .kind = BACKLOG_BOOT,
            .key = cause_key(schedule->sources, job, i, &cause),
            .stamp = stamp_of_wall_ms(boot_due_ms(self->wall_ms, self->boottime_ns, 0)),
            .expires_ms = ready_ms + (int64_t)trigger->delay_ms + CAUSE_BOOT_MS - 1,
            .expired = REASON_CONST(BOOT_EXPIRED)};
        if (trigger->kind != DEFINITION_BOOT || attempts_is_handled(&job->attempts, &row.key) ||
            cause_ran_before_edit(job, &row.key))
            continue;
        const bool has_expired = self->wall_ms > row.expires_ms;
        OWN(job, events).awaits_boot |= !has_expired;
        // Listing it any earlier would fix its expiry by a clock that may not be set yet
        if (has_expired ||
            (self->boottime_ns / 1000000 >= trigger->delay_ms && schedule_can_claim(schedule, job)))
            backlog_add(&schedule->backlogs, job, row);
    }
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
