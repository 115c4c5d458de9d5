#include "node/cli/jobfile/job_input_syntax.h"

#include <string.h>

#include "node/cli/jobfile/yaml_writer.h"
#include "node/cli/output/arena_text.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "proto/base/text.h"
#include "proto/record/step_values.h"

static const char RAW[] = ":raw";

static bool depends_on(const struct definition *definition, const char *job)
{
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].kind == DEFINITION_AFTER &&
            upstream_is_named(&definition->triggers[i], "", job, false))
            return true;
    return false;
}

static bool read_input(struct job_reading *reading, const struct job_file_node *node,
                       const struct definition_pair *pair, struct definition_input *ret)
{
    struct arena *arena = reading->value.arena;
    const size_t size = strcspn(pair->value, ":");
    const char *source = arena_text(arena, bytes_of(pair->value, size)), *dot = strrchr(source, '.');
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (!dot || (pair->value[size] && strcmp(pair->value + size, RAW) != 0) ||
        !values_is_key(bytes_of_text(dot + 1)) ||
        !name_split_job(
            job_reading_full_name(reading, arena_text(arena, bytes_of(source, (size_t)(dot - source)))),
            namespace_name, name))
        return job_reading_fail(reading, node, "`%.70s`: expected JOB.KEY or JOB.KEY:raw, like build.version",
                                pair->value);
    const char *job = arena_text_format(arena, "%s/%s", namespace_name, name);
    if (!depends_on(reading->definition, job))
        return job_reading_fail(reading, node, "%s is not an upstream job of this job; name it with `after`",
                                name_short_job(job));
    *ret = (struct definition_input){
        .variable = pair->key, .job = job, .key = dot + 1, .is_raw = pair->value[size] != 0};
    return true;
}

bool job_input_read(struct job_reading *reading, const struct job_file_node *node)
{
    const struct definition_pair *pairs = NULL;
    size_t count = 0;
    if (!job_value_is(&reading->value, node, JOB_FILE_MAP, "a map like {VERSION: build.version}") ||
        !job_value_variables(&reading->value, node, &pairs, &count))
        return false;
    if (count > LIMIT_INPUT_COUNT_MAX)
        return job_reading_fail(reading, node, "more than %d inputs", LIMIT_INPUT_COUNT_MAX);
    struct definition_input *inputs = arena_alloc(reading->value.arena, count + 1, sizeof *inputs);
    for (size_t i = 0; i < count; i++)
        if (!read_input(reading, job_file_find(node, pairs[i].key), &pairs[i], &inputs[i]))
            return false;
    reading->definition->inputs = inputs;
    reading->definition->input_count = count;
    return true;
}

void job_input_print(struct buffer *out, const void *record)
{
    const struct definition *definition = record;
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    struct definition_pair pairs[LIMIT_INPUT_COUNT_MAX] = {0};
    for (size_t i = 0; i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        pairs[i] = (struct definition_pair){input->variable,
                                            arena_text_format(&arena, "%s.%s%s", name_short_job(input->job),
                                                              input->key, input->is_raw ? RAW : "")};
    }
    yaml_writer_pairs(out, pairs, definition->input_count);
}

// ---- each ----

bool job_input_read_each(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    struct definition_input list = {0};
    if (!job_value_is(&reading->value, node, JOB_FILE_SCALAR, "a list like extract.stores") ||
        !read_input(reading, node, &(struct definition_pair){.value = node->text}, &list))
        return false;
    const struct definition_trigger *after = definition->triggers;
    if (definition->trigger_count > 1 ||
        (!after->all && (after->job_count > 1 || strcmp(after->jobs[0], list.job) != 0)))
        return job_reading_fail(
            reading, node, "every run needs the list of %s; remove other triggers, patterns and `wait: any`",
            name_short_job(list.job));
    if (!text_starts_with(list.job,
                          arena_text_format(reading->value.arena, "%s/", definition->namespace_name)))
        return job_reading_fail(reading, node, "%s is in another namespace, and lists stay within theirs",
                                list.job);
    if (definition->fanout.kind || definition->spread != DEFINITION_SPREAD_ONE)
        return job_reading_fail(reading, node,
                                "the list determines the tasks; leave out `spread`, `shards` and `rolling`");
    definition->fanout = (struct spread){.kind = SPREAD_SHARDS, .count = SPREAD_COUNT_MAX};
    definition->each = (struct definition_each){.job = list.job, .key = list.key, .is_raw = list.is_raw};
    return true;
}

