#include "node/cli/doctor/host_check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "node/cli/options/option.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/setup/service_manager.h"
#include "node/os/file.h"
#include "node/os/path_owner.h"
#include "node/os/socket_address.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "proto/base/text.h"

enum {
    // Disk space is reported as low if the free space is below both 256 MiB (the most that a node stores) and
    // 1/20 of the disk's size.
    FREE_BYTES_MIN = 256 * 1024 * 1024,
    FREE_SHARE_MIN = 20,
};

static const struct report_finding AGENT = {.kind = "agent", .needs_action = true};

// Returns the running service manager if it has a service for this node, or NULL.
static const struct manager *find_service(const struct doctor_context *doctor)
{
    AUTO_FREE char *path = realpath(doctor->client.directory, NULL);
    return path ? manager_find_serving(path) : NULL;
}

// ---- the agent ----

static bool is_port_in_use(int type)
{
    return socket_is_in_use(&(struct address){.ip_size = 4, .port = SOCKET_PORT_DEFAULT}, type);
}

void host_check_absent(struct doctor_context *doctor)
{
    const struct manager *service = find_service(doctor);
    struct report *report = &doctor->report;
    report_add(report, &AGENT, "the agent is not running, so no jobs start on this node");
    if (service)
        report_advise(report, REASON_ADVICE_START_SERVICE, service->log, service->start);
    else
        report_advise(report, REASON_ADVICE_START_AGENT);
    if (!is_port_in_use(SOCK_STREAM) && !is_port_in_use(SOCK_DGRAM))
        return;
    report_add(report, &(struct report_finding){.kind = "port"},
               "another program is using port %d, the agent's default", SOCKET_PORT_DEFAULT);
    report_advise(report, REASON_ADVICE_FREE_PORT, SOCKET_PORT_DEFAULT);
}

// The agent's two processes. A pid is 0 if unknown.
struct agent_pids {
    long runner, network;
};

// Returns the fields of /proc/PID/stat after the name, as in "S 812 ...": the state, then the parent. Returns
// "" if the file cannot be read.
static const char *read_stat(struct doctor_context *doctor, long pid)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    const char *name_end = strrchr(arena_text_load(print_format("/proc/%ld/stat", pid).text, &text), ')');
    return name_end && name_end[1] ? doctor_copy(doctor, name_end + 2) : "";
}

static bool is_network_process(long pid)
{
    CLEANUP(buffer_deinit) struct buffer words = {0};
    const char *first = arena_text_load(print_format("/proc/%ld/cmdline", pid).text, &words);
    return strlen(first) + 1 < words.size && strcmp(first + strlen(first) + 1, CHILD_ARGUMENT) == 0;
}

// The control socket names the process that called listen() last: the network process, or its parent, the
// runner, until the first network process is up.
static struct agent_pids find_agent(struct doctor_context *doctor)
{
    struct ucred peer = {0};
    (void)getsockopt(doctor->client.socket, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer});
    const char *fields = read_stat(doctor, peer.pid);
    if (!fields[0] || !is_network_process(peer.pid))
        return (struct agent_pids){.runner = peer.pid};
    return (struct agent_pids){.runner = strtol(fields + 1, NULL, 10), .network = peer.pid};
}

bool host_check_stopped(struct doctor_context *doctor)
{
    const struct agent_pids agent = find_agent(doctor);
    const long pids[] = {agent.network, agent.runner}; // the runner would replace a silent network process
    struct print_text stopped = {""};
    for (size_t i = 0; i < COUNT_OF(pids); i++)
        if (read_stat(doctor, pids[i])[0] == 'T')
            stopped = print_format("%s %ld", stopped.text, pids[i]);
    if (!stopped.text[0])
        return false;
    report_add(&doctor->report, &AGENT,
               "the agent was stopped by a signal (such as Ctrl-Z), so no jobs start on this node");
    report_advise(&doctor->report, REASON_ADVICE_CONTINUE_AGENT, stopped.text + 1);
    return true;
}

