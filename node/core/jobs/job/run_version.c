#include "node/core/jobs/job/run_version.h"

#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/ledger/boot_cause.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/retry_backoff.h"

#include <string.h>

#define MODULE run_version

struct subject { // the attempt for which a version is wanted
    const struct jobs *jobs;
    const struct job *job;
    const struct definition *current;
    const struct attempts_key *key;
    uint32_t attempt;
};

static const struct attempt *latest_attempt(const struct attempts_row *due)
{
    const struct attempt *latest = due ? attempts_find_fanout(due) : NULL;
    if (latest || !due)
        return latest;
    const struct attempt *ended = attempts_last_ended(due);
    latest = attempts_open_above(due, ended ? ended->number : 0);
    return latest ? latest : ended;
}

static const struct attempt *find_other_day(const struct job *job, const struct attempts_key *key)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *day = &job->attempts.items[i];
        if (day->attempt_count && hash_equal(&day->key.cause, &key->cause) &&
            day->key.schedule_version == key->schedule_version)
            return latest_attempt(day);
    }
    return NULL;
}

// Returns the attempt that tells which version the occurrence began with, or NULL if it has not been claimed.
// A task follows its fan-out run, an executor the owner's claim, and a new due time of a backfill the others.
static const struct attempt *find_precedent(const struct job *job, const struct attempts_key *key)
{
    const struct attempts_key parent = attempts_parent_of(key);
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    const struct attempt *found = due && job->ownership.is_executor ? attempts_find_assigned(due) : NULL;
    if (!found && jobs_is_task(job, &key->target))
        found = latest_attempt(attempts_find(&job->attempts, &parent));
    if (!found && !due && run_kind_of_key(key) == RUN_BACKFILL)
        found = find_other_day(job, key);
    return found ? found : latest_attempt(due);
}

// Returns a hash of what a run of the trigger depends on: the placement, and the trigger unless it has due
// times.
static struct hash hash_shape(const struct definition *definition, uint16_t trigger)
{
    const bool has_cause = !due_has_calendar(trigger_by_number(definition, trigger));
    return definition_schedule(
        &(struct definition){.triggers = has_cause ? trigger_by_number(definition, trigger) : NULL,
                             .trigger_count = has_cause,
                             .spread = definition->spread,
                             .fanout = definition->fanout});
}

static const struct table_record *find_definition(const struct job *job, const struct hash *id)
{
    for (const struct table_record *record = NULL;
         job->row && (record = table_job_next_record(job->row, record));)
        if (record->kind == TABLE_RECORD_DEFINITION && hash_equal(&record->id.hash, id))
            return record;
    return NULL;
}

bool run_version_may_be_rival(const struct job *job, const struct hash *id)
{
    if (hash_is_zero(id) || hash_equal(id, &job->spec.definition_id))
        return false;
    const struct table_record *record = find_definition(job, id);
    return !record || record->schedule_tag != job->spec.schedule_tag;
}

// Returns true if the current schedule would have produced the occurrence, which was claimed under `rival`.
// That record is NULL if this node lacks it, and then only the due time can be checked.
static bool is_shared_with(const struct job *job, const struct attempts_key *key,
                           const struct table_record *rival)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct trigger_state *state = &job->triggers[key->trigger];
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    const int64_t since_ms = stamp_wall_ms(jobs_since(job, key->trigger));
    struct definition current, other;
    if (run_kind_of_key(key) == RUN_CALENDAR) {
        const bool is_due = state->compiled
                                ? due_is(state->compiled, key->due_ms) || local_due_shift_ms(job, key)
                                : state->end_period_ms && key->due_ms >= since_ms + state->end_period_ms;
        int64_t end_ms;
        if (!is_due || (state->compiled && due_is_blacked_out(state->compiled, key->due_ms, &end_ms)) ||
            (state->blackout && due_limit(state->blackout, key->due_ms)))
            return false;
    }
    if (!rival || !job->row->active)
        return true;
    table_record_definition(job->row->active, &arena, &current);
    table_record_definition(rival, &arena, &other);
    if (trigger_id_of(&other, key->trigger).since == state->signed_since) // the edit has kept the trigger
        return true;
    if (run_kind_of_key(key) != RUN_CALENDAR && !(due && due->root.time_ms > since_ms))
        return false;
    const struct hash shape = hash_shape(&current, key->trigger),
                      other_shape = hash_shape(&other, key->trigger);
    return hash_equal(&shape, &other_shape);
}

