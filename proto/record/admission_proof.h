// admission_proof.h - the joining node's two signatures in an admission.
//
// The node's key signs "katydid-admission-1\0" | invite id 32 | node key 32 | runner key 32 | use 4 | time 8
// | name. This is its consent: nobody else can admit that node key again. The token's key signs the same
// bytes followed by the consent. This is the proof that the node held the token. The inviting node has
// neither key, so it can neither invent a node nor sign variants of an admission.
#ifndef PROTO_RECORD_ADMISSION_PROOF_H
#define PROTO_RECORD_ADMISSION_PROOF_H

#include "proto/record/authority_records.h"

// Sets the admission's `consent` and `proof`. They cover `requested_name` if that is set, and else `name`.
void admission_proof_sign(struct admission *admission, const struct secret_key *token,
                          const struct secret_key *node);
// Returns true if the admitted node's key and the invite's token made the two signatures, and the admission
// has the name that was signed or that the invite dictates.
bool admission_proof_verify(const struct admission *admission, const struct invite *invite) WARN_UNUSED;

#endif
