#include "node/core/scheduling/triggers/manual_runs.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/calendar/text/phrase.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/causes/chain_graph.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/backlog/backlog_admission.h"
#include "node/core/scheduling/backlog/backlog_review.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/task_changes.h"
#include "node/core/scheduling/triggers/backfill.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/record/change_records.h"
#include "proto/record/ledger_records.h"
#include "proto/record/transient_job.h"

#include <string.h>

#define MODULE triggers

enum {
    // For this long after a request has expired, its run would still be in memory. Later the fleet is asked.
    CLOSE_MS = 300 * 1000,
    FRESH_MS =
        60 * 1000, // a cancellation of this age also stops what a clock that is ahead has dated after it
};

// Returns true if this node must handle the run request. Unless the job runs on every node, its owner handles
// the request, even if another node will execute the run (job/executor_placement.h).
static bool concerns(const struct schedule *schedule, const struct job *job,
                     const struct run_request *request)
{
    return (request->action == RUN_REQUEST_RUN && job && !job->spec.is_per_node) ||
           recovery_targets_self(schedule, request);
}

static bool is_run_of(const struct job *job, const struct run_request *request)
{
    return request->action == RUN_REQUEST_RUN && job && job->row && job->incarnation == request->incarnation;
}

// Returns true if this is a run request for the job's current incarnation that applies to this node.
// A request that an edit has overtaken is left to record_overtaken().
static bool is_runnable(const struct schedule *schedule, const struct job *job,
                        const struct run_request *request)
{
    return is_run_of(job, request) &&
           cause_reaches_node(schedule->jobs, job, stamp_wall_ms(request->stamp)) &&
           !run_version_is_overtaken(schedule->jobs, job, request);
}

// If `text` fills its buffer, cuts it at a character boundary and appends "...".
static void mark_truncation(char *text, size_t size)
{
    const size_t max = size - sizeof "...";
    if (strlen(text) <= max)
        return;
    text[max] = 0;
    name_trim(text);
    memcpy(text + strlen(text), "...", sizeof "...");
}

struct reason manual_runs_describe(const struct self *self, const struct table_run_request *row)
{
    const struct run_request *request = &row->body;
    const struct node_id signer = table_record_signer(row->record);
    const struct authority_log_operator *by = authority_log_find_operator(&self->authority, &signer);
    char variables[160], arguments[200];
    struct phrase phrase;
    phrase_init(&phrase, variables, sizeof variables);
    for (size_t i = 0; i < request->variable_count; i++)
        phrase_add(&phrase, "%s%.*s", i ? " " : "", (int)strcspn(request->variables[i], "="),
                   request->variables[i]);
    phrase_init(&phrase, arguments, sizeof arguments);
    for (size_t i = 0; i < request->argument_count; i++) {
        const char *word = request->arguments[i], *quote = !word[0] || strpbrk(word, " \t\n") ? "'" : "";
        phrase_add(&phrase, "%s%s%s%s", i ? " " : "", quote, word, quote);
    }
    mark_truncation(variables, sizeof variables);
    mark_truncation(arguments, sizeof arguments);
    struct reason entry =
        reason_make(run_request_is_retry(request) ? REASON_LOG_MANUAL_RETRY : REASON_LOG_MANUAL_RUN,
                    by ? by->name : "an unknown operator", variables, arguments);
    if (request->has_arguments && !request->argument_count)
        reason_append(&entry, REASON_CONST(LOG_NO_ARGUMENTS));
    return entry;
}

// --- runs and backfills ---

// Returns true if any run or task for the request is known. For a backfill, that is one of its due times.
static bool has_begun(const struct job *job, const struct hash *request)
{
    for (size_t i = 0; i < job->attempts.count; i++)
        if (hash_equal(&job->attempts.items[i].key.cause, request) && !job->attempts.items[i].is_provisional)
            return true;
    return false;
}

static bool is_due(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    const struct table_run_request *request = jobs_find_request(schedule->jobs, &row->key.cause);
    if (!request || table_run_request_is_denied(request) || !is_runnable(schedule, job, &request->body))
        return false;
    return !((request->body.from_ms || schedule->self->wall_ms > row->expires_ms) &&
             has_begun(job, &row->key.cause));
}

