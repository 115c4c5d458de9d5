#include "node/cli/client/client.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "node/cli/client/directory_location.h"
#include "node/cli/client/remote_agent.h"
#include "node/cli/client/ssh_tunnel.h"
#include "node/cli/output/print.h"
#include "node/cli/setup/service_manager.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/runner/disk/agent_dir.h"
#include "proto/base/text.h"

enum {
    RECONNECT_COUNT_MAX = 50,
    SEARCH_SIZE_MAX = 16 * 1024, // a larger request carries records
    DROP_COUNT_MAX = 3,        // an agent of another version that drops a request this often does not know it
    OLD_RUN_COUNT_MAX = 10000, // the most runs that an agent of 1.0 lists
};

static struct print_text agent_version; // from the last status that this process has received, or ""

// What this process knows about its requests, on all of its connections
static struct {
    bool has_broken_off;                             // a connection has failed, or a reply was not understood
    unsigned sent_count, answered_count, made_count; // of those that change something
} changes;

void client_notice_changes(void)
{
    if (!changes.has_broken_off)
        return;
    if (changes.sent_count > changes.answered_count)
        print_notice("a change was sent but not confirmed, so it may have been made; check with `katydid "
                     "history` or `katydid runs`");
    else if (changes.made_count)
        print_notice("the changes sent before that were made, and runs go on; `katydid history` lists them");
    else
        print_notice("nothing was changed");
}

static bool is_change(enum control_request_kind kind)
{
    return kind == CONTROL_PUT || (!control_is_unprivileged(kind) && kind != CONTROL_BACKUP);
}

static bool has_no_node(const char *directory)
{
    int dir_fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    bool has_none = dir_fd < 0 || (faccessat(dir_fd, "runner/pin", F_OK, 0) != 0 && errno == ENOENT);
    if (dir_fd >= 0)
        close(dir_fd);
    return has_none;
}

static int fail_connect(const char *directory, int error)
{
    struct tunnel_host host;
    if (!directory[0]) // the tunnel has said why
        return COMMAND_NO_AGENT;
    if (tunnel_find(directory, &host))
        return print_status(COMMAND_NO_AGENT, "%s or its agent does not answer any more", host.name);
    if (error == EACCES || error == EPERM)
        return print_status(COMMAND_NO_AGENT,
                            "%s belongs to another user; run this as that user or as root, or start the "
                            "agent with `--group NAME` for a group that you are in",
                            directory);
    char reason[2048];
    AUTO_FREE char *waiting = print_new("%s/" AGENT_DIR_WAITING, directory);
    if (file_read_text(AT_FDCWD, waiting, O_NOFOLLOW, reason, sizeof reason)[0])
        return print_status(COMMAND_NO_AGENT, "this machine is waiting to join a fleet: %s", reason);
    if (has_no_node(directory))
        return print_status(
            COMMAND_NO_AGENT,
            "no node is set up in %s: create a fleet with `katydid init`, join one with `katydid join` and a "
            "token from `katydid invite`, or choose another directory with --dir",
            directory);
    const struct manager *manager = manager_find_serving(directory);
    if (manager)
        return print_status(COMMAND_NO_AGENT,
                            "no agent is running in %s; see `%s` for the reason, or start it with `%s`",
                            directory, manager->log, manager->start);
    return print_status(COMMAND_NO_AGENT, "no agent is running in %s; start it with `katydid agent --dir %s`",
                        directory, directory);
}

// Connects through /proc/self/fd, because a Unix socket path is limited to 108 bytes and DIR may be longer.
int client_connect(const char *directory, const char *name, int type, int *ret_socket)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int dir_fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0)
        return -errno;
    snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/%s", dir_fd, name);
    int fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
    int error = fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) ? -errno : 0;
    close(dir_fd);
    if (error && fd >= 0)
        close(fd);
    if (!error)
        *ret_socket = fd;
    return error;
}

