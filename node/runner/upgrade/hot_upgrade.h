// hot_upgrade.h - hot upgrade: the runner execs a new program in the same process while its commands keep
// running.
//
// The new program is `katydid restart`. It connects to DIR/runner/restart, which the network process cannot
// access:
//
//     runner                                           new program
//     OFFER    state formats (upgrade_state.h), database ->  checks that it is compatible
//              version, build, command line
//                                                  <-  REQUEST  format, its path, optional command line
//     stops the network process, waits for pending
//     starts, writes the upgrade state, calls exec
//     ANSWER   from the new runner, or a refusal   ->
//
// A message is one packet of zero-terminated strings. All versions must understand it, so strings are only
// ever added: at the end, or before the empty string that precedes a command line.
// Nothing is lost before the exec: after a refusal the runner continues with a new network process.
#ifndef NODE_RUNNER_UPGRADE_HOT_UPGRADE_H
#define NODE_RUNNER_UPGRADE_HOT_UPGRADE_H

#include "node/runner/upgrade/upgrade_state.h"
#include "node/runner/exec/journal.h"

#define SUCCESSION_SOCKET "runner/restart"
#define SUCCESSION_DONE   "done"

enum { SUCCESSION_OLDEST, SUCCESSION_NEWEST, SUCCESSION_STORE, SUCCESSION_BUILD, SUCCESSION_OFFER_COUNT };
enum { SUCCESSION_FORMAT, SUCCESSION_PROGRAM, SUCCESSION_REQUEST_COUNT };
// The answer is SUCCESSION_DONE and the number of continuing runs, or another word and the reason for the
// refusal.
enum { SUCCESSION_STATUS, SUCCESSION_DETAIL, SUCCESSION_ANSWER_COUNT };

enum {
    SUCCESSION_SIZE_MAX = 64 * 1024,
    SUCCESSION_REQUEST_MS = 30000, // how long to wait for the client's request
    SUCCESSION_START_MS = 1000,    // how long to wait for pending starts after the network process exits
};

struct succession_message {
    char *text;         // owned
    const char **words; // owned; NULL-terminated pointers into `text`
    size_t count;
};

// Receives one message without blocking. Returns false if there is none or the peer has closed. Call
// succession_deinit_message in either case.
bool succession_receive(int socket, struct succession_message *ret_message) WARN_UNUSED;
void succession_deinit_message(struct succession_message *message);
// A send error shows up as a missing answer
void succession_send(int socket, const char *const *words, size_t count);
// Returns the index of the command line, which follows `head_count` or more strings and an empty one. Returns
// message->count if there is none.
size_t succession_find_line(const struct succession_message *message, size_t head_count);

// The caller sets the first four fields, points `state.requester` at `requester`, and sets both descriptors
// to -1.
struct succession {
    struct bequest state;              // state passed to the next program
    struct journal *journal;           // borrowed; synced before the exec
    const char *build;                 // borrowed; version of this program
    size_t store_version;              // schema version of this program's database
    int listener, requester;           // sockets, or -1
    struct succession_message request; // owned; the client's request
    const char *program;               // path of the new program once the request is accepted, else NULL
    uint64_t until_ms;                 // deadline of the current wait
};

// Returns true if this program was started by a hot upgrade.
bool succession_is_resuming(void);
// Restores the previous runner's state. Logs an error and returns false if it cannot be read; all runs are
// then lost.
bool succession_inherit(struct succession *succession) WARN_UNUSED;
// Starts listening for upgrade requests, and answers the client that requested this upgrade, if any. Call
// once the runner is ready.
void succession_open(struct succession *succession);
void succession_close(struct succession *succession);

int succession_descriptor(const struct succession *succession); // descriptor to poll for reading, or -1
// Call when the descriptor is readable. Returns true if an upgrade was accepted: the caller must then stop
// the network process. `is_exiting`: the runner has been asked to stop, so upgrades are refused.
bool succession_read(struct succession *succession, bool is_exiting) WARN_UNUSED;
// Executes the new program once the network process is down and no start is pending; does not return then.
// Returns true if an accepted upgrade was aborted: the caller may restart the network process.
bool succession_tick(struct succession *succession, bool is_exiting, bool is_network_down,
                     uint64_t now_ms) WARN_UNUSED;

#endif
