// invite_tokens.h - the index of the node directory by invite token, so that no question about one token
// scans all records.
//
// It only grows. The directory builds it anew whenever a record becomes invalid.
#ifndef CRDT_INVITE_TOKENS_H
#define CRDT_INVITE_TOKENS_H

#include "crdt/directory_node.h"

struct invite_tokens {
    struct tree entries;
};

void invite_tokens_init(struct invite_tokens *tokens);
void invite_tokens_deinit(struct invite_tokens *tokens); // safe on a zeroed struct

void invite_tokens_add_invite(struct invite_tokens *tokens, const struct authority_log *log,
                              const struct directory_record *invite);
// Call before the admission is added to `node`.
void invite_tokens_add_admission(struct invite_tokens *tokens, const struct directory_node *node,
                                 const struct directory_record *admission);

// Returns true if there is an invite with the same token and zero uses, signed by the same key or by one
// without restrictions.
bool invite_tokens_is_revoked(const struct invite_tokens *tokens, const struct directory_record *invite);
// Returns the number of nodes that have joined with `invite` or its siblings.
uint32_t invite_tokens_count_nodes(const struct invite_tokens *tokens, const struct directory_record *invite);

#endif
