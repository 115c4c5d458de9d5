// shown_versions.h - remembers which versions and deletions of a job or secret the user has seen, whoever has
// signed them.
//
// Records are ranked as in the job table: by incarnation, then version, then stamp. What the agent says about
// a record does not count. One that has become void since it was seen causes one question at the gate.
#ifndef NODE_CLI_CLIENT_SHOWN_VERSIONS_H
#define NODE_CLI_CLIENT_SHOWN_VERSIONS_H

#include "node/cli/client/trust_verification.h"

struct table_record;

enum shown_source {
    SHOWN_CURRENT, // the agent presents the record as a part of its table
    SHOWN_HISTORY, // `history` lists it
    // The user has signed it, and no agent has refused it. If it is outranked, the user has waived the
    // ranks that were seen so far.
    SHOWN_OWN,
};

// Raises all marks for a verified record. Only one that sets or deletes a job or secret is ranked.
void shown_add(const struct trust *trust, struct bytes record, enum shown_source source);
// Returns true if the user has seen a later record of the job than `version`, by rank or by stamp.
bool shown_outranks(const struct trust *trust, const struct trust_definition *version);
// The same for the highest record of a secret, or NULL if there is none.
bool shown_outranks_secret(const struct trust *trust, const char *namespace_name, const char *name,
                           const struct table_record *newest);

#endif