static bool is_command(const struct job *job)
{
    return job->row && job->spec.is_per_node && transient_is_job(job->name);
}

// Returns true if a command of `exec` is unfinished, and had to wait for this node. Once it has a claim, it
// counts only with `counts_claimed`.
static bool is_delayed(const struct schedule *schedule, const struct job *job, bool counts_claimed)
{
    const int64_t prompt_ms = stamp_wall_ms(job->spec.signed_since) + CAUSE_PROMPT_MS;
    if (job->backlog)
        return schedule->self->wall_ms > prompt_ms;
    return counts_claimed && (job->pending.count || job->run_count) && job->attempts.count &&
           job->attempts.items[0].earliest_claim_ms > prompt_ms;
}

// A restricted key must not hold up the commands of others.
static bool may_hold_up(const struct self *self, const struct job *earlier, const struct job *job)
{
    return node_id_equal(&earlier->spec.signer, &job->spec.signer) ||
           !share_key_is_restricted(&self->authority, &earlier->spec.signer);
}

// `other` may be NULL.
static bool goes_before(const struct schedule *schedule, const struct job *other, const struct job *job,
                        bool counts_claimed)
{
    return other && other->spec.signed_since < job->spec.signed_since &&
           is_delayed(schedule, other, counts_claimed) && is_command(other) &&
           may_hold_up(schedule->self, other, job);
}

// Commands that waited for this node run one after the other, as they would have if it had been online. A new
// one joins that line while there is one. A command starts out of turn rather than expire.
static enum reason_code why_held(struct schedule *schedule, const struct job *job,
                                 const struct backlog_row *row)
{
    enum { LAST_CHANCE_MS = 5000 };
    if (backfill_must_wait(schedule) && jobs_find_request(schedule->jobs, &row->key.cause)->body.from_ms)
        return REASON_WAITS_FOR_TURN;
    if (!is_command(job) || schedule->self->wall_ms >= row->expires_ms - LAST_CHANCE_MS)
        return REASON_NONE;
    const bool is_in_line =
        is_delayed(schedule, job, false) || job->backlog->lanes[0].wait == REASON_WAITS_FOR_COMMAND;
    // Thousands may wait, so the first in the key's line is remembered. A wrong hint only costs a search.
    const struct jobs *jobs = schedule->jobs;
    uint32_t *hint = &schedule->line_heads[job->spec.signer.b[0] % COUNT_OF(schedule->line_heads)];
    if (*hint < jobs->index_count && goes_before(schedule, jobs->by_index[*hint], job, is_in_line))
        return REASON_WAITS_FOR_COMMAND;
    const struct job *first = NULL;
    for (size_t i = 0; i < jobs->count; i++)
        if ((!first || jobs->items[i]->spec.signed_since < first->spec.signed_since) &&
            goes_before(schedule, jobs->items[i], job, is_in_line))
            first = jobs->items[i];
    *hint = first ? first->index : *hint;
    return first ? REASON_WAITS_FOR_COMMAND : REASON_NONE;
}

static void claim(struct schedule *schedule, struct job *job, const struct backlog_row *row)
{
    const struct table_run_request *request = jobs_find_request(schedule->jobs, &row->key.cause);
    if (request->body.from_ms) {
        const struct reason refusal = backfill_begin(schedule, job, request);
        if (refusal.packed[0])
            schedule_close(schedule, job, &row->key, LEDGER_MISSED, refusal.packed);
        return;
    }
    if (!attempts_is_handled(&job->attempts, &row->key) &&
        cause_find_other_retry(schedule->jobs, job, &row->key)) {
        schedule_close(schedule, job, &row->key, LEDGER_SKIPPED, REASON_CONST(RETRY_DUPLICATE));
        return;
    }
    // The node that accepted the request may not have known of the other runs.
    const struct node_id signer = table_record_signer(request->record);
    if (!attempts_is_handled(&job->attempts, &row->key) &&
        !jobs_admit_requested(schedule->jobs, job, &signer, 1)) {
        schedule_close(schedule, job, &row->key, LEDGER_MISSED,
                       share_explain_key(&SHARE_REQUESTED, &schedule->self->authority, &signer).packed);
        return;
    }
    // The details go to the event log, because the request itself is deleted after a day.
    event_log_write(schedule->self, job, &row->key, manual_runs_describe(schedule->self, request).packed);
    schedule_run_request(schedule, job, &row->key.cause, request->body.not_before_ms);
}

