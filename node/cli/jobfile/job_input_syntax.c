#include "node/cli/jobfile/job_input_syntax.h"

#include <string.h>

#include "node/cli/jobfile/yaml_writer.h"
#include "node/cli/output/arena_text.h"
#include "node/core/triggers/sources/upstream_fan_in.h"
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

static bool read_input(struct job_reading *reading, const struct job_file_node *map,
                       const struct definition_pair *pair, struct definition_input *ret)
{
    struct arena *arena = reading->value.arena;
    const struct job_file_node *node = job_file_find(map, pair->key);
    const size_t size = strcspn(pair->value, ":");
    const char *source = arena_text(arena, bytes_of(pair->value, size)), *dot = strrchr(source, '.');
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (!dot || (pair->value[size] && strcmp(pair->value + size, RAW) != 0) ||
        !values_is_key(bytes_of_text(dot + 1)) ||
        !name_split_job(arena_text(arena, bytes_of(source, (size_t)(dot - source))), namespace_name, name))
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
        if (!read_input(reading, node, &pairs[i], &inputs[i]))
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
