// runner.h - the process that is started: small, the only one that runs commands.
//
// It holds what was proved (evidence.h), checks every START (check.h), starts and ends commands, and
// keeps a network process (child.h) that does everything else. One thread decides all, in a poll(2) over its
// signals, the socket of the network process and what those say that wait for it: processes that watch files
// (watches.h) and threads that start commands (starters.h). Commands go on while the network process is
// restarted; when the runner dies, everything dies with it and the next one settles what was open.
//
// SIGTERM or SIGINT: commands get TERM and their grace, at most RUNNER_STOP_GRACE_MS; the network
// process stops; exit 0 within RUNNER_STOP_MS. A second signal: at once. SIGHUP changes nothing.
// SIGUSR1: the same as soon as nothing runs, at the latest after RUNNER_IDLE_MS; until then all goes on. That
// is for a service manager that restarts; who can, lets another program take over instead (succession.h).
#ifndef NODE_IO_RUNNER_RUNNER_H
#define NODE_IO_RUNNER_RUNNER_H

#include <sys/types.h>

#include "node/io/runner/disk/places.h"
#include "node/io/runner/when/sensors.h"

enum {
    RUNNER_STOP_GRACE_MS = 8000,
    RUNNER_STOP_MS = 14000,
    RUNNER_IDLE_MS = 300000,
    RUNNER_NO_AGENT = 3, // exit status: nobody made a node in that directory
};

struct runner_options {
    const char *directory;
    const char *policy_file; // of --policy; NULL: none
    bool has_guests;         // the users of this group may connect (node/io/control_server.h):
    gid_t guests;
    struct sensors_machine machine;
    const char *build;            // version, for HELLO
    size_t store_version;         // schema version of the database, for hot upgrades
    const char *const *arguments; // passed on to the network process, unread
    size_t argument_count;
    struct places_wish places; // passed on as numbers
};

// Runs until told to stop. Returns the exit status; what went wrong was said on standard error.
int runner_main(const struct runner_options *options);

#endif
