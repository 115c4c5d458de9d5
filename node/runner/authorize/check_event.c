// check_event.c - runner rule 4 for triggers without a calendar: verifies that the trigger event occurred
// and is recent.
//
// Such a start has no due time. Its cause is the hash of the event, which the runner recomputes from its own
// data. `event_ms` is passed to the command as its due time, and dates the start in the replay guard.
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "crdt/scope_match.h"
#include "node/calendar/due_times.h"
#include "node/calendar/join_window.h"
#include "node/calendar/trigger_error.h"
#include "node/core/jobs/causes/member_change_hash.h"
#include "node/core/jobs/job/alert_policy.h"
#include "node/ledger/boot_cause.h"
#include "node/ledger/ensure_cause.h"
#include "node/ledger/occurrence_id.h"
#include "node/runner/authorize/start_check.h"
#include "node/runner/watch/line_seal.h"
#include "node/runner/watch/watchers_supervisor.h"
#include "proto/record/incarnation.h"
#include "proto/record/job_outline.h"

// Verifies a start caused by a boot trigger.
static int verify_boot(struct check *check, const struct definition_trigger *trigger)
{
    const struct check_context *context = check->context;
    const struct hash cause = boot_cause(context->boot, &context->verified->self);
    uint64_t up_ms = context->boottime_ns / 1000000;
    if (!hash_equal(&cause, &check->start->cause_record))
        return check_deny(check, REASON_OTHER_BOOT);
    if (up_ms < trigger->delay_ms)
        return check_deny(check, REASON_BOOT_TOO_SOON, trigger->delay_ms, (trigger->delay_ms - up_ms));
    if (check->definition.spread != DEFINITION_SPREAD_ALL && !check->definition.node[0])
        return check_deny(check, REASON_BOOT_NEEDS_NODE);
    check->event_ms = boot_due_ms(check_wall_ms(check), context->boottime_ns, trigger->delay_ms);
    return 0;
}

// Verifies a start caused by `ensure`. Only the current version may run, and only a few times.
static int verify_version(struct check *check)
{
    if ((check->current_entry && !hash_equal(&check->current.fallback, &check->start->definition)) ||
        !ensure_cause_matches(&check->start->cause_record, check->definition.release,
                              &check->context->verified->self))
        return check_deny(check, REASON_VERSION_OUTDATED);
    check->event_ms = check->context->wall_ms;
    check->starts_per_hour = ENSURE_STARTS_PER_HOUR;
    check->key.source = check->definition.release;
    return 0;
}

// Verifies a start caused by a file trigger: one of the runner's own file watchers must have seen the change.
static int verify_file(struct check *check, const struct definition_trigger *trigger)
{
    const struct watch_batch *change = watchers_find(check->context->watchers, &check->start->cause_record,
                                                     &check->definition, trigger->path);
    if (!change)
        return check_deny(check, REASON_FILE_CHANGE_UNSEEN);
    check->event_ms = change->wall_ms;
    check->file_change = change;
    check->file_path = trigger->path;
    return 0;
}

// Verifies that the line's stream command is still the job's, or was signed by a key that could still define
// the job. The lines of a stolen key would otherwise run under the repaired job.
static int verify_line_origin(struct check *check, const struct event_record *line)
{
    const struct check_context *context = check->context;
    const struct authority_log *authority = &context->verified->authority;
    if (line_seal_is_of(context->line_key, line, &check->definition))
        return 0;
    const struct authority_log_operator *signer = line_seal_find_signer(context->line_key, line, authority);
    if (!signer)
        return check_deny(check, REASON_STREAM_LINE_UNKNOWN);
    const struct permission_request request = {.action = SCOPE_DEFINE,
                                               .namespace_name = line->namespace_name,
                                               .user = check->definition.user,
                                               .labels = &check->self->labels,
                                               .authority_number = authority_log_get_head(authority).number};
    return check_permission(check, REASON_NOT_PERMITTED, &signer->id, &request)
               ? check_deny(check, REASON_STREAM_LINE_REVOKED, signer->name)
               : 0;
}

