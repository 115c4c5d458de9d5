// `service`: the agent starts with the machine. Each step looks at what is there, so `install` may be typed
// again at any time: after one that failed halfway, or by a newer program, which is an upgrade.
#include "node/cli/commands/service.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/agent/client.h"
#include "node/cli/agent/manager.h"
#include "node/cli/agent/place.h"
#include "node/cli/commands.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/io/clock.h"
#include "node/io/file.h"
#include "node/io/file_update.h"
#include "node/io/runner/disk/agent_dir.h"

#define PACKAGED_PROGRAM "/usr/bin/katydid"
#define HOOKS            "/etc/needrestart/restart.d"
#define HOOK             HOOKS "/katydid.service"
#define COMPLETION       "/usr/local/share/bash-completion/completions/katydid"

enum {
    START_WAIT_MS = 30000,
    SAID_SIZE_MAX = 4096,
};

// As shadow, BusyBox and OpenWrt have it.
static const char MAKE_USER[] =
    "if command -v useradd >/dev/null; then"
    " grep -q ^katydid: /etc/group || groupadd --system katydid;"
    " useradd --system --gid katydid --no-create-home --home-dir /nonexistent --shell /bin/false katydid;"
    " elif command -v adduser >/dev/null; then"
    " addgroup -S katydid; adduser -S -D -H -h /nonexistent -s /bin/false -G katydid katydid;"
    " else . /lib/functions.sh && user_add katydid '' \"$(group_add_next katydid)\"; fi";

struct service {
    const struct command_line *line;
    const struct manager *manager;
    char directory[PATH_MAX];
    char program[PATH_MAX]; // that the manager starts
    bool is_quiet;
    bool runs;
};

PRINTF_LIKE(2, 3) static void say(const struct service *service, const char *format, ...)
{
    char text[2 * PATH_MAX];
    FORMAT_TEXT(text, format);
    if (!service->is_quiet)
        print_line("%s", text);
}

// ---- other programs ----

// True when it went well. `said` gets what it wrote, as one line. Root may have come by su, without sbin.
static bool try_shell(const char *command, struct buffer *said)
{
    AUTO_FREE char *whole =
        print_new("PATH=\"$PATH:/usr/sbin:/usr/bin:/sbin:/bin\"; { %s; } </dev/null 2>&1", command);
    FILE *output = popen(whole, "re");
    for (int letter; output && (letter = fgetc(output)) != EOF;)
        if (said->size < SAID_SIZE_MAX)
            buffer_add_u8(said, letter == '\n' ? ' ' : (uint8_t)letter);
    while (said->size && said->data[said->size - 1] == ' ')
        said->size--;
    buffer_add_u8(said, 0);
    return output && pclose(output) == 0;
}

static bool holds(const char *command)
{
    CLEANUP(buffer_deinit) struct buffer said = {0};
    return try_shell(command, &said);
}

static int run_shell(const char *command, const char *failure)
{
    CLEANUP(buffer_deinit) struct buffer said = {0};
    return try_shell(command, &said) ? COMMAND_DONE
                                     : print_failure("%s: %s", failure, (const char *)said.data);
}

// ---- files ----

// One that was moved there may still be its downloader's, or be closed to the user katydid.
static bool is_installed(const char *path, struct bytes content)
{
    struct stat status;
    CLEANUP(buffer_deinit) struct buffer there = {0};
    if (lstat(path, &status) != 0 || status.st_uid != 0 ||
        (status.st_mode & ~(mode_t)S_IWUSR) != (S_IFREG | 0555))
        return false;
    return file_load(path, content.size, &there) == 0 && bytes_equal(buffer_view(&there), content);
}

// Replaces the file atomically, so the binary of a running program is never overwritten in place.
static int put_file(const char *path, struct bytes content, mode_t mode)
{
    struct file_update update = {.directory = AT_FDCWD, .path = path, .is_sole_writer = true};
    int error = file_make_above(path, 0755);
    if (!error)
        error = file_update_write(&update, content, mode, (uid_t)-1, (gid_t)-1);
    return error ? print_failure("%s cannot be written: %s", path, strerror(-error)) : COMMAND_DONE;
}

// ---- what is there ----

