#include "node/core/jobs/causes/run_cause.h"

#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/table_record.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/chain_graph.h"
#include "node/core/jobs/causes/custom_events.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/causes/run_parameters.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/causes/upstream_proof.h"
#include "node/core/jobs/job/alert_policy.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/ledger/boot_cause.h"
#include "node/ledger/cause_data.h"

#include "node/core/jobs/job/job_rollout.h"
#include "node/ledger/finished_causes.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "proto/record/features.h"

enum definition_trigger_kind cause_trigger_kind(const struct trigger_sources *sources, const struct job *job,
                                                uint16_t trigger)
{
    const struct definition *definition = jobs_definition(sources->jobs, job);
    return definition ? trigger_by_number(definition, trigger)->kind : DEFINITION_NONE;
}

int64_t cause_due_ms(const struct trigger_sources *sources, const struct job *job,
                     const struct attempts_key *key)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct definition_trigger *trigger = run_version_init_trigger(&version, sources->jobs, job, key);
    if (!trigger || trigger->kind != DEFINITION_BOOT)
        return sources->self->wall_ms;
    return boot_due_ms(sources->self->wall_ms, sources->self->boottime_ns, trigger->delay_ms);
}

int64_t cause_triggered_ms(const struct trigger_sources *sources, const struct job *job,
                           const struct attempts_key *key)
{
    if (run_kind_of_key(key) == RUN_CALENDAR)
        return key->due_ms;
    if (run_kind_of_key(key) != RUN_EVENT) {
        const struct table_run_request *row = jobs_find_request(sources->jobs, &key->cause);
        return row ? MAX_OF(stamp_wall_ms(row->body.stamp), row->body.not_before_ms) : 0;
    }
    const struct event_set_item *event = event_set_find(&sources->self->events, &key->cause);
    if (event)
        return stamp_wall_ms(event->stamp);
    const struct member_events_change *change = member_events_find(sources, &key->cause);
    return change ? change->at_ms : completions_triggered_ms(sources, job, key);
}

int64_t cause_recorded_ms(const struct trigger_sources *sources, const struct attempts_key *key,
                          int64_t triggered_ms)
{
    return !key->due_ms && triggered_ms < sources->self->wall_ms - CAUSE_PROMPT_MS ? triggered_ms : 0;
}

const struct attempts_row *cause_find_other_retry(const struct jobs *jobs, const struct job *job,
                                                  const struct attempts_key *key)
{
    const struct table_run_request *request = jobs_find_request(jobs, &key->cause);
    const struct ledger_root *root = request ? &request->body.root : NULL;
    for (size_t i = 0; root && root->round.number && job->row && i < job->attempts.count; i++) {
        const struct attempts_row *other = &job->attempts.items[i];
        if (!other->attempt_count || !ledger_round_has_same_run(&other->root.round, &root->round) ||
            hash_equal(&other->key.cause, &key->cause) || !node_id_equal(&other->key.target, &key->target))
            continue;
        const enum ledger_status status = run_task_of_attempts(jobs_definition(jobs, job), other).status;
        const bool is_same_round = other->root.round.number == root->round.number;
        // A rolling run with a result is stopped, or awaits offline nodes, and a retry replaces it.
        const bool is_idle = job->spec.fanout_kind == SPREAD_ROLLING && attempts_last_ended(other);
        if ((status == LEDGER_OPEN && !is_idle) ||
            (status == LEDGER_OK && (is_same_round || !root->pass.is_repeat)))
            return other;
    }
    return NULL;
}

// Returns the pass that a retry or a backfill opens. An older node would not hand it on.
static struct ledger_pass open_pass(const struct trigger_sources *sources, const struct job *job,
                                    const struct table_run_request *row)
{
    if (!row || !(row->body.from_ms || run_request_is_retry(&row->body)) ||
        chain_graph_find_old_node(sources->jobs))
        return (struct ledger_pass){0};
    return (struct ledger_pass){stamp_wall_ms(row->body.stamp), row->body.root.pass.is_repeat,
                                job->spec.is_per_node && row->body.root.round.number};
}