// Verifies a start caused by a stream: the runner itself must have read the line, for this job.
static int verify_line(struct check *check)
{
    const struct verified_records *verified = check->context->verified;
    char job[NAME_JOB_SIZE];
    check->event = proofs_find_event(&verified->proofs, &check->start->cause_record);
    if (!check->event)
        return check_need(check, &check->start->cause_record);
    const struct event_record *line = &check->event->event;
    name_join_job(line->namespace_name, line->name, job);
    if (!node_id_equal(&check->event->signer, &verified->self) || strcmp(job, check->occurrence.job) != 0 ||
        line->incarnation != check->definition.incarnation)
        return check_deny(check, REASON_STREAM_LINE_UNKNOWN);
    if (check->context->wall_ms > line->expires_ms + check_waiting_ms(check))
        return check_deny(check, REASON_EVENT_EXPIRED);
    check->event_ms = stamp_wall_ms(line->stamp);
    return verify_line_origin(check, line);
}

int check_repeated_files(struct check *check)
{
    const struct run_request *request = &check->request->request;
    const struct definition *definition = &check->definition;
    if (!run_request_has_context(request, RUN_REQUEST_FILES))
        return 0;
    for (size_t i = 0; i < definition->trigger_count && !check->file_change; i++) {
        if (definition->triggers[i].kind != DEFINITION_FILE)
            continue;
        check->file_path = definition->triggers[i].path;
        check->file_change =
            watchers_find_kept(check->context->watchers, &request->root.cause, definition, check->file_path);
    }
    if (!check->file_change)
        return check_deny(check, REASON_FILES_NOT_KEPT);
    check->event_ms = check->file_change->wall_ms;
    return 0;
}

// Verifies an interval that counts from the end of the previous run. The owner computes the due time; the
// runner can only check that starts are at least one period apart.
static int verify_interval(struct check *check, const struct definition_trigger *trigger)
{
    const struct frame_start *start = check->start;
    const struct definition *definition = &check->definition;
    const struct rate_limit_interval *last =
        rate_limit_find_interval(check->context->rate_limit, &check->job_hash, start->trigger);
    int64_t first_ms = MAX_OF(stamp_wall_ms(trigger_id_of(&check->definition, check->start->trigger).since) +
                                  (int64_t)trigger->period_ms,
                              definition->not_before_ms);
    if (check_has_other_cause(check))
        return check_deny(check, REASON_INTERVAL_WITH_CAUSE);
    if (start->due_ms > check_wall_ms(check))
        return check_deny(check, REASON_NOT_YET_DUE, (start->due_ms - check_wall_ms(check)));
    if (start->due_ms < first_ms || (definition->not_after_ms && start->due_ms > definition->not_after_ms))
        return check_deny(check, REASON_INTERVAL_INACTIVE);
    // Allow the first start, and further attempts or tasks of the same due time.
    if (!last || last->last.due_ms == start->due_ms)
        return 0;
    uint64_t passed_ms = (check->context->boottime_ns - last->started_ns) / 1000000;
    if (passed_ms < trigger->period_ms)
        return check_deny(check, REASON_INTERVAL_TOO_SOON, passed_ms, trigger->period_ms);
    return 0;
}

static int verify_node(struct check *check, const struct definition_trigger *trigger)
{
    const struct directory_node *node = verified_node(check->context->verified, &check->event->signer);
    if (trigger->from == DEFINITION_FROM_OPERATORS)
        return check_deny(check, REASON_EVENT_NOT_FROM_OPERATOR);
    if (!node)
        // The node that signed the event is unknown. Request the event again, because that node's records are
        // sent along with it.
        return check_need(check, &check->event->id);
    if (!directory_node_is_trusted_at(node, stamp_wall_ms(check->event->event.stamp)))
        return check_deny(check, REASON_EVENT_SOURCE_REVOKED);
    if (!directory_node_fires(node, &check->definition, trigger))
        return check_deny(check, REASON_EVENT_OTHER_SOURCE, node->name);
    return 0;
}

