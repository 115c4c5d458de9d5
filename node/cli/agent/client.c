#include "node/cli/agent/client.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "node/cli/agent/manager.h"
#include "node/cli/agent/place.h"
#include "node/cli/output/print.h"
#include "node/io/clock.h"

enum {
    RECONNECT_COUNT_MAX = 50,
};

static bool is_empty(const char *directory)
{
    int folder = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    bool has_none = folder < 0 || (faccessat(folder, "runner/pin", F_OK, 0) != 0 && errno == ENOENT);
    if (folder >= 0)
        close(folder);
    return has_none;
}

static int refuse_connect(const char *directory, int error)
{
    if (error == EACCES || error == EPERM)
        return print_status(COMMAND_NO_AGENT,
                            "%s belongs to somebody else; run this as its owner or as root, or have them "
                            "start the agent with `--group NAME` for a group that you are in",
                            directory);
    if (is_empty(directory))
        return print_status(COMMAND_NO_AGENT,
                            "no node lives at %s: `katydid init` makes a fleet, `katydid join` with a token "
                            "of `katydid invite` enters one; or name another place with --dir",
                            directory);
    const struct manager *manager = manager_find_running();
    if (manager && manager_serves(manager, directory))
        return print_status(COMMAND_NO_AGENT, "no agent runs at %s; `%s` says why, `%s` starts it", directory,
                            manager->log, manager->start);
    return print_status(COMMAND_NO_AGENT, "no agent runs at %s; start it with `katydid agent --dir %s`",
                        directory, directory);
}

// A socket's address has 108 characters; a deeper DIR is reached through its descriptor.
int client_connect(const char *directory, const char *name, int type, int *ret_socket)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int folder = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0)
        return -errno;
    snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/%s", folder, name);
    int fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
    int error = fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) ? -errno : 0;
    close(folder);
    if (error && fd >= 0)
        close(fd);
    if (!error)
        *ret_socket = fd;
    return error;
}

static int connect_control(const char *directory, int *ret_socket)
{
    return client_connect(directory, "control", SOCK_STREAM, ret_socket);
}

int client_open(const struct command_line *line, struct client *ret_client)
{
    *ret_client = (struct client){.socket = -1, .directory = place_agent(line)};
    int error = connect_control(ret_client->directory, &ret_client->socket);
    return error ? refuse_connect(ret_client->directory, -error) : COMMAND_DONE;
}

bool client_open_quietly(const char *directory, struct client *ret_client)
{
    *ret_client = (struct client){.socket = -1, .directory = base_copy_text(directory)};
    return connect_control(directory, &ret_client->socket) == 0;
}

void client_close(struct client *client)
{
    if (client->directory && client->socket >= 0)
        close(client->socket);
    free(client->directory);
    buffer_deinit(&client->input);
    buffer_deinit(&client->request);
    arena_deinit(&client->arena);
    arena_deinit(&client->kept);
    arena_deinit(&client->end_arena);
    *client = (struct client){.socket = -1};
}

// Stops when the agent does not take it: that shows when the answer is read.
static void write_request(const struct client *client)
{
    struct bytes rest = buffer_view(&client->request);
    while (rest.size) {
        ssize_t size = send(client->socket, rest.data, rest.size, MSG_NOSIGNAL);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0)
            return;
        rest = bytes_of(rest.data + size, rest.size - (size_t)size);
    }
}

void client_send(struct client *client, const struct control_request *request)
{
    CLEANUP(buffer_deinit) struct buffer message = {0};
    control_request_encode(request, &message);
    buffer_clear(&client->request);
    buffer_add_u32(&client->request, (uint32_t)message.size);
    buffer_add(&client->request, message.data, message.size);
    buffer_clear(&client->input);
    client->taken_size = 0;
    client->reply_count = 0;
    client->reconnect_count = 0;
    client->is_ended = client->is_cut = false;
    client->end = (struct control_reply){.text = ""};
    write_request(client);
}

// Returns false, for whoever has no more to give then.
static bool end_here(struct client *client, const char *text)
{
    client->is_ended = true;
    client->end = (struct control_reply){
        .kind = CONTROL_REPLY_END, .last = true, .exit_status = COMMAND_FAILED, .text = text};
    return false;
}

// Bytes have come: true. Otherwise the request has ended with a text.
static bool wait_for_bytes(struct client *client)
{
    uint64_t start_ms = clock_now_ms();
    bool is_said = false;
    if (client->wait)
        return client->wait(client->wait_context, client->socket) ||
               end_here(client, "the answer was given up");
    for (;;) {
        struct pollfd poll_fd = {.fd = client->socket, .events = POLLIN};
        uint64_t waited_ms = clock_now_ms() - start_ms;
        int ready = poll(&poll_fd, 1, 500);
        if (ready > 0)
            return true;
        if (ready < 0 && errno != EINTR)
            return end_here(client, "waiting for the agent failed");
        if (client->waits_for_ever)
            continue;
        if (waited_ms >= CLIENT_NOTICE_MS && !is_said && client->awaited)
            print_notice("waiting for %s ...", client->awaited);
        else if (waited_ms >= CLIENT_NOTICE_MS && !is_said)
            print_notice("waiting for the agent at %s to answer ...", client->directory);
        is_said = is_said || waited_ms >= CLIENT_NOTICE_MS;
        if (waited_ms >= CLIENT_ANSWER_MS)
            return end_here(client, "the agent does not answer; is it stopped? its log says more");
    }
}

