// exec.h - runs a command on the matching nodes, for `exec` and the commands that are built on it.
#ifndef NODE_CLI_COMMANDS_EXEC_EXEC_H
#define NODE_CLI_COMMANDS_EXEC_EXEC_H

#include "node/cli/client/content_stream.h"
#include "node/cli/commands/exec/exec_nodes.h"

struct session;

// Adds an option of `exec`, like "--attach", to a copy of another command's line, which then points into
// `arena`.
void exec_add_option(struct command_line *line, const char *option, const char *text, struct arena *arena);

struct exec_upgrade { // what makes the command an upgrade
    struct bytes attached;
    struct content_ref ref; // of `attached`
    exec_excuse *excuse;
    bool becomes_wanted; // after a success (fleet/upgrade_wanted.h)
    // Called when the command has ended, also after Ctrl-C or a lost connection. Returns a command_status.
    int (*on_ended)(const struct exec_upgrade *upgrade, struct session *session, const struct definition *run,
                    const struct exec_nodes *nodes);
    void *context;
};

struct exec_copy { // what makes the command a copy; the callbacks return a command_status
    struct public_key seal_key;
    // Called when the nodes are chosen. Sets the seal of the attached files, if there are any.
    int (*on_selected)(void *context, struct session *session, const struct definition *definition,
                       const struct exec_nodes *nodes, struct content_seal *seal);
    // NULL, or called when the nodes have ended, before the totals are printed
    int (*on_ended)(void *context, struct session *session, struct exec_nodes *nodes);
    void *context;
};

// Does what `katydid exec` does with this line. A command whose first word is SPAWN_OWN_PROGRAM runs each
// node's katydid. `upgrade` and `copy` may be NULL. Returns the exit status.
int exec_run(const struct command_line *line, const struct exec_upgrade *upgrade,
             const struct exec_copy *copy);

#endif
