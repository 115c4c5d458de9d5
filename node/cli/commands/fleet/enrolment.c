#include "node/cli/commands/fleet/enrolment.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/cli/commands/fleet/join.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/setup/device_name.h"
#include "node/os/atomic_file_update.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/path_owner.h"
#include "node/os/process_log.h"
#include "node/os/socket_address.h"
#include "node/runner/disk/agent_dir.h"
#include "proto/base/backoff.h"
#include "proto/base/text.h"

enum { TEXT_SIZE = 4096 };

static const struct backoff RETRY = {.first_ms = 1000, .max_ms = 60 * 1000};

static bool has_file(const char *directory, const char *name)
{
    AUTO_FREE char *path = print_new("%s/%s", directory, name);
    return file_exists(AT_FDCWD, path);
}

// The files here are opened by their paths, and the token says which fleet may run commands. So none is read
// or written in a directory that another user can replace.
static bool is_safe(const char *directory)
{
    return path_owner_judge_folder(directory, geteuid()) == PATH_OWNER_SAFE;
}

static int put_file(const char *directory, const char *name, struct bytes content, mode_t mode)
{
    AUTO_FREE char *path = print_new("%s/%s", directory, name);
    struct file_update update = {.directory = AT_FDCWD, .path = path, .is_sole_writer = true};
    const int error = file_update_write(&update, content, mode, (uid_t)-1, (gid_t)-1);
    return error ? print_failure("cannot write %s: %s", path, strerror(-error)) : COMMAND_DONE;
}

int enrolment_check_options(const struct command_line *line)
{
    const char *name = command_line_find(line, "name"), *at = command_line_find(line, "at");
    if (name && !device_name_is_pattern(name))
        return print_usage("--name `%.80s`: expected a node name, in which {serial} may occur once", name);
    return at ? option_check_host("--at", at) : COMMAND_DONE;
}

int enrolment_save(const struct command_line *line, const char *directory)
{
    const char *name = command_line_find(line, "name"), *at = command_line_find(line, "at");
    CLEANUP(buffer_deinit) struct buffer text = {0};
    struct token token;
    struct agent_dir dir;
    RETURN_IF_ERROR(enrolment_check_options(line));
    if (path_owner_judge_folder(directory, geteuid()) == PATH_OWNER_EXPOSED)
        return print_failure(AGENT_DIR_EXPOSED_FORMAT, directory);
    if (has_file(directory, "net/keys"))
        return print_failure("%s has the keys of a node, which all copies of an image would share; remove "
                             "that directory, or join this one machine with `katydid join - --service`",
                             directory);
    RETURN_IF_ERROR(join_read_token(command_line_find(line, "join"), &token));
    token_encode(&token, &text);
    buffer_add_format(&text, "\n%s\n%s\n", name ? name : "", at ? at : "");
    const int status = agent_dir_create(&dir, directory)
                           ? print_failure("%s", dir.why)
                           : put_file(directory, AGENT_DIR_ENROLMENT, buffer_view(&text), 0600);
    agent_dir_close(&dir);
    sodium_memzero(&token, sizeof token);
    sodium_memzero(text.data, text.size);
    RETURN_IF_ERROR(status);
    return put_file(directory, AGENT_DIR_WAITING, bytes_of_text("the service has not finished an attempt"),
                    0644);
}

