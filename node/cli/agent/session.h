// session.h - one command's talk with an agent: connection, verified trust, and the pen where it signs.
#ifndef NODE_CLI_AGENT_SESSION_H
#define NODE_CLI_AGENT_SESSION_H

#include "crdt/directory.h"
#include "node/cli/agent/job_view.h"
#include "node/cli/agent/sign.h"

struct session {
    struct client client;
    struct trust trust;
    struct signer signer;       // zero without session_open_signing
    struct job_view view;       // zero without session_open_job or session_find_job
    struct directory directory; // zero without nodes_open
    struct buffer *records;     // owned: signed, and not handed over yet
    size_t record_count, record_capacity;
    bool is_printing; // --print-records: they go to stdout, where nothing else may, instead of to the agent
};

// Each gives a command_status, said on stderr; session_close is needed after any of them.
int session_open(const struct command_line *line, struct session *ret_session) WARN_UNUSED;
int session_open_signing(const struct command_line *line, struct session *ret_session) WARN_UNUSED;
// With the job that the command's first word names. `action` (crdt/scope.h) is what is going to be signed,
// for which the signer has to have the right; NULL: nothing is.
int session_open_job(const struct command_line *line, const char *action,
                     struct session *ret_session) WARN_UNUSED;
void session_close(struct session *session); // safe on a zeroed one

// Asks for the job ("namespace/name") anew. One that is not there is fine: view.row is NULL then.
int session_find_job(struct session *session, const char *job) WARN_UNUSED;
// The same, to say on stderr why it cannot run, if so.
void session_notice_problem(struct session *session, const char *job);

// Room for one more signed record; valid until the next call.
struct buffer *session_add(struct session *session);
// Hands over all that was added since the last time, and waits until it is durable.
int session_put(struct session *session) WARN_UNUSED;

#endif
