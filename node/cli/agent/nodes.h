// nodes.h - the nodes of the fleet, proved by signed records: for commands that sign something about one.
//
// Functions that return int give a command_status; what is wrong has been said on stderr.
#ifndef NODE_CLI_AGENT_NODES_H
#define NODE_CLI_AGENT_NODES_H

#include "crdt/directory.h"
#include "node/cli/agent/session.h"

// Fills the directory with the records about nodes in a parcel (proto/parcel.h) that hold under the log, in
// whatever order they are. False: one that is forged or malformed is among them.
bool nodes_fill(struct bytes parcel, const struct authority_log *log,
                struct directory *directory) WARN_UNUSED;

// Is it a record of the ledger by a node of the directory whose word was not purged?
bool nodes_verify(const struct directory *directory, const struct fleet_id *fleet, struct bytes record,
                  struct envelope *ret_envelope, struct record_id *ret_id) WARN_UNUSED;

// As session_open_signing, with all records about nodes that the agent has in session->directory.
int nodes_open(const struct command_line *line, struct session *ret_session) WARN_UNUSED;
int nodes_load(struct session *session) WARN_UNUSED; // the same for a session that is open
// By name or by the beginning of its id; who is a member comes before who was one.
int nodes_find(struct session *session, const char *text, const struct directory_node **ret_node) WARN_UNUSED;

// Whether the operator may invite or change a node with these labels.
int nodes_check_scope(const struct session *session, const struct labels *labels) WARN_UNUSED;

// The record in force, one serial up, to be changed and signed. It points into the node.
struct node_record nodes_record(const struct session *session, const struct directory_node *node);
// Fails where the text also names another than `node`, be it one of the past whose name it got.
int nodes_check_unique(const struct directory *directory, const char *text,
                       const struct directory_node *node) WARN_UNUSED;
// Appends the envelope that expels the node; the machines it let in stay.
int nodes_expel(const struct session *session, const struct directory_node *node, bool is_purged,
                struct buffer *out) WARN_UNUSED;
struct record_id nodes_sign(const struct session *session, const struct node_record *record,
                            struct buffer *out);

#endif