// Verifies that one of the job's gateways signed the event. Only the gateway has seen the token.
static int verify_gateway(struct check *check, const struct definition_trigger *trigger)
{
    const struct directory_node *node = verified_node(check->context->verified, &check->event->signer);
    if (!check->event->is_from_node)
        return check_deny(check, REASON_EVENT_NOT_FROM_NODE);
    if (!node)
        return check_need(check, &check->event->id);
    if (!directory_node_has_delivered(node, &check->event->event, &check->definition, trigger))
        return check_deny(check, REASON_EVENT_OTHER_SOURCE, node->name);
    return 0;
}

static int verify_operator(struct check *check, const struct definition_trigger *trigger)
{
    const struct event_record *event = &check->event->event;
    const struct permission_request request = {.record = &check->event->id,
                                               .action = SCOPE_TRIGGER,
                                               .namespace_name = event->namespace_name,
                                               .labels = &check->self->labels,
                                               .stamp = event->stamp,
                                               .authority_number = event->authority_number};
    if (trigger->from == DEFINITION_FROM_NODES)
        return check_deny(check, REASON_EVENT_NOT_FROM_NODE);
    return check_permission(check, REASON_EVENT_NOT_PERMITTED, &check->event->signer, &request);
}

static int verify_event_time(struct check *check)
{
    const struct event_record *event = &check->event->event;
    int64_t wall_ms = check->context->wall_ms, at_ms = stamp_wall_ms(event->stamp);
    if (event->expires_ms <= at_ms || event->expires_ms - at_ms > LIMIT_EVENT_MS_MAX)
        return check_deny(check, REASON_EVENT_LIFETIME);
    // A delivery outlives edits, because the replay guard knows it by its position.
    if (event->position.series
            ? event->incarnation != check->definition.incarnation
            : event->stamp <= trigger_id_of(&check->definition, check->start->trigger).since)
        return check_deny(check, REASON_EVENT_BEFORE_SCHEDULE);
    if (at_ms > wall_ms + LIMIT_STAMP_AHEAD_MS)
        return check_deny(check, REASON_EVENT_IN_FUTURE);
    if (wall_ms > event->expires_ms + LIMIT_STAMP_AHEAD_MS + check_waiting_ms(check))
        return check_deny(check, REASON_EVENT_EXPIRED);
    check->event_ms = at_ms;
    return 0;
}

// Returns the hourly start limit of a trigger, or 0. It is 1.5 times the job's rate, because the owner counts
// claims and the runner counts starts, which a queue can bunch together.
static size_t starts_per_hour(const struct check *check, const struct definition_trigger *trigger)
{
    const uint32_t rate = definition_rate(&check->definition, trigger);
    return rate > INT32_MAX ? 0 : (size_t)rate + rate / 2 + 1;
}

static int verify_event(struct check *check, const struct definition_trigger *trigger)
{
    char name[NAME_JOB_SIZE];
    check->event = proofs_find_event(&check->context->verified->proofs, &check->start->cause_record);
    if (!check->event)
        return check_need(check, &check->start->cause_record);
    name_join_job(check->event->event.namespace_name, check->event->event.name, name);
    const bool is_webhook = check->event->event.is_webhook;
    if (!is_webhook && !name_glob(trigger->name, name))
        return check_deny(check, REASON_EVENT_OTHER_NAME, name);
    int outcome = is_webhook                   ? verify_gateway(check, trigger)
                  : check->event->is_from_node ? verify_node(check, trigger)
                                               : verify_operator(check, trigger);
    check->starts_per_hour = starts_per_hour(check, trigger);
    return outcome ? outcome : verify_event_time(check);
}

