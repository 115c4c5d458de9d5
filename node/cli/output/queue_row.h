// queue_row.h - formats run queue entries and a node's resource usage as text.
//
// A predicted time that depends on an unknown run length is marked as a guess: "about" in a sentence, ~ in a
// table.
#ifndef NODE_CLI_OUTPUT_QUEUE_ROW_H
#define NODE_CLI_OUTPUT_QUEUE_ROW_H

#include "node/cli/output/print.h"
#include "node/cli/output/terminal_escaping.h"
#include "proto/local/control_protocol.h"

struct queue_row_sentence {
    char text[6 * PRINT_SIZE];
};

const char *queue_row_state(const struct control_queue_entry *run);
enum terminal_colour queue_row_colour(const struct control_queue_entry *run);

// Describes a queue entry, like "waiting for 41s behind backup, priority 80; expected to start in 12s,
// end in 20s".
struct queue_row_sentence queue_row_sentence(const struct control_queue_entry *run, int64_t now_ms);

// These functions format the cells of the run queue table, with "-" for an absent value.
struct print_text queue_row_span(uint64_t span_ms);
// Formats the expected run duration: "8s stated" if the job specifies it, or "8s +-1s learnt" if it is
// estimated from earlier runs.
struct print_text queue_row_length(const struct control_queue_entry *run);
// Formats the start time, like "in 12s", "~in 12s" or "3s ago".
struct print_text queue_row_start(const struct control_queue_entry *run, int64_t now_ms);
struct print_text queue_row_end(const struct control_queue_entry *run, int64_t now_ms);
// Names the job or concurrency group that the run waits for, like "backup (80)" with its priority, or "" if
// none.
struct print_text queue_row_behind(const struct control_queue_entry *run);

// Appends the node's resource usage as a NUL-terminated string, like "slots 1/8, gpu 1/1, cpu 0/2, memory
// 0/3.8G". Resources in use come first.
void queue_row_print_used(const struct control_queue *queue, struct buffer *out);
// Returns the name of the job, or BATCH:N for a task of a batch.
struct print_text queue_row_name(const struct control_queue_entry *run);

#endif
