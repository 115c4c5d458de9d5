#include "node/cli/jobfile/job_value.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/nearest.h"
#include "node/cli/output/typed_time_parser.h"

bool job_value_is(const struct job_value *reader, const struct job_file_node *node, enum job_file_kind kind,
                  const char *what)
{
    static const char *const KINDS[] = {"one value", "a list", "a map"};
    return node->kind == kind ||
           job_file_fail(reader->error, node->place, "expected %s, not %s", what, KINDS[node->kind]);
}

bool job_value_text(const struct job_value *reader, const struct job_file_node *node, size_t size_max,
                    const char **ret_text)
{
    if (!job_value_is(reader, node, JOB_FILE_SCALAR, "a string"))
        return false;
    if (node->text[0] == '\0')
        return job_file_fail(reader->error, node->place, "a value is missing here");
    if (strlen(node->text) > size_max)
        return job_file_fail(reader->error, node->place, "longer than %zu bytes", size_max);
    if (!name_is_text(bytes_of_text(node->text), size_max))
        return job_file_fail(reader->error, node->place, "not valid UTF-8 text");
    *ret_text = node->text;
    return true;
}

bool job_value_name(const struct job_value *reader, const struct job_file_node *node,
                    char ret_name[NAME_SIZE])
{
    const char *text;
    if (!job_value_text(reader, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    if (!name_is_valid(bytes_of_text(text)))
        return job_file_fail(reader->error, node->place,
                             "`%.70s` is not a valid name: use at most %d letters, digits, `.`, `_` and `-`, "
                             "starting with a letter or digit",
                             text, LIMIT_NAME_SIZE_MAX);
    snprintf(ret_name, NAME_SIZE, "%s", text);
    return true;
}

bool job_value_fail(const struct job_value *reader, const struct job_file_node *node,
                    const struct trigger_error *error)
{
    struct job_file_position place = node->place;
    place.column += place.line && error->column ? error->column - 1 : 0;
    return job_file_fail(reader->error, place, "`%.40s`: %s", node->text, error->text);
}

// Parses leading digits and sets *ret_end after them. Returns false if there are none or the number exceeds
// `max`.
static bool parse_digits(const char *text, uint64_t max, uint64_t *ret_number, const char **ret_end)
{
    uint64_t number = 0;
    const char *c = text;
    for (; *c >= '0' && *c <= '9'; c++) {
        uint64_t digit = (uint64_t)(*c - '0');
        if (number > (max - digit) / 10)
            return false;
        number = number * 10 + digit;
    }
    *ret_number = number;
    *ret_end = c;
    return c > text;
}

bool job_value_number(const struct job_value *reader, const struct job_file_node *node, uint64_t min,
                      uint64_t max, uint64_t *ret_number)
{
    const char *text, *end;
    if (!job_value_text(reader, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    return (parse_digits(text, max, ret_number, &end) && !*end && *ret_number >= min) ||
           job_file_fail(reader->error, node->place, "`%.40s`: expected a whole number from %llu to %llu",
                         text, (unsigned long long)min, (unsigned long long)max);
}

bool job_value_percent(const struct job_value *reader, const struct job_file_node *node,
                       uint32_t *ret_percent)
{
    const char *text, *end;
    uint64_t number;
    if (!job_value_text(reader, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    if (!parse_digits(text, 100, &number, &end) || (strcmp(end, "%") != 0 && strcmp(text, "0") != 0))
        return job_file_fail(reader->error, node->place, "`%.40s`: expected a percentage from 0%% to 100%%",
                             text);
    *ret_percent = (uint32_t)number;
    return true;
}

bool job_value_duration(const struct job_value *reader, const struct job_file_node *node, uint64_t *ret_ms)
{
    const char *text;
    struct trigger_error error;
    if (!job_value_text(reader, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    if (!typed_time_parse_duration(text, ret_ms, &error))
        return job_value_fail(reader, node, &error);
    return *ret_ms > 0 || job_file_fail(reader->error, node->place,
                                        "`%.40s`: must not be zero; use a duration like 90s or 5m", text);
}

bool job_value_size(const struct job_value *reader, const struct job_file_node *node, uint64_t max,
                    uint64_t *ret_bytes)
{
    const char *text;
    if (!job_value_text(reader, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    uint64_t bytes = resources_parse_size(text, 1024, max);
    if (!bytes)
        return job_file_fail(reader->error, node->place,
                             "`%.40s`: expected a size like 64K, 1M or 4096, up to %lluM", text,
                             (unsigned long long)(max >> 20));
    *ret_bytes = bytes;
    return true;
}

bool job_value_milli(const struct job_value *reader, const struct job_file_node *node, uint64_t min,
                     uint64_t max, uint32_t *ret_milli)
{
    const char *text;
    uint64_t milli = 0;
    if (!job_value_text(reader, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    for (; *text >= '0' && *text <= '9' && milli <= max; text++)
        milli = milli * 10 + (uint64_t)(*text - '0') * 1000;
    if (*text == '.' && text[1])
        for (unsigned worth = 100; *++text >= '0' && *text <= '9' && worth; worth /= 10)
            milli += (uint64_t)(*text - '0') * worth;
    if (*text || milli < min || milli > max)
        return job_file_fail(reader->error, node->place, "`%.40s`: expected a number from %g to %g",
                             node->text, (double)min / 1000, (double)max / 1000);
    *ret_milli = (uint32_t)milli;
    return true;
}

// Checks that `node` is a valid string. Unlike job_value_text, it accepts an empty one.
static bool check_any_text(const struct job_value *reader, const struct job_file_node *node)
{
    return job_value_is(reader, node, JOB_FILE_SCALAR, "a string") &&
           (name_is_text(bytes_of_text(node->text), LIMIT_DEFINITION_SIZE_MAX) ||
            job_file_fail(reader->error, node->place, "expected valid UTF-8 text of at most %d bytes",
                          LIMIT_DEFINITION_SIZE_MAX));
}

bool job_value_texts(const struct job_value *reader, const struct job_file_node *node, size_t max,
                     const char *const **ret_texts, size_t *ret_count)
{
    if (!job_value_is(reader, node, JOB_FILE_LIST, "a list"))
        return false;
    if (node->count == 0 || node->count > max)
        return job_file_fail(reader->error, node->place, "expected a list of 1 to %zu words, not %zu", max,
                             node->count);
    const char **texts = arena_alloc(reader->arena, node->count, sizeof *texts);
    for (size_t i = 0; i < node->count; i++) {
        if (!check_any_text(reader, node->items[i]))
            return false;
        texts[i] = node->items[i]->text;
    }
    *ret_texts = texts;
    *ret_count = node->count;
    return true;
}

static int compare_labels(const void *a, const void *b)
{
    const struct label *left = a, *right = b;
    return strcmp(left->key, right->key);
}

static int compare_pairs(const void *a, const void *b)
{
    const struct definition_pair *left = a, *right = b;
    return strcmp(left->key, right->key);
}

bool job_value_labels(const struct job_value *reader, const struct job_file_node *node,
                      struct labels *ret_labels)
{
    if (!job_value_is(reader, node, JOB_FILE_MAP, "a map like {role: gateway}"))
        return false;
    if (node->count == 0 || node->count > LIMIT_LABEL_COUNT_MAX)
        return job_file_fail(reader->error, node->place, "expected 1 to %d labels", LIMIT_LABEL_COUNT_MAX);
    struct label *labels = arena_alloc(reader->arena, node->count, sizeof *labels);
    for (size_t i = 0; i < node->count; i++) {
        const char *value;
        const struct job_file_node key = {.place = node->entries[i].place, .text = node->entries[i].key};
        if (!job_value_name(reader, &key, labels[i].key) ||
            !job_value_text(reader, node->entries[i].value, LIMIT_LABEL_VALUE_SIZE_MAX, &value))
            return false;
        snprintf(labels[i].value, sizeof labels[i].value, "%s", value);
        for (size_t k = 0; k < i; k++) {
            if (strcmp(labels[k].key, labels[i].key) == 0)
                return job_file_fail(reader->error, key.place, "label `%s` is given twice", labels[i].key);
        }
    }
    // Label order has no meaning, so sort them into a canonical order.
    qsort(labels, node->count, sizeof *labels, compare_labels);
    *ret_labels = (struct labels){labels, node->count};
    return true;
}

bool job_value_is_variable(const char *name)
{
    bool is_valid = isalpha((unsigned char)name[0]) || name[0] == '_';
    for (const char *c = name; is_valid && *c; c++)
        is_valid = isalnum((unsigned char)*c) || *c == '_' || *c == '.';
    return is_valid && strlen(name) <= LIMIT_TEXT_SIZE_MAX;
}

static bool check_variable(const struct job_value *reader, const struct job_file_node *map, size_t index)
{
    const struct job_file_entry *entry = &map->entries[index];
    const char *key = entry->key;
    if (!job_value_is_variable(key))
        return job_file_fail(reader->error, entry->place, "`%.60s` is not a valid variable name", key);
    if (strncmp(key, "KATYDID_", 8) == 0)
        return job_file_fail(reader->error, entry->place,
                             "`%.60s`: variables that begin with KATYDID_ are set by the node", key);
    for (size_t i = 0; i < index; i++) {
        if (strcmp(map->entries[i].key, key) == 0)
            return job_file_fail(reader->error, entry->place, "variable `%.60s` is given twice", key);
    }
    return true;
}

bool job_value_variables(const struct job_value *reader, const struct job_file_node *node,
                         const struct definition_pair **ret_pairs, size_t *ret_count)
{
    if (!job_value_is(reader, node, JOB_FILE_MAP, "a map like {LEVEL: debug}"))
        return false;
    if (node->count > LIMIT_ENVIRONMENT_COUNT_MAX)
        return job_file_fail(reader->error, node->place, "more than %d variables",
                             LIMIT_ENVIRONMENT_COUNT_MAX);
    struct definition_pair *pairs = arena_alloc(reader->arena, node->count, sizeof *pairs);
    for (size_t i = 0; i < node->count; i++) {
        const struct job_file_node *value = node->entries[i].value;
        if (!check_variable(reader, node, i) || !check_any_text(reader, value))
            return false;
        pairs[i] = (struct definition_pair){node->entries[i].key, value->text};
    }
    qsort(pairs, node->count, sizeof *pairs, compare_pairs);
    *ret_pairs = pairs;
    *ret_count = node->count;
    return true;
}

bool job_value_check_keys(const struct job_value *reader, const struct job_file_node *map,
                          const char *const *names, size_t count)
{
    for (size_t i = 0; map->kind == JOB_FILE_MAP && i < map->count; i++) {
        const char *key = map->entries[i].key;
        bool is_valid = false;
        for (size_t k = 0; k < count && !is_valid; k++)
            is_valid = names[k][0] == key[0] && strcmp(names[k], key) == 0;
        if (is_valid)
            continue;
        const char *near = nearest_find(key, names, count);
        if (near)
            return job_file_fail(reader->error, map->entries[i].place,
                                 "unknown key `%.60s`; did you mean `%s`?", key, near);
        return job_file_fail(reader->error, map->entries[i].place,
                             "unknown key `%.60s`; `katydid help job-file` lists the keys", key);
    }
    return true;
}
