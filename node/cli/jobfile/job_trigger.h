// job_trigger.h - the functions that rows of job_keys.h use for triggers and blackouts.
#ifndef NODE_CLI_JOBFILE_JOB_TRIGGER_H
#define NODE_CLI_JOBFILE_JOB_TRIGGER_H

#include "node/cli/jobfile/job_reading.h"

#define JOB_TRIGGER_SOURCES   "operators|nodes|any" // the words for enum definition_from
#define JOB_TRIGGER_NO_ANCHOR INT64_MIN             // an anchor_ms that is not printed

job_reading_key job_trigger_read_cron, job_trigger_read_daily, job_trigger_read_weekly,
    job_trigger_read_expires, job_trigger_read_source, job_trigger_read_boot, job_trigger_check_every,
    job_trigger_check_file, job_trigger_check_after, job_trigger_check_blackout;

// `record` is a struct definition_trigger.
void job_trigger_print_anchor(struct buffer *out, const void *record);
void job_trigger_print_source(struct buffer *out, const void *record);
void job_trigger_print_boot(struct buffer *out, const void *record);
void job_trigger_print_wait(struct buffer *out, const void *record);
// `record` is a struct definition.
void job_trigger_print_expires(struct buffer *out, const void *record);
void job_trigger_print_blackouts(struct buffer *out, const void *record);

// Reports a parse error of a trigger at the right column and returns false. An option has no position in a
// file, so there the column becomes part of the message.
bool job_trigger_fail(struct job_reading *reading, struct job_file_position place,
                      const struct trigger_error *error);
// Returns true if the anchor of a signed `every` trigger was chosen automatically, not written by the user.
bool job_trigger_has_chosen_anchor(const struct definition *definition,
                                   const struct definition_trigger *trigger);

#endif
