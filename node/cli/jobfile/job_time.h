// job_time.h - chooses the time zone for times that a user enters about a job, and explains daylight saving
// effects.
//
// All commands that take a due time follow one rule: a time without an offset is in the zone given by --zone,
// else in the job's zone, else in this machine's. Output uses the same zone.
#ifndef NODE_CLI_JOBFILE_JOB_TIME_H
#define NODE_CLI_JOBFILE_JOB_TIME_H

#include "node/cli/command_line_parser.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/typed_time_parser.h"
#include "proto/record/definition.h"

enum {
    JOB_TIME_NOTE_SIZE = TYPED_TIME_NOTE_SIZE + 160,
};

// Returns true if the job's time zone is meaningful. A job that does not depend on local time stores UTC only
// as a placeholder.
bool job_time_has_zone(const struct definition *definition);
const char *job_time_zone_name(const struct definition *definition); // the job's zone, or else this machine's

// Opens the zone in which times are entered and shown. Uses this machine's zone if `definition` is NULL, or,
// with a notice, if the job's zone is not installed. Returns a command_status.
int job_time_open_zone(const struct command_line *line, const struct definition *definition,
                       struct zone_file *ret_zone) WARN_UNUSED;

// Writes a note for the user if a daylight saving change in `zone` skips or repeats the given time, and ""
// otherwise. The note says how the time was interpreted and, if `zone` is the job's zone, whether the job
// runs then. `definition` may be NULL.
void job_time_note(const struct definition *definition, const struct zone_file *zone,
                   const struct typed_time *time, char ret_text[JOB_TIME_NOTE_SIZE]);

#endif
