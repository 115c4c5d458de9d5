#include "node/cli/command.h"

#include <string.h>

#include "node/cli/command_group.h"
#include "proto/base.h"

static const struct command_option GLOBAL[] = {
    {"dir", "DIR", false, "the directory of this node (else $KATYDID_DIR)"},
    {"json", NULL, false, "print JSON for scripts"},
    {"keys", "PATH", false, "the directory of your keys (else $KATYDID_KEYS)"},
    {"operator", "FILE", false, "sign with this operator key"},
    {"help", NULL, false, "explain this command"},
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
