// exported_jobs.h - keeps track of who has signed the jobs that the user exports.
//
// If such a key is restricted, or is revoked later, `apply` asks before it changes one of those jobs, until
// the user declares with `--accept exports:KEY` that the files are gone. The marks are in the key directory
// (seen_versions.h). A doubt that exists at the export also goes into the file, as `signed_by`, so that it
// reaches other machines and fleets.
#ifndef NODE_CLI_CLIENT_EXPORTED_JOBS_H
#define NODE_CLI_CLIENT_EXPORTED_JOBS_H

#include "node/cli/client/sign_gate.h"

void exported_remember(const struct trust *trust, const struct definition *job, const struct node_id *author);
// Appends `signed_by` to the YAML of a job whose author is restricted or may no longer define it, or that is
// unproven. Each command that prints a stored version as YAML must call this, because `apply` cannot tell
// where a text comes from.
void exported_print_author(const struct trust *trust, const struct gate_origin *origin, struct buffer *yaml);
// Returns true if the user has exported a version of the job from the signer of `version`, and that is
// another key.
bool exported_is_foreign(const struct signer *signer, const struct trust_definition *version);
// Returns the origin of a file's job: the most doubtful other key that it may come from, or else GATE_TYPED.
// `signed_by` is the value of that key in the file, or NULL.
struct gate_origin exported_find_origin(const struct signer *signer, const struct definition *job,
                                        const char *signed_by);

#endif