bool run_version_is_of_schedule(const struct job *job, const struct attempts_key *key)
{
    if (key->trigger == OCCURRENCE_RUN_REQUEST)
        return true;
    if (!jobs_find_trigger(job, key->schedule_version, key->trigger))
        return false;
    const struct attempt *precedent = find_precedent(job, key);
    return !precedent || !run_version_may_be_rival(job, &precedent->definition) ||
           is_shared_with(job, key, find_definition(job, &precedent->definition));
}

static bool has_tasks(const struct job *job, const struct attempts_key *key)
{
    return jobs_is_task(job, &key->target) ||
           (run_target_of(&key->target) == RUN_ANY_NODE && attempts_next_task(&job->attempts, key, NULL));
}

static bool watches_path(const struct definition *definition, const char *path)
{
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].kind == DEFINITION_FILE &&
            strcmp(definition->triggers[i].path, path) == 0)
            return true;
    return false;
}

// Returns a wall time by which the runner had made the run's batch of changed files, or INT64_MAX if the edit
// has made the runner drop the batch.
static int64_t batched_ms(const struct subject *of, const struct definition_trigger *trigger)
{
    const struct attempts_key parent = attempts_parent_of(of->key);
    const struct attempts_row *due =
        attempts_find(&of->job->attempts, jobs_is_task(of->job, &of->key->target) ? &parent : of->key);
    if (!watches_path(of->current, trigger->path))
        return INT64_MAX;
    return due ? attempts_first_claimed_ms(due) : 0;
}

// Returns when the occurrence became due, as the runner will see it (runner/authorize/start_check.c).
static struct definition_due find_due(const struct subject *of, const struct definition *definition)
{
    const struct self *self = of->jobs->self;
    const struct attempts_key *key = of->key;
    const struct definition_due never = {.at_ms = INT64_MAX};
    if (run_kind_of_key(key) == RUN_MANUAL || run_kind_of_key(key) == RUN_BACKFILL) {
        const struct table_record *request = table_find_record(&self->table, &(struct record_id){key->cause});
        return request ? (struct definition_due){stamp_wall_ms(request->stamp), true} : never;
    }
    if (trigger_by_number(definition, key->trigger)->kind == DEFINITION_NONE)
        return never;
    const struct definition_trigger *trigger = trigger_by_number(definition, key->trigger);
    const struct event_set_item *event = event_set_find(&self->events, &key->cause);
    switch (trigger->kind) {
    case DEFINITION_EVENT:
    case DEFINITION_STREAM:
        return event ? (struct definition_due){stamp_wall_ms(event->stamp), !event->is_from_node} : never;
    case DEFINITION_BOOT:
        return (struct definition_due){boot_due_ms(self->wall_ms, self->boottime_ns, trigger->delay_ms),
                                       false};
    case DEFINITION_FILE:
        return (struct definition_due){batched_ms(of, trigger), false};
    case DEFINITION_AFTER:
    case DEFINITION_MEMBER:
        return (struct definition_due){0, false};
    default:
        return key->due_ms ? (struct definition_due){key->due_ms + local_due_shift_ms(of->job, key),
                                                     due_has_calendar(trigger)}
                           : never;
    }
}

// Returns false if the attempt would run on this node, but the replaced definition excludes the node.
static bool allows_self(const struct subject *of, const struct definition *replaced)
{
    const struct self *self = of->jobs->self;
    const struct node_id *target = &of->key->target;
    bool is_local = run_target_of(target) == RUN_ANY_NODE
                        ? !replaced->fanout.kind
                        : run_target_of(target) == RUN_NUMBERED || node_id_equal(target, &self->id);
    const struct directory_node *node = directory_find(&self->directory, &self->id);
    if (definition_lets_any_peer_own(replaced) && !jobs_runs_on(of->jobs, of->job, &self->id))
        is_local = false; // this node only hands the attempt over
    return !is_local || (node && directory_node_is_selected(node, replaced));
}

// Returns false for a retry that only the current definition asks for.
static bool allows_attempt(const struct subject *of, const struct definition *replaced)
{
    if (replaced->fanout.kind == SPREAD_ROLLING)
        return true;
    bool is_added =
        of->current->retry_times > replaced->retry_times && run_version_is_of_schedule(of->job, of->key);
    const struct attempt *last =
        attempts_find_latest(attempts_find(&of->job->attempts, of->key), of->attempt);
    return retry_counted(of->attempt, last ? last->waived_count : 0) <=
           (is_added ? 1 + replaced->retry_times : retry_attempts_max(replaced));
}

