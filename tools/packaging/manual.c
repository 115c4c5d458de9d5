// manual.c - writes the man pages from the same tables as `katydid help`.
//
//   manual FOLDER DATE     katydid.1, and katydid-COMMAND.1 for each command
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/directory_location.h"
#include "node/cli/help_topics.h"

static const char DESCRIPTION[] =
    ".SH DESCRIPTION\n"
    "Every node of a fleet runs\n.BR \"katydid agent\" .\n"
    "The agents share the job definitions and agree on which node starts each job. When a node fails,\n"
    "another takes over. For every due time, the history shows whether the job ran, where, and if not, why.\n"
    "There is no server, and each side of a network partition keeps running its schedule.\n"
    ".PP\nSet up the first node with\n.BR \"katydid init \\-\\-service\" .\n"
    "From there, add each further node with\n"
    ".BR \"katydid invite | ssh HOST katydid join \\- \\-\\-service\" .\n";

static const char FILES[] =
    ".SH FILES\n"
    ".TP\n.I " LOCATION_SYSTEM_DIR "\nthe data directory of a node run by root\n"
    ".TP\n.I \\[ti]/.local/share/katydid\nthe data directory of a node run by any other user\n"
    ".TP\n.I \\[ti]/.config/katydid\nthe user's operator and root keys\n";

// Escapes text for roff so that it can be copied from the page into a shell.
static void print_text(const char *text)
{
    static const char SPECIAL[] = "\\-'`~^\"";
    static const char *const ESCAPES[] = {"\\e", "\\-", "\\[aq]", "\\[ga]", "\\[ti]", "\\[ha]", "\\[dq]"};
    fputs("\\&", stdout);
    for (; *text; text++) {
        const char *special = strchr(SPECIAL, *text);
        if (special)
            fputs(ESCAPES[special - SPECIAL], stdout);
        else
            putchar(*text);
    }
}

static void print_between(const char *before, const char *text, const char *after)
{
    fputs(before, stdout);
    print_text(text);
    fputs(after, stdout);
}

static void print_term(const char *prefix, const struct command_option *term)
{
    char *help = command_option_describe(term);
    if (term->heading)
        print_between(".SS ", term->heading, "\n");
    print_between(prefix, term->name, "\\fR");
    if (term->argument)
        print_between(" \\fI", term->argument, "\\fR");
    print_between("\n", help, "\n");
    free(help);
}

static void print_options(const char *heading, const struct command *command)
{
    if (command_option_at(command, 0))
        printf(".SH %s\n", heading);
    for (size_t i = 0; command_option_at(command, i); i++)
        print_term(".TP\n\\fB\\-\\-", command_option_at(command, i));
}

// Redirects standard output to a new page.
static void begin_page(const char *folder, const char *name, const char *date)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/%s.1", folder, name);
    if (fflush(stdout) != 0 || !freopen(path, "w", stdout)) {
        perror(path);
        exit(1);
    }
    printf(".TH %s 1 %s \"katydid %s\"\n.ad l\n.nh\n.SH NAME\n%s \\- ", name, date, KATYDID_VERSION, name);
}

static void print_topic(const struct help_topic *topic)
{
    fputs(".SH ", stdout);
    for (const char *c = topic->name; *c; c++)
        putchar(*c == '-' ? ' ' : toupper(*c));
    putchar('\n');
    for (const char *rest = topic->text; *rest; rest = strchr(rest, '\n') + 1) {
        char *line = strndup(rest, strcspn(rest, "\n"));
        if (!line[0])
            fputs(".PP\n", stdout);
        else if (line[0] == ' ')
            print_between(".nf\n", line + 2, "\n.fi\n");
        else
            print_between("", line, "\n");
        free(line);
    }
    for (const struct command_option *term = topic->terms; term && term->name; term++)
        print_term(".TP\n\\fB", term);
}

static void print_command(const struct command *command)
{
    print_between("", command->help, "\n.SH SYNOPSIS\n");
    print_between("\\fBkatydid ", command->name, "\\fR");
    print_between(command->option_count && !command->takes_rest ? " [OPTION]... " : " ",
                  command->arguments.usage, "\n");
    if (command->details)
        print_between(".SH DESCRIPTION\n", command->details, "\n");
    print_options("OPTIONS", command);
    print_options("GLOBAL OPTIONS", &command_global);
    print_between(".SH EXAMPLE\nkatydid ", command->example, "\n.SH SEE ALSO\n.BR katydid (1)\n");
}

static void print_overview(void)
{
    printf("peer\\-to\\-peer job scheduler\n"
           ".SH SYNOPSIS\n\\fBkatydid\\fR [OPTION]... COMMAND ...\n%s.SH COMMANDS\n",
           DESCRIPTION);
    for (size_t i = 0; i < command_count(&command_table); i++) {
        const struct command *command = command_get(&command_table, i);
        if (command_find_heading(&command_table, command))
            print_between(".SS ", command_find_heading(&command_table, command), "\n");
        print_between(".TP\n\\fBkatydid\\-", command->name, "\\fR(1)\n");
        print_between("", command->help, "\n");
    }
    print_options("OPTIONS", &command_global);
    for (const struct help_topic *topic = help_topics; topic->name; topic++)
        print_topic(topic);
    fputs(FILES, stdout);
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        fputs("usage: manual FOLDER DATE\n", stderr);
        return 2;
    }
    for (size_t i = 0; i < command_count(&command_table); i++) {
        char name[64];
        snprintf(name, sizeof name, "katydid-%s", command_get(&command_table, i)->name);
        begin_page(argv[1], name, argv[2]);
        print_command(command_get(&command_table, i));
    }
    begin_page(argv[1], "katydid", argv[2]);
    print_overview();
    return fflush(stdout) != 0;
}
