// the `join` command: uses a token to add this machine to a fleet. The node's keys are generated first and
// always kept, so that a retry after a lost reply does not consume another use of the token. Everything else
// is written only after the inviting node's reply has been verified. Any machine can answer at a token's
// address, so the exchange runs in a sandboxed child, the caller.
#include "node/cli/commands/fleet/join.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/cli/client/client.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/commands.h"
#include "node/cli/commands/fleet/leave.h"
#include "node/cli/commands/fleet/service.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/setup/device_name.h"
#include "node/cli/setup/join_client.h"
#include "node/cli/setup/join_verify.h"
#include "node/cli/setup/node_setup.h"
#include "node/cli/setup/tcp_client.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/socket_address.h"
#include "node/runner/sandbox/confine_process.h"

enum {
    // Size limit of a token file, with space for line breaks added by a mail program
    TOKEN_FILE_SIZE_MAX = 16 * 1024,
    FAILURES_SIZE = 2048,
    REFUSAL_PAUSE_S = 2,
    REPLY_TIMEOUT_MS = 30 * 1000,
};

// What the caller reports to its parent, followed by the records that it has received.
struct answer {
    int outcome;                   // JOIN_CLIENT_ADMITTED, JOIN_CLIENT_REFUSED, or 0 if no reply was final
    struct public_key inviter_key; // of the peer that has answered
    struct record_id admission;
    char failures[FAILURES_SIZE]; // the reason of the refusal, or an error text for each address tried
};

struct joining {
    struct token token;
    struct token peer_token; // the same, with the invite and key of the peer that is being asked
    char name[NAME_SIZE];
    const char *pattern; // source of the two names if the join is unattended, otherwise NULL
    // Replaces `name` if that is refused. Also used at all peers but the one that the token names, because
    // two peers could give one name away at the same time.
    char unique_name[NAME_SIZE];
    bool is_chosen; // the name was given with --name
    struct agent_dir dir;
    struct agent_keys keys;
    struct public_key runner_key;
    struct join_client join_client;
    int socket;   // the caller's connection to the inviting node, or the parent's to the caller, or -1
    pid_t caller; // 0 if there is none
    struct answer answer;
    struct buffer report; // all that the caller has sent
    struct join_verify new_node;
    struct buffer keys_record; // signed record that announces this node's public keys
    struct record_id keys_id;
};

// ---- the token ----

static int read_all(int file, const char *path, char *out, size_t *ret_size)
{
    size_t size = 0;
    for (;;) {
        ssize_t count = read(file, out + size, TOKEN_FILE_SIZE_MAX - size);
        if (count < 0 && errno == EINTR)
            continue;
        if (count < 0)
            return print_failure("%s: %s", path, strerror(errno));
        size += (size_t)count;
        bool is_line = isatty(file) && size && out[size - 1] == '\n';
        if (count == 0 || is_line)
            break;
        if (size == TOKEN_FILE_SIZE_MAX)
            return print_failure("%s is too large to be an invite token", path);
    }
    *ret_size = size;
    return COMMAND_DONE;
}

// Returns true if the argument appears to be the token itself instead of a file name.
static bool looks_like_token(const char *argument)
{
    return strlen(argument) > 100 && !strpbrk(argument, "/.") && access(argument, F_OK) != 0;
}

static int open_source(const char *argument, int *ret_file)
{
    if (looks_like_token(argument))
        return print_usage("a token given as an argument is visible to every user of this machine; pass it "
                           "on stdin (as in katydid join -) or in a file, and do not use this one any more");
    int file = strcmp(argument, "-") == 0 ? dup(STDIN_FILENO) : safe_path_open_file(argument);
    if (file < 0)
        return print_failure("%s: %s", argument, strerror(errno));
    if (isatty(file))
        print_notice("paste the token, then press enter");
    *ret_file = file;
    return COMMAND_DONE;
}

