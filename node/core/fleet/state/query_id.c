#include "node/core/fleet/state/query_id.h"

#include "node/core/fleet/state/self.h"

// A query id's top byte identifies the module that made the query; the rest is a counter, whose top three
// bytes may give way to the index of a job.
enum { OWNER_SHIFT = 56, JOB_SHIFT = 32, JOB_MASK = 0xffffff };

uint64_t query_id_new(struct self *self, enum query_owner owner)
{
    return (uint64_t)owner << OWNER_SHIFT | ++self->last_query;
}

enum query_owner query_id_owner(uint64_t id)
{
    return (enum query_owner)(id >> OWNER_SHIFT);
}

uint64_t query_id_for_job(struct self *self, enum query_owner owner, uint32_t job_index)
{
    return (uint64_t)owner << OWNER_SHIFT | (uint64_t)job_index << JOB_SHIFT | (uint32_t)++self->last_query;
}

uint32_t query_id_job_index(uint64_t id)
{
    return (uint32_t)(id >> JOB_SHIFT) & JOB_MASK;
}
