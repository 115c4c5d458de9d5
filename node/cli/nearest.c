#include "node/cli/nearest.h"

#include <string.h>

#include "proto/base/base.h"

// Terms from other programs, each with katydid's equivalent. If a term appears more than once, the first
// equivalent that is valid in the current context is suggested.
static const struct {
    const char *theirs, *ours;
} SYNONYMS[] = {
    // command names
    {"list", "jobs"},
    {"ls", "jobs"},
    {"ps", "runs"},
    {"history", "runs"},
    {"nodes", "members"},
    {"machines", "members"},
    {"hosts", "members"},
    {"peers", "members"},
    {"delete", "rm"},
    {"del", "rm"},
    {"remove", "rm"},
    {"start", "agent"},
    {"daemon", "agent"},
    {"create", "add"},
    {"new", "add"},
    {"update", "set"},
    {"change", "set"},
    {"modify", "set"},
    {"describe", "show"},
    {"get", "show"},
    {"info", "show"},
    {"disable", "pause"},
    {"suspend", "pause"},
    {"enable", "resume"},
    {"kill", "cancel"},
    {"trigger", "run"},
    {"exec", "run"},
    {"output", "logs"},
    {"tail", "logs"},
    {"validate", "check"},
    {"health", "status"},
    // help topics
    {"chains", "dependencies"},
    {"yaml", "job-file"},
    {"env", "environment"},
    // options and keys
    {"timeout", "time_limit"},
    {"on", "node"},
    {"host", "node"},
    {"machine", "node"},
    {"node", "on"},
    {"schedule", "cron"},
    {"interval", "every"},
    {"retries", "retry"},
    {"timezone", "zone"},
    {"tz", "zone"},
    {"cwd", "directory"},
    {"workdir", "directory"},
    {"command", "run"},
    {"command", "shell"},
    {"cmd", "run"},
    {"cmd", "shell"},
    {"environment", "env"},
    {"label", "where"},
    {"labels", "where"},
    {"not", "not-node"},
    {"except", "not-node"},
    {"description", "note"},
    {"comment", "note"},
    {"depends_on", "after"},
    {"tail", "follow"},
};

static const char *find_name(const char *word, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(word, names[i]) == 0)
            return names[i];
    return NULL;
}

const char *nearest_find(const char *typed, const char *const *names, size_t count)
{
    struct typo typo = {.typed = typed};
    const char *found = find_name(typed, names, count);
    for (size_t i = 0; !found && i < COUNT_OF(SYNONYMS); i++)
        if (strcmp(typed, SYNONYMS[i].theirs) == 0)
            found = find_name(SYNONYMS[i].ours, names, count);
    for (size_t i = 0; i < count; i++)
        typo_offer(&typo, names[i]);
    return found ? found : find_name(typo.meant, names, count);
}
