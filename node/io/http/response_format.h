// response_format.h - response formats: convert a stream of control replies into an HTTP response body.
//
// Each format writes a different body:
//     format_json    {"replies":[{"run":{...}},...],"end":{"exit_status":0,...}}; objects from node/io/json
//     format_events  the same objects as server-sent events, not nested, followed by the event `end`
//     format_text    raw output of a run
//     format_health  "ok", or status 503 and what is wrong with this node
//     format_openmetrics, format_prometheus: metrics and job status in the OpenMetrics and the classic
//                    Prometheus text format (openmetrics.c)
#ifndef NODE_IO_HTTP_RESPONSE_FORMAT_H
#define NODE_IO_HTTP_RESPONSE_FORMAT_H

#include "proto/local/control_protocol.h"

#define FORMAT_OPENMETRICS "application/openmetrics-text"

struct format_body {
    struct buffer text; // output that has not been sent yet
    const char *only;   // see struct route_call
    size_t reply_count; // number of replies before the one being added
    void *state;        // private state of the format; initially NULL
    unsigned status;    // the HTTP status if the format has chosen one, otherwise 0
    bool is_cut_off;    // the body is incomplete and cannot say so, so the response has to fail
    bool has_mark;      // format_text has marked a gap
};

struct format {
    const char *type; // Content-Type
    void (*add)(struct format_body *body, const struct control_reply *reply);
    // Completes the body, given the final CONTROL_REPLY_END reply.
    void (*end)(struct format_body *body, const struct control_reply *end);
    const char *heartbeat; // keep-alive text for idle connections, or NULL if the format has none
    // Used instead of `end` by formats that write most of their output after the last reply. Each call
    // appends a small piece of the body. It is called again as the client reads, until it returns false.
    bool (*more)(struct format_body *body);
    void (*free_state)(void *state);
    bool is_tunnel; // the client reads errors from the body, so the status is always 200
    bool is_bare;   // the body has no place for the exit status, so only HTTP can report a failure
};

extern const struct format format_json, format_events, format_text, format_health, format_openmetrics,
    format_prometheus;

#endif
