// why_values.h - the inputs that a run took from upstream runs, and the values that it wrote itself.
#ifndef NODE_CLI_COMMANDS_HISTORY_WHY_VALUES_H
#define NODE_CLI_COMMANDS_HISTORY_WHY_VALUES_H

#include "node/cli/client/client.h"
#include "node/cli/output/result.h"

struct definition;

// Adds "inputs" and "outputs" to `document`: lists of {name, value, node, from}. `node` names the task's node
// if the run has tasks, and `from` is the JOB.KEY of an input. The inputs are those that `definition` names,
// which may be NULL. `run` is the run or one of its tasks; if NULL, both lists are empty. Sends requests on
// `client`.
void why_values_add(struct client *client, const struct definition *definition, const struct run_id *run,
                    json_t *document);
// Prints a line for each entry of those lists.
void why_values_print(const json_t *document);

#endif
