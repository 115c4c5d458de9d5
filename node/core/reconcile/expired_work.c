// expired_work.c - reports one-off work that expired unfinished while this node was offline.
//
// `status` lists an unfinished transient job until it expires, and then all its records are deleted
// (proto/record/transient_job.h). If no peer that held the job was online meanwhile, no user has seen that,
// and no record can say it any more. So a peer that returns reads its own history of such a job before
// deleting it, and reports in `status` and the event log.
#include "crdt/job_table.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/content/data_problems.h"
#include "node/core/job/event_log.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/reconcile/reconciler.h"
#include "node/core/replication/ledger.h"
#include "node/core/state/self.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/time_units.h"
#include "proto/record/transient_job.h"

static void report(struct api *api, const char *job)
{
    const struct reason finding = reason_make(
        REASON_FINDING_WORK_EXPIRED, fleet_node_name(api->fleet, &api->self->id), name_short_job(job));
    event_log_announce(api->self, EFFECT_WARNING, NULL, NULL, finding.packed);
    data_problems_set(&api->ledger->contents, DATA_PROBLEM_EXPIRED, job,
                      api->self->now_ms + DATA_PROBLEM_LOSS_MS);
}

// Returns true if the run or task had no outcome at the expiry. This node may have given it up since.
static bool was_unfinished(const struct history_item *row)
{
    const int64_t expires_ms = transient_expires_ms(row->job);
    const struct history_run *run = history_deciding_run(row);
    const enum ledger_status status = run_task_of_history(NULL, row, expires_ms).status;
    return status == LEDGER_OPEN || status == LEDGER_LOST ||
           (run && run->ended_ms ? run->ended_ms : row->at_ms) >= expires_ms;
}

// Other nodes' attempts do not count, because their claims can reach this node without their results.
static void on_partial_history(void *context, struct answer *answer)
{
    struct api *api = context;
    bool is_unfinished = false;
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *row = &answer->history.items[i];
        const struct history_run *run = history_deciding_run(row);
        is_unfinished |= run && node_id_equal(&run->executor, &api->self->id) && was_unfinished(row);
    }
    if (is_unfinished)
        report(api, answer->job);
}

static void on_whole_history(void *api, struct answer *answer)
{
    bool is_unfinished = !answer->history.count; // it never started
    for (size_t i = 0; i < answer->history.count; i++)
        is_unfinished |= was_unfinished(&answer->history.items[i]);
    if (is_unfinished)
        report(api, answer->job);
}

// Returns true if this node is a replica of every job, or may be the only one that has the request.
static bool has_whole_history(const struct api *api, const struct run_request *request)
{
    size_t peer_count = 0;
    for (const struct directory_node *node = NULL; (node = directory_next_peer(&api->self->directory, node));)
        peer_count += !node->is_revoked;
    return peer_count <= OWNER_REPLICA_COUNT || request->stamp <= api->unconfirmed_stamp;
}

void reconciler_check_expired(struct api *api)
{
    const struct self *self = api->self;
    const int64_t returned_ms = self->wall_ms - (int64_t)(self->now_ms - api->fleet->returned_ms),
                  after_ms = MAX_OF(api->survey.expired_ms, self->table.pruned_ms),
                  until_ms = returned_ms - returned_ms % HOUR_MS; // jobs expire on the hour
    if (until_ms <= after_ms || !self->is_ready || !clock_is_trusted(self) ||
        fleet_is_worker(api->fleet, &self->id))
        return;
    api->survey.expired_ms = until_ms;
    JOBS_FOR_EACH (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        const int64_t expires_ms = transient_expires_ms(job->name);
        const struct table_run_request *request = job->row && after_ms < expires_ms && expires_ms <= until_ms
                                                      ? jobs_find_uncancelled(api->jobs, job)
                                                      : NULL;
        if (request)
            query_start(api->ingest,
                        (struct effect_query){.kind = EFFECT_QUERY_CAUSE,
                                              .job = job->name,
                                              .cause = request->record->id.hash,
                                              .limit = 1},
                        QUERY_LOCAL,
                        has_whole_history(api, &request->body) ? on_whole_history : on_partial_history, api);
    }
}
