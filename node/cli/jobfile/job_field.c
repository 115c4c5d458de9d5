#include "node/cli/jobfile/job_field.h"

#include <inttypes.h>
#include <string.h>

#include "node/calendar/duration.h"
#include "node/cli/jobfile/job_input_syntax.h"
#include "node/cli/jobfile/yaml_writer.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "proto/base/number_list.h"

enum { MILLI_MIN = 10 };

// Some duration and count keys accept this word, which stands for their maximum value
static const char NO_LIMIT[] = "none";

// Returns the value of a numeric struct member, which may be a 64-bit integer, a 32-bit integer or enum, or a
// bool.
static uint64_t load(const struct job_field *field, const void *member)
{
    if (field->size == sizeof(uint64_t))
        return *(const uint64_t *)member;
    return field->size == sizeof(uint32_t) ? *(const uint32_t *)member : *(const bool *)member;
}

static bool store(const struct job_field *field, void *member, uint64_t number)
{
    if (field->size == sizeof(uint64_t))
        *(uint64_t *)member = number;
    else if (field->size == sizeof(uint32_t))
        *(uint32_t *)member = (uint32_t)number;
    else
        *(bool *)member = number;
    return true;
}

// Returns the word at `index` of "a|b|c", or "" past the last. A suffix in brackets is not part of a word.
static struct print_text word_at(const char *choices, uint64_t index)
{
    for (; index && *choices; choices++)
        index -= *choices == '|';
    return print_format("%.*s", (int)strcspn(choices, "|["), choices);
}

// Returns the enum value of the first word in `choices`. This is normally 0, but 1 if the enum reserves 0 for
// a default that users cannot write.
static uint64_t first_word_value(const struct job_field *field, const char *choices)
{
    return !word_at(choices, field->max).text[0];
}

// ---- reading ----

