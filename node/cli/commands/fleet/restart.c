// the `restart` command: hot upgrade of the running agent to this executable
// (node/runner/upgrade/hot_upgrade.h). All compatibility checks run before anything is changed.
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/cli/client/client.h"
#include "node/cli/commands.h"
#include "node/cli/commands/fleet/agent.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/io/http/http_auth.h"
#include "node/io/store/schema.h"
#include "node/os/agent_program.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/socket_address.h"
#include "node/runner/authorize/local_policy.h"
#include "node/runner/upgrade/hot_upgrade.h"
#include "node/runner/upgrade/upgrade_state.h"

#define UNCHANGED "nothing was changed"
#define KEPT      "the agent keeps its current options"
#define BY_HAND   UNCHANGED ": stop the agent while no job is running, then start it again"

struct restart {
    struct client client;
    int socket;
    char program[PATH_MAX];
    struct hot_upgrade_message offer, answer;
    const char *const *agent_line; // the agent's command line; points into `offer` or the request
    size_t agent_line_count;
    bool can_fall_back;   // the request has new options, and this version accepts the current ones too
    const char **request; // owned: words of the upgrade request
    size_t request_count;
    char directory[PATH_MAX];
};

static bool receive(int socket, size_t count_min, struct hot_upgrade_message *ret_message)
{
    poll(&(struct pollfd){.fd = socket, .events = POLLIN}, 1, CLIENT_TIMEOUT_MS);
    return hot_upgrade_receive(socket, ret_message) && ret_message->count >= count_min;
}

static int connect_agent(struct restart *restart)
{
    int error =
        client_connect(restart->client.directory, HOT_UPGRADE_SOCKET, SOCK_SEQPACKET, &restart->socket);
    if (error == -ENOENT || error == -ECONNREFUSED)
        return print_failure("this version of the agent cannot hand over its running jobs; " BY_HAND);
    if (error == -EACCES)
        return print_failure("the agent belongs to another user; run this as that user or as root");
    if (error)
        return print_failure("%s/%s: %s", restart->client.directory, HOT_UPGRADE_SOCKET, strerror(-error));
    if (!receive(restart->socket, HOT_UPGRADE_OFFER_COUNT, &restart->offer))
        return print_failure("the agent is not responding, so " UNCHANGED "; see its log");
    size_t at = hot_upgrade_find_line(&restart->offer, HOT_UPGRADE_OFFER_COUNT);
    restart->agent_line = restart->offer.words + at;
    restart->agent_line_count = restart->offer.count - at;
    return COMMAND_DONE;
}

static int offered(const struct restart *restart, size_t word)
{
    return atoi(restart->offer.words[word]);
}

static int choose_format(const struct restart *restart)
{
    return MIN_OF(offered(restart, HOT_UPGRADE_NEWEST), (int)UPGRADE_STATE_FORMAT_MAX);
}

static int check_versions(const struct restart *restart)
{
    const char *build = restart->offer.words[HOT_UPGRADE_BUILD];
    if (!schema_can_migrate(offered(restart, HOT_UPGRADE_STORE)))
        return print_failure(
            "the agent (%s) uses a database format that this program (%s) cannot read; " UNCHANGED
            ": keep using %s, or run `join --new-identity` with this version",
            build, KATYDID_VERSION, build);
    if (choose_format(restart) < MAX_OF(offered(restart, HOT_UPGRADE_OLDEST), (int)UPGRADE_STATE_FORMAT_MIN))
        return print_failure(
            "the agent (%s) and this program (%s) differ too much to hand over running jobs; " BY_HAND, build,
            KATYDID_VERSION);
    return COMMAND_DONE;
}

// Builds the upgrade request. Arguments after `--` replace all of the agent's current options.
static int build_request(const struct command_line *line, struct restart *restart)
{
    restart->request_count = HOT_UPGRADE_REQUEST_COUNT;
    const char *const head[] = {"", restart->agent_line[0], "agent", "--dir", restart->directory};
    restart->request =
        base_alloc(HOT_UPGRADE_REQUEST_COUNT + COUNT_OF(head) + line->rest_count, sizeof *restart->request);
    if (!line->has_rest)
        return COMMAND_DONE;
    if (!realpath(restart->client.directory, restart->directory))
        return print_failure("%s: %s", restart->client.directory, strerror(errno));
    for (size_t i = 0; i < COUNT_OF(head) + line->rest_count; i++)
        restart->request[restart->request_count++] =
            i < COUNT_OF(head) ? head[i] : line->rest[i - COUNT_OF(head)];
    restart->agent_line = restart->request + HOT_UPGRADE_REQUEST_COUNT + 1;
    restart->agent_line_count = restart->request_count - HOT_UPGRADE_REQUEST_COUNT - 1;
    return COMMAND_DONE;
}

