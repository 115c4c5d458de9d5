// the `service` command: installs the agent as a system service that starts at boot. Every step is
// idempotent, so `install` can be repeated after a failure, or run from a newer binary to upgrade.
#include "node/cli/commands/fleet/service.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/client/client.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/commands.h"
#include "node/cli/commands/fleet/agent.h"
#include "node/cli/commands/fleet/enrolment.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/setup/service_manager.h"
#include "node/os/atomic_file_update.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/zone_source.h"
#include "node/runner/disk/agent_dir.h"

#define PACKAGED_PROGRAM "/usr/bin/katydid"
#define HOOKS            "/etc/needrestart/restart.d"
#define HOOK             HOOKS "/katydid.service"
#define COMPLETION       "/usr/local/share/bash-completion/completions/katydid"

enum {
    START_WAIT_MS = 30000,
    OUTPUT_SIZE_MAX = 4096,
    OPTIONS_SIZE_MAX = 64 * 1024,
};

// Shell script that creates the system user, with variants for shadow-utils, BusyBox and OpenWrt.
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
    char program[PATH_MAX]; // executable that the service manager starts
    bool runs;
};

// ---- running shell commands ----

// Runs a shell command and returns true on success. Its output is stored in `captured` as one line. PATH is
// extended because `su` may omit the sbin directories. It also omits what `systemctl --user` needs.
static bool try_shell(const char *command, struct buffer *captured)
{
    AUTO_FREE char *full =
        print_new("PATH=\"$PATH:/usr/sbin:/usr/bin:/sbin:/bin\"; "
                  "export XDG_RUNTIME_DIR=${XDG_RUNTIME_DIR:-/run/user/$(id -u)}; { %s; } </dev/null 2>&1",
                  command);
    FILE *output = popen(full, "re");
    for (int byte; output && (byte = fgetc(output)) != EOF;)
        if (captured->size < OUTPUT_SIZE_MAX)
            buffer_add_u8(captured, byte == '\n' ? ' ' : (uint8_t)byte);
    while (captured->size && captured->data[captured->size - 1] == ' ')
        captured->size--;
    buffer_add_u8(captured, 0);
    return output && pclose(output) == 0;
}

static bool succeeds(const char *command)
{
    CLEANUP(buffer_deinit) struct buffer captured = {0};
    return try_shell(command, &captured);
}

static int run_shell(const char *command, const char *failure)
{
    CLEANUP(buffer_deinit) struct buffer captured = {0};
    return try_shell(command, &captured) ? COMMAND_DONE
                                         : print_failure("%s: %s", failure, (const char *)captured.data);
}

// ---- files ----

// Returns true if `path` already has this content, is ours and is executable by everyone. A binary
// that was moved there may still belong to the user who downloaded it, or be unreadable for the user katydid.
static bool is_installed(const char *path, struct bytes content)
{
    struct stat status;
    CLEANUP(buffer_deinit) struct buffer current = {0};
    if (lstat(path, &status) != 0 || status.st_uid != geteuid() ||
        (status.st_mode & ~(mode_t)S_IWUSR) != (S_IFREG | 0555))
        return false;
    return file_load(path, content.size, &current) == 0 && bytes_equal(buffer_view(&current), content);
}

// Replaces the file atomically, so the binary of a running program is never overwritten in place.
static int put_file(const char *path, struct bytes content, mode_t mode)
{
    struct file_update update = {.directory = AT_FDCWD, .path = path, .is_sole_writer = true};
    int error = file_make_parents(path, 0755);
    if (!error)
        error = file_update_write(&update, content, mode, (uid_t)-1, (gid_t)-1);
    return error ? print_failure("cannot write %s: %s", path, strerror(-error)) : COMMAND_DONE;
}

// ---- inspecting the system ----

static int find_directory(struct service *service)
{
    char here[PATH_MAX] = "", *given = location_dir(service->line);
    bool is_relative = given[0] != '/' && getcwd(here, sizeof here);
    AUTO_FREE char *full = print_new("%s%s%s", here, is_relative ? "/" : "", given);
    snprintf(service->directory, sizeof service->directory, "%s", full);
    free(given);
    if (!manager_is_plain_path(service->directory))
        return print_failure("%s cannot be used in a service file: choose a --dir path that contains only "
                             "letters, digits and / . _ + -",
                             service->directory);
    return COMMAND_DONE;
}