const struct backlog_source MANUAL_RUNS_SOURCE = {.is_due = is_due, .why_held = why_held, .claim = claim};

static void list_request(struct schedule *schedule, struct job *job, const struct table_run_request *row)
{
    const struct run_request *request = &row->body;
    const struct attempts_key key = {.trigger = OCCURRENCE_RUN_REQUEST,
                                     .target = jobs_target(schedule->jobs, job),
                                     .cause = row->record->id.hash};
    const struct backlog_row due = {.kind = BACKLOG_REQUEST,
                                    .key = key,
                                    .stamp = request->stamp,
                                    .expires_ms = request->not_after_ms,
                                    .expired = REASON_CONST(NO_NODE_FOR_REQUEST)};
    if (!backlog_is_responsible(job))
        return;
    if (request->from_ms && has_begun(job, &key.cause))
        backfill_complete(schedule, job, &key.cause, request);
    else if (schedule->self->wall_ms <= request->not_after_ms + CLOSE_MS)
        backlog_add(&schedule->backlogs, job, due);
    else if (!job->spec.is_per_node && !attempts_is_known(&job->attempts, &key) &&
             !has_begun(job, &key.cause))
        backlog_review_unclaimed(schedule, job, &due); // a per-node job has its run record instead
}

// Records a run request as missed if an edit keeps it from running. reconcile/unstarted_runs.c covers neither
// a backfill that has begun, nor a request that arrives after its expiry.
static void record_overtaken(struct schedule *schedule, struct job *job, const struct table_run_request *row)
{
    const struct backlog_row run = {.key = {.trigger = OCCURRENCE_RUN_REQUEST, .cause = row->record->id.hash},
                                    .stamp = row->body.stamp,
                                    .expired = REASON_CONST(VERSION_UNUSABLE)};
    if (has_begun(job, &run.key.cause))
        backfill_record_overtaken(schedule, job, &run.key.cause);
    else if (schedule->self->wall_ms > row->body.not_after_ms && owner_is_replica(schedule->jobs, job))
        backlog_review_unclaimed(schedule, job, &run);
}

void manual_runs_record_deleted(struct schedule *schedule, const struct table_run_request *row)
{
    struct ledger_occurrence run = {.incarnation = row->body.incarnation,
                                    .trigger = OCCURRENCE_RUN_REQUEST,
                                    .cause = row->record->id.hash};
    name_join_job(row->body.namespace_name, row->body.name, run.job);
    const struct table_job *job = jobs_row(schedule->jobs, run.job);
    const int64_t at_ms = stamp_wall_ms(row->body.stamp);
    const struct inquiry_cause cause = {.at_ms = at_ms,
                                        .since_ms = at_ms,
                                        .status = LEDGER_CANCELLED,
                                        .condition = INQUIRY_IF_NOWHERE,
                                        .origin = INQUIRY_UNCLAIMED};
    if (schedule->self->is_ready && row->body.action == RUN_REQUEST_RUN && job &&
        job->incarnation > run.incarnation && !table_run_request_is_denied(row) &&
        !fleet_is_worker(schedule->fleet, &schedule->self->id))
        inquiry_open_cause(schedule->self, &run, &cause, REASON_CONST(JOB_DELETED),
                           inquiry_stagger_ms(schedule->self, EVIDENCE_SYNC_MS));
}

// --- cancellations ---

// Returns true if the cancellation seems to have come straight from its operator, and not after an outage.
static bool is_fresh(const struct schedule *schedule, const struct run_request *request)
{
    const int64_t at_ms = stamp_wall_ms(request->stamp);
    return schedule->self->wall_ms <= at_ms + FRESH_MS &&
           !sync_may_concern(schedule->net, at_ms, schedule->self->now_ms);
}

