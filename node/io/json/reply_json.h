// reply_json.h - the public JSON objects: one for each kind of reply in proto/local/control_protocol.h.
//
// `katydid X --json`, the HTTP API, its event streams and its OpenAPI document all come from here. Scripts
// rely on the keys: add new ones, but never rename or remove one or change its type.
// docs/reference/http-api.md states the conventions. Functions that return a json_t return a new reference.
#ifndef NODE_IO_JSON_REPLY_JSON_H
#define NODE_IO_JSON_REPLY_JSON_H

#include "node/io/json/json_document.h"
#include "proto/local/control_protocol.h"

extern const char *const reply_json_member_states[CONTROL_UNCONFIRMED + 1]; // indexed by enum control_state
extern const char *const reply_json_member_roles[2]; // indexed by control_member.is_worker
extern const char *const reply_json_voter_states[CONTROL_VOTER_EXPELLED + 1];

// Returns the JSON name of a kind of reply, such as "run", "member" or "end".
const char *reply_json_name(enum control_reply_kind kind);
json_t *reply_json_schema(enum control_reply_kind kind);

// Returns the JSON object of a reply. `only` is a comma-separated list of keys to write, or NULL for all; it
// is ignored for CONTROL_REPLY_END.
json_t *reply_json(const struct control_reply *reply, const char *only);
json_t *reply_json_run(const struct control_run *run);
json_t *reply_json_voters(const struct control_voters *voters);
json_t *reply_json_entry(const struct control_queue_entry *run); // null for NULL

// Adds `child` to `parent`, the object of an earlier reply, if it belongs there: the tasks of a fan-out run
// go into `tasks`, event-log entries into `event_log`, queue entries into `runs`. Returns false if the child
// is a top-level object instead. `parent` may be NULL.
bool reply_json_nest(json_t *parent, enum control_reply_kind parent_kind, const struct control_reply *child,
                     const char *only);

#endif
