#include "node/core/requests/ingest/job_compile.h"

#include "crdt/authority_log.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/permission_check.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/state/time_zones.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/pinned_share.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/core/jobs/content/file_keeper.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/zone_agreement.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/jobs_retention.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/ingest/trigger_past.h"
#include "node/core/requests/ingest/zone_shares.h"
#include "node/core/requests/reconcile/removed_triggers.h"
#include "node/core/scheduling/backlog/backlog_admission.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/rollouts/rollouts.h"
#include "node/core/scheduling/scheduler/orphan_runs.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/run_events.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/core/scheduling/scheduler/task_changes.h"
#include "node/core/scheduling/triggers/inbox_upkeep.h"
#include "node/core/scheduling/triggers/manual_runs.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/definition_validator.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/member_records.h"
#include "proto/record/transient_job.h"

#include <string.h>

#define MODULE job_compile

// Returns the trigger's period if it is so short that one claim covers a block of consecutive due times,
// otherwise 0.
static uint32_t block_step_ms(const struct definition_trigger *trigger)
{
    bool is_dense =
        trigger->kind == DEFINITION_EVERY && !trigger->restarts && trigger->period_ms < COALESCE_PERIOD_MS;
    return is_dense ? (uint32_t)trigger->period_ms : 0;
}

static void deny(struct job *job, const char *cause)
{
    jobs_set_problem(job, reason_make(REASON_JOB_DENIED, cause).packed);
}

static void report_quarantine(struct ingest *ingest, struct job *job)
{
    const char *node = fleet_node_name(ingest->fleet, &ingest->self->id);
    if (job->spec.quarantine == QUARANTINE_BY_KEY) { // announced as a whole
        jobs_set_problem(job, reason_make(REASON_SIGNER_QUARANTINED, node).packed);
        return;
    }
    jobs_set_problem(job, reason_make(REASON_JOB_QUARANTINED, node, job->name).packed);
    jobs_announce_quarantine(ingest->jobs, job->spec.definition_id.b);
}

static timer_callback release_zones;

// Compiles all triggers of the job. While the job's time zone is still loading, that is reported in
// job->problem. If this node does not have the zone, nothing is compiled and another node will own the job.
// Once the current event has used up its work budget, the job waits as if its zone were loading.
static void compile_all(struct ingest *ingest, struct job *job)
{
    const struct definition *definition = jobs_definition(ingest->jobs, job);
    const char *problem = "";
    const bool has_share = zone_shares_acquire(ingest->jobs, job);
    const struct zone *zone = has_share ? zones_find(ingest->self, definition->zone, &problem) : NULL;
    struct zones_item *item =
        job->spec.zone_tag ? zones_find_item(&ingest->self->zones, definition->zone) : NULL;
    if (item && !item->tag) {
        item->tag = job->spec.zone_tag;
        zone_agreement_recheck(ingest->jobs);
    }
    jobs_clear_problem(job);
    OWN(job, spec).is_invalid = false;
    for (size_t i = 0; i < job->trigger_count; i++)
        jobs_clear_trigger(&job->triggers[i]);
    if (!zone && !due_needs_zone(definition))
        zone = zone_utc();
    if (job->spec.quarantine) {
        for (size_t i = 0; zone && i < job->trigger_count; i++)
            (void)jobs_compile_join(definition, &job->triggers[i], zone, &(struct trigger_error){0});
        report_quarantine(ingest, job);
        return;
    }
    QUARANTINE_TEST_POINT(&ingest->self->quarantine, "compile");
    if (!zone && !has_share) {
        ingest->self->effort.calendar_steps += ingest->self->zones.count;
        OWN(job, spec).awaits_compile = false;
        jobs_set_problem(job,
                         share_explain_key(&SHARE_ZONES, &ingest->self->authority, &job->spec.signer).packed);
        timer_start_lazy(&ingest->self->timers, &ingest->self->zones.release_timer,
                         ingest->self->now_ms + ZONE_SHARES_RELEASE_MS, release_zones, ingest);
        return;
    }
    uint64_t *steps = &ingest->self->effort.calendar_steps;
    OWN(job, spec).has_cron = due_needs_zone(definition);
    OWN(job, spec).awaits_compile = job->spec.has_cron && *steps >= SELF_CALENDAR_STEPS;
    if (job->spec.awaits_compile)
        *APPEND(ingest->jobs->deferred, ingest->jobs->deferred_count, ingest->jobs->deferred_capacity) =
            job->index;
    if (job->spec.awaits_compile || (!zone && !*problem)) {
        jobs_set_problem(job, REASON_CONST(ZONE_LOADING));
        if (!job->spec.zone_requested_ms)
            OWN(job, spec).zone_requested_ms = ingest->self->now_ms;
        return;
    }
    OWN(job, spec).zone_requested_ms = 0;
    *steps += due_compile_steps(definition);
    const struct reason fault = validator_check(definition);
    OWN(job, spec).is_invalid = fault.packed[0];
    if (job->spec.is_invalid)
        deny(job, fault.packed);
    for (size_t i = 0; zone && i < job->trigger_count && !job->problem; i++) {
        struct trigger_state *state = &job->triggers[i];
        OWN(state, block_step_ms) = block_step_ms(trigger_by_number(definition, i));
        jobs_compile_trigger(job, definition, state, zone);
        if (state->compiled || state->blackout)
            due_set_meter(state->compiled ? state->compiled : state->blackout, steps);
    }
    zone_agreement_apply(ingest->jobs, job);
}