static struct ledger_root derive_root(const struct trigger_sources *sources, const struct job *job,
                                      const struct attempts_key *key)
{
    if (key->due_ms) // a backfill
        return (struct ledger_root){
            .parameters = run_parameters_of_cause(sources, key),
            .pass = open_pass(sources, job, jobs_find_request(sources->jobs, &key->cause))};
    struct ledger_root root = {.cause = key->cause};
    if (key->trigger == OCCURRENCE_RUN_REQUEST) {
        const struct table_run_request *row = jobs_find_request(sources->jobs, &key->cause);
        if (row && run_request_is_retry(&row->body))
            root = row->body.root;
        else if (row)
            root.time_ms = MAX_OF(stamp_wall_ms(row->body.stamp), row->body.not_before_ms);
        const struct attempts_row *other = cause_find_other_retry(sources->jobs, job, key);
        root.pass = other ? other->root.pass : open_pass(sources, job, row);
        if (job->spec.is_per_node && !root.round.number && placement_find_request(sources->jobs, key))
            root.request = key->cause;
    } else if (run_version_trigger_kind(sources->jobs, job, key) == DEFINITION_AFTER) {
        completions_root(sources, job, key, &root);
        return root;
    } else {
        const struct event_set_item *event = event_set_find(&sources->self->events, &key->cause);
        root.time_ms = event ? stamp_wall_ms(event->stamp) : 0;
    }
    root.parameters = run_parameters_of_cause(sources, key);
    return root;
}

struct ledger_root cause_root(const struct trigger_sources *sources, const struct job *job,
                              const struct attempts_key *key)
{
    if (key->due_ms && run_kind_of_key(key) != RUN_BACKFILL)
        return (struct ledger_root){0};
    const struct attempts_key of_run = attempts_parent_of(key);
    const struct attempts_row *row = attempts_find(&job->attempts, key);
    if (!row || ledger_root_is_zero(&row->root))
        row = attempts_find(&job->attempts, &of_run);
    return row && !ledger_root_is_zero(&row->root) ? row->root : derive_root(sources, job, key);
}

static struct bytes find_record(const struct trigger_sources *sources, const struct attempts_key *key)
{
    const bool is_manual = key->trigger == OCCURRENCE_RUN_REQUEST;
    if (is_manual || run_kind_of_key(key) == RUN_BACKFILL) {
        const struct table_run_request *row = jobs_find_request(sources->jobs, &key->cause);
        // `retry` needs a backfill's request only to verify its parameters.
        return row && (is_manual || row->body.parameters.size) ? table_record_bytes(row->record)
                                                               : (struct bytes){0};
    }
    if (key->due_ms)
        return (struct bytes){0};
    const struct event_set_item *event = event_set_find(&sources->self->events, &key->cause);
    if (event)
        return event_set_envelope(event);
    const struct member_events_change *change = member_events_find(sources, &key->cause);
    return change ? bytes_of(change->record, sizeof change->record) : (struct bytes){0};
}

struct bytes cause_find_record(const struct trigger_sources *sources, const struct attempts_key *key)
{
    const struct bytes record = find_record(sources, key);
    return record.size <= LIMIT_CAUSE_RECORD_SIZE_MAX ? record : (struct bytes){0};
}

enum frame_cause cause_kind(const struct trigger_sources *sources, const struct job *job,
                            const struct attempts_key *key)
{
    switch (run_version_trigger_kind(sources->jobs, job, key)) {
    case DEFINITION_ENSURE:
    case DEFINITION_BOOT:
        return FRAME_BOOT;
    case DEFINITION_MEMBER:
        return FRAME_MEMBER;
    case DEFINITION_AFTER:
        return FRAME_UPSTREAM;
    case DEFINITION_FILE:
        return FRAME_FILE;
    case DEFINITION_EVERY:
        return FRAME_SCHEDULED;
    default:
        return FRAME_EVENT;
    }
}

struct attempts_key cause_key(const struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                              const struct hash *cause)
{
    struct attempts_key key = jobs_key(sources->jobs, job, trigger);
    key.cause = *cause;
    return key;
}

int64_t cause_earliest_ms(const struct jobs *jobs, const struct job *job)
{
    const struct self *self = jobs->self;
    const struct directory_node *node =
        job->spec.is_per_node ? directory_find(&self->directory, &self->id) : NULL;
    const int64_t joined_ms = node ? directory_node_joined_ms(node) : 0;
    // A join time far in the future came from a wrong clock
    return MAX_OF(joined_ms > self->wall_ms + CLOCK_AHEAD_MS ? 0 : joined_ms, jobs_labelled_ms(jobs, job));
}