static int refuse_token(int outcome, size_t position)
{
    if (outcome == TOKEN_BAD_CHARACTER)
        return print_failure("invalid token: %s (character %zu); copy the whole token again",
                             token_outcome_text(outcome), position);
    return print_failure("invalid token: %s; copy the whole token again", token_outcome_text(outcome));
}

int join_read_token(const char *argument, struct token *ret_token)
{
    char text[TOKEN_FILE_SIZE_MAX];
    size_t size = 0, position = 0;
    int file = -1;
    int status = open_source(argument, &file);
    if (status == COMMAND_DONE)
        status = read_all(file, argument, text, &size);
    if (file >= 0)
        close(file);
    if (status == COMMAND_DONE) {
        int outcome = token_decode(bytes_of(text, size), ret_token, &position);
        status = outcome ? refuse_token(outcome, position) : COMMAND_DONE;
    }
    sodium_memzero(text, sizeof text);
    return status;
}

// Replaces the token's addresses with those given by --at, for when the inviting node has moved.
static int override_addresses(const struct command_line *line, struct token *token)
{
    const char *text;
    for (size_t i = 0; (text = command_line_find_nth(line, "at", i)); i++) {
        struct socket_lookup host = {.count = 0};
        RETURN_IF_ERROR(option_find_host("--at", text, token->addresses[0].port, &host));
        if (i == 0)
            token->address_count = 0;
        for (size_t k = 0; k < host.count && token->address_count < COUNT_OF(token->addresses); k++)
            token->addresses[token->address_count++] = host.addresses[k];
    }
    return COMMAND_DONE;
}

// ---- keys ----

static int load_keys(struct joining *joining)
{
    const struct agent_dir *dir = &joining->dir;
    int error = agent_keys_load(dir->net, &joining->keys);
    if (error == -ENOENT) {
        agent_keys_generate(&joining->keys);
        error = agent_keys_save(dir->net, dir->network_user, dir->network_group, &joining->keys);
    }
    if (error == -EBADMSG)
        return print_failure("%s/net/keys is damaged and no node is set up there: remove it and try again",
                             dir->path);
    return error ? print_failure("%s/net/keys: %s", dir->path, strerror(-error)) : COMMAND_DONE;
}

static int load_runner_key(struct joining *joining)
{
    struct dh_secret secret = {0};
    int status = COMMAND_DONE, error = runner_key_load(joining->dir.runner, &secret);
    if (error == -ENOENT) {
        joining->runner_key = node_setup_generate_runner_key(&secret);
        status = node_setup_save_runner_key(&joining->dir, &secret);
    } else if (error) {
        status = print_failure("%s/runner/" RUNNER_KEY_FILE
                               ": %s; no node is set up there: remove it and try again",
                               joining->dir.path, strerror(-error));
    } else {
        joining->runner_key = dh_public_of(&secret);
    }
    sodium_memzero(&secret, sizeof secret);
    return status;
}

// ---- the join exchange, in the caller ----

static void add_failure(struct joining *joining, const struct address *address, const char *what)
{
    char text[ADDRESS_TEXT_SIZE];
    size_t used = strlen(joining->answer.failures);
    address_print(address, text);
    snprintf(joining->answer.failures + used, FAILURES_SIZE - used, "%s%s: %s", used ? "; " : "", text, what);
}

static const char *failure_text(const struct join_client *join_client)
{
    switch (join_client->outcome) {
    case JOIN_CLIENT_MANDATE:
    case JOIN_CLIENT_IMPOSTOR:
        return "the machine that answered is not the one that issued the token";
    case JOIN_CLIENT_REFUSED:
        return join_client->refusal;
    case JOIN_CLIENT_BROKEN:
        return stream_outcome_text(join_client->stream_outcome);
    case JOIN_CLIENT_MALFORMED:
        return "this version cannot parse the other node's reply";
    default:
        return "the other node closed the connection: it has no valid invite for this token";
    }
}

