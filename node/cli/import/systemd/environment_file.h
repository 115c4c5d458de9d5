// environment_file.h - generates shell code that reads the EnvironmentFile= settings of a service at run
// time.
//
// A file is never copied, because it often holds secrets and every node can read a definition. The shell
// cannot source it either: systemd allows blanks in an unquoted value, expands and executes nothing, and
// ignores lines that are not assignments. The generated code therefore parses it with awk. Source:
// systemd.exec(5).
#ifndef NODE_CLI_IMPORT_SYSTEMD_ENVIRONMENT_FILE_H
#define NODE_CLI_IMPORT_SYSTEMD_ENVIRONMENT_FILE_H

#include "node/cli/import/import_result.h"
#include "node/cli/import/systemd/unit_file.h"

// Appends the code to `out`, for a shell with `set -ef`. The job's user must already be set. Returns NULL, or
// an error message if a file's path cannot be determined.
const char *environment_file_add_readers(struct import_result_job *job, struct unit_file *service,
                                         struct buffer *out);

#endif
