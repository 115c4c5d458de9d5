#include "node/core/jobs/job/jobs.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/permission_check.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/calendar/due_times.h"
#include "node/calendar/join_window.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/state/time_zones.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/sorted_array.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/member_records.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>
#include <string.h>

#define MODULE jobs

const struct job_takeover *jobs_takeover(const struct job *job)
{
    static const struct job_takeover none;
    return job->takeover ? job->takeover : &none;
}

const struct job_health *jobs_health(const struct job *job)
{
    static const struct job_health none;
    return job->health ? job->health : &none;
}

bool jobs_compile_join(const struct definition *definition, struct trigger_state *state,
                       const struct zone *zone, struct trigger_error *error)
{
    const struct definition_trigger *trigger = trigger_by_number(definition, state->trigger);
    if (trigger->kind != DEFINITION_AFTER || !trigger->all)
        return true;
    OWN(state, join) = base_alloc(1, sizeof *state->join);
    return !window_is_set(trigger) || !window_compile(definition, trigger, zone, &state->join->window, error);
}

void jobs_compile_trigger(struct job *job, const struct definition *definition, struct trigger_state *state,
                          const struct zone *zone)
{
    struct trigger_error error;
    struct definition effective = *definition;
    const struct definition_trigger *trigger = trigger_by_number(definition, state->trigger);
    const unsigned position = (unsigned)trigger_position(definition, state->trigger);
    if (position == definition->trigger_count)
        return;
    effective.since = job->spec.since;
    if (!table_job_is_runnable(job->row)) // its due times are only counted, for the `denied` records
        effective.blackout_count = 0;
    OWN(state, end_period_ms) = trigger->from_end ? (int64_t)trigger->period_ms : 0;
    int outcome = due_open(&effective, position, zone, &OWN(state, compiled), &error);
    if (outcome == DUE_NO_CALENDAR)
        outcome = due_open_limits(&effective, zone, &OWN(state, blackout), &error);
    if (outcome == DUE_REFUSED || !jobs_compile_join(definition, state, zone, &error))
        jobs_set_problem(job, reason_make(REASON_TRIGGER_INVALID, position + 1u, error.text).packed);
}

void jobs_clear_trigger(struct trigger_state *state)
{
    due_free(state->compiled);
    due_free(state->blackout);
    if (state->join)
        trigger_free(state->join->window);
    free(state->join);
    OWN(state, join) = NULL;
    OWN(state, compiled) = NULL;
    OWN(state, blackout) = NULL;
}

void jobs_reset_triggers(struct job *job, const struct definition *definition, uint32_t kept)
{
    const size_t count = definition ? trigger_number_end(definition) : 0;
    struct trigger_state *states = count ? base_alloc(count, sizeof *states) : NULL;
    for (size_t i = 0; i < job->trigger_count; i++) {
        if (i < count && kept >> i & 1) {
            memcpy(&states[i], &job->triggers[i], sizeof *states);
            continue;
        }
        jobs_clear_trigger(&job->triggers[i]);
        free(job->triggers[i].warning);
        free(job->triggers[i].drops);
        free(job->triggers[i].stream);
    }
    free(job->triggers);
    OWN(job, triggers) = states;
    OWN(job, trigger_count) = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        const struct trigger_id id = trigger_id_of(definition, i);
        OWN(&states[i], trigger) = id.number;
        OWN(&states[i], schedule_version) = id.schedule_version;
        OWN(&states[i], signed_since) = id.since;
    }
}

struct trigger_state *jobs_find_trigger(const struct job *job, uint64_t schedule_version, uint16_t trigger)
{
    struct trigger_state *state = trigger < job->trigger_count ? &job->triggers[trigger] : NULL;
    return state && state->schedule_version == schedule_version ? state : NULL;
}

uint64_t jobs_since(const struct job *job, size_t trigger)
{
    return trigger < job->trigger_count ? MIN_OF(job->triggers[trigger].signed_since, job->spec.since)
                                        : job->spec.since;
}

