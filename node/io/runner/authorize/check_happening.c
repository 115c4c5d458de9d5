// check_happening.c - rule 4 for triggers without a calendar: did it really happen, and not too long ago?
//
// Such a start has no due time; its cause is the hash of what happened, recomputed here from what the runner
// knows itself. `happened_ms` is what the command is told as its due time, and what the journal forgets by.
#include <string.h>

#include "crdt/scope.h"
#include "crdt/stamp.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/trigger_error.h"
#include "node/core/cause/boot.h"
#include "node/core/cause/event_fate.h"
#include "node/core/cause/member_change.h"
#include "node/core/cause/news.h"
#include "node/io/runner/authorize/check.h"
#include "node/io/runner/watches.h"
#include "proto/reason.h"

// A boot has no time that could be trusted, so each is a series of its own.
static int judge_boot(struct check *check, const struct definition_trigger *trigger)
{
    const struct check_world *world = check->world;
    const struct hash cause = boot_cause(world->boot, &world->evidence->self);
    uint64_t up_ms = world->boottime_ns / 1000000;
    if (!hash_equal(&cause, &check->start->cause_record))
        return check_deny(check, REASON_OTHER_BOOT);
    if (up_ms < trigger->delay_ms)
        return check_deny(check, REASON_BOOT_TOO_SOON, trigger->delay_ms, (trigger->delay_ms - up_ms));
    if (check->definition.spread != DEFINITION_SPREAD_ALL && !check->definition.node[0])
        return check_deny(check, REASON_BOOT_NEEDS_NODE);
    check->happened_ms = boot_due_ms(check_wall_ms(check), world->boottime_ns, trigger->delay_ms);
    check_part_series(check);
    return 0;
}

// What was not seen by a process of ours did not happen. Each piece of news is a series of its own.
static int judge_file(struct check *check)
{
    const struct frame_start *start = check->start;
    const struct watches_news *news = watches_find(check->world->watches, &start->cause_record);
    if (!news || !hash_equal(&news->definition, &start->definition) || news->trigger != start->trigger)
        return check_deny(check, REASON_FILE_CHANGE_UNSEEN);
    check->happened_ms = news->wall_ms;
    check->news = news;
    check_part_series(check);
    return 0;
}

// A period after the end of a run, says the owner; what can be seen here is that no two starts are closer.
static int judge_after_end(struct check *check, const struct definition_trigger *trigger)
{
    const struct frame_start *start = check->start;
    const struct definition *definition = &check->definition;
    const struct pace_interval *last =
        pace_find_interval(check->world->pace, &check->job_hash, start->trigger);
    int64_t first_ms =
        MAX_OF(stamp_wall_ms(definition->since) + (int64_t)trigger->period_ms, definition->not_before_ms);
    if (check_has_other_cause(check))
        return check_deny(check, REASON_INTERVAL_WITH_CAUSE);
    if (start->due_ms > check_wall_ms(check))
        return check_deny(check, REASON_NOT_YET_DUE, (start->due_ms - check_wall_ms(check)));
    if (start->due_ms < first_ms || (definition->not_after_ms && start->due_ms > definition->not_after_ms))
        return check_deny(check, REASON_INTERVAL_INACTIVE);
    if (!last || last->last.due_ms == start->due_ms) // another attempt or part
        return 0;
    uint64_t passed_ms = (check->world->boottime_ns - last->started_ns) / 1000000;
    if (passed_ms < trigger->period_ms)
        return check_deny(check, REASON_INTERVAL_TOO_SOON, passed_ms, trigger->period_ms);
    return 0;
}

static bool is_meant(const struct definition_trigger *trigger, const struct directory_node *node)
{
    return labels_cover(&node->labels, &trigger->where) &&
           (!trigger->node[0] || strcmp(trigger->node, node->name) == 0);
}

static int judge_node(struct check *check, const struct definition_trigger *trigger)
{
    const struct directory_node *node = evidence_node(check->world->evidence, &check->event->signer);
    if (trigger->from == DEFINITION_FROM_OPERATORS)
        return check_deny(check, REASON_EVENT_NOT_FROM_OPERATOR);
    if (!node)
        return check_need(check, &check->event->id); // who needs it is shown its signer again too
    if (node->is_revoked)
        return check_deny(check, REASON_EVENT_SOURCE_REVOKED);
    if (!is_meant(trigger, node))
        return check_deny(check, REASON_EVENT_OTHER_SOURCE, node->name);
    return 0;
}

