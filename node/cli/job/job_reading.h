// job_reading.h - the state of one job while its keys (job_keys.h) are being read.
#ifndef NODE_CLI_JOB_JOB_READING_H
#define NODE_CLI_JOB_JOB_READING_H

#include "node/cli/job/job_schema.h"
#include "node/cli/job/job_value.h"
#include "node/cli/job/zone_file.h"

struct job_reading {
    struct job_value value;
    const struct job_schema_context *context;
    struct job_schema_job *job;
    struct definition *definition;       // of the job
    struct definition_trigger *triggers; // of the job
    struct definition_trigger *trigger;  // the one being read; NULL while the key is not a trigger
    struct job_file_place trigger_places[LIMIT_TRIGGER_COUNT_MAX];
    struct zone_file zone; // the definition's, for times without an offset
    bool has_spread;       // somebody wrote it
};

// Stores the meaning of `node` in the definition. Returns false with the error filled in if it is invalid.
typedef bool job_reading_key(struct job_reading *reading, const struct job_file_node *node);

// Fills the error with what is wrong at the node, and returns false.
bool job_reading_refuse(struct job_reading *reading, const struct job_file_node *node, const char *format,
                        ...) PRINTF_LIKE(3, 4);
// A point in time; without an offset it is local to the job's zone.
bool job_reading_instant(struct job_reading *reading, const struct job_file_node *node, int64_t *ret_ms);

#endif
