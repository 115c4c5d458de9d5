#include "proto/record/trigger_id.h"

#include "proto/record/definition.h"

#include <string.h>

struct trigger_id trigger_id_at(const struct definition *definition, size_t position)
{
    if (position >= definition->trigger_id_count)
        return (struct trigger_id){definition->schedule_version, definition->since, (uint16_t)position};
    struct trigger_id id = definition->trigger_ids[position];
    id.since = MIN_OF(id.since, definition->since);
    return id;
}

size_t trigger_position(const struct definition *definition, size_t number)
{
    size_t position = 0;
    while (position < definition->trigger_count && trigger_id_at(definition, position).number != number)
        position++;
    return position;
}

struct trigger_id trigger_id_of(const struct definition *definition, size_t number)
{
    const size_t position = trigger_position(definition, number);
    return position < definition->trigger_count ? trigger_id_at(definition, position)
                                                : (struct trigger_id){0, definition->since, (uint16_t)number};
}

const struct definition_trigger *trigger_by_number(const struct definition *definition, size_t number)
{
    static const struct definition_trigger NONE = {.kind = DEFINITION_NONE};
    const size_t position = trigger_position(definition, number);
    return position < definition->trigger_count ? &definition->triggers[position] : &NONE;
}

size_t trigger_number_end(const struct definition *definition)
{
    size_t end = 0;
    for (size_t i = 0; i < definition->trigger_count; i++)
        end = MAX_OF(end, (size_t)trigger_id_at(definition, i).number + 1);
    return end;
}

bool trigger_ids_are_valid(const struct definition *definition)
{
    for (size_t i = 0; i < definition->trigger_id_count; i++)
        if (trigger_position(definition, definition->trigger_ids[i].number) != i ||
            definition->trigger_ids[i].schedule_version > definition->schedule_version)
            return false;
    return !definition->trigger_id_count || definition->trigger_id_count == definition->trigger_count;
}

// --- edits ---

static bool has_due_times(const struct definition_trigger *trigger)
{
    return trigger->kind <= DEFINITION_AT;
}

// Returns a digest of what the trigger listens to, and of how its runs are divided into tasks.
static struct hash hash_subject(const struct definition *definition, struct definition_trigger trigger)
{
    struct definition subject = {
        .triggers = &trigger, .trigger_count = 1, .spread = definition->spread, .fanout = definition->fanout};
    trigger.quiet_ms = trigger.throttle_ms = 0;
    subject.due_count = has_due_times(&trigger) ? definition->due_count : 0;
    if (trigger.expression || trigger.all) {
        subject.zone = definition->zone;
        subject.gap = definition->gap;
        subject.overlap = definition->overlap;
    }
    return definition_schedule(&subject);
}

static struct hash hash_blackout(const struct definition *definition, size_t index)
{
    const struct definition_blackout *blackout = &definition->blackouts[index];
    return definition_schedule(&(struct definition){
        .blackouts = blackout, .blackout_count = 1, .zone = blackout->expression ? definition->zone : NULL});
}

// Returns true if the edit allows a time since the stamp `since` that the dates or a blackout have excluded.
static bool reopens_past(const struct definition *definition, const struct definition *before, uint64_t since)
{
    const int64_t since_ms = (int64_t)(since >> 16), now_ms = (int64_t)(definition->stamp >> 16);
    for (size_t i = 0; i < before->blackout_count; i++) {
        const struct hash blackout = hash_blackout(before, i);
        bool is_lifted = before->blackouts[i].from_ms <= now_ms;
        for (size_t k = 0; is_lifted && k < definition->blackout_count; k++)
            is_lifted = memcmp(hash_blackout(definition, k).b, blackout.b, HASH_SIZE) != 0;
        if (is_lifted)
            return true;
    }
    if (before->not_after_ms && before->not_after_ms <= now_ms &&
        before->not_after_ms != definition->not_after_ms)
        return true;
    return before->not_before_ms > MAX_OF(since_ms, definition->not_before_ms);
}

// Returns true if the edit's dates exclude a time since the stamp `since` that the former ones have allowed.
static bool cuts_past(const struct definition *definition, const struct definition *before, uint64_t since)
{
    if (definition->not_after_ms && definition->not_after_ms <= (int64_t)(definition->stamp >> 16) &&
        definition->not_after_ms != before->not_after_ms)
        return true;
    return definition->not_before_ms > MAX_OF((int64_t)(since >> 16), before->not_before_ms);
}