static int judge_operator(struct check *check, const struct definition_trigger *trigger)
{
    const struct event_record *event = &check->event->event;
    const struct permission_request request = {.record = &check->event->id,
                                               .action = SCOPE_TRIGGER,
                                               .namespace_name = event->namespace_name,
                                               .stamp = event->stamp,
                                               .authority_number = event->authority_number};
    if (trigger->from == DEFINITION_FROM_NODES)
        return check_deny(check, REASON_EVENT_NOT_FROM_NODE);
    return check_permission(check, REASON_EVENT_NOT_PERMITTED, &check->event->signer, &request);
}

static int judge_event_time(struct check *check)
{
    const struct event_record *event = &check->event->event;
    int64_t wall_ms = check->world->wall_ms, at_ms = stamp_wall_ms(event->stamp);
    if (event->expires_ms <= at_ms || event->expires_ms - at_ms > LIMIT_EVENT_MS_MAX)
        return check_deny(check, REASON_EVENT_LIFETIME);
    if (event->stamp <= check->definition.since)
        return check_deny(check, REASON_EVENT_BEFORE_SCHEDULE);
    if (at_ms > wall_ms + LIMIT_STAMP_AHEAD_MS)
        return check_deny(check, REASON_EVENT_IN_FUTURE);
    if (wall_ms > event->expires_ms + LIMIT_STAMP_AHEAD_MS + check_waiting_ms(check))
        return check_deny(check, REASON_EVENT_EXPIRED);
    check->happened_ms = at_ms;
    check->key.due_ms = at_ms;
    return 0;
}

// Half as many again as the network process starts, because its hour is not quite ours.
static size_t starts_per_hour(const struct definition_trigger *trigger)
{
    return event_fate_per_hour(trigger->throttle_ms) * 3 / 2 + 1;
}

static int judge_event(struct check *check, const struct definition_trigger *trigger)
{
    char name[NAME_JOB_ROOM];
    check->event = shown_find_event(&check->world->evidence->shown, &check->start->cause_record);
    if (!check->event)
        return check_need(check, &check->start->cause_record);
    name_join_job(check->event->event.namespace_name, check->event->event.name, name);
    if (!name_fits(trigger->name, name))
        return check_deny(check, REASON_EVENT_OTHER_NAME, name);
    int outcome = check->event->is_of_node ? judge_node(check, trigger) : judge_operator(check, trigger);
    check->starts_per_hour = starts_per_hour(trigger);
    return outcome ? outcome : judge_event_time(check);
}

// Whether it is true that a node came or died is nobody's to prove; that the job waits for such a change of
// such a node is. So what a lying network process can do is bounded by the hour.
static int judge_member(struct check *check, const struct definition_trigger *trigger)
{
    const struct frame_member *change = &check->start->member;
    const struct directory_node *node = evidence_node(check->world->evidence, &change->node);
    const struct hash cause = member_change_cause(change);
    if (!hash_equal(&cause, &check->start->cause_record))
        return check_deny(check, REASON_MEMBER_EVENT_MISMATCH);
    if (!*member_change_text(change->change) || !(trigger->changes & change->change))
        return check_deny(check, REASON_MEMBER_EVENT_OTHER_KIND);
    if (!node)
        return check_deny(check, REASON_MEMBER_UNVERIFIED);
    if (!is_meant(trigger, node))
        return check_deny(check, REASON_MEMBER_EVENT_OTHER_NODE, node->name);
    check->member = node;
    check->starts_per_hour = starts_per_hour(trigger);
    check->happened_ms = check->world->wall_ms;
    check->key.due_ms = check->world->wall_ms;
    return 0;
}

// Nor can anybody prove that something is news. The command is told a few numbers and looks the rest up.
static int judge_news(struct check *check)
{
    struct news news;
    if (!news_decode(&check->start->cause_record, &news))
        return check_deny(check, REASON_ALERT_INVALID);
    check->starts_per_hour = NEWS_STARTS_PER_HOUR;
    check->happened_ms = check->world->wall_ms;
    check->key.due_ms = check->world->wall_ms;
    return 0;
}

// As what is caught up; and it may have waited for a day.
static int64_t upstream_window_ms(const struct definition *definition)
{
    int64_t window_ms = definition->catch_up == DEFINITION_CATCH_UP_NONE ? 60 * 1000
                        : definition->catch_up_within_ms ? (int64_t)definition->catch_up_within_ms
                                                         : CHECK_HOUR_MS;
    return window_ms + CHECK_DAY_MS;
}

static int judge_upstream_time(struct check *check, int64_t ended_ms)
{
    int64_t wall_ms = check->world->wall_ms;
    if (ended_ms <= stamp_wall_ms(check->definition.since))
        return check_deny(check, REASON_UPSTREAM_BEFORE_SCHEDULE);
    if (ended_ms + upstream_window_ms(&check->definition) < wall_ms)
        return check_deny(check, REASON_UPSTREAM_TOO_OLD);
    check->happened_ms = MIN_OF(ended_ms, wall_ms);
    return 0;
}