static bool is_ahead(const struct ingest *ingest, uint64_t since)
{
    return stamp_wall_ms(since) > ingest->self->wall_ms + CLOCK_AHEAD_MS;
}

// Returns the timestamp at which the schedule starts. That is `signed_since`, unless it lies far in the
// future and the local clock is known to be right. In that case the signer's clock was wrong, and the current
// time is returned.
static uint64_t effective_since(const struct ingest *ingest, uint64_t signed_since)
{
    bool is_sure = ingest->self->is_ready && ingest->self->clock.followed_ms;
    return is_sure && is_ahead(ingest, signed_since) ? stamp_of_wall_ms(ingest->self->wall_ms) : signed_since;
}

// Sets the cursor of a new trigger to its start. The exception is a start in the future while the database is
// loading, when the clock cannot be trusted: the cursor then starts at 0 and is advanced by the values on
// disk.
static void start_cursor(const struct ingest *ingest, const struct job *job, struct trigger_state *state)
{
    const uint64_t since = jobs_since(job, state->trigger);
    const int64_t since_ms = ingest->self->is_ready || !is_ahead(ingest, since) ? stamp_wall_ms(since) : 0;
    const int64_t earliest_ms = MIN_OF(cause_earliest_ms(ingest->jobs, job) - 1, ingest->self->wall_ms);
    cursor_reset(state, MAX_OF(MAX_OF(since_ms, job->low_water_ms), earliest_ms));
    cursor_mark_written(state);
}

static bool is_postdated(const struct ingest *ingest, const struct node_id *signer)
{
    return permission_is_postdated(&ingest->self->authority, signer, ingest->self->wall_ms) &&
           clock_is_sure(ingest->self);
}

bool jobs_is_grant_invalid(const struct ingest *ingest, const struct node_id *signer)
{
    return permission_has_expired(&ingest->self->authority, signer, ingest->self->wall_ms) ||
           is_postdated(ingest, signer);
}

// Sets the job's problem to the reason why its signer is not authorized: revoked, out of scope, postdated or
// expired.
static void deny_signer(const struct ingest *ingest, struct job *job)
{
    const struct authority_log_operator *signer =
        authority_log_find_operator(&ingest->self->authority, &job->spec.signer);
    enum permission permission = table_job_permission(job->row);
    if (permission == PERMISSION_REVOKED)
        deny(job, reason_make(REASON_SIGNER_REVOKED, signer->name).packed);
    else if (permission)
        deny(job, reason_make(REASON_NOT_PERMITTED, permission_text(permission)).packed);
    else
        deny(job, reason_make(is_postdated(ingest, &job->spec.signer) ? REASON_SIGNER_POSTDATED
                                                                      : REASON_SIGNER_EXPIRED,
                              signer->name)
                      .packed);
}

