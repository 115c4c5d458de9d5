// document.h - prints the output of `--json`: one document, or one line per item of a stream.
//
// Key names are a public interface: scripts rely on them. node/io/json builds the values.
#ifndef NODE_CLI_OUTPUT_DOCUMENT_H
#define NODE_CLI_OUTPUT_DOCUMENT_H

#include "node/io/json/document.h"

// Both write to stdout and drop the reference.
void document_print(json_t *document);
void document_print_line(json_t *item); // flushes, for readers that follow the stream

#endif
