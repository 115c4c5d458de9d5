// verified_records.h - the records that the runner has verified itself, and their files in DIR/runner.
//
//     pin         the identity of the fleet and this node; written by init or join
//     authority   genesis and the authority log (crdt/authority_log.h)
//     node        the records that prove this node's name and labels. Once present, only an operator's
//                 node record changes them, because a compromised network process holds the node's key
//     floors      the rollback guard: the current state of each job (rollback_guard.h)
//
// Definitions, secrets, run requests, events and the records of other nodes (which sign upstream results) are
// kept in memory only, and requested again when needed (NEED).
//
// The network process may send records at any time. Each is checked by the same rules as everywhere else
// (crdt/permission_check.h), and either advances the state or has no effect.
#ifndef NODE_RUNNER_TRUST_VERIFIED_RECORDS_H
#define NODE_RUNNER_TRUST_VERIFIED_RECORDS_H

#include "crdt/node_directory.h"
#include "crdt/permission_check.h"
#include "node/runner/trust/definition_cache.h"
#include "node/runner/trust/fleet_pin.h"
#include "node/runner/trust/rollback_guard.h"
#include "node/runner/trust/trigger_proofs.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"

struct verified_records {
    struct pin pin;
    struct node_id self;
    struct authority_log authority;
    struct append_log authority_file;
    uint64_t spare_bytes; // size of its spare copy when it was opened, or 0 if that was missing or damaged
    struct directory directory;
    struct append_log node_file;
    struct rollback_guard rollback;
    struct definition_cache definitions;
    struct definition_cache outlines; // by their own ids
    struct definition_cache outlined; // the same, by the definition ids that their signers claim
    struct definition_cache secrets;  // still encrypted
    struct directory others;          // other nodes that sign events and results; in memory only
    struct proofs proofs;
};

// The result of checking one record, sent back as FRAME_RECORD_ACK.
struct verified_answer {
    struct hash record; // record id, or zero if the signer is unknown
    bool ok;            // false if the record was refused
    struct reason reason;
};

// Input of verified_create, which `katydid init` and `katydid join` call to write the first files in
// DIR/runner. It returns 0 or -errno. The caller must already have verified the records. They are the fleet's
// genesis record, the authority log in order, and the proof of this node's membership: either its node record
// or the chain of invites and admissions that leads to it.
struct verified_initial {
    struct pin pin;
    struct bytes genesis;
    const struct bytes *authority;
    size_t authority_count;
    const struct bytes *node;
    size_t node_count;
};
int verified_create(int runner_directory, const struct verified_initial *initial) WARN_UNUSED;

// Loads the files in DIR/runner. Returns false, with a reason, if one is missing or damaged.
bool verified_open(struct verified_records *verified, int runner_directory,
                   struct reason *ret_reason) WARN_UNUSED;
// Closes the files. May be called even if verified_open failed.
void verified_close(struct verified_records *verified);
// Returns the number of bytes skipped as corrupt or truncated when the files were opened.
uint64_t verified_lost_bytes(const struct verified_records *verified);

// Verifies and stores one record; `ret_answer` says whether it was accepted. Returns 0, or -errno on a write
// error.
int verified_feed(struct verified_records *verified, struct bytes envelope,
                  struct verified_answer *ret_answer);
// Verifies and stores the upstream result in a FRAME_PROOF.
void verified_add_result(struct verified_records *verified, const struct frame *frame,
                         struct verified_answer *ret_answer);
// Returns a verified node with its latest labels and expulsions, or NULL.
const struct directory_node *verified_find_node(const struct verified_records *verified,
                                                const struct node_id *id);
bool verified_is_unsynced(const struct verified_records *verified);
// Syncs all accepted records to disk. Returns 0 or -errno.
int verified_sync(struct verified_records *verified) WARN_UNUSED;

// Returns a verified node, even a revoked one, or NULL.
const struct directory_node *verified_node(const struct verified_records *verified, const struct node_id *id);
// Returns this node's directory entry, or NULL if no verified record describes this node yet. In that case no
// job may run here.
const struct directory_node *verified_self(const struct verified_records *verified);

// Rewrites the files in which verified_open found damage, and updates the spare copies of the pin and the
// authority log. The network process sends the other records again. Returns true if there was damage.
bool verified_repair(struct verified_records *verified);
// Appends the records that make this node a member of its fleet, each as {id, size u32, envelope}.
void verified_export_identity(const struct verified_records *verified, struct buffer *out);

#endif