void enrolment_erase(const char *directory)
{
    if (!is_safe(directory))
        return;
    AUTO_FREE char *path = print_new("%s/" AGENT_DIR_ENROLMENT, directory);
    AUTO_FREE char *waiting = print_new("%s/" AGENT_DIR_WAITING, directory);
    int file = open(path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    if (file >= 0 && file_write_zeroes(file, 0, TEXT_SIZE) == 0)
        fsync(file);
    file_close_fd(&file);
    unlink(waiting);
    if (unlink(path) != 0 && errno != ENOENT)
        print_notice("cannot remove the token in %s: %s", path, strerror(errno));
}

// Puts the addresses of `host` before the token's own, which still serve if the name cannot be resolved.
static void add_host(struct token *token, const char *host)
{
    struct socket_lookup found;
    if (option_find_host("--at", host, token->addresses[0].port, &found) != COMMAND_DONE)
        return;
    for (size_t i = 0; i < token->address_count && found.count < COUNT_OF(found.addresses); i++)
        found.addresses[found.count++] = token->addresses[i];
    memcpy(token->addresses, found.addresses, found.count * sizeof *found.addresses);
    token->address_count = found.count;
}

static int join_as(const char *directory, struct token *token, const char *name, const char *at)
{
    char host_name[NAME_SIZE];
    if (at && at[0])
        add_host(token, at);
    option_host_name(host_name);
    return join_unattended(directory, token, name && name[0] ? name : host_name);
}

static int attempt_stored(const char *directory)
{
    AUTO_FREE char *path = print_new("%s/" AGENT_DIR_ENROLMENT, directory);
    char text[TEXT_SIZE];
    char *rest = file_read_text(AT_FDCWD, path, O_NOFOLLOW, text, sizeof text);
    const char *encoded = strsep(&rest, "\n"), *name = strsep(&rest, "\n"), *at = strsep(&rest, "\n");
    struct token token;
    size_t position;
    if (!name || !at || token_decode(bytes_of_text(encoded), &token, &position))
        return print_failure("%s is damaged; run `katydid join - --service` with a token", path);
    return join_as(directory, &token, name, at);
}

static int attempt(const struct command_line *line, const char *directory)
{
    struct token token;
    if (!command_line_has(line, "join"))
        return attempt_stored(directory);
    RETURN_IF_ERROR(join_read_token(command_line_find(line, "join"), &token));
    return join_as(directory, &token, command_line_find(line, "name"), command_line_find(line, "at"));
}

// Runs attempt() in a child, so that the runner never holds the token. `out` receives the child's messages.
static void attempt_in_child(const struct command_line *options, const char *directory, char out[TEXT_SIZE])
{
    CLEANUP(buffer_deinit) struct buffer output = {0};
    int ends[2] = {-1, -1};
    const pid_t child = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        dup2(ends[1], STDERR_FILENO);
        _exit(attempt(options, directory));
    }
    snprintf(out, TEXT_SIZE, "%s", child < 0 ? strerror(errno) : "the attempt was interrupted");
    file_close_fd(&ends[1]);
    if (child > 0)
        (void)file_read(ends[0], TEXT_SIZE, &output);
    file_close_fd(&ends[0]);
    if (child > 0)
        waitpid(child, NULL, 0);
    buffer_add_u8(&output, 0);
    size_t used = 0;
    for (char *rest = (char *)output.data, *line; (line = strsep(&rest, "\n")) && line[0];
         used = strlen(out)) {
        const char *message = text_after(line, "katydid: ");
        snprintf(out + used, TEXT_SIZE - used, "%s%s", used ? "; " : "", message ? message : line);
    }
}

static bool has_token(const struct command_line *line, const char *directory)
{
    const bool is_stored = has_file(directory, AGENT_DIR_ENROLMENT), is_usable = is_safe(directory);
    if (is_stored && !is_usable)
        print_notice(
            "warning: the stored token in %s is ignored, because another user can replace that folder",
            directory);
    return command_line_has(line, "join") || (is_stored && is_usable);
}

static void stop_waiting(int number)
{
    (void)number;
    _exit(COMMAND_DONE);
}

void enrolment_complete(const struct command_line *line, const char *directory)
{
    char message[TEXT_SIZE], reported[TEXT_SIZE] = "";
    if (!has_token(line, directory))
        return;
    // PID 1 of a container gets only the signals that it handles. The runner resets the handlers.
    signal(SIGTERM, stop_waiting);
    signal(SIGINT, stop_waiting);
    for (uint64_t delay_ms = 0; has_token(line, directory) && !has_file(directory, "runner/pin");) {
        process_log_notify("READY=1"); // the boot must not wait for a network
        attempt_in_child(line, directory, message);
        if (has_file(directory, "runner/pin")) {
            process_log(EFFECT_INFO, "%s", message);
            break;
        }
        if (strcmp(message, reported) != 0) {
            process_log(EFFECT_WARNING, "waiting to join a fleet, and retrying: %s", message);
            if (is_safe(directory))
                (void)put_file(directory, AGENT_DIR_WAITING, bytes_of_text(message), 0644);
            memcpy(reported, message, sizeof reported);
        }
        uint32_t jitter; // devices often get their power at the same moment
        clock_entropy(&jitter, sizeof jitter);
        delay_ms = backoff_next_ms(&RETRY, delay_ms);
        poll(NULL, 0, (int)(delay_ms - jitter % (delay_ms / 2)));
    }
    enrolment_erase(directory);
}