bool cause_reaches_node(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    return task_nodes_include_self(jobs, job, at_ms) ||
           (at_ms >= cause_earliest_ms(jobs, job) && task_nodes_are_stranded(jobs, job, at_ms));
}

bool cause_is_known(const struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                    const struct hash *cause)
{
    const struct attempts_key key = cause_key(sources, job, trigger, cause);
    return attempts_is_known(&job->attempts, &key);
}

bool cause_ran_before_edit(const struct job *job, const struct attempts_key *key)
{
    struct attempts_key earlier = *key;
    earlier.schedule_version--;
    return attempts_claimed_ms(&job->attempts, &earlier) != 0;
}

static struct finished_starts count_finished(const struct job *job, uint16_t trigger, int64_t since_ms)
{
    const struct attempts_key series = {.schedule_version = job->triggers[trigger].schedule_version,
                                        .trigger = trigger,
                                        .target = {{job->spec.is_per_node}}};
    return finished_count_starts(job->attempts.finished, &series, since_ms);
}

// Returns true if the row is a claimed run of this trigger of the current schedule.
static bool is_run_of(const struct job *job, const struct attempts_row *due, uint16_t trigger)
{
    return run_kind_of_key(&due->key) == RUN_EVENT && due->key.trigger == trigger &&
           jobs_find_trigger(job, due->key.schedule_version, due->key.trigger) && due->attempt_count > 0 &&
           !jobs_is_task(job, &due->key.target);
}

// Returns true if an online node of the job lacks the feature.
static bool has_node_without(const struct jobs *jobs, const struct job *job, const char *feature)
{
    for (const struct directory_node *node = NULL; (node = jobs_next_node(jobs, job, node));)
        if (fleet_lacks_feature(jobs->fleet, &node->id, feature) && fleet_is_counted(jobs->fleet, &node->id))
            return true;
    return false;
}

uint32_t cause_rate(const struct jobs *jobs, const struct job *job, uint16_t trigger)
{
    const struct definition *definition = jobs_definition(jobs, job);
    const struct definition_trigger *settings = trigger_by_number(definition, trigger);
    if (!definition->rate && !job->spec.is_per_node && settings->kind != DEFINITION_STREAM &&
        has_node_without(jobs, job, FEATURES_BACKLOG))
        return definition_default_rate(settings);
    return definition_rate(definition, settings) / definition_rate_parts(definition);
}

size_t cause_count_since(const struct job *job, uint16_t trigger, int64_t since_ms)
{
    if (trigger >= job->trigger_count)
        return 0;
    size_t count = count_finished(job, trigger, since_ms).count;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        count += is_run_of(job, due, trigger) && attempts_first_claimed_ms(due) > since_ms;
    }
    return count;
}

bool cause_describe(const struct trigger_sources *sources, const struct job *job,
                    const struct attempts_key *key, struct frame_start *start)
{
    const struct member_events_change *change;
    struct hash boot;
    switch (run_version_trigger_kind(sources->jobs, job, key)) {
    case DEFINITION_EVENT:
    case DEFINITION_STREAM:
        return event_set_find(&sources->self->events, &key->cause) != NULL;
    case DEFINITION_MEMBER:
        change = member_events_find(sources, &key->cause);
        if (change)
            start->member = change->member;
        return change != NULL;
    case DEFINITION_ENSURE:
        return job->rollout && rollout_find_ensured(sources->jobs, job, &key->cause);
    case DEFINITION_BOOT: // the run of an earlier boot is not repeated; this boot has its own
        boot = boot_cause(sources->check.boot, &sources->self->id);
        return hash_equal(&boot, &key->cause);
    default:
        return true;
    }
}

const char *cause_blackout_reason(const struct trigger_sources *sources, const struct job *job,
                                  const struct attempts_key *key)
{
    if (run_kind_of_key(key) != RUN_EVENT || !run_version_is_of_schedule(job, key))
        return NULL;
    enum definition_trigger_kind kind = run_version_trigger_kind(sources->jobs, job, key);
    bool uses_current_time = kind == DEFINITION_BOOT || kind == DEFINITION_ENSURE ||
                             kind == DEFINITION_FILE || kind == DEFINITION_MEMBER || kind == DEFINITION_ALERT;
    return uses_current_time ? blackout_reason(job, key->trigger, sources->self->wall_ms) : NULL;
}

