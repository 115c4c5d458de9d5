#include "node/cli/command.h"

#include <string.h>

#include "node/cli/command_group.h"

static const struct command_option GLOBAL[] = {
    {"dir", "DIR", .help = "the node's data directory",
     .default_text = "$KATYDID_DIR, or the standard location"},
    {"url", "URL",
     .help = "use the agent at ssh://[USER@]HOST[:PORT][/DIR]; `apply` also takes the address of an HTTP API",
     .default_text = "$KATYDID_URL"},
    {"json", NULL, .help = "print JSON for scripts"},
    {"keys", "PATH", .help = "the directory that holds your keys",
     .default_text = "$KATYDID_KEYS, or under ~/.config/katydid"},
    {"operator", "FILE", .help = "sign with this operator key"},
    {"help", NULL, .help = "show help for this command"},
};

const struct command command_global = {COMMAND_OPTIONS(GLOBAL)};

size_t command_count(const struct command_table *table)
{
    size_t count = 0;
    for (size_t i = 0; i < table->group_count; i++)
        count += table->groups[i]->count;
    return count;
}

const struct command *command_get(const struct command_table *table, size_t index)
{
    const struct command_group *const *group = table->groups;
    assert(index < command_count(table));
    for (; index >= (*group)->count; group++)
        index -= (*group)->count;
    return &(*group)->commands[index];
}

const struct command *command_find(const struct command_table *table, const char *name)
{
    for (size_t i = 0; i < command_count(table); i++) {
        if (strcmp(command_get(table, i)->name, name) == 0)
            return command_get(table, i);
    }
    return NULL;
}

const char *command_find_heading(const struct command_table *table, const struct command *command)
{
    for (size_t i = 0; i < table->group_count; i++) {
        if (table->groups[i]->commands == command)
            return table->groups[i]->heading;
    }
    return NULL;
}

const struct command_option *command_option_at(const struct command *command, size_t index)
{
    if (command && index < command->option_count)
        return &command->options[index];
    return command && command->more_options ? command->more_options(index - command->option_count) : NULL;
}

bool command_option_is_named(const struct command_option *option, struct bytes name)
{
    return bytes_equal(name, bytes_of_text(option->name)) ||
           (option->alias && bytes_equal(name, bytes_of_text(option->alias)));
}

static bool is_spelled(const struct command_option *option, const char *word)
{
    if (strncmp(word, "--", 2) == 0)
        return command_option_is_named(option, bytes_of(word + 2, strcspn(word + 2, "=")));
    return option->letter && strcmp(word, (char[]){'-', option->letter, 0}) == 0;
}

const struct command_option *command_find_option(const struct command *command, const char *word)
{
    const struct command_option *option;
    for (size_t i = 0; (option = command_option_at(command, i)); i++)
        if (is_spelled(option, word))
            return option;
    return command == &command_global ? NULL : command_find_option(&command_global, word);
}

char *command_option_describe(const struct command_option *option)
{
    struct buffer text = {0};
    buffer_add_text(&text, option->help);
    if (option->default_text)
        buffer_add_format(&text, " (default: %s)", option->default_text);
    buffer_add_text(&text, option->is_repeatable ? "; may be repeated" : "");
    if (option->letter)
        buffer_add_format(&text, "; short: -%c", option->letter);
    if (option->alias)
        buffer_add_format(&text, "; alias: --%s", option->alias);
    buffer_add_u8(&text, 0);
    return (char *)text.data;
}