// Checks for problems that prevent the job from running on any node, and sets `is_denied` accordingly.
static void check_runnable(const struct ingest *ingest, struct job *job)
{
    const struct definition *definition = jobs_definition(ingest->jobs, job);
    const char *feature = features_find_missing(&ingest->self->features, definition);
    OWN(job, spec).is_denied = true;
    OWN(job, spec).is_signer_expired = jobs_is_grant_invalid(ingest, &job->spec.signer);
    if (!table_job_is_runnable(job->row) || job->spec.is_signer_expired)
        deny_signer(ingest, job);
    else if (feature)
        deny(job, reason_make(REASON_FEATURE_UNSUPPORTED, feature).packed);
    else
        OWN(job, spec).is_denied = job->spec.is_invalid;
}

static bool needs_clock(const struct definition *definition)
{
    bool needs = definition->max_clock_error_ms > 0 || definition->guarantee == DEFINITION_AT_MOST_ONCE ||
                 definition->blackout_count || definition->not_before_ms || definition->not_after_ms;
    for (size_t i = 0; i < definition->trigger_count; i++)
        needs |= due_needs_clock(&definition->triggers[i]);
    return needs;
}

// Updates the indexes of dependent jobs (causes/job_completions.h), listeners, groups and alert subscribers
// (job/job_health.h).
static void update_dependencies(struct ingest *ingest, struct job *job, const struct definition *definition)
{
    bool has_upstream = definition && due_count_kind(definition, DEFINITION_AFTER);
    bool had_upstream = false;
    for (size_t i = 0; definition && !had_upstream && i < definition->replaced_count; i++) {
        CLEANUP(run_version_deinit) struct run_version version = {0};
        had_upstream = run_version_init_recent(&version, ingest->jobs, job, i) &&
                       version.definition->schedule_version != definition->schedule_version &&
                       due_count_kind(version.definition, DEFINITION_AFTER);
    }
    ingest->sources->completions.is_stale |=
        has_upstream || had_upstream || job->spec.has_dependencies || job->spec.had_dependencies;
    ingest->sources->custom_events.is_index_stale |= job->spec.has_event_trigger;
    OWN(job, spec).group_tag = jobs_set_group(ingest->jobs, job, definition);
    OWN(job, spec).had_dependencies = had_upstream;
    OWN(job, spec).has_dependencies = has_upstream;
    OWN(job, spec).is_serial_chain = definition && definition->is_serial_chain;
    OWN(job, spec).is_hook = definition && upstream_is_hook(definition);
    const bool is_channel = definition && due_count_kind(definition, DEFINITION_ALERT);
    if (is_channel != job->spec.has_alert_trigger)
        health_set_channel(ingest->sources, job, is_channel);
    OWN(job, spec).has_alert_trigger = is_channel;
}

// Forgets the tasks that other nodes have claimed for themselves. They passed for tasks of a rollout, and a
// per-node job will not track their results.
static void forget_foreign_tasks(const struct ingest *ingest, struct job *job)
{
    for (size_t i = job->attempts.count; i-- > 0;) {
        const struct attempts_row due = job->attempts.items[i];
        if (due.attempt_count && !node_id_equal(&due.key.target, &ingest->self->id) &&
            node_id_equal(&due.attempts[0].epoch.node, &due.key.target))
            attempts_remove(&job->attempts, &due.key);
    }
}

// If the new definition switches the job between running on every node and having a single owner, gives up
// this node's ownership and its unstarted attempts. Ownership acquired in one mode is not valid in the other.
static void update_spread(struct ingest *ingest, struct job *job, const struct definition *definition)
{
    if (!job->row || job->spec.is_per_node == (definition->spread == DEFINITION_SPREAD_ALL))
        return;
    schedule_abandon(ingest->schedule, job, REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM));
    takeover_drop(ingest->takeovers, job);
    if (job->spec.is_per_node)
        outcomes_end_per_node(job);
    else
        forget_foreign_tasks(ingest, job);
}