static int find_manager(struct service *service, const char *name)
{
    service->manager = name ? manager_find(name) : manager_find_running();
    if (!service->manager && !name && command_line_has(service->line, "join"))
        service->manager = manager_find_installed();
    if (!service->manager && name)
        return print_usage("unknown service manager %s; expected systemd, openrc or procd", name);
    if (!service->manager)
        return print_failure("systemd, OpenRC and procd are not running: start `katydid agent` from this "
                             "machine's init system, or as the command of a container");
    return COMMAND_DONE;
}

// Returns a path of this executable. The chroot in which an image is built may lack /proc.
static const char *own_program(void)
{
    return access("/proc/self/exe", F_OK) == 0 ? "/proc/self/exe" : (const char *)getauxval(AT_EXECFN);
}

// Chooses the path of the executable that the service runs. Root runs it at every boot, so the current path
// is kept only if it is in a system directory that other users cannot write to.
static void find_program(struct service *service)
{
    static const char *const KEPT[] = {PACKAGED_PROGRAM, "/usr/sbin/katydid", "/usr/local/sbin/katydid"};
    char own[PATH_MAX] = "";
    const char *program = service->manager->program;
    (void)!realpath(own_program(), own);
    for (size_t i = 0; i < COUNT_OF(KEPT); i++)
        if (strcmp(own, KEPT[i]) == 0)
            program = KEPT[i];
    snprintf(service->program, sizeof service->program, "%s", program);
}

// Switches to the user's own systemd, unless the machine has a system-wide node and sudo was just forgotten.
static int use_own_manager(struct service *service, bool installs)
{
    const struct manager *own = manager_find_own();
    AUTO_FREE char *agent = location_agent(service->line);
    if (!own || service->manager != manager_find(own->name) || strcmp(agent, LOCATION_SYSTEM_DIR) == 0)
        return print_failure("only root can install or remove this service: run this again with sudo");
    // Lingering starts the user's systemd, now and at every boot.
    if (installs && succeeds("loginctl --no-ask-password enable-linger $(id -u)"))
        for (int waited_ms = 0; waited_ms < START_WAIT_MS && access(own->marker, F_OK) != 0; waited_ms += 100)
            poll(NULL, 0, 100);
    if (access(own->marker, F_OK) != 0)
        return print_failure("systemd runs no services for %s: run this again with sudo, or have root run "
                             "`loginctl enable-linger %s`",
                             location_login(), location_login());
    if (!manager_is_plain_path(own->program))
        return print_failure("%s cannot be used in a service file: run this again with sudo", own->program);
    service->manager = own;
    return COMMAND_DONE;
}

static int open_service(const struct command_line *line, const char *manager, bool installs,
                        struct service *ret_service)
{
    *ret_service = (struct service){.line = line};
    RETURN_IF_ERROR(find_manager(ret_service, manager));
    RETURN_IF_ERROR(find_directory(ret_service));
    if (geteuid() != 0)
        RETURN_IF_ERROR(use_own_manager(ret_service, installs));
    if (manager_has_foreign_file(ret_service->manager))
        return print_failure("%s was not created by katydid and was not changed: move it away first",
                             ret_service->manager->file);
    umask(022);
    find_program(ret_service);
    return COMMAND_DONE;
}

static bool is_managed(const struct service *service)
{
    return access(service->manager->marker, F_OK) == 0;
}

static bool has_node(const struct service *service)
{
    AUTO_FREE char *pin = print_new("%s/runner/pin", service->directory);
    AUTO_FREE char *left = print_new("%s/runner/left", service->directory);
    return access(pin, F_OK) == 0 && access(left, F_OK) != 0;
}

static bool has_agent(const struct service *service)
{
    CLEANUP(client_close) struct client client = {0};
    return client_open_quietly(service->directory, &client);
}

// ---- install ----

// Fails if the service is already installed for another node. A machine has only one katydid service.
static int check_same_node(const struct service *service)
{
    if (access(service->manager->file, F_OK) == 0 && !manager_serves(service->manager, service->directory))
        return print_failure(
            "%s belongs to a node other than the one in %s: run `katydid service remove` first",
            service->manager->file, service->directory);
    return COMMAND_DONE;
}

static int check_no_manual_agent(const struct service *service)
{
    if (has_agent(service) && !(is_managed(service) && succeeds(service->manager->is_active)))
        return print_failure(
            "an agent started by hand is running in %s: stop it first with kill $(cat %s/lock)",
            service->directory, service->directory);
    return COMMAND_DONE;
}

static int make_user(void)
{
    if (geteuid() != 0 || getpwnam(AGENT_DIR_NETWORK_USER))
        return COMMAND_DONE;
    RETURN_IF_ERROR(run_shell(MAKE_USER, "cannot create the system user katydid"));
    print_line("created the system user katydid");
    return COMMAND_DONE;
}

