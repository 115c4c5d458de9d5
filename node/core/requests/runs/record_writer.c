// record_writer.c - fixes the nodes of a run on every node, and writes its run record (job/run_record.h).
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/lost_requests.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/replication/catch_up_turns.h"
#include "node/core/jobs/replication/jobs_retention.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"

#include <string.h>

enum { TURN_MS = 10000 }; // between the replicas, and for an online node that is slow

static void add_row(struct ingest *ingest, struct inquiry *inquiry, const struct event_row *row)
{
    (void)ingest;
    run_record_add_row(inquiry, row);
}

// Returns true if the node's own throttle or quiet period may explain its absence.
static bool may_pace(const struct ingest *ingest, const struct history_item *run, const struct node_id *node)
{
    if (!tally_is_paced(ingest, run))
        return false;
    const struct job *job = jobs_find(ingest->jobs, run->job);
    const struct job_node_outcomes *own = outcomes_find_node(job, node);
    const int64_t throttle_ms =
        (int64_t)trigger_by_number(jobs_definition(ingest->jobs, job), run->key.trigger)->throttle_ms;
    return !inquiry_was_offline(ingest, node, run->at_ms) ||
           (own && own->seen.at_ms > run->at_ms - throttle_ms);
}

// Returns the run's nodes that nothing names yet. The caller frees the array.
static struct node_id *find_absent(const struct ingest *ingest, const struct run_record_draft *draft,
                                   size_t *ret_count)
{
    size_t count, at;
    struct node_id *nodes = tally_find_expected(ingest, &draft->run, draft->present, &count);
    *ret_count = 0;
    for (size_t i = 0; i < count; i++)
        if (!sorted_find(SORTED(draft->present, draft->present_count, sorted_by_node), &nodes[i], &at) &&
            !may_pace(ingest, &draft->run, &nodes[i]) &&
            (!draft->is_catch_up || fleet_is_offline(ingest->fleet, &nodes[i])))
            nodes[(*ret_count)++] = nodes[i];
    return nodes;
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    const struct job *job = jobs_find_present(ingest->jobs, inquiry->subject.job);
    const struct run_record_draft *draft = inquiry->detail;
    struct owner_rank rank = {0};
    size_t count = 0, turn = 0;
    AUTO_FREE struct node_id *absent =
        job && (job->evidence.replica_ms || draft->is_unstarted) ? find_absent(ingest, draft, &count) : NULL;
    if (!count)
        return INQUIRY_SETTLED;
    owner_rank(ingest->jobs, job, NULL, 0, &rank);
    while (!draft->is_unstarted && turn < rank.count && !node_id_equal(&rank.nodes[turn], &ingest->self->id))
        turn++;
    turn += !fleet_is_offline(ingest->fleet, &absent[0]);
    query->reach = draft->is_catch_up ? QUERY_REPLICAS : QUERY_LOCAL;
    return ingest->self->now_ms < inquiry->woken_ms + turn * TURN_MS || catch_up_is_running(ingest->ledger)
               ? INQUIRY_WAIT
               : INQUIRY_ASK;
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    const struct run_record_draft *draft = inquiry->detail;
    size_t count;
    AUTO_FREE struct node_id *absent = find_absent(ingest, draft, &count);
    const int64_t kept_ms = draft->is_catch_up ? jobs_retention(ingest->jobs, draft->run.job).since_ms : 0;
    if (!count || history_time_ms(&draft->run) <=
                      MAX_OF(answer->history_end.deleted_ms, kept_ms)) // its tasks may be pruned
        return INQUIRY_SETTLED;
    const struct job *job = jobs_find(ingest->jobs, draft->run.job);
    struct ledger_result record = {
        .occurrence = inquiry->subject,
        .root = draft->run.root,
        .attempt = 1,
        .status = job->spec.is_paused && !jobs_pause_holds(job, history_time_ms(&draft->run)) ? LEDGER_SKIPPED
                                                                                              : LEDGER_MISSED,
        .reason = REASON_CONST(TASK_NOT_STARTED),
        .ended_ms = history_time_ms(&draft->run),
        .exit_code = -1,
        .count = 1,
        .generation = ingest->self->generation,
        .definition = job->spec.definition_id,
        .is_summary = true,
        .span_ms = (uint32_t)MIN_OF(draft->run.last_due_ms - draft->run.key.due_ms, LEDGER_SPAN_MS - 1),
        .deadline_ms = MIN_OF(tally_deadline_ms(ingest, &draft->run), LIMIT_WALL_MS_MAX),
        .is_paced = !draft->is_unstarted && tally_is_paced(ingest, &draft->run)};
    for (size_t first = 0; first < count; first += LEDGER_ABSENT_COUNT_MAX) {
        record.occurrence.target = row_record_page(first / LEDGER_ABSENT_COUNT_MAX);
        const struct occurrence_id id = occurrence_id_of(&record.occurrence);
        record.run = run_id_of(&id, &ingest->self->id, record.generation, 1);
        record.cause_record =
            first ? (struct bytes){0} : cause_find_record(ingest->sources, &draft->run.key); // for `retry`
        record.absent = absent + first;
        record.absent_count = MIN_OF(count - first, (size_t)LEDGER_ABSENT_COUNT_MAX);
        ledger_writer_write_result(ingest->ledger, &record);
    }
    return INQUIRY_SETTLED;
}

const struct inquiry_rule RUN_RECORD_RULE = {ask,
                                             judge,
                                             add_row,
                                             .patience_count = 1,
                                             .parallel_count = 1,
                                             .wait_min_ms = TURN_MS / 2,
                                             .wait_max_ms = TURN_MS};

// --- dropped events ---

static enum inquiry_next_step ask_expired(struct ingest *ingest, struct inquiry *inquiry,
                                          struct inquiry_query *query)
{
    const struct job *job = jobs_find_present(ingest->jobs, inquiry->subject.job);
    query->reach = QUERY_LOCAL;
    return job && job->evidence.replica_ms ? INQUIRY_ASK : INQUIRY_SETTLED;
}

static enum inquiry_next_step judge_expired(struct ingest *ingest, struct inquiry *inquiry,
                                            struct answer *answer)
{
    const struct job *job = jobs_find_present(ingest->jobs, inquiry->subject.job);
    answer->local = false; // a replica's disk stands for the fleet
    tally_group(ingest, answer, &answer->history, NULL);
    for (size_t i = 0; job && i < answer->history.count; i++) {
        const struct history_item *task = &answer->history.items[i];
        const struct event_row row = {
            .kind = EVENT_ROW_SKIP,
            .is.skip = {.occurrence = attempts_occurrence(task->job, task->incarnation, &task->key),
                        .root = task->root,
                        .count = 1,
                        .status = tally_absent_status(ingest, task),
                        .reason = REASON_CONST(EXPIRED_WHILE_OFFLINE),
                        .at_ms = task->deadline_ms}};
        if (task->is_derived && task->deadline_ms && strcmp(task->job, job->name) == 0 &&
            jobs_runs_on(ingest->jobs, job, &task->key.target) &&
            !recovery_cancels_cause(ingest->schedule, job, stamp_of_wall_ms(task->root.time_ms)))
            lost_add_row(ingest->jobs, &row);
    }
    return INQUIRY_SETTLED;
}

const struct inquiry_rule EXPIRED_RUN_RULE = {ask_expired, judge_expired, .parallel_count = 1};
