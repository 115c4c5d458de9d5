#include "node/core/ingest/job_compile.h"

#include "crdt/authority_log.h"
#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "crdt/permission.h"
#include "crdt/hlc_stamp.h"
#include "crdt/table.h"
#include "crdt/table_job.h"
#include "crdt/table_record.h"
#include "node/calendar/due.h"
#include "node/calendar/trigger_error.h"
#include "node/calendar/zone.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/core/triggers/sources/upstream_match.h"
#include "node/core/query/pending_answer.h"
#include "node/core/ingest/ingest.h"
#include "node/core/ingest/retired_schedules.h"
#include "node/core/job/blackout.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/ledger/attempts.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/replication/ledger.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/run/coalesce_results.h"
#include "node/core/run/local_runs.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/scheduler/suspension.h"
#include "node/core/scheduler/orphan_runs.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/state/self.h"
#include "node/core/state/time_zones.h"
#include "node/core/triggers/triggers.h"
#include "proto/base/bytes.h"
#include "proto/record/definition.h"
#include "proto/local/runner_frame.h"
#include "proto/base/ids.h"
#include "proto/record/member.h"
#include "proto/base/name.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <string.h>

// Returns the trigger's period if it is short enough for due times to be claimed in blocks, otherwise 0.
static uint32_t block_step_ms(const struct definition_trigger *trigger)
{
    bool is_dense = trigger->kind == DEFINITION_EVERY && trigger->period_ms < COALESCE_PERIOD_MS;
    return is_dense ? (uint32_t)trigger->period_ms : 0;
}

static void compile_trigger(struct job *job, const struct definition *definition, struct trigger_state *slot,
                            const struct zone *zone)
{
    struct trigger_error error;
    struct definition begun = *definition;
    const struct definition_trigger *trigger = &definition->triggers[slot->trigger];
    begun.since = job->spec.since;
    slot->block_step_ms = block_step_ms(trigger);
    slot->end_period_ms = trigger->from_end ? (int64_t)trigger->period_ms : 0;
    int outcome = due_open(&begun, slot->trigger, zone, &slot->compiled, &error);
    if (outcome == DUE_NO_CALENDAR)
        outcome = blackout_open(&begun, zone, &slot->blackout, &error);
    if (outcome == DUE_REFUSED)
        jobs_set_problem(job, reason_make(REASON_TRIGGER_INVALID, slot->trigger + 1u, error.text).packed);
}

// Compiles all triggers of the job. While its zone is loading, that is the job's problem; if the zone is
// unknown here, other nodes own the job.
static void compile_all(struct intake *intake, struct job *job)
{
    const struct definition *definition = jobs_definition(intake->jobs, job);
    const char *problem;
    const struct zone *zone = zones_find(intake->self, definition->zone, &problem);
    jobs_clear_problem(job);
    for (size_t i = 0; i < job->trigger_count; i++)
        jobs_clear_trigger(&job->triggers[i]);
    if (!zone && !due_needs_zone(definition))
        zone = zone_utc();
    if (!zone && !*problem) {
        jobs_set_problem(job, REASON_CONST(ZONE_LOADING));
        if (!job->spec.zone_requested_ms)
            job->spec.zone_requested_ms = intake->self->now_ms;
        return;
    }
    job->spec.zone_requested_ms = 0;
    for (size_t i = 0; zone && i < job->trigger_count && !job->problem; i++)
        compile_trigger(job, definition, &job->triggers[i], zone);
}

static bool is_ahead(const struct intake *intake, uint64_t since)
{
    return stamp_wall_ms(since) > intake->self->wall_ms + CLOCK_AHEAD_MS;
}

// Returns the schedule's start stamp. If this clock is confirmed, a stamp far in the future came from a wrong
// clock and is replaced by now.
static uint64_t effective_since(const struct intake *intake, uint64_t signed_since)
{
    bool is_sure = intake->self->is_ready && intake->self->clock.followed_ms;
    return is_sure && is_ahead(intake, signed_since) ? stamp_of_wall_ms(intake->self->wall_ms) : signed_since;
}

// Returns this node's join time for a per-node job, which has no earlier due times here; otherwise 0. A
// future join time came from a wrong clock and is ignored.
static int64_t own_begin_ms(const struct intake *intake, const struct job *job)
{
    const struct directory_node *self = directory_find(&intake->self->directory, &intake->self->id);
    int64_t joined_ms = job->spec.is_per_node && self ? directory_node_joined_ms(self) : 0;
    return joined_ms > intake->self->wall_ms + CLOCK_AHEAD_MS ? 0 : MIN_OF(joined_ms, intake->self->wall_ms);
}

