// upgrade_state.h - upgrade state: what the runner passes to the new executable in a hot upgrade
// (hot_upgrade.h).
//
// It holds the state that is not on disk: file descriptors, runs, supervisors, streams and cgroups. The
// encoding is a sequence of sections, each {kind u8, size u32, fields}. Two rules keep versions compatible. A
// new field goes at the end of its section, where an older reader ignores it and a newer reader sees zeroes
// if it is absent. A new section gets a new kind, which older readers skip. Any other change, including one
// to proto/local/runner_frame.h or the files in DIR/runner, needs a new format version, and the release that
// introduces it must still read the previous one.
#ifndef NODE_RUNNER_UPGRADE_UPGRADE_STATE_H
#define NODE_RUNNER_UPGRADE_UPGRADE_STATE_H

#include "node/runner/disk/agent_dir.h"
#include "node/runner/exec/supervised_processes.h"
#include "node/runner/upgrade/legacy_output.h"
#include "node/runner/watch/streams.h"

enum {
    UPGRADE_STATE_FORMAT_MIN = 1, // oldest format version that this build reads
    UPGRADE_STATE_FORMAT_MAX = 2, // the one that it writes; in format 1, commands have no supervisors
};

struct upgrade_state { // all borrowed
    struct agent_dir *dir;
    int *control;   // listening socket DIR/control
    int *requester; // connection of the client that waits for the upgrade result
    struct processes *processes;
    struct streams *streams;
    struct children *children;
    struct children_owner run_owner; // for the children of restored runs
    int *ports; // the two sockets that hold the TCP ports open; unchanged if the old runner had none
};

// Serializes the upgrade state. No run may be frozen or still starting.
void upgrade_state_encode(const struct upgrade_state *state, struct buffer *out);
// Writes the state to an in-memory file. Returns a descriptor that survives exec, or -1 with errno set.
int upgrade_state_write(const struct upgrade_state *state) WARN_UNUSED;
// Restores the upgrade state into the empty objects that `state` points to. Returns false if the input is
// truncated or has an unsupported format version. `legacy` receives the forwarders that format 1 needs.
bool upgrade_state_decode(struct bytes input, const struct upgrade_state *state,
                          struct legacy_output *legacy) WARN_UNUSED;
// Sets whether the file descriptors in the upgrade state stay open across exec.
void upgrade_state_keep_open(const struct upgrade_state *state, bool is_kept);

#endif