// The agent went away. Before its first reply the request may be repeated: it changes nothing twice.
static bool reconnect(struct client *client)
{
    client->is_cut = client->reply_count > 0;
    if (client->is_cut)
        return end_here(client, "the agent went away in the middle of its answer; try again");
    if (client->reconnect_count++ >= RECONNECT_COUNT_MAX)
        return end_here(
            client,
            "the agent keeps closing the connection: perhaps too many commands talk to it; its log says why");
    poll(NULL, 0, 100);
    close(client->socket);
    client->socket = -1;
    if (connect_control(client->directory, &client->socket))
        return end_here(client,
                        "the agent stopped before it answered; start it again and repeat the command");
    buffer_clear(&client->input);
    client->taken_size = 0;
    write_request(client);
    return true;
}

// One whole message at the front of the input.
static bool fill_message(struct client *client, struct bytes *ret_message)
{
    for (;;) {
        struct reader reader = reader_of(buffer_view(&client->input));
        (void)reader_bytes(&reader, client->taken_size);
        uint32_t size = reader_u32(&reader);
        if (!reader.failed && size > LIMIT_CONTROL_FRAME_SIZE_MAX)
            return end_here(client, "what answers at the control socket is not an agent of this version");
        struct bytes message = reader_bytes(&reader, size);
        if (!reader.failed) {
            *ret_message = message;
            return true;
        }
        uint8_t part[64 * 1024];
        buffer_drop_front(&client->input, client->taken_size);
        client->taken_size = 0;
        if (!wait_for_bytes(client))
            return false;
        ssize_t got = recv(client->socket, part, sizeof part, 0);
        if (got > 0)
            buffer_add(&client->input, part, (size_t)got);
        else if ((got == 0 || errno != EINTR) && !reconnect(client))
            return false;
    }
}

// Decodes the front message into `arena` and drops it.
static bool take_reply(struct client *client, struct control_reply *ret_reply)
{
    struct bytes message;
    if (!fill_message(client, &message))
        return false;
    arena_deinit(&client->arena);
    int outcome = control_reply_decode(message, &client->arena, ret_reply);
    client->taken_size += 4 + message.size;
    client->reply_count++;
    if (outcome)
        return end_here(client, "the agent's answer makes no sense; are agent and command of one version?");
    return true;
}

static bool next(struct client *client, struct control_reply *ret_reply)
{
    struct control_reply reply;
    if (client->is_ended || !take_reply(client, &reply))
        return false;
    if (reply.last) {
        arena_deinit(&client->end_arena);
        client->end_arena = client->arena;
        client->arena = (struct arena){0};
        client->end = reply;
        client->is_ended = true;
    }
    if (reply.kind == CONTROL_REPLY_END)
        return false;
    *ret_reply = reply;
    return true;
}

bool client_next(struct client *client, enum control_reply_kind kind, struct control_reply *ret_reply)
{
    while (next(client, ret_reply))
        if (kind == CONTROL_REPLY_END || ret_reply->kind == kind)
            return true;
    return false;
}

void client_keep(struct client *client)
{
    arena_deinit(&client->kept);
    client->kept = client->arena;
    client->arena = (struct arena){0};
}

static void notice_unreachable(const struct control_reply *end)
{
    char names[512] = "";
    for (size_t i = 0; i < end->unreachable_count; i++) {
        size_t used = strlen(names);
        snprintf(names + used, sizeof names - used, "%s%s", i ? ", " : "", end->unreachable[i]);
    }
    print_notice("answered in part: %s could not be asked and may know more", names);
}

int client_end(struct client *client)
{
    int status = (int)client->end.exit_status;
    if (status != COMMAND_DONE && client->end.text[0])
        print_status((enum command_status)status, "%s", client->end.text);
    else if (client->end.text[0])
        print_notice("%s", client->end.text);
    else if (status != COMMAND_DONE && client->end.unreachable_count)
        notice_unreachable(&client->end);
    return status;
}

static void skip(struct client *client)
{
    struct control_reply reply;
    while (next(client, &reply))
        ;
}

int client_tell(struct client *client, const struct control_request *request)
{
    client_send(client, request);
    skip(client);
    return (int)client->end.exit_status;
}

bool client_find(struct client *client, const struct control_request *request, enum control_reply_kind kind,
                 struct control_reply *ret_reply)
{
    client_send(client, request);
    bool is_found = client_next(client, kind, ret_reply);
    if (is_found)
        client_keep(client);
    skip(client);
    return is_found;
}

int client_ask(struct client *client, const struct control_request *request, enum control_reply_kind kind,
               struct control_reply *ret_reply)
{
    bool is_found = client_find(client, request, kind, ret_reply);
    int status = client_end(client);
    if (is_found)
        return COMMAND_DONE;
    if (status != COMMAND_DONE)
        return status;
    return print_failure(
        "the agent does not tell what it was asked for; are agent and command of one version?");
}

int client_ask_self(struct client *client, struct control_reply *ret_reply)
{
    const struct control_request request = {.kind = CONTROL_STATUS, .local = true};
    return client_ask(client, &request, CONTROL_REPLY_STATUS, ret_reply);
}
