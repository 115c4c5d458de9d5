#include "node/cli/jobfile/set_options.h"

#include <string.h>

#include "node/cli/jobfile/add_options.h"
#include "node/cli/jobfile/job_change.h"
#include "node/cli/jobfile/job_keys.h"
#include "node/cli/jobfile/job_time.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"

// Each list holds mutually exclusive job keys: setting one of them removes the others from the job.
static const char *const TIMES[] = {"cron", "daily", "weekly", "every", "at", "restart", NULL};
static const char *const COMMANDS[] = {"run", "shell", "script", NULL};

static struct job_file_entry *find_entry(const struct job_file_node *map, const char *key)
{
    for (size_t i = 0; map->kind == JOB_FILE_MAP && i < map->count; i++)
        if (strcmp(map->entries[i].key, key) == 0)
            return &map->entries[i];
    return NULL;
}

// Removes `key` from the map. Returns false if it is not present.
static bool remove_key(struct job_file_node *map, const char *key)
{
    struct job_file_entry *entry = find_entry(map, key);
    if (entry)
        memmove(entry, entry + 1, (size_t)(map->entries + --map->count - entry) * sizeof *entry);
    return entry != NULL;
}

static void put_key(struct arena *arena, struct job_file_node *map, const struct job_file_entry *entry)
{
    remove_key(map, entry->key);
    job_file_set(arena, map, entry->key, entry->value);
}

// ---- --unset ----

static int refuse_unset(const struct command_line *line, const char *typed)
{
    const char *near = command_line_nearest_option(line->command, typed);
    if (near && strcmp(near, typed) != 0)
        return print_usage("--unset %.60s: there is no such option; did you mean %s?", typed, near);
    return print_usage("--unset %.60s: expected a job option, like time-limit; see `katydid help set --all`",
                       typed);
}

// Removes what the option of `row` sets, or only its entry `item`. Returns false if the job does not have it.
static bool unset_row(const struct job_key *row, const char *item, struct job_file_node *job)
{
    const char *key = name_is_listed(row->name, "daily,weekly") ? "cron" : row->name;
    const char *subkey = item || row == job_keys_find(row->name) ? item : row->subkey;
    struct job_file_entry *entry = find_entry(job, key);
    if (!entry || (subkey && !remove_key(entry->value, subkey)))
        return false;
    return (subkey && entry->value->count) || remove_key(job, key);
}

static int unset(const struct command_line *line, const char *typed, struct job_file_node *job)
{
    const char *name = typed + strspn(typed, "-"), *dot = strchr(name, '.');
    const struct print_text option = print_format("%.*s", (int)strcspn(name, "."), name);
    bool is_removed = false;
    if (!add_options_has(option.text))
        return refuse_unset(line, option.text);
    if (name_is_listed(option.text, "param-values,param-description"))
        return print_usage("--unset %.60s: use `--%s NAME=` instead", typed, option.text);
    // An option such as --throttle has a row for each kind of trigger that it refines.
    for (const struct job_key *row = job_keys; row->name; row++)
        if (row->option.name && command_option_is_named(&row->option, bytes_of_text(option.text)))
            is_removed |= unset_row(row, dot ? dot + 1 : NULL, job);
    if (!is_removed)
        print_notice("--unset %.60s: the job does not have this setting", typed);
    return COMMAND_DONE;
}

// ---- the other options ----

static void remove_replaced(struct job_file_node *job, const struct job_file_node *changes,
                            const char *const *keys)
{
    bool is_named = false;
    // Check whether the user set one of `keys`. An `every` map without a period does not count, because it
    // only modifies the existing interval trigger.
    for (const char *const *key = keys; *key; key++) {
        const struct job_file_node *value = job_file_find(changes, *key);
        is_named |= value && (value->kind != JOB_FILE_MAP || job_file_find(value, "period"));
    }
    for (const char *const *key = keys; is_named && *key; key++)
        if (!job_file_find(changes, *key))
            remove_key(job, *key);
}