// Returns true if the job's trigger states were made for the schedule of the row's active definition. The
// number of triggers is compared too, so that no array access depends on a hash of 64 bits.
static bool has_schedule(const struct ingest *ingest, const struct job *job, struct table_job *row)
{
    return job->row && job->incarnation == row->incarnation &&
           job->spec.schedule_tag == row->active->schedule_tag &&
           job->trigger_count == trigger_number_end(table_definition(&ingest->self->table, row));
}

// Returns the bit set of the job's triggers that the row's active definition has too.
static uint32_t find_kept(const struct ingest *ingest, const struct job *job, struct table_job *row)
{
    if (has_schedule(ingest, job, row))
        return UINT32_MAX;
    const struct definition *definition = table_definition(&ingest->self->table, row);
    uint32_t kept = 0;
    if (job->incarnation != row->incarnation ||
        job->spec.is_per_node != (definition->spread == DEFINITION_SPREAD_ALL))
        return 0;
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct trigger_id id = trigger_id_at(definition, i);
        const struct trigger_state *state = jobs_find_trigger(job, id.schedule_version, id.number);
        kept |= (uint32_t)(state && state->signed_since == id.since) << id.number;
    }
    return kept;
}

static void begin_schedule(struct ingest *ingest, struct job *job, const struct definition *definition,
                           uint32_t kept)
{
    uint64_t followed[LIMIT_TRIGGER_COUNT_MAX] = {0};
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct trigger_id id = trigger_id_at(definition, i);
        followed[id.number] = trigger_past_followed_until(ingest, job, id.schedule_version);
    }
    OWN(job, spec).schedule_version = definition->schedule_version;
    OWN(job, spec).schedule_tag = job->row->active->schedule_tag;
    OWN(job, spec).signed_since = definition->since;
    OWN(job, spec).since = effective_since(ingest, definition->since);
    jobs_reset_triggers(job, definition, kept);
    for (size_t i = 0; i < job->trigger_count; i++) {
        if (kept >> i & 1)
            continue;
        start_cursor(ingest, job, &job->triggers[i]);
        if (ingest->self->is_ready && followed[i] > jobs_since(job, i))
            trigger_past_pass_over(ingest, job, &job->triggers[i], followed[i]);
    }
}

static void update_webhook(struct ingest *ingest, struct job *job, const struct definition *definition,
                           bool is_new)
{
    // Only such a webhook counts towards its key's triggers, which bound the work of webhooks_refresh().
    const bool has_webhook = definition_webhook_trigger(definition) && !transient_is_job(job->name);
    ingest->sources->completions.is_stale |= job->spec.has_webhook != has_webhook;
    OWN(job, spec).has_webhook = has_webhook;
    if (is_new)
        webhooks_on_job(&ingest->sources->webhooks, job);
}