static int find_directory(struct service *service)
{
    char here[PATH_MAX] = "", *given = place_dir(service->line);
    bool is_relative = given[0] != '/' && getcwd(here, sizeof here);
    AUTO_FREE char *whole = print_new("%s%s%s", here, is_relative ? "/" : "", given);
    snprintf(service->directory, sizeof service->directory, "%s", whole);
    free(given);
    if (!manager_is_plain_path(service->directory))
        return print_failure("%s cannot stand in the file of a service: choose a --dir of letters, digits "
                             "and / . _ + -",
                             service->directory);
    return COMMAND_DONE;
}

static int find_manager(struct service *service, const char *name)
{
    service->manager = name ? manager_find(name) : manager_find_running();
    if (!service->manager && name)
        return print_usage("no service manager is called %s; there are systemd, openrc and procd", name);
    if (!service->manager)
        return print_failure("none of systemd, OpenRC and procd runs here: have `katydid agent` started by "
                             "what starts programs on this machine; in a container it is the command");
    return COMMAND_DONE;
}

// Root will run it at each boot: so it stays only where programs are kept, and nobody else can replace it.
static void find_program(struct service *service)
{
    static const char *const KEPT[] = {PACKAGED_PROGRAM, "/usr/sbin/katydid", "/usr/local/sbin/katydid"};
    char own[PATH_MAX] = "";
    const char *program = service->manager->program;
    (void)!readlink("/proc/self/exe", own, sizeof own - 1);
    for (size_t i = 0; i < COUNT_OF(KEPT); i++)
        if (strcmp(own, KEPT[i]) == 0)
            program = KEPT[i];
    snprintf(service->program, sizeof service->program, "%s", program);
}

static int open_service(const struct command_line *line, const char *manager, struct service *ret_service)
{
    *ret_service = (struct service){.line = line, .is_quiet = command_line_has(line, "json")};
    RETURN_IF_ERROR(find_manager(ret_service, manager));
    RETURN_IF_ERROR(find_directory(ret_service));
    if (geteuid() != 0)
        return print_failure("only root makes and removes services: type it again with sudo in front");
    if (manager_has_foreign_file(ret_service->manager))
        return print_failure("%s was not made by katydid and is left as it is: move it away first",
                             ret_service->manager->file);
    umask(022);
    find_program(ret_service);
    return COMMAND_DONE;
}

static bool is_managed(const struct service *service)
{
    return access(service->manager->sign, F_OK) == 0;
}

static bool has_node(const struct service *service)
{
    AUTO_FREE char *pin = print_new("%s/runner/pin", service->directory);
    AUTO_FREE char *left = print_new("%s/runner/left", service->directory);
    return access(pin, F_OK) == 0 && access(left, F_OK) != 0;
}

static bool has_agent(const struct service *service)
{
    struct client client;
    bool has = client_open_quietly(service->directory, &client);
    client_close(&client);
    return has;
}

// ---- install ----

// A machine has one service, and it is not taken from the node that has it.
static int check_same_node(const struct service *service)
{
    if (access(service->manager->file, F_OK) == 0 && !manager_serves(service->manager, service->directory))
        return print_failure("%s is for another node than that of %s: `katydid service remove` first",
                             service->manager->file, service->directory);
    return COMMAND_DONE;
}

static int check_not_by_hand(const struct service *service)
{
    if (has_agent(service) && !(is_managed(service) && holds(service->manager->is_active)))
        return print_failure("an agent that was started by hand runs at %s: end it first, with "
                             "kill $(cat %s/lock)",
                             service->directory, service->directory);
    return COMMAND_DONE;
}

static int make_user(const struct service *service)
{
    if (getpwnam(AGENT_DIR_NETWORK_USER))
        return COMMAND_DONE;
    RETURN_IF_ERROR(run_shell(MAKE_USER, "the system user katydid cannot be made"));
    say(service, "made the system user katydid");
    return COMMAND_DONE;
}

// Of a node that is older than the user. Not while its agent runs.
static int hand_over_net(const struct service *service)
{
    struct agent_dir dir;
    int outcome = agent_dir_open(&dir, service->directory), status = COMMAND_DONE;
    if (outcome == 0)
        outcome = agent_dir_give_net(&dir);
    if (outcome == AGENT_DIR_REFUSED)
        status = print_failure("%s", dir.why);
    agent_dir_close(&dir);
    return status;
}

