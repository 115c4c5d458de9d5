// admission_proof.h - the joining node's signature in an admission, which shows that it held the invite
// token.
//
// The token's key signs "katydid-admission-1\0" | invite id 32 | node key 32 | runner key 32 | name. The
// inviting node never has that key, so it can neither invent a node nor change the keys or name of one.
#ifndef PROTO_RECORD_ADMISSION_PROOF_H
#define PROTO_RECORD_ADMISSION_PROOF_H

#include "proto/record/authority_records.h"

// Returns the proof for `admission`. It covers `requested_name` if that is set, and else `name`.
struct signature admission_proof_sign(const struct admission *admission, const struct secret_key *token);
// Returns true if admission->proof was made with the invite's token, and the admission has the name that was
// signed or that the invite dictates.
bool admission_proof_verify(const struct admission *admission, const struct invite *invite) WARN_UNUSED;

#endif