uint64_t jobs_first_since(const struct job *job)
{
    uint64_t since = job->spec.since;
    for (size_t i = 0; i < job->trigger_count; i++)
        since = MIN_OF(since, job->triggers[i].signed_since);
    return since;
}

struct attempts_key jobs_key(const struct jobs *jobs, const struct job *job, uint16_t trigger)
{
    return (struct attempts_key){.schedule_version = trigger < job->trigger_count
                                                         ? job->triggers[trigger].schedule_version
                                                         : job->spec.schedule_version,
                                 .trigger = trigger,
                                 .target = jobs_target(jobs, job)};
}

static int compare(const void *element, const void *name)
{
    struct job *const *job = element;
    return strcmp((*job)->name, name);
}

static bool find(const struct jobs *jobs, const char *name, size_t *ret_at)
{
    return sorted_find(SORTED(jobs->items, jobs->count, compare), name, ret_at);
}

struct job *jobs_find(const struct jobs *jobs, const char *name)
{
    size_t at;
    return find(jobs, name, &at) ? jobs->items[at] : NULL;
}

const struct job *jobs_find_present(const struct jobs *jobs, const char *name)
{
    const struct job *job = jobs_find(jobs, name);
    return job && job->row && !job->row->is_withdrawn ? job : NULL;
}

struct job *jobs_find_incarnation(const struct jobs *jobs, const char *name, uint64_t incarnation)
{
    struct job *job = jobs_find(jobs, name);
    return job && job->incarnation == incarnation ? job : NULL;
}

const struct table_run_request *jobs_find_uncancelled(const struct jobs *jobs, const struct job *job)
{
    const struct table_run_request *latest = NULL;
    for (enum run_request_action action = RUN_REQUEST_RUN; action <= RUN_REQUEST_CANCEL; action++)
        for (const struct table_run_request *row = NULL;
             (row = table_next_request_of(&jobs->self->table, job->name, action, row));) {
            const struct run_request *request = &row->body;
            const bool is_partial =
                request->action == RUN_REQUEST_CANCEL &&
                (request->target_count || !run_id_equal(&request->run, &(struct run_id){{0}}));
            if (!is_partial && !table_run_request_is_denied(row) &&
                (!latest || request->stamp > latest->body.stamp))
                latest = row;
        }
    return latest && latest->body.action == RUN_REQUEST_RUN ? latest : NULL;
}

const struct table_run_request *jobs_find_request(const struct jobs *jobs, const struct hash *cause)
{
    return table_find_run_request(&jobs->self->table, &(struct record_id){*cause});
}

size_t jobs_count_up_to(const struct jobs *jobs, const char *name)
{
    size_t at;
    bool found = find(jobs, name, &at);
    return at + found;
}

static uint32_t alloc_index(struct jobs *jobs, struct job *job)
{
    while (jobs->free_index < jobs->index_count && jobs->by_index[jobs->free_index])
        jobs->free_index++;
    if (jobs->free_index == jobs->index_count)
        *APPEND(jobs->by_index, jobs->index_count, jobs->index_capacity) = NULL;
    jobs->by_index[jobs->free_index] = job;
    return (uint32_t)jobs->free_index++;
}

struct job *jobs_get(struct jobs *jobs, const char *name)
{
    size_t at;
    if (find(jobs, name, &at))
        return jobs->items[at];
    struct job **place = SORTED_INSERT(jobs->items, jobs->count, jobs->capacity, at);
    size_t name_size = strlen(name) + 1;
    struct job *job = base_alloc(1, sizeof *job + name_size);
    OWN(job, name) = memcpy(job + 1, name, name_size);
    OWN(job, index) = alloc_index(jobs, job);
    witness_init(jobs, job);
    *place = job;
    return job;
}

struct node_id jobs_target(const struct jobs *jobs, const struct job *job)
{
    return job->spec.is_per_node ? jobs->self->id : (struct node_id){{0}};
}

