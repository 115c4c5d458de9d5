// job_selection.h - selects jobs by the names and patterns in a command's arguments.
//
// In a pattern, `*` stands for any characters and `?` for one. Like a name, a pattern without a slash is in
// the default namespace. Alert channels match only if their namespace is spelled out, so that `rm '*/*'` does
// not switch off the alerts.
#ifndef NODE_CLI_CLIENT_JOB_SELECTION_H
#define NODE_CLI_CLIENT_JOB_SELECTION_H

#include "node/cli/client/session.h"

bool job_selection_is_pattern(const char *typed);
// Returns true if `job` ("namespace/name") matches one of the arguments.
bool job_selection_has(const struct command_line *line, const char *job);
// Lists the selected jobs, sorted and each once. Returns a command_status and prints errors; an argument that
// selects no job gives COMMAND_NOT_FOUND. `names` must be zeroed, and be released even after a failure.
int job_selection_list(const struct command_line *line, struct session *session,
                       struct job_view_names *names) WARN_UNUSED;
void job_selection_deinit(struct job_view_names *names);
// Prints that no job matches `typed`, and returns COMMAND_NOT_FOUND.
int job_selection_refuse(const char *typed);

#endif
