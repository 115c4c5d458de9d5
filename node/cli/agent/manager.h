// manager.h - the service managers that can start the agent with the machine: systemd, OpenRC, procd.
//
// Each is a row: how it is known, the file it reads, and the shell lines that tell it what to do. All three
// files take the agent's options from MANAGER_OPTIONS_FILE, and reload by `katydid restart`.
#ifndef NODE_CLI_AGENT_MANAGER_H
#define NODE_CLI_AGENT_MANAGER_H

#include <sys/types.h>

#include "proto/bytes.h"

#define MANAGER_OPTIONS_FILE "/etc/default/katydid"
#define MANAGER_MARK         "# Made by katydid service" // a file without it is somebody else's

struct manager {
    const char *name;    // as it is typed
    const char *sign;    // a path that is there where it runs
    const char *file;    // what is installed
    mode_t mode;         // of that
    const char *text;    // of that, with @PROGRAM@ and @DIR@
    const char *program; // where a program is put that lies in no lasting place
    const char *enable, *disable, *start, *stop, *is_active; // shell lines
    const char *notice;                                      // one more: the file has changed
    const char *boot_link;                                   // what `enable` makes
    const char *log;                                         // what a person types to read the agent's log
    const char *warning;                                     // for who installs; NULL: none
};

const struct manager *manager_find(const char *name);
const struct manager *manager_find_running(void);

bool manager_has_package(const struct manager *manager); // that brought a file for it, for root's usual node
bool manager_has_foreign_file(const struct manager *manager);
bool manager_serves(const struct manager *manager, const char *directory); // by its own file or a package's

// Can it stand in each of the files as it is?
bool manager_is_plain_path(const char *path);
// Appends the file for this program and this directory of a node, which are plain paths.
void manager_write(const struct manager *manager, const char *program, const char *directory,
                   struct buffer *out);

#endif
