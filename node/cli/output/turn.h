// turn.h - a run in the queue of a node, and what the node has, as text.
//
// A predicted time that rests on a length nobody knows is a guess: "about" in a sentence, ~ in a table.
#ifndef NODE_CLI_OUTPUT_TURN_H
#define NODE_CLI_OUTPUT_TURN_H

#include "node/cli/output/print.h"
#include "node/cli/output/terminal.h"
#include "proto/control.h"

struct turn_sentence {
    char text[6 * PRINT_ROOM];
};

const char *turn_state(const struct control_turn *turn);
enum terminal_colour turn_colour(const struct control_turn *turn);

// "waiting for 41s behind backup, priority 80; to start in 12s, end in 20s".
struct turn_sentence turn_sentence(const struct control_turn *turn, int64_t now_ms);

// Cells of a table; "-" where there is nothing to tell.
struct print_text turn_span(uint64_t span_ms);
struct print_text turn_length(const struct control_turn *turn); // "8s stated", "8s +-1s learnt"
struct print_text turn_start(const struct control_turn *turn,
                             int64_t now_ms); // "in 12s", "~in 12s", "3s ago"
struct print_text turn_end(const struct control_turn *turn, int64_t now_ms);
struct print_text turn_behind(const struct control_turn *turn); // "backup (80)"; "": nobody

// Appends "slots 1/8, gpu 1/1, cpu 0/2, memory 0/3.8G" and the end of the text; what is in use comes first.
void turn_print_used(const struct control_queue *queue, struct buffer *out);

#endif
