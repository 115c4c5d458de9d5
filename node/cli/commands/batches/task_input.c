#include "node/cli/commands/batches/task_input.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/calendar/trigger_error.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/options/run_options.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/output/typed_time_parser.h"
#include "node/os/file.h"

enum { INPUT_SIZE_MAX = 16 * 1024 * 1024 };

static const char PLACEHOLDER_ADVICE[] = "{} is not replaced: a task's arguments are appended to the "
                                         "command; to put them elsewhere, use \"$1\" with --shell";

// The parsers below return NULL, or what is wrong with the line.

static const char *set_arguments(const char *const *words, size_t count, struct arena *arena,
                                 struct input_task *task)
{
    CLEANUP(buffer_deinit) struct buffer packed = {0};
    for (size_t i = 0; i < count; i++) {
        if (!name_is_text(bytes_of_text(words[i]), SIZE_MAX))
            return "an argument is not valid UTF-8";
        buffer_add(&packed, words[i], strlen(words[i]) + 1);
    }
    if (packed.size > TASK_LIST_ARGUMENTS_SIZE_MAX)
        return "the arguments exceed 4 KiB; pass the name of a file instead";
    if (packed.size)
        task->item.arguments = bytes_of(arena_text(arena, buffer_view(&packed)), packed.size);
    return NULL;
}

// Returns a string or a number as text, or NULL for any other value.
static const char *text_of(const json_t *value, struct arena *arena)
{
    if (json_is_integer(value))
        return arena_text_format(arena, "%lld", (long long)json_integer_value(value));
    return json_is_real(value) ? arena_text_format(arena, "%.15g", json_real_value(value))
                               : json_string_value(value);
}

static const char *parse_arguments(const json_t *list, struct arena *arena, struct input_task *task)
{
    const char *words[TASK_LIST_ARGUMENT_COUNT_MAX] = {0};
    bool is_valid = json_is_array(list) && json_array_size(list) <= COUNT_OF(words);
    size_t count = 0;
    for (; is_valid && count < json_array_size(list); count++) {
        words[count] = text_of(json_array_get(list, count), arena);
        is_valid = words[count] != NULL;
    }
    return is_valid ? set_arguments(words, count, arena, task)
                    : "`args` must be a list of at most 64 strings or numbers";
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct resources_item *)a)->name, ((const struct resources_item *)b)->name);
}

// Lays the amounts of `object`, which may be NULL, over the task's demand.
static const char *parse_demand(json_t *object, struct arena *arena, struct input_task *task)
{
    struct resources_item *items = arena_alloc(arena, RESOURCES_COUNT_MAX, sizeof *items);
    size_t count = 0;
    if (object && !json_is_object(object))
        return "`demand` must be an object like {\"cpu\": 2, \"memory\": \"4G\"}";
    for (size_t i = 0; i < task->demand.count; i++)
        if (!json_object_get(object, task->demand.items[i].name))
            items[count++] = task->demand.items[i];
    if (count + json_object_size(object) > RESOURCES_COUNT_MAX)
        return "a task may demand at most 10 resources";
    for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at)) {
        const char *name = json_object_iter_key(at), *amount = text_of(json_object_iter_value(at), arena);
        const char *error = resources_parse(name, amount ? amount : "", &items[count++]);
        if (error)
            return arena_text_format(arena, "demand `%.20s`: %s", name, error);
    }
    qsort(items, count, sizeof *items, by_name);
    task->demand = (struct resources){items, count};
    return NULL;
}

static const char *parse_key(const char *key, json_t *value, struct arena *arena, struct input_task *task)
{
    const char *text = text_of(value, arena);
    struct trigger_error error;
    uint64_t number = 0;
    if (strcmp(key, "args") == 0)
        return parse_arguments(value, arena, task);
    if (strcmp(key, "demand") == 0)
        return parse_demand(value, arena, task);
    if (strcmp(key, "priority") == 0) {
        task->has_priority = text && arena_text_number(text, 100, &number);
        task->item.priority = (uint32_t)number;
        return task->has_priority ? NULL : "`priority` must be a whole number from 0 to 100";
    }
    if (strcmp(key, "length") != 0)
        return arena_text_format(arena, "unknown key `%.40s`; the keys are args, priority, length and demand",
                                 key);
    if (!text || !typed_time_parse_duration(text, &number, &error) || number > LIMIT_PERIOD_MS_MAX)
        return "`length` must be a duration like \"90s\" or \"5m\"";
    task->item.length_ms = number;
    return NULL;
}

