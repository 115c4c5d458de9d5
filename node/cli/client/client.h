// client.h - client for the agent's control socket, DIR/control.
//
// The runner process holds the socket, so a request survives a restart of the network process. The client
// prints a notice to stderr if a reply is slow, and times out after CLIENT_TIMEOUT_MS.
#ifndef NODE_CLI_CLIENT_CLIENT_H
#define NODE_CLI_CLIENT_CLIENT_H

#include "node/cli/command_line_parser.h"
#include "proto/local/control_protocol.h"

enum {
    CLIENT_NOTICE_MS = 3000,
    CLIENT_TIMEOUT_MS = 60000,
};

// Callback that blocks until the socket is readable. Returns false to abandon the request.
typedef bool client_wait(void *context, int socket);

struct client {
    char *directory; // owned; the node's state directory (DIR)
    int socket;
    struct remote
        *remote; // owned; replaces `directory` and `socket` with an HTTP URL (remote_agent.h), otherwise NULL
    bool is_elsewhere; // the agent is on another machine
    enum { CLIENT_CHANGE_NONE, CLIENT_CHANGE_UNSENT, CLIENT_CHANGE_SENT } change; // what the request is
    bool no_timeout;        // disables the reply timeout, for commands that stream output or wait for a run
    uint32_t patience_ms;   // a reply counts as slow only after this
    bool wants_health;      // looking up a job asks every node about its health, not only the owner
    bool folds_last;        // looking up a per-node job gives its last run as a whole
    bool needs_only_names;  // a job that fails verification is still found (job_view.h)
    size_t skipped_count;   // jobs that listings have named and left out
    uint32_t unasked_count; // the most workers that an answer has left out
    bool is_own_only;       // an answer came from a worker and covered only its own runs
    bool has_put_notice;    // the user has been told that no peer has a copy of the submitted records
    const char *awaited;    // what the "waiting for ..." notice names, or NULL to name the agent
    client_wait *wait;      // optional callback that waits for a reply instead of the built-in wait
    void *wait_context;
    int (*connect)(int *ret_socket); // optional; replaces connecting to `directory`; returns 0 or -errno
    struct buffer input;             // owned
    size_t decoded_size;             // number of bytes of `input` that are already decoded
    struct arena arena;              // memory of the reply that was returned last
    struct arena kept;               // memory of the reply saved by client_keep()
    struct buffer request;           // encoded request; resent if the agent restarts before it replies
    size_t reply_count;
    unsigned reconnect_count; // reconnects since the request was sent
    bool is_ended;            // true once the final reply has arrived or the request has failed
    bool is_truncated;        // true if the agent disconnected in the middle of its response
    char *refusal;            // owned; the error if the agent is too old for the request, otherwise NULL
    struct arena end_arena;
    struct control_reply end; // the final reply; valid once client_next() has returned false
};

// Connects to the agent. Returns COMMAND_DONE, or prints an error and returns COMMAND_NO_AGENT or
// COMMAND_FAILED.
int client_open(const struct command_line *line, struct client *ret_client);
int client_open_at(const char *directory, struct client *ret_client); // the same, for a directory
// Connects to the agent in `directory` without printing errors. Call client_close() even after a failure.
bool client_open_quietly(const char *directory, struct client *ret_client);
// Like client_open_quietly(), for a second connection to the agent of `origin`.
bool client_open_again(const struct client *origin, struct client *ret_client);
// Like client_open_again(), but requests fail from the monotonic time *end_ms on, which must outlive the
// client.
bool client_open_until(const struct client *origin, uint64_t *end_ms, struct client *ret_client);
// Connects to the Unix socket `name` in `directory`. Returns 0 or -errno and prints nothing.
int client_connect(const char *directory, const char *name, int type, int *ret_socket) WARN_UNUSED;
// Returns a non-blocking connection to the agent in `directory`, a string, or -errno.
int client_connect_raw(void *directory) WARN_UNUSED;
// If a connection through ssh has failed, or the agent has stopped after a change was sent, prints whether
// the command's changes were made.
void client_notice_changes(void);
void client_close(struct client *client); // safe on a zeroed struct

void client_send(struct client *client, const struct control_request *request);
// Pipelining on a socket: the first sends a request although responses are outstanding, and the second begins
// to read the next of those. Nothing is sent again if the connection is lost.
void client_send_ahead(struct client *client, const struct control_request *request);
void client_expect(struct client *client);
// Reads the next reply of the given kind; pass CONTROL_REPLY_END to accept any kind. The reply is valid until
// the next call. Returns false at the end of the response.
bool client_next(struct client *client, enum control_reply_kind kind, struct control_reply *ret_reply);
// Keeps the reply that client_next() returned last valid until the next client_send().
void client_keep(struct client *client);
// Hands the memory of the kept reply to the caller, so that the reply outlasts later requests.
struct arena client_release_kept(struct client *client) WARN_UNUSED;
// Returns true if the request succeeded, even if some nodes were unreachable. Prints nothing.
bool client_has_answer(const struct client *client);
// Returns the exit status that the agent sent; call it after client_next() returned false. Prints the agent's
// message, or the names of unreachable nodes, to stderr.
int client_end(struct client *client);
// Prints the names of the nodes that the final reply `end` lists as unreachable to stderr.
void client_notice_unreachable(const struct control_reply *end);

// Sends a request and discards the replies. Returns the exit status that the agent sent and prints nothing.
int client_execute(struct client *client, const struct control_request *request);
// Sends a request and returns the first reply of the given kind, which is valid until the next client_send().
// Returns false if there is no such reply. Prints nothing.
bool client_find(struct client *client, const struct control_request *request, enum control_reply_kind kind,
                 struct control_reply *ret_reply);
// Like client_find(), but prints errors to stderr and returns a command_status. Returns COMMAND_DONE if a
// matching reply arrived, regardless of the agent's exit status.
int client_query(struct client *client, const struct control_request *request, enum control_reply_kind kind,
                 struct control_reply *ret_reply);
// Requests the status of the local agent only; no other node is queried.
int client_query_self(struct client *client, struct control_reply *ret_reply);

#endif
