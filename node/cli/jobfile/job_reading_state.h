// job_reading_state.h - the state of one job while its keys (job_keys.h) are being read.
#ifndef NODE_CLI_JOBFILE_JOB_READING_STATE_H
#define NODE_CLI_JOBFILE_JOB_READING_STATE_H

#include "node/cli/jobfile/job_schema_parser.h"
#include "node/cli/jobfile/job_value.h"
#include "node/cli/jobfile/zone_file.h"

struct job_reading {
    struct job_value value;
    const struct job_schema_context *context;
    struct job_schema_job *job;
    struct definition *definition;       // the job's definition
    struct definition_trigger *triggers; // the job's triggers
    struct definition_trigger *trigger;  // the trigger being read, or NULL if the key is not a trigger
    struct job_file_position trigger_places[LIMIT_TRIGGER_COUNT_MAX];
    struct zone_file zone; // the job's time zone, for times without an offset
    bool has_spread;       // the `spread` key was given explicitly
};

// Parses the job-file value `node` and stores it in the job's definition. If the value is invalid, records an
// error and returns false.
typedef bool job_reading_key(struct job_reading *reading, const struct job_file_node *node);

// Records an error at the position of `node`. Always returns false.
bool job_reading_fail(struct job_reading *reading, const struct job_file_node *node, const char *format, ...)
    PRINTF_LIKE(3, 4);
// Returns the name of a job or event, or a pattern, with the file's namespace unless it includes one.
const char *job_reading_full_name(struct job_reading *reading, const char *name);
// Parses a point in time. A time without an offset is interpreted in the job's time zone.
bool job_reading_instant(struct job_reading *reading, const struct job_file_node *node, int64_t *ret_ms);
// Parses "yes" or "no".
bool job_reading_flag(struct job_reading *reading, const struct job_file_node *node, bool *ret_flag);

#endif
