// record_reader.c - lets a returning peer close the tasks that run records say it has missed.
//
// A job that follows a task node by node starts only on that node's own signed row. So the peer reads the
// records of its absence from the replicas (job/run_record.h), and signs a skip for each expired one that
// names it.
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/scheduling/triggers/inbox_upkeep.h"
#include "node/ledger/row_accessors.h"
#include "proto/record/transient_job.h"

enum {
    RETRY_MS = 60 * 1000,
    // Reading begins once one in this many peers is back in contact, so one return does not stir a large
    // fleet.
    PEER_SHARE = 8,
};

static bool is_own(const struct ingest *ingest, const struct job *job)
{
    return job && job->row && job->spec.is_per_node && !transient_is_job(job->name) &&
           jobs_runs_on(ingest->jobs, job, &ingest->self->id);
}

void record_reader_survey(struct ingest *ingest)
{
    const struct contact_history *contacts = &ingest->fleet->contacts;
    uint64_t *surveyed_ms = &ingest->self->inquiries.survey.returned_ms;
    int64_t left_ms = ingest->self->wall_ms;
    size_t count = 0;
    for (size_t i = 0; i < contacts->count; i++) {
        const struct contact_peer *peer = &contacts->peers[i];
        if (peer->since_ms <= (int64_t)*surveyed_ms || fleet_is_worker(ingest->fleet, &peer->id))
            continue;
        left_ms = MIN_OF(left_ms, contact_history_absence_start_ms(ingest->fleet, peer) - RETRY_MS);
        count++;
    }
    if (count * PEER_SHARE < gossip_members(ingest->fleet->gossip)->count ||
        fleet_is_worker(ingest->fleet, &ingest->self->id))
        return;
    *surveyed_ms = ingest->self->now_ms;
    JOBS_FOR_EACH (i, ingest->jobs) {
        const struct job *job = ingest->jobs->items[i];
        // A calendar may have very many records, and its own catch-up closes them.
        if (!is_own(ingest, job) || (job->spec.needs_clock && !job->spec.has_event_trigger &&
                                     !completions_is_awaited(ingest->sources, job->name, LEDGER_MISSED)))
            continue;
        const struct ledger_occurrence subject = inquiry_about(job->name);
        int64_t *since_ms =
            inquiry_open(ingest->self, INQUIRY_OWN_TASKS, &subject, INQUIRY_SYNC_MS, sizeof *since_ms)
                ->detail;
        *since_ms = *since_ms ? MIN_OF(*since_ms, left_ms) : left_ms;
    }
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    const struct job *job = jobs_find(ingest->jobs, inquiry->subject.job);
    const int64_t *since_ms = inquiry->detail;
    if (!is_own(ingest, job) ||
        inquiry->step * (size_t)LEDGER_ABSENT_COUNT_MAX >= ingest->self->directory.nodes.count)
        return INQUIRY_SETTLED;
    *query = (struct inquiry_query){{.kind = EFFECT_QUERY_DUE,
                                     .job = job->name,
                                     .target = row_record_page(inquiry->step),
                                     .since_ms = MAX_OF(*since_ms, cause_earliest_ms(ingest->jobs, job)),
                                     .until_ms = ingest->self->wall_ms},
                                    .reach = QUERY_REPLICAS};
    return inbox_upkeep_has_open(&ingest->sources->deliveries, job) ? INQUIRY_WAIT : INQUIRY_ASK;
}

static void on_row(struct ingest *ingest, struct inquiry *inquiry, const struct event_row *row)
{
    const struct ledger_result *record = &row->is.result;
    if (!row_is_run_record(row) || record->status != LEDGER_MISSED ||
        record->deadline_ms > ingest->self->wall_ms ||
        !node_id_is_among(&ingest->self->id, record->absent, record->absent_count))
        return;
    const struct job *job =
        jobs_find_incarnation(ingest->jobs, inquiry->subject.job, record->occurrence.incarnation);
    struct attempts_key key = attempts_key_of(&record->occurrence, record->occurrence.due_ms);
    key.target = ingest->self->id;
    if (!is_own(ingest, job) || key.due_ms ||
        (run_kind_of_key(&key) != RUN_MANUAL &&
         run_version_trigger_kind(ingest->jobs, job, &key) != DEFINITION_EVENT))
        return;
    const bool is_first = record->root.time_ms && hash_equal(&record->root.cause, &key.cause); // not a retry
    const struct ledger_occurrence task = jobs_occurrence(job, &key);
    const struct inquiry_cause cause = {.root = record->root,
                                        .at_ms = is_first ? record->root.time_ms : record->ended_ms,
                                        .since_ms = record->ended_ms,
                                        .expires_ms = record->deadline_ms,
                                        .status = LEDGER_MISSED,
                                        .condition = INQUIRY_IF_NOT_HERE,
                                        .origin = INQUIRY_EXPIRED};
    inquiry_open_cause(ingest->self, &task, &cause, REASON_CONST(EXPIRED_WHILE_OFFLINE), 0);
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    (void)inquiry;
    return query_is_complete(ingest, answer) ? INQUIRY_ASK : INQUIRY_WAIT;
}

const struct inquiry_rule OWN_TASKS_RULE = {ask,
                                            judge,
                                            on_row,
                                            .parallel_count = 1,
                                            .interval_ms = 1000,
                                            .wait_min_ms = RETRY_MS,
                                            .wait_max_ms = EVIDENCE_WAIT_MS};