// Returns true if the run was due before the cancellation.
static bool is_covered(const struct schedule *schedule, const struct job *job, const struct attempts_row *due,
                       const struct run_request *request)
{
    const bool is_signed = due->key.trigger == OCCURRENCE_RUN_REQUEST ||
                           event_set_find(&schedule->self->events, &due->key.cause);
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct definition_trigger *trigger =
        run_version_init_trigger(&version, schedule->jobs, job, &due->key);
    // As in the backlog, the cause of a delayed boot trigger is the boot
    const int64_t at_ms = cause_order_ms(schedule->sources, job, due) -
                          (trigger && trigger->kind == DEFINITION_BOOT ? (int64_t)trigger->delay_ms : 0);
    return at_ms <= stamp_wall_ms(request->stamp) ||
           (!is_signed && is_fresh(schedule, request) && at_ms <= schedule->self->wall_ms);
}

static void cancel_run(struct schedule *schedule, const char *name, struct job *job, const struct run_id *run,
                       const struct run_request *request)
{
    // One command may cancel both a run and its chain run.
    runs_cancel(schedule->runs, name, run, request->cancelled_chain ? 0 : request->stamp);
    if (job)
        schedule_cancel(schedule, job, run);
}

// Stops the claimed runs that the cancellation covers. Admission applies it to the backlog, and the runner to
// the files and lines that wait there.
static void cancel(struct schedule *schedule, const char *name, struct job *job,
                   const struct run_request *request)
{
    AUTO_FREE struct run_id *covered = NULL;
    size_t count = 0, capacity = 0;
    bool has_later = !is_fresh(schedule, request) || request->cancelled_chain;
    if (!request->cancelled_chain && !run_id_equal(&request->run, &(struct run_id){{0}})) {
        if (job)
            backlog_cancel(schedule, job, &request->run);
        cancel_run(schedule, name, job, &request->run, request);
        return;
    }
    for (size_t i = 0; job && job->row && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const struct attempt *open = due->skip ? NULL : attempts_open_attempt(due);
        if (open && (request->cancelled_chain ? recovery_cancels_step(request, due)
                                              : is_covered(schedule, job, due, request)))
            *APPEND(covered, count, capacity) = open->run;
        else if (open && run_kind_of_key(&due->key) != RUN_CALENDAR)
            has_later = true;
    }
    if (job)
        backlog_wake(&schedule->backlogs, job, 0);
    for (struct inquiry *run = NULL; (run = inquiry_next(schedule->self, INQUIRY_SUMMARY, name, run));)
        inquiry_wake(schedule->self, run, 0); // it may only be waiting for offline nodes
    if (!request->cancelled_chain && (!job || !job->row || !has_later))
        cancel_run(schedule, name, job, NULL, request);
    for (size_t i = 0; has_later && i < count; i++)
        cancel_run(schedule, name, job, &covered[i], request);
    if (job && job->spec.has_event_trigger && !request->cancelled_chain)
        outbox_frame(&schedule->self->outbox, &(struct frame){.kind = FRAME_FILE_CANCEL,
                                                              .start.due_ms = stamp_wall_ms(request->stamp),
                                                              .data = bytes_of_text(name)});
}

struct pass {                        // over requests about one job
    struct chain_graph serial_heads; // the first jobs of the serial chains that the job may be part of
    bool has_heads;
    struct share_accounts examined; // see inquiry_admit()
};

static void pass_deinit(struct pass *pass)
{
    chain_graph_deinit(&pass->serial_heads);
    share_deinit(&pass->examined);
}

static void find_serial_heads(struct schedule *schedule, const struct job *job, struct chain_graph *ret)
{
    CLEANUP(chain_graph_deinit) struct chain_graph graph = {0};
    chain_graph_add(&graph, job);
    chain_graph_add_earlier(&graph, schedule->jobs);
    for (size_t i = 1; i < graph.count; i++)
        if (graph.jobs[i]->spec.is_serial_chain && chain_graph_may_join(schedule->jobs, job, graph.jobs[i]))
            chain_graph_add(ret, graph.jobs[i]);
}