static int put_program(const struct service *service)
{
    CLEANUP(buffer_deinit) struct buffer own = {0};
    int error = file_load("/proc/self/exe", SIZE_MAX - 1, &own);
    if (error)
        return print_failure("this program cannot be read: %s", strerror(-error));
    if (!is_installed(service->program, buffer_view(&own))) {
        RETURN_IF_ERROR(put_file(service->program, buffer_view(&own), 0755));
        say(service, "copied this program to %s", service->program);
    }
    return COMMAND_DONE;
}

// A convenience: nothing fails for want of it.
static void put_completion(const struct service *service)
{
    if (access("/usr/share/bash-completion/bash_completion", F_OK) != 0 ||
        access("/usr/share/bash-completion/completions/katydid", F_OK) == 0 ||
        file_make_above(COMPLETION, 0755) != 0)
        return;
    AUTO_FREE char *command = print_new("%s completion bash > " COMPLETION, service->program);
    (void)holds(command);
}

// Also where there is no needrestart yet. One of the machine's owner stays.
static int put_hook(const struct service *service)
{
    static const char TEXT[] =
        "#!/bin/sh\n" MANAGER_MARK ". A restart would end running jobs, apt among them if a job runs it.\n"
        "exec systemctl reload katydid.service\n";
    if (service->manager != manager_find("systemd") || access(HOOK, F_OK) == 0)
        return COMMAND_DONE;
    return put_file(HOOK, bytes_of_text(TEXT), 0755);
}

static int put_unit(const struct service *service)
{
    const struct manager *manager = service->manager;
    if (manager_has_package(manager) && strcmp(service->program, PACKAGED_PROGRAM) == 0 &&
        strcmp(service->directory, PLACE_SYSTEM_DIR) == 0 && access(manager->file, F_OK) != 0)
        return COMMAND_DONE;
    CLEANUP(buffer_deinit) struct buffer text = {0};
    manager_write(manager, service->program, service->directory, &text);
    RETURN_IF_ERROR(put_file(manager->file, buffer_view(&text), manager->mode));
    return run_shell(manager->notice, "the service manager does not read it");
}

// Only systemd waits by itself.
static bool await_agent(const struct service *service)
{
    const struct control_request request = {.kind = CONTROL_STATUS, .local = true};
    for (uint64_t until_ms = clock_now_ms() + START_WAIT_MS; clock_now_ms() < until_ms; poll(NULL, 0, 100)) {
        struct client client;
        struct control_reply reply;
        bool answers = client_open_quietly(service->directory, &client) &&
                       client_find(&client, &request, CONTROL_REPLY_STATUS, &reply);
        client_close(&client);
        if (answers)
            return true;
    }
    return false;
}

static int go_over(const struct service *service)
{
    CLEANUP(buffer_deinit) struct buffer said = {0};
    AUTO_FREE char *command = print_new("%s restart --dir %s", service->program, service->directory);
    bool is_done = try_shell(command, &said);
    if (is_done)
        say(service, "%s", (const char *)said.data);
    else
        print_failure("installed, but the agent is the one of before; %s", (const char *)said.data);
    return is_done ? COMMAND_DONE : COMMAND_FAILED;
}

static int start(struct service *service)
{
    if (!has_node(service) || !is_managed(service))
        return COMMAND_DONE;
    service->runs = true;
    if (has_agent(service))
        return go_over(service);
    (void)holds(service->manager->stop); // it may count as started, though its agent has ended
    if (holds(service->manager->start) && await_agent(service))
        return COMMAND_DONE;
    return print_failure("the service is installed, but its agent does not start; `%s` says why",
                         service->manager->log);
}

static int install(struct service *service)
{
    RETURN_IF_ERROR(check_same_node(service));
    RETURN_IF_ERROR(check_not_by_hand(service));
    RETURN_IF_ERROR(make_user(service));
    if (has_node(service))
        RETURN_IF_ERROR(hand_over_net(service));
    RETURN_IF_ERROR(put_program(service));
    RETURN_IF_ERROR(put_unit(service));
    RETURN_IF_ERROR(put_hook(service));
    RETURN_IF_ERROR(run_shell(service->manager->enable, "the service cannot be enabled"));
    RETURN_IF_ERROR(start(service));
    put_completion(service);
    if (service->manager->warning)
        say(service, "%s", service->manager->warning);
    if (service->runs)
        say(service, "the service katydid runs, and starts with the machine; its log: %s",
            service->manager->log);
    else if (has_node(service))
        say(service, "the service katydid starts with the machine");
    else
        say(service, "the service katydid waits for a node: katydid init --service, or join - --service");
    return COMMAND_DONE;
}