int64_t jobs_labelled_ms(const struct jobs *jobs, const struct job *job)
{
    const struct self *self = jobs->self;
    bool has_selector = job->row && job->spec.is_per_node && !job->spec.runs_anywhere;
    const struct directory_node *node = has_selector ? directory_find(&self->directory, &self->id) : NULL;
    int64_t since_ms = node ? directory_node_labelled_ms(node, &jobs_definition(jobs, job)->where) : 0;
    return since_ms > self->wall_ms + CLOCK_AHEAD_MS ? 0 : since_ms;
}

bool jobs_is_task(const struct job *job, const struct node_id *target)
{
    const enum run_target kind = run_target_of(target);
    return kind == RUN_NUMBERED || (kind == RUN_ONE_NODE && job && job->spec.fanout_kind == SPREAD_ROLLING);
}

bool jobs_is_fanout(const struct job *job, const struct node_id *target)
{
    return job && job->spec.fanout_kind && run_target_of(target) == RUN_ANY_NODE;
}

size_t jobs_decoded_count(const struct jobs *jobs)
{
    return jobs->self->table.decoded->count;
}

void jobs_rewind_decoded(const struct jobs *jobs, size_t count)
{
    table_job_cache_rewind(jobs->self->table.decoded, count);
}

const struct definition *jobs_definition(const struct jobs *jobs, const struct job *job)
{
    if (job->former)
        return job->former;
    return job->row ? table_definition(&jobs->self->table, job->row) : NULL;
}

struct quarantine_scope jobs_enter(const struct jobs *jobs, const struct job *job)
{
    const struct table_record *active = job && job->row ? job->row->active : NULL;
    if (!active)
        return (struct quarantine_scope){0};
    return quarantine_enter_job(&jobs->self->quarantine, active, job->name);
}

bool jobs_admit_requested(const struct jobs *jobs, const struct job *job, const struct node_id *key,
                          uint64_t count)
{
    const uint64_t limit = SHARE_REQUESTED.budget.count;
    if (job->attempts.count + count <= limit || !share_key_is_restricted(&jobs->self->authority, key))
        return true;
    for (size_t i = 0; i < job->attempts.count && count <= limit; i++) {
        const struct attempts_row *run = &job->attempts.items[i];
        const enum run_kind kind = run_kind_of_key(&run->key);
        if ((kind != RUN_MANUAL && kind != RUN_BACKFILL) || run->skip || !attempts_open_attempt(run) ||
            jobs_is_task(job, &run->key.target))
            continue;
        const struct table_run_request *request = jobs_find_request(jobs, &run->key.cause);
        const struct node_id signer = request ? table_record_signer(request->record) : *key;
        count += node_id_equal(&signer, key);
    }
    return count <= limit;
}

static uint32_t group_tag(const char *group)
{
    return (uint32_t)bytes_load(hash_tagged("katydid-group-1", bytes_of_text(group)).b, sizeof(uint32_t)) | 1;
}

static bool find_grouped(const struct jobs *jobs, uint64_t key, size_t *ret_at)
{
    return sorted_find(SORTED(jobs->grouped, jobs->grouped_count, sorted_by_uint64), &key, ret_at);
}

uint32_t jobs_set_group(struct jobs *jobs, const struct job *job, const struct definition *definition)
{
    char group[NAME_JOB_SIZE];
    size_t at;
    if (find_grouped(jobs, (uint64_t)job->spec.group_tag << 32 | job->index, &at))
        SORTED_REMOVE(jobs->grouped, jobs->grouped_count, at);
    if (!definition || !definition->group.limit)
        return 0;
    name_join_job(definition->namespace_name, definition->group.name, group);
    const uint64_t key = (uint64_t)group_tag(group) << 32 | job->index;
    (void)find_grouped(jobs, key, &at);
    *SORTED_INSERT(jobs->grouped, jobs->grouped_count, jobs->grouped_capacity, at) = key;
    return (uint32_t)(key >> 32);
}

