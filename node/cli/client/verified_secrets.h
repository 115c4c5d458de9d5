// verified_secrets.h - loads the fleet's secret records from the agent and verifies them.
//
// Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_CLIENT_VERIFIED_SECRETS_H
#define NODE_CLI_CLIENT_VERIFIED_SECRETS_H

#include "crdt/secret_reach.h"
#include "node/cli/client/session.h"

struct verified_secrets { // starts zeroed
    struct table table;   // holds only secrets
    // Owned; the nodes that have left, sorted, on the agent's word. They only ever shorten a list of
    // recipients.
    struct node_id *left;
    size_t left_count, left_capacity;
    // Owned; the nodes that are not known to read a secret of several pages
    struct secrets_old_node {
        struct node_id id;
        bool is_certain; // false if the agent has not heard from the node
    } * old;
    size_t old_count, old_capacity;
    bool is_loaded;
};

struct secret_name { // "namespace/name", or "name" in the namespace `main`
    char text[NAME_JOB_SIZE];
};

// Loads the secrets, and the nodes into session->directory. Does nothing if they are already loaded.
int secrets_load(struct session *session, struct verified_secrets *secrets) WARN_UNUSED;
// The same, but the secret `named` ("namespace/name", or "") is included even if it was deleted.
int secrets_load_with(struct session *session, const char *named,
                      struct verified_secrets *secrets) WARN_UNUSED;
void secrets_deinit(struct verified_secrets *secrets);

// Iterates over the verified nodes that were not expelled and have not left. Pass NULL to get the first.
const struct directory_node *secrets_next_node(const struct session *session,
                                               const struct verified_secrets *secrets,
                                               const struct directory_node *last);
struct secret_name secrets_name(const char *namespace_name, const char *name);
// Returns true if `secret sync` can work: the signer is authorized and can decrypt the value, which the
// signer of an adopted secret cannot. If the session has a key, that key must be the signer.
bool secrets_can_sync(const struct session *session, struct table_job *entry);
// Returns true if the user has seen a later change of the secret than `entry`, which is NULL if the agent
// shows none.
bool secrets_is_outdated(const struct session *session, const char *namespace_name, const char *name,
                         const struct table_job *entry);
// Returns the origin (sign_gate.h) of the value of a secret that exists.
struct gate_origin secrets_origin(const struct session *session, const struct table_job *entry);
// Returns a new JSON array with the names of the secrets whose value a node or an operator may know: those
// sealed to it, and those of the namespaces in which the operator was ever allowed to define jobs.
json_t *secrets_list_exposed(const struct verified_secrets *secrets, const struct authority_log *log,
                             const struct node_id *id);
// Returns the strings of a JSON array separated by commas, with at most 20 spelled out. The caller frees it.
char *secrets_join(const json_t *names);

#endif