// The retry of a later step reopens a chain run, which makes the first job of a serial chain busy again.
static void hold_serial_chains(struct schedule *schedule, const struct job *job,
                               const struct table_run_request *retry, struct pass *pass)
{
    enum { CLAIM_MS = 3000 }; // until then, the history may not show the retry
    struct self *self = schedule->self;
    const struct node_id signer = table_record_signer(retry->record);
    const uint64_t delay_ms = stamp_wall_ms(retry->body.stamp) + CLAIM_MS > self->wall_ms ? CLAIM_MS : 0;
    if (!pass->has_heads)
        find_serial_heads(schedule, job, &pass->serial_heads);
    pass->has_heads = true;
    for (size_t i = 0; i < pass->serial_heads.count && inquiry_admit(self, &pass->examined, &signer); i++)
        inquiry_charge(self,
                       inquiry_open_chain(self, pass->serial_heads.jobs[i]->name, retry->body.root, delay_ms),
                       &signer);
}

static void execute(struct schedule *schedule, const struct table_run_request *row, struct pass *pass)
{
    const struct run_request *request = &row->body;
    const struct node_id signer = table_record_signer(row->record);
    char name[NAME_JOB_SIZE];
    name_join_job(request->namespace_name, request->name, name);
    struct job *job = jobs_find(schedule->jobs, name);
    if (job && jobs_holds_requests(schedule->jobs, job, &signer))
        return;
    CLEANUP(quarantine_leave)
    __attribute__((unused)) struct quarantine_scope scope =
        quarantine_enter_request(&schedule->self->quarantine, &schedule->self->authority, &signer);
    if (job && request->tasks.kind)
        task_changes_on_request(schedule, job);
    if (!schedule->self->is_ready || table_run_request_is_denied(row))
        return;
    JOBS_WORK_ON(schedule->jobs, job);
    if (is_run_of(job, request) && run_version_is_overtaken(schedule->jobs, job, request))
        record_overtaken(schedule, job, row);
    if (is_run_of(job, request) && run_request_is_retry(request))
        hold_serial_chains(schedule, job, row, pass);
    if (!concerns(schedule, job, request))
        return;
    if (request->action == RUN_REQUEST_CANCEL)
        cancel(schedule, name, job, request);
    else if (is_runnable(schedule, job, request))
        list_request(schedule, job, row);
}

void manual_runs_execute(struct schedule *schedule, const struct table_run_request *row)
{
    CLEANUP(pass_deinit) struct pass pass = {0};
    execute(schedule, row, &pass);
}

// A pass in progress goes on first, or frequent calls would keep it from reaching the newest requests.
void manual_runs_resume_later(struct schedule *schedule, struct job *job)
{
    OWN(job, events).request_pass_count = hash_is_zero(&job->events.last_request.hash) ? 1 : 2;
    jobs_wake(schedule->jobs, job);
}

void manual_runs_resume(struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; i < job->attempts.count; i++)
        job->attempts.items[i].is_backfill_checked = false;
    manual_runs_resume_later(schedule, job);
    if (job->events.request_pass_count == 1)
        manual_runs_continue(schedule, job);
}

void manual_runs_continue(struct schedule *schedule, struct job *job)
{
    enum { ATTEMPTS_PER_STEP = 1024 }; // a request may be compared with each attempt
    if (!job->events.request_pass_count)
        return;
    CLEANUP(pass_deinit) struct pass pass = {0};
    const struct table *table = &schedule->self->table;
    const struct table_run_request *row = table_find_run_request(table, &job->events.last_request);
    for (size_t count = 0;
         backlog_is_responsible(job) && (row = table_next_request_of(table, job->name, RUN_REQUEST_RUN, row));
         count++) {
        if (count == MANUAL_RUNS_PAGE_COUNT)
            return;
        OWN(job, events).last_request = row->record->id;
        schedule->self->effort.calendar_steps += 1 + job->attempts.count / ATTEMPTS_PER_STEP;
        execute(schedule, row, &pass);
    }
    OWN(job, events).last_request = (struct record_id){};
    OWN(job, events).request_pass_count--;
}