// Exchanges the join messages with the inviting node. Returns 0 once `join_client` has an outcome or the peer
// closes the connection, or -errno. The timeout is longer after the handshake, because the inviting node
// replies only after it has recorded on disk that the token was used.
static int run_exchange(struct join_client *join_client, int socket)
{
    struct tcp_client_data data = {.size = 1};
    int error = tcp_client_send(socket, join_client_output(join_client));
    while (!error && !join_client->outcome && data.size) {
        bool is_open = join_client->stream.state == STREAM_OPEN;
        error = tcp_client_receive(socket, is_open ? REPLY_TIMEOUT_MS : LIMIT_HANDSHAKE_MS, &data);
        if (!error && data.size && join_client_receive(join_client, bytes_of(data.bytes, data.size)) == 0)
            error = tcp_client_send(socket, join_client_output(join_client));
    }
    return error;
}

// Runs one exchange on a new connection, which stays open. Returns like run_exchange().
static int call(struct joining *joining, const struct address *address, struct join_client_options options)
{
    file_close_fd(&joining->socket);
    join_client_deinit(&joining->join_client);
    RETURN_IF_ERROR(tcp_client_open(address, &joining->socket));
    options.token = &joining->peer_token;
    clock_entropy(options.one_time.b, sizeof options.one_time.b);
    join_client_init(&joining->join_client, &options);
    sodium_memzero(&options.one_time, sizeof options.one_time);
    return run_exchange(&joining->join_client, joining->socket);
}

static int request_admission(struct joining *joining, const struct address *address, const char *name)
{
    return call(joining, address,
                (struct join_client_options){.keys = &joining->keys,
                                             .runner_key = joining->runner_key,
                                             .name = name,
                                             .is_chosen = joining->is_chosen});
}

// Joins through a peer other than the one that the token names, if that peer proves its mandate.
static int request_at_other_peer(struct joining *joining, const struct address *address, const char *name)
{
    struct agent_keys throwaway;
    agent_keys_generate(&throwaway);
    RETURN_IF_ERROR(
        call(joining, address, (struct join_client_options){.keys = &throwaway, .asks_mandate = true}));
    const bool has_mandate =
        joining->join_client.outcome == JOIN_CLIENT_MANDATE &&
        join_verify_mandate(buffer_view(&joining->join_client.records), &joining->peer_token);
    return has_mandate ? request_admission(joining, address, name) : 0;
}

// Tries to join through one address. Returns true if the answer is final (admitted or refused), false if the
// next address should be tried.
static bool try_address(struct joining *joining, const struct address *address)
{
    joining->peer_token = joining->token;
    int error = request_admission(joining, address, joining->name);
    if (joining->join_client.outcome == JOIN_CLIENT_IMPOSTOR)
        error =
            request_at_other_peer(joining, address, joining->pattern ? joining->unique_name : joining->name);
    else if (joining->join_client.outcome == JOIN_CLIENT_REFUSED && joining->pattern)
        error = request_admission(joining, address, joining->unique_name);
    const int outcome = joining->join_client.outcome;
    if (outcome == JOIN_CLIENT_ADMITTED || (outcome == JOIN_CLIENT_REFUSED && !joining->pattern))
        return true;
    // A peer that distrusts its clock must not keep a device from the others. The pause lets them hear of a
    // last use or a revocation first.
    if (outcome == JOIN_CLIENT_REFUSED)
        sleep(REFUSAL_PAUSE_S);
    add_failure(joining, address, error ? strerror(-error) : failure_text(&joining->join_client));
    return false;
}