static void apply_definition(struct ingest *ingest, struct job *job, struct table_job *row)
{
    const struct definition *definition = table_definition(&ingest->self->table, row);
    bool is_new_incarnation = job->incarnation != row->incarnation;
    bool is_new_schedule = !has_schedule(ingest, job, row);
    bool is_new = is_new_schedule || !hash_equal(&job->spec.definition_id, &row->active->id.hash);
    const uint32_t kept = find_kept(ingest, job, row);
    bool was_anywhere = job->spec.runs_anywhere;
    if (is_new_incarnation) {
        coalesce_write_job(ingest->runs, job->name);
        attempts_deinit(&job->attempts);
        jobs_clear_pending(ingest->jobs, job);
        outcomes_reset(job);
        triggers_reset_job(job);
        health_reset_job(job);
        evidence_reset(job);
        open_forget(ingest->jobs, job);
        OWN(job, incarnation) = row->incarnation;
        OWN(job, spec).schedule_version = 0;
        const bool may_be_back = ingest->self->is_loaded &&
                                 fleet_is_attached(ingest->fleet, &ingest->self->id) &&
                                 !transient_is_job(job->name);
        OWN(job, spec).received_ms = may_be_back ? ingest->self->wall_ms : 0;
        runs_recount(ingest->runs, job);
        takeover_restore(ingest->takeovers, job);
    }
    update_spread(ingest, job, definition);
    if (is_new) // queued runs must re-enter the queue with the new priority and resource demand
        jobs_leave_queue_all(ingest->jobs, job);
    OWN(job, row) = row;
    OWN(job, spec).definition_id = row->active->id.hash;
    OWN(job, spec).signer = table_record_signer(row->active);
    update_webhook(ingest, job, definition, is_new);
    OWN(job, spec).has_event_trigger = due_count_calendars(definition) < definition->trigger_count;
    update_dependencies(ingest, job, definition);
    OWN(job, spec).needs_clock = needs_clock(definition);
    OWN(job, spec).is_at_most_once = definition->guarantee == DEFINITION_AT_MOST_ONCE;
    OWN(job, spec).is_service = definition_is_service(definition);
    OWN(job, spec).has_releases = definition_has_releases(definition);
    OWN(job, spec).takes_upstream_files = definition->files.takes_upstream;
    OWN(job, spec).has_each = definition_has_each(definition);
    OWN(job, spec).zone_tag = jobs_zone_tag(definition);
    OWN(job, spec).zone_name_tag = member_zone_tag(definition->zone);
    OWN(job, spec).max_clock_error_ms = definition->max_clock_error_ms;
    OWN(job, spec).expect_within_ms = definition->expect_within_ms;
    OWN(job, spec).has_circuit_breaker = definition->pause_after != 0;
    OWN(job, spec).is_per_node = definition->spread == DEFINITION_SPREAD_ALL;
    OWN(job, spec).user_tag = features_user_tag(definition->user);
    OWN(job, spec).fanout_kind = (uint8_t)definition->fanout.kind;
    OWN(job, spec).ignores_drain =
        definition->fanout.kind == SPREAD_ROLLING && admission_is_exempt(ingest->schedule, job);
    OWN(job, spec).runs_anywhere = !definition_chooses_nodes(definition) && !definition->demand.count &&
                                   !definition->need_count && !definition->secret_count;
    if (is_new_schedule)
        begin_schedule(ingest, job, definition, kept);
    // A job that was not allowed to run is compiled again, because the reason may no longer apply
    if (is_new || job->spec.is_denied || job->spec.quarantine || !table_job_is_runnable(row))
        compile_all(ingest, job);
    check_runnable(ingest, job);
    rollouts_on_job(ingest->schedule, job);
    if (definition_has_files(definition) || (job->rollout && job->rollout->fallback.files.size_bytes))
        keeper_add(&ingest->ledger->contents, bytes_of_text(job->name));
    if (is_new && job->spec.is_service)
        run_events_on_service(ingest->schedule, job);
    if (is_new)
        trigger_past_settle(ingest, job, definition, kept);
    if (is_new_incarnation || (is_new && !(was_anywhere && job->spec.runs_anywhere)))
        anti_entropy_recheck(ingest->ledger);
}

static void apply_deletion(struct ingest *ingest, struct job *job)
{
    OWN(job, row) = NULL;
    takeover_forget(ingest->takeovers, job);
    open_forget(ingest->jobs, job);
    update_dependencies(ingest, job, NULL);
    coalesce_write_job(ingest->runs, job->name);
    jobs_reset_triggers(job, NULL, 0);
    schedule_abandon(ingest->schedule, job, REASON_CONST(JOB_DELETED));
    owner_state_end(job);
    schedule_job(ingest->schedule, job);
}

