#include "node/core/triggers/manual_runs.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/calendar/text/phrase.h"
#include "node/core/event.h"
#include "node/core/job/event_log.h"
#include "node/core/job/jobs.h"
#include "node/core/job/open_occurrences.h"
#include "node/core/job/run_version.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/run/local_runs.h"
#include "node/core/scheduler/failover_recovery.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/triggers/backfill.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/record/change_records.h"
#include "proto/record/ledger_records.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>
#include <string.h>

enum {
    RECENT_MS = 2 * 3600 * 1000, // the outcome of a request of this age is assumed to be in the history
    ARRIVAL_MS = 300 * 1000, // time for a request to reach a node that has returned and already runs the job
    // Wait this long after a request expires, in case another node claimed it at the last moment
    GRACE_MS = 2000,
    // For this long after a request expires unexecuted, an outcome may still be recorded for it
    CLOSE_MS = 300 * 1000,
    SYNC_MS = 5000, // time for the rest of the job table to follow a request that arrives late
};

// Returns true if this node must handle the run request. Unless the job runs on every node, its owner handles
// the request, even if another node will execute the run (job/executor_placement.h).
static bool concerns(const struct schedule *schedule, const struct job *job,
                     const struct run_request *request)
{
    return (request->action == RUN_REQUEST_RUN && job && !job->spec.is_per_node) ||
           recovery_targets_self(schedule, request);
}

// Returns true if this is a run request for the job's current incarnation that applies to this node.
// A request that an edit has overtaken is left to api/api_unstarted_runs.c.
static bool is_runnable(const struct schedule *schedule, const struct job *job,
                        const struct run_request *request)
{
    return request->action == RUN_REQUEST_RUN && job && job->row &&
           job->incarnation == request->incarnation &&
           cause_earliest_ms(schedule->jobs, job) <= stamp_wall_ms(request->stamp) &&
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
        reason_make(ledger_root_is_zero(&request->root) ? REASON_LOG_MANUAL_RUN : REASON_LOG_MANUAL_RETRY,
                    by ? by->name : "an unknown operator", variables, arguments);
    if (request->has_arguments && !request->argument_count)
        reason_append(&entry, REASON_CONST(LOG_NO_ARGUMENTS));
    return entry;
}

// Returns true if the request may have been executed by a node whose records we lack (job/evidence.h). The
// runs that are known to be claimed are left to scheduler/failover_recovery.h. The record of one task does
// not make a run known, because an executor stores only its own tasks.
static bool is_in_doubt(struct schedule *schedule, struct job *job, const struct table_run_request *row)
{
    const struct attempts_key key = {.trigger = OCCURRENCE_RUN_REQUEST,
                                     .target = jobs_target(schedule->jobs, job),
                                     .cause = row->record->id.hash};
    const int64_t at_ms = MAX_OF(stamp_wall_ms(row->body.stamp), row->body.not_before_ms);
    if (row->body.from_ms && FIND_BY(job->attempts.items, job->attempts.count, key.cause, &key.cause))
        return at_ms < evidence_horizon_ms(schedule->jobs, job);
    return open_hold_cause(schedule->jobs, job, &key, at_ms, row->body.not_after_ms);
}

// Returns the earliest start. A node that learns of a transient job late is catching up, and waits for the
// records that follow, because one may be a cancellation.
static int64_t start_ms(const struct schedule *schedule, const struct job *job,
                        const struct run_request *request)
{
    const struct self *self = schedule->self;
    const int64_t age_ms = self->wall_ms - request->not_before_ms;
    const bool is_late = age_ms > SYNC_MS || age_ms > (int64_t)(self->now_ms - schedule->fleet->returned_ms);
    return is_late && job->spec.is_per_node && transient_is_job(job->name)
               ? MIN_OF(self->wall_ms + SYNC_MS, request->not_after_ms - GRACE_MS)
               : request->not_before_ms;
}

// Starts a manual run. Its details go to the event log, because the request itself is deleted after a day.
static void run_now(struct schedule *schedule, struct job *job, const struct table_run_request *row)
{
    const struct attempts_key key = {.trigger = OCCURRENCE_RUN_REQUEST,
                                     .target = jobs_target(schedule->jobs, job),
                                     .cause = row->record->id.hash};
    const bool is_new = !attempts_find(&job->attempts, &key) && !schedule_is_waiting(job, &key);
    if (is_new)
        event_log_write(schedule->self, job, &key, manual_runs_describe(schedule->self, row).packed);
    if (is_new && transient_is_job(job->name) &&
        recovery_is_cancelled(schedule, job, &(struct attempts_row){.key = key},
                              stamp_wall_ms(row->body.stamp)))
        schedule_close(schedule, job, &key, LEDGER_CANCELLED, REASON_CONST(CANCELLED_BEFORE_START));
    else
        schedule_run_request(schedule, job, &key.cause, start_ms(schedule, job, &row->body));
}

// Returns true if a request from wall time `at_ms` may have run, and retention may have deleted its outcome:
// the request is older than the history, or later runs can have displaced it.
static bool may_be_forgotten(const struct schedule *schedule, const struct job *job, int64_t at_ms)
{
    const struct self *self = schedule->self;
    const struct node_id target = jobs_target(schedule->jobs, job);
    const uint64_t owned_ms = self->now_ms - MAX_OF(job->evidence.takeover_ms, self->booted_ms);
    const int64_t until_ms = self->wall_ms - (int64_t)MIN_OF(owned_ms, (uint64_t)ARRIVAL_MS);
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const enum ledger_status status = run_task_of_attempts(NULL, due).status;
        const bool has_run = status != LEDGER_LOST && !ledger_status_is(status, LEDGER_IS_NOT_RUN);
        if (has_run && node_id_equal(&due->key.target, &target) && at_ms < due->settled_ms &&
            due->settled_ms <= until_ms)
            return true;
    }
    return at_ms < jobs_retention(schedule->jobs, job->name).since_ms;
}

