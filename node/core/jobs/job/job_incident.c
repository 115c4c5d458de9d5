#include "node/core/jobs/job/job_incident.h"

#include "crdt/hlc_stamp.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/local/runner_frame.h"

#include <stdio.h>
#include <string.h>

enum { REPORT_MS = 24 * 3600 * 1000 };

void incident_report(struct jobs *jobs, struct job *job, enum reason_code why)
{
    struct self *self = jobs->self;
    const struct reason reason = reason_make(why);
    CLEANUP(buffer_deinit) struct buffer value = {0};
    buffer_add_u64(&value, (uint64_t)self->wall_ms);
    buffer_add(&value, reason.packed, strlen(reason.packed) + 1);
    outcomes_add_incident(job, why, self->wall_ms);
    outbox_write_job_meta(&self->outbox, INCIDENT_META_PREFIX, job->name, buffer_view(&value));
    jobs_wake(jobs, job);
}

void incident_load(struct jobs *jobs, const char *key, struct bytes value)
{
    struct self *self = jobs->self;
    struct job *job = jobs_find(jobs, key + strlen(INCIDENT_META_PREFIX));
    struct reader reader = reader_of(value);
    const int64_t at_ms = (int64_t)reader_u64(&reader);
    const bool has_reason = !reader.failed && memchr(reader.rest.data, '\0', reader.rest.size);
    if (job && has_reason && at_ms > self->wall_ms - REPORT_MS)
        outcomes_add_incident(job, reason_code((const char *)reader.rest.data), at_ms);
    else
        outbox_write_meta(&self->outbox, key, (struct bytes){0});
}

int64_t incident_find_problem(const struct self *self, const struct job *job, struct reason *ret)
{
    const int64_t at_ms = outcomes_of(job)->incident_ms;
    if (at_ms <= self->wall_ms - REPORT_MS || at_ms <= stamp_wall_ms(job->row->active->stamp))
        return 0;
    // A later run makes up for it, since each node reports its own failures.
    if (outcomes_of(job)->incident_why == REASON_SUMMARY_NODE_REMOVED &&
        outcomes_last_good_task_ms(job) > at_ms)
        return 0;
    if (outcomes_of(job)->incident_why == REASON_SUMMARY_NODE_DRAINED &&
        outcomes_of(job)->all_good_ms > at_ms)
        return 0;
    *ret = reason_make(outcomes_of(job)->incident_why);
    return at_ms;
}

void incident_on_ended(struct jobs *jobs, struct job *job, const struct attempts_key *key,
                       const struct frame *frame)
{
    if (!job || !job->row || !reason_find(frame->reason, REASON_NOT_SYNCED))
        return;
    event_log_announce(jobs->self, EFFECT_WARNING, job, key, REASON_CONST(NOT_SYNCED));
    incident_report(jobs, job, REASON_NOT_SYNCED);
}

void incident_on_failed_finally(struct jobs *jobs, const struct frame *frame)
{
    char name[NAME_JOB_SIZE], run[2 * RUN_ID_SIZE + 1];
    snprintf(name, sizeof name, "%.*s", (int)frame->data.size, (const char *)frame->data.data);
    hex_encode(frame->run.b, 4, run);
    struct job *job = jobs_find(jobs, name);
    event_log_add(jobs->self, job, NULL, REASON_LOG_FINALLY_FAILED, run,
                  fleet_node_name(jobs->fleet, &jobs->self->id), frame->reason);
    if (job && job->row)
        incident_report(jobs, job, REASON_LOST_FINALLY_FAILED);
}
