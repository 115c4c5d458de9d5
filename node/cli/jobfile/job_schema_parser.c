#include "node/cli/jobfile/job_schema_parser.h"

#include <stdio.h>
#include <string.h>

#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/cli/jobfile/job_keys.h"
#include "node/cli/jobfile/job_trigger_syntax.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/definition_validator.h"
#include "proto/base/sorted_array.h"
#include "proto/record/transient_job.h"

enum { KEY_COUNT_MAX = 128 };

// ---- collecting errors ----

static int by_place(const void *element, const void *key)
{
    const struct job_file_error *a = element, *b = key;
    if (a->place.line != b->place.line)
        return a->place.line < b->place.line ? -1 : 1;
    if (a->place.column != b->place.column)
        return a->place.column < b->place.column ? -1 : 1;
    return strcmp(a->text, b->text);
}

bool job_schema_recover(const struct job_schema_context *context, const struct job_file_error *error)
{
    struct job_schema_errors *errors = context->errors;
    size_t at;
    if (!errors)
        return false;
    errors->total++;
    if (errors->count < JOB_SCHEMA_ERROR_COUNT_MAX &&
        !sorted_find(SORTED(errors->items, errors->count, by_place), error, &at))
        *SORTED_INSERT(errors->items, errors->count, errors->capacity, at) = *error;
    return true;
}

static bool recover(const struct job_reading *reading)
{
    return job_schema_recover(reading->context, reading->value.error);
}

static size_t count_errors(const struct job_reading *reading)
{
    return reading->context->errors ? reading->context->errors->total : 0;
}

bool job_schema_check_names(const struct job_schema_context *context, const struct job_file_node *map,
                            const char *const *names, size_t count, struct job_file_error *ret_error)
{
    for (size_t i = 0; i < map->count; i++) {
        const struct job_file_node one = {.kind = JOB_FILE_MAP, .entries = &map->entries[i], .count = 1};
        if (!job_value_check_keys(&(struct job_value){.error = ret_error}, &one, names, count) &&
            !job_schema_recover(context, ret_error))
            return false;
    }
    return true;
}

// ---- reading the keys listed in job_keys.h ----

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
    const size_t error_count = count_errors(reading);
    if (!job_schema_check_names(reading->context, map, names, (size_t)(end - first), reading->value.error))
        return false;
    for (const struct job_key *row = first; row < end; row++) {
        const struct job_file_node *node = job_file_find(map, row->subkey);
        if (!node && row->flags & JOB_KEY_REQUIRED && count_errors(reading) == error_count)
            return job_reading_fail(reading, map, "`%s` is missing", row->subkey);
        if (!node && row->flags & JOB_KEY_STORES_DEFAULT)
            node = job_file_scalar(reading->value.arena, row->option.default_text);
        if (!node && row->field->kind == JOB_FIELD_WORDS)
            // If the user lists no kinds of change for the trigger to watch, it fires on the default ones
            reading->trigger->changes = (uint32_t)row->field->max;
        if (node && !read_row(reading, row, node) && !recover(reading)) {
            if (row->option.name)
                reading->value.error->option = row->option.name;
            return false;
        }
    }
    return count_errors(reading) == error_count;
}

