// The way into the commands. Their table is in the files that command_group.h names.
#include "node/cli/command.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "node/cli/command_group.h"
#include "node/cli/commands.h"
#include "node/cli/output/print.h"
#include "node/io/daemon.h"
#include "node/io/runner/sandbox/child.h"
#include "node/io/watch/watch.h"
#include "proto/base.h"

static const struct command_option GLOBAL[] = {
    {"dir", "DIR", false, "the directory of this node (else $KATYDID_DIR)"},
    {"json", NULL, false, "print JSON for scripts"},
    {"keys", "PATH", false, "the directory of your keys (else $KATYDID_KEYS)"},
    {"operator", "FILE", false, "sign with this operator key"},
    {"help", NULL, false, "explain this command"},
};

const struct command command_global = {COMMAND_OPTIONS(GLOBAL)};

static const struct command_group *const GROUPS[] = {&command_fleet, &command_jobs, &command_history,
                                                     &command_program};

size_t command_count(void)
{
    size_t count = 0;
    for (size_t i = 0; i < COUNT_OF(GROUPS); i++)
        count += GROUPS[i]->count;
    return count;
}

const struct command *command_get(size_t index)
{
    const struct command_group *const *group = GROUPS;
    assert(index < command_count());
    for (; index >= (*group)->count; group++)
        index -= (*group)->count;
    return &(*group)->commands[index];
}

const struct command *command_find(const char *name)
{
    for (size_t i = 0; i < command_count(); i++) {
        if (strcmp(command_get(i)->name, name) == 0)
            return command_get(i);
    }
    return NULL;
}

const char *command_find_heading(const struct command *command)
{
    for (size_t i = 0; i < COUNT_OF(GROUPS); i++) {
        if (GROUPS[i]->commands == command)
            return GROUPS[i]->heading;
    }
    return NULL;
}

// A full disk or a closed pipe behind stdout must not look like success.
static int flush_output(int status)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return status;
    return status ? status : print_failure("the output could not be written: is the disk full?");
}

int command_main(int argc, char **argv)
{
    struct command_line line;
    if (argc > 1 && strcmp(argv[1], CHILD_ARGUMENT) == 0)
        return daemon_main(argc, argv);
    if (argc == 2 + WATCH_ARGUMENT_COUNT && strcmp(argv[1], WATCH_ARGUMENT) == 0)
        return watch_main((const char *const *)&argv[2]);
    if (sodium_init() < 0)
        return print_failure("the cryptographic library does not start: is there a source of entropy?");
    int status = command_line_parse(argc, argv, &line);
    if (status == 0 && line.wants_help)
        status = commands_help(&line);
    else if (status == 0)
        status = line.command->run(&line);
    command_line_deinit(&line);
    return flush_output(status);
}
