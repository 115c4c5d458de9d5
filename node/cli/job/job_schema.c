#include "node/cli/job/job_schema.h"

#include <stdio.h>
#include <string.h>

#include "node/cli/job/job_keys.h"
#include "node/cli/job/job_spread.h"
#include "node/cli/job/job_trigger.h"
#include "node/cli/job/preview.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/zone.h"

enum { KEY_COUNT_MAX = 96 };

// ---- reading by the table of keys ----

static bool read_row(struct job_reading *reading, const struct job_key *row, const struct job_file_node *node)
{
    if (row->flags & JOB_KEY_CHECK_READS)
        return true;
    return row->read ? row->read(reading, node)
                     : job_field_read(reading, row->field, row->option.argument, node);
}

static bool read_nested(struct job_reading *reading, const struct job_key *key,
                        const struct job_file_node *map)
{
    const struct job_key *first = key + !key->subkey, *end = job_keys_next(key);
    const char *names[KEY_COUNT_MAX];
    for (const struct job_key *row = first; row < end; row++)
        names[row - first] = row->subkey;
    if (!job_value_check_keys(&reading->value, map, names, (size_t)(end - first)))
        return false;
    for (const struct job_key *row = first; row < end; row++) {
        const struct job_file_node *node = job_file_find(map, row->subkey);
        if (!node && row->flags & JOB_KEY_REQUIRED)
            return job_reading_refuse(reading, map, "`%s` is missing", row->subkey);
        if (!node && row->flags & JOB_KEY_STORES_DEFAULT)
            node = job_file_scalar(reading->value.arena, row->option.default_text);
        if (!node && row->field->kind == JOB_FIELD_WORDS)
            reading->trigger->changes = (uint32_t)row->field->max; // all of them
        if (node && !read_row(reading, row, node))
            return false;
    }
    return true;
}

static bool read_value(struct job_reading *reading, const struct job_key *key,
                       const struct job_file_node *node)
{
    size_t index = reading->definition->trigger_count;
    if (key->trigger && index == LIMIT_TRIGGER_COUNT_MAX)
        return job_reading_refuse(reading, node, "more than %d triggers", LIMIT_TRIGGER_COUNT_MAX);
    reading->trigger = key->trigger ? &reading->triggers[index] : NULL;
    if (key->trigger) {
        *reading->trigger = (struct definition_trigger){.kind = key->trigger};
        reading->trigger_places[index] = node->place;
    }
    bool has_subkeys = job_keys_next(key)[-1].subkey != NULL;
    if (has_subkeys)
        node = job_keys_expand(key, node, reading->value.arena);
    if (!(has_subkeys && node->kind == JOB_FILE_MAP ? read_nested : read_row)(reading, key, node) ||
        (key->check && !key->check(reading, node)))
        return false;
    reading->definition->trigger_count += key->trigger != 0;
    return true;
}

// Reads the job's own value of `key`, or else the one under `defaults:`.
static bool read_key(struct job_reading *reading, const struct job_key *key, const struct job_file_node *map)
{
    const struct job_file_node *node = job_file_find(map, key->name);
    reading->value.error->key = key->name;
    if (!node && !(node = job_file_find(reading->context->defaults, key->name)))
        return true;
    if (!(key->flags & JOB_KEY_REPEATS))
        return read_value(reading, key, node);
    for (size_t i = 0; job_file_item(node, i); i++)
        if (!read_value(reading, key, job_file_item(node, i)))
            return false;
    return job_file_item(node, 0) || job_reading_refuse(reading, node, "the list is empty");
}

static bool read_keys(struct job_reading *reading, const struct job_file_node *map)
{
    const struct job_key *zone = job_keys_find("zone"); // first, because times depend on it
    if (!read_key(reading, zone, map))
        return false;
    for (const struct job_key *key = job_keys; key->name; key = job_keys_next(key))
        if (key != zone && !read_key(reading, key, map))
            return false;
    reading->value.error->key = NULL;
    return true;
}

static bool may_be_default(const struct job_key *key)
{
    return key && !key->trigger && !(key->flags & JOB_KEY_PER_JOB);
}

static bool check_keys(const struct job_value *value, const struct job_file_node *map, bool are_defaults)
{
    const char *names[KEY_COUNT_MAX];
    size_t count = 0;
    for (const struct job_key *key = job_keys; key->name; key = job_keys_next(key)) {
        assert(count < KEY_COUNT_MAX);
        if (!are_defaults || may_be_default(key))
            names[count++] = key->name;
    }
    return job_value_check_keys(value, map, names, count);
}

// ---- checks of the whole job ----

static bool check_triggers(struct job_reading *reading, const struct job_file_node *map)
{
    struct preview preview;
    struct preview_error error;
    if (reading->definition->trigger_count == 0)
        return job_reading_refuse(
            reading, map,
            "no trigger: say when with cron, daily, weekly, every, at, event, file, after, boot or member");
    int outcome = preview_open_definition(reading->definition, NULL, &preview, &error);
    if (outcome == 0) {
        preview_close(&preview);
        return true;
    }
    const struct job_key *key = job_keys;
    while (key->trigger != reading->triggers[error.index].kind)
        key++;
    reading->value.error->key = key->name;
    return job_trigger_refuse(reading, reading->trigger_places[error.index], &error.error);
}

