// result.h - prints the output of `--json`: one document, or one line per item of a stream.
//
// Key names are a public interface: scripts rely on them. node/io/json builds the values.
#ifndef NODE_CLI_OUTPUT_RESULT_H
#define NODE_CLI_OUTPUT_RESULT_H

#include "node/io/json/json_document.h"

// Both functions print JSON to stdout and release the caller's reference.
void document_print(json_t *document);
// Prints one compact line and flushes it, for readers that follow the stream.
void document_print_line(json_t *item);

#endif
