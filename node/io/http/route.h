// route.h - the paths of the API: which request of proto/control.h each is, and how a URL becomes it.
//
// One table serves the requests and their description (openapi.h). A parameter is the field of the request
// that has its name. Beside them each route takes `fields`: of the replies only these, with commas between
// them.
#ifndef NODE_IO_HTTP_ROUTE_H
#define NODE_IO_HTTP_ROUTE_H

#include "node/io/http/format.h"
#include "node/io/http/http.h"

enum { ROUTE_PARAMETER_COUNT_MAX = 10 };

enum route_life {
    ROUTE_ENDS,      // as soon as all is said
    ROUTE_FOLLOWS,   // when what it follows does
    ROUTE_BROADCAST, // never, and tells all its clients the same from the moment they come
};

enum route_type {
    ROUTE_BOOL, // "true" or "false"
    ROUTE_INTEGER,
    ROUTE_TEXT,
    ROUTE_JOB,   // a job name, with or without its namespace
    ROUTE_NAMES, // may be repeated; fills control_request.names
};

struct route_parameter { // sets the member of struct control_request that has the same name
    const char *name, *meaning;
    size_t offset, size; // of that member
    enum route_type type;
    int64_t min, max; // the range of an integer; for the others, `max` is the length in bytes
    bool is_required;
};

struct route {
    const char *path, *summary;
    enum control_request_kind
        kind;         // CONTROL_PUT comes by POST, with {"records":[BASE64,...]}; all others by GET
    uint32_t replies; // 1 << kind for each kind that it may be answered with
    const struct format *format;
    enum route_life life;
    struct route_parameter parameters[ROUTE_PARAMETER_COUNT_MAX];
};

struct route_call {
    const struct route *route;
    struct buffer request; // owned: encoded
    char *only;            // owned: `fields`; NULL: all
};

const struct route *route_at(size_t index); // NULL behind the last
const struct route *route_find(const char *path);
const char *route_method(const struct route *route);

// Of one parameter of any query, in an arena without a ceiling. NULL: it is not there, or is no text.
const char *route_find_value(const char *query, const char *name, struct arena *arena);

// False: the request has been refused, and there is nothing to give back.
bool route_read(const struct route *route, struct http_client *client, const struct http_request *request,
                struct route_call *ret_call) WARN_UNUSED;
void route_call_deinit(struct route_call *call);
bool route_call_equal(const struct route_call *a, const struct route_call *b);

#endif
