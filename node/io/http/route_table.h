// route_table.h - the API's route table: maps each URL to a request of proto/local/control_protocol.h.
//
// The same table drives request parsing and the OpenAPI description (openapi.h). A query parameter sets the
// request field of the same name. Every route also accepts `fields`, a comma-separated list of the keys to
// include in replies.
#ifndef NODE_IO_HTTP_ROUTE_TABLE_H
#define NODE_IO_HTTP_ROUTE_TABLE_H

#include "node/io/http/http_server.h"
#include "node/io/http/response_format.h"

enum { ROUTE_PARAMETER_COUNT_MAX = 11 };

enum route_mode {
    ROUTE_FINITE,    // the response ends after the last reply
    ROUTE_FOLLOW,    // the response streams until the run that the client follows has ended
    ROUTE_BROADCAST, // endless stream shared by all clients; each receives the events from when it connects
};

enum route_type {
    ROUTE_BOOL, // "true" or "false"
    ROUTE_INTEGER,
    ROUTE_TEXT,
    ROUTE_JOB,   // a job name, with or without its namespace
    ROUTE_ROOT,  // as in node/io/json/root_text.h
    ROUTE_NAMES, // may be repeated; fills control_request.names
};

struct route_parameter { // sets the member of struct control_request that has the same name
    const char *name, *meaning;
    size_t offset, size; // location of that member
    enum route_type type;
    int64_t min, max; // valid range of an integer; for other types, `max` is the length limit in bytes
    bool is_required;
};

struct route {
    const char *path, *summary;
    enum control_request_kind kind; // CONTROL_PUT uses POST with {"records":[BASE64,...]}; all others use GET
    uint32_t replies;               // bit 1 << kind is set for each possible kind of reply
    const struct format *format;
    enum route_mode mode;
    struct route_parameter parameters[ROUTE_PARAMETER_COUNT_MAX];
};

struct route_call {
    const struct route *route;
    struct buffer request; // owned; the encoded control request
    char *only;            // owned; the fields or, for an operator, the namespaces to send; NULL for all
    struct node_id share;  // the restricted key that has signed the request, or zero
};

const struct route *route_at(size_t index); // returns NULL past the last route
const struct route *route_find(const char *path);
const char *route_method(const struct route *route);
// Returns true if the route needs no token. It then takes no parameters, so that all callers share one cheap
// query and cannot crowd out other requests.
bool route_is_public(const struct route *route);

// Returns the decoded value of query parameter `name`, or NULL if it is absent or not valid text. `arena`
// must have no size limit.
const char *route_find_value(const char *query, const char *name, struct arena *arena);
// Percent-decodes `*text` up to a character in `stops` and advances `*text`. The result is in the arena and
// NUL-terminated. A % without two hex digits is kept literally.
struct bytes route_unescape(const char **text, const char *stops, struct arena *arena);

// Parses an HTTP request into `ret_call`. On error, sends the response and returns false; nothing then needs
// freeing.
bool route_read(const struct route *route, struct http_client *client, const struct http_request *request,
                struct route_call *ret_call) WARN_UNUSED;
void route_call_deinit(struct route_call *call);
bool route_call_equal(const struct route_call *a, const struct route_call *b);

#endif
