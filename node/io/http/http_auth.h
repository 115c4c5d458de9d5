// http_auth.h - HTTP authentication (bearer token, RFC 6750) and protection against DNS rebinding and CSRF.
//
// Any web page can make a browser send requests. Host must therefore be an IP address, localhost or a
// configured name, which defeats DNS rebinding. Origin, if present, must match Host. The token is sent in a
// header, never in a cookie or URL, so a browser never attaches it automatically.
#ifndef NODE_IO_HTTP_HTTP_AUTH_H
#define NODE_IO_HTTP_HTTP_AUTH_H

#include "node/io/http/http_server.h"

#define AUTH_TOKEN_FILE "http.token" // in DIR/net

enum {
    AUTH_TOKEN_SIZE = 2 * 24 + 1, // hex digits plus NUL
    AUTH_NAME_COUNT_MAX = 4,
    AUTH_PORT_DEFAULT = 5280,
};

struct auth {
    char token[AUTH_TOKEN_SIZE];
    const char *names[AUTH_NAME_COUNT_MAX]; // borrowed
    size_t name_count;
};

void auth_make_token(char ret_token[AUTH_TOKEN_SIZE]);
// Reads the token file. Returns 0, -EBADMSG if the file holds no valid token, or another -errno.
int auth_load_token(int net_directory, char ret_token[AUTH_TOKEN_SIZE]) WARN_UNUSED;
// Like auth_load_token, but generates and saves a new token if the file is missing or invalid.
int auth_ensure_token(int net_directory, char ret_token[AUTH_TOKEN_SIZE]) WARN_UNUSED;

// Parses a listen address like address_parse. A bare port ("5280" or ":5280") means loopback.
bool auth_parse_address(const char *text, struct address *ret) WARN_UNUSED;

// Checks Host, Origin and the token. On failure, sends an error response and returns false.
bool auth_admit(const struct auth *auth, struct http_client *client, const struct http_request *request,
                bool needs_token) WARN_UNUSED;

#endif
