// rollout_json.h - the JSON of a job's rollout, and the words that it shares with `show` and the metrics.
#ifndef NODE_IO_JSON_ROLLOUT_JSON_H
#define NODE_IO_JSON_ROLLOUT_JSON_H

#include "node/io/json/json_object.h"
#include "proto/local/control_protocol.h"

const char *rollout_json_state(enum control_rollout_state state);
const char *rollout_json_phase(enum rollout_phase phase);
// Returns a text like "v3 on 498, v2 on 2 (offline)", which the caller frees.
char *rollout_json_summary(const struct control_rollout *rollout);
// Writes the key `rollout`, if the job has one.
void rollout_json_describe(struct object job, const struct control_rollout *it);

#endif
