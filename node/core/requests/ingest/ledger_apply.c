#include "node/core/requests/ingest/ledger_apply.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/clock_offset.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/calendar/due_times.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/causes/open_joins.h"
#include "node/core/jobs/causes/run_parameters.h"
#include "node/core/jobs/causes/stored_joins.h"
#include "node/core/jobs/content/file_keeper.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/lost_requests.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/requests/ingest/audit_gate.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/reconcile/removed_triggers.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/retry_backoff.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/ids.h"
#include "proto/record/ledger_records.h"

// Returns true if this node keeps the occurrence in memory. For a job that runs on every node, it keeps only
// its own occurrences; for any other job, it keeps all. Both kinds are kept for an earlier schedule, since
// the job may have been of the other kind then.
static bool is_tracked(const struct ingest *ingest, const struct job *job,
                       const struct ledger_occurrence *subject, const struct node_id *signer)
{
    bool is_current = jobs_find_trigger(job, subject->schedule_version, subject->trigger) ||
                      subject->trigger == OCCURRENCE_RUN_REQUEST;
    bool is_per_node =
        node_id_equal(&subject->target, &ingest->self->id) && node_id_equal(signer, &ingest->self->id);
    bool is_shared = run_target_of(&subject->target) == RUN_ANY_NODE || jobs_is_task(job, &subject->target);
    return is_current ? (job->spec.is_per_node ? is_per_node : is_shared) : is_per_node || is_shared;
}

// Returns the occurrence's job if this node tracks the occurrence, otherwise NULL.
static struct job *job_of(struct ingest *ingest, const struct ledger_occurrence *occurrence,
                          const struct node_id *signer)
{
    struct job *job = jobs_find_incarnation(ingest->jobs, occurrence->job, occurrence->incarnation);
    return job && is_tracked(ingest, job, occurrence, signer) ? job : NULL;
}

// --- plausibility checks ---

static bool is_self(const struct ingest *ingest, const struct node_id *id)
{
    return node_id_equal(id, &ingest->self->id);
}

// Returns true if the record's signer is in the node directory and not expelled. The signer need not be the
// job's owner.
static bool is_valid_signer(const struct ingest *ingest, const struct node_id *signer)
{
    const struct directory_node *node = directory_find(&ingest->self->directory, signer);
    return node && !node->is_revoked;
}

// Returns true if an expelled node signed the row and its due time is in the past. Such rows are still
// applied: most expelled nodes were simply replaced, and the runs that they made must not be repeated.
static bool is_expelled_history(const struct ingest *ingest, const struct event_row *row)
{
    const struct directory_node *node = directory_find(&ingest->self->directory, &row->signer);
    return node && !node->is_purged && row->kind != EVENT_ROW_CURSOR &&
           row_last_due_ms(row) <= ingest->self->wall_ms;
}

static bool is_near(const struct ingest *ingest, int64_t due_ms)
{
    return due_ms <= clock_horizon_ms(ingest->self);
}

bool ledger_apply_is_from_future(const struct ingest *ingest, const struct event_row *row)
{
    const struct ledger_occurrence *subject = row_occurrence(row);
    bool has_cause = subject && run_kind_of(subject) != RUN_CALENDAR;
    // A row counts as dated in the future only if the local clock is known to be right. Otherwise our clock,
    // not the writer's, may be wrong.
    return clock_is_sure(ingest->self) && !has_cause &&
           row_last_due_ms(row) > ingest->self->wall_ms + CLOCK_BACK_MS;
}

// Returns `due_ms`, or the current time if that is earlier. While the database is loading, returns `due_ms`
// unchanged, because the local clock may be wrong.
static int64_t clamp_to_now(const struct ingest *ingest, int64_t due_ms)
{
    return ingest->self->is_ready ? MIN_OF(due_ms, ingest->self->wall_ms) : due_ms;
}

// Returns true if the claim is for a time at which the job really is due, as far as this node knows the
// schedule. A claim that covers several due times must cover consecutive ones.
static bool is_due(const struct job *job, const struct ledger_claim *claim)
{
    const struct ledger_occurrence *subject = &claim->occurrence;
    if (run_kind_of(subject) != RUN_CALENDAR ||
        !jobs_find_trigger(job, subject->schedule_version, subject->trigger) ||
        !job->triggers[subject->trigger].compiled)
        return claim->count == 1 || (subject->schedule_version != job->spec.schedule_version &&
                                     !jobs_find_trigger(job, subject->schedule_version, subject->trigger));
    const struct trigger_state *state = &job->triggers[subject->trigger];
    int64_t shift_ms = local_due_claim_shift_ms(job, claim);
    if (shift_ms) // the signer has other rules for the time zone
        return claim->count == 1 && trigger_is_due(due_trigger(state->compiled), subject->due_ms + shift_ms);
    return (claim->count == 1 || claim->step_ms == state->block_step_ms) &&
           due_is(state->compiled, subject->due_ms);
}