void job_input_print_each(struct buffer *out, const void *record)
{
    const struct definition_each *each = &((const struct definition *)record)->each;
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    if (each->job)
        yaml_writer_value(out, arena_text_format(&arena, "%s.%s%s", name_short_job(each->job), each->key,
                                                 each->is_raw ? RAW : ""));
}

// ---- secrets ----

static const char FILE_SUFFIX[] = "_FILE";

static const char *variable_of(const char *item, bool is_file, struct arena *arena)
{
    const size_t size = strcspn(item, "="), suffix_size = strlen(FILE_SUFFIX);
    const bool has_suffix = size >= suffix_size && strcmp(item + size - suffix_size, FILE_SUFFIX) == 0;
    return arena_text_format(arena, "%.*s%s", (int)size, item,
                             is_file && !item[size] && !has_suffix ? FILE_SUFFIX : "");
}

struct job_file_node *job_input_expand_secrets(const struct job_file_node *items, bool is_file,
                                               struct arena *arena)
{
    struct job_file_node *map = job_file_map(arena);
    const struct job_file_node *item;
    map->place = items->place;
    for (size_t i = 0; (item = job_file_item(items, i)); i++) {
        if (item->kind != JOB_FILE_SCALAR)
            return NULL;
        const char *equals = strchr(item->text, '=');
        struct job_file_node *name = job_file_scalar(arena, equals ? equals + 1 : item->text);
        name->place = item->place;
        job_file_set(arena, map, variable_of(item->text, is_file, arena), name);
        map->entries[map->count - 1].place = item->place;
    }
    return map;
}

// The messages never quote the name, because a user may have typed the value in its place.
static bool add_secret(struct job_reading *reading, const struct job_file_node *node,
                       const struct definition_secret *secret)
{
    struct definition *definition = reading->definition;
    if (!name_is_valid(bytes_of_text(secret->name)))
        return job_reading_fail(reading, node,
                                "%.60s needs the name of a secret, not its value; store the value with "
                                "`katydid secret set NAME`",
                                secret->variable);
    if (definition_sets_variable(definition, secret->variable))
        return job_reading_fail(reading, node, "variable %.60s is already set by `env`, `input` or a secret",
                                secret->variable);
    if (definition->secret_count == LIMIT_JOB_SECRET_COUNT_MAX)
        return job_reading_fail(reading, node, "more than %d secrets", LIMIT_JOB_SECRET_COUNT_MAX);
    definition->secrets = job_file_extend(reading->value.arena, definition->secrets,
                                          &definition->secret_count, secret, sizeof *secret);
    return true;
}

bool job_input_read_secrets(struct job_reading *reading, const struct job_file_node *node, bool is_file)
{
    const struct job_file_node *map =
        node->kind == JOB_FILE_MAP ? node : job_input_expand_secrets(node, is_file, reading->value.arena);
    const struct definition_pair *pairs = NULL;
    size_t count = 0;
    if (!map)
        return job_reading_fail(reading, node, "expected a list like [API_TOKEN] or a map like {TOKEN: api}");
    for (size_t i = 0; i < map->count; i++)
        if (!job_value_is_variable(map->entries[i].key))
            return job_file_fail(reading->value.error, map->entries[i].place,
                                 "`%.60s` is not a valid variable name; choose one with VARIABLE=NAME",
                                 map->entries[i].key);
    if (!job_value_variables(&reading->value, map, &pairs, &count))
        return false;
    for (size_t i = 0; i < count; i++)
        if (!add_secret(reading, job_file_find(map, pairs[i].key),
                        &(struct definition_secret){pairs[i].key, pairs[i].value, is_file}))
            return false;
    return true;
}

void job_input_print_secrets(struct buffer *out, const struct definition *definition, bool is_file)
{
    struct definition_pair pairs[LIMIT_JOB_SECRET_COUNT_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < definition->secret_count; i++)
        if (definition->secrets[i].is_file == is_file)
            pairs[count++] =
                (struct definition_pair){definition->secrets[i].variable, definition->secrets[i].name};
    yaml_writer_pairs(out, pairs, count);
}
