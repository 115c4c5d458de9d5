#include "node/core/jobs/job/run_record.h"

#include "crdt/directory_node.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"
#include "proto/base/time_units.h"

#include <string.h>

enum {
    FIX_MS = 1000,                     // time for the tasks of online nodes to show
    DRAFT_COUNT_MAX = BOUND(4096, 16), // a further run gets no record,
    DRAFT_JOB_COUNT = BOUND(64, 4),    // if its job has this many
    REMOVED_CHECK_MS = 20000,          // between checks of a run that still waits for a removed node
    GATHER_MS = 200,                   // tasks tend to end together, and one query then sees them all
};

void run_record_on_expiry(struct self *self, const struct job *job, const struct ledger_occurrence *run,
                          uint64_t delay_ms)
{
    bool has_record = false;
    for (size_t i = 0; i < outcomes_of(job)->node_count; i++)
        has_record |= outcomes_of(job)->nodes[i].owed[1].at_ms != 0;
    if (has_record)
        inquiry_open(self, INQUIRY_EXPIRED_RUN, run, delay_ms, 0);
}

// Returns true unless there are `total_count` inquiries of the kind, and `job_count` of them are the job's.
// So a node that floods its own jobs with runs takes no room from the others.
static bool has_room(const struct self *self, enum inquiry_kind kind, const char *job, size_t total_count,
                     size_t job_count)
{
    const struct inquiry *inquiry = NULL;
    for (size_t count = 0; count < job_count; count++)
        if (self->inquiries.queues[kind].count < total_count ||
            !(inquiry = inquiry_next(self, kind, job, inquiry)))
            return true;
    return false;
}

// Returns true if the row shows a run that may need a record. A due time that was claimed long ago has its
// record.
static bool begins_run(const struct self *self, const struct event_row *row)
{
    const struct ledger_occurrence *task = row_occurrence(row);
    const bool is_own_task = node_id_equal(&task->target, &row->signer);
    if (row->kind == EVENT_ROW_CLAIM)
        return is_own_task && (!task->due_ms || row->is.claim.at_ms > self->wall_ms - MINUTE_MS);
    if (row->kind != EVENT_ROW_SKIP || task->due_ms || attempts_is_provisional(row->is.skip.reason) ||
        reason_code(row->is.skip.reason) == REASON_DELIVERIES_ORPHANED)
        return false;
    return is_own_task || (node_id_equal(&row->signer, &self->id) &&
                           reason_code(row->is.skip.reason) == REASON_EXPIRED_WHILE_OFFLINE);
}

static struct inquiry *open_draft(struct self *self, const struct ledger_occurrence *run,
                                  const struct event_row *row)
{
    const uint64_t delay_ms = FIX_MS + (uint64_t)MAX_OF(run->due_ms - self->wall_ms, 0);
    struct inquiry *inquiry =
        inquiry_open(self, INQUIRY_RUN_RECORD, run, delay_ms, sizeof(struct run_record_draft));
    struct run_record_draft *draft = inquiry->detail;
    const bool is_skip = row->kind == EVENT_ROW_SKIP;
    const int64_t at_ms =
        is_skip && row->is.skip.triggered_ms ? row->is.skip.triggered_ms : row_written_ms(row);
    draft->run = (struct history_item){.incarnation = run->incarnation,
                                       .key = attempts_key_of(run, run->due_ms),
                                       .last_due_ms = row_last_due_ms(row),
                                       .root = is_skip ? row->is.skip.root : row->is.claim.root,
                                       .at_ms = MIN_OF(at_ms, self->wall_ms)};
    draft->is_unstarted = run_target_of(&row_occurrence(row)->target) == RUN_ANY_NODE;
    draft->is_catch_up = node_id_equal(&row->signer, &self->id) && hash_is_zero(&run->cause) &&
                         run->due_ms <= self->wall_ms - MINUTE_MS;
    memcpy(draft->run.job, run->job, sizeof run->job);
    return inquiry;
}

static void add_present(struct inquiry *inquiry, const struct node_id *node)
{
    struct run_record_draft *draft = inquiry->detail;
    if (draft->present_count < LIMIT_MEMBER_COUNT_MAX)
        SORTED_GET_NODE(draft->present, draft->present_count, draft->present_capacity, node);
    inquiry->list = draft->present;
}

void run_record_add_row(struct inquiry *inquiry, const struct event_row *row)
{
    const struct ledger_occurrence *task = row_occurrence(row);
    struct ledger_occurrence run = inquiry->subject;
    run.target = task ? task->target : run.target;
    if (!task || !attempts_series_overlap(task, row_last_due_ms(row), &run, run.due_ms))
        return;
    struct history_item *draft = &((struct run_record_draft *)inquiry->detail)->run;
    draft->at_ms = MIN_OF(draft->at_ms, row_written_ms(row)); // a late task does not begin the run anew
    add_present(inquiry, &task->target);
    for (size_t i = 0; row_is_run_record(row) && i < row->is.result.absent_count; i++)
        add_present(inquiry, &row->is.result.absent[i]);
}