static int connect_control(const char *directory, int *ret_socket)
{
    const int error = client_connect(directory, "control", SOCK_STREAM, ret_socket);
    if (error || !tunnel_find(directory, &(struct tunnel_host){.name = ""}))
        return error;
    uint8_t far_error = ENOTCONN; // see multiplexer.h
    while (read(*ret_socket, &far_error, 1) < 0 && errno == EINTR)
        ;
    if (far_error)
        file_close_fd(ret_socket);
    changes.has_broken_off |= far_error != 0;
    return -far_error;
}

int client_connect_raw(void *directory)
{
    int socket = -1;
    const int error = connect_control(directory, &socket);
    if (!error)
        (void)fcntl(socket, F_SETFL, O_NONBLOCK);
    return error ? error : socket;
}

static int open_at(const char *directory, struct client *ret_client)
{
    *ret_client = (struct client){.socket = -1,
                                  .directory = base_copy_text(directory),
                                  .is_elsewhere = tunnel_find(directory, &(struct tunnel_host){.name = ""})};
    return connect_control(directory, &ret_client->socket);
}

int client_open_at(const char *directory, struct client *ret_client)
{
    const int error = open_at(directory, ret_client);
    return error ? fail_connect(directory, -error) : COMMAND_DONE;
}

int client_open(const struct command_line *line, struct client *ret_client)
{
    const char *url = location_url(line);
    *ret_client = (struct client){.socket = -1, .is_elsewhere = true};
    if (url && !text_starts_with(url, TUNNEL_SCHEME))
        return remote_new(line, &ret_client->remote);
    AUTO_FREE char *directory = location_agent(line);
    return client_open_at(directory, ret_client);
}

bool client_open_quietly(const char *directory, struct client *ret_client)
{
    return open_at(directory, ret_client) == 0;
}

bool client_open_again(const struct client *origin, struct client *ret_client)
{
    if (!origin->remote)
        return client_open_quietly(origin->directory, ret_client);
    *ret_client = (struct client){
        .socket = -1, .is_elsewhere = true, .remote = base_copy(origin->remote, sizeof *origin->remote)};
    return true;
}

static bool wait_until(void *context, int socket)
{
    const uint64_t end_ms = *(const uint64_t *)context, now_ms = clock_now_ms();
    return now_ms < end_ms &&
           poll(&(struct pollfd){.fd = socket, .events = POLLIN}, 1, (int)(end_ms - now_ms)) > 0;
}

bool client_open_until(const struct client *origin, uint64_t *end_ms, struct client *ret_client)
{
    const bool is_open = client_open_again(origin, ret_client);
    ret_client->wait = wait_until;
    ret_client->wait_context = end_ms;
    return is_open;
}

void client_close(struct client *client)
{
    static bool has_noticed; // a command may open several connections
    if (client->is_own_only && !has_noticed)
        print_notice("this node is a worker and knows only its own runs; for the rest, use a peer from "
                     "`katydid members`");
    if (client->unasked_count && !has_noticed)
        print_notice("%u of the workers may know more than the peers; `katydid runs --node NAME` and "
                     "`katydid queue --node NAME` ask one",
                     client->unasked_count);
    has_noticed |= client->is_own_only || client->unasked_count;
    if (client->directory && client->socket >= 0)
        close(client->socket);
    free(client->directory);
    free(client->refusal);
    remote_free(client->remote);
    buffer_deinit(&client->input);
    buffer_deinit(&client->request);
    arena_deinit(&client->arena);
    arena_deinit(&client->kept);
    arena_deinit(&client->end_arena);
    *client = (struct client){.socket = -1};
}

// Writes the request to the socket. A write error is ignored here and surfaces when the reply is read.
static void write_request(struct client *client)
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
    if (client->change == CLIENT_CHANGE_UNSENT) {
        client->change = CLIENT_CHANGE_SENT;
        changes.sent_count++;
    }
}

// Fetches the whole response into the input buffer, or ends the request with an error.
static void exchange_remote(struct client *client, struct bytes request)
{
    const int status = remote_exchange(client->remote, request, &client->input);
    client->is_ended = status != COMMAND_DONE;
    if (client->is_ended)
        client->end = (struct control_reply){.kind = CONTROL_REPLY_END,
                                             .last = true,
                                             .exit_status = (uint32_t)status,
                                             .text = client->remote->error};
}