// Returns the identity that the trigger at `position` keeps, or one with version 0. `taken` is the bit set of
// the numbers that other triggers have kept.
static struct trigger_id inherit(struct definition *definition, const struct definition *before,
                                 size_t position, uint32_t taken)
{
    const struct definition_trigger *trigger = &definition->triggers[position];
    const struct hash subject = hash_subject(definition, *trigger);
    for (size_t i = 0; i < before->trigger_count; i++) {
        const struct trigger_id id = trigger_id_at(before, i);
        const struct hash other = hash_subject(before, before->triggers[i]);
        if (taken >> id.number & 1 || !hash_equal(&subject, &other))
            continue;
        const bool is_relaxed = reopens_past(definition, before, id.since) ||
                                trigger->quiet_ms < before->triggers[i].quiet_ms ||
                                trigger->throttle_ms < before->triggers[i].throttle_ms;
        // Times that were never due would be caught up, or those that wait would vanish without a record.
        if (has_due_times(trigger) && (is_relaxed || cuts_past(definition, before, id.since)))
            break;
        if (is_relaxed)
            definition->relaxed_since = definition->stamp;
        return id;
    }
    return (struct trigger_id){0};
}

// Like inherit(), for a dependency on all nodes whose outcome has changed. It takes only later results, but
// keeps its version and number, so that the tasks on both sides of the edit form one run.
static struct trigger_id inherit_run_ids(const struct definition *definition, const struct definition *before,
                                         size_t position, uint32_t taken)
{
    struct definition_trigger trigger = definition->triggers[position];
    if (trigger.kind != DEFINITION_AFTER || trigger.all || definition->spread != DEFINITION_SPREAD_ALL)
        return (struct trigger_id){0};
    for (size_t i = 0; i < before->trigger_count; i++) {
        const struct trigger_id id = trigger_id_at(before, i);
        trigger.outcome = before->triggers[i].outcome;
        const struct hash subject = hash_subject(definition, trigger),
                          other = hash_subject(before, before->triggers[i]);
        if (!(taken >> id.number & 1) && hash_equal(&subject, &other))
            return (struct trigger_id){id.schedule_version, definition->since, id.number};
    }
    return (struct trigger_id){0};
}

// Lets the webhook go on firing the same trigger, which its waiting requests and its limits belong to.
static void keep_webhook(struct definition *definition, const struct definition *before)
{
    const struct definition_trigger *hooked = definition_webhook_trigger(before),
                                    *first = definition_webhook_trigger(definition);
    if (!hooked || !first)
        return;
    const struct trigger_id id = trigger_id_at(before, (size_t)(hooked - before->triggers));
    const size_t position = trigger_position(definition, id.number);
    if (trigger_id_of(definition, id.number).schedule_version == id.schedule_version &&
        first != &definition->triggers[position])
        definition->webhook_position = (uint32_t)position;
}

void trigger_ids_renew(struct definition *definition, const struct definition *before)
{
    definition->schedule_version = MIN_OF(before->schedule_version + 1, (uint64_t)INT64_MAX);
    definition->since = definition->stamp;
    definition->relaxed_since = 0;
    definition->webhook_position = 0;
    definition->trigger_id_count = 0;
}

void trigger_ids_inherit(struct definition *definition, const struct definition *before,
                         struct trigger_id ids[LIMIT_TRIGGER_COUNT_MAX])
{
    const struct hash wanted = definition_schedule(definition), present = definition_schedule(before);
    uint32_t taken = 0;
    trigger_ids_renew(definition, before);
    const uint64_t latest = MIN_OF(before->stamp, definition->stamp);
    // No command signs either, and they would silence the triggers.
    if (before->since > latest || (definition_is_ensured(before) && trigger_id_at(before, 0).number))
        return;
    definition->relaxed_since = MIN_OF(before->relaxed_since, latest);
    if (hash_equal(&wanted, &present)) {
        definition->schedule_version = before->schedule_version;
        definition->since = before->since;
        if (!before->trigger_id_count)
            return;
    }
    for (size_t i = 0; i < definition->trigger_count; i++) {
        ids[i] = inherit(definition, before, i, taken);
        taken |= (uint32_t)(ids[i].schedule_version != 0) << ids[i].number;
    }
    for (size_t i = 0; i < definition->trigger_count; i++) {
        if (!ids[i].schedule_version)
            ids[i] = inherit_run_ids(definition, before, i, taken);
        taken |= (uint32_t)(ids[i].schedule_version != 0) << ids[i].number;
    }
    definition->trigger_ids = ids;
    definition->trigger_id_count = taken ? definition->trigger_count : 0;
    for (size_t i = 0; i < definition->trigger_id_count; i++) {
        if (!ids[i].schedule_version)
            ids[i] = (struct trigger_id){definition->schedule_version, definition->since,
                                         (uint16_t)__builtin_ctz(~taken)};
        taken |= 1U << ids[i].number;
    }
    keep_webhook(definition, before);
}
