#include "node/cli/validate/file_warnings.h"

#include <string.h>

#include "node/calendar/due_times.h"
#include "node/cli/output/print.h"

static bool watches(const struct definition *definition, const char *path)
{
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].kind == DEFINITION_FILE &&
            strcmp(definition->triggers[i].path, path) == 0)
            return true;
    return false;
}

void file_warnings_print(const struct definition *before, const struct definition *next)
{
    const struct definition *job = next ? next : before;
    for (size_t i = 0; due_count_kind(before, DEFINITION_FILE) && i < job->trigger_count; i++) {
        const char *path = job->triggers[i].path;
        if (job->triggers[i].kind != DEFINITION_FILE)
            continue;
        if (!next)
            print_notice(
                "%s: files that still wait in %s start no run of a new job; touch those that should run",
                job->name, path);
        else if (next->nodes_since == next->stamp)
            print_notice(
                "%s: on a node that is new to the job, files that are already in %s start no run; touch "
                "those that should run",
                job->name, path);
        else if (!watches(before, path))
            print_notice("%s: files that are already in %s start no run, unless they came during a typo that "
                         "this edit corrects; `katydid runs %s` shows which have run",
                         job->name, path, job->name);
    }
}