// Returns true if the request can still take effect. A transient job keeps all its outcomes.
static bool is_current(const struct schedule *schedule, const struct job *job,
                       const struct run_request *request)
{
    const int64_t wall_ms = schedule->self->wall_ms, at_ms = stamp_wall_ms(request->stamp);
    if (transient_is_job(request->name))
        return request->action == RUN_REQUEST_CANCEL || wall_ms <= request->not_after_ms;
    return wall_ms <= request->not_after_ms &&
           (wall_ms <= at_ms + RECENT_MS ||
            (request->action == RUN_REQUEST_RUN && job && !may_be_forgotten(schedule, job, at_ms)));
}

void manual_runs_execute(struct schedule *schedule, const struct table_run_request *row)
{
    const struct run_request *request = &row->body;
    char name[NAME_JOB_SIZE];
    recovery_request_job(request, name);
    struct job *job = jobs_find(schedule->jobs, name);
    if (!schedule->self->is_ready || table_run_request_is_denied(row) || !concerns(schedule, job, request) ||
        !is_current(schedule, job, request))
        return;
    if (request->action == RUN_REQUEST_CANCEL) {
        const struct run_id *run = run_id_equal(&request->run, &(struct run_id){{0}}) ? NULL : &request->run;
        runs_cancel(schedule->runs, name, run);
        if (job)
            schedule_cancel(schedule, job, run);
    } else if (is_runnable(schedule, job, request) && job->ownership.role == OWNER_STATE_OWNER &&
               !is_in_doubt(schedule, job, row)) {
        JOBS_WORK_ON(schedule->jobs, job);
        if (request->from_ms)
            backfill_run_request(schedule, job, &row->record->id.hash, request);
        else
            run_now(schedule, job, row);
    }
}

static int by_stamp(const void *left, const void *right)
{
    const struct table_run_request *const *a = left, *const *b = right;
    if ((*a)->body.stamp != (*b)->body.stamp)
        return (*a)->body.stamp < (*b)->body.stamp ? -1 : 1;
    return memcmp(&(*a)->record->id, &(*b)->record->id, sizeof(*a)->record->id);
}

// Requests start in the order in which they were made, so that `--busy replace` leaves the newest running.
void manual_runs_resume(struct schedule *schedule, const char *job)
{
    AUTO_FREE const struct table_run_request **rows = NULL;
    size_t count = 0, capacity = 0;
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(&schedule->self->table, job, row));) {
        if (row->body.action == RUN_REQUEST_RUN)
            *APPEND(rows, count, capacity) = row;
    }
    if (count)
        qsort(rows, count, sizeof *rows, by_stamp);
    for (size_t i = 0; i < count; i++)
        manual_runs_execute(schedule, rows[i]);
}

static void close_request(struct schedule *schedule, struct job *job, const struct hash *id)
{
    const struct attempts_key key = {
        .trigger = OCCURRENCE_RUN_REQUEST, .target = jobs_target(schedule->jobs, job), .cause = *id};
    if (job->suspension)
        schedule_close(schedule, job, &key, job->suspension->status, job->suspension->reason);
    else if (job->problem)
        schedule_close(schedule, job, &key, LEDGER_BLOCKED, job->problem);
    else
        schedule_close(schedule, job, &key, LEDGER_MISSED, REASON_CONST(NO_NODE_FOR_REQUEST));
}

// Keeps the run in memory while its request is valid, so that it is neither repeated nor recorded as missed.
static void keep_run(struct schedule *schedule, const struct table_run_request *row)
{
    char name[NAME_JOB_SIZE];
    recovery_request_job(&row->body, name);
    struct job *job = jobs_find(schedule->jobs, name);
    if (!job)
        return;
    const struct attempts_key key = {.trigger = OCCURRENCE_RUN_REQUEST,
                                     .target = jobs_target(schedule->jobs, job),
                                     .cause = row->record->id.hash};
    struct attempts_row *due = attempts_find(&job->attempts, &key);
    if (due)
        due->needed_ms = row->body.not_after_ms + CLOSE_MS;
}

void manual_runs_tick(struct schedule *schedule)
{
    for (const struct table_run_request *row = NULL;
         (row = table_next_run_request(&schedule->self->table, row));) {
        const struct run_request *request = &row->body;
        int64_t over_ms = schedule->self->wall_ms - request->not_after_ms;
        char name[NAME_JOB_SIZE];
        if (request->action == RUN_REQUEST_RUN && over_ms <= CLOSE_MS &&
            schedule->self->wall_ms - request->not_before_ms > RECENT_MS)
            keep_run(schedule, row);
        if (over_ms < GRACE_MS || over_ms > CLOSE_MS || table_run_request_is_denied(row))
            continue;
        recovery_request_job(request, name);
        struct job *job = jobs_find(schedule->jobs, name);
        if (concerns(schedule, job, request) && is_runnable(schedule, job, request) &&
            (job->ownership.role == OWNER_STATE_OWNER || job->ranking.records_skips) &&
            schedule->self->storage != EVENT_STORAGE_FAILED &&
            !FIND_BY(job->attempts.items, job->attempts.count, key.cause, &row->record->id.hash) &&
            !is_in_doubt(schedule, job, row))
            close_request(schedule, job, &row->record->id.hash);
    }
}