static struct address find_http(const struct command_line *line)
{
    struct address address;
    const char *text = command_line_find(line, "http");
    return text && auth_parse_address(text, &address) ? address : (struct address){0};
}

// Refuses a policy with which the agent would start, but deny every job.
static int check_policy(const struct restart *restart, const char *path)
{
    CLEANUP(policy_deinit) struct policy policy = {0};
    struct ucred agent;
    if (path && path[0] != '/')
        return print_usage(
            "--policy %s: give an absolute path, because the agent has its own working directory", path);
    policy_init(&policy, path, false);
    if (getsockopt(restart->socket, SOL_SOCKET, SO_PEERCRED, &agent, &(socklen_t){sizeof agent}) == 0)
        policy.owner = agent.uid;
    const char *problem = policy_check(&policy);
    return problem[0] ? print_usage("%s", reason_text(problem).text) : COMMAND_DONE;
}

// Compares new options with the current ones. The agent falls back to those if it cannot start. It does start
// without its HTTP port, so that port is probed here.
static int check_change(struct restart *restart, const struct command_line *wanted)
{
    CLEANUP(command_line_deinit) struct command_line current = {0};
    RETURN_IF_ERROR(check_policy(restart, command_line_find(wanted, "policy")));
    const size_t at = hot_upgrade_find_line(&restart->offer, HOT_UPGRADE_OFFER_COUNT);
    if (command_line_parse(wanted->table, (int)(restart->offer.count - at),
                           (char **)(uintptr_t)(restart->offer.words + at), &current) != COMMAND_DONE)
        return COMMAND_DONE; // the new options replace those that this version does not know
    restart->can_fall_back = agent_check_options(&current) == COMMAND_DONE;
    const struct address http = find_http(wanted);
    if (http.port && http.port != find_http(&current).port && socket_is_in_use(&http, SOCK_STREAM))
        return print_usage("port %u is in use; stop the other program, or choose another port", http.port);
    return COMMAND_DONE;
}

static int check_options(const struct command_table *table, struct restart *restart)
{
    const bool has_new_options = restart->request_count > HOT_UPGRADE_REQUEST_COUNT;
    struct command_line line;
    int status = command_line_parse(table, (int)restart->agent_line_count,
                                    (char **)(uintptr_t)restart->agent_line, &line);
    if (status == COMMAND_DONE)
        status = line.wants_help ? print_usage("`katydid help agent` lists its options")
                                 : agent_check_options(&line);
    if (status == COMMAND_DONE && has_new_options)
        status = check_change(restart, &line);
    command_line_deinit(&line);
    if (status != COMMAND_DONE && has_new_options)
        return print_usage(KEPT);
    if (status != COMMAND_DONE)
        return print_failure(
            "the running agent was started with an option that this version does not accept; " BY_HAND);
    return COMMAND_DONE;
}

// Sends a second request, which differs from the first in having the agent's current command line.
static void send_fall_back(const struct restart *restart)
{
    // The line is copied together with the empty string before it.
    const size_t at = hot_upgrade_find_line(&restart->offer, HOT_UPGRADE_OFFER_COUNT) - 1;
    const size_t count = restart->offer.count - at;
    AUTO_FREE const char **words = base_alloc(HOT_UPGRADE_REQUEST_COUNT + count, sizeof *words);
    memcpy(words, restart->request, HOT_UPGRADE_REQUEST_COUNT * sizeof *words);
    memcpy(words + HOT_UPGRADE_REQUEST_COUNT, restart->offer.words + at, count * sizeof *words);
    hot_upgrade_send(restart->socket, words, HOT_UPGRADE_REQUEST_COUNT + count);
}

