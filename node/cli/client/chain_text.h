// chain_text.h - describes a chain run, for people and as JSON.
#ifndef NODE_CLI_CLIENT_CHAIN_TEXT_H
#define NODE_CLI_CLIENT_CHAIN_TEXT_H

#include "node/cli/client/chain_view.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"

struct print_text chain_text_id(const struct chain_view *view);   // short, or "-" if no run has begun it
struct print_text chain_text_name(const struct chain_view *view); // "chain run 41aa07c2 of extract"
// Returns the state of a step, or of the chain run's own row, in one or two words.
const char *chain_text_state(const struct control_run *row);
// Returns the name, the outcome and the next command in one sentence, which the caller frees.
char *chain_text_summary(const struct chain_view *view);
json_t *chain_text_document(const struct chain_view *view); // a new reference

#endif