// Runs the join exchange and reports its result to `parent`. The parent saves the node, and replies with the
// signed record of the node's public keys. That record is passed on to the inviting node, so that the fleet
// can talk to this node as soon as its agent starts.
static void run_caller(struct joining *joining, int parent)
{
    struct join_client *client = &joining->join_client;
    struct answer *answer = &joining->answer;
    for (size_t i = 0; i < joining->token.address_count && !answer->outcome; i++)
        if (try_address(joining, &joining->token.addresses[i]))
            answer->outcome = client->outcome;
    answer->inviter_key = joining->peer_token.inviter_key;
    answer->admission = client->admission;
    if (answer->outcome == JOIN_CLIENT_REFUSED)
        snprintf(answer->failures, FAILURES_SIZE, "%s", client->refusal);
    if (file_write(parent, bytes_of(answer, sizeof *answer)) ||
        file_write(parent, buffer_view(&client->records)) || shutdown(parent, SHUT_WR) ||
        file_read(parent, LIMIT_STREAM_FRAME_SIZE_MAX, &joining->keys_record) || !joining->keys_record.size)
        return;
    join_client_send_keys(client, buffer_view(&joining->keys_record));
    if (tcp_client_send(joining->socket, join_client_output(client)) == 0)
        tcp_client_finish(joining->socket);
}

// ---- the parent's side of the exchange ----

// The caller has the user and the sandbox of the network process, but no directory.
static int start_caller(struct joining *joining)
{
    const struct agent_dir *dir = &joining->dir;
    struct confine_report report;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return -errno;
    const pid_t child = fork();
    if (child == 0) {
        if (agent_dir_has_own_network_user(dir) && !confine_become(dir->network_user, dir->network_group))
            _exit(COMMAND_FAILED);
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        close(ends[0]);
        dup2(ends[1], STDIN_FILENO);
        file_close_range(STDERR_FILENO + 1, INT_MAX);
        confine_self(-1, &report);
        run_caller(joining, STDIN_FILENO);
        _exit(COMMAND_DONE);
    }
    const int error = child < 0 ? -errno : 0;
    close(ends[1]);
    joining->socket = ends[0];
    joining->caller = error ? 0 : child;
    return error;
}

static void end_caller(struct joining *joining)
{
    file_close_fd(&joining->socket);
    if (joining->caller)
        waitpid(joining->caller, NULL, 0);
    joining->caller = 0;
}

static int contact_inviter(struct joining *joining)
{
    struct answer *answer = &joining->answer;
    int error = start_caller(joining);
    if (!error)
        error = file_read(joining->socket, sizeof *answer + JOIN_CLIENT_BYTES_MAX, &joining->report);
    if (error || joining->report.size < sizeof *answer)
        return print_failure("cannot join: %s",
                             error ? strerror(-error) : "the process that calls the fleet has failed");
    memcpy(answer, joining->report.data, sizeof *answer);
    answer->failures[FAILURES_SIZE - 1] = '\0';
    if (answer->outcome == JOIN_CLIENT_ADMITTED)
        return COMMAND_DONE;
    if (answer->outcome == JOIN_CLIENT_REFUSED)
        return print_failure("join refused: %s", answer->failures);
    if (joining->pattern)
        return print_failure("%s", answer->failures);
    return print_failure("cannot join: %s; check that a peer that accepts the token is running and "
                         "reachable, and add --at ADDRESS if its address has changed",
                         answer->failures);
}

static int verify_reply(struct joining *joining)
{
    const struct answer *answer = &joining->answer;
    joining->peer_token = joining->token;
    joining->peer_token.inviter_key = answer->inviter_key;
    const struct join_verify_claim claim = {
        .token = &joining->peer_token,
        .node_key = agent_keys_node_key(&joining->keys),
        .admission = answer->admission,
        .records = bytes_of(joining->report.data + sizeof *answer, joining->report.size - sizeof *answer)};
    int outcome = join_verify_init(&joining->new_node, &claim);
    if (outcome)
        return print_failure(
            "do not trust the machine that answered: %s; only this machine's keys were saved",
            join_verify_outcome_text(outcome));
    return COMMAND_DONE;
}

// ---- saving ----

