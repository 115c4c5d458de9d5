// channel.h - a channel is a job: its definition, made from what a person typed, and read back.
//
// It lives in the namespace DEFINITION_CHANNELS and waits for news (node/core/trigger/news_trigger.h), or is
// due every so often where it is a heartbeat. Its command is `katydid notify send`, which reads the
// destination from its input. So it is signed, exported, paused, taken over and looked into like any other
// job.
#ifndef NODE_CLI_NOTIFY_CHANNEL_H
#define NODE_CLI_NOTIFY_CHANNEL_H

#include "node/cli/command_line.h"
#include "node/cli/job/job_schema.h"

// "notify/NAME". A command_status, said on stderr.
int channel_job_name(const char *typed, char ret_job[NAME_JOB_ROOM]) WARN_UNUSED;
// Of `notify add NAME TO` and its options. A command_status, said on stderr.
int channel_read(const struct command_line *line, struct arena *arena,
                 struct job_schema_job *ret_job) WARN_UNUSED;
bool channel_is(const struct definition *definition); // then its destination is its standard_input

#endif