void run_version_blame(struct job *job, const struct hash *id)
{
    *ON_DEMAND(OWN(job, obstructed_version)) = *id;
}

// Returns true if the edit may end the run's wait, and the run can follow. An operator who drops a
// condition, or corrects the name of a secret, expects the waiting run to start.
static bool is_freed_by_edit(const struct subject *of, const struct definition *replaced,
                             const struct hash *id)
{
    const bool is_obstructed = of->job->obstructed_version && hash_equal(of->job->obstructed_version, id);
    if (!(replaced->when.count || is_obstructed) || replaced->fanout.kind == SPREAD_ROLLING ||
        !run_version_is_of_schedule(of->job, of->key))
        return false;
    const struct hash before = definition_content(&(struct definition){.when = replaced->when}),
                      now = definition_content(&(struct definition){.when = of->current->when});
    return is_obstructed || !hash_equal(&before, &now);
}

// Decodes the job's definition `id` into version->replaced. Returns its record, or NULL if that is unknown.
static const struct table_record *decode(struct run_version *version, const struct jobs *jobs,
                                         const struct job *job, const struct hash *id)
{
    const struct table_record *record = table_find_record(&jobs->self->table, &(struct record_id){*id});
    if (!record || record->kind != TABLE_RECORD_DEFINITION || record->job != job->row)
        return NULL;
    arena_deinit(&version->arena);
    table_record_definition(record, &version->arena, &version->replaced);
    return record;
}

// Decodes a replaced definition into `version`. Returns false if the attempt cannot start under it.
static bool load_replaced(struct run_version *version, const struct subject *of, const struct hash *id)
{
    const struct self *self = of->jobs->self;
    const struct table_record *record = decode(version, of->jobs, of->job, id);
    const struct definition *replaced = &version->replaced;
    if (!record || record->permission != PERMISSION_GRANTED ||
        (self->clock.correction_ms && !of->job->spec.needs_clock))
        return false;
    const struct node_id signer = table_record_signer(record);
    const struct node_id editor = of->job->spec.signer;
    struct permission_request naming = permission_for_fallback(of->current, replaced);
    naming.record = &of->job->spec.definition_id;
    if (!of->job->spec.is_denied &&
        permission_check(&self->authority, &editor, &naming) != PERMISSION_GRANTED)
        return false;
    // The nodes exchange and fold the records of a run according to the job's current kind of placement.
    bool is_same_kind =
        replaced->spread == of->current->spread &&
        (replaced->fanout.kind == SPREAD_ROLLING) == (of->current->fanout.kind == SPREAD_ROLLING);
    return is_same_kind &&
           of->key->schedule_version == trigger_id_of(replaced, of->key->trigger).schedule_version &&
           !permission_has_expired(&self->authority, &signer, self->wall_ms) && allows_self(of, replaced) &&
           allows_attempt(of, replaced) && !is_freed_by_edit(of, replaced, id) &&
           definition_lets_finish(of->current, id, find_due(of, replaced), self->wall_ms);
}

// Tries the claimed version. A claim is written ahead of its due time, so a run without tasks may also belong
// to one of the versions after it.
static bool find_replaced(struct run_version *version, const struct subject *of)
{
    bool is_reached = false;
    for (size_t i = of->current->replaced_count; i-- > 0;) {
        const struct hash *id = &of->current->replaced[i].id;
        bool is_claimed = hash_equal(id, &version->id);
        is_reached |= is_claimed;
        if ((is_claimed || (is_reached && !has_tasks(of->job, of->key))) && load_replaced(version, of, id)) {
            version->id = *id;
            version->definition = &version->replaced;
            return true;
        }
    }
    return false;
}

// Returns true if the version `id` has the same list as the current one, so that an item keeps its number.
static bool has_same_items(const struct subject *of, const struct hash *id)
{
    CLEANUP(run_version_deinit) struct run_version claimed = {0};
    const struct definition_each *before = &claimed.replaced.each, *now = &of->current->each;
    return decode(&claimed, of->jobs, of->job, id) && definition_has_each(&claimed.replaced) &&
           strcmp(before->job, now->job) == 0 && strcmp(before->key, now->key) == 0;
}