// Ends the request with COMMAND_FAILED and the error message `text`. Always returns false.
static bool fail_request(struct client *client, const char *text)
{
    changes.has_broken_off |= client->is_elsewhere && !client->remote && !client->wait;
    client->is_ended = true;
    client->end = (struct control_reply){
        .kind = CONTROL_REPLY_END, .last = true, .exit_status = COMMAND_FAILED, .text = text};
    return false;
}

// Returns false if the agent would drop the connection over this request, which may quote a crafted record.
static bool is_well_formed(struct bytes message)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_request request;
    return control_request_decode(message, &arena, &request) == 0;
}

static bool reconnect(struct client *client);

// Returns the encoded request, without its frame.
static struct bytes set_request(struct client *client, const struct control_request *request)
{
    buffer_clear(&client->request);
    buffer_add_u32(&client->request, 0);
    control_request_encode(request, &client->request);
    bytes_store(client->request.size - 4, client->request.data, 4);
    return bytes_of(client->request.data + 4, client->request.size - 4);
}

void client_send_ahead(struct client *client, const struct control_request *request)
{
    (void)set_request(client, request);
    write_request(client);
}

void client_expect(struct client *client)
{
    client->reply_count = 1; // see reconnect()
    client->is_ended = client->is_truncated = false;
    client->end = (struct control_reply){.text = ""};
    if (client->socket < 0)
        (void)reconnect(client);
}

void client_send(struct client *client, const struct control_request *request)
{
    const struct bytes message = set_request(client, request);
    buffer_clear(&client->input);
    client->decoded_size = 0;
    client->reply_count = 0;
    client->reconnect_count = 0;
    free(client->refusal);
    client->refusal = NULL;
    client->change = is_change(request->kind) ? CLIENT_CHANGE_UNSENT : CLIENT_CHANGE_NONE;
    client->is_ended = client->is_truncated = false;
    client->end = (struct control_reply){.text = ""};
    if (!is_well_formed(message))
        (void)fail_request(client, "a name, time or number in the request to the agent is out of range");
    else if (client->remote)
        exchange_remote(client, message);
    else if (client->socket < 0) // an earlier request has failed to reconnect
        (void)reconnect(client);
    else
        write_request(client);
}

// Waits until the socket is readable. On a timeout or an error, fails the request and returns false.
static bool wait_for_bytes(struct client *client)
{
    uint64_t start_ms = clock_now_ms() + client->patience_ms;
    bool is_notified = false;
    if (client->wait)
        return client->wait(client->wait_context, client->socket) ||
               fail_request(client, "the request was cancelled");
    for (;;) {
        struct pollfd poll_fd = {.fd = client->socket, .events = POLLIN};
        uint64_t waited_ms = MAX_OF(clock_now_ms(), start_ms) - start_ms;
        int ready = poll(&poll_fd, 1, 500);
        if (ready > 0)
            return true;
        if (ready < 0 && errno != EINTR)
            return fail_request(client, "waiting for the agent failed");
        if (client->no_timeout)
            continue;
        if (waited_ms >= CLIENT_NOTICE_MS && !is_notified && client->awaited)
            print_notice("waiting for %s ...", client->awaited);
        else if (waited_ms >= CLIENT_NOTICE_MS && !is_notified)
            print_notice("waiting for the agent at %s to answer ...",
                         client->is_elsewhere ? "the URL" : client->directory);
        is_notified = is_notified || waited_ms >= CLIENT_NOTICE_MS;
        if (waited_ms >= CLIENT_TIMEOUT_MS)
            return fail_request(
                client, "the agent is not responding; check that it is not suspended, and see its log");
    }
}

// Updates `agent_version` on a second connection. Returns false if the agent does not answer.
static bool fetch_version(const struct client *client, uint64_t timeout_ms)
{
    CLEANUP(client_close) struct client probe = {0};
    uint64_t end_ms = clock_now_ms() + timeout_ms;
    struct control_reply reply;
    if (!client_open_until(client, &end_ms, &probe))
        return false;
    client_send(&probe, &(struct control_request){.kind = CONTROL_STATUS, .local = true, .overview = true});
    probe.reconnect_count = RECONNECT_COUNT_MAX;
    return client_next(&probe, CONTROL_REPLY_STATUS, &reply);
}