// What comes after other jobs: the ends it is due by were shown, signed by nodes of the fleet, and make the
// cause it names, recomputed with the functions of the core.
//
// Whether an end is one of a hook, which other hooks do not hear of, is the core's to know: the runner has
// the definitions of what it starts, not of what that comes after.
//
// A network process in wrong hands signs with this node's key, so it can invent an end. What it gains by
// that is bounded: a start of a command that an operator signed to follow, PACE_AFTER_PER_HOUR times an hour.
static int judge_upstream(struct check *check, const struct definition_trigger *trigger)
{
    const struct evidence *evidence = check->world->evidence;
    const struct upstream_trigger of = {check->occurrence.job, trigger, check->start->trigger};
    const struct shown_cause *shown = shown_find_cause(&evidence->shown, &check->start->cause_record);
    struct upstream_end ends[LIMIT_UPSTREAM_COUNT_MAX] = {0};
    struct hash cause;
    int64_t ended_ms = 0;
    size_t count = trigger->all ? trigger->job_count : 1;
    for (size_t i = 0; i < count; i++) {
        if (!shown || !shown->ends[i])
            return check_need(check, &check->start->cause_record);
        if (!evidence_find_node(evidence, &shown->ends[i]->signer))
            return check_deny(check, REASON_UPSTREAM_SIGNER_GONE);
        ends[i] = shown->ends[i]->end;
        ends[i].job = shown->ends[i]->job;
        ended_ms = MAX_OF(ended_ms, ends[i].ended_ms);
    }
    if (!upstream_cause(&of, ends, count, &cause))
        return check_deny(check, REASON_UPSTREAM_MISMATCH);
    if (!hash_equal(&cause, &check->start->cause_record))
        return check_deny(check, REASON_UPSTREAM_OTHER_CAUSE);
    check->after = (struct pace_after){check->job_hash, {{0}}, cause, check->world->now_ms};
    if (!trigger->all)
        check->after.upstream = job_hash_of(ends[0].job, 0);
    if (!pace_allows_after(check->world->pace, &check->after))
        return check_deny(check, REASON_UPSTREAM_RATE_LIMIT, trigger->all ? "" : ends[0].job,
                          PACE_AFTER_PER_HOUR);
    check->shown = shown;
    check_part_series(check);
    return judge_upstream_time(check, ended_ms);
}

// By when it happened, as the core judges it; a boot, a file and a member by when they start.
static int judge_limits(struct check *check, const struct definition_trigger *trigger)
{
    const struct definition *definition = &check->definition;
    struct trigger_error error = {0};
    struct due *limits = NULL;
    bool has_time = trigger->kind == DEFINITION_EVENT || trigger->kind == DEFINITION_AFTER;
    int64_t at_ms = has_time ? check->happened_ms : check->world->wall_ms;
    if (trigger->kind == DEFINITION_EVERY)
        at_ms = check->start->due_ms;
    if (!definition->blackout_count && !definition->not_before_ms && !definition->not_after_ms)
        return 0;
    const struct zone *zone = check_zone(check);
    if (!zone)
        return CHECK_DENIED;
    int outcome = due_open_limits(definition, zone, &limits, &error);
    if (outcome)
        return check_deny(check, REASON_BLACKOUT_NOT_COMPUTABLE, error.text);
    const char *reason = due_limit(limits, at_ms);
    due_free(limits);
    return reason ? check_deny(check, REASON_EVENT_AT_EXCLUDED_TIME, reason) : 0;
}

static int judge_cause(struct check *check, const struct definition_trigger *trigger)
{
    const struct frame_start *start = check->start;
    if (trigger->kind == DEFINITION_EVERY)
        return judge_after_end(check, trigger);
    if (start->due_ms != 0)
        return check_deny(check, REASON_EVENT_WITH_DUE_TIME);
    if (hash_is_zero(&start->cause_record))
        return check_deny(check, REASON_CAUSE_MISSING);
    switch (trigger->kind) {
    case DEFINITION_AFTER:
        return judge_upstream(check, trigger);
    case DEFINITION_BOOT:
        return judge_boot(check, trigger);
    case DEFINITION_FILE:
        return judge_file(check);
    case DEFINITION_EVENT:
        return judge_event(check, trigger);
    case DEFINITION_MEMBER:
        return judge_member(check, trigger);
    case DEFINITION_NEWS:
        return judge_news(check);
    default:
        return check_deny(check, REASON_TRIGGER_WITHOUT_DUE_TIMES);
    }
}

int check_happening(struct check *check, const struct definition_trigger *trigger)
{
    int outcome = judge_cause(check, trigger);
    return outcome ? outcome : judge_limits(check, trigger);
}