// Returns false if the claim was written longer before its due time than an honest owner would write it.
// Without this check a node could claim due times far in advance, and have those claims accepted once it
// became the owner.
static bool is_in_time(const struct ledger_claim *claim)
{
    int64_t due_ms = claim->occurrence.due_ms, more_ms = (int64_t)((claim->count - 1) * claim->step_ms);
    return run_kind_of(&claim->occurrence) != RUN_CALENDAR ||
           due_ms + more_ms <= claim->at_ms + SCHEDULE_AHEAD_MS + COALESCE_BLOCK_MS;
}

// Returns true if the claim is valid. Among other things, its epoch must come from the signer's own takeover,
// and a claim that assigns the run to another node must cover only a single due time.
static bool is_valid_claim(const struct job *job, const struct ledger_claim *claim,
                           const struct node_id *signer)
{
    bool is_for_one =
        node_id_equal(&claim->executor, signer) || (claim->count == 1 && !job->spec.is_per_node);
    return claim->epoch.number && node_id_equal(&claim->epoch.node, signer) && is_for_one &&
           is_in_time(claim) && (is_due(job, claim) || run_version_may_be_rival(job, &claim->definition)) &&
           run_id_fits_claim(claim);
}

static size_t quota_below(const struct ingest *ingest, size_t excess_max)
{
    return ingest->jobs->excess_attempts > excess_max ? LEDGER_APPLY_PER_SIGNER_LOW
                                                      : LEDGER_APPLY_PER_SIGNER_MAX;
}

// Returns how many further attempts the tasks of a fan-out run may take. A worker never owns a rollout over
// others.
static size_t quota_for_tasks(const struct ingest *ingest, const struct job *job,
                              const struct node_id *signer)
{
    enum { ROLLOUT_COUNT = 4096, NODE_COUNT = 8 };
    if (job->spec.has_each && job->row)
        return (size_t)LIMIT_ITEM_COUNT_MAX * (1 + retry_attempts_max(jobs_definition(ingest->jobs, job)));
    if (job->spec.fanout_kind != SPREAD_ROLLING)
        return job->spec.fanout_kind ? 2 * SPREAD_COUNT_MAX : 0;
    return ROLLOUT_COUNT +
           (fleet_is_worker(ingest->fleet, signer) ? 0 : NODE_COUNT * ingest->self->directory.nodes.count);
}

// Makes room in memory for `count` more attempts of `signer`. At the limit, the signer's oldest finished
// occurrences give way, since they are on disk. Returns false if the limit is taken up by unfinished ones.
static bool reserve_quota(struct ingest *ingest, struct job *job, const struct node_id *signer,
                          uint32_t count)
{
    if (!count)
        return true;
    const size_t task_count = quota_for_tasks(ingest, job, signer);
    const size_t kept_count = task_count + quota_below(ingest, LEDGER_APPLY_MANY_COUNT);
    const bool has_room = is_self(ingest, signer) || job->attempts.attempt_bound + count <= kept_count;
    const size_t needed = has_room ? 0 : attempts_count_of(&job->attempts, signer) + count;
    if (needed > kept_count) {
        // Evict an eighth more than necessary, so that not every record has to do this.
        attempts_evict_oldest(&job->attempts, signer, needed - kept_count + kept_count / 8);
        if (attempts_count_of(&job->attempts, signer) + count >
            task_count + quota_below(ingest, LEDGER_APPLY_FLOOD_COUNT)) {
            ingest->self->rejected++;
            return false;
        }
    }
    jobs_count_attempts(ingest->jobs, job);
    return true;
}

