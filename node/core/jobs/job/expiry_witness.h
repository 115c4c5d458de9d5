// expiry_witness.h - remembers which transient jobs this node can judge from its own disk.
//
// After an outage beyond a job's expiry, no other node can be asked about it (reconcile/expired_work.c), and
// the ranking no longer says which nodes had its history. So the job's first replicas store a mark.
#ifndef NODE_CORE_JOBS_JOB_EXPIRY_WITNESS_H
#define NODE_CORE_JOBS_JOB_EXPIRY_WITNESS_H

struct job;
struct jobs;

#define WITNESS_META_PREFIX "witness/" // followed by the name of the job

enum witness_state {
    WITNESS_NO,
    WITNESS_UNRANKED, // the job has just arrived
    WITNESS_YES,
};

void witness_init(const struct jobs *jobs, struct job *job);
void witness_on_ranked(const struct jobs *jobs, struct job *job);
void witness_forget(const struct jobs *jobs, const struct job *job); // call before the job is freed
void witness_load(const struct jobs *jobs, const char *key);

#endif