struct job *jobs_next_in_group(const struct jobs *jobs, const char *group, const struct job *last)
{
    const uint64_t tag = last ? last->spec.group_tag : group_tag(group);
    size_t at;
    (void)find_grouped(jobs, tag << 32 | (last ? last->index + 1 : 0), &at);
    return at < jobs->grouped_count && jobs->grouped[at] >> 32 == tag
               ? jobs->by_index[(uint32_t)jobs->grouped[at]]
               : NULL;
}

void jobs_clear_problem(struct job *job)
{
    free(job->problem);
    OWN(job, problem) = NULL;
}

bool jobs_set_warning(struct trigger_state *state, const char *text)
{
    if (strcmp(state->warning ? state->warning : "", text) == 0)
        return false;
    free(state->warning);
    OWN(state, warning) = text[0] ? base_copy_text(text) : NULL;
    return true;
}

const struct trigger_stream *jobs_find_stream(const struct job *job)
{
    for (size_t i = 0; i < job->trigger_count; i++)
        if (job->triggers[i].stream)
            return job->triggers[i].stream;
    return NULL;
}

struct job *jobs_find_by_definition(const struct jobs *jobs, const struct hash *id)
{
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->items[i]->row && hash_equal(&jobs->items[i]->spec.definition_id, id))
            return jobs->items[i];
    return NULL;
}

const char *jobs_warning(const struct job *job)
{
    if (job->suspension && reason_code(job->suspension->reason) == REASON_SELF_PAUSED)
        return job->suspension->reason;
    const struct trigger_stream *stream = jobs_find_stream(job);
    if (stream && stream->problem[0] && !job->spec.is_paused)
        return stream->problem;
    for (size_t i = 0; !job->spec.is_paused && i < job->trigger_count; i++)
        if (job->triggers[i].warning)
            return job->triggers[i].warning;
    return job->open && job->open->warning && !job->spec.is_paused ? job->open->warning : job->path_warning;
}

const char *jobs_zone_problem(const struct jobs *jobs, const struct job *job)
{
    if (!job->spec.zone_tag || member_knows_zone(&jobs->self->zones.announced, job->spec.zone_tag))
        return NULL;
    return zones_problem(&jobs->self->zones, jobs_definition(jobs, job)->zone);
}

const char *jobs_diagnostic(const struct jobs *jobs, const struct job *job)
{
    bool waits = reason_code(job->problem) == REASON_ZONE_LOADING;
    if (job->problem && !(waits && jobs->self->now_ms - job->spec.zone_requested_ms < JOBS_ZONE_MS))
        return job->problem;
    if (job->suspension && job->suspension->status == LEDGER_BLOCKED)
        return job->suspension->reason;
    const char *zone_problem = jobs_zone_problem(jobs, job);
    return zone_problem ? zone_problem : jobs_warning(job);
}

struct job_takeover_peer *jobs_find_queried(const struct job *job, const struct node_id *id)
{
    return sorted_lookup(SORTED(jobs_takeover(job)->peers, jobs_takeover(job)->peer_count, sorted_by_node),
                         id);
}

bool jobs_awaits_reply(const struct job *job, const struct node_id *id)
{
    const struct job_takeover_peer *peer = jobs_find_queried(job, id);
    return peer && !peer->answered;
}

bool jobs_pause_holds(const struct job *job, int64_t caused_ms)
{
    // Services and alerts follow from the state at the end of the pause
    return job->spec.is_paused && job->suspension && caused_ms &&
           (caused_ms < job->suspension->from_ms || caused_ms >= job->suspension->until_ms) &&
           !job->spec.is_service && !job->spec.has_alert_trigger;
}

bool jobs_pause_holds_shard(const struct job *job, const struct attempts_key *key)
{
    // Its run was admitted, and so is from before the pause
    return jobs_pause_holds(job, 1) && job->spec.fanout_kind == SPREAD_SHARDS &&
           run_kind_of_key(key) != RUN_CALENDAR && jobs_is_task(job, &key->target);
}

bool jobs_drain_holds(const struct job *job)
{
    return job->suspension && reason_code(job->suspension->reason) == REASON_DRAINED &&
           !job->spec.is_service && !job->spec.has_alert_trigger && !transient_is_job(job->name);
}