// Writes the node's initial state, including the other members' alive records, which the network process uses
// to find them.
static int save(struct joining *joining)
{
    struct join_verify *new_node = &joining->new_node;
    CLEANUP(node_setup_records_deinit) struct node_setup_records records = {0};
    CLEANUP(buffer_deinit) struct buffer seeds = {0};
    // A lost reply can leave a second admission at another peer. The keys record says which one counts.
    if (directory_add(&new_node->directory, &new_node->log, buffer_view(&joining->keys_record)) != 0)
        node_setup_add_record(&records, &joining->keys_id.hash, buffer_view(&joining->keys_record));
    for (size_t i = 0; i < new_node->member_count; i++)
        node_setup_add_member(&records, new_node->members[i]);
    for (size_t i = 0; i < joining->token.address_count; i++) {
        char text[ADDRESS_TEXT_SIZE];
        address_print(&joining->token.addresses[i], text);
        buffer_add_format(&seeds, "%s\n", text);
    }
    return node_setup_save_member(&joining->dir,
                                  &(struct node_setup_fleet){&new_node->log, &new_node->directory},
                                  &joining->keys, &records, buffer_view(&seeds));
}

// ---- output ----

static json_t *joined_document(const struct joining *joining)
{
    const struct directory_node *self = joining->new_node.self;
    return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o}", "fleet",
                     print_hex(&joining->token.fleet, HASH_SIZE).text, "fleet_name",
                     document_text(joining->new_node.log.genesis.name), "node", document_text(self->name),
                     "id", document_hex(&self->id, sizeof self->id), "labels", document_labels(&self->labels),
                     "dir", document_text(joining->dir.path));
}

static void print_joined(const struct command_line *line, const struct joining *joining)
{
    const struct join_verify *new_node = &joining->new_node;
    const struct directory_node *self = new_node->self;
    struct print_text fleet = print_hex(&joining->token.fleet, HASH_SIZE);
    print_line("joined fleet %s (%.16s) as node %s", new_node->log.genesis.name, fleet.text, self->name);
    for (size_t i = 0; i < self->labels.count; i++)
        print_line("%s %s=%s", i ? "      " : "labels", self->labels.items[i].key,
                   self->labels.items[i].value);
    AUTO_FREE char *advice = service_advice(line, joining->dir.path);
    if (advice)
        print_line("next   %s", advice);
}

// A worker attaches only if all peers serve views (node/core/requests/ingest/keys_record.h).
static bool has_views(const struct join_verify *new_node)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&new_node->directory, node));)
        if (!node->is_worker && node->has_keys && !node->has_views && !node->is_revoked)
            return !new_node->self->is_worker;
    return true;
}

static int join(struct joining *joining)
{
    RETURN_IF_ERROR(load_keys(joining));
    RETURN_IF_ERROR(load_runner_key(joining));
    if (joining->pattern) {
        const struct public_key key = agent_keys_node_key(&joining->keys);
        const struct node_id id = node_id_of(&key);
        device_name_expand(joining->pattern, &id, joining->name, joining->unique_name);
    }
    RETURN_IF_ERROR(contact_inviter(joining));
    RETURN_IF_ERROR(verify_reply(joining));
    joining->keys.fleet = joining->token.fleet;
    joining->keys_id = node_setup_sign_keys(&joining->keys, &joining->answer.admission,
                                            has_views(&joining->new_node), &joining->keys_record);
    RETURN_IF_ERROR(save(joining));
    (void)!tcp_client_send(joining->socket, &joining->keys_record); // else the agent announces them
    end_caller(joining);
    return COMMAND_DONE;
}

// Appends a random suffix to `name` if this machine is a copy of another node and would rejoin under that
// node's name. A copied machine usually keeps the host name of the original, which is still using it.
static void rename_clone(const struct command_line *line, const char *path, char name[NAME_SIZE])
{
    char original[NAME_SIZE];
    uint8_t suffix[2];
    if (!leave_is_clone(line, path, original) || strcmp(original, name) != 0)
        return;
    clock_entropy(suffix, sizeof suffix);
    snprintf(name, NAME_SIZE, "%.*s-%.4s", (int)(NAME_SIZE - sizeof "-0000"), original,
             print_hex(suffix, sizeof suffix).text);
}