static bool read_value(struct job_reading *reading, const struct job_key *key,
                       const struct job_file_node *node)
{
    size_t index = reading->definition->trigger_count;
    if (key->trigger && index == LIMIT_TRIGGER_COUNT_MAX)
        return job_reading_fail(reading, node, "more than %d triggers", LIMIT_TRIGGER_COUNT_MAX);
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

static bool may_be_default(const struct job_key *key)
{
    return key && !key->trigger && !(key->flags & JOB_KEY_PER_JOB);
}

// Returns true if each item of the value stands for itself. A plain list of upstream jobs is one trigger
// instead, so that `after: [a, b]` waits for both, as `--after a --after b` does.
static bool is_repeated(const struct job_key *key, const struct job_file_node *node)
{
    bool is_plain = key->trigger == DEFINITION_AFTER && job_file_item(node, 0);
    for (size_t i = 0; is_plain && job_file_item(node, i); i++)
        is_plain = job_file_item(node, i)->text != NULL;
    return key->flags & JOB_KEY_REPEATS && !is_plain;
}

// Returns the value that `map` has under the name of `key` or under its alias, or NULL.
static const struct job_file_node *find_value(const struct job_file_node *map, const struct job_key *key)
{
    char alias[NAME_SIZE];
    const struct job_file_node *node = job_file_find(map, key->name);
    return !node && job_keys_alias(key, alias) ? job_file_find(map, alias) : node;
}

// Reads the job's own value of `key`, or else the one under `defaults:`.
static bool read_key(struct job_reading *reading, const struct job_key *key, const struct job_file_node *map)
{
    const struct job_file_node *node = find_value(map, key);
    reading->value.error->option = key->option.name;
    if (!node && may_be_default(key))
        node = find_value(reading->context->defaults, key);
    if (!node)
        return true;
    if (!is_repeated(key, node))
        return read_value(reading, key, node);
    for (size_t i = 0; job_file_item(node, i); i++)
        if (!read_value(reading, key, job_file_item(node, i)) && !recover(reading))
            return false;
    return job_file_item(node, 0) || job_reading_fail(reading, node, "the list is empty");
}

// Returns true if the key refers to a trigger that the job has but that was invalid. Reading it would only
// report that trigger as missing.
static bool lacks_trigger(const struct job_reading *reading, const struct job_key *key,
                          const struct job_file_node *map)
{
    const char *name = strcmp(key->name, "expires") == 0                   ? "at"
                       : name_is_listed(key->name, "input,upstream_files") ? "after"
                                                                           : NULL;
    return name && find_value(map, job_keys_find(name)) &&
           !due_count_kind(reading->definition, job_keys_find(name)->trigger);
}

// Sets the default time zone, which applies unless the job has a `zone` key.
static void set_default_zone(struct job_reading *reading)
{
    char why[ZONE_FILE_WHY_SIZE];
    const char *zone = reading->context->zone ? reading->context->zone : "UTC";
    reading->definition->zone = zone;
    if (!zone_file_open(zone, &reading->zone, why)) {
        reading->zone = (struct zone_file){"UTC", zone_utc()};
        reading->definition->zone = "UTC";
    }
}

static bool read_keys(struct job_reading *reading, const struct job_file_node *map)
{
    // The time zone is read before the other keys, because their times depend on it
    const struct job_key *zone = job_keys_find("zone");
    if (!read_key(reading, zone, map)) {
        if (!recover(reading))
            return false;
        set_default_zone(reading);
    }
    for (const struct job_key *key = job_keys; key->name; key = job_keys_next(key))
        if (key != zone && !lacks_trigger(reading, key, map) && !read_key(reading, key, map) &&
            !recover(reading))
            return false;
    reading->value.error->option = NULL;
    return true;
}

static bool check_keys(const struct job_schema_context *context, const struct job_file_node *map,
                       bool are_defaults, struct job_file_error *ret_error)
{
    const char *names[KEY_COUNT_MAX];
    char aliases[KEY_COUNT_MAX][NAME_SIZE];
    size_t count = 0;
    for (const struct job_key *key = job_keys; key->name; key = job_keys_next(key)) {
        assert(count + 2 <= KEY_COUNT_MAX);
        if (are_defaults && !may_be_default(key))
            continue;
        names[count++] = key->name;
        char *alias = aliases[count];
        const struct job_file_node *aliased = job_keys_alias(key, alias) ? job_file_find(map, alias) : NULL;
        if (!aliased)
            continue;
        names[count++] = alias;
        if (job_file_find(map, key->name)) {
            job_file_fail(ret_error, aliased->place, "`%s` is another name for `%s`; give only one", alias,
                          key->name);
            if (!job_schema_recover(context, ret_error))
                return false;
        }
    }
    return job_schema_check_names(context, map, names, count, ret_error);
}

// ---- checks of the whole job ----

static bool check_trigger(struct job_reading *reading, size_t index)
{
    struct trigger_error error;
    if (validator_check_trigger(reading->definition, index, &error))
        return true;
    const struct job_key *key = job_keys;
    while (key->trigger != reading->triggers[index].kind)
        key++;
    reading->value.error->option = key->option.name;
    return job_trigger_fail(reading, reading->trigger_places[index], &error);
}

static bool check_triggers(struct job_reading *reading)
{
    for (size_t i = 0; i < reading->definition->trigger_count; i++)
        if (!check_trigger(reading, i) && !recover(reading))
            return false;
    return true;
}

// Returns an upper bound on the encoded size of `node`. The recursion is limited by the maximum nesting depth
// of a file.
static size_t size_bound(const struct job_file_node *node)
{
    size_t size = 2 * NAME_SIZE; // allows for a namespace prefix on the value
    if (!node || node->kind == JOB_FILE_SCALAR)
        return node ? size + strlen(node->text) : 0;
    for (size_t i = 0; i < node->count; i++)
        size += node->kind == JOB_FILE_LIST
                    ? size_bound(node->items[i])
                    : strlen(node->entries[i].key) + size_bound(node->entries[i].value);
    return size;
}

static bool check_guarantee(struct job_reading *reading, const struct job_file_node *map)
{
    const struct definition *definition = reading->definition;
    if (definition->guarantee != DEFINITION_AT_MOST_ONCE)
        return true;
    return !job_file_find(map, "on_lost") || definition->on_lost == DEFINITION_ON_LOST_REPORT ||
           job_reading_fail(reading, map,
                            "at-most-once cannot be combined with `on_lost: rerun`, because a lost run may "
                            "have done its work; repeat such a run with `katydid retry`");
}

// Returns why the job cannot be limited to one chain run at a time, or NULL.
static const char *find_serial_obstacle(const struct definition *definition)
{
    if (definition->spread == DEFINITION_SPREAD_ALL)
        return "with `spread: all` each node starts its own runs; begin the chain with a job on one node";
    if (definition_is_service(definition))
        return "a service restarts at once; remove `restart`";
    if (definition->max_parallel > 1)
        return "`max_parallel` allows several; remove one of them";
    if (definition->busy == DEFINITION_BUSY_ALLOW || definition->busy == DEFINITION_BUSY_REPLACE)
        return "this `busy` policy would not wait for it; use queue or skip";
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (upstream_is_step(&definition->triggers[i]))
            return "this job runs after another; set it on the chain's first job";
    return NULL;
}

static bool check_job(struct job_reading *reading, const struct job_file_node *map)
{
    const struct definition *definition = reading->definition;
    const struct reason conflict = validator_find_conflict(definition);
    const char *problem = validator_find_unused(definition);
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    if (conflict.packed[0])
        return job_reading_fail(reading, map, "%s", reason_text(conflict.packed).text);
    if (problem)
        return job_reading_fail(reading, map, "%s", problem);
    if (definition->is_serial_chain && find_serial_obstacle(definition))
        return job_reading_fail(reading, map, "`serial_chain` means one chain run at a time, but %s",
                                find_serial_obstacle(definition));
    if (size_bound(map) + size_bound(reading->context->defaults) > LIMIT_DEFINITION_SIZE_MAX / 2)
        definition_encode(definition, &encoded);
    // Leave 1024 bytes for the ids, timestamps and signature added later
    if (encoded.size > LIMIT_DEFINITION_SIZE_MAX - 1024)
        return job_reading_fail(reading, map, "the job definition is %zu bytes; the maximum is %d",
                                encoded.size, LIMIT_DEFINITION_SIZE_MAX - 1024);
    return true;
}

static bool fill_user(struct job_reading *reading, const struct job_file_node *map)
{
    if (reading->definition->user[0])
        return true;
    if (!reading->context->user)
        return job_reading_fail(reading, map, "%s", reading->context->user_hint);
    snprintf(reading->definition->user, NAME_SIZE, "%s", reading->context->user);
    return true;
}

static struct hash hash_as_read(const struct job_schema_job *job)
{
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX];
    struct definition written = job->definition;
    for (size_t i = 0; i < written.trigger_count; i++) {
        triggers[i] = written.triggers[i];
        triggers[i].anchor_ms = job->anchored >> i & 1 ? triggers[i].anchor_ms : 0;
    }
    written.triggers = triggers;
    written.zone = job->has_zone ? written.zone : "UTC";
    return definition_content(&written);
}