// Makes the service's system user the owner of the network process's directory. This is needed if the node
// was created before that user existed. Does nothing while the agent is running.
static int chown_net(const struct service *service)
{
    struct agent_dir dir;
    int outcome = agent_dir_open(&dir, service->directory), status = COMMAND_DONE;
    if (outcome == 0)
        outcome = agent_dir_chown_net(&dir);
    if (outcome == AGENT_DIR_REFUSED)
        status = print_failure("%s", dir.why);
    agent_dir_close(&dir);
    return status;
}

static int put_program(const struct service *service)
{
    CLEANUP(buffer_deinit) struct buffer own = {0};
    int error = file_load(own_program(), SIZE_MAX - 1, &own);
    if (error)
        return print_failure("cannot read this executable: %s", strerror(-error));
    if (!is_installed(service->program, buffer_view(&own))) {
        RETURN_IF_ERROR(put_file(service->program, buffer_view(&own), 0755));
        print_line("copied this program to %s", service->program);
    }
    return COMMAND_DONE;
}

// Installs bash completion. Errors are ignored, because it is optional.
static void put_completion(const struct service *service)
{
    if (access("/usr/share/bash-completion/bash_completion", F_OK) != 0 ||
        access("/usr/share/bash-completion/completions/katydid", F_OK) == 0 ||
        file_make_parents(COMPLETION, 0755) != 0)
        return;
    AUTO_FREE char *command = print_new("%s completion bash > " COMPLETION, service->program);
    (void)succeeds(command);
}

// Installs a hook that makes needrestart reload the service instead of restarting it. The hook is written
// even if needrestart is not installed yet. An existing hook is kept.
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
        strcmp(service->directory, LOCATION_SYSTEM_DIR) == 0 && access(manager->file, F_OK) != 0 &&
        !zone_source_chosen_folder())
        return COMMAND_DONE;
    CLEANUP(buffer_deinit) struct buffer text = {0};
    manager_write(manager, service->program, service->directory, &text);
    RETURN_IF_ERROR(put_file(manager->file, buffer_view(&text), manager->mode));
    return run_shell(manager->reload, "the service manager cannot load the service file");
}

// Waits until the agent answers, and returns false on timeout. Service managers other than systemd do not
// wait for a service to be ready.
static bool await_agent(const struct service *service)
{
    const struct control_request request = {.kind = CONTROL_STATUS, .local = true};
    for (uint64_t until_ms = clock_now_ms() + START_WAIT_MS; clock_now_ms() < until_ms; poll(NULL, 0, 100)) {
        CLEANUP(client_close) struct client client = {0};
        struct control_reply reply;
        if (client_open_quietly(service->directory, &client) &&
            client_find(&client, &request, CONTROL_REPLY_STATUS, &reply))
            return true;
    }
    return false;
}

static int upgrade_agent(const struct service *service)
{
    CLEANUP(buffer_deinit) struct buffer captured = {0};
    AUTO_FREE char *command = print_new("%s restart --dir %s", service->program, service->directory);
    if (!try_shell(command, &captured))
        return print_failure("the service is installed, but the old agent is still running; %s",
                             (const char *)captured.data);
    print_line("%s", (const char *)captured.data);
    return COMMAND_DONE;
}

static int start(struct service *service)
{
    if (!has_node(service) || !is_managed(service))
        return COMMAND_DONE;
    service->runs = true;
    if (has_agent(service))
        return upgrade_agent(service);
    // Stop the service before starting it, because the service manager may consider it running although the
    // agent has exited.
    (void)succeeds(service->manager->stop);
    if (succeeds(service->manager->start) && await_agent(service))
        return COMMAND_DONE;
    return print_failure("the service is installed, but its agent did not start; see `%s`",
                         service->manager->log);
}

