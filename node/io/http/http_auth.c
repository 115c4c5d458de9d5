#include "node/io/http/http_auth.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "proto/base/text.h"

enum { TOKEN_SIZE = AUTH_TOKEN_SIZE - 1 };

void auth_make_token(char ret_token[AUTH_TOKEN_SIZE])
{
    uint8_t secret[TOKEN_SIZE / 2];
    clock_entropy(secret, sizeof secret);
    hex_encode(secret, sizeof secret, ret_token);
}

// Reads the token file without following symlinks or blocking. This matters because root also calls it, on a
// directory that the untrusted network process controls.
int auth_load_token(int net_directory, char ret_token[AUTH_TOKEN_SIZE])
{
    char text[TOKEN_SIZE + 3] = "";
    int file = openat(net_directory, AUTH_TOKEN_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (file < 0)
        return -errno;
    ssize_t size = read(file, text, sizeof text - 1);
    close(file);
    if (size < 0 || strspn(text, "0123456789abcdef") != TOKEN_SIZE ||
        strspn(text + TOKEN_SIZE, "\n") + TOKEN_SIZE != (size_t)size)
        return -EBADMSG;
    snprintf(ret_token, AUTH_TOKEN_SIZE, "%.*s", TOKEN_SIZE, text);
    return 0;
}

// Loads the token, or generates and saves a new one if the file is missing or invalid (empty after a power
// failure, for example).
int auth_ensure_token(int net_directory, char ret_token[AUTH_TOKEN_SIZE])
{
    int result = auth_load_token(net_directory, ret_token);
    if (result != -ENOENT && result != -EBADMSG)
        return result;
    auth_make_token(ret_token);
    int file =
        openat(net_directory, AUTH_TOKEN_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (file < 0)
        return -errno;
    result = dprintf(file, "%s\n", ret_token) == TOKEN_SIZE + 1 && fsync(file) == 0 ? 0 : -errno;
    close(file);
    return result;
}

bool auth_parse_address(const char *text, struct address *ret)
{
    char loopback[ADDRESS_TEXT_SIZE];
    const char *port = text + (text[0] == ':');
    bool is_port = port[0] && !port[strspn(port, "0123456789")] && strlen(port) <= 5;
    snprintf(loopback, sizeof loopback, "127.0.0.1:%.5s", port);
    return address_parse(is_port ? loopback : text, AUTH_PORT_DEFAULT, ret);
}

static bool host_matches(const char *host, const char *name)
{
    size_t size = strlen(name);
    if (strncasecmp(host, name, size) != 0)
        return false;
    return !host[size] || (host[size] == ':' && !host[size + 1 + strspn(host + size + 1, "0123456789")]);
}

static bool is_allowed_host(const struct auth *auth, const char *host)
{
    struct address address;
    bool is_named = host_matches(host, "localhost") || address_parse(host, AUTH_PORT_DEFAULT, &address);
    for (size_t i = 0; i < auth->name_count; i++)
        is_named |= host_matches(host, auth->names[i]);
    return is_named;
}

// Returns true if Origin is absent or matches Host. An https origin is accepted for reverse proxies.
static bool is_same_origin(const struct http_request *request)
{
    const char *host = text_starts_with(request->origin, "http://")    ? request->origin + 7
                       : text_starts_with(request->origin, "https://") ? request->origin + 8
                                                                       : "";
    return !request->origin[0] || strcasecmp(host, request->host) == 0;
}

static bool has_token(const struct auth *auth, const char *authorization)
{
    static const char SCHEME[] = "Bearer ";
    const size_t size = sizeof SCHEME - 1;
    return strlen(authorization) == size + TOKEN_SIZE && strncasecmp(authorization, SCHEME, size) == 0 &&
           sodium_memcmp(authorization + size, auth->token, TOKEN_SIZE) == 0;
}

bool auth_admit(const struct auth *auth, struct http_client *client, const struct http_request *request,
                bool needs_token)
{
    if (!is_allowed_host(auth, request->host)) {
        http_refuse(client, 421,
                    "unknown host name; use the node's IP address, or start the agent with --http-name NAME");
    } else if (!is_same_origin(request)) {
        http_refuse(client, 403, "cross-origin requests are not allowed");
    } else if (has_token(auth, request->authorization)) {
        http_trust(client);
        return true;
    } else if (needs_token) {
        http_refuse(client, 401,
                    "the header `Authorization: Bearer TOKEN` is required; `katydid web --token` prints the "
                    "agent's token");
    } else {
        return true;
    }
    return false;
}
