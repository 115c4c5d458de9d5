// result.h - prints the result of a command, as text or, with --json, as a document.
//
// A command takes one path for both forms: it prints its text to stdout, and hands its document to
// RESULT_PRINT(). Without --json the document is never built. With it, stdout leads to /dev/null except for
// documents, so no text can get between them. Key names are a public interface: scripts rely on them.
#ifndef NODE_CLI_OUTPUT_RESULT_H
#define NODE_CLI_OUTPUT_RESULT_H

#include "node/io/json/json_document.h"

struct control_reply;

// Selects JSON for the rest of the process. Returns a command_status and prints errors to stderr.
int result_select_json(void) WARN_UNUSED;
// Only for commands that send other requests or read their data differently for each form.
bool result_is_json(void);
// While `is_shown`, stdout works as without --json: for an editor, or for output that has only one form.
void result_show_text(bool is_shown);

// Each of these evaluates `document` or `part`, a new reference, with --json, and otherwise the call `text`.
#define RESULT_SHOW(document, text) (result_is_json() ? result_write(document) : (void)(text))
// For a result that arrives in parts. Appends `part` to an array, or adds its keys to an object. If `result`
// is NULL, prints `part` as one line of a stream.
#define RESULT_ADD(result, part, text) (result_is_json() ? result_add(result, part) : (void)(text))
// Ends a result whose text has been printed part by part.
#define RESULT_FINISH(document) RESULT_SHOW(document, 0)
// For advice and progress, which a script does not need. Never for a warning or a failure.
#define RESULT_HINT(text) (result_is_json() ? (void)0 : (void)(text))

// Both take a new reference, and evaluate their arguments only with --json.
#define RESULT_PRINT(document)    (result_is_json() ? result_write(document) : (void)0)
#define RESULT_APPEND(list, item) (result_is_json() ? (void)json_array_append_new(list, item) : (void)0)

// These print JSON even without --json, and release the caller's reference.
void result_write(json_t *document);
void result_write_line(json_t *item); // one compact line of a stream

void result_add(json_t *result, json_t *part); // for RESULT_ADD()

// For text that is made from a document. Returns the string at `key`, or NULL.
const char *result_text(const json_t *object, const char *key);
// Returns "a, b and 7 more" for an array of strings. The caller frees it.
char *result_join(const json_t *texts, size_t count_max);

// Returns a new {"items", "complete", "unreachable"}, and takes the reference to `items`. `end` is the final
// reply of the query.
json_t *result_list(json_t *items, bool is_complete, const struct control_reply *end);

// Like print_notice(), for a note that belongs to the text and is left out with --json.
void result_notice(const char *format, ...) PRINTF_LIKE(1, 2);
// With --json, prints `message` and returns COMMAND_USAGE. Otherwise returns COMMAND_DONE.
int result_refuse_json(const char *message) WARN_UNUSED;

#endif
