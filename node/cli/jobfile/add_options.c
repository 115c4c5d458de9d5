#include "node/cli/jobfile/add_options.h"

#include <stdio.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "node/calendar/instant.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/jobfile/job_input_syntax.h"
#include "node/cli/jobfile/job_keys.h"
#include "node/cli/jobfile/job_params_syntax.h"
#include "node/cli/jobfile/job_script_syntax.h"
#include "node/cli/jobfile/standard_input.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/output/typed_time_parser.h"
#include "node/os/clock.h"

struct time_of_option {
    const struct command_line *line;
    const char *option;
    struct arena *arena;
};

// Converts a relative time ("tomorrow 02:30", "in 1h") to the next such instant after now_ms. Returns invalid
// text unchanged, so that the schema reports the error.
static const char *resolve_time(const struct time_of_option *of, const char *text, int64_t now_ms,
                                int64_t *ret_ms)
{
    struct zone_file zone;
    struct typed_time time;
    struct trigger_error error;
    char why[ZONE_FILE_WHY_SIZE], note[TYPED_TIME_NOTE_SIZE], written[INSTANT_TEXT_SIZE];
    *ret_ms = 0;
    if (!zone_file_open_typed(command_line_find(of->line, "zone"), &zone, why))
        return text; // an invalid --zone is reported later, when that option is parsed
    struct typed_time_context context = {zone.zone, now_ms, TYPED_TIME_FUTURE};
    if (!typed_time_parse(text, &context, &time, &error))
        return text;
    typed_time_note(&time, zone.zone, note);
    if (note[0])
        print_notice("--%s %s: %s", of->option, text, note);
    *ret_ms = time.ms;
    instant_print(time.ms, written);
    return arena_text(of->arena, bytes_of_text(written));
}

// Converts a blackout such as "tomorrow 22:00 until 06:00" or "in 5m for 1h" to "INSTANT until INSTANT".
// Returns the recurring form "EXPR for DUR" unchanged.
static const char *resolve_blackout(const struct command_line *line, const char *text, struct arena *arena)
{
    const struct time_of_option of = {line, "blackout", arena};
    const char *until = strstr(text, " until "), *span = strstr(text, " for ");
    const char *word = until ? until : span, *from, *to = NULL;
    int64_t now_ms = clock_wall_ms(), from_ms, to_ms;
    uint64_t length_ms;
    struct trigger_error error;
    if (!word)
        return text;
    from = arena_text(arena, bytes_of(text, (size_t)(word - text)));
    from = resolve_time(&of, from, now_ms, &from_ms);
    if (until)
        to = resolve_time(&of, until + strlen(" until "), now_ms, &to_ms);
    if (until && from_ms && to_ms && to_ms <= from_ms) // crosses midnight: 22:00 until 06:00
        to = resolve_time(&of, until + strlen(" until "), from_ms, &to_ms);
    char written[INSTANT_TEXT_SIZE];
    if (!until && from_ms && typed_time_parse_duration(span + strlen(" for "), &length_ms, &error)) {
        instant_print(from_ms + (int64_t)length_ms, written);
        to = written;
    }
    if (!from_ms || !to)
        return text;
    return arena_text_format(arena, "%s until %s", from, to);
}

// Converts a command-line value of the option that `row` describes into the text that a job file would have.
static const char *text_of(const struct command_line *line, const struct job_key *row, const char *text,
                           struct arena *arena)
{
    const char *option = row->option.name;
    int64_t ms;
    if (row->field->kind == JOB_FIELD_INSTANT || row->field->kind == JOB_FIELD_INSTANTS)
        return resolve_time(&(struct time_of_option){line, option, arena}, text, clock_wall_ms(), &ms);
    if (strcmp(option, "blackout") == 0)
        return resolve_blackout(line, text, arena);
    if (strcmp(option, "shards") == 0)
        return arena_text_format(arena, "shards %s", text);
    if (strcmp(option, "at-most-once") == 0)
        return option;
    return row->option.argument ? text : "true";
}

// Returns the command-line value of the option that `row` describes, as a list if the option can be repeated.
// Returns NULL if the option was not given.
static struct job_file_node *value_of(const struct command_line *line, const struct job_key *row,
                                      struct arena *arena)
{
    struct job_file_node *list = job_file_list(arena);
    const char *text;
    for (size_t i = 0; row->option.name && (text = command_line_find_nth(line, row->option.name, i)); i++)
        job_file_append(arena, list, job_file_scalar(arena, text_of(line, row, text, arena)));
    return !list->count ? NULL : row->option.is_repeatable ? list : list->items[0];
}

int add_options_pairs(const struct command_line *line, const char *option, struct arena *arena,
                      struct job_file_node *map)
{
    struct job_file_node *pairs = job_file_map(arena);
    const char *text;
    for (size_t i = 0; (text = command_line_find_nth(line, option, i)); i++) {
        const char *equals = strchr(text, '=');
        if (!equals || equals == text)
            return print_usage("--%s %s: expected --%s NAME=VALUE", option, text, option);
        const char *key = arena_text(arena, bytes_of(text, (size_t)(equals - text)));
        job_file_set(arena, pairs, key, job_file_scalar(arena, equals + 1));
    }
    if (pairs->count)
        job_file_set(arena, map, option, pairs);
    return COMMAND_DONE;
}

