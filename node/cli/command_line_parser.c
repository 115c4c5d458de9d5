#include "node/cli/command_line_parser.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/nearest.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/base/base.h"
#include "proto/base/name_validation.h"

enum {
    OPTION_COUNT_MAX = 160,
};

struct words { // a cursor over argv
    const char *const *items;
    size_t count, at;
    bool after_dashes; // true once `--` was read, which ends the options
};

static int fail_command(const struct command_table *table, const char *name)
{
    const char *names[OPTION_COUNT_MAX];
    for (size_t i = 0; i < command_count(table); i++)
        names[i] = command_get(table, i)->name;
    if (strcmp(name, "stop") == 0)
        return print_usage("unknown command `stop`; `pause` pauses a job, `cancel` ends a run, `service "
                           "remove` stops the agent");
    const char *near = nearest_find(name, names, command_count(table));
    if (near)
        return print_usage("unknown command `%s`; did you mean `%s`?", name, near);
    return print_usage("unknown command `%s`; `katydid help --all` lists the commands", name);
}

const char *command_line_nearest_option(const struct command *command, const char *typed)
{
    const char *names[OPTION_COUNT_MAX];
    size_t count = 0;
    const struct command_option *option;
    for (; (option = command_option_at(&command_global, count)); count++)
        names[count] = option->name;
    for (size_t i = 0; (option = command_option_at(command, i)); i++) {
        assert(count + 2 <= OPTION_COUNT_MAX);
        names[count++] = option->name;
        if (option->alias)
            names[count++] = option->alias;
    }
    return nearest_find(typed, names, count);
}

static int fail_option(const struct command_line *line, const char *typed)
{
    char bare[TYPO_WORD_SIZE_MAX + 1] = "";
    if (strncmp(typed, "--", 2) == 0)
        strncat(bare, typed + 2, MIN_OF(strcspn(typed + 2, "="), sizeof bare - 1));
    const char *near = bare[0] ? command_line_nearest_option(line->command, bare) : NULL;
    const char *name = line->command ? line->command->name : "";
    if (line->command && line->command->takes_rest &&
        line->argument_count > line->command->arguments.count_max)
        return print_usage("unknown option `%s`; if it belongs to `%s`, put -- before that command", typed,
                           line->arguments[line->command->arguments.count_max]);
    if (near && strcmp(near, bare) == 0)
        return print_usage("`--%s` takes no value", near);
    if (near)
        return print_usage("unknown option `%s`; did you mean `--%s`?", typed, near);
    return print_usage("unknown option `%s`; `katydid help%s%s --all` lists the options", typed,
                       *name ? " " : "", name);
}

static int add_value(struct command_line *line, const struct command_option *option, const char *text)
{
    if (!option->is_repeatable && option->argument && command_line_find(line, option->name))
        return print_usage("`--%s` is given twice, but may be used only once", option->name);
    line->values = base_resize(line->values, line->value_count + 1, sizeof *line->values);
    line->values[line->value_count++] = (struct command_value){option, text};
    return 0;
}

static void add_argument(struct command_line *line, const char *text)
{
    line->arguments = base_resize(line->arguments, line->argument_count + 1, sizeof *line->arguments);
    line->arguments[line->argument_count++] = text;
}

// Finds the option at the cursor. In `add` and `set`, `--wait any|all` is a job option, and a bare `--wait`
// is short for --wait-rollout.
static const struct command_option *find_option(const struct words *words, const struct command *command)
{
    const char *word = words->items[words->at];
    const char *next = words->at + 1 < words->count ? words->items[words->at + 1] : "";
    const bool is_bare = strcmp(word, "--wait") == 0 && !name_is_listed(next, "any,all");
    const struct command_option *flag = is_bare ? command_find_option(command, "--wait-rollout") : NULL;
    return flag ? flag : command_find_option(command, word);
}

// Parses one option. Its value is the text after `=`, or else the next word, even if that starts with a dash.
static int parse_option(struct words *words, struct command_line *line)
{
    const struct command_option *option = find_option(words, line->command);
    const char *word = words->items[words->at++], *equals = strchr(word, '=');
    if (strcmp(word, "-h") == 0 || strcmp(word, "--help") == 0) {
        line->wants_help = true;
        return 0;
    }
    if (!option || (equals && !option->argument))
        return fail_option(line, word);
    if (!option->argument)
        return add_value(line, option, "");
    if (equals)
        return add_value(line, option, equals + 1);
    if (words->at == words->count)
        return print_usage("`--%s` needs a value: --%s %s", option->name, option->name, option->argument);
    return add_value(line, option, words->items[words->at++]);
}