static void joining_deinit(struct joining *joining)
{
    end_caller(joining);
    join_verify_deinit(&joining->new_node);
    buffer_deinit(&joining->report);
    buffer_deinit(&joining->keys_record);
    agent_keys_wipe(&joining->keys);
    sodium_memzero(&joining->token, sizeof joining->token);
    sodium_memzero(&joining->peer_token, sizeof joining->peer_token);
}

static int join_fleet(const struct command_line *line)
{
    CLEANUP(joining_deinit)
    struct joining joining = {.socket = -1, .is_chosen = command_line_has(line, "name")};
    option_host_name(joining.name);
    RETURN_IF_ERROR(option_name(line, "name", joining.name));
    RETURN_IF_ERROR(join_read_token(command_line_argument(line, 0), &joining.token));
    RETURN_IF_ERROR(override_addresses(line, &joining.token));
    RETURN_IF_ERROR(service_prepare(line));
    AUTO_FREE char *path = location_dir(line), *former = NULL;
    if (command_line_has(line, "new-identity") && !joining.is_chosen)
        rename_clone(line, path, joining.name);
    if (command_line_has(line, "new-identity"))
        RETURN_IF_ERROR(leave_clear_dir(line, path, &former));
    int status = agent_dir_create(&joining.dir, path) ? print_failure("%s", joining.dir.why) : join(&joining);
    if (status == COMMAND_DONE && strcmp(joining.name, joining.new_node.self->name) != 0)
        print_notice("this machine was admitted to the fleet under the name %s", joining.new_node.self->name);
    if (status == COMMAND_DONE)
        RESULT_SHOW(joined_document(&joining), print_joined(line, &joining));
    agent_dir_close(&joining.dir);
    if (former)
        leave_finish(path, former, status == COMMAND_DONE);
    else if (status != COMMAND_DONE && command_line_has(line, "new-identity"))
        print_notice("this machine is not in any fleet now; fix the problem and run `katydid join` again");
    return status;
}

int join_unattended(const char *directory, const struct token *token, const char *pattern)
{
    CLEANUP(joining_deinit) struct joining joining = {.socket = -1, .token = *token, .pattern = pattern};
    const int status =
        agent_dir_create(&joining.dir, directory) ? print_failure("%s", joining.dir.why) : join(&joining);
    agent_dir_close(&joining.dir);
    if (status == COMMAND_DONE)
        print_notice("joined fleet %s as node %s", joining.new_node.log.genesis.name,
                     joining.new_node.self->name);
    return status;
}

int commands_join(const struct command_line *line)
{
    RETURN_IF_ERROR(join_fleet(line));
    return service_finish(line);
}

// ---- rejoin: gives the agent a peer's address after all known addresses have changed ----

static int rejoin(struct client *client, const struct socket_lookup *host)
{
    char texts[LIMIT_ADDRESS_COUNT_MAX][ADDRESS_TEXT_SIZE];
    const char *names[LIMIT_ADDRESS_COUNT_MAX];
    for (size_t i = 0; i < host->count; i++) {
        address_print(&host->addresses[i], texts[i]);
        names[i] = texts[i];
    }
    const struct control_request request = {
        .kind = CONTROL_REJOIN, .names = names, .name_count = host->count};
    client->awaited = "a node to answer at that address";
    if (client_execute(client, &request) != COMMAND_DONE)
        return client_end(client);
    RESULT_SHOW(json_pack("{s:s}", "text", client->end.text), print_line("%s", client->end.text));
    return COMMAND_DONE;
}

int commands_rejoin(const struct command_line *line)
{
    CLEANUP(client_close) struct client client = {0};
    struct socket_lookup host;
    RETURN_IF_ERROR(option_find_host("rejoin", command_line_argument(line, 0), SOCKET_PORT_DEFAULT, &host));
    RETURN_IF_ERROR(client_open(line, &client));
    return rejoin(&client, &host);
}
