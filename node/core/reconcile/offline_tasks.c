// offline_tasks.c - records the tasks that workers have missed, because an event or run request expired while
// they were offline.
//
// Unlike a peer, a worker cannot learn that from the other nodes' tasks when it returns (missed_tasks.c).
// `runs` derives such tasks anyway, so a record is written only where it changes the job's health.
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/core/job/job_outcomes.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/state/self.h"
#include "proto/base/hash_index.h"

#include <stdlib.h>

static const struct job *job_of(const struct api *api, const struct inquiry *inquiry)
{
    const struct job *job =
        jobs_find_incarnation(api->jobs, inquiry->subject.job, inquiry->subject.incarnation);
    return job && job->row ? job : NULL;
}

// Returns true if a pause or a cancellation covers the run.
static bool is_excused(const struct api *api, const struct job *job, const struct inquiry_cause *cause)
{
    const struct table_record *pause =
        table_job_find_ended_pause(job->row, cause->at_ms, api->self->wall_ms, &(int64_t){0});
    return inquiry_expiry_status(api, job, cause) != LEDGER_MISSED ||
           (pause && stamp_wall_ms(pause->stamp) <= cause->at_ms);
}

static bool may_have_missed(const struct api *api, const struct job *job, const struct inquiry_cause *cause,
                            const struct node_id *node)
{
    const struct job_node_outcomes *own = outcomes_find_node(job, node);
    if (own && (own->good_ms >= cause->at_ms || own->outage.due_ms > own->good_ms))
        return false;
    return fleet_is_worker(api->fleet, node) && !fleet_may_sleep(api->fleet, node) &&
           inquiry_was_offline(api, node, cause->expires_ms) && jobs_runs_on(api->jobs, job, node);
}

// Returns the workers that may need a record, as far as memory tells. The caller frees the array.
static struct node_id *find_workers(const struct api *api, const struct inquiry *inquiry, size_t *ret_count)
{
    const struct inquiry_cause *cause = inquiry->detail;
    const struct job *job = job_of(api, inquiry);
    size_t count = 0;
    struct node_id *nodes = job && !is_excused(api, job, cause)
                                ? inquiry_find_expected(api, &inquiry->subject, cause, &count)
                                : NULL;
    *ret_count = 0;
    for (size_t i = 0; i < count; i++)
        if (may_have_missed(api, job, cause, &nodes[i]))
            nodes[(*ret_count)++] = nodes[i];
    return nodes;
}

static enum inquiry_next_step ask(struct api *api, struct inquiry *inquiry, struct inquiry_query *query)
{
    const struct inquiry_cause *cause = inquiry->detail;
    const struct inquiry_queue *tasks = &api->self->inquiries.queues[INQUIRY_CAUSE];
    size_t count = 0;
    (void)query;
    // The tasks of one run are settled before the next run is read. Their records mostly make that needless.
    if (tasks->first || tasks->asking_count)
        return INQUIRY_WAIT;
    free(find_workers(api, inquiry, &count));
    if (!count)
        return INQUIRY_SETTLED;
    return cause->origin == INQUIRY_UNSEEN &&
                   inquiry_awaits_replica(api->jobs, job_of(api, inquiry), cause->at_ms)
               ? INQUIRY_WAIT
               : INQUIRY_ASK;
}

static enum inquiry_next_step judge(struct api *api, struct inquiry *inquiry, struct answer *answer)
{
    CLEANUP(hash_index_deinit) struct hash_index recorded = {0};
    struct ledger_occurrence task = inquiry->subject;
    size_t count = 0;
    for (size_t i = 0; i < answer->history.count; i++)
        hash_index_put(&recorded, bytes_load(answer->history.items[i].key.target.b, 8), 1);
    AUTO_FREE struct node_id *workers = find_workers(api, inquiry, &count);
    for (size_t i = 0; i < count; i++) {
        task.target = workers[i];
        if (!hash_index_get(&recorded, bytes_load(task.target.b, 8)))
            inquiry_open_cause(api->self, &task, inquiry->detail, REASON_CONST(EXPIRED_WHILE_OFFLINE), 0);
    }
    return INQUIRY_SETTLED;
}

const struct inquiry_rule OFFLINE_TASKS_RULE = {
    ask, judge, .patience_count = 1, .parallel_count = 1, .wait_min_ms = 1000, .wait_max_ms = 60 * 1000};