// Returns how many of the runs in a claim or result are not in the job's attempt table. The others need no
// quota: refusing the result of a known claim would leave that claim open.
static uint32_t count_new_runs(const struct job *job, const struct event_row *row)
{
    struct row_run run;
    uint32_t count = 0;
    for (uint32_t i = 0; row_run(row, i, &run); i++) {
        const struct attempts_key key = attempts_key_of(row_occurrence(row), run.due_ms);
        const struct attempts_row *due = attempts_find(&job->attempts, &key);
        count += !due || !attempts_find_attempt(due, &run.id);
    }
    return count;
}

// Returns an upper bound on how far the node's clock is ahead of this one, from probe measurements.
static int64_t ahead_ms(const struct ingest *ingest, const struct node_id *id)
{
    const struct members_node *node = members_find(gossip_members(ingest->fleet->gossip), id);
    // The node's clock has not been measured, for example because it just restarted. Assume that any previous
    // offset still holds, and add a margin.
    if (!node || !node->clock.known)
        return LEDGER_APPLY_UNMEASURED_MS + (node ? MAX_OF(node->clock_before_ms, 0) : 0);
    return MAX_OF(node->clock.offset_ms, 0) +
           (int64_t)clock_offset_uncertainty_ms(&node->clock, ingest->self->now_ms);
}

// Returns the latest due time for which this node accepts an outcome from `signer`. That is the current time,
// plus an allowance for clock skew if the signer is the job's owner or a node that our takeover is querying.
// There is no limit while the database is loading. After that, the limit also applies to this node's own
// records, because peers may send back records that it wrote while its clock was wrong.
static int64_t outcome_limit_ms(const struct ingest *ingest, const struct job *job,
                                const struct node_id *signer)
{
    bool is_queried = node_id_equal(signer, &job->ownership.promised.node) || jobs_find_queried(job, signer);
    if (!ingest->self->is_ready)
        return INT64_MAX;
    return ingest->self->wall_ms + (is_queried ? ahead_ms(ingest, signer) : 0);
}

// Returns how many of the claim's due times to accept, counted from its first. Future due times are accepted
// only if the signer is the job's owner.
static uint32_t claimed_count(const struct ingest *ingest, const struct job *job,
                              const struct ledger_claim *claim, const struct node_id *signer)
{
    int64_t first_ms = claim->occurrence.due_ms, until_ms = outcome_limit_ms(ingest, job, signer);
    if (until_ms == INT64_MAX || node_id_equal(signer, &job->ownership.promised.node))
        return claim->count;
    if (first_ms > until_ms)
        return 0;
    return claim->count == 1 ? 1
                             : (uint32_t)MIN_OF((uint64_t)(until_ms - first_ms) / claim->step_ms + 1,
                                                (uint64_t)claim->count);
}

// --- applying records ---

static bool follows_cursor(const struct job *job, const struct trigger_state *state, int64_t first_ms)
{
    int64_t next_ms;
    // Without a compiled calendar the next due time is unknown. If the cause is a missing time zone, assume
    // that there are other due times between the cursor and `first_ms`.
    if (!state->compiled)
        return state->end_period_ms || !job->spec.zone_tag;
    return !due_next(state->compiled, state->cursor.decided_ms, &next_ms) || next_ms >= first_ms;
}

// Returns true if a record from `signer` proves that all earlier due times of the trigger were claimed or
// skipped too. This is assumed for the owner's records of past due times, and for this node's own records
// while they are loaded from disk. Any other record says nothing about earlier due times.
static bool covers_earlier(const struct ingest *ingest, const struct job *job, const struct node_id *signer,
                           int64_t decided_ms)
{
    bool is_owner = node_id_equal(signer, &job->ownership.promised.node);
    return ingest->self->is_ready
               ? is_owner && !is_self(ingest, signer) && decided_ms <= ingest->self->wall_ms
               : is_owner || is_self(ingest, signer);
}

// Returns true if the row was written over 30 min after its last due time. The writer's clock may have been
// ahead, so such a row does not prove that earlier due times were handled. The check does not use the local
// clock, which may be wrong during loading.
static bool is_long_after(const struct event_row *row)
{
    return row_written_ms(row) - CLOCK_BACK_MS > row_last_due_ms(row);
}

static struct trigger_state *trigger_of(struct job *job, const struct ledger_occurrence *subject)
{
    bool is_current = jobs_find_trigger(job, subject->schedule_version, subject->trigger);
    return is_current && run_kind_of(subject) == RUN_CALENDAR && !jobs_is_task(job, &subject->target)
               ? &job->triggers[subject->trigger]
               : NULL;
}