static bool fail_too_old(struct client *client)
{
    client->refusal =
        print_new("the agent has version %s and does not know this request of version " KATYDID_VERSION
                  "; upgrade it by running `katydid restart` on its machine, with the new program",
                  agent_version.text);
    return fail_request(client, client->refusal);
}

// Returns true if the response is wrong in case it comes from version 1.0, which skips the fields that it
// does not know. It answers a search with the newest runs. Commands pick theirs from those, which works
// unless the list was cut off.
static bool relies_on_new_fields(const struct client *client)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_request sent;
    if (client->change || client->request.size > SEARCH_SIZE_MAX ||
        control_request_decode(bytes_of(client->request.data + 4, client->request.size - 4), &arena, &sent))
        return false;
    const bool is_search = sent.root_ms || sent.root_end_ms || sent.active_ms || !hash_is_zero(&sent.cause);
    if (sent.kind == CONTROL_RUNS)
        return is_search && client->reply_count > MIN_OF(sent.limit, (uint32_t)OLD_RUN_COUNT_MAX);
    return sent.submission || sent.last_task || (sent.kind == CONTROL_SIGNED && sent.chunks);
}

static bool was_misunderstood(const struct client *client)
{
    if (strcmp(agent_version.text, KATYDID_VERSION) == 0 || !relies_on_new_fields(client))
        return false;
    (void)fetch_version(client, CLIENT_TIMEOUT_MS);
    return text_starts_with(agent_version.text, "1.0.");
}

// Reconnects and resends the request after the agent closed the connection. Requests are idempotent, so this
// is safe as long as no reply has arrived.
static bool reconnect(struct client *client)
{
    client->is_truncated = client->reply_count > 0;
    if (client->is_truncated)
        return fail_request(client, changes.sent_count
                                        ? "the agent disconnected in the middle of its response"
                                        : "the agent disconnected in the middle of its response; try again");
    if (client->reconnect_count++ >= RECONNECT_COUNT_MAX)
        return fail_request(client, "the agent keeps closing the connection, perhaps because too many "
                                    "clients are connected; see its log");
    if (client->reconnect_count % DROP_COUNT_MAX == 0 && fetch_version(client, CLIENT_NOTICE_MS) &&
        strcmp(agent_version.text, KATYDID_VERSION) != 0)
        return fail_too_old(client);
    poll(NULL, 0, 100);
    if (client->socket >= 0)
        close(client->socket);
    client->socket = -1;
    const int error = client->connect ? client->connect(&client->socket)
                                      : connect_control(client->directory, &client->socket);
    if (error == -ENOTCONN)
        return fail_request(client, "the ssh connection was lost, and cannot be opened again");
    changes.has_broken_off |= error && changes.sent_count; // to repeat the command could repeat a run
    if (error)
        return fail_request(
            client, changes.sent_count
                        ? "the agent stopped before it answered"
                        : "the agent stopped before it answered; start it again and repeat the command");
    buffer_clear(&client->input);
    client->decoded_size = 0;
    write_request(client);
    return true;
}

// Reads from the socket until the input buffer holds a complete message, and returns that message.
static bool fill_message(struct client *client, struct bytes *ret_message)
{
    for (;;) {
        struct reader reader = reader_of(buffer_view(&client->input));
        (void)reader_bytes(&reader, client->decoded_size);
        uint32_t size = reader_u32(&reader);
        if (client->remote && (reader.failed || size > reader.rest.size))
            return fail_request(client,
                                "the response is incomplete or not from an agent; check --url and the proxy");
        if (!reader.failed && size > LIMIT_CONTROL_FRAME_SIZE_MAX)
            return fail_request(
                client, "invalid response on the control socket; the agent may be a different version");
        struct bytes message = reader_bytes(&reader, size);
        if (!reader.failed) {
            *ret_message = message;
            return true;
        }

        buffer_drop_front(&client->input, client->decoded_size);
        client->decoded_size = 0;
        if (!wait_for_bytes(client))
            return false;
        struct buffer *input = &client->input;
        GROW(input->data, input->size + 64 * 1024, input->capacity);
        ssize_t received = recv(client->socket, input->data + input->size, input->capacity - input->size, 0);
        if (received > 0)
            input->size += (size_t)received;
        else if ((received == 0 || errno != EINTR) && !reconnect(client))
            return false;
    }
}

