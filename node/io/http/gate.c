#include "node/io/http/gate.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "node/io/clock.h"
#include "proto/text.h"

enum { TOKEN_SIZE = GATE_TOKEN_ROOM - 1 };

void gate_make_token(char ret_token[GATE_TOKEN_ROOM])
{
    uint8_t secret[TOKEN_SIZE / 2];
    clock_entropy(secret, sizeof secret);
    hex_encode(secret, sizeof secret, ret_token);
}

// Root reads it too, and the folder is the network process's: so no link is followed and nothing is waited
// for.
int gate_load_token(int net_directory, char ret_token[GATE_TOKEN_ROOM])
{
    char text[TOKEN_SIZE + 3] = "";
    int file = openat(net_directory, GATE_TOKEN_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (file < 0)
        return -errno;
    ssize_t size = read(file, text, sizeof text - 1);
    close(file);
    if (size < 0 || strspn(text, "0123456789abcdef") != TOKEN_SIZE ||
        strspn(text + TOKEN_SIZE, "\n") + TOKEN_SIZE != (size_t)size)
        return -EBADMSG;
    snprintf(ret_token, GATE_TOKEN_ROOM, "%.*s", TOKEN_SIZE, text);
    return 0;
}

// One that a power cut has left empty is as good as none.
int gate_keep_token(int net_directory, char ret_token[GATE_TOKEN_ROOM])
{
    int result = gate_load_token(net_directory, ret_token);
    if (result != -ENOENT && result != -EBADMSG)
        return result;
    gate_make_token(ret_token);
    int file =
        openat(net_directory, GATE_TOKEN_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (file < 0)
        return -errno;
    result = dprintf(file, "%s\n", ret_token) == TOKEN_SIZE + 1 && fsync(file) == 0 ? 0 : -errno;
    close(file);
    return result;
}

bool gate_parse_address(const char *text, struct address *ret)
{
    char whole[ADDRESS_TEXT_ROOM];
    const char *port = text + (text[0] == ':');
    bool is_port = port[0] && !port[strspn(port, "0123456789")] && strlen(port) <= 5;
    snprintf(whole, sizeof whole, "127.0.0.1:%.5s", port);
    return address_parse(is_port ? whole : text, GATE_PORT_DEFAULT, ret);
}

static bool is_called(const char *host, const char *name)
{
    size_t size = strlen(name);
    if (strncasecmp(host, name, size) != 0)
        return false;
    return !host[size] || (host[size] == ':' && !host[size + 1 + strspn(host + size + 1, "0123456789")]);
}

static bool is_ours(const struct gate *gate, const char *host)
{
    struct address address;
    bool is_named = is_called(host, "localhost") || address_parse(host, GATE_PORT_DEFAULT, &address);
    for (size_t i = 0; i < gate->name_count; i++)
        is_named |= is_called(host, gate->names[i]);
    return is_named;
}

// With https it came through a proxy.
static bool is_same_origin(const struct http_request *request)
{
    const char *host = text_starts_with(request->origin, "http://")    ? request->origin + 7
                       : text_starts_with(request->origin, "https://") ? request->origin + 8
                                                                       : "";
    return !request->origin[0] || strcasecmp(host, request->host) == 0;
}

static bool has_token(const struct gate *gate, const char *authorization)
{
    static const char SCHEME[] = "Bearer ";
    const size_t size = sizeof SCHEME - 1;
    return strlen(authorization) == size + TOKEN_SIZE && strncasecmp(authorization, SCHEME, size) == 0 &&
           sodium_memcmp(authorization + size, gate->token, TOKEN_SIZE) == 0;
}

bool gate_admit(const struct gate *gate, struct http_client *client, const struct http_request *request,
                bool needs_token)
{
    if (!is_ours(gate, request->host)) {
        http_refuse(
            client, 421,
            "this node does not answer to that name; use its address, or give the agent --http-name NAME");
    } else if (!is_same_origin(request)) {
        http_refuse(client, 403, "a page from elsewhere may not ask here");
    } else if (has_token(gate, request->authorization)) {
        http_trust(client);
        return true;
    } else if (needs_token) {
        http_refuse(
            client, 401,
            "this needs the header `Authorization: Bearer TOKEN`; `katydid web --token` prints an agent's");
    } else {
        return true;
    }
    return false;
}
