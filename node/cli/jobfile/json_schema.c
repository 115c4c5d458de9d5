#include "node/cli/jobfile/json_schema.h"

#include <jansson.h>
#include <string.h>

#include "node/cli/jobfile/job_keys.h"
#include "node/cli/output/print.h"

#define NAME "[A-Za-z0-9][A-Za-z0-9._-]{0,62}"

// All functions here return a new reference, and take over those that they are given.

static json_t *reference(const char *name)
{
    return json_pack("{s:s+}", "$ref", "#/definitions/", name);
}

static json_t *scalar(const char *pattern)
{
    return json_pack("{s:[sss], s:s*}", "type", "string", "number", "boolean", "pattern", pattern);
}

static json_t *string(const char *pattern)
{
    return json_pack("{s:s, s:s}", "type", "string", "pattern", pattern);
}

static json_t *either(json_t *first, json_t *second)
{
    return json_pack("{s:[oo]}", "anyOf", first, second);
}

static json_t *list_of(json_t *item)
{
    return json_pack("{s:s, s:i, s:o}", "type", "array", "minItems", 1, "items", item);
}

static json_t *one_or_more(json_t *item)
{
    return either(item, list_of(json_incref(item)));
}

static json_t *map_of(json_t *value)
{
    return json_pack("{s:s, s:o}", "type", "object", "additionalProperties", value);
}

static json_t *map_with(json_t *properties)
{
    return json_pack("{s:s, s:b, s:o}", "type", "object", "additionalProperties", false, "properties",
                     properties);
}

// Draft 7 ignores the siblings of $ref, so a reference is wrapped.
static json_t *describe(json_t *schema, const struct command_option *option)
{
    if (json_object_get(schema, "$ref"))
        schema = json_pack("{s:[o]}", "allOf", schema);
    json_object_set_new(schema, "description",
                        option->default_text
                            ? json_sprintf("%s (default: %s)", option->help, option->default_text)
                            : json_string(option->help));
    return schema;
}

// Lists the words of "a|b|c[:SUFFIX]". YAML 1.1 reads yes and no as booleans.
static json_t *words(const char *choices)
{
    json_t *list = json_array();
    for (const char *word = choices; word; word = strchr(word, '|')) {
        word += *word == '|';
        const size_t size = strcspn(word, "|[");
        json_array_append_new(list, json_stringn(word, size));
        if (name_is_listed(print_format("%.*s", (int)size, word).text, "yes,no"))
            json_array_append_new(list, json_boolean(*word == 'y'));
    }
    return json_pack("{s:o}", "enum", list);
}

static json_t *integer(const struct job_field *field)
{
    return json_pack("{s:[ss], s:s, s:i, s:o*}", "type", "integer", "string", "pattern", "^[0-9]+$",
                     "minimum", field->kind == JOB_FIELD_COUNT, "maximum",
                     field->max < INT64_MAX ? json_integer((json_int_t)field->max) : NULL);
}

static json_t *parameter_schema(void)
{
    json_t *map =
        map_with(json_pack("{s:o, s:o, s:o}", "default", reference("text"), "description", reference("text"),
                           "values", either(words("any"), list_of(reference("text")))));
    json_object_set_new(map, "required", json_pack("[s]", "default"));
    return map;
}

static json_t *row_schema(const struct job_key *row)
{
    const char *choices = row->option.argument;
    switch (row->field->kind) {
    case JOB_FIELD_SPAN:
        return choices && strstr(choices, "none") ? either(reference("duration"), words("none"))
                                                  : reference("duration");
    case JOB_FIELD_NAME:
    case JOB_FIELD_NODES:
        return reference("name");
    case JOB_FIELD_PATH:
        return string("^/");
    case JOB_FIELD_WORD: // in a trigger, a word with a reader of its own may be a map of labels instead
        return row->read && row->subkey ? either(words(choices), reference("map"))
                                        : words(choices ? choices : "yes|no");
    case JOB_FIELD_WORDS:
        return one_or_more(words(choices));
    case JOB_FIELD_COUNT:
    case JOB_FIELD_LEVEL:
    case JOB_FIELD_NUMBER:
        return choices && strstr(choices, "none") ? either(integer(row->field), words("none"))
                                                  : integer(row->field);
    case JOB_FIELD_SIZE:
    case JOB_FIELD_MILLI:
    case JOB_FIELD_PERCENT:
    case JOB_FIELD_LIST:
        return scalar("^[0-9.]");
    case JOB_FIELD_LABELS:
    case JOB_FIELD_RESOURCES:
    case JOB_FIELD_ENVIRONMENT:
        return reference("map");
    case JOB_FIELD_INSTANTS:
    case JOB_FIELD_PATTERNS:
    case JOB_FIELD_PATHS:
        return one_or_more(reference("text"));
    case JOB_FIELD_ARGUMENTS:
        return list_of(reference("text"));
    case JOB_FIELD_PARAMETERS:
        return map_of(either(reference("text"), parameter_schema()));
    case JOB_FIELD_SECRETS:
        return either(one_or_more(reference("text")), reference("map"));
    default:
        return reference("text");
    }
}

