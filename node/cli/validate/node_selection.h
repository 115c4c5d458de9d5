// node_selection.h - checks the nodes that `exec` and `submit` select, before anything is signed.
//
// A job may name a node that joins later. One-off work starts at once, so an unknown name is a mistake, and a
// mistyped exclusion would run the command on the very node that was to be spared.
#ifndef NODE_CLI_VALIDATE_NODE_SELECTION_H
#define NODE_CLI_VALIDATE_NODE_SELECTION_H

#include "node/cli/command_line_parser.h"
#include "node/cli/validate/resource_demand.h"

// Returns a command_status: COMMAND_NOT_FOUND for a name or label that no node has, and COMMAND_FAILED if
// selected nodes are known to lack a feature that the definition needs. Fills `nodes` if necessary.
int node_selection_check(struct session *session, const struct definition *definition,
                         struct demand_nodes *nodes) WARN_UNUSED;

// `exec` also takes selectors that a job cannot have: several --node, patterns of names, --where K!=V.

// Returns `line` without those selectors. The result borrows from `line` and `arena`.
struct command_line node_selection_strip(const struct command_line *line, struct arena *arena);
// Sets the definition's `selectors`, and allows workers if --node matches one. Returns a command_status:
// COMMAND_NOT_FOUND if a selector matches no node. Before signing, clear them or call node_selection_keep().
int node_selection_narrow(struct session *session, const struct command_line *line, struct arena *arena,
                          struct definition *definition) WARN_UNUSED;
// Makes the definition need the feature for its `selectors`. Returns a command_status.
int node_selection_keep(struct session *session, struct arena *arena,
                        struct definition *definition) WARN_UNUSED;

#endif