// Returns true if a run that began under the version `id` may continue under the current one.
static bool may_switch(const struct subject *of, const struct hash *id)
{
    // A run of the whole fleet has no owner once the job is per-node. Every node that knows it would repeat
    // it.
    if (of->job->spec.is_per_node && run_target_of(&of->key->target) == RUN_ANY_NODE)
        return false;
    if (!has_tasks(of->job, of->key))
        return true;
    if (definition_has_each(of->current))
        return has_same_items(of, id);
    const struct attempts_key *task = run_target_of(&of->key->target) == RUN_ANY_NODE
                                          ? &attempts_next_task(&of->job->attempts, of->key, NULL)->key
                                          : of->key;
    return of->current->fanout.count && spread_task_of(&task->target).count == of->current->fanout.count;
}

bool run_version_init(struct run_version *version, const struct jobs *jobs, const struct job *job,
                      const struct attempts_key *key, uint32_t attempt)
{
    const struct subject of = {jobs, job, jobs_definition(jobs, job), key, attempt};
    const struct attempt *precedent = find_precedent(job, key);
    bool is_edited = precedent && !hash_is_zero(&precedent->definition) &&
                     !hash_equal(&precedent->definition, &job->spec.definition_id);
    *version = (struct run_version){.id = is_edited ? precedent->definition : job->spec.definition_id};
    if (!of.current)
        return false;
    if (job->spec.is_service && job->rollout && !job->rollout->fallback_selects_self &&
        rollout_withholds_start(jobs, job))
        return false; // an edit has taken this node's turn away since the claim

    if (is_edited && find_replaced(version, &of))
        return true;
    if (!run_version_is_of_schedule(job, key) || (is_edited && !may_switch(&of, &precedent->definition)))
        return false;
    version->id = job->spec.definition_id;
    version->definition = of.current;
    return true;
}

void run_version_deinit(struct run_version *version)
{
    arena_deinit(&version->arena);
}

bool run_version_find(const struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                      uint32_t attempt, struct hash *ret_id)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    bool is_found = run_version_init(&version, jobs, job, key, attempt);
    if (ret_id)
        *ret_id = version.id;
    return is_found;
}

// Returns true if the edit may be what lets the run start at all. The runner would hold the run to the
// replaced version's rate and catch-up policy, and deny it if that version needs a missing feature.
static bool is_enabled_by_edit(const struct subject *of, const struct definition *replaced)
{
    const struct definition *current = of->current;
    return current->rate != replaced->rate || current->catch_up != replaced->catch_up ||
           current->catch_up_within_ms != replaced->catch_up_within_ms ||
           features_find_missing(&of->jobs->self->features, replaced);
}

// Returns true if the version that was in force at `triggered_ms` is too many edits old. The run then takes
// the current version, as it would if it had a claim.
static bool is_forgotten(const struct subject *of, int64_t triggered_ms)
{
    if (of->current->replaced_count < LIMIT_REPLACED_COUNT_MAX ||
        !run_version_is_of_schedule(of->job, of->key))
        return false;
    const struct table_record *oldest =
        find_definition(of->job, &of->current->replaced[LIMIT_REPLACED_COUNT_MAX - 1].id);
    return oldest && stamp_wall_ms(oldest->stamp) > triggered_ms;
}

struct hash run_version_to_claim(const struct jobs *jobs, const struct job *job,
                                 const struct attempts_key *key, uint32_t attempt, int64_t triggered_ms)
{
    const struct subject of = {jobs, job, jobs_definition(jobs, job), key, attempt};
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const bool may_be_replaced = of.current && triggered_ms && !is_forgotten(&of, triggered_ms);
    for (size_t i = may_be_replaced ? of.current->replaced_count : 0; i-- > 0;) {
        const struct definition_replaced *replaced = &of.current->replaced[i];
        // An operator who pauses a job, edits and resumes it expects that the old version runs no more. An
        // edit that is dated in the future cannot be ordered against the cause.
        if (triggered_ms < replaced->until_ms && replaced->until_ms <= jobs->self->wall_ms &&
            jobs_resumed_ms(job) < replaced->until_ms && load_replaced(&version, &of, &replaced->id) &&
            (run_kind_of_key(key) == RUN_EVENT || run_version_is_of_schedule(job, key)) &&
            !is_enabled_by_edit(&of, &version.replaced))
            return replaced->id;
    }
    struct hash id;
    (void)run_version_find(jobs, job, key, attempt, &id);
    return id;
}