// Advances the trigger's cursor, the time up to which all due times are handled, to account for a ledger
// record. The cursor moves only if no due time is passed over: the record must be for the very next due time,
// or imply that all earlier ones were handled (`covers_all`). Does nothing if this node owns the job.
static void raise_cursor(const struct ingest *ingest, struct job *job,
                         const struct ledger_occurrence *subject, int64_t decided_ms, bool covers_all)
{
    struct trigger_state *state = trigger_of(job, subject);
    if (!state || job->ownership.role == OWNER_STATE_OWNER ||
        (ingest->self->is_ready && !is_near(ingest, decided_ms)))
        return;
    if (covers_all || follows_cursor(job, state, subject->due_ms))
        cursor_merge(state, decided_ms);
}

// If a record is dated far in the future, lowers the timestamps kept for it to the current time. Start times
// and retry delays are computed from them, and would otherwise lie far in the future too.
static void correct_times(const struct ingest *ingest, struct job *job, int64_t written_ms)
{
    if (written_ms > ingest->self->wall_ms + CLOCK_FAR_MS && clock_is_known(ingest->self))
        attempts_clamp_times(&job->attempts, ingest->self->wall_ms);
}

// Returns true if the job's calendar has the claim's due times, so that the owner will come to them by
// itself.
static bool is_in_calendar(struct job *job, const struct ledger_claim *claim)
{
    const struct trigger_state *state = trigger_of(job, &claim->occurrence);
    return state && state->compiled && is_due(job, claim);
}

static void apply_claim(struct ingest *ingest, struct job *job, const struct event_row *row,
                        enum late_claims_source source)
{
    struct ledger_claim claim = row->is.claim;
    // This node's stored claims were validated when written
    bool is_own = !ingest->self->is_ready && is_self(ingest, &row->signer);
    if (!is_own && !is_valid_claim(job, &claim, &row->signer))
        return;
    bool is_deferred = late_claims_defer(ingest, job, row, source);
    if (!is_deferred && !reserve_quota(ingest, job, &row->signer, count_new_runs(job, row)))
        return;
    if (!is_deferred && ingest->self->is_ready && job->ownership.role == OWNER_STATE_OWNER)
        owner_recheck_later(ingest->jobs, job);
    // Decide whether the claim implies that all earlier due times were handled, which is true only of the
    // owner's claims. Decide this before noting the claim's epoch, which could make its signer look like the
    // owner. The epochs must match too, as the claim may date from before the signer became the owner.
    bool covers_all = !is_long_after(row) && is_in_time(&claim) &&
                      covers_earlier(ingest, job, &row->signer, row_last_due_ms(row)) &&
                      (is_own || ledger_epoch_compare(&claim.epoch, &job->ownership.promised) == 0);
    if (is_own || is_valid_signer(ingest, &row->signer))
        takeover_note_epoch(ingest->takeovers, job, &claim.epoch);
    claim.count = claimed_count(ingest, job, &claim, &row->signer);
    if (claim.count < row->is.claim.count && !is_in_calendar(job, &row->is.claim))
        late_claims_note_deferred(job, claim.occurrence.due_ms);
    if (!is_deferred)
        attempts_claim(&job->attempts, &claim);
    if (!claim.occurrence.due_ms)
        member_events_restore(ingest->sources, &claim.occurrence.cause,
                              bytes_of(claim.member_change, sizeof claim.member_change),
                              claim.triggered_ms ? claim.triggered_ms : claim.at_ms);
    correct_times(ingest, job, claim.at_ms);
    if (ingest->self->is_ready && ledger_epoch_compare(&claim.epoch, &job->ownership.promised) != 0)
        return;
    // The claim of a concurrent edit that has lost needs an outcome, but says nothing about this schedule
    if (run_version_may_be_rival(job, &claim.definition) && !is_due(job, &row->is.claim))
        return;
    // By our zone rules, the claim may stand for an earlier due time than the one that it names.
    struct ledger_occurrence first = claim.occurrence;
    first.due_ms += MIN_OF(local_due_claim_shift_ms(job, &claim), 0);
    raise_cursor(ingest, job, &first, row_last_due_ms(row), covers_all);
    if (claim.count && (is_own || node_id_equal(&row->signer, &job->ownership.promised.node)))
        local_due_note_claim(job, &claim);
}

