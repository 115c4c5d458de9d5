#include "node/core/scheduling/rollouts/rollout_trial.h"

#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/ensured_versions.h"
#include "node/core/jobs/content/file_keeper.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/services.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/run_kind.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#include <string.h>

enum {
    PREPARE_MS = 500,       // between questions to the runner while it is at work,
    RECHECK_MS = 10 * 1000, // and after it has come to an answer
    CONTACT_MS = 5000,      // a service waits this long for a peer before it starts by what the node knows
    INTERRUPTION_COUNT_MAX = 2, // one may be a power cut, but then the version is blamed
};

// Has the change stored and reported.
static void publish(struct schedule *schedule, struct job *job)
{
    job->rollout->record.serial++;
    job->rollout->report_count = 0;
    timer_hasten(&schedule->self->timers, &job->rollout->timer);
}

// A reason that differs only in its reading, such as the load, is no change.
static void move(struct schedule *schedule, struct job *job, enum rollout_phase phase, const char *reason)
{
    struct job_rollout *rollout = job->rollout;
    if (rollout->own.phase == phase && reason_code(reason) == reason_code(rollout->reason))
        return;
    rollout->own.phase = phase;
    reason_copy(rollout->reason, sizeof rollout->reason, reason);
    if (phase == ROLLOUT_COMMITTED)
        rollout->good = rollout->current.digest;
    if (phase == ROLLOUT_FAILED &&
        !(rollout->fallback.number && hash_equal(&rollout->failed, &rollout->fallback.digest)))
        rollout->failed = rollout->current.digest;
    else if (hash_equal(&rollout->failed, &rollout->good))
        rollout->failed = (struct hash){0};
    publish(schedule, job);
}

// Notes that this node runs `version`. However it has come to the current one, that is then on trial.
static void note_version(struct schedule *schedule, struct job *job, const struct rollout_version *version)
{
    struct job_rollout *rollout = job->rollout;
    if (rollout->own.version != version->number)
        publish(schedule, job);
    rollout->own.version = version->number;
    if (version == &rollout->current && rollout->own.phase < ROLLOUT_FAILED)
        move(schedule, job, ROLLOUT_TRIAL, "");
}

// --- before the turn ---

static uint64_t prepare(struct schedule *schedule, struct job *job)
{
    struct self *self = schedule->self;
    struct job_rollout *rollout = job->rollout;
    if (job->spec.is_paused || self->drained) {
        move(schedule, job, ROLLOUT_HOLDING, self->drained ? REASON_CONST(DRAINED) : "");
        return UINT64_MAX;
    }
    if (rollout_has_turn(schedule->jobs, job) ||
        (!job->run_count && !rollout->names_fallback && !rollout->has_stages)) {
        if (rollout->own.phase == ROLLOUT_UNKNOWN) // the next start takes the version anyway
            move(schedule, job, job->spec.is_per_node ? ROLLOUT_PREPARING : ROLLOUT_HOLDING, "");
        return UINT64_MAX;
    }
    if (self->now_ms >= rollout->prepare_ms) {
        const bool has_asked = runner_feed_question(self, FRAME_PREPARE, &rollout->current.id);
        rollout->prepare_ms =
            self->now_ms + (has_asked ? RECHECK_MS : PREPARE_MS + random_below(&self->random, RECHECK_MS));
    }
    return rollout->prepare_ms;
}

// Returns true if this node runs an older version than the fallback, and is still getting that. A trial would
// leave it without a way back.
static bool awaits_fallback(const struct schedule *schedule, const struct job *job)
{
    const struct job_rollout *rollout = job->rollout;
    if (!rollout->names_fallback || !rollout->goes_back || !rollout->own.version ||
        rollout->record.outcome != ROLLOUT_OPEN)
        return false;
    if (!rollout->fallback.number) // its record may never come
        return schedule->self->now_ms < rollout->begun_ms + CONTACT_MS;
    return rollout->own.version < rollout->fallback.number &&
           keeper_fetches_fallback(&schedule->ledger->contents, job);
}