// Parses options and arguments. Stops at `--`, or at the command name if no command is known yet. A lone `-`
// is an argument (standard input).
static int parse_words(struct words *words, struct command_line *line)
{
    while (words->at < words->count && !words->after_dashes) {
        const char *word = words->items[words->at];
        if (strcmp(word, "--") == 0) {
            words->after_dashes = true;
            words->at++;
        } else if (word[0] == '-' && word[1]) {
            if (parse_option(words, line))
                return COMMAND_USAGE;
        } else if (line->command) {
            add_argument(line, word);
            words->at++;
        } else {
            return 0;
        }
    }
    return 0;
}

static int parse_command(struct words *words, struct command_line *line)
{
    words->after_dashes = false;
    if (parse_words(words, line))
        return COMMAND_USAGE;
    line->rest = words->items + words->at;
    line->rest_count = words->count - words->at;
    line->has_rest = words->after_dashes;
    if (line->has_rest && !line->command->takes_rest) {
        for (size_t i = 0; i < line->rest_count; i++)
            add_argument(line, line->rest[i]);
        line->rest_count = 0;
        line->has_rest = false;
    }
    return 0;
}

static int check_count(const struct command_line *line)
{
    const struct command *command = line->command;
    const char *gap = command->arguments.usage[0] ? " " : "";
    if (line->argument_count > command->arguments.count_max && command->takes_rest && !line->has_rest)
        return print_usage("unexpected argument `%s`; if that is the command to run, put -- before it",
                           line->arguments[command->arguments.count_max]);
    if (line->argument_count > command->arguments.count_max)
        return print_usage("unexpected argument `%s`; usage: katydid %s%s%s",
                           line->arguments[command->arguments.count_max], command->name, gap,
                           command->arguments.usage);
    if (line->argument_count < command->arguments.count_min)
        return print_usage("missing argument; usage: katydid %s%s%s", command->name, gap,
                           command->arguments.usage);
    return 0;
}

const char *command_line_peek(const struct command_table *table, int argc, char **argv, const char *name)
{
    struct words words = {.items = (const char *const *)argv, .count = (size_t)argc, .at = 1};
    const struct command *command = NULL;
    for (; words.at < words.count && strcmp(argv[words.at], "--") != 0; words.at++) {
        const char *word = argv[words.at], *equals = strchr(word, '=');
        const struct command_option *option = word[0] == '-' && word[1] ? find_option(&words, command) : NULL;
        command = command || word[0] == '-' ? command : command_find(table, word);
        if (!option || !option->argument)
            continue;
        const char *value = equals ? equals + 1 : argv[++words.at];
        if (strcmp(option->name, name) == 0)
            return value;
    }
    return NULL;
}

int command_line_parse(const struct command_table *table, int argc, char **argv,
                       struct command_line *ret_line)
{
    struct words words = {.items = (const char *const *)argv, .count = (size_t)argc, .at = 1};
    *ret_line = (struct command_line){.table = table, .typed_ms = clock_wall_ms()};
    if (argc == 2 && strcmp(argv[1], "--version") == 0) { // --version is an alias of the `version` command
        ret_line->command = command_find(table, "version");
        return 0;
    }
    if (parse_words(&words, ret_line))
        return COMMAND_USAGE;
    if (words.at >= words.count)
        return ret_line->wants_help ? 0 : print_usage("no command given; `katydid help` lists the commands");
    const char *name = words.items[words.at++];
    ret_line->command = command_find(table, name);
    if (!ret_line->command)
        return fail_command(table, name);
    if (parse_command(&words, ret_line))
        return COMMAND_USAGE;
    return ret_line->wants_help ? 0 : check_count(ret_line);
}

void command_line_deinit(struct command_line *line)
{
    free(line->values);
    free(line->arguments);
    *line = (struct command_line){0};
}

const char *command_line_find_nth(const struct command_line *line, const char *option, size_t index)
{
    for (size_t i = 0; i < line->value_count; i++) {
        if (strcmp(line->values[i].option->name, option) == 0 && index-- == 0)
            return line->values[i].text;
    }
    return NULL;
}

const char *command_line_find(const struct command_line *line, const char *option)
{
    return command_line_find_nth(line, option, 0);
}

bool command_line_has(const struct command_line *line, const char *option)
{
    return command_line_find(line, option) != NULL;
}

const char *command_line_argument(const struct command_line *line, size_t index)
{
    return index < line->argument_count ? line->arguments[index] : NULL;
}

bool command_line_parse_count(const char *text, uint32_t max, uint32_t *ret_count)
{
    char *end;
    if (text[0] < '0' || text[0] > '9')
        return false;
    unsigned long value = strtoul(text, &end, 10);
    if (*end || value == 0 || value > max)
        return false;
    *ret_count = (uint32_t)value;
    return true;
}