// Gives an outcome to what the triggers that `row` no longer has leave behind.
static void end_schedule(struct ingest *ingest, struct job *job, struct table_job *row)
{
    const bool is_deleted = !row->active || row->incarnation != job->incarnation;
    const struct definition *next = is_deleted ? NULL : table_definition(&ingest->self->table, row);
    const uint32_t removed = next ? ~find_kept(ingest, job, row) : UINT32_MAX;
    const int64_t end_ms = next ? stamp_wall_ms(next->since) : table_job_deleted_ms(row, job->incarnation);
    backlog_end_triggers(ingest->schedule, job, removed, is_deleted,
                         next && job->spec.is_per_node == (next->spread == DEFINITION_SPREAD_ALL));
    suspension_end(ingest->schedule, job, end_ms == INT64_MAX ? INT64_MIN : end_ms, removed);
    for (size_t i = 0; i < job->trigger_count; i++)
        if (removed >> i & 1)
            removed_triggers_note(ingest->jobs, job, &job->triggers[i]);
    inquiry_open_claims(ingest->self, job->name);
    for (const struct table_run_request *request = NULL;
         backlog_is_responsible(job) &&
         (request = table_next_request_of(&ingest->self->table, job->name, RUN_REQUEST_RUN, request));)
        manual_runs_record_deleted(ingest->schedule, request);
}

static const struct quarantine_held_key *find_held_signer(const struct self *self,
                                                          const struct table_record *record)
{
    const struct node_id signer = table_record_signer(record);
    return quarantine_find_held(&self->quarantine, &signer);
}

static enum quarantine_cause find_quarantine(const struct self *self, const char *job,
                                             const struct table_record *active)
{
    if (find_held_signer(self, active))
        return QUARANTINE_BY_KEY;
    return quarantine_holds_job(&self->quarantine, &self->table, job, &active->id.hash)
               ? QUARANTINE_BY_JOB
               : QUARANTINE_BY_NOTHING;
}

// Returns true if a quarantine keeps the row from becoming a job. A job that exists must follow its row.
static bool is_unread(const struct ingest *ingest, const struct table_job *row, const char *name)
{
    const struct quarantine_held_key *held = row->active ? find_held_signer(ingest->self, row->active) : NULL;
    if (!held || !held->is_unread)
        return false;
    const struct job *job = jobs_find(ingest->jobs, name);
    return !job || !job->row;
}

void jobs_update(struct ingest *ingest, struct table_job *row)
{
    char name[NAME_JOB_SIZE];
    table_job_get_name(row, name);
    if (is_unread(ingest, row, name))
        return;
    JOBS_WORK_ON(ingest->jobs, (&(struct job){.name = name, .row = row})); // the real job may not exist yet
    QUARANTINE_TEST_POINT(&ingest->self->quarantine, "update");
    if (!transient_is_job(name))
        subscriptions_job(&ingest->answers->watch, name);
    if (retention_forget_expired(ingest->ledger, name))
        anti_entropy_recheck(ingest->ledger); // for the records that close its open runs
    if (row->incarnation > 1)                 // an earlier incarnation may have left claims
        inquiry_open_claims(ingest->self, name);
    struct job *job = row->active ? jobs_get(ingest->jobs, name) : jobs_find(ingest->jobs, name);
    if (!job)
        return;
    jobs_wake(ingest->jobs, job);
    if (!row->active || !hash_equal(&job->spec.definition_id, &row->active->id.hash) ||
        job->spec.is_signer_expired != jobs_is_grant_invalid(ingest, &job->spec.signer))
        webhooks_on_job(&ingest->sources->webhooks, job);
    inbox_upkeep_on_job(&ingest->sources->deliveries, job);
    keeper_review(&ingest->ledger->contents, name);
    if (job->row && !(row->active && has_schedule(ingest, job, row)))
        end_schedule(ingest, job, row);
    const bool is_void = job->row && row->incarnation < job->incarnation;
    if (!row->active || is_void)
        apply_deletion(ingest, job);
    if (is_void)
        schedule_cancel_claims(ingest->schedule, job);
    if (!row->active) {
        jobs_free_if_deleted(ingest->jobs, job);
        return;
    }
    OWN(job, spec).quarantine = find_quarantine(ingest->self, name, row->active);
    apply_definition(ingest, job, row);
    task_changes_apply(ingest->schedule, job);
    orphans_on_job(ingest->schedule, job);
    OWN(job, spec).is_paused = table_job_is_paused(row, ingest->self->wall_ms);
    OWN(job, spec).is_over_share = pinned_share_suspends(&ingest->schedule->backlogs, job);
    suspension_update(ingest->schedule, job);
    triggers_watch_files(ingest->schedule, job);
    if (ingest->self->is_ready)
        owner_enqueue(ingest->jobs, job);
}