static void on_prepared(struct schedule *schedule, struct job *job, const struct frame *frame)
{
    const enum reason_code code = reason_code(frame->reason);
    if (frame->ok && awaits_fallback(schedule, job)) {
        move(schedule, job, ROLLOUT_PREPARING, REASON_CONST(WAITS_FOR_FALLBACK));
        job->rollout->prepare_ms = schedule->self->now_ms + PREPARE_MS;
    } else if (frame->ok) {
        move(schedule, job, ROLLOUT_READY, "");
    } else if (frame->denied.rule == FRAME_RULE_NOT_NOW) {
        move(schedule, job, ROLLOUT_HOLDING, frame->reason);
    } else if (code != REASON_NONE && code != REASON_WAITS_FOR_FILES &&
               (frame->denied.rule != FRAME_RULE_PENDING || code == REASON_FILES_UNREACHABLE ||
                reason_class(frame->reason) == REASON_CLASS_OBSTACLE)) {
        move(schedule, job, ROLLOUT_BLOCKED, frame->reason);
    } else {
        if (code == REASON_WAITS_FOR_FILES || job->rollout->own.phase == ROLLOUT_UNKNOWN)
            move(schedule, job, ROLLOUT_PREPARING, frame->reason);
        job->rollout->prepare_ms = schedule->self->now_ms + PREPARE_MS;
    }
}

void trial_on_frame(struct schedule *schedule, const struct frame *frame)
{
    struct run *run = frame->kind == FRAME_CHECKED ? runs_find(schedule->runs, &frame->run) : NULL;
    struct job *job =
        run ? jobs_find(schedule->jobs, run->job) : jobs_find_by_definition(schedule->jobs, &frame->record);
    if (run)
        run->is_checked = true;
    if (!job || !job->rollout)
        return;
    if (!run && job->rollout->own.phase <= ROLLOUT_READY && !job->spec.is_paused)
        on_prepared(schedule, job, frame);
    timer_hasten(&schedule->self->timers, &job->rollout->timer);
}

void trial_on_answer(struct schedule *schedule, struct job *job, bool is_admitted)
{
    struct job_rollout *rollout = job->rollout;
    const bool resumes = rollout->own.phase == ROLLOUT_INTERRUPTED;
    rollout->is_informed = true;
    if (rollout->record.outcome == ROLLOUT_REJECTED)
        return;
    rollout->interruption_count += resumes;
    if (resumes && rollout->interruption_count >= INTERRUPTION_COUNT_MAX)
        move(schedule, job, ROLLOUT_FAILED, REASON_CONST(RELEASE_INTERRUPTED));
    else if (resumes || (is_admitted && rollout->own.phase == ROLLOUT_READY))
        move(schedule, job, ROLLOUT_TRIAL, "");
}

// --- the trial ---

// Returns why the run of a service does not count as the current version, or NULL if it does. After a revert,
// the fallback is that version, but may never have been checked on this node.
static const char *find_difference(const struct run *run, const struct job_rollout *rollout)
{
    const bool lacks_check = rollout->has_check && rollout->own.phase < ROLLOUT_FAILED &&
                             !hash_equal(&rollout->good, &run->command) &&
                             !run_id_equal(&rollout->own.run, &run->id);
    if (lacks_check || !hash_equal(&run->command, &rollout->current.digest))
        return REASON_CONST(SERVICE_EDITED);
    return run->secrets_stamp < rollout->current.secrets_stamp ? REASON_CONST(SERVICE_SECRET_CHANGED) : NULL;
}

static bool is_due_back(const struct self *self, const struct job_rollout *rollout)
{
    return rollout->back_ms && self->now_ms >= rollout->back_ms;
}

const char *trial_find_stop_reason(const struct schedule *schedule, struct job *job, const struct run *run)
{
    const struct job_rollout *rollout = rollout_follow(schedule->jobs, job);
    const struct rollout_version *wanted = rollout_choose(schedule->jobs, job);
    if (wanted != &rollout->fallback)
        return wanted && rollout_has_turn(schedule->jobs, job) ? find_difference(run, rollout) : NULL;

    // A node that has missed the fallback keeps what has passed there, because it could not return to that.
    const bool has_passed = hash_equal(&run->command, &rollout->good);
    if (hash_equal(&run->command, &wanted->digest) || (has_passed && rollout->own.version < wanted->number))
        return NULL;
    // A release that an edit has superseded stays until the node's turn, or the restart would exceed the
    // stage.
    return rollout->own.phase == ROLLOUT_FAILED || is_due_back(schedule->self, rollout)
               ? REASON_CONST(SERVICE_ROLLED_BACK)
               : NULL;
}

