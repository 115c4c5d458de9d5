// support_client.h - a fake CLI client that sends requests to a support_core.h fixture and collects the
// replies.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_CLIENT_H
#define TESTS_UNIT_SUPPORT_SUPPORT_CLIENT_H

#include "proto/local/control_protocol.h"

struct event_row;
struct node_id;
struct support_core;

enum { SUPPORT_CLIENT = 7, SUPPORT_REPLIES_MAX = 64 };

struct support_replies {
    struct control_reply replies[SUPPORT_REPLIES_MAX]; // all replies except the final one
    size_t count;
    bool is_over;              // the final reply has arrived
    struct control_reply last; // final reply: exit status, message and unreachable nodes
};

// Sends a request to the API. A NULL `job` or `run` is replaced by "".
void support_client_send(struct support_core *core, struct control_request request);
// Returns the replies sent since the previous call, valid until the next call. Discards all other effects.
const struct support_replies *support_client_read(struct support_core *core);

// support_client_row() delivers a row from the store of `source` to the pending query.
// support_client_rows_done() signals that the local store has no more rows.
void support_client_row(struct support_core *core, const struct event_row *row, const struct node_id *source);
void support_client_rows_done(struct support_core *core);

#endif