static int merge_key(struct arena *arena, const struct job_file_entry *change, struct job_file_node *job)
{
    struct job_file_entry *old = find_entry(job, change->key);
    if (old && change->value->kind == JOB_FILE_MAP && old->value->kind == JOB_FILE_LIST)
        return print_failure(
            "the job has several `%s` entries, so the options are ambiguous; use `katydid edit`",
            change->key);
    if (!old || change->value->kind != JOB_FILE_MAP ||
        (old->value = job_keys_expand(job_keys_find(old->key), old->value, arena))->kind != JOB_FILE_MAP) {
        put_key(arena, job, change);
        return COMMAND_DONE;
    }
    if (strcmp(change->key, "every") == 0)
        // Drop the interval's start time; it is restored later if the period is unchanged
        remove_key(old->value, "anchor");
    if (job_file_find(change->value, "jobs") || job_file_find(change->value, "wait"))
        remove_key(old->value, "window"); // other upstream jobs get their own default (validate/join_key.h)
    for (size_t i = 0; i < change->value->count; i++)
        put_key(arena, old->value, &change->value->entries[i]);
    return COMMAND_DONE;
}

// Converts the options to a tree. Times are interpreted in the job's zone unless --zone is given.
static int read_changes(const struct command_line *line, const struct job_file_node *job, struct arena *arena,
                        struct job_file_node *changes)
{
    static const struct command_option ZONE = {.name = "zone"};
    const struct job_file_node *zone = job_file_find(job, "zone");
    struct command_line zoned = *line;
    if (zone) { // append the job's zone last, so that an explicit --zone wins
        zoned.values = arena_alloc(arena, ++zoned.value_count, sizeof *zoned.values);
        for (size_t i = 0; i < line->value_count; i++)
            zoned.values[i] = line->values[i];
        zoned.values[line->value_count] = (struct command_value){&ZONE, zone->text};
    }
    RETURN_IF_ERROR(add_options_read(&zoned, job, arena, changes));
    return add_options_read_input(line, arena, changes);
}

static int change(const struct command_line *line, struct arena *arena, struct job_file_node *job)
{
    struct job_file_node *changes = job_file_map(arena);
    const char *typed;
    for (size_t i = 0; (typed = command_line_find_nth(line, "unset", i)); i++)
        RETURN_IF_ERROR(unset(line, typed, job));
    RETURN_IF_ERROR(read_changes(line, job, arena, changes));
    remove_replaced(job, changes, TIMES);
    remove_replaced(job, changes, COMMANDS);
    if (line->has_rest || find_entry(changes, "shell"))
        remove_key(job, "args");
    if (!find_entry(job, "at") && !find_entry(changes, "at"))
        remove_key(job, "expires");
    if (!find_entry(job, "attach") && !find_entry(changes, "attach")) {
        remove_key(job, "exclude");
        remove_key(job, "attach_ignored");
    }
    for (size_t i = 0; i < changes->count; i++)
        RETURN_IF_ERROR(merge_key(arena, &changes->entries[i], job));
    return COMMAND_DONE;
}

// ---- building the new job ----

static int read_before(const struct definition *before, struct arena *arena, struct job_file_node **ret_job)
{
    CLEANUP(buffer_deinit) struct buffer yaml = {0};
    struct job_file_node *root;
    struct job_file_error error;
    job_yaml_print(before, "job", &yaml);
    if (!job_file_parse(buffer_view(&yaml), arena, &root, &error))
        return print_failure("cannot parse the job's current definition: %s", error.text);
    *ret_job = root->entries[0].value;
    if (!job_time_has_zone(before))
        remove_key(*ret_job, "zone");
    return COMMAND_DONE;
}

int set_options_read(const struct command_line *line, const struct definition *before, struct arena *arena,
                     struct job_schema_job *ret_job)
{
    const struct zone_file zone = zone_file_local();
    arena->ceiling = SIZE_MAX; // no limit is needed, because the input is one definition and argv
    const struct job_schema_context context = {.zone = arena_text(arena, bytes_of_text(zone.name)),
                                               .user_hint = "a job needs a user: set one with --user NAME",
                                               .now_ms = clock_wall_ms()};
    struct job_schema_job job = {0};
    struct job_file_node *map = NULL;
    struct job_file_error error = {0};
    memcpy(job.definition.namespace_name, before->namespace_name, NAME_SIZE);
    memcpy(job.definition.name, before->name, NAME_SIZE);
    RETURN_IF_ERROR(read_before(before, arena, &map));
    RETURN_IF_ERROR(change(line, arena, map));
    if (!job_schema_read(map, &context, arena, &job, &error))
        return add_options_print_error(&error);
    // A pin to a worker implies `workers`. Without that pin, the setting would open the job to all workers.
    if (before->node[0] && strcmp(before->node, job.definition.node) != 0 &&
        !command_line_has(line, "workers"))
        job.definition.workers = DEFINITION_WORKERS_NO;
    job_change_keep_anchors(&job, before);
    *ret_job = job;
    return COMMAND_DONE;
}
