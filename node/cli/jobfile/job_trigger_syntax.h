// job_trigger_syntax.h - parses, checks and prints the job-file keys for triggers and blackouts. The key
// table in job_keys.h calls these functions.
#ifndef NODE_CLI_JOBFILE_JOB_TRIGGER_SYNTAX_H
#define NODE_CLI_JOBFILE_JOB_TRIGGER_SYNTAX_H

#include "node/cli/jobfile/job_reading_state.h"

// Allowed senders of an event, in the order of enum definition_from
#define JOB_TRIGGER_SOURCES "operators|nodes|any"
// If an `every` trigger's start time (anchor_ms) has this value, it is omitted from YAML output
#define JOB_TRIGGER_NO_ANCHOR INT64_MIN

job_reading_key job_trigger_read_cron, job_trigger_read_daily, job_trigger_read_weekly,
    job_trigger_read_expires, job_trigger_read_source, job_trigger_read_boot, job_trigger_check_every,
    job_trigger_check_file, job_trigger_check_after, job_trigger_check_blackout;

// Each of these functions appends one setting of a trigger as YAML. `record` is a struct definition_trigger.
void job_trigger_print_anchor(struct buffer *out, const void *record);
void job_trigger_print_source(struct buffer *out, const void *record);
void job_trigger_print_boot(struct buffer *out, const void *record);
bool job_trigger_read_window(struct job_reading *reading, const struct job_file_node *node);
void job_trigger_print_window(struct buffer *out, const void *record);
void job_trigger_print_wait(struct buffer *out, const void *record);
// Each of these functions appends one setting of a job as YAML. `record` is a struct definition.
void job_trigger_print_expires(struct buffer *out, const void *record);
void job_trigger_print_blackouts(struct buffer *out, const void *record);

// Records a syntax error in a trigger, pointing to the offending column, and returns false. If the trigger
// came from the command line and so has no file position, the column is put into the message instead.
bool job_trigger_fail(struct job_reading *reading, struct job_file_position place,
                      const struct trigger_error *error);
// Returns true if the anchor of an `every` trigger, the time from which its intervals count, was chosen
// automatically rather than written by the user. The definition must already be signed.
bool job_trigger_has_chosen_anchor(const struct definition *definition,
                                   const struct definition_trigger *trigger);

#endif
