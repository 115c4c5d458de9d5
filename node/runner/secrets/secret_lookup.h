// secret_lookup.h - decrypts a secret for a command on this node, from records that the runner has verified.
//
// The rollback guard names the current record of each secret, so the network process cannot present an
// earlier value. The runner's key is read from its file for each lookup and then wiped, so that no child
// process inherits it.
#ifndef NODE_RUNNER_SECRETS_SECRET_LOOKUP_H
#define NODE_RUNNER_SECRETS_SECRET_LOOKUP_H

#include "node/runner/trust/verified_records.h"
#include "proto/record/secret_record.h"

enum secret_lookup_outcome {
    SECRET_LOOKUP_FOUND = 0,
    SECRET_LOOKUP_UNKNOWN,       // there is no such secret, or it was deleted
    SECRET_LOOKUP_NOT_SEALED,    // this node is not a recipient; `katydid secret sync` adds it
    SECRET_LOOKUP_SIGNER_DENIED, // the signer was revoked, restricted or has expired; see `permission`
    SECRET_LOOKUP_NEED,          // request the record `needed` from the network process, then look up again
    SECRET_LOOKUP_UNREADABLE,    // the runner's key file is missing or damaged, or does not decrypt the value
};

struct secret_lookup {
    const char *namespace_name, *name;
    int64_t wall_ms;
    struct hash needed;         // output, for SECRET_LOOKUP_NEED
    enum permission permission; // output, for SECRET_LOOKUP_SIGNER_DENIED
};

// Decrypts the secret into `ret_value`, which the caller must wipe with secret_value_wipe(). With a NULL
// `ret_value` it only checks the records, and never returns SECRET_LOOKUP_UNREADABLE.
enum secret_lookup_outcome secret_lookup(struct verified_records *verified, struct secret_lookup *lookup,
                                         struct secret_value *ret_value) WARN_UNUSED;

#endif
