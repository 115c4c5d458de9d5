// attach_choices.h - remembers which paths and excludes the user has chosen for a job's attached files.
//
// In a record they are only labels, and its signer could have changed them to get at a private file. So local
// files are read by values from a record only if they are those of the user's last upload, or if the user
// confirms them. The marks are in the key directory (seen_versions.h). The checks return a command_status and
// print errors to stderr.
#ifndef NODE_CLI_CLIENT_ATTACH_CHOICES_H
#define NODE_CLI_CLIENT_ATTACH_CHOICES_H

#include "node/cli/client/sign.h"

void attach_choices_note_upload(struct seen_versions *seen, const struct definition *job); // from local files
// Call when a record becomes a job file, from which the user can remove `content`.
void attach_choices_note_export(struct seen_versions *seen, const struct definition *job);

// For `set --attach`: fails if `job` would inherit other excludes from `base` than the user's.
int attach_choices_check_options(const struct signer *signer, const struct definition *job,
                                 const struct definition *base) WARN_UNUSED;
// For a job file whose paths are read: asks if they may be somebody else's choice, from the version `base`
// that is being edited or, if that is NULL, from any export.
int attach_choices_check_file(const struct signer *signer, const struct definition *job,
                              const struct definition *base) WARN_UNUSED;

#endif
