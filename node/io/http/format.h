// format.h - how the replies of one answer become the body of one response.
//
//   format_json    {"replies":[{"run":{...}},...],"end":{"exit_status":0,...}}; objects from node/io/json
//   format_events  the same objects as server-sent events, not nested, followed by the event `end`
//   format_text    what a run wrote, as it is
//   format_openmetrics, format_prometheus: meters and standings, in the new and the old text format
//   (openmetrics.c)
#ifndef NODE_IO_HTTP_FORMAT_H
#define NODE_IO_HTTP_FORMAT_H

#include "proto/control.h"

#define FORMAT_OPENMETRICS "application/openmetrics-text"

struct format_body {
    struct buffer text; // not sent yet
    const char *only;   // the fields that were asked for; NULL: all
    size_t reply_count; // before the one that is added
    void *state;        // the format's own, NULL at first
};

struct format {
    const char *type; // of the content
    void (*add)(struct format_body *body, const struct control_reply *reply);
    void (*end)(struct format_body *body, const struct control_reply *end); // of the kind CONTROL_REPLY_END
    const char *heartbeat; // says nothing, and keeps a silent connection open; NULL: there is no such thing
    // In place of `end`, where most is written then: adds a little, and is called until it says false, as
    // fast as the client reads.
    bool (*more)(struct format_body *body);
    void (*free_state)(void *state);
};

extern const struct format format_json, format_events, format_text, format_openmetrics, format_prometheus;

#endif
