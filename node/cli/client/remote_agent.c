#include "node/cli/client/remote_agent.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <sodium.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/cli/client/directory_location.h"
#include "node/cli/output/print.h"
#include "node/io/http/operator_endpoint.h"
#include "node/os/file.h"
#include "proto/base/text.h"

enum { RESPONSE_SIZE_MAX = 256 * 1024 * 1024, STATUS_SIZE = 3 };

int remote_new(const struct command_line *line, struct remote **ret_remote)
{
    const char *url = location_url(line), *path = command_line_find(line, "operator");
    if ((!text_starts_with(url, "http://") && !text_starts_with(url, "https://")) || strpbrk(url, "?#@ "))
        return print_usage("--url: expected the address of an agent's HTTP API, like "
                           "https://jobs.example.org or http://10.0.0.4:5280");
    if (!path)
        return print_usage("--url requires --operator FILE; create that key on a node with `katydid key "
                           "request NAME --out FILE`");
    struct remote *remote = base_alloc(1, sizeof *remote);
    remote->url = url;
    const int status = keystore_load(path, &remote->key);
    if (status == COMMAND_DONE)
        *ret_remote = remote;
    else
        remote_free(remote);
    return status;
}

void remote_free(struct remote *remote)
{
    if (remote)
        keystore_wipe(&remote->key);
    free(remote);
}

static int fail(struct remote *remote, int status, const char *what, const char *why)
{
    snprintf(remote->error, sizeof remote->error, "%.200s: %s: %.*s", remote->url, what,
             (int)MIN_OF(strcspn(why, "\n"), (size_t)500), why);
    return status;
}

// Returns a file with the request's headers, or -1. As arguments, other users could read and replay them.
static int open_headers(const struct remote *remote, struct bytes request)
{
    CLEANUP(buffer_deinit) struct buffer headers = {0};
    struct envelope_signer signer = keystore_signer(&remote->key);
    buffer_add_text(&headers, "Content-Type: application/octet-stream\nAuthorization: ");
    operator_sign(&signer, request, &headers);
    sodium_memzero(&signer, sizeof signer);
    return file_open_memfd(buffer_view(&headers), true);
}

// Starts curl with the given standard streams. It prints the body and then the HTTP status. Returns 0 or an
// errno.
static int spawn_curl(const char *base, int headers, const int streams[3], pid_t *ret_pid)
{
    const size_t size = strlen(base);
    AUTO_FREE char *url = print_new("%.*s" OPERATOR_PATH, (int)size - (base[size - 1] == '/'), base);
    const struct print_text file = print_format("@/proc/self/fd/%d", headers);
    const char *words[] = {"curl",     "-qsSg",   "--connect-timeout", "20", "--max-time",  "120",
                           "--header", file.text, "--data-binary",     "@-", "--write-out", "%{http_code}",
                           url,        NULL};
    char *argv[COUNT_OF(words)];
    posix_spawn_file_actions_t actions;
    memcpy(argv, words, sizeof argv);
    posix_spawn_file_actions_init(&actions);
    for (int i = 0; i < 3; i++)
        posix_spawn_file_actions_adddup2(&actions, streams[i], i);
    const int error = posix_spawnp(ret_pid, "curl", &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

// Removes the HTTP status from the end of curl's output, and fails unless it is 200.
static int check_response(struct remote *remote, struct buffer *out)
{
    out->size -= STATUS_SIZE;
    const char *status = (const char *)out->data + out->size;
    if (memcmp(status, "200", STATUS_SIZE) == 0)
        return COMMAND_DONE;
    json_auto_t *body = json_loadb((const char *)out->data, MIN_OF(out->size, sizeof remote->error), 0, NULL);
    const char *text = json_string_value(json_object_get(json_object_get(body, "end"), "text"));
    return fail(
        remote, text ? COMMAND_FAILED : COMMAND_NO_AGENT, print_format("HTTP %.3s", status).text,
        text ? text : "the response is not from an agent's API; check the URL, the proxy and `agent --http`");
}

int remote_exchange(struct remote *remote, struct bytes request, struct buffer *out)
{
    CLEANUP(file_close_fd) int headers = open_headers(remote, request);
    CLEANUP(file_close_fd) int input = file_open_memfd(request, false);
    CLEANUP(file_close_fd) int messages = file_open_memfd(bytes_of_text(""), false);
    int output[2], status = -1;
    pid_t pid = 0;
    if (headers < 0 || input < 0 || messages < 0 || pipe2(output, O_CLOEXEC))
        return fail(remote, COMMAND_FAILED, "cannot prepare the request", strerror(errno));
    const int error = spawn_curl(remote->url, headers, (int[]){input, output[1], messages}, &pid);
    close(output[1]);
    const bool is_read = file_read(output[0], RESPONSE_SIZE_MAX, out) == 0 && out->size <= RESPONSE_SIZE_MAX;
    close(output[0]);
    if (error)
        return fail(remote, COMMAND_FAILED, "--url needs the program curl; install it", strerror(error));
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (status == 0 && is_read && out->size >= STATUS_SIZE)
        return check_response(remote, out);
    char why[512] = "";
    const bool has_message = pread(messages, why, sizeof why - 1, 0) > 0;
    return fail(remote, COMMAND_NO_AGENT, "cannot reach an agent that runs with --http",
                has_message ? why : "curl failed");
}