void trial_on_launch(struct schedule *schedule, struct job *job, struct run *run)
{
    struct job_rollout *rollout = rollout_refresh(schedule->jobs, job);
    if (!rollout || !run_version_is_of_schedule(job, &run->key))
        return;
    const struct rollout_version *version = !job->spec.is_service
                                                ? rollout_find_ensured(schedule->jobs, job, &run->key.cause)
                                                : rollout_choose(schedule->jobs, job);
    if (!version && !job->spec.is_service) // a manual run
        return;
    if (!version) // the start was claimed before the edit
        version = rollout->fallback_selects_self ? &rollout->fallback : &rollout->current;
    if (job->spec.is_service)
        note_version(schedule, job, version);
    else if (version == &rollout->current && rollout->own.phase < ROLLOUT_FAILED)
        move(schedule, job, ROLLOUT_TRIAL, "");
    if (!job->spec.is_service) // the fallback counts only after its success, in review_undoing()
        run->ensured_version = version == &rollout->current ? version->number : 0;
    run->start.definition = version->id;
    // The last good version of the fleet is checked where it has failed, so that it cannot look healthy
    // there.
    run->start.is_trial = version == &rollout->current ? rollout->own.phase != ROLLOUT_COMMITTED
                                                       : hash_equal(&rollout->failed, &version->digest);
    run->is_checked = !run->start.is_trial;
    run->command = version->digest;
    if (run->start.is_trial && rollout->own.phase == ROLLOUT_TRIAL)
        rollout->own.run = run->id;
}

void trial_on_start(struct schedule *schedule, struct job *job, const struct run *run)
{
    if (!job || !job->rollout || !run->ensured_version)
        return;
    job->rollout->own.version = run->ensured_version;
    publish(schedule, job);
}

// Returns the uptime within which the end of a service undoes its commit.
static int64_t probation_ms(const struct definition *definition)
{
    return SERVICES_STABLE_MS + (int64_t)definition->stages.wait_ms +
           (definition->check ? 2 * definition_check_limit_ms(definition) : 0);
}

void trial_on_result(struct schedule *schedule, struct job *job, const struct run *run,
                     const struct ledger_result *result)
{
    struct job_rollout *rollout = rollout_follow(schedule->jobs, job);
    if (!rollout)
        return;
    timer_hasten(&schedule->self->timers, &rollout->timer);
    if (result->status == LEDGER_DENIED && run->start.is_trial && rollout->own.phase == ROLLOUT_TRIAL) {
        rollout->own.version = 0;
        rollout->prepare_ms = schedule->self->now_ms + RECHECK_MS;
        move(schedule, job, ROLLOUT_BLOCKED, run->ended.reason);
    }
    if (!job->spec.is_service && run_id_equal(&run->id, &rollout->own.run) &&
        rollout->own.phase == ROLLOUT_TRIAL)
        reason_copy(rollout->reason, sizeof rollout->reason, run->ended.reason); // for review_ensured()
    if (!job->spec.is_service || find_difference(run, rollout) ||
        !(result->status == LEDGER_OK || ledger_status_is(result->status, LEDGER_IS_COMMAND_FAILURE)))
        return;
    if (rollout->own.phase ==
        ROLLOUT_COMMITTED) { // too soon, if the same process ends while others are to follow
        if (rollout->record.is_proven || !run_id_equal(&run->id, &rollout->own.run) ||
            result->ended_ms - result->started_ms >= probation_ms(jobs_definition(schedule->jobs, job)))
            return;
        rollout->good = (struct hash){0};
    }
    if (rollout->own.phase == ROLLOUT_FAILED)
        return;
    rollout->own.run = run->id;
    move(schedule, job, ROLLOUT_FAILED,
         run->ended.reason[0] ? run->ended.reason
                              : reason_make(REASON_RELEASE_EXITED, result->exit_code).packed);
}

static uint64_t review_service(struct schedule *schedule, struct job *job, struct run *run)
{
    const struct self *self = schedule->self;
    struct job_rollout *rollout = job->rollout;
    if (trial_find_stop_reason(schedule, job, run))
        runs_check_now(schedule->runs, run);
    if (find_difference(run, rollout) || rollout->record.outcome == ROLLOUT_REJECTED)
        return UINT64_MAX;
    note_version(schedule, job, &rollout->current);
    if (rollout->own.phase == ROLLOUT_COMMITTED ||
        (definition_check_line(jobs_definition(schedule->jobs, job)) && !run->is_checked))
        return UINT64_MAX;
    const uint64_t trial_ms = rollout->own.phase == ROLLOUT_FAILED ? SERVICES_STABLE_MS : DEFINITION_TRIAL_MS;
    const uint64_t uptime_ms = runs_uptime_ms(schedule->runs, run);
    if (uptime_ms < trial_ms)
        return self->now_ms + trial_ms - uptime_ms;
    move(schedule, job, ROLLOUT_COMMITTED, "");
    return UINT64_MAX;
}

