#include "node/core/intake/jobs_follow.h"

#include "crdt/authority_log.h"
#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "crdt/permission.h"
#include "crdt/stamp.h"
#include "crdt/table.h"
#include "crdt/table_job.h"
#include "crdt/table_record.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/trigger_error.h"
#include "node/core/calendar/zone.h"
#include "node/core/cause/causes.h"
#include "node/core/cause/upstream.h"
#include "node/core/client/answer.h"
#include "node/core/intake/intake.h"
#include "node/core/intake/past.h"
#include "node/core/job/blackout.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/ledger/known.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/replication/ledger.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/schedule.h"
#include "node/core/schedule/stall.h"
#include "node/core/schedule/strays.h"
#include "node/core/self/clock.h"
#include "node/core/self/self.h"
#include "node/core/self/zones.h"
#include "node/core/trigger/triggers.h"
#include "proto/bytes.h"
#include "proto/definition.h"
#include "proto/frame.h"
#include "proto/ids.h"
#include "proto/member.h"
#include "proto/name.h"
#include "proto/reason.h"

#include <stdio.h>
#include <string.h>

// Due times closer than this are claimed in blocks, where they are evenly spaced.
static uint32_t block_step_ms(const struct definition_trigger *trigger)
{
    bool is_dense = trigger->kind == DEFINITION_EVERY && trigger->period_ms < COALESCE_PERIOD_MS;
    return is_dense ? (uint32_t)trigger->period_ms : 0;
}

static void compile(struct job *job, const struct definition *definition, struct trigger_state *slot,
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
        outcome = blackout_open(&begun, zone, &slot->barred, &error);
    if (outcome == DUE_REFUSED)
        jobs_set_problem(job, reason_make(REASON_TRIGGER_INVALID, slot->trigger + 1u, error.text).packed);
}

// Compiles every trigger. It waits for its zone, and says so; where that is unknown others own the job.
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
        compile(job, definition, &job->triggers[i], zone);
}

static bool is_ahead(const struct intake *intake, uint64_t since)
{
    return stamp_wall_ms(since) > intake->self->wall_ms + CLOCK_AHEAD_MS;
}

// Nobody signs for a time that is far ahead: that clock was wrong, if ours is right.
static uint64_t begins(const struct intake *intake, uint64_t signed_since)
{
    bool is_sure = intake->self->is_ready && intake->self->clock.followed_ms;
    return is_sure && is_ahead(intake, signed_since) ? stamp_of_wall_ms(intake->self->wall_ms) : signed_since;
}

// Where each node has due times of its own, it has none from before it joined. That date is by the clock of
// who let it in, so one that lies ahead counts for nothing.
static int64_t own_begin_ms(const struct intake *intake, const struct job *job)
{
    const struct directory_node *self = directory_find(&intake->self->directory, &intake->self->id);
    int64_t joined_ms = job->spec.is_per_node && self ? directory_node_joined_ms(self) : 0;
    return joined_ms > intake->self->wall_ms + CLOCK_AHEAD_MS ? 0 : MIN_OF(joined_ms, intake->self->wall_ms);
}

// New slots for a new schedule version: it yields only due times after its `since`. While the disk is read,
// nobody can tell yet whether one that lies ahead is right: what is decided is what the disk says.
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

// What happens has no number that everybody knows, so nobody could tell which ones come first.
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
    return permission_has_ended(&intake->self->authority, &job->spec.signer, intake->self->wall_ms) ||
           is_postdated(intake, job);
}

static void deny(struct job *job, const char *cause)
{
    jobs_set_problem(job, reason_make(REASON_JOB_DENIED, cause).packed);
}

// A revoked signer, or one whose term is over: what runs no more, and what to do about it.
static void judge_signer(const struct intake *intake, struct job *job)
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

