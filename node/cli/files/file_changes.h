// file_changes.h - names the attached files that an edit changes, for `files.changes` of the definition.
//
// The manifest of a job's last upload is cached beside the operator's key. Without it, the archive is read
// from the fleet.
#ifndef NODE_CLI_FILES_FILE_CHANGES_H
#define NODE_CLI_FILES_FILE_CHANGES_H

#include "node/cli/client/session.h"
#include "node/cli/jobfile/job_schema_parser.h"

// Sets the note, in `arena`, if the hashed `job` replaces the files of `base`, or says why it cannot. Uses a
// connection of its own.
void file_changes_note(const struct session *session, struct job_schema_job *job,
                       const struct definition *base, struct arena *arena);
// Caches the job's manifest, if it has one. A failure costs only a later download.
void file_changes_remember(const struct session *session, const struct job_schema_job *job);

#endif