struct jobs_task_state jobs_task_state(const struct job *job, size_t place)
{
    return job->task_states && place && place <= SPREAD_COUNT_MAX ? job->task_states[place - 1]
                                                                  : (struct jobs_task_state){0};
}

uint32_t jobs_task_priority(const struct job *job, const struct task_list *list, size_t place)
{
    const struct jobs_task_state state = jobs_task_state(job, place);
    return state.has_priority ? state.priority : list->items[place - 1].priority;
}

bool jobs_is_held(const struct job *job, const struct jobs_pending *pending)
{
    const struct jobs_task_state task = jobs_task_state(job, spread_task_of(&pending->key.target).number);
    if (task.is_paused || task.is_cancelled || (job->suspension && pending->progress.is_delivery))
        return true;
    if (job->suspension && pending->start_ms >= job->suspension->until_ms)
        return true; // the end of a timed pause is noticed up to a second late
    return jobs_pause_holds(job, pending->progress.caused_ms) || jobs_pause_holds_shard(job, &pending->key) ||
           (jobs_drain_holds(job) && pending->progress.caused_ms);
}

int64_t jobs_resumed_ms(const struct job *job)
{
    uint64_t stamp = 0;
    for (const struct table_record *record = NULL;
         job->row && (record = table_job_next_record(job->row, record));)
        if (record->kind == TABLE_RECORD_RESUME && record->is_live)
            stamp = MAX_OF(stamp, record->stamp);
    return stamp_wall_ms(stamp);
}

void jobs_set_problem(struct job *job, const char *reason)
{
    jobs_clear_problem(job);
    OWN(job, problem) = base_copy_text(reason);
}

uint8_t jobs_pending_cause(const struct jobs *jobs, const struct jobs_pending *pending)
{
    uint64_t waited_ms =
        pending->entry ? queue_entry_spent_ms(pending->entry, QUEUE_WAITING, jobs->self->now_ms) : 0;
    return waited_ms >= JOBS_QUEUED_MS ? FRAME_QUEUED : pending->cause;
}

void jobs_enter_queue(struct job *job, struct jobs_pending *pending, struct queue_entry *entry)
{
    attempt_move(&pending->progress, ATTEMPT_QUEUED);
    pending->entry = entry;
    entry->owner = job;
    OWN(job, pending).queued_count++;
}

void jobs_leave_queue(struct jobs *jobs, struct job *job, struct jobs_pending *pending)
{
    if (!pending->entry)
        return;
    assert(job->pending.queued_count > 0);
    pending->cause = jobs_pending_cause(jobs, pending);
    queue_remove(&jobs->queue, pending->entry);
    attempt_move(&pending->progress, ATTEMPT_WAITING);
    pending->entry = NULL;
    OWN(job, pending).queued_count--;
}

void jobs_leave_queue_all(struct jobs *jobs, struct job *job)
{
    for (size_t i = 0; job->pending.queued_count && i < job->pending.count; i++)
        jobs_leave_queue(jobs, job, &job->pending.items[i]);
    assert(!job->pending.queued_count); // no pending attempt was removed while still queued
}

void jobs_clear_pending(struct jobs *jobs, struct job *job)
{
    for (size_t i = 0; i < job->pending.count; i++) {
        const struct jobs_pending *pending = &job->pending.items[i];
        struct attempts_row *due = attempts_find(&job->attempts, &pending->key);
        if (due && pending->progress.hold)
            due->queued_ms = pending->progress.ready_ms;
        else if (due && pending->entry && jobs_pending_cause(jobs, pending) == FRAME_QUEUED)
            due->queued_ms = pending->start_ms;
    }
    jobs_leave_queue_all(jobs, job);
    free(job->pending.items);
    OWN(job, pending) = (struct job_pending_list){0};
}

struct jobs_pending *jobs_find_pending(const struct job *job, const struct attempts_key *key)
{
    for (size_t i = 0; i < job->pending.count; i++)
        if (job->pending.items[i].key.due_ms == key->due_ms &&
            attempts_key_compare(&job->pending.items[i].key, key) == 0)
            return &job->pending.items[i];
    return NULL;
}

