// agent_dir.h - the agent's data directory DIR: layout, permissions, and the lock that allows only one agent.
//
//     DIR       0711  owned by the user who runs the agent
//       lock    0600  flock held by the runner (or by init and join); contains its pid
//       control 0600  control socket, owned by the runner; with --group, 0660 and that group
//       pin     0640  a copy of runner/pin for that group, and for the user in runner/guest, who owns both
//       waiting 0644  why the machine has not joined yet (cli/commands/fleet/enrolment.h)
//       runner/ 0700  runner only: pin authority node floors journal aside leaving left restart key ballast
//                     guest enrolment watch-* *.spare
//       bin/    0755  the programs of `katydid upgrade` (os/agent_program.h)
//       scripts/ 0711 the scripts of runs in progress (exec/script_file.h)
//       files/  0711  unpacked files of jobs (exec/staged_files.h)
//       net/    0700  network process only: katydid.db katydid.db-redo mirror keys keys.spare ballast
//
// When root starts the agent, the network process runs as the user `katydid` if that user exists and can
// reach DIR. Otherwise it runs as root without capabilities. Wider modes, a wrong owner or a symlink in place
// of a directory are rejected, with a message that gives the command to fix it.
#ifndef NODE_RUNNER_DISK_AGENT_DIR_H
#define NODE_RUNNER_DISK_AGENT_DIR_H

#include <sys/types.h>

#include "proto/base/base.h"

#define AGENT_DIR_NETWORK_USER "katydid"
#define AGENT_DIR_GUEST        "runner/guest" // holds the uid of the user who created the node with sudo
#define AGENT_DIR_ENROLMENT    "runner/enrolment"
#define AGENT_DIR_WAITING      "waiting"
#define AGENT_DIR_EXPOSED_FORMAT                                                                             \
    "another user can replace %s, as the owner of a folder or link in that path or by writing to a folder "  \
    "above it; change that with chown or chmod, or use another --dir"

enum {
    AGENT_DIR_ABSENT = 1, // no node is set up in the directory
    AGENT_DIR_EXISTS,     // agent_dir_create: the directory already contains a node
    AGENT_DIR_LOCKED,     // another process holds the lock
    AGENT_DIR_REFUSED,    // wrong owner or mode, or a system call failed
};
enum { AGENT_DIR_TEXT_SIZE = 512 };

struct agent_dir {
    char *path;    // owned; the path as given by the caller
    int directory; // DIR; all descriptors are owned, and -1 when closed
    int runner;
    int net;
    int lock;
    uid_t network_user; // owner of net/, and the user that the network process runs as
    gid_t network_group;
    char why[AGENT_DIR_TEXT_SIZE]; // error message of the last failed call
};

// Returns false if the caller is root and another user could replace DIR. Upgrades, scripts and attached
// files are opened by their paths, so that user would become root.
bool agent_dir_may_create(const char *path);
// Creates DIR with its parents and subdirectories, and takes the lock. Returns 0, AGENT_DIR_EXISTS,
// AGENT_DIR_LOCKED or AGENT_DIR_REFUSED.
int agent_dir_create(struct agent_dir *dir, const char *path) WARN_UNUSED;
// Checks an existing DIR and takes the lock. Returns 0, AGENT_DIR_ABSENT, AGENT_DIR_LOCKED or
// AGENT_DIR_REFUSED.
int agent_dir_open(struct agent_dir *dir, const char *path) WARN_UNUSED;
// Closes the descriptors and releases the lock. Safe after a failed create or open, but not on an
// uninitialized struct.
void agent_dir_close(struct agent_dir *dir);

// Creates a listening Unix socket in DIR, replacing a stale one. Returns its descriptor or -errno. The runner
// creates DIR/control so that clients wait while the network process restarts; the sandbox also forbids that
// process to create Unix sockets.
int agent_dir_listen(const struct agent_dir *dir, const char *name, int type) WARN_UNUSED;
// Sets the owner, group and mode of a file directly in DIR. Returns 0 or -errno.
int agent_dir_share(const struct agent_dir *dir, const char *name, uid_t user, gid_t group,
                    mode_t mode) WARN_UNUSED;

// Creates the marker runner/leaving, which records that an operator asked this node to leave the fleet. The
// network process cannot write there, and without the marker the runner ignores its report that the node has
// left. Returns 0 or -errno.
int agent_dir_request_leave(const char *path) WARN_UNUSED;
// Removes the marker runner/leaving after an attempt to leave the fleet has failed.
void agent_dir_cancel_leave(const char *path);
bool agent_dir_is_leaving(const struct agent_dir *dir);
// Creates or removes the marker runner/aside of `katydid drain --hand-back`. Returns 0 or -errno.
int agent_dir_set_aside(const char *path, bool is_aside);
bool agent_dir_is_aside(const struct agent_dir *dir);
// Creates the marker runner/left, which stops a node that has left its fleet from starting again. Returns 0
// or -errno.
int agent_dir_mark_left(const struct agent_dir *dir) WARN_UNUSED;
bool agent_dir_has_left(const struct agent_dir *dir);

// Changes the owner of net/ to the network user, if that user now exists. Returns 0 or AGENT_DIR_REFUSED.
int agent_dir_chown_net(struct agent_dir *dir) WARN_UNUSED;
// Returns true if the network process runs under a different uid than the runner.
bool agent_dir_has_own_network_user(const struct agent_dir *dir);

#endif