struct reason cause_explain(const struct trigger_sources *sources, const struct job *job,
                            const struct attempts_key *key)
{
    switch (run_version_trigger_kind(sources->jobs, job, key)) {
    case DEFINITION_BOOT:
        return reason_make(REASON_BY_BOOT);
    case DEFINITION_ENSURE:
        return reason_make(REASON_BY_ENSURE);
    case DEFINITION_EVENT:
        return custom_events_explain(sources, &key->cause);
    case DEFINITION_MEMBER:
        return member_events_explain(sources, &key->cause);
    case DEFINITION_FILE:
        return reason_make(REASON_BY_FILE);
    case DEFINITION_STREAM:
        return reason_make(REASON_BY_STREAM);
    case DEFINITION_EVERY:
        return reason_make(REASON_BY_FILL_IN);
    case DEFINITION_AFTER:
        return completions_explain(sources, job, key);
    case DEFINITION_ALERT:
        return reason_make(alert_reason(&key->cause));
    default:
        return reason_make(REASON_BY_UNKNOWN);
    }
}

int64_t cause_order_ms(const struct trigger_sources *sources, const struct job *job,
                       const struct attempts_row *due)
{
    const int64_t triggered_ms = cause_triggered_ms(sources, job, &due->key);
    const int64_t root_ms =
        hash_equal(&due->root.cause, &due->key.cause) ? due->root.time_ms : 0; // outlasts the event
    return triggered_ms ? triggered_ms : root_ms ? root_ms : due->earliest_claim_ms;
}

int64_t cause_last_started_ms(const struct trigger_sources *sources, const struct job *job, uint16_t trigger)
{
    int64_t last_ms = INT64_MIN;
    for (size_t i = 0; i < job->attempts.count; i++)
        if (is_run_of(job, &job->attempts.items[i], trigger))
            last_ms = MAX_OF(last_ms, cause_order_ms(sources, job, &job->attempts.items[i]));
    return last_ms == INT64_MIN ? count_finished(job, trigger, 0).last_ms : last_ms;
}

// Only events and upstream results need no details of their recent runs. The runs of an alert channel are its
// state, and stay.
static void condense(const struct trigger_sources *sources, struct job *job)
{
    const struct self *self = sources->self;
    const int64_t event_ms = self->events.count ? stamp_wall_ms(self->events.items[0]->stamp) : self->wall_ms;
    uint32_t triggers = 0;
    finished_expire(job->attempts.finished, MIN_OF(event_ms, self->wall_ms) - ATTEMPTS_CAUSE_KEEP_MS);
    if (job->attempts.count <= JOBS_SETTLED_KEEP_COUNT || job->spec.has_alert_trigger)
        return;
    for (uint16_t i = 0; job->spec.has_event_trigger && !job->spec.fanout_kind && i < job->trigger_count;
         i++) {
        const enum definition_trigger_kind kind = cause_trigger_kind(sources, job, i);
        triggers |=
            (uint32_t)(kind == DEFINITION_EVENT || kind == DEFINITION_STREAM || kind == DEFINITION_AFTER)
            << i;
    }
    attempts_condense(&job->attempts, triggers, self->wall_ms - CAUSE_LATE_MS, JOBS_SETTLED_KEEP_COUNT);
}

void cause_keep_runs(const struct trigger_sources *sources, struct job *job)
{
    condense(sources, job);
    for (size_t i = 0; i < job->attempts.count && !job->attempts.items[i].key.due_ms; i++) {
        struct attempts_row *due = &job->attempts.items[i];
        if (due->needed_ms || !due->settled_ms || due->settled_ms > sources->self->wall_ms - CAUSE_LATE_MS)
            continue;
        const struct event_set_item *event = event_set_find(&sources->self->events, &due->key.cause);
        const struct table_run_request *row = jobs_find_request(sources->jobs, &due->key.cause);
        due->needed_ms = event ? event->expires_ms : row ? row->body.not_after_ms : 0;
    }
}

bool cause_outlasts_success(struct trigger_sources *sources, const struct job *job, struct bytes record)
{
    CLEANUP(cause_data_deinit) struct cause_data cause = cause_data_of(record);
    if (cause.data.size || cause.payload.size_bytes)
        return true;
    if (!job || !record.size)
        return false;
    return job->spec.has_dependencies || completions_has_next_step(sources, job->name);
}
