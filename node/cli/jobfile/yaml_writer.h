// yaml_writer.h - appends YAML values to a buffer in the style of job files.
//
// Lists and maps that are empty append nothing. No function ends the last line.
#ifndef NODE_CLI_JOBFILE_YAML_WRITER_H
#define NODE_CLI_JOBFILE_YAML_WRITER_H

#include "proto/record/definition.h"

// Appends a string, quoted if YAML or a reader could mistake it for something else.
void yaml_writer_value(struct buffer *out, const char *text);
// Like yaml_writer_value(), but appends nothing for NULL or ""
void yaml_writer_text(struct buffer *out, const char *text);
// Like yaml_writer_text(), but text with several lines is written as a YAML literal block, indented to fit
// under a job's key.
void yaml_writer_lines(struct buffer *out, const char *text);
// Appends comment text, with unsafe characters replaced by ?
void yaml_writer_comment(struct buffer *out, const char *text);
void yaml_writer_duration(struct buffer *out, uint64_t ms);
void yaml_writer_instant(struct buffer *out, int64_t at_ms);
void yaml_writer_values(struct buffer *out, const char *const *texts, size_t count); // appends "[a, b]"
void yaml_writer_labels(struct buffer *out, const struct labels *labels);            // appends "{a: b}"
// Appends the pairs as a YAML map with one pair per line, indented to fit under a job's key.
void yaml_writer_pairs(struct buffer *out, const struct definition_pair *pairs, size_t count);

#endif
