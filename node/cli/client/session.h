// session.h - a command's session with an agent: the connection, the verified authority log and optionally a
// signer.
#ifndef NODE_CLI_CLIENT_SESSION_H
#define NODE_CLI_CLIENT_SESSION_H

#include "crdt/node_directory.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/sign.h"

struct session {
    struct client client;
    struct trust trust;
    struct signer signer;       // set by session_open_signing(), otherwise zeroed
    struct job_view view;       // set by session_open_job() or session_find_job(), otherwise zeroed
    struct directory directory; // set by nodes_open(), otherwise zeroed
    bool has_renamed_node;      // in `directory`; no command renames one
    bool has_noticed_doubt;     // see revoked_changes.h
    struct buffer *records;     // owned; signed records that are not yet submitted
    size_t record_count, record_capacity;
    // True with --print-records: the records are written to stdout instead of being submitted.
    bool is_printing;
};

// The open functions return a command_status and print errors to stderr. Call session_close() even after a
// failure.
int session_open(const struct command_line *line, struct session *ret_session) WARN_UNUSED;
int session_open_signing(const struct command_line *line, struct session *ret_session) WARN_UNUSED;
// Opens a session and loads the job named by the command's first argument. If `action` (crdt/scope_match.h)
// is not NULL, also loads the signing key and checks that the operator may perform that action.
int session_open_job(const struct command_line *line, const char *action,
                     struct session *ret_session) WARN_UNUSED;
void session_close(struct session *session); // safe on a zeroed struct

// Fetches the job ("namespace/name") into session->view. A missing job is not an error and leaves view.row
// NULL.
int session_find_job(struct session *session, const char *job) WARN_UNUSED;
// Fetches the job from the agent again, and prints a notice if a problem prevents the job from running.
void session_notice_problem(struct session *session, const char *job);

// Returns an empty buffer for the next signed record. The pointer is valid until the next call.
struct buffer *session_add(struct session *session);
// Submits the records added since the last call, and waits until the agent has stored them durably.
int session_put(struct session *session) WARN_UNUSED;

#endif