void host_check_hung(struct doctor_context *doctor)
{
    const struct manager *service = find_service(doctor);
    const char *error = doctor->client.end.text;
    const long runner = find_agent(doctor).runner;
    if (doctor->timed_out || !error[0])
        report_add(&doctor->report, &AGENT,
                   "the agent is running but has not responded for %s: it may be stuck on disk I/O, or the "
                   "machine is overloaded",
                   print_duration(DOCTOR_TIMEOUT_MS).text);
    else
        report_add(&doctor->report, &AGENT, "the agent is running but returned an error: %s", error);
    if (service)
        report_advise(&doctor->report, REASON_ADVICE_USE_SERVICE, service->log);
    else
        report_advise(&doctor->report, REASON_ADVICE_SEE_PROCESSES, runner);
}

// ---- the machine ----

// Returns the directory of the database, which may be on its own file system.
static const char *store_path(struct doctor_context *doctor)
{
    return arena_text_format(&doctor->arena, "%s/net", doctor->client.directory);
}

void host_check_advise_disk(struct doctor_context *doctor)
{
    if (!doctor->client.is_elsewhere)
        report_advise(&doctor->report, REASON_ADVICE_SEE_DISK,
                      arena_text_quote(&doctor->arena, store_path(doctor)));
}

void host_check_disk(struct doctor_context *doctor)
{
    struct statvfs disk;
    if (statvfs(store_path(doctor), &disk) != 0 || !disk.f_blocks) {
        report_skipped(&doctor->report, "free disk space");
        return;
    }
    const uint64_t free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    const struct report_finding finding = {.kind = "disk", .needs_action = true};
    if (disk.f_flag & ST_RDONLY) {
        report_add(&doctor->report, &finding, "the disk of this node is read-only");
        report_advise(&doctor->report, REASON_ADVICE_SEE_KERNEL_LOG);
    } else if (free_bytes < FREE_BYTES_MIN && disk.f_bavail < disk.f_blocks / FREE_SHARE_MIN) {
        report_add(&doctor->report, &finding,
                   "the disk of this node has %s left; a node with a full disk accepts no work",
                   free_bytes ? print_format("only %s", print_size(free_bytes).text).text : "no space");
        host_check_advise_disk(doctor);
    } else {
        report_ok(&doctor->report, "local disk (%s free)", print_size(free_bytes).text);
    }
}

void host_check_directory(struct doctor_context *doctor)
{
    struct stat status;
    const char *directory = doctor->client.directory;
    if (stat(directory, &status) != 0 ||
        path_owner_judge_folder(directory, status.st_uid) != PATH_OWNER_EXPOSED)
        return;
    report_add(
        &doctor->report, &(struct report_finding){.kind = "directory"},
        "another user can replace %s, and so may divert what the agent writes; the node takes no upgrade",
        directory);
    report_advise(&doctor->report, REASON_ADVICE_SEE_PATH, arena_text_quote(&doctor->arena, directory));
}

void host_check_boot(struct doctor_context *doctor)
{
    const struct manager *service = find_service(doctor);
    const struct report_finding finding = {.kind = "boot"};
    if (service && service->linger && !file_exists(AT_FDCWD, service->linger)) {
        report_add(&doctor->report, &finding, "the agent runs only while you are logged in");
        report_advise(&doctor->report, REASON_ADVICE_LINGER);
    } else if (service && file_exists(AT_FDCWD, service->boot_link)) {
        report_ok(&doctor->report, "starts at boot");
    } else if (service) {
        report_add(&doctor->report, &finding, "the agent will not start at boot: its service is disabled");
        report_advise(&doctor->report, REASON_ADVICE_USE_SERVICE, service->enable);
    } else if (manager_find_running() && geteuid() == 0) {
        report_add(&doctor->report, &finding, "no service starts this agent at boot");
        report_advise(&doctor->report, REASON_ADVICE_INSTALL_SERVICE);
    } else {
        report_skipped(&doctor->report, "whether the agent starts at boot");
    }
}

void host_check_advise_zones(struct doctor_context *doctor)
{
    const char *advice = file_exists(AT_FDCWD, "/bin/opkg")             ? REASON_CONST(ADVICE_TZDATA_OPKG)
                         : file_exists(AT_FDCWD, "/etc/alpine-release") ? REASON_CONST(ADVICE_TZDATA_APK)
                         : file_exists(AT_FDCWD, "/usr/bin/dnf")        ? REASON_CONST(ADVICE_TZDATA_DNF)
                                                                        : REASON_CONST(ADVICE_TZDATA_APT);
    report_add_advice(&doctor->report, advice);
}
