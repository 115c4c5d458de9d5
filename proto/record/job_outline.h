// job_outline.h - the outline of a definition: where the job may run, but not what it runs.
//
// A worker judges the results of upstream jobs by their outlines (ledger/record_signer.h), because it may not
// read their definitions. The operator signs both at once, as neighbouring leaves of a group signature
// (signed_envelope.h). So any holder of a definition can derive the signed outline, peers store nothing more,
// and 1.0 sees an ordinary grouped record. Transient jobs, and definitions that 1.0 signed, have no outline.
#ifndef PROTO_RECORD_JOB_OUTLINE_H
#define PROTO_RECORD_JOB_OUTLINE_H

#include "proto/record/definition.h"
#include "proto/record/signed_envelope.h"

// Decodes the body of an outline. All other fields are zero. Returns 0 or DEFINITION_MALFORMED.
int outline_decode(struct bytes body, struct arena *arena, struct definition *ret) WARN_UNUSED;
void outline_encode(const struct definition *in, struct buffer *out); // both are in definition.c
// Like envelope_sign_all(), and also signs the outline of each definition.
void outline_sign_all(const struct envelope_signer *signer, struct envelope_draft *drafts, size_t count);
// Appends the signed outline of a definition that `key` has signed. Returns false if it has none.
bool outline_derive(const struct envelope *definition, const struct fleet_id *fleet,
                    const struct public_key *key, struct buffer *out);

#endif
