#include "node/cli/jobfile/job_params_syntax.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/command_line_parser.h"
#include "node/cli/jobfile/yaml_writer.h"
#include "node/cli/output/print.h"
#include "proto/base/text.h"
#include "proto/record/parameters.h"
#include "proto/record/step_values.h"

enum { DEFAULT, DESCRIPTION, VALUES, PART_COUNT };
static const char *const KEYS[PART_COUNT] = {"default", "description", "values"};
static const char *const OPTIONS[PART_COUNT] = {"param", "param-description", "param-values"};

// Unlike job_value_text(), accepts the empty string.
static bool read_text(struct job_reading *reading, const struct job_file_node *node, const char **ret_text)
{
    if (!node->text || node->text[0])
        return job_value_text(&reading->value, node, LIMIT_TEXT_SIZE_MAX, ret_text);
    *ret_text = "";
    return true;
}

static bool read_choices(struct job_reading *reading, const struct job_file_node *node,
                         struct parameter *parameter)
{
    parameter->is_raw = node->text && strcmp(node->text, "any") == 0;
    if (parameter->is_raw)
        return true;
    if (node->kind != JOB_FILE_LIST || !node->count || node->count > PARAMETERS_CHOICE_COUNT_MAX)
        return job_reading_fail(reading, node, "expected `any`, or a list of 1 to %d values",
                                PARAMETERS_CHOICE_COUNT_MAX);
    const char **choices = arena_alloc(reading->value.arena, node->count, sizeof *choices);
    for (size_t i = 0; i < node->count; i++)
        if (!read_text(reading, node->items[i], &choices[i]))
            return false;
    parameter->choices = choices;
    parameter->choice_count = node->count;
    return parameters_allow(parameter, parameter->default_value) ||
           job_reading_fail(reading, node, "the default of %s must be one of its values", parameter->name);
}

static bool read_parameter(struct job_reading *reading, const struct job_file_entry *entry,
                           struct parameter *parameter)
{
    const struct job_file_node *node = entry->value;
    const char *name = parameter->name = entry->key;
    if (!job_value_is_variable(name) || !values_is_key(bytes_of_text(name)) ||
        text_starts_with(name, "KATYDID_"))
        return job_file_fail(
            reading->value.error, entry->place,
            "`%.60s` cannot be a parameter; use up to 63 letters, digits and _, without KATYDID_ in front",
            name);
    if (definition_sets_variable(reading->definition, name))
        return job_file_fail(reading->value.error, entry->place,
                             "parameter %s is also set by `env`, `input` or a secret; remove it there", name);
    if (node->kind != JOB_FILE_MAP)
        return read_text(reading, node, &parameter->default_value);
    const struct job_file_node *value = job_file_find(node, KEYS[DEFAULT]),
                               *description = job_file_find(node, KEYS[DESCRIPTION]),
                               *choices = job_file_find(node, KEYS[VALUES]);
    if (!job_value_check_keys(&reading->value, node, KEYS, PART_COUNT))
        return false;
    if (!value)
        return job_reading_fail(reading, node, "parameter %s needs a default, which may be empty", name);
    return read_text(reading, value, &parameter->default_value) &&
           (!description ||
            job_value_text(&reading->value, description, LIMIT_TEXT_SIZE_MAX, &parameter->description)) &&
           (!choices || read_choices(reading, choices, parameter));
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct parameter *)a)->name, ((const struct parameter *)b)->name);
}

bool job_params_read(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    if (!job_value_is(&reading->value, node, JOB_FILE_MAP, "a map like {TARGET: staging}"))
        return false;
    if (node->count > LIMIT_PARAMETER_COUNT_MAX)
        return job_reading_fail(reading, node, "more than %d parameters", LIMIT_PARAMETER_COUNT_MAX);
    struct parameter *parameters = arena_alloc(reading->value.arena, node->count + 1, sizeof *parameters);
    definition->parameters = parameters;
    for (size_t i = 0; i < node->count; definition->parameter_count = ++i)
        if (!read_parameter(reading, &node->entries[i], &parameters[i]))
            return false;
    qsort(parameters, node->count, sizeof *parameters, by_name); // so that another order is no edit
    return true;
}

void job_params_print(struct buffer *out, const void *record)
{
    const struct definition *definition = record;
    for (size_t i = 0; i < definition->parameter_count; i++) {
        const struct parameter *parameter = &definition->parameters[i];
        buffer_add_text(out, "\n      ");
        yaml_writer_value(out, parameter->name);
        buffer_add_text(out, ":\n        default: ");
        yaml_writer_value(out, parameter->default_value);
        if (parameter->description)
            buffer_add_text(out, "\n        description: ");
        yaml_writer_text(out, parameter->description);
        if (parameter->choice_count || parameter->is_raw)
            buffer_add_format(out, "\n        values: %s", parameter->choice_count ? "" : "any");
        yaml_writer_values(out, parameter->choices, parameter->choice_count);
    }
}

// ---- options ----

static struct job_file_node *split_values(const char *text, struct arena *arena)
{
    struct job_file_node *list = job_file_list(arena);
    for (char *rest = arena_keep(arena, text, strlen(text) + 1); rest;)
        job_file_append(arena, list, job_file_scalar(arena, strsep(&rest, ",")));
    return list;
}

// Returns what the last such option gives for `name`, or NULL.
static const char *find_option(const struct command_line *line, const char *option, const char *name)
{
    const char *text, *found = NULL;
    for (size_t i = 0; (text = command_line_find_nth(line, option, i)); i++) {
        const char *rest = text_after(text, name);
        found = rest && *rest == '=' ? rest + 1 : found;
    }
    return found;
}

static struct job_file_node *declare(const struct command_line *line, const char *name,
                                     const struct job_file_node *old, struct arena *arena)
{
    struct job_file_node *map = job_file_map(arena);
    for (size_t part = 0; part < PART_COUNT; part++) {
        const char *text = find_option(line, OPTIONS[part], name);
        const struct job_file_node *kept = job_file_find(old, KEYS[part]);
        if (!text && kept)
            job_file_set(arena, map, KEYS[part], arena_keep(arena, kept, sizeof *kept));
        else if (text && (text[0] || part == DEFAULT))
            job_file_set(arena, map, KEYS[part],
                         part == VALUES && strcmp(text, "any") != 0 ? split_values(text, arena)
                                                                    : job_file_scalar(arena, text));
    }
    return map;
}

int job_params_read_options(const struct command_line *line, const struct job_file_node *before,
                            struct arena *arena, struct job_file_node *map)
{
    const struct job_file_node *old = job_file_find(before, "params");
    struct job_file_node *all = job_file_map(arena);
    const char *text;
    for (size_t part = 0; part < PART_COUNT; part++)
        for (size_t i = 0; (text = command_line_find_nth(line, OPTIONS[part], i)); i++) {
            const char *name = arena_text(arena, bytes_of(text, strcspn(text, "=")));
            if (!strchr(text, '='))
                return print_usage("--%s %s: expected NAME=VALUE", OPTIONS[part], text);
            if (!job_file_find(all, name))
                job_file_set(arena, all, name, declare(line, name, job_file_find(old, name), arena));
        }
    if (all->count)
        job_file_set(arena, map, "params", all);
    return COMMAND_DONE;
}