// Verifies a start caused by a node joining, leaving or dying. The runner cannot verify that this happened,
// only that the job has such a trigger, so an hourly limit bounds what a compromised network process can
// start.
static int verify_member(struct check *check, const struct definition_trigger *trigger)
{
    const struct frame_member *change = &check->start->member;
    const struct directory_node *node = verified_node(check->context->verified, &change->node);
    const struct hash cause = member_change_cause(change);
    if (!hash_equal(&cause, &check->start->cause_record))
        return check_deny(check, REASON_MEMBER_EVENT_MISMATCH);
    if (!*member_change_text(change->change) || !(trigger->changes & change->change))
        return check_deny(check, REASON_MEMBER_EVENT_OTHER_KIND);
    if (!node)
        return check_deny(check, REASON_MEMBER_UNVERIFIED);
    if (!directory_node_fires(node, &check->definition, trigger))
        return check_deny(check, REASON_MEMBER_EVENT_OTHER_NODE, node->name);
    check->member = node;
    check->starts_per_hour = starts_per_hour(check, trigger);
    check->event_ms = check->context->wall_ms;
    return 0;
}

// Verifies an alert trigger. Alerts are not signed, so they are rate-limited instead. The command receives
// only a few numbers, and queries the agent for the details.
static int verify_alert(struct check *check)
{
    struct alert alert;
    if (!alert_decode(&check->start->cause_record, &alert))
        return check_deny(check, REASON_ALERT_INVALID);
    check->starts_per_hour = ALERT_STARTS_PER_HOUR;
    check->event_ms = check->context->wall_ms;
    return 0;
}

// Returns how old an upstream result may be: the catch-up window plus one day of queueing.
static int64_t upstream_window_ms(const struct definition *definition)
{
    return MAX_OF(definition_upstream_window_ms(definition), 60 * 1000) + DAY_MS;
}

static int verify_upstream_time(struct check *check, int64_t ended_ms)
{
    int64_t wall_ms = check->context->wall_ms;
    if (ended_ms <= stamp_wall_ms(trigger_id_of(&check->definition, check->start->trigger).since))
        return check_deny(check, REASON_UPSTREAM_BEFORE_SCHEDULE);
    if (ended_ms + upstream_window_ms(&check->definition) < wall_ms)
        return check_deny(check, REASON_UPSTREAM_TOO_OLD);
    check->event_ms = MIN_OF(ended_ms, wall_ms);
    // A repeat must get the same date, even if the upstream node's clock is a little ahead.
    check->key.due_ms = MIN_OF(ended_ms, wall_ms + LIMIT_STAMP_AHEAD_MS);
    return 0;
}

// Checks that the upstream results satisfy the trigger and have the cause that the start names.
static int verify_upstream_cause(struct check *check, const struct definition_trigger *trigger,
                                 const struct upstream_result *results, size_t count)
{
    struct trigger *window = NULL;
    struct trigger_error error = {0};
    struct hash cause;
    if (window_is_set(trigger)) {
        const struct zone *zone = check_zone(check);
        if (!zone)
            return CHECK_DENIED;
        if (window_compile(&check->definition, trigger, zone, &window, &error))
            return check_deny(check, REASON_TRIGGER_NOT_COMPUTABLE, error.text);
    }
    struct upstream_trigger source = {.downstream = check->occurrence.job,
                                      .trigger = trigger,
                                      .index = check->start->trigger,
                                      .window = window};
    bool is_satisfied = upstream_cause(&source, results, count, &cause);
    if (is_satisfied && trigger->all && !window && !hash_equal(&cause, &check->start->cause_record)) {
        for (size_t i = 0; i < count; i++) // a join runs again in a later pass
            source.pass_ms = MAX_OF(source.pass_ms, results[i].root.pass.at_ms);
        is_satisfied = upstream_cause(&source, results, count, &cause);
    }
    check->upstream_root = upstream_key_of(&source, results).root;
    trigger_free(window);
    if (!is_satisfied)
        return check_deny(check, REASON_UPSTREAM_MISMATCH);
    return hash_equal(&cause, &check->start->cause_record) ? 0
                                                           : check_deny(check, REASON_UPSTREAM_OTHER_CAUSE);
}

