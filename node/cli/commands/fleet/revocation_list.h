// revocation_list.h - collects and signs the records of a key that stay valid when it is revoked or narrowed.
// The functions that return an int print their errors, and return a command_status.
#ifndef NODE_CLI_COMMANDS_FLEET_REVOCATION_LIST_H
#define NODE_CLI_COMMANDS_FLEET_REVOCATION_LIST_H

#include <jansson.h>

#include "node/cli/commands/fleet/key.h"

// The records that stay valid although the key that signed them is being revoked. The revocation lists those
// that the agent currently holds; anything else signed by the key becomes invalid, whatever its timestamp.
// Without this list, jobs would revert to older versions, and deleted or paused jobs would run again. Run
// requests, events and unused invites are not listed.
struct revocation {
    struct record_prefix *keep; // owned
    size_t keep_count, keep_capacity;
    size_t stop_count;      // number of deletions, pauses and resumes in `keep`
    json_t *nodes;          // names of the nodes that this key admitted, or NULL
    json_t *unseated_nodes; // likewise, for those whose admission is void
    json_t *changed_nodes;  // names of those that it has described without an invite, or NULL
    struct node_id restored[LIMIT_KEEP_COUNT_MAX]; // nodes whose expulsion is not listed
    size_t restored_count, peer_count;             // nor are the demotions of the first `peer_count`
};

// Fetches from the agent the records signed by key `id` that are currently in effect.
int revocation_gather(struct session *session, const struct node_id *id, struct revocation *revocation);
// Signs the list as entries of the authority log. The last one revokes the key, unless a grant follows.
void revocation_sign(const struct revocation *revocation, const struct public_key *key, struct key_root *root,
                     struct session *session, bool precedes_grant);
// Adds the nodes of --restore-peer, or else those of --restore.
int revocation_select_restored(const struct command_line *line, bool as_peer, struct session *session,
                               struct revocation *revocation);
// Says which records of other keys than `key` still keep the restored nodes out. Returns false if any does.
bool revocation_check_restored(const struct session *session, const struct revocation *revocation,
                               const struct node_id *key);
// Names the nodes that revoked keys have renamed, promoted or put in another's place. The user knows their
// names, so a list of names would hide them. Adds `entries`, a batch of records, to the session's log. Loads
// the nodes anew, because a revocation that voids one record can bring an earlier one into effect.
void revocation_warn_of_nodes(struct session *session, struct bytes entries);
// Fails on a worker, whose list would leave out the jobs and nodes that it does not know, and so make them
// void.
int revocation_check_view(struct session *session);

#endif