static void apply_result(struct ingest *ingest, struct job *job, const struct event_row *row)
{
    const struct ledger_result *result = &row->is.result;
    const struct attempts_key key = attempts_key_of(&result->occurrence, result->occurrence.due_ms);
    // Ignore a result signed with our own key while that run is still in progress here. It comes from a clone
    // of this node (clone/clone_detection.h), which reports the runs in its copy of our database as lost.
    if (ingest->self->is_ready && is_self(ingest, &row->signer) && runs_has(ingest->runs, &result->run))
        return;
    bool is_owned =
        ingest->self->is_ready && job->ownership.role == OWNER_STATE_OWNER && !is_self(ingest, &row->signer);
    // Accept the result of a run that was in progress on another node when we took the job over, even if it
    // is dated in the future. That node's clock may be ahead of ours.
    bool is_awaited = is_owned && attempts_was_running(attempts_find(&job->attempts, &key), &result->run,
                                                       &job->ownership.epoch);
    if ((row_last_due_ms(row) > outcome_limit_ms(ingest, job, &row->signer) && !is_awaited) ||
        !reserve_quota(ingest, job, &row->signer, count_new_runs(job, row)))
        return;
    ledger_writer_apply_result(ingest->jobs, job, result, &row->signer);
    correct_times(ingest, job, ledger_result_ended_ms(result, 0));
    // Pass false, because a result does not prove that earlier due times were handled. After a disk failure,
    // a node may report a run although its claims for earlier due times were lost.
    raise_cursor(ingest, job, &result->occurrence, clamp_to_now(ingest, row_last_due_ms(row)), false);
    if (is_owned)
        schedule_run_ended(ingest->schedule, job, &key);
}

// Returns true if a clock that was far ahead has given up a run that may still start: a due time that is just
// about to come, an event or a run request. Such records stay on disk when the jump is undone.
static bool is_premature(const struct ingest *ingest, const struct ledger_skip *skip)
{
    const int64_t wall_ms = ingest->self->wall_ms;
    if (skip->at_ms <= wall_ms + CLOCK_BACK_MS)
        return false;
    if (skip->occurrence.due_ms)
        return skip->last_due_ms > wall_ms && skip->last_due_ms <= wall_ms + CLOCK_AHEAD_MS;
    // The clock is unchecked while the disk is loaded, which follows each jump back
    return skip->status == LEDGER_MISSED &&
           (ingest->self->is_ready ? clock_is_known(ingest->self) : !is_near(ingest, skip->at_ms));
}

static void apply_skip(struct ingest *ingest, struct job *job, const struct event_row *row,
                       enum signer_verdict verdict)
{
    const struct ledger_skip *skip = &row->is.skip;
    if (row_last_due_ms(row) > outcome_limit_ms(ingest, job, &row->signer) || is_premature(ingest, skip))
        return;
    // An old due time may still be queued, retried or rolling out. The owner knows that, and a bystander does
    // not.
    if (verdict == SIGNER_BYSTANDER && job->ownership.role == OWNER_STATE_OWNER)
        outcomes_add_skip(ingest->jobs, job, skip);
    else
        ledger_writer_apply_skip(ingest->jobs, job, skip);
    correct_times(ingest, job, skip->at_ms);
    const struct ledger_occurrence *subject = &skip->occurrence;
    struct trigger_state *state = trigger_of(job, subject);
    bool covers_all = !is_long_after(row) && covers_earlier(ingest, job, &row->signer, skip->last_due_ms);
    if (state && covers_all && !ingest->self->is_ready)
        cursor_note_loaded_skip(state, subject->due_ms);
    raise_cursor(ingest, job, subject, skip->last_due_ms, covers_all);
}

// Returns true if the cursor record was written by the job's current owner in its current epoch. The epoch is
// not checked if the cursor lies far in the past, since the due times before it have records of their own by
// now.
static bool is_from_owner(const struct ingest *ingest, const struct job *job, const struct event_row *row)
{
    return node_id_equal(&row->signer, &job->ownership.promised.node) &&
           (ledger_epoch_compare(&row->is.cursor.epoch, &job->ownership.promised) == 0 ||
            row->is.cursor.decided_ms < ingest->self->wall_ms - LEDGER_APPLY_OLD_CURSOR_MS);
}