static void restart_at(struct ingest *ingest, struct job *job, uint64_t since)
{
    const uint64_t earliest = MIN_OF(since, job->spec.since); // older triggers are not affected
    OWN(job, spec).since = since;
    bool is_early = since != job->spec.signed_since;
    for (size_t i = 0; i < job->trigger_count; i++) {
        const struct cursor *cursor = &job->triggers[i].cursor;
        if (job->triggers[i].signed_since >= earliest)
            cursor_reset(&job->triggers[i],
                         is_early && cursor->loaded_ms
                             ? cursor->loaded_ms
                             : MAX_OF(cursor->loaded_ms, stamp_wall_ms(jobs_since(job, i))));
    }
    compile_all(ingest, job);
    check_runnable(ingest, job);
    suspension_update(ingest->schedule, job);
    schedule_job(ingest->schedule, job);
}

void jobs_on_time_jump(struct ingest *ingest)
{
    custom_events_start_pruning(ingest->sources);
    JOBS_FOR_EACH (i, ingest->jobs) {
        struct job *job = ingest->jobs->items[i];
        if (!job->row)
            continue;
        attempts_clamp_times(&job->attempts, ingest->self->wall_ms);
        bool is_early = job->spec.since != job->spec.signed_since;
        if (is_early != is_ahead(ingest, job->spec.signed_since))
            restart_at(ingest, job, effective_since(ingest, job->spec.signed_since));
        else
            schedule_job(ingest->schedule, job);
    }
}

// --- time zones ---

// Adds the job's waiting attempts again, because their local times may come later by new zone rules.
static void delay_pending(struct ingest *ingest, struct job *job)
{
    for (size_t i = job->pending.count; i-- > 0;) {
        const struct attempts_key *key = &job->pending.items[i].key;
        if (key->due_ms + local_due_shift_ms(job, key) <= MAX_OF(key->due_ms, job->pending.items[i].start_ms))
            continue;
        const struct jobs_pending pending = jobs_remove_pending(ingest->jobs, job, i);
        jobs_add_pending(job, &pending);
    }
}

static void recompile(struct ingest *ingest, struct job *job)
{
    JOBS_WORK_ON(ingest->jobs, job);
    compile_all(ingest, job);
    check_runnable(ingest, job);
    suspension_update(ingest->schedule, job);
    delay_pending(ingest, job);
    if (!ingest->self->is_ready)
        return;
    owner_enqueue(ingest->jobs, job);
    schedule_job(ingest->schedule, job);
}

static void recompile_zone(struct ingest *ingest, const char *zone)
{
    const uint32_t tag = member_zone_tag(zone);
    JOBS_FOR_EACH (i, ingest->jobs) {
        struct job *job = ingest->jobs->items[i];
        if (job->row && job->spec.zone_name_tag == tag &&
            strcmp(jobs_definition(ingest->jobs, job)->zone, zone) == 0)
            recompile(ingest, job);
    }
}

void jobs_compile_deferred(struct ingest *ingest)
{
    struct jobs *jobs = ingest->jobs;
    while (jobs->deferred_count && ingest->self->effort.calendar_steps < SELF_CALENDAR_STEPS) {
        struct job *job = jobs->by_index[jobs->deferred[--jobs->deferred_count]];
        if (job && job->row && job->spec.awaits_compile)
            recompile(ingest, job);
    }
}