// Recreates the trigger states for a new schedule version, with cursors at its `since`. During loading a
// future `since` cannot be verified, so the stored cursors decide.
static void slots_rebuild(const struct intake *intake, struct job *job, const struct definition *definition)
{
    int64_t decided_ms =
        intake->self->is_ready || !is_ahead(intake, job->spec.since) ? stamp_wall_ms(job->spec.since) : 0;
    decided_ms = MAX_OF(decided_ms, own_begin_ms(intake, job));
    jobs_free_triggers(job);
    job->trigger_count = definition->trigger_count;
    job->triggers = base_alloc(job->trigger_count, sizeof *job->triggers);
    for (size_t i = 0; i < job->trigger_count; i++) {
        job->triggers[i].trigger = (uint16_t)i;
        cursor_reset(&job->triggers[i].cursor, decided_ms);
        cursor_mark_written(&job->triggers[i].cursor);
    }
}

// Returns true if `count` is set without a calendar trigger. Events have no fleet-wide order, so they cannot
// be counted.
static bool cannot_be_counted(const struct definition *definition)
{
    return definition->due_count && !due_count_calendars(definition);
}

static bool is_postdated(const struct intake *intake, const struct job *job)
{
    return permission_is_postdated(&intake->self->authority, &job->spec.signer, intake->self->wall_ms) &&
           clock_is_sure(intake->self);
}

static bool is_outside_term(const struct intake *intake, const struct job *job)
{
    return permission_has_expired(&intake->self->authority, &job->spec.signer, intake->self->wall_ms) ||
           is_postdated(intake, job);
}

static void deny(struct job *job, const char *cause)
{
    jobs_set_problem(job, reason_make(REASON_JOB_DENIED, cause).packed);
}

// Sets the job's problem to the reason why its signer is not authorized: revoked, out of scope, postdated or
// expired.
static void deny_signer(const struct intake *intake, struct job *job)
{
    const struct authority_log_operator *signer =
        authority_log_find_operator(&intake->self->authority, &job->spec.signer);
    enum permission permission = table_job_permission(job->row);
    if (permission == PERMISSION_REVOKED)
        deny(job, reason_make(REASON_SIGNER_REVOKED, signer->name).packed);
    else if (permission)
        deny(job, reason_make(REASON_NOT_PERMITTED, permission_text(permission)).packed);
    else
        deny(job, reason_make(is_postdated(intake, job) ? REASON_SIGNER_POSTDATED : REASON_SIGNER_EXPIRED,
                              signer->name)
                      .packed);
}

// Checks for problems that prevent the job from running on any node, and sets `is_denied` accordingly.
static void check_runnable(const struct intake *intake, struct job *job)
{
    const struct definition *definition = jobs_definition(intake->jobs, job);
    job->spec.is_denied = true;
    job->spec.is_signer_expired = is_outside_term(intake, job);
    if (!table_job_is_runnable(job->row) || job->spec.is_signer_expired)
        deny_signer(intake, job);
    else if (definition_find_unmet_need(definition))
        deny(job, reason_make(REASON_FEATURE_UNSUPPORTED, definition_find_unmet_need(definition)).packed);
    else if (cannot_be_counted(definition))
        deny(job, reason_make(REASON_COUNT_WITHOUT_SCHEDULE).packed);
    else if (definition->guarantee == DEFINITION_AT_MOST_ONCE)
        deny(job, reason_make(REASON_AT_MOST_ONCE_UNSUPPORTED).packed);
    else
        job->spec.is_denied = false;
}

static bool needs_clock(const struct definition *definition)
{
    bool needs = definition->max_clock_error_ms > 0 || definition->blackout_count ||
                 definition->not_before_ms || definition->not_after_ms;
    for (size_t i = 0; i < definition->trigger_count; i++)
        needs |= due_needs_clock(&definition->triggers[i]);
    return needs;
}

// Updates the indexes of dependent jobs (sources/job_completions.h) and alert subscribers (alerts/job_health.h).
static void update_dependencies(struct intake *intake, struct job *job, const struct definition *definition)
{
    bool has_upstream = definition && due_count_kind(definition, DEFINITION_AFTER);
    intake->causes->completions.is_stale |= has_upstream || job->spec.has_dependencies;
    job->spec.has_dependencies = has_upstream;
    job->spec.is_hook = definition && upstream_is_hook(definition);
    health_set_channel(intake->causes, job, definition && due_count_kind(definition, DEFINITION_NEWS));
}