// A job with `ensure` is back on its last good version only when that has succeeded again.
static void review_undoing(struct schedule *schedule, struct job *job, enum ledger_status status)
{
    struct job_rollout *rollout = job->rollout;
    if (status == LEDGER_OK) {
        note_version(schedule, job, &rollout->fallback);
    } else if (rollout->own.version > rollout->fallback.number &&
               rollout_choose(schedule->jobs, job) == &rollout->fallback &&
               rollout->own.phase >= ROLLOUT_FAILED) {
        rollout->own.version = 0;
        move(schedule, job, ROLLOUT_FAILED,
             reason_make(REASON_RELEASE_NOT_UNDONE, rollout->fallback.number, ledger_status_text(status))
                 .packed);
    }
}

static void review_ensured(struct schedule *schedule, struct job *job)
{
    const struct rollout_version *current = &job->rollout->current;
    const struct ensured_version *last = ensured_get(schedule->sources, job->name);
    const struct rollout_version *ended =
        last->status == LEDGER_OPEN ? NULL : rollout_find_ensured(schedule->jobs, job, &last->cause);
    if (ended == &job->rollout->fallback)
        review_undoing(schedule, job, last->status);
    if (ended != current || last->secrets_stamp != current->secrets_stamp)
        return;
    if (last->status != LEDGER_CANCELLED) // only trial_on_start() knows whether such a run had started
        note_version(schedule, job, current);
    if (last->status == LEDGER_OK) {
        move(schedule, job, ROLLOUT_COMMITTED, "");
    } else if (job->rollout->own.phase != ROLLOUT_FAILED) {
        struct reason why = reason_make(REASON_RELEASE_RUN_ENDED, ledger_status_text(last->status));
        reason_append(&why, job->rollout->reason);
        move(schedule, job, ROLLOUT_FAILED, why.packed);
    }
}

// Returns the time at which this node leaves a rejected release, or UINT64_MAX once that has come. A service
// that works here waits for its stage, so that the nodes do not all restart at once.
static uint64_t review_rejection(struct schedule *schedule, struct job *job)
{
    struct job_rollout *rollout = job->rollout;
    const enum rollout_phase phase = rollout->own.phase;
    if (!rollout->back_ms) { // the arbiter's answer brings the stage
        rollout->back_ms = schedule->self->now_ms + CONTACT_MS;
        rollout->report_count = 0;
    }
    if (!job->spec.is_service || !job->run_count || (phase > ROLLOUT_READY && phase != ROLLOUT_COMMITTED))
        rollout->back_ms = MIN_OF(rollout->back_ms, schedule->self->now_ms);
    if (!is_due_back(schedule->self, rollout))
        return rollout->back_ms;
    if (hash_equal(&rollout->good, &rollout->current.digest)) {
        rollout->good = (struct hash){0};
        publish(schedule, job);
    }
    return UINT64_MAX;
}

uint64_t trial_review(struct schedule *schedule, struct job *job)
{
    struct job_rollout *rollout = job->rollout;
    const bool is_rejected = rollout->record.outcome == ROLLOUT_REJECTED;
    uint64_t next_ms = is_rejected ? review_rejection(schedule, job) : UINT64_MAX;
    if (!job->spec.is_service)
        review_ensured(schedule, job);
    else if (schedule->self->now_ms >= rollout->begun_ms + CONTACT_MS)
        rollout->is_informed = true;
    else
        next_ms = MIN_OF(next_ms, rollout->begun_ms + CONTACT_MS);

    for (size_t i = 0; job->spec.is_service && job->run_count && i < schedule->runs->count; i++) {
        struct run *run = schedule->runs->items[i];
        if (run->progress.state != ATTEMPT_RUNNING || run->stop_reason ||
            run->incarnation != job->incarnation || strcmp(run->job, job->name) != 0)
            continue;
        const uint64_t passes_ms = review_service(schedule, job, run);
        next_ms = MIN_OF(next_ms, passes_ms);
    }

    if (job->spec.is_service && !job->run_count && rollout->is_informed &&
        !rollout_choose(schedule->jobs, job))
        note_version(schedule, job, &(struct rollout_version){0});
    if (schedule->self->drained && !job->run_count && rollout->own.phase == ROLLOUT_TRIAL)
        move(schedule, job, ROLLOUT_HOLDING, REASON_CONST(DRAINED));
    if (!rollout_is_staged(job))
        trial_on_answer(schedule, job, false);
    const uint64_t prepare_ms =
        rollout->own.phase <= ROLLOUT_READY && !is_rejected ? prepare(schedule, job) : UINT64_MAX;
    return MIN_OF(next_ms, prepare_ms);
}