// Returns true if options that refine `key`, as --retry-delay refines `retry`, may be used. They may if the
// key's main option is given, if the existing job `before` already has the key, or if the key needs no main
// value.
static bool is_enabled(const struct command_line *line, const struct job_file_node *before,
                       const struct job_key *key)
{
    return !key->subkey || key->flags & JOB_KEY_REPLACES || job_file_find(before, key->name) ||
           (key->option.name && command_line_has(line, key->option.name));
}

// Prints a usage error if `option` only refines another option that is missing, such as --retry-delay without
// the number of retries. If `option` can refine two options, either one is enough.
static int check_main_option(const struct command_line *line, const struct job_file_node *before,
                             const char *option)
{
    struct print_text needed = {""};
    for (const struct job_key *row = job_keys; row->name; row++) {
        if (!row->option.name || strcmp(row->option.name, option) != 0)
            continue;
        if (is_enabled(line, before, job_keys_find(row->name)))
            return COMMAND_DONE;
        needed = print_format("%s%s--%s", needed.text, needed.text[0] ? " or " : "",
                              job_keys_find(row->name)->option.name);
    }
    return needed.text[0] ? print_usage("--%s requires %s", option, needed.text) : COMMAND_DONE;
}

static int add_script(const char *path, struct arena *arena, struct job_file_node *map)
{
    const char *script = NULL;
    const char *error = job_script_load(strcmp(path, "-") == 0 ? "/dev/stdin" : path, arena, &script);
    if (error)
        return print_usage("--script %s: %s", path, error);
    job_file_set(arena, map, "script", job_file_scalar(arena, script));
    return COMMAND_DONE;
}

static int add_key(const struct command_line *line, const struct job_key *key, struct arena *arena,
                   struct job_file_node *map)
{
    const bool is_secret = key->field->kind == JOB_FIELD_SECRETS;
    if (!is_secret && key->option.argument && strchr(key->option.argument, '='))
        return add_options_pairs(line, key->option.name, arena, map);
    struct job_file_node *node = value_of(line, key, arena);
    if (node && key->read == job_script_read)
        return add_script(node->text, arena, map);
    if (node && is_secret) // as a map, so that `set` merges it with the job's other secrets
        node = job_input_expand_secrets(node, key->field->max, arena);
    if (node && key->subkey && !(key->flags & JOB_KEY_REPLACES))
        node = job_keys_expand(key, node, arena);
    for (const struct job_key *row = key + 1, *end = job_keys_next(key); row < end; row++) {
        struct job_file_node *value = value_of(line, row, arena);
        if (value && row->subkey) {
            node = node ? job_keys_expand(key, node, arena) : job_file_map(arena);
            job_file_set(arena, node, row->subkey, value);
        } else if (value) {
            node = value; // this option sets the key itself rather than one of its nested keys
        }
    }
    if (node)
        job_file_set(arena, map, key->name, node);
    return COMMAND_DONE;
}

static int add_command(const struct command_line *line, bool is_needed, struct arena *arena,
                       struct job_file_node *map)
{
    bool has_shell = command_line_has(line, "shell");
    const bool has_script = job_file_find(map, "script") != NULL;
    if (has_shell && has_script)
        return print_usage("use either --shell or --script, not both");
    if (has_shell && line->has_rest)
        return print_usage("use either --shell or a command after `--`, not both");
    if (!has_shell && !has_script && !line->rest_count && (is_needed || line->has_rest))
        return print_usage("no command: give it after `--`, or give a shell command with --shell \"...\"");
    if (!line->rest_count)
        return COMMAND_DONE;
    struct job_file_node *run = job_file_list(arena);
    for (size_t i = 0; i < line->rest_count; i++)
        job_file_append(arena, run, job_file_scalar(arena, line->rest[i]));
    job_file_set(arena, map, has_script ? "args" : "run", run);
    return COMMAND_DONE;
}

int add_options_read(const struct command_line *line, const struct job_file_node *before, struct arena *arena,
                     struct job_file_node *map)
{
    const char *conflicting = command_line_has(line, "spread") ? "spread" : "rolling";
    arena->ceiling = SIZE_MAX; // no limit is needed, because the input comes from argv
    for (size_t i = 0; i < line->value_count; i++)
        RETURN_IF_ERROR(check_main_option(line, before, line->values[i].option->name));
    if (command_line_has(line, "shards") && command_line_has(line, conflicting))
        return print_usage("--shards and --%s cannot be used together", conflicting);
    if (command_line_has(line, "at-most-once") && command_line_has(line, "guarantee"))
        return print_usage("--at-most-once and --guarantee cannot be used together");
    for (const struct job_key *key = job_keys; key->name; key = job_keys_next(key))
        if (key->field->kind == JOB_FIELD_PARAMETERS)
            RETURN_IF_ERROR(job_params_read_options(line, before, arena, map));
        else if (is_enabled(line, before, key))
            RETURN_IF_ERROR(add_key(line, key, arena, map));
    return add_command(line, !before, arena, map);
}

