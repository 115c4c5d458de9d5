// node_directory.h - the node directory: a replicated set of signed records giving each node's keys, name,
// labels and weight.
//
// A node belongs to the fleet if an operator's node record (kind 0x13) or an admission (kind 0x11) names its
// key. Only a key without restrictions may sign node records. An admission is signed by the inviting node
// named in an operator's invite (0x10), and carries the joining node's signatures with its own key and the
// token. Labels come from the invite or node record, never from the node itself. The node's self-signed keys
// record (0x12) binds its datagram key and refers to the record that admitted it.
//
// The inviting node counts the uses of an invite. If it admits two nodes for one use, both are members and
// `status` reports them, because any rule that picked one would let that node unseat the other. Neither wins
// a name or gets a secret. A final revocation of the token voids every admission that it does not list.
//
// Among the records that are valid under the current authority log, these win:
// - the node record with the highest serial; else an admission, ranked as in directory_node.c
// - of two keys records, the higher serial, then the higher record id
//
// Equal sets of records therefore give equal directories. A node record can expel a node permanently. Its
// name becomes free, and the admissions it signed become invalid unless that record lists them (the node
// could backdate new ones). A revoked node stays listed with a flag, and peers refuse to talk to it. Records
// of a revoked node or operator key stay valid only if the revocation lists them; the same applies to
// admissions based on a revoked operator's invite, or on an invite that a narrowed key may no longer sign.
//
// A restricted key is charged for its invites and their nodes (crdt/fair_share.h). Merging refuses them at a
// ceiling and evicts none, because a key could otherwise unseat its nodes by signing more.
//
// A record whose prerequisite (invite or admission) is missing is rejected with a specific outcome.
// directory_live() nearly always lists prerequisites first; callers that add a batch should retry rejected
// records. The directory copies the records; pointers to nodes and records are valid until its next change.
#ifndef CRDT_NODE_DIRECTORY_H
#define CRDT_NODE_DIRECTORY_H

#include "crdt/directory_node.h"
#include "crdt/fair_share.h"
#include "crdt/invite_tokens.h"
#include "crdt/record_queue.h"
#include "crdt/set_fingerprint.h"
#include "crdt/set_reconcile.h"

struct directory {
    struct tree nodes;                          // struct directory_node, by node id
    struct tree names;                          // the same, by name and then by id
    struct tree peers;                          // those that are or were peers, by id
    struct directory_node *last;                // the one with the highest id
    struct tree records;                        // valid records (struct directory_record), by record id
    struct tree inactive;                       // records that are invalid now but may become valid again
    struct directory_record *final_revocations; // list of the valid invites that have `is_final`
    struct invite_tokens tokens;
    size_t expelled_count;        // expelled nodes, which do not count towards the limit
    struct share_accounts shares; // an entry is an admission of a node that is not expelled
    size_t charged_count;         // records in `shares`
    struct fingerprint live;
    uint64_t generation; // incremented on every change
    struct record_queue dropped;
    struct reconcile_item *listed; // cached result of directory_live()
    uint64_t listed_generation;
};

enum {
    DIRECTORY_KNOWN = 1,
    DIRECTORY_OUTDATED,       // a newer record (one with a higher serial) exists, so this one is not stored
    DIRECTORY_SIGNER_UNKNOWN, // unknown operator: fetch the sender's authority log, then retry
    DIRECTORY_LOG_BEHIND,     // signed under a newer authority log: fetch the log, then retry
    DIRECTORY_NODE_UNKNOWN,   // the signing node is not in the directory yet
    DIRECTORY_INVITE_UNKNOWN, // the invite with which the node joined is missing or no longer valid
    DIRECTORY_ADMISSION_UNKNOWN, // the record that admitted the node is missing or no longer valid
    DIRECTORY_OUT_OF_SCOPE,      // the operator may not sign node records, or not this invite
    DIRECTORY_VOID,              // the signer of the record or of its invite is revoked
    DIRECTORY_FORGED,
    DIRECTORY_MALFORMED,
    DIRECTORY_WRONG_KIND,
    // The record that admits the node is not signed by the inviter that the invite names
    DIRECTORY_NOT_INVITER,
    DIRECTORY_BY_WORKER,     // the inviting node is a worker
    DIRECTORY_TOKEN_REVOKED, // the token's final revocation does not list the admission
    DIRECTORY_NO_SUCH_USE,   // the record claims more uses of the invite than the invite allows
    DIRECTORY_TOO_LATE,      // the invite or the operator's key had expired when the node joined
    DIRECTORY_NAME_REFUSED,  // the invite does not allow this name
    // The record that declares a node's keys refers to the admission of a different node
    DIRECTORY_WRONG_NODE,
    DIRECTORY_FULL,
    DIRECTORY_SHARE_USED_UP,
};

