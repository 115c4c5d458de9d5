// result.h - prints the result of a command, as text or, with --json, as a document.
//
// A command collects its result, and gives RESULT_SHOW() two ways to render it, of which only one runs. With
// --json, stdout holds nothing else: print_line(), which reports the steps that lead to a result, then writes
// to stderr. Warnings go to stderr in both forms. Key names are a public interface: scripts rely on them.
#ifndef NODE_CLI_OUTPUT_RESULT_H
#define NODE_CLI_OUTPUT_RESULT_H

#include "node/io/json/json_document.h"

struct control_reply;

void result_select_json(void); // for the rest of the process
// Only for commands that send other requests or read their data differently for each form.
bool result_is_json(void);

// Each of these evaluates `document` or `part`, a new reference, with --json, and otherwise the call `text`.
#define RESULT_SHOW(document, text) (result_is_json() ? result_write(document) : (void)(text))
// For a result that arrives in parts. Appends `part` to an array, or adds its keys to an object. If `result`
// is NULL, prints `part` as one line of a stream.
#define RESULT_ADD(result, part, text) (result_is_json() ? result_add(result, part) : (void)(text))
// Ends a result whose text has been printed part by part.
#define RESULT_FINISH(document) RESULT_SHOW(document, 0)
// For advice and progress, which a script does not need. Never for a warning or a failure.
#define RESULT_HINT(text) (result_is_json() ? (void)0 : (void)(text))

void result_write(json_t *document);           // prints JSON even without --json, and takes the reference
void result_add(json_t *result, json_t *part); // for RESULT_ADD()

// For text that is made from a document. Returns the string at `key`, or NULL.
const char *result_text(const json_t *object, const char *key);
// Returns "a, b and 7 more" for an array of strings. The caller frees it.
char *result_join(const json_t *texts, size_t count_max);

// Returns a new {"items", "complete", "unreachable"}, and takes the reference to `items`. `end` is the final
// reply of the query.
json_t *result_list(json_t *items, bool is_complete, const struct control_reply *end);

// With --json, prints `message` and returns COMMAND_USAGE. Otherwise returns COMMAND_DONE.
int result_refuse_json(const char *message) WARN_UNUSED;

#endif
