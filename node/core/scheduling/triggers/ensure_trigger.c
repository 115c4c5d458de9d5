// ensure_trigger.c - starts a job with `ensure` whenever this node owes the version that its rollout wants.
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/causes/ensured_versions.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"

#include "node/core/jobs/job/job_rollout.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/ensure_cause.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "proto/reason/reason.h"

enum {
    REPEAT_MS = 10 * 60 * 1000, // between the runs of a version that are denied or missed
    HOLD_RECORD_MS = 30 * 1000, // a shorter hold gets no record, since a secret may arrive just after its job
};

// Skips the waiting attempts of earlier versions, whose retries or files would hold up the current one.
static void skip_outdated(struct schedule *schedule, struct job *job)
{
    for (size_t i = job->pending.count; i-- > 0;) {
        if (run_kind_of_key(&job->pending.items[i].key) != RUN_EVENT)
            continue;
        schedule_skip(schedule, job, &job->pending.items[i], REASON_CONST(VERSION_OUTDATED));
        (void)jobs_remove_pending(schedule->jobs, job, i);
    }
}

// Returns true if the version's run has ended without a verdict on its command. Stores a verdict that no
// result has brought: a cancellation, the poison-job guard, or the total time limit.
static bool needs_another_run(struct schedule *schedule, const struct job *job,
                              struct ensured_version *version)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct attempts_key key = cause_key(schedule->sources, job, 0, &version->cause);
    const struct attempts_row *run = attempts_find(&job->attempts, &key);
    if (!run)
        return true;
    const enum ledger_status status = run_task_of_attempts(definition, run).status;
    if (run->skip == LEDGER_CANCELLED || run->skip == LEDGER_LOST ||
        (definition->total_limit_ms && ledger_status_is(status, LEDGER_IS_COMMAND_FAILURE)))
        ensured_store(schedule->sources, version, status);
    return status != LEDGER_OPEN && version->status == LEDGER_OPEN;
}

// Returns true while a suspension, a blackout or a missing secret keeps this node from running the job. Sets
// the status and reason for the skip record.
static bool find_hold(const struct schedule *schedule, const struct job *job, enum ledger_status *ret_status,
                      struct reason *out)
{
    const struct self *self = schedule->self;
    const struct directory_node *node = directory_find(&self->directory, &self->id);
    const char *blackout = blackout_reason(job, 0, self->wall_ms);
    *ret_status = job->suspension ? job->suspension->status : blackout ? LEDGER_SKIPPED : LEDGER_BLOCKED;
    if (job->suspension || blackout)
        reason_append(out, job->suspension ? job->suspension->reason : blackout);
    else if (node)
        *out = jobs_explain_secrets(schedule->jobs, jobs_definition(schedule->jobs, job), node);
    return job->suspension || out->packed[0];
}

// Returns true if the version has been owed for `wait_ms`, and no newer one is likely to be on its way.
static bool is_settled(const struct schedule *schedule, const struct job *job,
                       struct ensured_version *version, uint64_t wait_ms)
{
    const uint64_t now_ms = schedule->self->now_ms;
    if (!version->owed_ms)
        version->owed_ms = now_ms;
    return now_ms - version->owed_ms >= wait_ms &&
           !sync_may_concern(schedule->net, stamp_wall_ms(job->row->active->stamp), version->owed_ms);
}

// Gives the current version a new run, and returns its key.
static struct attempts_key open_run(struct schedule *schedule, struct job *job,
                                    struct ensured_version *version, const struct rollout_version *wanted)
{
    struct self *self = schedule->self;
    version->cause = ensure_cause(wanted->release, &self->id, random_u64(&self->random));
    version->secrets_stamp = wanted->secrets_stamp;
    version->owed_ms = 0;
    ensured_store(schedule->sources, version, LEDGER_OPEN);
    return cause_key(schedule->sources, job, 0, &version->cause);
}

enum version_state {   // of the job's current version on this node
    VERSION_NEW,       // has no run yet
    VERSION_UNDECIDED, // has a run, but no verdict on its command
    VERSION_DECIDED,
};

static enum version_state state_of(const struct schedule *schedule, const struct rollout_version *wanted,
                                   const struct ensured_version *version)
{
    if (!ensure_cause_matches(&version->cause, wanted->release, &schedule->self->id) ||
        version->secrets_stamp != wanted->secrets_stamp)
        return VERSION_NEW;
    return version->status == LEDGER_OPEN ? VERSION_UNDECIDED : VERSION_DECIDED;
}

// Returns true if the version may get a run now, or the record that it `is_held`.
static bool is_turn(struct schedule *schedule, struct job *job, struct ensured_version *version, bool is_held)
{
    if (job->pending.count || job->run_count || schedule->self->now_ms < version->repeat_ms)
        return false;
    const bool is_ready =
        is_settled(schedule, job, version, is_held ? HOLD_RECORD_MS : 0) &&
        (is_held ? schedule_clock_is_settled(schedule, job) : schedule_can_claim(schedule, job));
    if (!is_ready)
        jobs_wake(schedule->jobs, job);
    return is_ready;
}

void triggers_scan_ensure(struct schedule *schedule, struct job *job)
{
    const struct rollout_version *wanted =
        rollout_follow(schedule->jobs, job) ? rollout_choose(schedule->jobs, job) : NULL;
    if (!wanted) {
        if (job->rollout && job->rollout->is_informed)
            skip_outdated(schedule, job);
        return;
    }
    struct ensured_version *version = ensured_get(schedule->sources, job->name);
    const enum version_state state = state_of(schedule, wanted, version);
    if (state == VERSION_DECIDED) {
        if (!outcomes_of(job)->last.due_ms) // a failure stays in `status` after its record is gone
            outcomes_add(job, version->status, version->ended_ms, "");
        return;
    }
    if (state == VERSION_NEW)
        skip_outdated(schedule, job);
    enum ledger_status status;
    struct reason hold = {0};
    const bool is_held = find_hold(schedule, job, &status, &hold);
    if (is_held || state == VERSION_NEW)
        version->repeat_ms = 0;
    // A hold gets a record only in place of a version's first run.
    const bool is_owed = state == VERSION_NEW || (needs_another_run(schedule, job, version) && !is_held);
    if (!is_owed || !is_turn(schedule, job, version, is_held))
        return;
    const struct attempts_key key = open_run(schedule, job, version, wanted);
    if (is_held) {
        schedule_close(schedule, job, &key, status, hold.packed);
        return;
    }
    version->repeat_ms = schedule->self->now_ms + REPEAT_MS;
    schedule_fire(schedule, job, &key);
}
