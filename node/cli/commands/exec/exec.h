// exec.h - runs a command on the matching nodes, for `exec` and the commands that are built on it.
#ifndef NODE_CLI_COMMANDS_EXEC_EXEC_H
#define NODE_CLI_COMMANDS_EXEC_EXEC_H

#include "node/cli/commands/exec/exec_nodes.h"

// Called when the nodes have ended, before the totals are printed. Returns a command_status.
typedef int exec_callback(void *context, struct exec_nodes *nodes);

// Adds an option of `exec`, like "--attach", to a copy of another command's line, which then points into
// `arena`.
void exec_add_option(struct command_line *line, const char *option, const char *text, struct arena *arena);

struct exec_upgrade { // what makes the command an upgrade
    struct bytes attached;
    struct content_ref ref; // of `attached`
    exec_excuse *excuse;
    const void *context;
};

// Does what `katydid exec` does with this line. A command whose first word is SPAWN_OWN_PROGRAM runs each
// node's katydid. `upgrade` and `on_ended` may be NULL. Returns the exit status.
int exec_run(const struct command_line *line, const struct exec_upgrade *upgrade, exec_callback *on_ended,
             void *context);

#endif
