// chain_proof.h - checks a chain run against the signed definitions before anything is signed for its steps.
//
// The agent chooses the rows, and could otherwise have the user start or cancel any job.
#ifndef NODE_CLI_CLIENT_CHAIN_PROOF_H
#define NODE_CLI_CLIENT_CHAIN_PROOF_H

#include "node/cli/client/chain_view.h"
#include "node/cli/client/session.h"

struct chain_proof {      // of one row of a view
    uint64_t incarnation; // 0 unless the job exists, and is the first or depends on a proven step
    bool is_at_most_once;
    bool follows_named; // it depends on the job that the user means, directly or not
};

// Sets *ret_proofs to one item for each row, which the caller frees even after a failure. Fails unless
// `named`, the job that the user means, is proven. Returns a command_status and prints errors.
int chain_proof_check(struct session *session, const struct chain_view *view, const char *named,
                      struct chain_proof **ret_proofs) WARN_UNUSED;

#endif
