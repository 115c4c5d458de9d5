// succession.h - another program takes the runner's place in the same process, and running commands go on.
//
// `katydid restart` is that program. It calls at DIR/runner/restart, where the network process cannot:
//
//   runner                                         the program that wants its place
//   OFFER   forms of bequest.h, version of the  ->  judges whether it can go on from there
//           store, build, command line
//                                               <-  WISH  form, its own path, perhaps another command line
//   stops the network process, waits for starts
//   under way, writes the bequest, exec
//   ANSWER  by the new runner, or why not       ->
//
// A message is one packet of words, each ended by a zero. This is how all versions meet, so words are only
// ever added: at the end, or before the empty word that a command line follows.
// Until the exec nothing is given up: after a refusal the runner goes on with a new network process.
#ifndef NODE_IO_RUNNER_SUCCESSION_H
#define NODE_IO_RUNNER_SUCCESSION_H

#include "node/io/runner/bequest.h"
#include "node/io/runner/exec/journal.h"

#define SUCCESSION_SOCKET "runner/restart"
#define SUCCESSION_DONE   "done"

enum { SUCCESSION_OLDEST, SUCCESSION_NEWEST, SUCCESSION_STORE, SUCCESSION_BUILD, SUCCESSION_OFFER_COUNT };
enum { SUCCESSION_FORM, SUCCESSION_PROGRAM, SUCCESSION_WISH_COUNT };
// SUCCESSION_DONE and how many runs go on; or another word, and why not.
enum { SUCCESSION_VERDICT, SUCCESSION_DETAIL, SUCCESSION_ANSWER_COUNT };

enum {
    SUCCESSION_SIZE_MAX = 64 * 1024,
    SUCCESSION_WISH_MS = 30000, // for who called to say what it wants
    SUCCESSION_START_MS = 1000, // for commands that are being started, once the network process is gone
};

struct succession_message {
    char *text;         // owned
    const char **words; // owned; into `text`, NULL behind the last
    size_t count;
};

// False: nothing came, or the other side is gone. succession_deinit_message is needed either way.
bool succession_receive(int socket, struct succession_message *ret_message) WARN_UNUSED;
void succession_deinit_message(struct succession_message *message);
void succession_send(int socket, const char *const *words, size_t count); // a failure shows at the answer
// Where the command line begins, behind at least `head_count` words; message->count: there is none.
size_t succession_find_line(const struct succession_message *message, size_t head_count);

// The caller sets the first four members, points `state.asker` at `asker`, and sets both descriptors to -1.
struct succession {
    struct bequest state;           // what is passed to the next program
    struct journal *journal;        // borrowed; synced before the exec
    const char *build;              // borrowed; version of this program
    size_t store_version;           // schema version of this program's database
    int listener, asker;            // -1: none
    struct succession_message wish; // owned
    const char *program;            // into it, once it is granted; else NULL
    uint64_t until_ms;              // of what is waited for
};

// Was this process a runner before it was this program?
bool succession_is_heir(void);
// Takes over what that runner left. False, said in the log: it cannot be read, and all runs are lost.
bool succession_inherit(struct succession *succession) WARN_UNUSED;
// When the runner is ready: listens, and tells who asked for this runner that it is here.
void succession_open(struct succession *succession);
void succession_close(struct succession *succession);

int succession_descriptor(const struct succession *succession); // to be polled for reading; -1: none
// Call when the descriptor is readable. Returns true if an upgrade was accepted: the caller must then stop
// the network process. `is_exiting`: the runner has been asked to stop, so upgrades are refused.
bool succession_read(struct succession *succession, bool is_exiting) WARN_UNUSED;
// Executes the new program once the network process is down and no start is pending; does not return then.
// Returns true if an accepted upgrade was aborted: the caller may restart the network process.
bool succession_tick(struct succession *succession, bool is_exiting, bool is_network_down,
                     uint64_t now_ms) WARN_UNUSED;

#endif