static int request_upgrade(struct restart *restart)
{
    const struct print_text format = print_format("%d", choose_format(restart));
    if (readlink("/proc/self/exe", restart->program, sizeof restart->program - 1) < 0)
        return print_failure("cannot locate this executable: /proc/self/exe: %s", strerror(errno));
    restart->request[HOT_UPGRADE_FORMAT] = format.text;
    restart->request[HOT_UPGRADE_PROGRAM] = restart->program;
    hot_upgrade_send(restart->socket, restart->request, restart->request_count);
    if (restart->can_fall_back)
        send_fall_back(restart);
    if (!receive(restart->socket, HOT_UPGRADE_ANSWER_COUNT, &restart->answer))
        return print_failure("the agent did not come back; see its log");
    if (strcmp(restart->answer.words[HOT_UPGRADE_STATUS], HOT_UPGRADE_DONE) != 0)
        return print_failure("the agent was not restarted: %s", restart->answer.words[HOT_UPGRADE_DETAIL]);
    return COMMAND_DONE;
}

static void warn_service_path(const struct restart *restart)
{
    char started[PATH_MAX];
    const char *first = restart->agent_line[0];
    CLEANUP(file_close_fd) int folder = program_open_folder(restart->client.directory);
    if (!program_is_running(folder, PROGRAM_CURRENT) && first[0] == '/' && realpath(first, started) &&
        strcmp(started, restart->program) != 0)
        print_notice("the agent was first started as %s; a service will go back to that binary at the next "
                     "boot unless you run `%s service install`",
                     first, restart->program);
}

static void print_done(const char *former, int count, uint64_t took_ms)
{
    struct print_text was =
        strcmp(former, KATYDID_VERSION) ? print_format(" (was %s)", former) : (struct print_text){""};
    struct print_text runs = count == 0   ? print_format("nothing was running")
                             : count == 1 ? print_format("1 run continues")
                                          : print_format("%d runs continue", count);
    print_line("restarted with %s%s in %s; %s", KATYDID_VERSION, was.text,
               print_duration((int64_t)took_ms).text, runs.text);
}

// Waits for the restarted agent. The control socket stays open during the upgrade, so a query blocks until
// the new network process answers.
static int await_agent(const struct command_line *line, struct restart *restart)
{
    struct control_reply reply;
    client_close(&restart->client);
    RETURN_IF_ERROR(client_open(line, &restart->client));
    restart->client.awaited = "the restarted agent; running jobs continue";
    RETURN_IF_ERROR(client_query_self(&restart->client, &reply));
    CLEANUP(hot_upgrade_deinit_message) struct hot_upgrade_message later = {0};
    if (hot_upgrade_receive(restart->socket, &later) && strcmp(later.text, HOT_UPGRADE_FAILED) == 0)
        return print_usage("the new options do not work, so " KEPT
                           "; its log names the cause, such as a port in use");
    return COMMAND_DONE;
}

static void restart_close(struct restart *restart)
{
    if (restart->socket >= 0)
        close(restart->socket);
    free(restart->request);
    hot_upgrade_deinit_message(&restart->offer);
    hot_upgrade_deinit_message(&restart->answer);
    client_close(&restart->client);
}

int commands_restart(const struct command_line *line)
{
    CLEANUP(restart_close) struct restart restart = {.socket = -1};
    uint64_t start_ms = clock_now_ms();
    RETURN_IF_ERROR(client_open(line, &restart.client));
    RETURN_IF_ERROR(connect_agent(&restart));
    RETURN_IF_ERROR(check_versions(&restart));
    RETURN_IF_ERROR(build_request(line, &restart));
    RETURN_IF_ERROR(check_options(line->table, &restart));
    RETURN_IF_ERROR(request_upgrade(&restart));
    RETURN_IF_ERROR(await_agent(line, &restart));
    const uint64_t took_ms = clock_now_ms() - start_ms;
    const char *former = restart.offer.words[HOT_UPGRADE_BUILD];
    const int count = atoi(restart.answer.words[HOT_UPGRADE_DETAIL]);
    RESULT_SHOW(json_pack("{s:s, s:o, s:o, s:i, s:o}", "version", KATYDID_VERSION, "former_version",
                          document_text(former), "program", document_text(restart.program), "running", count,
                          "took_ms", document_number(took_ms)),
                print_done(former, count, took_ms));
    warn_service_path(&restart);
    return COMMAND_DONE;
}
