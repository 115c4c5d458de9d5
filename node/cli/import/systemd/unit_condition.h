// unit_condition.h - converts a unit's Condition...= and Assert...= settings to shell tests.
//
// All ordinary conditions must hold, plus at least one of those prefixed with |. File conditions use test(1)
// and run as the job's user. All others call `systemd-analyze condition`. Source: systemd.unit(5),
// "Conditions and Asserts".
#ifndef NODE_CLI_IMPORT_SYSTEMD_UNIT_CONDITION_H
#define NODE_CLI_IMPORT_SYSTEMD_UNIT_CONDITION_H

#include "node/cli/import/import_result.h"
#include "node/cli/import/systemd/unit_file.h"

// Returns one shell command that tests all settings starting with `kind` ("Condition" or "Assert"), or NULL
// if there are none. Settings that cannot be converted are not marked as used, so they are later reported as
// dropped.
const char *unit_condition_line(struct unit_file *unit, const char *kind);

// Adds the unit's Condition...= settings to the job's `when:` key, which is checked before each run.
void unit_condition_add(struct import_result_job *job, struct unit_file *unit);

#endif
