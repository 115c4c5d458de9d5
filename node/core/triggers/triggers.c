#include "node/core/triggers/triggers.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/calendar/due_times.h"
#include "node/core/alerts/alert_trigger.h"
#include "node/core/effect.h"
#include "node/core/job/event_log.h"
#include "node/core/job/jobs.h"
#include "node/core/run/coalesce_results.h"
#include "node/core/scheduler/blackout_skip.h"
#include "node/core/scheduler/failover_recovery.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/scheduler/suspension_skips.h"
#include "node/core/state/outbox.h"
#include "node/core/state/runner_feed.h"
#include "node/core/state/self.h"
#include "node/core/triggers/dependency_trigger.h"
#include "node/core/triggers/event_trigger.h"
#include "node/core/triggers/manual_runs.h"
#include "node/core/triggers/sources/boot_trigger.h"
#include "node/core/triggers/sources/event_throttle.h"
#include "node/core/triggers/sources/job_completions.h"
#include "node/core/triggers/sources/member_events.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/authority_records.h"
#include "proto/record/definition.h"

#include <string.h>

// --- boot ---

static bool is_pinned_here(const struct schedule *schedule, const struct job *job)
{
    return job->row && (job->spec.is_per_node || jobs_definition(schedule->jobs, job)->node[0]) &&
           jobs_runs_on(schedule->jobs, job, &schedule->self->id);
}

void triggers_reset_job(struct job *job)
{
    job->events = (struct job_events){0};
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
    for (size_t i = 0; i < schedule->jobs->count; i++)
        triggers_watch_files(schedule, schedule->jobs->items[i]);
}

// Fires the job's boot triggers whose delay after the machine's boot has passed. If the job still cannot run
// CAUSE_BOOT_MS later, it stops waiting, so that this node can record that all boot jobs were handled.
static void scan_boot(struct schedule *schedule, struct job *job)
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
    for (size_t i = 0; i < schedule->jobs->count; i++)
        if (schedule->jobs->items[i]->events.awaits_boot)
            return;
    check->is_boot_new = false;
    memcpy(check->boot_done, check->boot, sizeof check->boot);
    outbox_write_meta(&schedule->self->outbox, "boot", bytes_of(check->boot, sizeof check->boot));
}

// --- members: a node joined, left or died ---

enum { CAP_LOG_INTERVAL_MS = 60000 };

static bool matches_change(const struct schedule *schedule, const struct job *job, uint16_t index,
                           const struct member_events_change *change)
{
    const struct definition_trigger *trigger = &jobs_definition(schedule->jobs, job)->triggers[index];
    const struct directory_node *node = directory_find(&schedule->self->directory, &change->member.node);
    return node && (trigger->changes & change->member.change) &&
           change->at_ms > stamp_wall_ms(job->spec.since) &&
           schedule->self->now_ms - change->at_now_ms <= MEMBER_EVENTS_NEW_MS &&
           labels_cover(&node->labels, &trigger->where) &&
           (!trigger->node[0] || strcmp(trigger->node, node->name) == 0);
}

static void log_capped(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct trigger_state *state = &job->triggers[trigger];
    if (state->drops.reported_ms && schedule->self->now_ms - state->drops.reported_ms < CAP_LOG_INTERVAL_MS)
        return;
    state->drops.reported_ms = schedule->self->now_ms;
    event_log_add(schedule->self, job, NULL, REASON_LOG_MEMBER_RATE_LIMIT, EVENT_THROTTLE_PER_HOUR);
}

// Starts one run for each recent member change (sources/member_events.h) that matches the trigger, up to
// EVENT_THROTTLE_PER_HOUR per hour.
static void scan_members(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    const struct member_events *events = &schedule->sources->member_events;
    if (!events->change_count || job->ownership.role != OWNER_STATE_OWNER)
        return;
    size_t recent_count = cause_count_recent(schedule->sources, job, trigger);
    for (size_t i = 0; i < events->change_count; i++) {
        const struct member_events_change *change = &events->changes[i];
        if (!matches_change(schedule, job, trigger, change) ||
            cause_is_known(schedule->sources, job, trigger, &change->cause) ||
            blackout_skip_check(schedule, job, trigger, change->at_ms))
            continue;
        if (recent_count >= EVENT_THROTTLE_PER_HOUR) {
            log_capped(schedule, job, trigger);
            return;
        }
        recent_count += schedule_fire(schedule, job, trigger, &change->cause);
    }
}