// Decodes a version of an upstream job from its definition, or else from `outlines`.
static bool decode_upstream(struct verified_records *verified, struct definition_cache *outlines,
                            const struct hash *id, struct arena *arena, struct definition *ret)
{
    const struct definition_cache_entry *outline = definition_cache_find(outlines, id);
    return definition_cache_decode(&verified->definitions, id, arena, ret) ||
           (outline && !outline_decode(bytes_of(outline->body, outline->size), arena, ret));
}

// Judges an upstream result by the version that it names, which an edit or a deletion has replaced. `current`
// is NULL if the job is deleted.
static enum signer_verdict judge_by_own_version(const struct check *check, const struct proofs_result *result,
                                                uint64_t incarnation, const struct definition *current)
{
    struct verified_records *verified = check->context->verified;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition own;
    char job[NAME_JOB_SIZE];
    if (!decode_upstream(verified, &verified->outlined, &result->definition, &arena, &own))
        return SIGNER_REFUSED;
    name_join_job(own.namespace_name, own.name, job);
    if (strcmp(job, result->job) != 0)
        return SIGNER_REFUSED;
    int64_t until_ms = own.incarnation + 1 == incarnation ? INT64_MAX : 0;
    if (current)
        until_ms =
            stamp_wall_ms(own.incarnation == current->incarnation ? current->nodes_since : current->since);
    return signer_judge(&result->statement, verified_node(verified, &result->signer), &own, until_ms);
}

// Checks that the signer of an upstream result has a say on that job (ledger/record_signer.h). The rollback
// guard names the job's current version, so the network process cannot present an older one in its place.
static int verify_upstream_signer(struct check *check, const struct proofs_result *result)
{
    struct verified_records *verified = check->context->verified;
    const struct directory_node *signer = verified_find_node(verified, &result->signer);
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (!verified_node(verified, &result->signer)) // evicted; the signer's records come with the proof
        return check_need(check, &check->start->cause_record);
    if (!signer || !directory_node_is_trusted_at(signer, result->upstream.ended_ms))
        return check_deny(check, REASON_UPSTREAM_SIGNER_GONE);
    // Any peer may say that an old run did not happen, and the runner cannot tell the age of another job's
    // run.
    if (result->statement.is_open_to_all && !signer->is_worker)
        return 0;
    const struct rollback_newest latest =
        name_split_job(result->job, namespace_name, name)
            ? rollback_find_newest(&verified->rollback, namespace_name, name)
            : (struct rollback_newest){0};
    const bool exists = incarnation_exists(latest.incarnation);
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition current;
    if (exists && !decode_upstream(verified, &verified->outlines, &latest.id, &arena, &current))
        return check_need(check, &latest.id);
    if ((exists && signer_counts(signer_judge(&result->statement, signer, &current, INT64_MAX))) ||
        signer_counts(judge_by_own_version(check, result, latest.incarnation, exists ? &current : NULL)))
        return 0;
    return check_deny(check, REASON_UPSTREAM_SIGNER_REFUSED, signer->name, result->job);
}

// Applies the job's rate, if it has one, to the runs that `upstream` has triggered ("" for a join).
static int verify_upstream_rate(struct check *check, const struct definition_trigger *trigger,
                                const char *upstream)
{
    const struct hash source = job_hash_of(upstream, 0);
    check->key.source = bytes_load(source.b, sizeof check->key.source);
    const size_t limit = starts_per_hour(check, trigger);
    if (!limit)
        return 0;
    check->key.reserved_count =
        (uint16_t)MIN_OF(limit / definition_rate_parts(&check->definition) * trigger->job_count,
                         (size_t)UINT16_MAX); // a small disk must not lower the count
    if (check_is_within_rate(check, limit))
        return 0;
    check->rule = FRAME_RULE_PENDING;
    return check_deny(check, REASON_UPSTREAM_RATE_LIMIT, upstream, limit);
}