static int install(struct service *service)
{
    if (!agent_dir_may_create(service->directory))
        return print_failure(AGENT_DIR_EXPOSED_FORMAT, service->directory);
    RETURN_IF_ERROR(check_same_node(service));
    RETURN_IF_ERROR(check_no_manual_agent(service));
    RETURN_IF_ERROR(make_user());
    if (geteuid() == 0 && has_node(service))
        RETURN_IF_ERROR(chown_net(service));
    if (geteuid() == 0 || strcmp(service->program, service->manager->program) == 0)
        RETURN_IF_ERROR(put_program(service));
    RETURN_IF_ERROR(put_unit(service));
    RETURN_IF_ERROR(put_hook(service));
    RETURN_IF_ERROR(run_shell(service->manager->enable, "the service cannot be enabled"));
    RETURN_IF_ERROR(start(service));
    put_completion(service);
    if (service->manager->warning)
        print_line("%s", service->manager->warning);
    const char *linger = service->manager->linger;
    if (linger)
        print_line("this is a user service, so all of its jobs run as %s", location_login());
    if (linger && access(linger, F_OK) != 0)
        print_notice(
            "the service runs only while you are logged in, until root runs `loginctl enable-linger %s`",
            location_login());
    else if (service->runs)
        print_line("the katydid service is running and starts at boot; its log: %s", service->manager->log);
    else if (command_line_has(service->line, "join"))
        print_line("this system, and each copy of it, joins the fleet at its next boot or on `%s`",
                   service->manager->start);
    else if (has_node(service))
        print_line("the katydid service starts at boot");
    else
        print_line(
            "the katydid service needs a node: run `katydid init --service` or `katydid join - --service`");
    return COMMAND_DONE;
}

// Reads the options file into `text` and appends the line that selects the profile. Options that are already
// there are shell text of the administrator, which is never rewritten.
static int add_profile(const char *path, const char *profile, struct buffer *text)
{
    static const char SETTING[] = "KATYDID_OPTIONS=";
    AUTO_FREE char *wanted = print_new("%s\"--profile %s\"\n", SETTING, profile);
    int error = file_load(path, OPTIONS_SIZE_MAX, text);
    if (error && error != -ENOENT)
        return print_failure("cannot read %s: %s", path, strerror(-error));
    if (bytes_equal(buffer_view(text), bytes_of_text(wanted)))
        return COMMAND_DONE;
    if (text->size && memmem(text->data, text->size, SETTING, strlen(SETTING)))
        return print_failure(
            "%s already has KATYDID_OPTIONS: put --profile %s there, and leave it out of this command", path,
            profile);
    if (text->size && text->data[text->size - 1] != '\n')
        buffer_add_u8(text, '\n');
    buffer_add_text(text, wanted);
    return COMMAND_DONE;
}

static int put_profile(const char *path, const char *profile)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    struct stat status;
    RETURN_IF_ERROR(add_profile(path, profile, &text));
    return put_file(path, buffer_view(&text), stat(path, &status) == 0 ? status.st_mode & 0777 : 0644);
}

// Names a node that is left from a trial. Root's occupies the directory. The sudo user's holds the port, and
// that user's commands would go to it.
static int check_no_trial(const struct service *service)
{
    const struct sudo_caller *caller = sudo_find_caller();
    AUTO_FREE char *pin = caller ? print_new("%s" LOCATION_USER_DIR "/runner/pin", caller->home) : NULL;
    if (pin && access(pin, F_OK) == 0)
        print_notice("your commands still go to your own node in ~" LOCATION_USER_DIR
                     ", which may also hold the port; remove it with `katydid leave --erase`, without sudo");
    if (has_node(service) && !command_line_has(service->line, "new-identity"))
        return print_failure("a node is already set up in %s; keep it with `katydid service install`, or "
                             "remove it with `katydid leave --erase`",
                             service->directory);
    return COMMAND_DONE;
}

// Lets the user who ran sudo connect to the agent. Membership of a group would need a new login.
static int put_guest(const struct service *service)
{
    const struct sudo_caller *caller = sudo_find_caller();
    if (!caller)
        return COMMAND_DONE;
    AUTO_FREE char *path = print_new("%s/" AGENT_DIR_GUEST, service->directory);
    RETURN_IF_ERROR(
        put_file(path, bytes_of_text(print_format("%lu\n", (unsigned long)caller->user).text), 0600));
    print_line("%s can use this node without sudo", location_user());
    return COMMAND_DONE;
}

int service_prepare(const struct command_line *line)
{
    struct service service;
    CLEANUP(buffer_deinit) struct buffer options = {0};
    const char *profile = command_line_find(line, "profile");
    RETURN_IF_ERROR(agent_check_profile(profile));
    if (!command_line_has(line, "service"))
        return profile ? print_usage("--profile needs --service; otherwise give it to `katydid agent`")
                       : COMMAND_DONE;
    RETURN_IF_ERROR(open_service(line, NULL, true, &service));
    RETURN_IF_ERROR(check_same_node(&service));
    RETURN_IF_ERROR(check_no_trial(&service));
    if (profile)
        RETURN_IF_ERROR(add_profile(service.manager->options, profile, &options));
    return make_user();
}