// What keeps a job from running anywhere, whoever owns it.
static void judge(const struct intake *intake, struct job *job)
{
    const struct definition *definition = jobs_definition(intake->jobs, job);
    job->spec.is_denied = true;
    job->spec.is_signer_expired = is_outside_term(intake, job);
    if (!table_job_is_runnable(job->row) || job->spec.is_signer_expired)
        judge_signer(intake, job);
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

// Who comes after others is known in cause/ends.h, who waits for news in cause/health.h.
static void follow_ends(struct intake *intake, struct job *job, const struct definition *definition)
{
    bool follows = definition && due_count_kind(definition, DEFINITION_AFTER);
    intake->causes->ends.is_stale |= follows || job->spec.has_dependencies;
    job->spec.has_dependencies = follows;
    job->spec.is_hook = definition && upstream_is_hook(definition);
    health_follow(intake->causes, job, definition && due_count_kind(definition, DEFINITION_NEWS));
}

// Every node owns a job that runs on all, without a take; of any other there is one owner. Neither tenure is
// good for the other kind.
static void follow_spread(struct intake *intake, struct job *job, const struct definition *definition)
{
    if (!job->row || job->spec.is_per_node == (definition->spread == DEFINITION_SPREAD_ALL))
        return;
    schedule_abandon(intake->schedule, job, REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM));
    takeover_drop(intake->takeovers, job);
}

static void follow_definition(struct intake *intake, struct job *job, struct table_job *row)
{
    const struct definition *definition = table_definition(&intake->self->table, row);
    bool is_new_life = job->life != row->life;
    bool is_new_schedule =
        is_new_life || !job->row || job->spec.schedule_version != definition->schedule_version;
    bool is_new = is_new_schedule || !hash_equal(&job->spec.definition_id, &row->active->id.hash);
    bool was_anywhere = job->spec.runs_anywhere;
    if (is_new_life) {
        coalesce_write_job(intake->runs, job->name);
        known_deinit(&job->known);
        jobs_clear_pending(intake->jobs, job);
        ledger_writer_reset_job(job);
        triggers_reset_job(job);
        health_reset_job(job);
        job->life = row->life;
        runs_recount(intake->runs, job);
        takeover_remember(intake->takeovers, job);
    }
    follow_spread(intake, job, definition);
    if (is_new) // what waits comes again, with the priority and the demand that it has now
        jobs_leave_queue_all(intake->jobs, job);
    job->row = row;
    job->spec.definition_id = row->active->id.hash;
    job->spec.signer = table_record_signer(row->active);
    job->spec.schedule_version = definition->schedule_version;
    job->spec.has_event_trigger = due_count_calendars(definition) < definition->trigger_count;
    follow_ends(intake, job, definition);
    job->spec.needs_clock = needs_clock(definition);
    job->spec.zone_tag = jobs_zone_tag(definition);
    job->spec.max_clock_error_ms = definition->max_clock_error_ms;
    job->spec.has_circuit_breaker = definition->pause_after != 0;
    job->spec.is_per_node = definition->spread == DEFINITION_SPREAD_ALL;
    job->spec.fanout_kind = (uint8_t)definition->parts.kind;
    job->spec.runs_anywhere = !definition_chooses_nodes(definition) && !definition->demand.count;
    if (is_new_schedule) {
        job->spec.signed_since = definition->since;
        job->spec.since = begins(intake, definition->since);
        slots_rebuild(intake, job, definition);
    }
    if (is_new || job->spec.is_denied) // the problem of a job that was denied may be gone
        compile_all(intake, job);
    judge(intake, job);
    if (is_new_life || (is_new && !(was_anywhere && job->spec.runs_anywhere)))
        anti_entropy_look_again(intake->ledger);
}

static void follow_deletion(struct intake *intake, struct job *job)
{
    job->row = NULL;
    takeover_forget(intake->takeovers, job);
    follow_ends(intake, job, NULL);
    coalesce_write_job(intake->runs, job->name);
    jobs_free_triggers(job);
    schedule_abandon(intake->schedule, job, REASON_CONST(JOB_DELETED));
    tenure_end(&job->tenure);
    schedule_job(intake->schedule, job);
    jobs_forget_if_gone(intake->jobs, job);
}

