#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/commands.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/cli/output/terminal.h"
#include "node/cli/output/wrap.h"

enum {
    OPTION_WIDTH = 22, // a longer option has a line of its own
    PAGE_WIDTH = 80,
};

// From `column` on, to the end of its last line. Help is read in pagers too, so a pipe gets short lines as
// well.
static void print_text(const char *text, size_t column)
{
    size_t width = terminal_columns(stdout);
    wrap_print(text, (struct wrap){column, column, width == SIZE_MAX ? PAGE_WIDTH : width}, stdout);
    putchar('\n');
}

static void print_heading(const char *text)
{
    enum terminal_colour colour = terminal_has_colour(stdout) ? TERMINAL_BOLD : TERMINAL_PLAIN;
    printf("\n%s%s%s\n", terminal_start(colour), text, terminal_reset(colour));
}

static void print_option(const struct command_option *option)
{
    char shown[64];
    snprintf(shown, sizeof shown, "--%s%s%s", option->name, option->argument ? " " : "",
             option->argument ? option->argument : "");
    if (strlen(shown) > OPTION_WIDTH)
        printf("  %s\n  %*s", shown, OPTION_WIDTH, "");
    else
        printf("  %-*s", OPTION_WIDTH, shown);
    char *help = print_new("%s%s", option->help, option->is_repeatable ? "; may be repeated" : "");
    putchar(' ');
    print_text(help, OPTION_WIDTH + 3);
    free(help);
}

static void print_options(const char *heading, const struct command *command)
{
    if (command->option_count)
        print_heading(heading);
    for (size_t i = 0; i < command->option_count; i++)
        print_option(&command->options[i]);
}

static void print_all(const struct command_table *table)
{
    printf("katydid keeps one schedule on many machines, with nobody in charge.\n\n"
           "usage: katydid [--dir DIR] [--json] COMMAND ...\n");
    for (size_t i = 0; i < command_count(table); i++) {
        const struct command *command = command_get(table, i);
        if (command_find_heading(table, command))
            print_heading(command_find_heading(table, command));
        print_text(command->help, (size_t)printf("  %-11s ", command->name));
    }
    print_options("Everywhere", &command_global);
    printf("\n`katydid help COMMAND` shows one command with its options and an example.\n");
}

// As the shell takes it: a long one goes on in the next line, before an option or a redirection.
static void print_example(const char *rest)
{
    size_t column = (size_t)printf("  katydid ");
    while (column + strlen(rest) > PAGE_WIDTH) {
        size_t size = PAGE_WIDTH - column - strlen(" \\");
        while (size && !(rest[size] == ' ' && strchr("-|>", rest[size + 1])))
            size--;
        if (!size)
            break;
        printf("%.*s \\\n", (int)size, rest);
        column = (size_t)printf("      ");
        rest += size + 1;
    }
    printf("%s\n", rest);
}

static void print_command(const struct command *command)
{
    bool has_rest = command->takes_rest;
    const struct print_text usage =
        print_format("%s%s%s", command->option_count && !has_rest ? "[OPTION]..." : "",
                     command->option_count && !has_rest && command->arguments.usage[0] ? " " : "",
                     command->arguments.usage);
    print_text(usage.text, (size_t)printf("usage: katydid %s%s", command->name, usage.text[0] ? " " : ""));
    putchar('\n');
    print_text(command->help, 0);
    if (command->details)
        printf("\n%s", command->details);
    print_options("Options", command);
    print_options("Everywhere", &command_global);
    print_heading("Example");
    print_example(command->example);
}

// `help [COMMAND]`, and --help beside any command or none.
int commands_help(const struct command_line *line)
{
    const char *name = line->wants_help ? NULL : command_line_argument(line, 0);
    const struct command *command = line->wants_help ? line->command
                                    : name           ? command_find(line->table, name)
                                                     : NULL;
    if (name && !command)
        return command_line_refuse_command(line->table, name);
    if (command)
        print_command(command);
    else
        print_all(line->table);
    return COMMAND_DONE;
}

int commands_version(const struct command_line *line)
{
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:s}", "version", KATYDID_VERSION));
    else
        printf("katydid %s\n", KATYDID_VERSION);
    return COMMAND_DONE;
}