void run_record_on_row(struct jobs *jobs, const struct event_row *row)
{
    struct self *self = jobs->self;
    const struct ledger_occurrence *task = row_occurrence(row);
    const struct job *job = task ? jobs_find_incarnation(jobs, task->job, task->incarnation) : NULL;
    if (!job || !job->spec.is_per_node || fleet_is_worker(jobs->fleet, &self->id))
        return;
    outcomes_add_task_row(jobs, row);
    struct ledger_occurrence run = *task;
    run.target = (struct node_id){{0}};
    struct inquiry *inquiry = inquiry_find(self, INQUIRY_RUN_RECORD, &run);
    if (!inquiry && begins_run(self, row) &&
        has_room(self, INQUIRY_RUN_RECORD, job->name, DRAFT_COUNT_MAX, DRAFT_JOB_COUNT))
        inquiry = open_draft(self, &run, row);
    if (inquiry)
        run_record_add_row(inquiry, row);
}

// --- runs that await their summary ---

struct summaries_item *summaries_open(struct self *self, struct ledger_occurrence run)
{
    run.target = (struct node_id){{0}};
    return inquiry_open(self, INQUIRY_SUMMARY, &run, GATHER_MS, sizeof(struct summaries_item))->detail;
}

bool summaries_has_room(const struct self *self, const char *job)
{
    return has_room(self, INQUIRY_SUMMARY, job, SUMMARIES_COUNT_MAX, SUMMARIES_JOB_COUNT);
}

void summaries_note(struct self *self, const struct event_row *row)
{
    const struct ledger_occurrence *task = row_occurrence(row);
    struct ledger_occurrence run = *task;
    run.target = (struct node_id){{0}};
    if (summaries_has_room(self, task->job) || inquiry_find(self, INQUIRY_SUMMARY, &run)) {
        struct summaries_item *item = summaries_open(self, run);
        item->has_failure |= row_status(row) != LEDGER_OK;
        item->round = *row_round(row);
        return;
    }
    const struct ledger_occurrence subject = inquiry_about(task->job);
    struct summaries_search *search =
        inquiry_open(self, INQUIRY_SUMMARY_SEARCH, &subject, GATHER_MS, sizeof *search)->detail;
    const int64_t since_ms = row_round(row)->number ? row_round(row)->time_ms
                             : task->due_ms         ? task->due_ms
                                                    : self->wall_ms - SUMMARIES_EXPIRY_MS;
    search->next_since_ms = search->next_since_ms ? MIN_OF(search->next_since_ms, since_ms) : since_ms;
}

void summaries_note_success(struct jobs *jobs, const struct ledger_occurrence *run, int64_t ended_ms)
{
    struct job *job = jobs_find_incarnation(jobs, run->job, run->incarnation);
    summaries_open(jobs->self, *run)->is_done = true;
    if (job)
        outcomes_add_good_summary(job, MIN_OF(ended_ms, jobs->self->wall_ms));
}

void summaries_watch(struct jobs *jobs, const struct job *job, struct inquiry *run,
                     const struct node_id *node)
{
    struct summaries_item *item = run->detail;
    item->watched = node ? *node : (struct node_id){{0}};
    if (fleet_state_of(jobs->fleet, &item->watched) == FLEET_LEFT ||
        task_nodes_is_removed(jobs, job, &item->watched, jobs->self->wall_ms))
        inquiry_wake(jobs->self, run, REMOVED_CHECK_MS);
}

void summaries_review(struct jobs *jobs, const struct job *job)
{
    for (struct inquiry *run = NULL; (run = inquiry_next(jobs->self, INQUIRY_SUMMARY, job->name, run));)
        summaries_watch(jobs, job, run, &((struct summaries_item *)run->detail)->watched);
}

// No peer may sign the summary of such a job (ledger/record_signer.h), and a worker is no replica.
static bool is_pinned_to_worker(const struct jobs *jobs, const struct job *job)
{
    const struct directory_node *node =
        jobs_definition(jobs, job)->node[0] ? jobs_next_node(jobs, job, NULL) : NULL;
    return node && node->is_worker;
}

int64_t summaries_find_problem(const struct jobs *jobs, const struct job *job, struct reason *ret)
{
    for (const struct inquiry *inquiry = NULL;
         job->spec.is_per_node &&
         (inquiry = inquiry_next(jobs->self, INQUIRY_SUMMARY, job->name, inquiry));) {
        const struct summaries_item *item = inquiry->detail;
        if (item->is_late && inquiry->subject.incarnation == job->incarnation && !item->is_done) {
            *ret = reason_make(is_pinned_to_worker(jobs, job) ? REASON_SUMMARY_ON_WORKER
                                                              : REASON_SUMMARY_AWAITS_NODE);
            return item->ended_ms;
        }
    }
    return 0;
}
