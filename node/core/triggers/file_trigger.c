// file_trigger.c - starts jobs on the file changes that the runner reports.
#include "node/core/triggers/triggers.h"

#include "node/calendar/due_times.h"
#include "node/core/effect.h"
#include "node/core/job/event_log.h"
#include "node/core/job/jobs.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/outbox.h"
#include "node/core/state/runner_feed.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/run_cause.h"
#include "proto/base/ids.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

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