void jobs_add_pending(struct job *job, const struct jobs_pending *pending)
{
    assert(pending->attempt > 0 && pending->progress.state < ATTEMPT_QUEUED);
    struct jobs_pending added = *pending;
    int64_t shift_ms = local_due_shift_ms(job, &added.key);
    if (shift_ms > 0)
        added.start_ms = MAX_OF(added.start_ms, added.key.due_ms + shift_ms);
    size_t at = job->pending.count;
    while (at > 0 && job->pending.items[at - 1].start_ms > added.start_ms)
        at--;
    *SORTED_INSERT(OWN(job, pending).items, OWN(job, pending).count, OWN(job, pending).capacity, at) = added;
}

struct jobs_pending jobs_remove_pending(struct jobs *jobs, struct job *job, size_t index)
{
    struct jobs_pending pending = job->pending.items[index];
    jobs_leave_queue(jobs, job, &pending);
    SORTED_REMOVE(OWN(job, pending).items, OWN(job, pending).count, index);
    return pending;
}

void jobs_truncate_pending(struct job *job, size_t count)
{
    assert(count <= job->pending.count);
    OWN(job, pending).count = count;
}

struct jobs_pending jobs_pop_pending(struct jobs *jobs, struct job *job, size_t at)
{
    struct jobs_pending pending = job->pending.items[at];
    pending.cause = jobs_pending_cause(jobs, &pending);
    SORTED_REMOVE(OWN(job, pending).items, OWN(job, pending).count, at);
    OWN(job, pending).queued_count--;
    if (!job->pending.count)
        jobs_clear_pending(jobs, job);
    return pending;
}

uint32_t jobs_zone_tag(const struct definition *definition)
{
    bool needs = due_needs_zone(definition) && strcmp(definition->zone, "UTC") != 0;
    return needs ? member_zone_tag(definition->zone) : 0;
}

struct table_job *jobs_row(const struct jobs *jobs, const char *name)
{
    return table_find_named(&jobs->self->table, name);
}

struct ledger_occurrence jobs_occurrence(const struct job *job, const struct attempts_key *key)
{
    return attempts_occurrence(job->name, job->incarnation, key);
}

struct occurrence_id jobs_occurrence_id(const struct job *job, const struct attempts_key *key)
{
    const struct ledger_occurrence occurrence = jobs_occurrence(job, key);
    return occurrence_id_of(&occurrence);
}

void jobs_wake(struct jobs *jobs, struct job *job)
{
    if (!job->awake_count)
        heap_set(&jobs->upkeep, job->index, (int64_t)jobs->self->now_ms - 1);
    OWN(job, awake_count) = JOBS_AWAKE_COUNT;
    OWN(job, quiet_until_ms) = 0;
}

void jobs_rest(struct jobs *jobs, struct job *job, uint64_t rest_ms, int64_t quiet_until_ms)
{
    if (job->awake_count)
        OWN(job, awake_count)--;
    heap_set(&jobs->upkeep, job->index, (int64_t)(jobs->self->now_ms + (job->awake_count ? 0 : rest_ms)));
    OWN(job, quiet_until_ms) = job->awake_count ? 0 : quiet_until_ms;
}

bool jobs_is_quiet(const struct jobs *jobs, const struct job *job)
{
    return job->quiet_until_ms > MAX_OF(jobs->self->wall_ms, 0);
}

size_t jobs_skip_quiet(const struct jobs *jobs, size_t at)
{
    while (at < jobs->count && jobs_is_quiet(jobs, jobs->items[at]))
        at++;
    return at;
}

void jobs_count_attempts(struct jobs *jobs, struct job *job)
{
    jobs->excess_attempts -= job->excess_attempts;
    OWN(job, excess_attempts) =
        (uint32_t)(job->attempts.count - MIN_OF(job->attempts.count, (size_t)JOBS_SETTLED_KEEP_COUNT));
    jobs->excess_attempts += job->excess_attempts;
}
