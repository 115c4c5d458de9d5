#include <stdio.h>
#include <string.h>

#include "node/cli/commands.h"
#include "node/cli/help_topics.h"
#include "node/cli/jobfile/job_keys.h"
#include "node/cli/nearest.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/cli/output/wrap.h"
#include "proto/base/name_validation.h"

enum {
    TERM_WIDTH = 22, // width of the column of option names; a longer name gets a line of its own
    PAGE_WIDTH = 80,
};

static const char *const EVERYDAY_COMMANDS[] = {"init", "invite", "join", "status", "add",  "set", "rm",
                                                "jobs", "run",    "runs", "logs",   "exec", "web"};

// Prints wrapped text from `column` on. Output to a pipe is wrapped too, because help is read in pagers.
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

// Prints one entry of a help list: `prefix` and the name of an option or other term, followed by its
// description.
static void print_term(const char *prefix, const struct command_option *term)
{
    const struct print_text label = print_format("%s%s%s%s", prefix, term->name, term->argument ? " " : "",
                                                 term->argument ? term->argument : "");
    struct command_option shown = *term;
    shown.alias = NULL; // only the reference and the man pages list aliases
    AUTO_FREE char *help = command_option_describe(&shown);
    if (term->heading)
        print_heading(term->heading);
    if (strlen(label.text) > TERM_WIDTH)
        printf("  %s\n  %*s ", label.text, TERM_WIDTH, "");
    else
        printf("  %-*s ", TERM_WIDTH, label.text);
    print_text(help, TERM_WIDTH + 3);
}

static void print_options(const char *heading, const struct command *command)
{
    const struct command_option *option;
    for (size_t i = 0; (option = command_option_at(command, i)); i++) {
        if (i == 0 && !option->heading)
            print_heading(heading);
        print_term("--", option);
    }
}

static void print_common_options(const struct command *command)
{
    print_heading("Common options");
    for (size_t i = 0; command_option_at(command, i); i++) {
        struct command_option option = *command_option_at(command, i);
        option.heading = NULL;
        if (name_is_listed(option.name, command->common_options))
            print_term("--", &option);
    }
    printf("\n`katydid help %s --all` lists every option.\n", command->name);
}

static void print_summary(const char *name, const char *summary)
{
    print_text(summary, (size_t)printf("  %-12s ", name));
}

static void print_all_commands(const struct command_table *table)
{
    for (size_t i = 0; i < command_count(table); i++) {
        const struct command *command = command_get(table, i);
        if (command_find_heading(table, command))
            print_heading(command_find_heading(table, command));
        print_summary(command->name, command->help);
    }
}

static void print_everyday_commands(const struct command_table *table)
{
    print_heading("Everyday commands");
    for (size_t i = 0; i < COUNT_OF(EVERYDAY_COMMANDS); i++)
        print_summary(EVERYDAY_COMMANDS[i], command_find(table, EVERYDAY_COMMANDS[i])->help);
    printf("\n`katydid help --all` lists all %zu commands and the global options.\n", command_count(table));
}

static void print_overview(const struct command_table *table, bool wants_all)
{
    printf("katydid is a peer-to-peer job scheduler: cron for a fleet, with no server.\n\n"
           "usage: katydid [--dir DIR] [--json] COMMAND ...\n");
    if (wants_all)
        print_all_commands(table);
    else
        print_everyday_commands(table);
    print_heading("Help topics");
    for (const struct help_topic *topic = help_topics; topic->name; topic++)
        print_summary(topic->name, topic->summary);
    if (wants_all)
        print_options("Global options", &command_global);
    printf("\nRun `katydid help COMMAND` or `katydid help TOPIC` for details.\n");
}

// Breaks a long example with a backslash before an option, a pipe or a redirection.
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

static void print_command(const struct command *command, bool wants_all)
{
    bool has_rest = command->takes_rest;
    const struct print_text usage =
        print_format("%s%s%s", command->option_count && !has_rest ? "[OPTION]..." : "",
                     command->option_count && !has_rest && command->arguments.usage[0] ? " " : "",
                     command->arguments.usage);
    print_text(usage.text, (size_t)printf("usage: katydid %s%s", command->name, usage.text[0] ? " " : ""));
    putchar('\n');
    print_text(command->help, 0);
    if (command->details) {
        putchar('\n');
        print_text(command->details, 0);
    }
    if (command->common_options && !wants_all) {
        print_common_options(command);
    } else {
        print_options("Options", command);
        print_options("Global options", &command_global);
    }
    print_heading("Example");
    print_example(command->example);
}

// Prints the list of job-file keys. If a key has an equivalent command-line option, only the name of that
// option is shown, because `katydid help add --all` describes it.
static void print_job_keys(void)
{
    for (const struct job_key *row = job_keys; row->name; row++) {
        const struct print_text name =
            print_format("%s%s%s", row->name, row->subkey ? "." : "", row->subkey ? row->subkey : "");
        const struct print_text option = print_format("--%s", row->option.name ? row->option.name : "");
        struct command_option term = row->option;
        if (term.name)
            term = (struct command_option){.help = option.text, .heading = term.heading};
        term.name = name.text;
        print_term("", &term);
    }
}

static void print_topic(const struct help_topic *topic)
{
    for (const char *rest = topic->text; *rest; rest = strchr(rest, '\n') + 1) {
        AUTO_FREE char *line = print_new("%.*s", (int)strcspn(rest, "\n"), rest);
        if (line[0] == ' ')
            puts(line);
        else
            print_text(line, 0);
    }
    for (const struct command_option *term = topic->terms; term && term->name; term++)
        print_term("", term);
    if (topic->terms == job_keys_top_level)
        print_job_keys();
}

static int fail_unknown(const struct command_table *table, const char *name)
{
    AUTO_FREE const char **names = NULL;
    size_t count = 0, capacity = 0;
    for (size_t i = 0; i < command_count(table); i++)
        *APPEND(names, count, capacity) = command_get(table, i)->name;
    for (const struct help_topic *topic = help_topics; topic->name; topic++)
        *APPEND(names, count, capacity) = topic->name;
    const char *near = nearest_find(name, names, count);
    if (near)
        return print_usage("unknown command or topic `%s`; did you mean `%s`?", name, near);
    return print_usage("unknown command or topic `%s`; see `katydid help --all`", name);
}

// Handles `help [COMMAND|TOPIC]`, and --help with or without a command.
int commands_help(const struct command_line *line)
{
    const char *name = line->wants_help ? NULL : command_line_argument(line, 0);
    const struct command *command = line->wants_help ? line->command
                                    : name           ? command_find(line->table, name)
                                                     : NULL;
    if (command)
        print_command(command, command_line_has(line, "all"));
    else if (!name)
        print_overview(line->table, command_line_has(line, "all"));
    else if (help_topics_find(name))
        print_topic(help_topics_find(name));
    else
        return fail_unknown(line->table, name);
    return COMMAND_DONE;
}

// The commit of this build, or "" if unknown. tools/cmake/commit.cmake overrides it in the program `katydid`.
__attribute__((weak)) const char *help_commit = "";

int commands_version(const struct command_line *line)
{
    (void)line;
    const char *commit = help_commit[0] ? help_commit : "unknown";
    RESULT_SHOW(json_pack("{s:s, s:s}", "version", KATYDID_VERSION, "commit", commit),
                printf("katydid %s (commit %s)\n", KATYDID_VERSION, commit));
    return COMMAND_DONE;
}