// Applies a cursor record, which says that all of a trigger's due times up to some time were handled. Since
// it offers no evidence, it is trusted only if this node wrote it and is loading it from disk, or if it comes
// from the job's owner. The owner's time is reduced by CLOCK_HORIZON_MS, so that a recent due time counts as
// handled only once its own record arrives.
static void apply_cursor(struct ingest *ingest, const struct event_row *row)
{
    const struct ledger_cursor *cursor = &row->is.cursor;
    const struct ledger_occurrence subject = row_cursor_subject(cursor);
    struct job *job = job_of(ingest, &subject, &row->signer);
    bool is_own = is_self(ingest, &row->signer) && !ingest->self->is_ready;
    if (!job || (!is_own && !is_from_owner(ingest, job, row)))
        return;
    struct trigger_state *state = trigger_of(job, &subject);
    if (state && cursor->claimed_ms <= cursor->decided_ms)
        local_due_note(state, cursor->claimed_ms, cursor->local_ms);
    if (is_own)
        raise_cursor(ingest, job, &subject, cursor->decided_ms, true);
    else
        raise_cursor(ingest, job, &subject, cursor->decided_ms - CLOCK_HORIZON_MS,
                     covers_earlier(ingest, job, &row->signer, cursor->decided_ms - CLOCK_HORIZON_MS));
}

// Judges the row's signer. A previous owner may hand over its records in a takeover however late it is.
static enum signer_verdict judge_signer(const struct ingest *ingest, const struct event_row *row)
{
    const enum signer_verdict verdict = signer_check(ingest->jobs, row);
    const struct job *job = verdict == SIGNER_HISTORY_ONLY ? jobs_find(ingest->jobs, row_job(row)) : NULL;
    return job && row->kind != EVENT_ROW_SKIP && jobs_find_queried(job, &row->signer) ? SIGNER_SELECTED
                                                                                      : verdict;
}

// Lets a bystander's record of a blocked or expired run count for the job's health. The run's cause may have
// expired before this node saw it, so its age cannot be checked, and the record never keeps the run from
// starting.
static void note_unstarted(struct ingest *ingest, const struct event_row *row)
{
    const struct ledger_skip *skip = &row->is.skip;
    if (row->kind != EVENT_ROW_SKIP)
        return;
    // A step whose nodes are all offline has no other outcome, and the chain's clean-up waits for one.
    const bool is_later_step =
        !ledger_root_begins_with(&skip->root, skip->occurrence.due_ms, &skip->occurrence.cause);
    const bool ends_step =
        reason_find(skip->reason, REASON_STEP_GIVEN_UP) || (is_later_step && skip->status != LEDGER_SKIPPED);
    if (ends_step && run_target_of(&skip->occurrence.target) == RUN_ANY_NODE &&
        !signer_is_limited(ingest->jobs, row))
        completions_add(ingest->sources, row);
    if (skip->occurrence.due_ms)
        return;
    const bool has_expired =
        reason_code(skip->reason) == REASON_EXPIRED_WHILE_OFFLINE && skip->status == LEDGER_MISSED;
    struct job *job =
        has_expired || skip->status == LEDGER_BLOCKED
            ? jobs_find_incarnation(ingest->jobs, skip->occurrence.job, skip->occurrence.incarnation)
            : NULL;
    if (!job || !(has_expired || is_tracked(ingest, job, &skip->occurrence, &row->signer)))
        return;
    outcomes_add_skip(ingest->jobs, job, skip);
    lost_add_row(ingest->jobs, row);
    jobs_wake(ingest->jobs, job);
}

// Lets the outcome of a whole run count for the health of a per-node job, which does not track that run. It
// is a manual run from before the job ran on every node, or a run that no node started. So does this
// node's task if another node has recorded its expiry.
static void note_untracked(struct ingest *ingest, const struct event_row *row)
{
    const struct ledger_occurrence *subject = row_occurrence(row);
    struct job *job = jobs_find_incarnation(ingest->jobs, subject->job, subject->incarnation);
    const bool has_expired = outcomes_is_expired_task(ingest->jobs, row);
    if (!job || (run_target_of(&subject->target) != RUN_ANY_NODE && !has_expired) || subject->due_ms)
        return;
    if (row->kind == EVENT_ROW_RESULT)
        outcomes_add_result(ingest->jobs, job, &row->is.result);
    else if (row->kind == EVENT_ROW_SKIP)
        outcomes_add_skip(ingest->jobs, job, &row->is.skip);
}