// Drops ownership if the job switches between per-node and single-owner, since the ownership state of one is
// invalid for the other.
static void update_spread(struct intake *intake, struct job *job, const struct definition *definition)
{
    if (!job->row || job->spec.is_per_node == (definition->spread == DEFINITION_SPREAD_ALL))
        return;
    schedule_abandon(intake->schedule, job, REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM));
    takeover_drop(intake->takeovers, job);
}

static void apply_definition(struct intake *intake, struct job *job, struct table_job *row)
{
    const struct definition *definition = table_definition(&intake->self->table, row);
    bool is_new_life = job->life != row->life;
    bool is_new_schedule =
        is_new_life || !job->row || job->spec.schedule_version != definition->schedule_version;
    bool is_new = is_new_schedule || !hash_equal(&job->spec.definition_id, &row->active->id.hash);
    bool was_anywhere = job->spec.runs_anywhere;
    if (is_new_life) {
        coalesce_write_job(intake->runs, job->name);
        known_deinit(&job->attempts);
        jobs_clear_pending(intake->jobs, job);
        ledger_writer_reset_job(job);
        triggers_reset_job(job);
        health_reset_job(job);
        job->life = row->life;
        runs_recount(intake->runs, job);
        takeover_remember(intake->takeovers, job);
    }
    update_spread(intake, job, definition);
    if (is_new) // queued runs re-enter with the new priority and resource demand
        jobs_leave_queue_all(intake->jobs, job);
    job->row = row;
    job->spec.definition_id = row->active->id.hash;
    job->spec.signer = table_record_signer(row->active);
    job->spec.schedule_version = definition->schedule_version;
    job->spec.has_event_trigger = due_count_calendars(definition) < definition->trigger_count;
    update_dependencies(intake, job, definition);
    job->spec.needs_clock = needs_clock(definition);
    job->spec.zone_tag = jobs_zone_tag(definition);
    job->spec.max_clock_error_ms = definition->max_clock_error_ms;
    job->spec.has_circuit_breaker = definition->pause_after != 0;
    job->spec.is_per_node = definition->spread == DEFINITION_SPREAD_ALL;
    job->spec.fanout_kind = (uint8_t)definition->parts.kind;
    job->spec.runs_anywhere = !definition_chooses_nodes(definition) && !definition->demand.count;
    if (is_new_schedule) {
        job->spec.signed_since = definition->since;
        job->spec.since = effective_since(intake, definition->since);
        slots_rebuild(intake, job, definition);
    }
    if (is_new || job->spec.is_denied) // the cause of a denial may be gone
        compile_all(intake, job);
    check_runnable(intake, job);
    if (is_new_life || (is_new && !(was_anywhere && job->spec.runs_anywhere)))
        anti_entropy_recheck(intake->ledger);
}

static void apply_deletion(struct intake *intake, struct job *job)
{
    job->row = NULL;
    takeover_forget(intake->takeovers, job);
    update_dependencies(intake, job, NULL);
    coalesce_write_job(intake->runs, job->name);
    jobs_free_triggers(job);
    schedule_abandon(intake->schedule, job, REASON_CONST(JOB_DELETED));
    tenure_end(&job->tenure);
    schedule_job(intake->schedule, job);
    jobs_free_if_deleted(intake->jobs, job);
}

// Returns when the job's current schedule ended according to `row`: INT64_MAX if it continues, INT64_MIN if
// the time is unknown.
static int64_t schedule_end_ms(const struct intake *intake, const struct job *job, struct table_job *row)
{
    if (row->active && row->life == job->life) {
        const struct definition *definition = table_definition(&intake->self->table, row);
        bool is_same = definition->schedule_version == job->spec.schedule_version;
        return is_same ? INT64_MAX : MIN_OF(stamp_wall_ms(definition->since), intake->self->wall_ms);
    }
    for (const struct table_record *record = NULL; (record = table_job_next_record(row, record));)
        if (record->kind == TABLE_RECORD_DELETE && record->life == job->life + 1)
            return MIN_OF(stamp_wall_ms(record->stamp), intake->self->wall_ms);
    return INT64_MIN;
}

void jobs_update(struct intake *intake, struct table_job *row)
{
    struct table_job_key key = table_job_get_key(row);
    char name[NAME_JOB_ROOM];
    name_join_job(key.namespace_name, key.name, name);
    watch_job(&intake->answers->watch, name);
    past_update(intake, row, jobs_find(intake->jobs, name));
    struct job *job = row->active ? jobs_get(intake->jobs, name) : jobs_find(intake->jobs, name);
    if (!job)
        return;
    int64_t end_ms = schedule_end_ms(intake, job, row);
    if (end_ms != INT64_MAX)
        stall_end(intake->schedule, job, end_ms);
    if (!row->active) {
        apply_deletion(intake, job);
        return;
    }
    apply_definition(intake, job, row);
    strays_on_job(intake->schedule, job);
    job->spec.is_paused = table_job_is_paused(row, intake->self->wall_ms);
    stall_update(intake->schedule, job);
    triggers_watch_files(intake->schedule, job);
    if (intake->self->is_ready)
        owner_enqueue(intake->jobs, job);
}

