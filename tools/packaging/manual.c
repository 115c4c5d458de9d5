// manual.c - writes the man pages from the table of commands, so that they cannot differ from `katydid help`.
//
//   manual FOLDER DATE     katydid.1, and katydid-COMMAND.1 for each command
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/agent/place.h"
#include "node/cli/command.h"

static const char DESCRIPTION[] =
    ".SH DESCRIPTION\n"
    "Each machine of a fleet runs\n.BR \"katydid agent\" .\n"
    "The agents tell each other which jobs there are and agree who starts which; when one dies, another\n"
    "takes over. For every due time you can ask whether it ran, where, and why not. There is no server,\n"
    "and a piece of the fleet that is cut off keeps its schedule.\n"
    ".PP\nThe first machine begins with\n.BR \"katydid init \\-\\-service\" ;\n"
    "another is added from there with\n"
    ".BR \"katydid invite | ssh HOST katydid join \\- \\-\\-service\" .\n";

static const char CLOSING[] =
    ".SH EXIT STATUS\n"
    ".TP\n0\ndone\n.TP\n1\nrefused or failed; one line says why\n.TP\n2\nnot understood\n"
    ".TP\n3\nno agent answers\n.TP\n4\nnot found\n.TP\n5\nanswered, but not by everybody who may know\n"
    ".SH ENVIRONMENT\n"
    ".TP\n.BR KATYDID_DIR \", \" KATYDID_KEYS\nstand for\n.B \\-\\-dir\nand\n.B \\-\\-keys\n"
    ".TP\n.B KATYDID_PASSPHRASE\nof the keys, where nobody can be asked\n"
    ".SH FILES\n"
    ".TP\n.I " PLACE_SYSTEM_DIR "\nthe node that root keeps\n"
    ".TP\n.I \\[ti]/.local/share/katydid\nthe node of anybody else\n"
    ".TP\n.I \\[ti]/.config/katydid\nthe keys of a person\n";

// Words of the table, as roff must be told them so that they can be copied into a shell.
static void print_text(const char *text)
{
    static const char SPECIAL[] = "\\-'`~^\"";
    static const char *const ESCAPES[] = {"\\e", "\\-", "\\[aq]", "\\[ga]", "\\[ti]", "\\[ha]", "\\[dq]"};
    fputs("\\&", stdout);
    for (; *text; text++) {
        const char *special = strchr(SPECIAL, *text);
        if (special)
            fputs(ESCAPES[special - SPECIAL], stdout);
        else if (*text == '\n')
            fputs("\n.br\n\\&", stdout);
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

static void print_options(const char *heading, const struct command *command)
{
    if (command->option_count)
        printf(".SH %s\n", heading);
    for (size_t i = 0; i < command->option_count; i++) {
        const struct command_option *option = &command->options[i];
        print_between(".TP\n\\fB\\-\\-", option->name, "\\fR");
        if (option->argument)
            print_between(" \\fI", option->argument, "\\fR");
        print_between("\n", option->help, option->is_repeatable ? "; may be repeated\n" : "\n");
    }
}

// Standard output is the page from here on.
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

// Lines that begin with a blank stay as they are: a sample of YAML depends on it. The others flow, for a page
// has less room than the 80 columns of a terminal.
static void print_details(const char *details)
{
    char line[128];
    fputs(".SH DESCRIPTION\n", stdout);
    for (size_t size; *details; details += size + (details[size] == '\n')) {
        size = strcspn(details, "\n");
        snprintf(line, sizeof line, "%.*s", (int)size, details);
        if (size == 0)
            fputs(".PP\n", stdout);
        else if (line[0] == ' ')
            print_between(".nf\n", line, "\n.fi\n");
        else
            print_between("", line, "\n");
    }
}

static void print_command(const struct command *command)
{
    print_between("", command->help, "\n.SH SYNOPSIS\n");
    print_between("\\fBkatydid ", command->name, "\\fR");
    print_between(command->option_count && !command->takes_rest ? " [OPTION]... " : " ",
                  command->arguments.usage, "\n");
    if (command->details)
        print_details(command->details);
    print_options("OPTIONS", command);
    print_options("OPTIONS OF ALL COMMANDS", &command_global);
    print_between(".SH EXAMPLE\nkatydid ", command->example, "\n.SH SEE ALSO\n.BR katydid (1)\n");
}

static void print_overview(void)
{
    printf("one schedule on many machines, with nobody in charge\n"
           ".SH SYNOPSIS\n\\fBkatydid\\fR [OPTION]... COMMAND ...\n%s.SH COMMANDS\n",
           DESCRIPTION);
    for (size_t i = 0; i < command_count(); i++) {
        const struct command *command = command_get(i);
        if (command_find_heading(command))
            print_between(".SS ", command_find_heading(command), "\n");
        print_between(".TP\n\\fBkatydid\\-", command->name, "\\fR(1)\n");
        print_between("", command->help, "\n");
    }
    print_options("OPTIONS", &command_global);
    fputs(CLOSING, stdout);
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        fputs("usage: manual FOLDER DATE\n", stderr);
        return 2;
    }
    for (size_t i = 0; i < command_count(); i++) {
        char name[64];
        snprintf(name, sizeof name, "katydid-%s", command_get(i)->name);
        begin_page(argv[1], name, argv[2]);
        print_command(command_get(i));
    }
    begin_page(argv[1], "katydid", argv[2]);
    print_overview();
    return fflush(stdout) != 0;
}
