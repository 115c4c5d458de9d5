// shown_versions.h - remembers which versions and deletions of a job or secret the user has seen, whoever has
// signed them.
//
// Records are ranked as in the job table: by incarnation, then version, then stamp. What the agent says about
// a record does not count. One that has become void since it was seen causes one question at the gate.
#ifndef NODE_CLI_CLIENT_SHOWN_VERSIONS_H
#define NODE_CLI_CLIENT_SHOWN_VERSIONS_H

#include "node/cli/client/trust_verification.h"

struct table_record;

// Remembers a verified record that sets or deletes a job, if it is authorized, or a secret, if it ever was.
// Only `is_of_history` marks the stamp; other callers must raise SEEN_DEFINITION or SEEN_SECRET for that.
void shown_add(const struct trust *trust, struct bytes record, bool is_of_history);
// Returns true if the user has seen a record that outranks `job`.
bool shown_outranks(const struct trust *trust, const struct definition *job);
// The same for the highest record of a secret, or NULL if there is none.
bool shown_outranks_secret(const struct trust *trust, const char *namespace_name, const char *name,
                           const struct table_record *newest);
// If `record` is outranked, forgets the records of its job or secret that were seen so far. Call when the
// agent has confirmed a record of the user, whose stamp then takes over. Like any mark, the waiver holds
// from the next command on, so it also covers what this command adds afterwards.
void shown_waive(const struct trust *trust, struct bytes record);

#endif