// --- files ---

void triggers_watch_files(struct schedule *schedule, struct job *job)
{
    if (schedule->self->is_ready && job->row && job->spec.has_event_trigger &&
        due_count_kind(jobs_definition(schedule->jobs, job), DEFINITION_FILE) &&
        jobs_runs_on(schedule->jobs, job, &schedule->self->id))
        runner_feed_record(schedule->self, &job->spec.definition_id);
}

void triggers_on_file(struct schedule *schedule, const struct frame *frame)
{
    for (size_t i = 0; schedule->self->is_ready && i < schedule->jobs->count; i++) {
        struct job *job = schedule->jobs->items[i];
        uint16_t trigger = frame->start.trigger;
        bool is_match = job->row && job->spec.has_event_trigger &&
                        hash_equal(&job->spec.definition_id, &frame->start.definition) &&
                        cause_trigger_kind(schedule->sources, job, trigger) == DEFINITION_FILE;
        if (is_match && schedule_fire(schedule, job, trigger, &frame->start.cause_record))
            event_log_add(schedule->self, job, NULL, REASON_LOG_FILE_CHANGED, frame->file_change);
    }
}

void triggers_on_watch(struct schedule *schedule, const struct frame *frame)
{
    for (size_t i = 0; i < schedule->jobs->count; i++) {
        struct job *job = schedule->jobs->items[i];
        uint16_t trigger = frame->start.trigger;
        bool is_match = job->row && hash_equal(&job->spec.definition_id, &frame->start.definition) &&
                        trigger < job->trigger_count;
        if (!is_match || !jobs_set_warning(&job->triggers[trigger], frame->reason))
            continue;
        const char *entry = frame->reason[0] ? frame->reason : REASON_CONST(LOG_WATCH_RECOVERED);
        event_log_write(schedule->self, job, NULL, entry);
        outbox_notice(&schedule->self->outbox, frame->reason[0] ? EFFECT_WARNING : EFFECT_INFO, "job %s: %s",
                      job->name, reason_text(entry).text);
    }
}

// --- all trigger kinds ---

static void scan_trigger(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    switch (cause_trigger_kind(schedule->sources, job, trigger)) {
    case DEFINITION_EVENT:
        event_trigger_scan(schedule, job, trigger);
        return;
    case DEFINITION_MEMBER:
        scan_members(schedule, job, trigger);
        return;
    case DEFINITION_ALERT:
        alert_trigger_scan(schedule, job, trigger);
        return;
    case DEFINITION_AFTER:
        dependency_trigger_forget_drops(schedule, &job->triggers[trigger]);
        return;
    default:
        return;
    }
}

void triggers_scan(struct schedule *schedule, struct job *job)
{
    if (!schedule->self->is_ready || !job->row || !job->spec.has_event_trigger)
        return;
    if (job->events.awaits_boot)
        scan_boot(schedule, job);
    dependency_trigger_scan(schedule, job);
    for (uint16_t i = 0; i < job->trigger_count; i++)
        scan_trigger(schedule, job, i);
}

void triggers_tick(struct schedule *schedule)
{
    struct trigger_check *check = &schedule->sources->check;
    if (!check->check_ms || schedule->self->now_ms < check->check_ms)
        return;
    check->check_ms = 0;
    for (size_t i = 0; i < schedule->jobs->count; i++)
        triggers_scan(schedule, schedule->jobs->items[i]);
}

void triggers_recover(struct schedule *schedule, struct job *job)
{
    if (job->breaker && job->row) // only the owner evaluates the circuit breaker
        suspension_update(schedule, job);
    for (size_t i = 0; job->row && i < job->attempts.count; i++)
        recovery_of_due(schedule, job, &job->attempts.items[i]);
    coalesce_write_skips(schedule->runs, job->name);
    manual_runs_resume(schedule, job->name);
    triggers_scan(schedule, job);
    completions_offer_again(schedule->sources, job);
}