static const char *parse_object(const char *text, struct arena *arena, struct input_task *task)
{
    json_auto_t *object = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
    const char *error = NULL;
    if (!json_is_object(object))
        return "expected a JSON object like {\"args\": [\"a\"], \"priority\": 80}; use --each-line for plain "
               "lines";
    for (void *at = json_object_iter(object); at && !error; at = json_object_iter_next(object, at))
        error = parse_key(json_object_iter_key(at), json_object_iter_value(at), arena, task);
    return error;
}

static int read_text(const char *path, const char *source, struct buffer *text)
{
    const int r = strcmp(path, "-") == 0 ? file_read(STDIN_FILENO, INPUT_SIZE_MAX, text)
                                         : safe_path_load(path, INPUT_SIZE_MAX, text);
    if (r < 0)
        return print_failure("cannot read %s: %s", source, strerror(-r));
    if (text->size > INPUT_SIZE_MAX)
        return print_failure("%s is larger than 16 MiB; split it into several batches", source);
    if (text->size && memchr(text->data, 0, text->size))
        return print_failure("%s contains a NUL byte; give one task per line of text", source);
    buffer_add_u8(text, 0);
    return COMMAND_DONE;
}

// Reads the tasks of a file. On entry, the first item of `tasks` holds the defaults.
static int read_lines(const char *path, bool is_json, struct arena *arena, struct input_tasks *tasks)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    const struct input_task defaults = tasks->items[0];
    const char *source = strcmp(path, "-") == 0 ? "standard input" : path;
    RETURN_IF_ERROR(read_text(path, source, &text));
    const char *rest = (const char *)text.data;
    for (size_t number = 1; rest && *rest; number++) {
        const char *row = arena_text_next_line(arena, &rest);
        if (!row[strspn(row, " \t")])
            continue;
        if (tasks->count == TASK_LIST_BATCH_COUNT_MAX)
            return print_failure("%s has more than %d tasks; split it into several batches", source,
                                 TASK_LIST_BATCH_COUNT_MAX);
        struct input_task *task = &tasks->items[tasks->count++];
        *task = defaults;
        task->item.number = (uint32_t)tasks->count;
        const char *error = is_json ? parse_object(row, arena, task) : set_arguments(&row, 1, arena, task);
        if (error)
            return print_failure("%s, line %zu: %s", source, number, error);
    }
    return tasks->count ? COMMAND_DONE : print_failure("%s has no tasks; give one task per line", source);
}

void task_input_notice_unused(const struct command_line *line, const struct definition *definition,
                              struct input_tasks tasks)
{
    bool has_arguments = false, has_placeholder = false;
    for (size_t i = 0; i < tasks.count; i++)
        has_arguments |= tasks.items[i].item.arguments.size > 0;
    for (size_t i = 0; i < line->rest_count; i++)
        has_placeholder |= strstr(line->rest[i], "{}") != NULL;
    if (has_arguments && definition->shell && !run_options_uses_arguments(definition->shell))
        print_notice("the --shell command does not mention the tasks' arguments; use \"$1\" or \"$@\"");
    else if (has_arguments && has_placeholder)
        print_notice("%s", PLACEHOLDER_ADVICE);
}

int task_input_read(const struct command_line *line, const struct definition *defaults, struct arena *arena,
                    struct input_tasks *ret_tasks)
{
    const char *plain = command_line_find(line, "each-line"), *json = command_line_find(line, "tasks");
    const char *path = json ? json : plain;
    if (plain && json)
        return print_usage("--each-line and --tasks cannot be used together");
    for (size_t i = 0; path && i < line->rest_count; i++)
        if (strcmp(line->rest[i], "{}") == 0)
            return print_usage("%s", PLACEHOLDER_ADVICE);
    struct input_tasks tasks = {arena_alloc(arena, path ? TASK_LIST_BATCH_COUNT_MAX : 1, sizeof *tasks.items),
                                !path};
    tasks.items[0] = (struct input_task){.item = {.number = 1, .length_ms = defaults->length_ms},
                                         .demand = defaults->demand};
    (void)parse_demand(NULL, arena, tasks.items);
    if (path)
        RETURN_IF_ERROR(read_lines(path, json != NULL, arena, &tasks));
    *ret_tasks = tasks;
    return COMMAND_DONE;
}