// Returns the schema of one value of a key: a map of its subkeys, or a short form as in job_keys_expand().
static json_t *value_schema(const struct job_key *key)
{
    const struct job_key *end = job_keys_next(key);
    if (!end[-1].subkey)
        return row_schema(key);
    json_t *properties = json_object(), *map = map_with(properties), *forms = json_array();
    json_auto_t *required = json_array();
    if (key->field->kind != JOB_FIELD_MAP)
        json_array_append_new(forms, row_schema(key));
    for (const struct job_key *row = key + !key->subkey; row < end; row++) {
        json_object_set_new(properties, row->subkey, describe(row_schema(row), &row->option));
        if (row->flags & JOB_KEY_REQUIRED)
            json_array_append_new(required, json_string(row->subkey));
        if (row->separator)
            json_array_append_new(forms, string(row->separator));
    }
    if (json_array_size(required))
        json_object_set(map, "required", required);
    json_array_append_new(forms, map);
    return json_pack("{s:o}", "anyOf", forms);
}

// Like map_with(), and allows the aliases of these job keys. They are patterns, so editors do not offer them.
static json_t *map_with_aliases(json_t *keys)
{
    json_t *patterns = json_object(), *map = map_with(keys);
    char alias[NAME_SIZE];
    for (const struct job_key *key = job_keys; key->name; key = job_keys_next(key))
        if (json_object_get(keys, key->name) && job_keys_alias(key, alias))
            json_object_set_new(patterns, print_format("^%s$", alias).text,
                                reference(print_format("job/properties/%s", key->name).text));
    json_object_set_new(map, "patternProperties", patterns);
    return map;
}

void json_schema_print(void)
{
    json_t *job = json_object(), *defaults = json_object();
    for (const struct job_key *key = job_keys; key->name; key = job_keys_next(key)) {
        json_t *value = value_schema(key);
        json_object_set_new(
            job, key->name,
            describe(key->flags & JOB_KEY_REPEATS ? one_or_more(value) : value, &key->option));
        if (job_schema_may_be_default(key->name))
            json_object_set_new(defaults, key->name,
                                reference(print_format("job/properties/%s", key->name).text));
    }
    json_t *values[JOB_KEYS_TOP_LEVEL_COUNT] = {
        // in the order of job_keys_top_level
        json_pack("{s:[is]}", "enum", 1, "1"),
        reference("name"),
        map_with_aliases(defaults),
        json_pack("{s:[ss], s:{s:s}, s:o}", "type", "object", "null", "propertyNames", "pattern",
                  "^(" NAME "/)?" NAME "$", "additionalProperties", reference("job")),
    };
    json_t *top = json_object();
    for (size_t i = 0; i < COUNT_OF(values); i++)
        json_object_set_new(top, job_keys_top_level[i].name, describe(values[i], &job_keys_top_level[i]));
    json_auto_t *schema =
        json_pack("{s:s, s:s, s:[ss]}", "$schema", "http://json-schema.org/draft-07/schema#", "title",
                  "katydid job file", "required", "katydid", "jobs");
    json_object_update_new(schema, map_with(top));
    json_object_set_new(schema, "patternProperties", json_pack("{s:{}}", "^x-"));
    json_object_set_new(schema, "definitions",
                        json_pack("{s:o, s:o, s:o, s:o, s:o}", "text", scalar(NULL), "name",
                                  scalar("^" NAME "$"), "duration", string("^[0-9].*[A-Za-z]$"), "map",
                                  map_of(either(reference("text"), json_pack("{s:s}", "type", "null"))),
                                  "job", map_with_aliases(job)));
    json_dumpf(schema, stdout, JSON_INDENT(2));
    putchar('\n');
}
