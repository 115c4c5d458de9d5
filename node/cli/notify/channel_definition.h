// channel_definition.h - builds the job definition of an alert channel from the command line, and recognizes
// such jobs.
//
// An alert channel is an ordinary job in the namespace DEFINITION_CHANNELS. Alerts trigger it
// (node/core/scheduling/alerts/alert_trigger.h), except for a heartbeat channel, which runs periodically. Its
// command is `katydid notify send`, which reads the destination from standard input. A channel can therefore
// be signed, exported, paused, taken over and inspected like any other job.
#ifndef NODE_CLI_NOTIFY_CHANNEL_DEFINITION_H
#define NODE_CLI_NOTIFY_CHANNEL_DEFINITION_H

#include "node/cli/command_line_parser.h"
#include "node/cli/jobfile/job_schema_parser.h"

// Converts a channel name to its job name, "notify/NAME". Returns a command_status and prints errors to
// stderr.
int channel_job_name(const char *typed, char ret_job[NAME_JOB_SIZE]) WARN_UNUSED;
// Builds the channel's job from `notify add NAME TO` and its options. Returns a command_status and prints
// errors to stderr.
int channel_read(const struct command_line *line, struct arena *arena,
                 struct job_schema_job *ret_job) WARN_UNUSED;
// Returns true if the job is an alert channel. Its destination is then in `standard_input`.
bool channel_is(const struct definition *definition);

#endif
