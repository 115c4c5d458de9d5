#include "node/cli/files/copy_step.h"

#include <errno.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "node/cli/files/destination.h"
#include "node/cli/files/request_order.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/os/held_ports.h"
#include "node/runner/exec/environment.h"
#include "node/runner/exec/files_helper.h"
#include "proto/base/text.h"

static bool read_number(const char *text, int base, uint32_t max, uint32_t *ret_number)
{
    char *end;
    const unsigned long long number = strtoull(text, &end, base);
    if (*text < '0' || *end || number > max)
        return false;
    *ret_number = (uint32_t)number;
    return true;
}

int copy_step_read_mode(const char *text, struct install_options *options)
{
    if (text)
        options->mode_rule = strcmp(text, "source") == 0 ? INSTALL_MODE_SOURCE : INSTALL_MODE_GIVEN;
    if (text && options->mode_rule == INSTALL_MODE_GIVEN && !read_number(text, 8, 0777, &options->mode))
        return print_usage("--mode must be `source` or an octal number up to 777, like 640");
    return COMMAND_DONE;
}

int copy_step_read_owner(const char *text, struct install_options *options)
{
    if (!text)
        return COMMAND_DONE;
    const char *colon = strchrnul(text, ':');
    AUTO_FREE char *name = print_new("%.*s", (int)(colon - text), text);
    options->has_group = *colon;
    options->has_user = *name || !*colon;
    const struct passwd *user = options->has_user ? getpwnam(name) : NULL;
    if (user)
        options->user = user->pw_uid;
    else if (options->has_user && !read_number(name, 10, UINT32_MAX - 1, &options->user))
        return print_failure("--owner: there is no user `%s`", name);
    const struct group *group = options->has_group ? getgrnam(colon + 1) : NULL;
    if (group)
        options->group = group->gr_gid;
    else if (options->has_group && !read_number(colon + 1, 10, UINT32_MAX - 1, &options->group))
        return print_failure("--owner: there is no group `%s`", colon + 1);
    if (options->has_user && geteuid() != 0 && options->user != geteuid())
        return print_failure("--owner: only root can give files to `%s`", name);
    return COMMAND_DONE;
}

// Takes the next connection from the runner. A download tries this eight times.
static int take_connection(int *ret_socket)
{
    (void)poll(&(struct pollfd){.fd = SPAWN_VALUES_FD, .events = POLLIN}, 1, CLIENT_TIMEOUT_MS / 4);
    const struct held_ports sent = held_ports_receive(SPAWN_VALUES_FD);
    *ret_socket = sent.count ? sent.sockets[0] : -1;
    return sent.count ? 0 : -ETIMEDOUT;
}

// The unsealed files of a command line of 1.1.0 are staged in `folder`, like any that are attached.
static int install(struct destination *destination, const char *folder)
{
    struct files_sealed sealed;
    if (read(STDIN_FILENO, &sealed, sizeof sealed) != sizeof sealed)
        return destination_install(destination, NULL, folder);
    CLEANUP(client_close)
    struct client client = {.directory = base_copy_text(""), .no_timeout = true, .connect = take_connection};
    (void)take_connection(&client.socket);
    sealed.job[sizeof sealed.job - 1] = '\0';
    const struct content_stream stream = {.client = &client,
                                          .job = sealed.job,
                                          .ref = sealed.content,
                                          .seal = {.pair_keys = &sealed.key, .count = 1}};
    return destination_install(destination, &stream, NULL);
}

static int put(const char *folder, const char *path, char **words)
{
    CLEANUP(copy_changes_deinit) struct copy_changes changes = {0};
    struct destination destination = {.path = path,
                                      .target = {.policy = ARCHIVE_REPLACE, .is_signed = true},
                                      .batch = {.changes = &changes, .keeps_order = true}};
    struct install_options *options = &destination.target.options;
    const char *home = getenv("HOME");
    for (const char *value; *words; words++) {
        if ((value = text_after(*words, "--mode=")))
            RETURN_IF_ERROR(copy_step_read_mode(value, options));
        else if ((value = text_after(*words, "--owner=")))
            RETURN_IF_ERROR(copy_step_read_owner(value, options));
        else if ((value = text_after(*words, COPY_STEP_ISSUED)))
            request_order_set_own(strcmp(value, request_order_own()) < 0 ? value : NULL);
        else if (strcmp(*words, "--dry-run") == 0)
            options->is_dry = true;
        else if (strcmp(*words, "--json") == 0)
            result_select_json();
        else
            return print_failure("this node does not know %s; upgrade it", *words);
    }
    if (*path != '/' && (!home || chdir(home) != 0))
        return print_failure("%s: the user has no home folder; use an absolute path", path);
    const int status = install(&destination, folder), committed = destination_commit(&destination);
    RESULT_ADD(NULL, copy_changes_document(&changes), copy_changes_print(&changes, "", options->is_dry));
    return status ? status : committed;
}

int copy_step_main(int argc, char **argv)
{
    const char *folder = getenv(ENVIRONMENT_FILES);
    int status = COMMAND_DONE;
    prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    if (argc >= 2 && strcmp(argv[0], "put") == 0 && argv[1][0] && folder)
        return put(folder, argv[1], argv + 2);
    if (argc < 2 || strcmp(argv[0], "find") != 0)
        return print_usage(COPY_STEP_ARGUMENT " is only for the jobs of `katydid cp`");
    for (int i = 1; i < argc; i++) {
        if (!archive_has_match(argv[i]))
            status = print_failure("%s: %s", argv[i], strerror(access(argv[i], F_OK) ? errno : ENOENT));
    }
    return status;
}