void jobs_tick(struct intake *intake, struct job *job)
{
    if (job->row && job->spec.is_signer_expired != is_outside_term(intake, job))
        jobs_update(intake, job->row);
}

static void begin_at(struct intake *intake, struct job *job, uint64_t since)
{
    int64_t since_ms = stamp_wall_ms(since);
    bool is_early = since != job->spec.signed_since;
    for (size_t i = 0; i < job->trigger_count; i++) {
        struct cursor *cursor = &job->triggers[i].cursor;
        cursor_reset(cursor,
                     is_early && cursor->loaded_ms ? cursor->loaded_ms : MAX_OF(cursor->loaded_ms, since_ms));
    }
    job->spec.since = since;
    compile_all(intake, job);
    check_runnable(intake, job);
    stall_update(intake->schedule, job);
    schedule_job(intake->schedule, job);
}

void jobs_on_time_jump(struct intake *intake)
{
    for (size_t i = 0; i < intake->jobs->count; i++) {
        struct job *job = intake->jobs->items[i];
        if (!job->row)
            continue;
        known_clamp_times(&job->attempts, intake->self->wall_ms);
        bool is_early = job->spec.since != job->spec.signed_since;
        if (is_early != is_ahead(intake, job->spec.signed_since))
            begin_at(intake, job, effective_since(intake, job->spec.signed_since));
        else
            schedule_job(intake->schedule, job);
    }
}

// --- time zones ---

static void recompile_zone(struct intake *intake, const char *zone)
{
    for (size_t i = 0; i < intake->jobs->count; i++) {
        struct job *job = intake->jobs->items[i];
        const struct definition *definition = jobs_definition(intake->jobs, job);
        if (!definition || strcmp(definition->zone, zone) != 0)
            continue;
        compile_all(intake, job);
        check_runnable(intake, job);
        stall_update(intake->schedule, job);
        if (intake->self->is_ready)
            owner_enqueue(intake->jobs, job);
    }
}

// Parses the zone database version from a line such as "# version 2026a", and announces a change.
static void set_zone_version(struct intake *intake, struct bytes line)
{
    static const char before[] = "# version ";
    const size_t skipped = sizeof before - 1;
    char version[MEMBER_ZONE_DATA_ROOM] = "";
    bool has_prefix = line.size > skipped && memcmp(line.data, before, skipped) == 0;
    for (size_t i = skipped; has_prefix && i < line.size && i - skipped < sizeof version - 1; i++) {
        char c = (char)line.data[i];
        if (!((c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == '-' || c == '.'))
            break;
        version[i - skipped] = c;
    }
    if (memcmp(version, intake->self->zones.version, sizeof version) == 0)
        return;
    memcpy(intake->self->zones.version, version, sizeof version);
    fleet_renew_later(intake->fleet);
    fleet_dirty(intake->fleet);
}

// Updates and announces the list of time zones that this machine lacks.
static void announce_zones(struct intake *intake)
{
    struct zones *zones = &intake->self->zones;
    struct member_zones known = {0};
    size_t known_count = 0, unknown_count = 0;
    for (size_t i = 0; i < zones->count; i++) {
        known_count += zones->items[i].zone != NULL;
        if (zones->items[i].problem[0] && unknown_count < COUNT_OF(known.unknown))
            known.unknown[unknown_count++] = member_zone_tag(zones->items[i].name);
    }
    if (unknown_count && !known_count)
        known = (struct member_zones){.knows_none = true};
    if (known.knows_none == zones->known.knows_none &&
        memcmp(known.unknown, zones->known.unknown, sizeof known.unknown) == 0)
        return;
    zones->known = known;
    fleet_renew(intake->fleet);
    fleet_dirty(intake->fleet);
}

void jobs_on_zone(struct intake *intake, const struct frame *frame)
{
    if (strcmp(frame->zone, FRAME_ZONE_VERSION) == 0) {
        set_zone_version(intake, frame->data);
        return;
    }
    struct zones_item *item = zones_find_item(&intake->self->zones, frame->zone);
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
    announce_zones(intake);
    recompile_zone(intake, item->name);
    zone_free(old);
}
