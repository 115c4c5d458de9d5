// job_json.h - the JSON object of a job: its state, and the schedule and placement from its definition.
#ifndef NODE_IO_JSON_JOB_JSON_H
#define NODE_IO_JSON_JOB_JSON_H

#include "node/io/json/json_object.h"

// Describes a struct control_job. The definition is decoded but not verified: the command line verifies it
// beforehand. A job without a definition (a deleted job, or a change event) has only `name`, `incarnation`,
// `version` and `paused`.
object_description job_json_describe;

#endif