// Reads the next message and decodes it into `client->arena`.
static bool read_reply(struct client *client, struct control_reply *ret_reply)
{
    struct bytes message;
    if (!fill_message(client, &message))
        return false;
    arena_deinit(&client->arena);
    int outcome = control_reply_decode(message, &client->arena, ret_reply);
    client->decoded_size += 4 + message.size;
    client->reply_count++;
    if (outcome)
        return fail_request(
            client,
            "cannot decode the agent's response; check that the agent and this command are the same version");
    return true;
}

static bool next(struct client *client, struct control_reply *ret_reply)
{
    struct control_reply reply;
    do {
        if (client->is_ended || !read_reply(client, &reply))
            return false;
    } while (reply.kind == CONTROL_REPLY_END && !reply.last); // a report of progress
    if (reply.kind == CONTROL_REPLY_STATUS)
        agent_version = print_format("%s", reply.is.status.version);
    if (reply.last && was_misunderstood(client))
        return fail_too_old(client);
    if (reply.last) {
        arena_deinit(&client->end_arena);
        client->end_arena = client->arena;
        client->arena = (struct arena){0};
        client->end = reply;
        changes.answered_count += client->change == CLIENT_CHANGE_SENT;
        changes.made_count += client->change == CLIENT_CHANGE_SENT && !reply.exit_status;
        client->is_own_only |= reply.is_own_only;
        client->unasked_count = MAX_OF(client->unasked_count, reply.unasked_count);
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

struct arena client_release_kept(struct client *client)
{
    const struct arena kept = client->kept;
    client->kept = (struct arena){0};
    return kept;
}

void client_notice_unreachable(const struct control_reply *end)
{
    AUTO_FREE char *names = print_commas(end->unreachable, end->unreachable_count);
    print_notice("%.511s could not be reached; the result may be incomplete", names);
}

bool client_has_answer(const struct client *client)
{
    return client->end.exit_status == COMMAND_DONE || client->end.exit_status == COMMAND_PARTIAL;
}

int client_end(struct client *client)
{
    int status = (int)client->end.exit_status;
    if (status != COMMAND_DONE && client->end.text[0])
        print_status((enum command_status)status, "%s", client->end.text);
    else if (client->end.text[0])
        print_notice("%s", client->end.text);
    else if (status != COMMAND_DONE && client->end.unreachable_count)
        client_notice_unreachable(&client->end);
    return status;
}

static void skip_replies(struct client *client)
{
    struct control_reply reply;
    while (next(client, &reply))
        ;
}

int client_execute(struct client *client, const struct control_request *request)
{
    client_send(client, request);
    skip_replies(client);
    return (int)client->end.exit_status;
}

bool client_find(struct client *client, const struct control_request *request, enum control_reply_kind kind,
                 struct control_reply *ret_reply)
{
    client_send(client, request);
    bool is_found = client_next(client, kind, ret_reply);
    if (is_found)
        client_keep(client);
    skip_replies(client);
    return is_found;
}

int client_query(struct client *client, const struct control_request *request, enum control_reply_kind kind,
                 struct control_reply *ret_reply)
{
    bool is_found = client_find(client, request, kind, ret_reply);
    int status = client_end(client);
    if (is_found)
        return COMMAND_DONE;
    if (status != COMMAND_DONE)
        return status;
    return print_failure("the agent did not send the requested data; check that the agent and this command "
                         "are the same version");
}

int client_query_self(struct client *client, struct control_reply *ret_reply)
{
    const struct control_request request = {.kind = CONTROL_STATUS, .local = true};
    return client_query(client, &request, CONTROL_REPLY_STATUS, ret_reply);
}