int add_options_read_input(const struct command_line *line, struct arena *arena, struct job_file_node *map)
{
    struct bytes input = {0};
    static const char ADVICE[] = "add `--stdin -` to store it in the job, or `</dev/null` to ignore it";
    if (standard_input_peek(line, STANDARD_INPUT_START_MS) == STANDARD_INPUT_UNREAD) {
        // Hooks and ssh pass input on by accident, so only a one-time job is taken to be meant for it.
        if (command_line_has(line, "at"))
            return print_usage("standard input would be lost, so nothing was changed; %s", ADVICE);
        print_notice("standard input is not read; %s", ADVICE);
    }
    if (!standard_input_is_requested(line))
        return COMMAND_DONE;
    RETURN_IF_ERROR(standard_input_read(line, arena, &input));
    if (!name_is_text(input, SIZE_MAX))
        return print_usage("--stdin -: a job's input must be UTF-8 text; encode it, for example with base64");
    struct job_file_node *literal = job_file_map(arena);
    job_file_set(arena, literal, "text", job_file_scalar(arena, (const char *)input.data));
    for (size_t i = 0; i < map->count; i++)
        if (strcmp(map->entries[i].key, "stdin") == 0)
            map->entries[i].value = literal;
    return COMMAND_DONE;
}

bool add_options_has(const char *option)
{
    for (const struct job_key *row = job_keys; row->name; row++)
        if (row->option.name && command_option_is_named(&row->option, bytes_of_text(option)))
            return true;
    return false;
}

// Returns the option for a job-file key, or NULL if there is none.
static const char *option_of(const char *name, size_t size)
{
    const struct job_key *key = job_keys_find(print_format("%.*s", (int)size, name).text);
    return key ? key->option.name : NULL;
}

// Replaces job-file keys in an error message with option names. A single word in backticks at the very start
// is left alone, because it usually quotes the user's input.
void add_options_reword(const char *text, char ret_text[ADD_OPTIONS_TEXT_SIZE])
{
    size_t used = 0;
    for (const char *at = text; *at && used + 1 < ADD_OPTIONS_TEXT_SIZE;) {
        size_t size = strspn(at + 1, "abcdefghijklmnopqrstuvwxyz_");
        bool has_value = at[1 + size] == ':' && at[2 + size] == ' ';
        const char *option = NULL;
        if (*at == '`' && (has_value || (at[1 + size] == '`' && at > text)))
            option = option_of(at + 1, size);
        if (!option) {
            ret_text[used++] = *at++;
            continue;
        }
        int added =
            snprintf(ret_text + used, ADD_OPTIONS_TEXT_SIZE - used, "`--%s%s", option, has_value ? " " : "");
        used = MIN_OF(used + (size_t)added, (size_t)ADD_OPTIONS_TEXT_SIZE - 1);
        at += 1 + size + (has_value ? 2 : 0);
    }
    ret_text[used] = '\0';
}

int add_options_print_error(const struct job_file_error *error)
{
    char text[ADD_OPTIONS_TEXT_SIZE];
    add_options_reword(error->text, text);
    if (error->option)
        return print_usage("--%s: %s", error->option, text);
    return print_usage("%s", text);
}

void add_options_keep_due(const struct command_line *line, struct definition *definition, struct arena *arena)
{
    if (!command_line_has(line, "at"))
        return;
    struct definition_trigger *triggers = arena_alloc(arena, definition->trigger_count, sizeof *triggers);
    for (size_t i = 0; i < definition->trigger_count; i++) {
        triggers[i] = definition->triggers[i];
        if (triggers[i].kind != DEFINITION_AT)
            continue;
        int64_t *instants_ms = arena_alloc(arena, triggers[i].instant_count, sizeof *instants_ms);
        int64_t after_ms = stamp_wall_ms(definition->since);
        for (size_t k = 0; k < triggers[i].instant_count; k++) {
            instants_ms[k] = triggers[i].instants_ms[k];
            if (instants_ms[k] >= line->typed_ms)
                instants_ms[k] = after_ms = MAX_OF(instants_ms[k], after_ms + 1);
        }
        triggers[i].instants_ms = instants_ms;
    }
    definition->triggers = triggers;
}

int add_options_check_future(const struct command_line *line, const struct preview *preview,
                             const struct definition *definition, const char *verb)
{
    char buffer[PREVIEW_WHY_SIZE], text[ADD_OPTIONS_TEXT_SIZE];
    const char *why = preview_why_never(preview, definition, line->typed_ms - 1, buffer);
    if (!why)
        return COMMAND_DONE;
    add_options_reword(why, text);
    return print_failure("the job would never be due: %s; nothing was %s", text, verb);
}