uint64_t run_version_number_if_later(const struct jobs *jobs, const struct job *job, const struct hash *id,
                                     int64_t triggered_ms)
{
    const struct table_record *record = table_find_record(&jobs->self->table, &(struct record_id){*id});
    CLEANUP(run_version_deinit) struct run_version version = {0};
    if (!triggered_ms || !record || stamp_wall_ms(record->stamp) <= triggered_ms ||
        !decode(&version, jobs, job, id))
        return 0;
    return version.replaced.replaced_count ? version.replaced.version : 0;
}

const struct definition_trigger *run_version_init_trigger(struct run_version *version,
                                                          const struct jobs *jobs, const struct job *job,
                                                          const struct attempts_key *key)
{
    const struct definition *current = jobs_definition(jobs, job);
    *version = (struct run_version){.id = job->spec.definition_id,
                                    .definition = run_version_is_of_schedule(job, key) ? current : NULL};
    for (size_t i = 0; current && !version->definition && i < current->replaced_count; i++) {
        version->id = current->replaced[i].id;
        if (decode(version, jobs, job, &version->id) &&
            trigger_id_of(&version->replaced, key->trigger).schedule_version == key->schedule_version)
            version->definition = &version->replaced;
    }
    const struct definition *found = version->definition;
    return found && trigger_by_number(found, key->trigger)->kind != DEFINITION_NONE
               ? trigger_by_number(found, key->trigger)
               : NULL;
}

enum definition_trigger_kind run_version_trigger_kind(const struct jobs *jobs, const struct job *job,
                                                      const struct attempts_key *key)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct definition_trigger *trigger = run_version_init_trigger(&version, jobs, job, key);
    return trigger ? trigger->kind : DEFINITION_CRON;
}

bool run_version_init_recent(struct run_version *version, const struct jobs *jobs, const struct job *job,
                             size_t index)
{
    const struct definition_replaced *replaced = &jobs_definition(jobs, job)->replaced[index];
    *version = (struct run_version){.id = replaced->id};
    if (replaced->until_ms >= jobs->self->wall_ms - LIMIT_REPLACED_UNSIGNED_MS &&
        decode(version, jobs, job, &version->id))
        version->definition = &version->replaced;
    return version->definition != NULL;
}

bool run_version_init_charged(struct run_version *version, const struct jobs *jobs, const struct job *job,
                              size_t index, struct share_accounts *weights)
{
    enum { BYTES_PER_WEIGHT = 1024 };
    const struct scope *scope = permission_find_scope(&jobs->self->authority, &job->spec.signer);
    const uint64_t limit = scope ? 2ULL * scope_trigger_limit(scope) : 0;
    if ((limit && share_used(weights, &job->spec.signer).count >= limit) ||
        !run_version_init_recent(version, jobs, job, index))
        return false;
    const struct table_record *record =
        table_find_record(&jobs->self->table, &(struct record_id){version->id});
    struct share_amount weight = {.count = record ? table_record_bytes(record).size / BYTES_PER_WEIGHT : 0};
    for (size_t i = 0; i < version->definition->trigger_count; i++)
        weight.count += table_record_weigh_trigger(version->definition, &version->definition->triggers[i]);
    share_charge(weights, &(struct share_owner){job->spec.signer, SHARE_RESTRICTED}, weight);
    return true;
}

bool run_version_init_at(struct run_version *version, const struct jobs *jobs, const struct job *job,
                         int64_t at_ms)
{
    const struct definition *current = jobs_definition(jobs, job);
    *version = (struct run_version){.id = job->spec.definition_id, .definition = current};
    for (size_t i = 0; i < current->replaced_count && at_ms < current->replaced[i].until_ms; i++)
        version->id = current->replaced[i].id;
    if (!hash_equal(&version->id, &job->spec.definition_id))
        version->definition = decode(version, jobs, job, &version->id) ? &version->replaced : NULL;
    return version->definition != NULL;
}

bool run_version_is_overtaken(const struct jobs *jobs, const struct job *job,
                              const struct run_request *request)
{
    if (request->stamp > job->spec.since) // such an edit begins a new schedule
        return false;
    const struct definition *current = jobs_definition(jobs, job);
    const int64_t due_ms = MAX_OF(stamp_wall_ms(request->stamp), request->not_before_ms);
    CLEANUP(run_version_deinit) struct run_version version = {0};
    size_t i = 0;
    for (; i < current->replaced_count && due_ms <= current->replaced[i].until_ms; i++)
        if (!decode(&version, jobs, job, &current->replaced[i].id) ||
            version.replaced.spread != current->spread)
            return true;
    return i == LIMIT_REPLACED_COUNT_MAX;
}