// Parses the zone database version from a line such as "# version 2026a", and announces a change.
static void set_zone_version(struct ingest *ingest, struct bytes line)
{
    static const char before[] = "# version ";
    const size_t skipped = sizeof before - 1;
    char version[MEMBER_ZONE_DATA_SIZE] = "";
    bool has_prefix = line.size > skipped && memcmp(line.data, before, skipped) == 0;
    for (size_t i = skipped; has_prefix && i < line.size && i - skipped < sizeof version - 1; i++) {
        char c = (char)line.data[i];
        if (!((c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == '-' || c == '.'))
            break;
        version[i - skipped] = c;
    }
    if (memcmp(version, ingest->self->zones.version, sizeof version) == 0)
        return;
    memcpy(ingest->self->zones.version, version, sizeof version);
    zone_agreement_recheck(ingest->jobs);
    fleet_renew_later(ingest->fleet);
    fleet_dirty(ingest->fleet);
}

// Updates and announces the list of time zones that this machine lacks.
static void announce_zones(struct ingest *ingest)
{
    struct zones *zones = &ingest->self->zones;
    struct member_zones summary = {0};
    size_t loaded_count = 0, unknown_count = 0;
    for (size_t i = 0; i < zones->count; i++) {
        loaded_count += zones->items[i].zone != NULL;
        if (zones->items[i].problem[0] && unknown_count < COUNT_OF(summary.unknown))
            summary.unknown[unknown_count++] = member_zone_tag(zones->items[i].name);
    }
    if (unknown_count && !loaded_count)
        summary = (struct member_zones){.knows_none = true};
    memcpy(summary.rules, zones->announced.rules, sizeof summary.rules);
    if (summary.knows_none == zones->announced.knows_none &&
        memcmp(summary.unknown, zones->announced.unknown, sizeof summary.unknown) == 0)
        return;
    zones->announced = summary;
    JOBS_FOR_EACH (i, ingest->jobs) // for jobs_zone_problem()
        if (ingest->jobs->items[i]->spec.zone_tag)
            jobs_wake(ingest->jobs, ingest->jobs->items[i]);
    fleet_renew(ingest->fleet);
    fleet_dirty(ingest->fleet);
}

// Frees the unused zones, and lets the jobs that were refused one try again, a few in each step.
static void release_zones(void *context, struct timeout *timer)
{
    struct ingest *ingest = context;
    struct jobs *jobs = ingest->jobs;
    (void)timer;
    ingest_apply_changes(ingest);
    zone_shares_release(jobs);
    announce_zones(ingest);
    JOBS_FOR_EACH (i, jobs) {
        struct job *job = jobs->items[i];
        if (!job->row || !job->problem || reason_code(job->problem) != REASON_SHARE_USED_UP)
            continue;
        OWN(job, spec).awaits_compile = true;
        *APPEND(jobs->deferred, jobs->deferred_count, jobs->deferred_capacity) = job->index;
    }
}

void jobs_on_zone(struct ingest *ingest, const struct frame *frame)
{
    if (strcmp(frame->zone, FRAME_ZONE_VERSION) == 0) {
        set_zone_version(ingest, frame->data);
        return;
    }
    struct zones_item *item = zones_find_item(&ingest->self->zones, frame->zone);
    if (!item)
        return;
    struct zone *zone = NULL;
    int outcome = frame->data.size ? zone_decode(frame->data, &zone) : 0;
    struct zone *old = item->zone; // freed after the jobs that use it are recompiled
    item->zone = zone;
    item->problem[0] = 0;
    if (!zone)
        reason_copy(item->problem, sizeof item->problem,
                    (frame->data.size
                         ? reason_make(REASON_ZONE_INVALID, item->name, zone_outcome_text(outcome))
                         : reason_make(REASON_ZONE_UNKNOWN, item->name))
                        .packed);
    announce_zones(ingest);
    zone_agreement_loaded(ingest->jobs, item, old);
    recompile_zone(ingest, item->name);
    zone_free(old);
}