// More than all this can take in a record. Recursion ends: the depth of a file is bounded.
static size_t weight_of(const struct job_file_node *node)
{
    size_t weight = 2 * NAME_ROOM; // a value may be given a namespace
    if (!node || node->kind == JOB_FILE_SCALAR)
        return node ? weight + strlen(node->text) : 0;
    for (size_t i = 0; i < node->count; i++)
        weight += node->kind == JOB_FILE_LIST
                      ? weight_of(node->items[i])
                      : strlen(node->entries[i].key) + weight_of(node->entries[i].value);
    return weight;
}

// What is missing or does not go together; NULL: nothing.
static const char *find_fault(const struct definition *definition)
{
    bool is_anywhere = definition->spread != DEFINITION_SPREAD_ALL && !definition->node[0];
    if (!definition->argument_count && !definition->shell)
        return "no command: say what with run or shell";
    if (definition->argument_count && definition->shell)
        return "run and shell together; choose one";
    if (job_spread_find_fault(definition))
        return job_spread_find_fault(definition);
    if (strcmp(definition->zone, "local") == 0 && is_anywhere)
        return "zone local needs `spread: all` or `node`, or nobody knows whose clock counts";
    if (definition->event_input && !due_count_kind(definition, DEFINITION_EVENT))
        return "`stdin: event` goes with an event trigger, which is missing";
    if ((due_count_kind(definition, DEFINITION_BOOT) || due_count_kind(definition, DEFINITION_FILE)) &&
        is_anywhere)
        return "a boot or file trigger needs `spread: all` or `node`: it happens on one machine";
    // What happens has no number that everybody knows.
    if (definition->due_count && !due_count_calendars(definition))
        return "`count` counts due times: it goes with cron, at, and every from an anchor";
    return NULL;
}

static bool check_whole(struct job_reading *reading, const struct job_file_node *map)
{
    const struct definition *definition = reading->definition;
    const char *fault = find_fault(definition);
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    if (fault)
        return job_reading_refuse(reading, map, "%s", fault);
    if (weight_of(map) + weight_of(reading->context->defaults) > LIMIT_DEFINITION_SIZE_MAX / 2)
        definition_encode(definition, &encoded);
    if (encoded.size > LIMIT_DEFINITION_SIZE_MAX - 1024) // room for ids, stamps and the signature
        return job_reading_refuse(reading, map, "the job takes %zu bytes; %d is the most", encoded.size,
                                  LIMIT_DEFINITION_SIZE_MAX - 1024);
    return true;
}

static bool fill_user(struct job_reading *reading, const struct job_file_node *map)
{
    if (reading->definition->user[0])
        return true;
    if (!reading->context->user)
        return job_reading_refuse(reading, map, "%s", reading->context->user_hint);
    snprintf(reading->definition->user, NAME_ROOM, "%s", reading->context->user);
    return true;
}

// Times that are read need a zone before the key `zone` has been seen.
static void begin_zone(struct job_reading *reading)
{
    char why[ZONE_FILE_WHY_ROOM];
    const char *zone = reading->context->zone ? reading->context->zone : "UTC";
    reading->definition->zone = zone;
    if (!zone_file_open(zone, &reading->zone, why)) {
        reading->zone = (struct zone_file){"UTC", zone_utc()};
        reading->definition->zone = "UTC";
    }
}

bool job_schema_read(const struct job_file_node *map, const struct job_schema_context *context,
                     struct arena *arena, struct job_schema_job *job, struct job_file_error *ret_error)
{
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX]; // until it is known how many there are
    struct job_reading reading = {.value = {arena, ret_error},
                                  .context = context,
                                  .job = job,
                                  .definition = &job->definition,
                                  .triggers = triggers};
    if (!job_value_is(&reading.value, map, JOB_FILE_MAP, "a map of keys"))
        return false;
    arena->ceiling = SIZE_MAX;
    job->definition.triggers = triggers;
    begin_zone(&reading);
    bool is_read = check_keys(&reading.value, map, false) && read_keys(&reading, map) &&
                   fill_user(&reading, map) && check_triggers(&reading, map);
    if (!job->has_zone && !job->needs_zone) // it looks at no wall clock: the same wherever it was typed
        job->definition.zone = "UTC";
    is_read = is_read && check_whole(&reading, map);
    job->triggers = arena_take(arena, job->definition.trigger_count, sizeof *triggers);
    memcpy(job->triggers, triggers, job->definition.trigger_count * sizeof *triggers);
    job->definition.triggers = job->triggers;
    return is_read;
}

bool job_schema_may_be_default(const char *key)
{
    return may_be_default(job_keys_find(key));
}

bool job_schema_check_defaults(const struct job_file_node *defaults, struct arena *arena,
                               struct job_file_error *ret_error)
{
    struct job_value value = {arena, ret_error};
    return job_value_is(&value, defaults, JOB_FILE_MAP, "a map of keys") &&
           check_keys(&value, defaults, true);
}