int service_prepare(const struct command_line *line)
{
    struct service service;
    if (!command_line_has(line, "service"))
        return COMMAND_DONE;
    RETURN_IF_ERROR(open_service(line, NULL, &service));
    RETURN_IF_ERROR(check_same_node(&service));
    return make_user(&service);
}

int service_finish(const struct command_line *line)
{
    struct service service;
    if (!command_line_has(line, "service"))
        return COMMAND_DONE;
    int status = open_service(line, NULL, &service);
    if (status == COMMAND_DONE)
        status = install(&service);
    if (status != COMMAND_DONE)
        print_notice("the node is made; once that is mended, type: katydid service install");
    return status;
}

char *service_advice(const struct command_line *line, const char *directory)
{
    if (command_line_has(line, "service"))
        return NULL;
    bool has_dir = command_line_has(line, "dir");
    return print_new("katydid %s%s%s",
                     geteuid() == 0 && !has_dir && manager_find_running() ? "service install" : "agent",
                     has_dir ? " --dir " : "", has_dir ? directory : "");
}

// ---- remove, show ----

void service_retire(const char *directory)
{
    const struct manager *manager = manager_find_running();
    if (!manager || !manager_serves(manager, directory))
        return;
    (void)holds(manager->stop); // OpenRC and procd start an agent again, however it has ended
    print_notice("its service has nothing to run now; `katydid service remove` takes that away");
}

static int remove_service(struct service *service)
{
    const struct manager *manager = service->manager;
    if (access(manager->file, F_OK) != 0 && !manager_has_package(manager))
        return print_status(COMMAND_NOT_FOUND, "there is no service katydid here; nothing was changed");
    RETURN_IF_ERROR(run_shell(manager->disable, "the service cannot be disabled"));
    if (is_managed(service))
        RETURN_IF_ERROR(run_shell(manager->stop, "the service cannot be stopped"));
    if (unlink(manager->file) != 0 && errno != ENOENT)
        return print_failure("%s cannot be removed: %s", manager->file, strerror(errno));
    RETURN_IF_ERROR(run_shell(manager->notice, "the service manager does not forget it"));
    unlink(COMPLETION);
    (void)holds("grep -q '" MANAGER_MARK "' " HOOK " && rm " HOOK " && rmdir " HOOKS " /etc/needrestart");
    say(service, "the service katydid is stopped and removed; the program and the user katydid stay");
    if (has_node(service))
        say(service, "so does the node in %s: its fleet sees it as away until `katydid expel`",
            service->directory);
    return COMMAND_DONE;
}

static int show(const struct command_line *line, const char *manager)
{
    struct service service = {.line = line, .directory = PLACE_SYSTEM_DIR};
    CLEANUP(buffer_deinit) struct buffer text = {0};
    RETURN_IF_ERROR(find_manager(&service, manager));
    if (service.manager == manager_find("procd"))
        strcpy(service.directory, PLACE_OPENWRT_DIR);
    if (command_line_has(line, "dir"))
        RETURN_IF_ERROR(find_directory(&service));
    manager_write(service.manager, PACKAGED_PROGRAM, service.directory, &text);
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:s, s:o}", "manager", service.manager->name, "text",
                                 document_bytes(buffer_view(&text))));
    else
        print_lines(buffer_view(&text));
    return COMMAND_DONE;
}

int commands_service(const struct command_line *line)
{
    const char *action = command_line_argument(line, 0), *manager = command_line_argument(line, 1);
    struct service service;
    if (strcmp(action, "show") == 0)
        return show(line, manager);
    bool installs = strcmp(action, "install") == 0;
    if (!installs && strcmp(action, "remove") != 0)
        return print_usage(
            "service %s: there are install, remove and show; `katydid restart` starts the agent "
            "anew, and the service manager stops it",
            action);
    RETURN_IF_ERROR(open_service(line, manager, &service));
    RETURN_IF_ERROR(installs ? install(&service) : remove_service(&service));
    if (service.is_quiet)
        document_print(json_pack("{s:s, s:b, s:b, s:s, s:s}", "manager", service.manager->name, "installed",
                                 installs, "runs", service.runs, "program", service.program, "dir",
                                 service.directory));
    return COMMAND_DONE;
}