static bool read_word(struct job_reading *reading, const char *choices, const struct job_file_node *node,
                      uint64_t *ret_index)
{
    const char *text;
    if (!job_value_text(&reading->value, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    for (*ret_index = 0; word_at(choices, *ret_index).text[0]; ++*ret_index)
        if (strcmp(text, word_at(choices, *ret_index).text) == 0)
            return true;
    return job_reading_fail(reading, node, "`%.40s`: expected one of %s", text, choices);
}

static bool read_words(struct job_reading *reading, const char *choices, const struct job_file_node *node,
                       uint32_t *ret_bits)
{
    uint64_t index;
    *ret_bits = 0;
    for (size_t i = 0; job_file_item(node, i); i++) {
        if (!read_word(reading, choices, job_file_item(node, i), &index))
            return false;
        *ret_bits |= 1u << index;
    }
    return *ret_bits || job_reading_fail(reading, node, "the list is empty");
}

static bool is_no_limit(const char *choices, const struct job_file_node *node)
{
    return choices && strstr(choices, NO_LIMIT) && node->text && strcmp(node->text, NO_LIMIT) == 0;
}

static bool read_span(struct job_reading *reading, const struct job_field *field, const char *choices,
                      const struct job_file_node *node, uint64_t *ret_ms)
{
    char max[DURATION_TEXT_SIZE];
    *ret_ms = field->max;
    if (is_no_limit(choices, node))
        return true;
    duration_print(field->max, max);
    return job_value_duration(&reading->value, node, ret_ms) &&
           (*ret_ms <= field->max ||
            job_reading_fail(reading, node, "`%.40s`: must be at most %s", node->text, max));
}

static bool read_text(struct job_reading *reading, const struct job_field *field,
                      const struct job_file_node *node, void *member)
{
    const char *text;
    struct number_list list;
    if (!job_value_text(&reading->value, node,
                        field->kind == JOB_FIELD_TEXT ? field->max : LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    if (field->kind == JOB_FIELD_PATH && text[0] != '/')
        return job_reading_fail(reading, node, "`%.60s`: expected an absolute path", text);
    if (field->kind == JOB_FIELD_LIST && !number_list_parse(text, (unsigned)field->max, &list))
        return job_reading_fail(reading, node, "`%.40s`: expected numbers from 0 to %u, like 0-1,3", text,
                                (unsigned)field->max);
    if (field->kind == JOB_FIELD_USER && !name_is_user(bytes_of_text(text)))
        return job_reading_fail(reading, node, "`%.70s` is not a valid user name", text);
    if (field->kind == JOB_FIELD_USER)
        memcpy(member, text, strlen(text) + 1);
    else
        *(const char **)member = text;
    return true;
}

// Reads "name" or "namespace/name" and stores "namespace/name". Wildcards are allowed; `*` matches all.
static bool read_pattern(struct job_reading *reading, const struct job_file_node *node,
                         const char **ret_pattern)
{
    static const char ALLOWED[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-*?";
    const char *text;
    if (!job_value_text(&reading->value, node, NAME_JOB_SIZE - 1, &text))
        return false;
    const char *slash = strchr(text, '/'), *name = slash ? slash + 1 : text;
    size_t space_size = slash ? (size_t)(slash - text) : 0, name_size = strlen(name);
    if (name_size == 0 || name_size > LIMIT_NAME_SIZE_MAX || strspn(name, ALLOWED) != name_size ||
        (slash && (space_size == 0 || strspn(text, ALLOWED) != space_size)))
        return job_reading_fail(reading, node, "`%.70s`: expected a name like deploy, usb/* or backup-?",
                                text);
    *ret_pattern = strcmp(text, "*") == 0 ? text : job_reading_full_name(reading, text);
    return true;
}

static bool read_patterns(struct job_reading *reading, const struct job_file_node *node)
{
    size_t count = node->kind == JOB_FILE_LIST ? node->count : 1;
    if (count == 0 || count > LIMIT_UPSTREAM_COUNT_MAX)
        return job_reading_fail(reading, node, "expected 1 to %d jobs", LIMIT_UPSTREAM_COUNT_MAX);
    const char **jobs = arena_alloc(reading->value.arena, count, sizeof *jobs);
    for (size_t i = 0; i < count; i++) {
        const struct job_file_node *job = job_file_item(node, i);
        if (!read_pattern(reading, job, &jobs[i]))
            return false;
        for (size_t k = 0; k < i; k++)
            if (strcmp(jobs[k], jobs[i]) == 0)
                return job_reading_fail(reading, job, "`%s` is listed twice", job->text);
    }
    reading->trigger->jobs = jobs;
    reading->trigger->job_count = count;
    return true;
}

// Stores the times in ascending order and without duplicates.
static bool read_instants(struct job_reading *reading, const struct job_file_node *node)
{
    size_t count = node->kind == JOB_FILE_LIST ? node->count : 1, kept = 0;
    if (count == 0 || count > LIMIT_INSTANT_COUNT_MAX)
        return job_reading_fail(reading, node, "expected 1 to %d times", LIMIT_INSTANT_COUNT_MAX);
    int64_t *instants = arena_alloc(reading->value.arena, count, sizeof *instants), at_ms;
    for (size_t i = 0; i < count; i++) {
        size_t position = 0;
        if (!job_reading_instant(reading, job_file_item(node, i), &at_ms))
            return false;
        while (position < kept && instants[position] < at_ms)
            position++;
        if (position == kept || instants[position] != at_ms)
            memmove(instants + position + 1, instants + position, (kept++ - position) * sizeof *instants);
        instants[position] = at_ms;
    }
    reading->trigger->instants_ms = instants;
    reading->trigger->instant_count = kept;
    reading->job->needs_zone = true;
    return true;
}

static bool read_arguments(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    if (node->kind == JOB_FILE_SCALAR)
        return job_reading_fail(reading, node,
                                "expected a list like [ls, -l]; use `shell` for a shell command line");
    return job_value_texts(&reading->value, node, LIMIT_ARGUMENT_COUNT_MAX, &definition->argv,
                           &definition->argument_count) &&
           (definition->argv[0][0] || job_reading_fail(reading, node, "the command is empty"));
}

static bool read_excluded_node(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    char *name = arena_alloc(reading->value.arena, NAME_SIZE, 1);
    if (definition->not_node_count == LIMIT_NOT_NODE_COUNT_MAX)
        return job_reading_fail(reading, node, "more than %d nodes; select nodes by label with `where`",
                                LIMIT_NOT_NODE_COUNT_MAX);
    definition->not_nodes = job_file_extend(reading->value.arena, definition->not_nodes,
                                            &definition->not_node_count, &name, sizeof name);
    return job_value_name(&reading->value, node, name);
}

static bool read_condition(struct job_reading *reading, enum conditions_kind kind,
                           const struct job_file_node *node)
{
    struct conditions *when = &reading->definition->when;
    struct conditions_item item;
    if (!job_value_is(&reading->value, node, JOB_FILE_SCALAR, "one value"))
        return false;
    const char *why = conditions_parse(kind, node->text, &item);
    if (why)
        return job_reading_fail(reading, node, "`%s=%.40s`: %s", conditions_keys[kind - 1], node->text, why);
    when->items = job_file_extend(reading->value.arena, when->items, &when->count, &item, sizeof item);
    return true;
}

static bool read_resources(struct job_reading *reading, const struct job_file_node *node,
                           struct resources *ret)
{
    if (!job_value_is(&reading->value, node, JOB_FILE_MAP, "a map like {gpu: 1, cpu: 0.5, memory: 64M}"))
        return false;
    if (node->count > RESOURCES_COUNT_MAX)
        return job_reading_fail(reading, node, "more than %d resources", RESOURCES_COUNT_MAX);
    struct resources_item *items = arena_alloc(reading->value.arena, node->count + 1, sizeof *items);
    for (size_t i = 0; i < node->count; i++) {
        const struct job_file_entry *entry = &node->entries[i];
        if (!job_value_is(&reading->value, entry->value, JOB_FILE_SCALAR, "an amount"))
            return false;
        const char *why = resources_parse(entry->key, entry->value->text, &items[i]);
        if (why)
            return job_reading_fail(reading, entry->value, "`%.40s=%.40s`: %s", entry->key,
                                    entry->value->text, why);
    }
    *ret = (struct resources){items, node->count};
    return true;
}

bool job_field_read(struct job_reading *reading, const struct job_field *field, const char *choices,
                    const struct job_file_node *node)
{
    const struct job_value *value = &reading->value;
    struct definition *definition = reading->definition;
    void *member = (reading->trigger ? (char *)reading->trigger : (char *)definition) + field->offset;
    uint64_t number;
    switch (field->kind) {
    case JOB_FIELD_PARAMETERS:
    case JOB_FIELD_PATHS:
    case JOB_FIELD_MAP:
        return job_value_is(value, node, JOB_FILE_MAP, "a map");
    case JOB_FIELD_SPAN:
        return read_span(reading, field, choices, node, member);
    case JOB_FIELD_SIZE:
        return job_value_size(value, node, field->max, member);
    case JOB_FIELD_NAME:
        return job_value_name(value, node, member);
    case JOB_FIELD_USER:
    case JOB_FIELD_TEXT:
    case JOB_FIELD_PATH:
    case JOB_FIELD_LIST:
        return read_text(reading, field, node, member);
    case JOB_FIELD_WORD:
        return read_word(reading, choices, node, &number) &&
               store(field, member, number + first_word_value(field, choices));
    case JOB_FIELD_COUNT:
    case JOB_FIELD_LEVEL:
    case JOB_FIELD_NUMBER:
        if (is_no_limit(choices, node))
            return store(field, member, field->max);
        return job_value_number(value, node, field->kind == JOB_FIELD_COUNT, field->max, &number) &&
               store(field, member, number + (field->kind == JOB_FIELD_LEVEL));
    case JOB_FIELD_MILLI:
        return job_value_milli(value, node, MILLI_MIN, field->max, member);
    case JOB_FIELD_PERCENT:
        return job_value_percent(value, node, member);
    case JOB_FIELD_INSTANT:
        return job_reading_instant(reading, node, member);
    case JOB_FIELD_WORDS:
        return read_words(reading, choices, node, member);
    case JOB_FIELD_PATTERN:
        return read_pattern(reading, node, member);
    case JOB_FIELD_LABELS:
        return job_value_labels(value, node, member);
    case JOB_FIELD_RESOURCES:
        return read_resources(reading, node, member);
    case JOB_FIELD_INSTANTS:
        return read_instants(reading, node);
    case JOB_FIELD_PATTERNS:
        return read_patterns(reading, node);
    case JOB_FIELD_ARGUMENTS:
        return read_arguments(reading, node);
    case JOB_FIELD_ENVIRONMENT:
        return job_value_variables(value, node, &definition->environment, &definition->environment_count);
    case JOB_FIELD_SECRETS:
        return job_input_read_secrets(reading, node, field->max);
    case JOB_FIELD_NODES:
        return read_excluded_node(reading, node);
    case JOB_FIELD_CONDITION:
        return read_condition(reading, (enum conditions_kind)field->max, node);
    }
    return false;
}

// ---- printing ----

static void print_number(struct buffer *out, const struct job_field *field, const char *choices,
                         uint64_t number)
{
    if ((field->kind == JOB_FIELD_SPAN || field->kind == JOB_FIELD_COUNT) && number == field->max &&
        choices && strstr(choices, NO_LIMIT))
        buffer_add_text(out, NO_LIMIT);
    else if (field->kind == JOB_FIELD_SPAN)
        yaml_writer_duration(out, number);
    else if (field->kind == JOB_FIELD_INSTANT)
        yaml_writer_instant(out, (int64_t)number);
    else if (field->kind == JOB_FIELD_WORD)
        yaml_writer_value(out, word_at(choices, number - first_word_value(field, choices)).text);
    else if (field->kind == JOB_FIELD_MILLI)
        buffer_add_format(out, "%.10g", (double)number / 1000); // ten digits hold any 32-bit value
    else
        buffer_add_format(out, "%" PRIu64 "%s", number - (field->kind == JOB_FIELD_LEVEL),
                          field->kind == JOB_FIELD_PERCENT ? "%" : "");
}

static void print_words(struct buffer *out, const char *choices, uint32_t bits)
{
    for (size_t i = 0, count = 0; bits >> i; i++)
        if (bits >> i & 1)
            buffer_add_format(out, "%s%s", count++ ? ", " : "[", word_at(choices, i).text);
    buffer_add_text(out, "]");
}

static void print_resources(struct buffer *out, const struct resources *resources)
{
    char amount[RESOURCES_TEXT_SIZE];
    for (size_t i = 0; i < resources->count; i++) {
        resources_print(&resources->items[i], false, amount);
        buffer_add_format(out, "%s%s: %s%s", i ? ", " : "{", resources->items[i].name, amount,
                          i + 1 == resources->count ? "}" : "");
    }
}

static void print_condition(struct buffer *out, const struct conditions *when, enum conditions_kind kind)
{
    char number[CONDITIONS_NUMBER_SIZE];
    for (size_t i = 0; i < when->count; i++) {
        if (when->items[i].kind == kind && when->items[i].text)
            yaml_writer_value(out, when->items[i].text);
        else if (when->items[i].kind == kind)
            buffer_add_text(out, conditions_print(&when->items[i], number));
    }
}

static void print_list(struct buffer *out, const struct job_field *field, const void *record)
{
    // `record` points to a struct definition or a struct definition_trigger, depending on field->kind
    const struct definition *definition = record;
    const struct definition_trigger *trigger = record;
    if (field->kind == JOB_FIELD_PATTERNS)
        yaml_writer_values(out, trigger->jobs, trigger->job_count);
    else if (field->kind == JOB_FIELD_ARGUMENTS && !definition->script)
        yaml_writer_values(out, definition->argv, definition->argument_count);
    else if (field->kind == JOB_FIELD_NODES)
        yaml_writer_values(out, definition->not_nodes, definition->not_node_count);
    else if (field->kind == JOB_FIELD_ENVIRONMENT)
        yaml_writer_pairs(out, definition->environment, definition->environment_count);
    else if (field->kind == JOB_FIELD_SECRETS)
        job_input_print_secrets(out, definition, field->max);
    else if (field->kind == JOB_FIELD_CONDITION)
        print_condition(out, &definition->when, (enum conditions_kind)field->max);
    for (size_t i = 0; field->kind == JOB_FIELD_INSTANTS && i < trigger->instant_count; i++) {
        // No brackets are printed here, because the times of all `at` triggers are joined into one list.
        buffer_add_text(out, i ? ", " : "");
        yaml_writer_instant(out, trigger->instants_ms[i]);
    }
}

void job_field_print(struct buffer *out, const struct job_field *field, const char *choices,
                     const void *record, bool prints_zero)
{
    const void *member = (const char *)record + field->offset;
    enum job_field_kind kind = field->kind;
    if (!field->size)
        print_list(out, field, record);
    else if (kind == JOB_FIELD_NAME || kind == JOB_FIELD_USER)
        yaml_writer_text(out, member);
    else if (kind == JOB_FIELD_TEXT || kind == JOB_FIELD_PATH || kind == JOB_FIELD_LIST ||
             kind == JOB_FIELD_PATTERN)
        yaml_writer_text(out, *(const char *const *)member);
    else if (kind == JOB_FIELD_LABELS)
        yaml_writer_labels(out, member);
    else if (kind == JOB_FIELD_RESOURCES)
        print_resources(out, member);
    else if (kind == JOB_FIELD_WORDS)
        print_words(out, choices, *(const uint32_t *)member);
    else if (prints_zero || load(field, member))
        print_number(out, field, choices, load(field, member));
}