// When the schedule that the job has here came to its end; INT64_MAX: it goes on.
static int64_t schedule_end_ms(const struct intake *intake, const struct job *job, struct table_job *row)
{
    if (row->active && row->life == job->life) {
        const struct definition *definition = table_definition(&intake->self->table, row);
        bool goes_on = definition->schedule_version == job->spec.schedule_version;
        return goes_on ? INT64_MAX : MIN_OF(stamp_wall_ms(definition->since), intake->self->wall_ms);
    }
    for (const struct table_record *record = NULL; (record = table_job_next_record(row, record));)
        if (record->kind == TABLE_RECORD_DELETE && record->life == job->life + 1)
            return MIN_OF(stamp_wall_ms(record->stamp), intake->self->wall_ms);
    return INT64_MIN;
}

void jobs_follow(struct intake *intake, struct table_job *row)
{
    struct table_job_key key = table_job_get_key(row);
    char name[NAME_JOB_ROOM];
    name_join_job(key.namespace_name, key.name, name);
    watch_job(&intake->answers->watch, name);
    past_follow(intake, row, jobs_find(intake->jobs, name));
    struct job *job = row->active ? jobs_get(intake->jobs, name) : jobs_find(intake->jobs, name);
    if (!job)
        return;
    int64_t end_ms = schedule_end_ms(intake, job, row);
    if (end_ms != INT64_MAX)
        stall_end(intake->schedule, job, end_ms);
    if (!row->active) {
        follow_deletion(intake, job);
        return;
    }
    follow_definition(intake, job, row);
    strays_follow(intake->schedule, job);
    job->spec.is_paused = table_job_is_paused(row, intake->self->wall_ms);
    stall_follow(intake->schedule, job);
    triggers_offer(intake->schedule, job);
    if (intake->self->is_ready)
        owner_job(intake->jobs, job);
}

void jobs_tick(struct intake *intake, struct job *job)
{
    if (job->row && job->spec.is_signer_expired != is_outside_term(intake, job))
        jobs_follow(intake, job->row);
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
    judge(intake, job);
    stall_follow(intake->schedule, job);
    schedule_job(intake->schedule, job);
}

void jobs_follow_time(struct intake *intake)
{
    for (size_t i = 0; i < intake->jobs->count; i++) {
        struct job *job = intake->jobs->items[i];
        if (!job->row)
            continue;
        known_correct(&job->known, intake->self->wall_ms);
        bool is_early = job->spec.since != job->spec.signed_since;
        if (is_early != is_ahead(intake, job->spec.signed_since))
            begin_at(intake, job, begins(intake, job->spec.signed_since));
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
        judge(intake, job);
        stall_follow(intake->schedule, job);
        if (intake->self->is_ready)
            owner_job(intake->jobs, job);
    }
}

// "# version 2026a", and what may follow.
static void take_version(struct intake *intake, struct bytes line)
{
    static const char before[] = "# version ";
    const size_t skipped = sizeof before - 1;
    char version[MEMBER_ZONE_DATA_ROOM] = "";
    bool is_one = line.size > skipped && memcmp(line.data, before, skipped) == 0;
    for (size_t i = skipped; is_one && i < line.size && i - skipped < sizeof version - 1; i++) {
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

// What others are told of the zones that this machine does not know.
static void tell_others(struct intake *intake)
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

void jobs_follow_zone(struct intake *intake, const struct frame *frame)
{
    if (strcmp(frame->zone, FRAME_ZONE_VERSION) == 0) {
        take_version(intake, frame->data);
        return;
    }
    struct zones_item *item = zones_find_item(&intake->self->zones, frame->zone);
    if (!item)
        return;
    struct zone *zone = NULL;
    int outcome = frame->data.size ? zone_decode(frame->data, &zone) : 0;
    struct zone *old = item->zone; // jobs compiled with it are compiled anew before anything asks them
    item->zone = zone;
    item->problem[0] = 0;
    if (!zone)
        reason_copy(item->problem, sizeof item->problem,
                    (frame->data.size
                         ? reason_make(REASON_ZONE_INVALID, item->name, zone_outcome_text(outcome))
                         : reason_make(REASON_ZONE_UNKNOWN, item->name))
                        .packed);
    tell_others(intake);
    recompile_zone(intake, item->name);
    zone_free(old);
}
