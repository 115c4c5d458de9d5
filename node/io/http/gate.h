// gate.h - who may ask over HTTP: the token, and what keeps pages from elsewhere out.
//
// A browser sends what any page tells it to. So Host has to be an address, localhost or a name that was
// given: DNS rebinding needs a name of the attacker's. An Origin has to be that Host. And the token travels
// in a header, never in a cookie or a URL, so the browser adds it to nothing by itself. RFC 6750.
#ifndef NODE_IO_HTTP_GATE_H
#define NODE_IO_HTTP_GATE_H

#include "node/io/http/http.h"

#define GATE_TOKEN_FILE "http.token" // in DIR/net

enum {
    GATE_TOKEN_ROOM = 2 * 24 + 1, // hexadecimal
    GATE_NAME_COUNT_MAX = 4,
    GATE_PORT_DEFAULT = 5280,
};

struct gate {
    char token[GATE_TOKEN_ROOM];
    const char *names[GATE_NAME_COUNT_MAX]; // borrowed
    size_t name_count;
};

void gate_make_token(char ret_token[GATE_TOKEN_ROOM]);
// 0 or -errno; -EBADMSG: the file holds no token.
int gate_load_token(int net_directory, char ret_token[GATE_TOKEN_ROOM]) WARN_UNUSED;
// The same, but a new one is made and written where there is none.
int gate_keep_token(int net_directory, char ret_token[GATE_TOKEN_ROOM]) WARN_UNUSED;

// "5280" and ":5280" are on loopback; else as address_parse.
bool gate_parse_address(const char *text, struct address *ret) WARN_UNUSED;

// False: the request has been refused.
bool gate_admit(const struct gate *gate, struct http_client *client, const struct http_request *request,
                bool needs_token) WARN_UNUSED;

#endif
