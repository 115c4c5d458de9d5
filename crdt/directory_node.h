// directory_node.h - a node's directory entry, derived from the valid records about that node.
#ifndef CRDT_DIRECTORY_NODE_H
#define CRDT_DIRECTORY_NODE_H

#include "crdt/authority_log.h"
#include "crdt/directory_record.h"

struct definition;
struct definition_trigger;

enum { DIRECTORY_NODE_WEIGHT = 100 }; // weight of a node that has no node record

struct directory_node {
    struct tree_node by_id; // must be the first member
    struct tree_node by_name, in_peers;
    struct directory_node *next, *previous; // in id order
    struct node_id id;
    struct public_key key;
    const char *name;
    struct labels labels;
    uint8_t salt[16];
    uint32_t weight;
    bool is_worker;   // runs only what is meant for it, and has no say on anything else; otherwise a peer
    bool has_views;   // see NODE_KEYS_VIEWS_SERIAL
    bool is_attached; // a worker that holds only its view, and takes no part in gossip
    struct public_key runner_key; // X25519; secrets are sealed to it. Zero if `has_runner_conflict`.
    // Serial number of the operator-signed node record in effect, or 0 if the node has only the record of its
    // joining (its admission)
    uint64_t serial;
    struct record_id record; // id of the admission or node record that is in effect
    bool has_keys;           // true if `datagram_key` and `version` are set
    struct public_key datagram_key;
    const char *version; // software version
    bool is_revoked;     // the node's key was revoked or the node was expelled, so peers refuse it
    bool is_expelled;
    int64_t trusted_until_ms; // see directory_node_is_trusted_at(); 0 if the node may be stolen
    int64_t edited_ms;        // wall time of its latest node record, or 0
    bool has_admitted;        // the node has signed a valid admission
    bool is_purged;           // the node was expelled, and the run history that it signed is ignored too
    int64_t admitted_ms;      // wall time of admission, or 0 if an operator added the node directly
    bool has_lost_name;       // another node has the same name, so this one runs no jobs pinned to that name
    // The node never wins a name that another node has, because of one of the next two flags
    bool has_weak_name;
    bool has_restricted_invite; // a restricted key invited the node
    bool shares_use;            // another node was admitted for the same use of the same invite
    bool has_runner_conflict;   // the node has signed two runner keys, and no operator has chosen one
    const struct directory_record *admission; // the admission with which the node joined, or NULL
    struct directory_record *records;         // valid admissions and node records, sorted by (serial, id)
    struct directory_record *keys;            // current keys record, or NULL
};

void directory_node_add(struct directory_node *node, struct directory_record *record);

// Returns the node's valid admission or node record with this id, or NULL.
const struct directory_record *directory_node_find_record(const struct directory_node *node,
                                                          const struct hash *id);
// Returns true if `admission`, a record with which `node` let another node join, stays valid although `node`
// was expelled. That is the case if the expulsion record lists it.
bool directory_node_keeps(const struct directory_node *node, const struct record_id *admission);
// Returns true if an event or result that the node has dated `at_ms` (Unix time) may start runs. A replaced
// node keeps that right for its past; one that was expelled otherwise, or revoked, does not.
bool directory_node_is_trusted_at(const struct directory_node *node, int64_t at_ms);
// Returns true if the node's name means this node: it is not expelled, and no namesake has won the name.
bool directory_node_holds_name(const struct directory_node *node);
// Returns true if any record makes the node a peer. A later change of role does not count, or a stolen node
// could unseat the nodes that it admitted by becoming a worker.
bool directory_node_may_admit(const struct directory_node *node);
// Returns true if the node's events, or its joining and leaving, may fire this trigger of the job. The node
// must have the trigger's labels and, if the trigger names a node, hold that name. A worker must also be
// named by the trigger, unless the job may run on workers.
bool directory_node_fires(const struct directory_node *node, const struct definition *definition,
                          const struct definition_trigger *trigger);
// Returns true if the definition selects the node by its current name, labels and role.
bool directory_node_is_selected(const struct directory_node *node, const struct definition *definition);
// Returns the name with which the node joined or was added. Borrowed from the node.
const char *directory_node_first_name(const struct directory_node *node);
// Returns the time of the node's first admission in Unix ms, or 0 if an operator added the node directly.
int64_t directory_node_joined_ms(const struct directory_node *node);
// Returns the time in Unix ms since which the node has had all `wanted` labels without interruption, or 0 if
// it has had them from the start. The node must have them now.
int64_t directory_node_labelled_ms(const struct directory_node *node, const struct labels *wanted);
// Returns a copy that borrows from the node, with the labels and role that its records give it at Unix time
// `at_ms`.
struct directory_node directory_node_at(const struct directory_node *node, int64_t at_ms);
// Returns the time in Unix ms until which the node had a name, labels and role that `matches` accepts: 0 if
// it never had, and INT64_MAX if it has them now or the change is undated.
int64_t directory_node_matched_until_ms(const struct directory_node *node,
                                        bool (*matches)(const void *context, const char *name,
                                                        const struct labels *labels, bool is_worker),
                                        const void *context);
// Returns a copy that borrows from the node, as the records before its node record `id` describe it. The name
// is NULL if there are none, or if it has no such record.
struct directory_node directory_node_before(const struct directory_node *node, const struct record_id *id);
// Returns true if the node's record `id` differs from its predecessor only in its serial, as a drain does.
bool directory_node_is_unchanged_by(const struct directory_node *node, const struct record_id *id);
// Recomputes all fields except `id`, `key` and `has_admitted` from the signed records about the node. At
// least one of those records must make it a member (an admission or an operator-signed node record).
void directory_node_update(struct directory_node *node, const struct authority_log *log);
int directory_node_compare(const struct tree_node *node, const void *id);

// Returns true if a webhook event for `job` ("namespace/name") that this node signed may fire `trigger` of
// the definition. `node` may be NULL.
bool directory_node_delivers(const struct directory_node *node, const char *job,
                             const struct definition *definition, const struct definition_trigger *trigger);

struct event_record;
// The same for one webhook event, which may also be a delivery from the time when the node was a gateway.
bool directory_node_has_delivered(const struct directory_node *node, const struct event_record *event,
                                  const struct definition *definition,
                                  const struct definition_trigger *trigger);

#endif