int service_finish(const struct command_line *line)
{
    struct service service;
    if (!command_line_has(line, "service"))
        return COMMAND_DONE;
    int status = open_service(line, NULL, true, &service);
    if (status == COMMAND_DONE)
        status = put_guest(&service);
    if (status == COMMAND_DONE && command_line_has(line, "profile"))
        status = put_profile(service.manager->options, command_line_find(line, "profile"));
    if (status == COMMAND_DONE)
        status = install(&service);
    if (status != COMMAND_DONE)
        print_notice("the node was created; fix the problem above, then run: katydid service install");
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
    const struct manager *manager = manager_find_serving(directory);
    if (!manager)
        return;
    // Stop the service explicitly, because OpenRC and procd would restart the agent whatever its exit status.
    (void)succeeds(manager->stop);
    print_notice("the katydid service has no node to run now; remove it with `katydid service remove`");
}

static int remove_service(struct service *service)
{
    const struct manager *manager = service->manager;
    if (access(manager->file, F_OK) != 0 && !manager_has_package(manager))
        return print_status(COMMAND_NOT_FOUND, "the katydid service is not installed; nothing was changed");
    RETURN_IF_ERROR(run_shell(manager->disable, "the service cannot be disabled"));
    if (is_managed(service))
        RETURN_IF_ERROR(run_shell(manager->stop, "the service cannot be stopped"));
    if (unlink(manager->file) != 0 && errno != ENOENT)
        return print_failure("%s cannot be removed: %s", manager->file, strerror(errno));
    RETURN_IF_ERROR(run_shell(manager->reload, "the service manager cannot reload its configuration"));
    unlink(COMPLETION);
    enrolment_erase(service->directory);
    (void)succeeds("grep -q '" MANAGER_MARK "' " HOOK " && rm " HOOK " && rmdir " HOOKS " /etc/needrestart");
    print_line("the katydid service is stopped and removed; the program %s",
               manager->linger ? "and lingering remain" : "and the user katydid remain");
    if (has_node(service))
        print_line("the node in %s also remains: its fleet sees it as offline until `katydid expel`",
                   service->directory);
    return COMMAND_DONE;
}

static int show(const struct command_line *line, const char *manager)
{
    struct service service = {.line = line, .directory = LOCATION_SYSTEM_DIR};
    CLEANUP(buffer_deinit) struct buffer text = {0};
    RETURN_IF_ERROR(find_manager(&service, manager));
    if (service.manager == manager_find("procd"))
        strcpy(service.directory, LOCATION_OPENWRT_DIR);
    if (command_line_has(line, "dir"))
        RETURN_IF_ERROR(find_directory(&service));
    manager_write(service.manager, PACKAGED_PROGRAM, service.directory, &text);
    RESULT_SHOW(
        json_pack("{s:s, s:o}", "manager", service.manager->name, "text", document_bytes(buffer_view(&text))),
        print_lines(buffer_view(&text)));
    return COMMAND_DONE;
}

static int prepare_enrolment(const struct service *service)
{
    const char *profile = command_line_find(service->line, "profile");
    RETURN_IF_ERROR(agent_check_profile(profile));
    RETURN_IF_ERROR(check_same_node(service));
    RETURN_IF_ERROR(enrolment_save(service->line, service->directory));
    return profile ? put_profile(service->manager->options, profile) : COMMAND_DONE;
}

int commands_service(const struct command_line *line)
{
    const char *action = command_line_argument(line, 0), *manager = command_line_argument(line, 1);
    struct service service;
    static const char *const OF_JOIN[] = {"join", "name", "at", "profile"};
    const bool enrols = strcmp(action, "install") == 0 && command_line_has(line, "join");
    for (size_t i = 0; i < COUNT_OF(OF_JOIN); i++)
        if (!enrols && command_line_has(line, OF_JOIN[i]))
            return print_usage("--%s works only in `service install --join FILE`", OF_JOIN[i]);
    if (strcmp(action, "show") == 0)
        return show(line, manager);
    bool installs = strcmp(action, "install") == 0;
    if (!installs && strcmp(action, "remove") != 0)
        return print_usage("service %s: expected install, remove or show; restart the agent with `katydid "
                           "restart`, and stop it with the service manager",
                           action);
    RETURN_IF_ERROR(open_service(line, manager, installs, &service));
    if (enrols)
        RETURN_IF_ERROR(prepare_enrolment(&service));
    RETURN_IF_ERROR(installs ? install(&service) : remove_service(&service));
    RESULT_FINISH(json_pack("{s:s, s:b, s:b, s:s, s:s}", "manager", service.manager->name, "installed",
                            installs, "runs", service.runs, "program", service.program, "dir",
                            service.directory));
    return COMMAND_DONE;
}