void directory_init(struct directory *directory);
void directory_deinit(struct directory *directory); // safe on a zeroed struct

// Verifies a record and adds it. On 0 the caller should store the record and forward it to peers.
int directory_add(struct directory *directory, const struct authority_log *log,
                  struct bytes envelope) WARN_UNUSED;
// Like directory_add(), for a record from a local client or a join, which must fit into its key's share.
int directory_submit(struct directory *directory, const struct authority_log *log,
                     struct bytes envelope) WARN_UNUSED;
// Adds a record loaded from this node's disk. The signature was checked before storing and is not checked
// again.
int directory_restore(struct directory *directory, const struct authority_log *log,
                      struct bytes envelope) WARN_UNUSED;
// Revalidates all records after the authority log changed. Invalid records are moved to `inactive`.
void directory_recheck(struct directory *directory, const struct authority_log *log);

// For a node that holds only part of the directory: drops the valid records that are not in `kept`, except
// final revocations of tokens. Sorts `kept`.
void directory_retain(struct directory *directory, const struct authority_log *log,
                      struct record_queue *kept);

const struct directory_node *directory_find(const struct directory *directory, const struct node_id *id);
// Iterates over the nodes in id order. Pass NULL to get the first.
const struct directory_node *directory_next(const struct directory *directory,
                                            const struct directory_node *last);
// Like directory_next(), for the nodes that are or were peers, and for those with a name. Neither visits the
// others.
const struct directory_node *directory_next_peer(const struct directory *directory,
                                                 const struct directory_node *last);
const struct directory_node *directory_next_named(const struct directory *directory, const char *name,
                                                  const struct directory_node *last);
const struct directory_record *directory_find_record(const struct directory *directory,
                                                     const struct record_id *id);
// Pops the id of a discarded record, which the caller should delete from disk. Returns false if there is
// none.
bool directory_pop_dropped(struct directory *directory, struct record_id *ret_id) WARN_UNUSED;

// Appends to `queue` the ids of all records that a peer needs to accept node `id`, starting with those of the
// nodes that invited it. Each id is appended once.
void directory_prove(const struct directory *directory, const struct node_id *id, struct record_queue *queue);
// The same for several nodes. Their single proofs together can be quadratic in the size of the directory.
void directory_prove_all(const struct directory *directory, const struct node_id *ids, size_t count,
                         struct record_queue *queue);

// Sets shares_use and has_weak_name, and has_lost_name on nodes that share their name with a newer node or
// whose claim to it is weak. Call after changes, before reading those flags.
void directory_resolve_names(struct directory *directory);

struct hash directory_fingerprint(const struct directory *directory);
// Returns the valid records, sorted for comparison with a peer. The result may be used until the directory
// changes.
struct reconcile_view directory_live(struct directory *directory);

const char *directory_outcome_text(int outcome);

struct directory_token_uses {
    uint32_t count;                      // nodes that joined with the token, at any of its peers
    const struct directory_record *last; // the latest admission, or NULL
};

// Counts the nodes that joined with `invite` or its siblings, without the node `except`, which may be NULL.
struct directory_token_uses directory_count_token_uses(const struct directory *directory,
                                                       const struct directory_record *invite,
                                                       const struct node_id *except);

#endif
