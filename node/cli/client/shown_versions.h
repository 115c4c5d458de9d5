// shown_versions.h - remembers which versions and deletions of a job the user has seen, whoever has signed
// them.
//
// Records are ranked as in the job table, by incarnation and then by version. A signer chooses its stamp, and
// the agent the time of arrival, so neither counts. The marks (seen_versions.h) are kept for each grant of a
// signer, because revoking or narrowing a key can make its records void.
#ifndef NODE_CLI_CLIENT_SHOWN_VERSIONS_H
#define NODE_CLI_CLIENT_SHOWN_VERSIONS_H

#include "node/cli/client/trust_verification.h"

// Remembers a record whose signature the caller has verified, if it is an authorized version or deletion of a
// job.
void shown_add(const struct trust *trust, struct bytes record);
// Returns true if the user has seen a record that outranks `job`, by a key whose grant is still the same.
bool shown_outranks(const struct trust *trust, const struct definition *job);
// Disregards the records seen so far that outrank `job`, which the user is signing all the same.
void shown_waive(const struct trust *trust, const struct definition *job);

#endif
