#include "node/core/scheduling/scheduler/exit_policy.h"

#include "crdt/job_table.h"
#include "crdt/table_record.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/services.h"
#include "node/core/jobs/job/start_time_jitter.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/rollouts/rollout_trial.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/collection_failure.h"
#include "node/ledger/service_digest.h"
#include "proto/base/arena.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

static void set_policy(const struct schedule *schedule, struct run *run, const struct definition *definition)
{
    run->is_service = definition && definition_is_service(definition);
    if (run->is_service) {
        run->command = service_digest(definition);
        run->secrets_stamp =
            services_secrets_stamp(schedule->jobs, definition, run->started_ms ? run->started_ms : INT64_MAX);
    }
    log_set_pattern(&run->log, LOG_SUCCESS, definition ? definition->success_pattern : NULL);
    log_set_pattern(&run->log, LOG_FAILURE, definition ? definition->failure_pattern : NULL);
}

static bool is_up_to_date(const struct schedule *schedule, const struct job *job, const struct run *run)
{
    if (hash_equal(&run->start.definition, &job->spec.definition_id))
        return true;
    if (!job->row || !job->spec.is_service)
        return false;
    const struct hash command = service_digest(jobs_definition(schedule->jobs, job));
    return hash_equal(&command, &run->command);
}

// Sets the success and failure patterns to search for in the run's output. They come from the definition that
// the run started with, even if the job was edited or deleted (`job` is NULL), because the output is
// scanned only once.
static void load_policy(const struct schedule *schedule, const struct job *job, struct run *run)
{
    if (job && is_up_to_date(schedule, job, run)) {
        set_policy(schedule, run, jobs_definition(schedule->jobs, job));
        return;
    }
    const struct table_record *record =
        table_find_record(&schedule->self->table, &(struct record_id){run->start.definition});
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct definition definition = table_record_as_definition(record, &arena);
    set_policy(schedule, run, &definition);
    run->is_service |= job && job->spec.is_service; // it then counts as outdated
    if (!job && run->started_ms &&
        definition.total_limit_ms) // the earlier attempts of a deleted job are not loaded
        run->limit_ms = run->started_ms + (int64_t)definition.total_limit_ms;
}

void exit_policy_prepare(struct schedule *schedule, struct run *run)
{
    const struct job *job = jobs_find_incarnation(schedule->jobs, run->job, run->incarnation);
    const int64_t limit_ms = job ? start_time_limit_ms(schedule->jobs, job, &run->key) : INT64_MAX;
    run->limit_ms = limit_ms == INT64_MAX ? 0 : limit_ms;
    if (!run->log.offset)
        load_policy(schedule, job, run);
}

// Returns why the run of a service has to stop, or NULL if it is still wanted.
static const char *find_stop_reason(const struct schedule *schedule, struct run *run)
{
    struct job *job = jobs_find(schedule->jobs, run->job);
    if (!job || !job->row || job->incarnation != run->incarnation)
        return REASON_CONST(SERVICE_REMOVED);
    if (job->spec.is_paused || services_missed_pause(schedule->jobs, job, &run->key))
        return REASON_CONST(SERVICE_PAUSED);
    if (!job->spec.is_service || job->spec.is_per_node != run->start.targeted)
        return REASON_CONST(SERVICE_EDITED);
    if (schedule->self->drained || !jobs_runs_on(schedule->jobs, job, &schedule->self->id))
        return REASON_CONST(SERVICE_MOVED);
    if (!job->spec.is_per_node && services_is_superseded(job, &run->key, &run->id) &&
        services_newest_wins(schedule->jobs, job))
        return REASON_CONST(SERVICE_SUPERSEDED);
    return trial_find_stop_reason(schedule, job, run);
}

void exit_policy_enforce(struct schedule *schedule, struct run *run)
{
    if (run->is_service && run->progress.state == ATTEMPT_RUNNING && !run->stop_reason &&
        schedule->self->is_ready) {
        const char *reason = find_stop_reason(schedule, run);
        if (reason)
            runs_stop_service(schedule->runs, run, reason);
    }
    if (run->progress.state != ATTEMPT_RUNNING || !run->limit_ms || run->is_overdue ||
        schedule->self->wall_ms < run->limit_ms)
        return;
    runs_signal(schedule->runs, run, FRAME_TERM);
    run->is_overdue = true;
}

static void set_result(struct run *run, enum ledger_status status, const char *why)
{
    const char *note = collection_find_note(run->ended.reason);
    const bool lacks_output = reason_find(run->ended.reason, REASON_OUTPUT_INCOMPLETE) != NULL;
    struct reason reason = {0};
    reason_append(&reason, why);
    reason_append(&reason, note ? note : "");
    if (lacks_output &&
        !reason_find(reason.packed, REASON_OUTPUT_INCOMPLETE)) // `note` includes later clauses
        reason_append(&reason, REASON_CONST(OUTPUT_INCOMPLETE));
    run->ended.result.status = status;
    reason_copy(run->ended.reason, sizeof run->ended.reason, reason.packed);
}

static void check_output(struct run *run)
{
    bool is_ok = run->ended.result.status == LEDGER_OK;
    const enum reason_code code = reason_code(run->ended.reason);
    if (code == REASON_VALUES_TOO_LARGE || code == REASON_VALUES_MALFORMED || code == REASON_CHECK_FAILED ||
        collection_failure_find(run->ended.reason) || reason_find(run->ended.reason, REASON_FINALLY_FAILED))
        return;
    if (log_has_match(&run->log, LOG_FAILURE))
        set_result(run, LEDGER_FAILED, REASON_CONST(FAILURE_PATTERN_FOUND));
    else if (log_has_match(&run->log, LOG_SUCCESS) && !is_ok)
        set_result(run, LEDGER_OK, REASON_CONST(SUCCESS_PATTERN_FOUND));
    else if (run->log.patterns[LOG_SUCCESS] && !log_has_match(&run->log, LOG_SUCCESS) && is_ok)
        set_result(run, LEDGER_FAILED, REASON_CONST(SUCCESS_PATTERN_MISSING));
}

void exit_policy_apply(struct run *run)
{
    const struct frame *ended = &run->ended;
    if (ended->kind != FRAME_ENDED || !run->started_ms || ended->result.status < LEDGER_CANCELLED)
        return;
    // A cancellation may have come too late to stop the command. Its output then decides as usual.
    if (!run->is_cancelled && run->stop_reason)
        set_result(run, LEDGER_CANCELLED, run->stop_reason);
    else if (!run->is_cancelled && run->limit_ms && ended->result.ended_ms >= run->limit_ms)
        set_result(run, LEDGER_TIMEOUT, REASON_CONST(TOTAL_LIMIT));
    else if (ended->result.status >= LEDGER_FAILED && !ended->result.signal && ended->result.exit_code >= 0)
        check_output(run);
}
