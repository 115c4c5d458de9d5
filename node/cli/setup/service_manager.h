// service_manager.h - the service managers (init systems) that can start the agent at boot: systemd, OpenRC
// and procd.
//
// A table describes how to detect each manager, its service file, and the shell commands that control it. All
// three service files read the agent's options from MANAGER_OPTIONS_FILE and reload with `katydid restart`.
#ifndef NODE_CLI_SETUP_SERVICE_MANAGER_H
#define NODE_CLI_SETUP_SERVICE_MANAGER_H

#include <sys/types.h>

#include "proto/base/bytes.h"

#define MANAGER_OPTIONS_FILE "/etc/default/katydid"
#define MANAGER_MARK         "# Made by katydid service" // identifies the service files that katydid wrote

struct manager {
    const char *name;      // name used on the command line
    const char *marker;    // a path that exists if this manager is running
    const char *installed; // a path that exists even in an image that is not running
    const char *file;      // path of the service file
    mode_t mode;           // permissions of the service file
    const char *text;      // template of the service file, with @PROGRAM@ and @DIR@
    const char *program;   // where to install the binary unless it is already in a system directory
    const char *enable, *disable, *start, *stop, *is_active; // shell commands
    const char *reload;    // shell command to run after the service file has changed
    const char *boot_link; // symlink that `enable` creates
    const char *log;       // shell command that shows the agent's log
    const char *options;   // path of the file with KATYDID_OPTIONS
    const char *linger;    // only for a user's service: exists if that user's services start at boot
    const char *warning;   // warning to print on installation, or NULL
};

const struct manager *manager_find(const char *name);
const struct manager *manager_find_running(void);
const struct manager *manager_find_installed(void);
// Returns the calling user's own instance of systemd, or NULL for root and under other managers.
const struct manager *manager_find_own(void);
// Returns the running manager, the system's or the user's, whose service runs the node in `directory`, or
// NULL.
const struct manager *manager_find_serving(const char *directory);

// Returns true if a distribution package has installed a katydid service file. That service runs the node in
// root's default data directory.
bool manager_has_package(const struct manager *manager);
bool manager_has_foreign_file(const struct manager *manager);
// Returns true if the installed service, ours or a package's, runs the node in `directory`.
bool manager_serves(const struct manager *manager, const char *directory);

// Returns true if the path is absolute and needs no quoting in any of the service files.
bool manager_is_plain_path(const char *path);
// Appends the service file for `program` and the node `directory` to `out`. Both must pass
// manager_is_plain_path(). The service gets the caller's $TZDIR, if that passes too.
void manager_write(const struct manager *manager, const char *program, const char *directory,
                   struct buffer *out);

#endif