// Verifies a start caused by the results of upstream jobs. Each must be signed by a node that may run its
// job, and their hash must equal the `cause` in the start request. The runner does not check that a wildcard
// excludes other wildcard-triggered jobs. If the upstream job may run here, a compromised network process can
// forge its result, but that only lets it start an operator-signed downstream job at its signed rate.
static int verify_upstream(struct check *check, const struct definition_trigger *trigger)
{
    const struct verified_records *verified = check->context->verified;
    const struct occurrence_id run = occurrence_id_of_run(&check->occurrence);
    const struct proofs_cause *proof = proofs_find_cause(&verified->proofs, &run.hash);
    struct upstream_result results[LIMIT_UPSTREAM_COUNT_MAX] = {0};
    int64_t ended_ms = 0;
    size_t count = trigger->all ? trigger->job_count : 1;
    for (size_t i = 0; i < count; i++) {
        if (!proof || !proof->results[i])
            return check_need(check, &check->start->cause_record);
        if (proof->results[i]->is_task && check->definition.spread != DEFINITION_SPREAD_ALL)
            return check_deny(check, REASON_UPSTREAM_MISMATCH);
        results[i] = proof->results[i]->upstream;
        results[i].job = proof->results[i]->job;
        ended_ms = MAX_OF(ended_ms, results[i].ended_ms);
    }
    if (verify_upstream_cause(check, trigger, results, count))
        return CHECK_DENIED;
    for (size_t i = 0; i < count; i++) {
        int outcome = verify_upstream_signer(check, proof->results[i]);
        if (outcome)
            return outcome;
    }
    if (verify_upstream_rate(check, trigger, trigger->all ? "" : results[0].job))
        return CHECK_DENIED;
    check->upstream = proof;
    check->upstream_count = count;
    return verify_upstream_time(check, ended_ms);
}

// Checks that the start is outside the job's blackouts and within its validity period. Like the scheduler, it
// checks the time of the event for custom events, lines and upstream results, and the start time for boot,
// file and membership triggers.
static int verify_limits(struct check *check, const struct definition_trigger *trigger)
{
    const struct definition *definition = &check->definition;
    struct trigger_error error = {0};
    struct due *due = NULL;
    bool has_time = check->event || trigger->kind == DEFINITION_AFTER;
    int64_t at_ms = has_time ? check->event_ms : check->context->wall_ms;
    if (trigger->kind == DEFINITION_EVERY)
        at_ms = check->start->due_ms;
    if (!definition->blackout_count && !definition->not_before_ms && !definition->not_after_ms)
        return 0;
    const struct zone *zone = check_zone(check);
    if (!zone)
        return CHECK_DENIED;
    int outcome = due_open_limits(definition, zone, &due, &error);
    if (outcome)
        return check_deny(check, REASON_BLACKOUT_NOT_COMPUTABLE, error.text);
    const char *reason = due_limit(due, at_ms);
    due_free(due);
    return reason ? check_deny(check, REASON_EVENT_AT_EXCLUDED_TIME, reason) : 0;
}

static int verify_cause(struct check *check, const struct definition_trigger *trigger)
{
    const struct frame_start *start = check->start;
    if (trigger->kind == DEFINITION_EVERY)
        return verify_interval(check, trigger);
    if (start->due_ms != 0)
        return check_deny(check, REASON_EVENT_WITH_DUE_TIME);
    if (hash_is_zero(&start->cause_record))
        return check_deny(check, REASON_CAUSE_MISSING);
    switch (trigger->kind) {
    case DEFINITION_AFTER:
        return verify_upstream(check, trigger);
    case DEFINITION_BOOT:
        return verify_boot(check, trigger);
    case DEFINITION_ENSURE:
        return verify_version(check);
    case DEFINITION_FILE:
        return verify_file(check, trigger);
    case DEFINITION_STREAM:
        return verify_line(check);
    case DEFINITION_EVENT:
        return verify_event(check, trigger);
    case DEFINITION_MEMBER:
        return verify_member(check, trigger);
    case DEFINITION_ALERT:
        return verify_alert(check);
    default:
        return check_deny(check, REASON_TRIGGER_WITHOUT_DUE_TIMES);
    }
}

int check_event(struct check *check, const struct definition_trigger *trigger)
{
    int outcome = verify_cause(check, trigger);
    return outcome ? outcome : verify_limits(check, trigger);
}