bool job_schema_read(const struct job_file_node *map, const struct job_schema_context *context,
                     struct arena *arena, struct job_schema_job *job, struct job_file_error *ret_error)
{
    // Scratch space; copied to the arena once the number of triggers is known
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX];
    struct job_reading reading = {.value = {arena, ret_error},
                                  .context = context,
                                  .job = job,
                                  .definition = &job->definition,
                                  .triggers = triggers};
    ret_error->option = NULL; // the first errors concern no key
    if (!job_value_is(&reading.value, map, JOB_FILE_MAP, "a map of keys"))
        return false;
    if (transient_is_job(job->definition.name))
        return job_reading_fail(&reading, map,
                                "a name that ends in .tmp and six digits is reserved for `exec` and "
                                "`submit`, whose jobs cannot be edited; choose another name");
    arena->ceiling = SIZE_MAX;
    job->definition.triggers = triggers;
    set_default_zone(&reading);
    const size_t error_count = count_errors(&reading);
    bool is_read = check_keys(context, map, false, ret_error) && read_keys(&reading, map);
    // Keys are checked against each other only if all are valid, because an invalid one looks as if it were
    // missing.
    const bool has_valid_keys = count_errors(&reading) == error_count;
    is_read = is_read && (!has_valid_keys || fill_user(&reading, map) || recover(&reading)) &&
              check_triggers(&reading);
    // The zone does not matter to this job, so store UTC to get the same definition on any machine.
    if (!job->has_zone && !job->needs_zone)
        job->definition.zone = "UTC";
    is_read = is_read && has_valid_keys && (check_guarantee(&reading, map) || recover(&reading)) &&
              check_job(&reading, map);
    job->triggers = arena_alloc(arena, job->definition.trigger_count, sizeof *triggers);
    memcpy(job->triggers, triggers, job->definition.trigger_count * sizeof *triggers);
    job->definition.triggers = job->triggers;
    if (!is_read || count_errors(&reading) != error_count)
        return false;
    job->as_read = hash_as_read(job);
    return true;
}

bool job_schema_may_be_default(const char *key)
{
    return may_be_default(job_keys_find(key));
}

bool job_schema_check_defaults(const struct job_file_node *defaults, const struct job_schema_context *context,
                               struct job_file_error *ret_error)
{
    struct job_value value = {.error = ret_error};
    return job_value_is(&value, defaults, JOB_FILE_MAP, "a map of keys") &&
           check_keys(context, defaults, true, ret_error);
}
