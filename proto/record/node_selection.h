// node_selection.h - which nodes a job selected before its last edits.
//
// A run of a `spread: all` job has a task on each node that the job selected when the run was caused. A node
// cannot look that up in the earlier versions: an attached worker gets only those that select it, and none
// that was replaced while it was offline. So each version lists the selections before its own.
#ifndef PROTO_RECORD_NODE_SELECTION_H
#define PROTO_RECORD_NODE_SELECTION_H

#include "proto/record/definition.h"

extern const struct codec_record node_selection_record; // of a struct definition_selection

// Sets `nodes_since` and `selections` of an edit of `before`, whose `stamp` is set. `definition` may then
// point to `selections` and into `before`.
void node_selection_inherit(struct definition *definition, const struct definition *before,
                            struct definition_selection selections[LIMIT_SELECTION_COUNT_MAX]);
// Returns true if `definition` lists only what node_selection_inherit() gives it, perhaps without the oldest.
bool node_selection_is_inherited(const struct definition *definition, const struct definition *before);
// Sets `*ret` to a copy that borrows from `definition`, with the selection that was in force at wall time
// `at_ms`. Returns false if that is more than LIMIT_SELECTION_COUNT_MAX selections ago. Otherwise the oldest
// listed selection stands for the ones before it, as the current one does in 1.1. An edit by 1.1 drops the
// list.
bool node_selection_at(const struct definition *definition, int64_t at_ms, struct definition *ret);

#endif
