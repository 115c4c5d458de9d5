#include "node/core/scheduling/triggers/stream_trigger.h"

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/deliveries/inbox_arrivals.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"

#include <string.h>

#define MODULE stream_trigger

// How far stops may take a job beyond its share. A flooding stream would otherwise grow with every reboot.
enum { OVERDRAFT_SIZE = 32 * 1024 * 1024 };

void stream_trigger_send_time(struct self *self)
{
    const int64_t boot_ms = self->wall_ms - (int64_t)(self->boottime_ns / 1000000);
    outbox_frame(&self->outbox, &(struct frame){.kind = FRAME_BOOT_TIME, .start.due_ms = MAX_OF(boot_ms, 0)});
}

static void on_submitted(void *context, const char *job, uint64_t stamp, enum delivery_outcome outcome)
{
    struct self *self = context;
    struct frame frame = {
        .kind = FRAME_LINE_ACK, .line_ack.stamp = stamp, .ok = outcome == DELIVERY_ACCEPTED};
    (void)job;
    if (!frame.ok)
        reason_copy(frame.reason, sizeof frame.reason,
                    outcome == DELIVERY_SHARE_FULL ? REASON_CONST(STREAM_FULL)
                                                   : REASON_CONST(STREAM_NOT_STORED));
    outbox_frame(&self->outbox, &frame);
}

// Returns false if the line before this one was refused, and would be overtaken.
static bool is_in_order(const struct inbox *inbox, struct event_position at)
{
    return at.offset && range_set_overlaps(&inbox->seen, (struct range){at.series, at.offset - 1, at.offset});
}

void stream_trigger_on_line(struct schedule *schedule, const struct frame *frame)
{
    struct trigger_sources *sources = schedule->sources;
    if (frame->kind == FRAME_LINE_PART) {
        buffer_add(&sources->line_payload, frame->data.data, frame->data.size);
        return;
    }
    CLEANUP(arena_deinit) struct arena arena = {0};
    CLEANUP(buffer_deinit) struct buffer payload = sources->line_payload;
    struct event_record event;
    char name[NAME_JOB_SIZE];
    sources->line_payload = (struct buffer){0};
    const int outcome = event_record_decode(frame->data, &arena, &event);
    assert(outcome == 0 && event.payload.size_bytes == payload.size); // the runner is trusted
    name_join_job(event.namespace_name, event.name, name);
    struct job *job = schedule->self->is_ready ? jobs_find(schedule->jobs, name) : NULL;
    const struct inbox *inbox = job && job->row && job->incarnation == event.incarnation
                                    ? inbox_get(&sources->deliveries, inbox_id_of(job, INBOX_STREAM))
                                    : NULL;
    if (!inbox || !(frame->line.is_oldest || is_in_order(inbox, event.position))) {
        outbox_frame(&schedule->self->outbox,
                     &(struct frame){.kind = FRAME_LINE_ACK, .line_ack.stamp = event.stamp});
        return;
    }
    const bool is_forced =
        frame->line.is_stopping && inbox_used_bytes(inbox) < inbox_share_bytes(inbox) + OVERDRAFT_SIZE;
    deliveries_submit(&sources->deliveries, job,
                      &(struct delivery_submission){.event = event,
                                                    .data = payload.size ? buffer_view(&payload) : event.data,
                                                    .is_forced = is_forced,
                                                    .on_done = on_submitted,
                                                    .context = schedule->self,
                                                    .tag = event.stamp});
}

void stream_trigger_on_report(struct schedule *schedule, const struct frame *frame)
{
    struct job *job = jobs_find_by_definition(schedule->jobs, &frame->start.definition);
    struct stream_activity activity;
    if (!job || !definition_find_stream(jobs_definition(schedule->jobs, job)) ||
        frame->start.trigger >= job->trigger_count || !stream_activity_decode(frame->data, &activity))
        return;
    struct trigger_stream *stream = ON_DEMAND(OWN(&job->triggers[frame->start.trigger], stream));
    stream->activity = activity;
    stream_trigger_send_time(schedule->self);
    if (strcmp(stream->problem, frame->reason) == 0)
        return;
    memcpy(stream->problem, frame->reason, sizeof stream->problem);
    jobs_wake(schedule->jobs, job);
    event_log_announce(schedule->self, frame->reason[0] ? EFFECT_WARNING : EFFECT_INFO, job, NULL,
                       frame->reason[0] ? frame->reason : REASON_CONST(LOG_STREAM_RECOVERED));
}
