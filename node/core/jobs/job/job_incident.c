#include "node/core/jobs/job/job_incident.h"

#include "crdt/hlc_stamp.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"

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
    *ret = reason_make(outcomes_of(job)->incident_why);
    return at_ms;
}