void ledger_apply_late(struct ingest *ingest, const struct event_row *row, enum late_claims_source source)
{
    ingest->self->clock.has_future |= !is_near(ingest, row_last_due_ms(row));
    if (ingest->self->is_ready && row_occurrence(row))
        run_parameters_audit(ingest->self, row_parameters(row));
    if (ingest->self->is_ready && row_occurrence(row) && ingest->ledger->audit.is_kept &&
        fleet_is_worker(ingest->fleet, &row->signer))
        audit_gate_on_cause(ingest->self, row_occurrence(row), row_cause_record(row));
    if (row_is_private(row))
        return;
    // Treat a record as our own only if it is being loaded from our disk. A peer may send back a record that
    // we wrote while our clock was wrong and have since withdrawn.
    bool is_from_disk = !ingest->self->is_ready && is_self(ingest, &row->signer);
    bool is_member = is_from_disk || is_valid_signer(ingest, &row->signer);
    if (!is_from_disk &&
        !(is_member ? is_near(ingest, row_last_due_ms(row)) : is_expelled_history(ingest, row)))
        return;
    const enum signer_verdict verdict = judge_signer(ingest, row);
    if (!signer_counts(verdict)) {
        held_add(&ingest->held, ingest->jobs, row, verdict);
        ledger_apply_recheck(ingest);
        if (is_member && verdict == SIGNER_NOT_YET)
            note_unstarted(ingest, row);
        return;
    }
    if (!ingest->self->is_ready)
        removed_triggers_load(ingest->jobs, row);
    const struct ledger_occurrence *subject = row_occurrence(row);
    const bool is_outcome = row->kind == EVENT_ROW_RESULT || row->kind == EVENT_ROW_SKIP;
    // The run of an expelled node triggers too, so that the runner's denial is recorded. Its tasks and
    // summaries do not, because other nodes decide the outcome of those runs.
    if (is_outcome &&
        (is_member || (run_target_of(&subject->target) == RUN_ANY_NODE && !row_is_summary(row))))
        completions_add(ingest->sources, row);
    if (is_outcome && is_member) {
        stored_joins_add_tombstone(ingest->sources, row);
        if (row->kind == EVENT_ROW_SKIP)
            joins_note_unreached(ingest->sources, &row->is.skip);
        outcomes_add_node_row(ingest->jobs, row);
    }
    lost_add_row(ingest->jobs, row);
    struct job *job = subject && !row_is_summary(row) ? job_of(ingest, subject, &row->signer) : NULL;
    JOBS_WORK_ON(ingest->jobs, job);
    struct job *named =
        subject ? jobs_find(ingest->jobs, subject->job) : NULL; // also for the tasks of other nodes
    if (named)
        jobs_wake(ingest->jobs, named);
    if (is_member)
        run_record_on_row(ingest->jobs, row);
    if (named && row->kind == EVENT_ROW_RESULT &&
        (row->is.result.files.size_bytes || row->is.result.lists.size_bytes))
        keeper_add(&ingest->ledger->contents, bytes_of_text(named->name));
    else if (named && row->kind == EVENT_ROW_RESULT)
        keeper_review(&ingest->ledger->contents, named->name);
    if (row->kind == EVENT_ROW_CURSOR)
        apply_cursor(ingest, row);
    else if (job && row->kind == EVENT_ROW_CLAIM)
        apply_claim(ingest, job, row, source);
    else if (job && row->kind == EVENT_ROW_RESULT)
        apply_result(ingest, job, row);
    else if (job && row->kind == EVENT_ROW_SKIP)
        apply_skip(ingest, job, row, verdict);
    else if (subject && !row_is_summary(row))
        note_untracked(ingest, row);
}

void ledger_apply_row(struct ingest *ingest, const struct event_row *row)
{
    ledger_apply_late(ingest, row, LATE_CLAIMS_LIVE);
}

static void apply_released(void *ingest, const struct event_row *row)
{
    ledger_apply_late(ingest, row, LATE_CLAIMS_CATCH_UP);
}

static void release_held(void *context, struct timeout *timer)
{
    struct ingest *ingest = context;
    const uint64_t next_ms = held_release(&ingest->held, ingest->jobs, apply_released, ingest);
    timer_start_lazy(&ingest->self->timers, timer,
                     MAX_OF(next_ms, timer_next_second_ms(ingest->self->now_ms)), release_held, ingest);
}

void ledger_apply_recheck(struct ingest *ingest)
{
    timer_start_lazy(&ingest->self->timers, &ingest->held.timer, timer_next_second_ms(ingest->self->now_ms),
                     release_held, ingest);
}
