// unit_condition.h - the Condition...= and Assert...= of a unit as tests for the shell.
//
// All have to hold, and of those with a | one. Files are looked at by test(1), with the rights of the job's
// user; what only systemd can judge is asked of `systemd-analyze condition`. Source: systemd.unit(5),
// "Conditions and Asserts".
#ifndef NODE_CLI_JOB_UNIT_CONDITION_H
#define NODE_CLI_JOB_UNIT_CONDITION_H

#include "node/cli/job/carried.h"
#include "node/cli/job/unit_file.h"

// One line for the shell of all settings that begin with `kind`, "Condition" or "Assert"; NULL: there are
// none. Those that cannot be said are not marked as used.
const char *unit_condition_line(struct unit_file *unit, const char *kind);

// Adds the conditions of the unit to the `when` of the job.
void unit_condition_add(struct carried_job *job, struct unit_file *unit);

#endif
