// support_nodes.h - builds signed records about nodes: invites, admissions, keys and node records.
//
// Node keys come from support_signer(). Names are valid, salts are fixed and every weight is 100.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_NODES_H
#define TESTS_UNIT_SUPPORT_SUPPORT_NODES_H

#include "tests/unit/support/support_trust.h"

enum { SUPPORT_TOKEN = 0xd4 }; // number of the token key with which admissions are proved

struct support_envelope { // one signed record; free with support_envelope_deinit
    struct buffer bytes;
    struct record_id id;
};

void support_envelope_deinit(struct support_envelope *envelope);
struct node_id support_id(uint8_t number);

// Signs a node record for node number `node`. `labels` may be NULL for no labels.
struct support_envelope support_sign_node(const struct envelope_signer *operator_, uint8_t node,
                                          const struct labels *labels, uint64_t serial,
                                          uint64_t authority_number);
struct support_envelope support_sign_expulsion(const struct envelope_signer *operator_, uint8_t node,
                                               uint64_t authority_number);
struct support_envelope support_sign_invite(const struct envelope_signer *operator_,
                                            const struct invite *invite);
// Adds a proof by SUPPORT_TOKEN, unless the admission has one.
struct support_envelope support_sign_admission(const struct envelope_signer *inviter,
                                               const struct admission *admission);
struct support_envelope support_sign_keys(const struct envelope_signer *node,
                                          const struct record_id *admission, uint64_t serial);
// Signs the admission with `token` and with its node's key, which must come from support_signer().
void support_prove(struct admission *admission, const struct secret_key *token);

#endif
