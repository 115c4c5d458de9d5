#include <stdio.h>
#include <string.h>

#include "node/cli/commands.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/cli/output/terminal.h"

enum {
    OPTION_WIDTH = 26, // a longer option has a line of its own
};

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
    printf(" %s%s\n", option->help, option->is_repeatable ? "; may be repeated" : "");
}

static void print_options(const char *heading, const struct command *command)
{
    if (command->option_count)
        print_heading(heading);
    for (size_t i = 0; i < command->option_count; i++)
        print_option(&command->options[i]);
}

static void print_all(void)
{
    printf("katydid keeps one schedule on many machines, with nobody in charge.\n\n"
           "usage: katydid [--dir DIR] [--json] COMMAND ...\n");
    for (size_t i = 0; i < command_count(); i++) {
        const struct command *command = command_get(i);
        if (command_find_heading(command))
            print_heading(command_find_heading(command));
        printf("  %-12s %s\n", command->name, command->help);
    }
    print_options("Everywhere", &command_global);
    printf("\n`katydid help COMMAND` shows one command with its options and an example.\n");
}

static void print_command(const struct command *command)
{
    bool has_rest = command->takes_rest;
    printf("usage: katydid %s%s%s%s\n\n%s\n", command->name,
           command->option_count && !has_rest ? " [OPTION]..." : "", command->arguments.usage[0] ? " " : "",
           command->arguments.usage, command->help);
    print_options("Options", command);
    print_options("Everywhere", &command_global);
    print_heading("Example");
    printf("  katydid %s\n", command->example);
}

// `help [COMMAND]`, and --help beside any command or none.
int commands_help(const struct command_line *line)
{
    const char *name = line->wants_help ? NULL : command_line_argument(line, 0);
    const struct command *command = line->wants_help ? line->command : name ? command_find(name) : NULL;
    if (name && !command)
        return print_usage("unknown command `%s`; `katydid help` lists them", name);
    if (command)
        print_command(command);
    else
        print_all();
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
