#include "node/cli/commands/fleet/upgrade_step.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/cli/client/content_stream.h"
#include "node/cli/client/trust_verification.h"
#include "node/cli/files/request_order.h"
#include "node/cli/output/print.h"
#include "node/io/store/schema.h"
#include "node/os/agent_program.h"
#include "node/os/atomic_file_update.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/path_owner.h"
#include "node/runner/upgrade/hot_upgrade.h"
#include "proto/base/version.h"
#include "proto/record/transient_job.h"

#define LOCK      "upgrade.lock"     // in DIR/bin; unless it is empty, 1.1 ignores the wanted version
#define LATEST    "upgrade.time"     // likewise; the time of the latest command that has succeeded
#define SWITCHED  "upgrade.switched" // and of the latest that has changed the program
#define REHEARSAL "KATYDID_REHEARSAL"
#define UNCHANGED "; the agent keeps its version"

enum {
    REHEARSAL_S = HOT_UPGRADE_REQUEST_MS / 2000,
    HEALTHY_MS = 10 * 1000, // for which the new agent must work
    CONTACT_MS = 2 * 60000, // within which it must reach another node
    RETRY_S = 5,
    CHECK_POLL_MS = 50,
};

struct step {
    struct client client;
    struct trust trust;
    int folder, lock, socket; // DIR/bin; LOCK; the connection to the runner
    char *program;            // owned; the path of PROGRAM_TRIAL
    struct buffer binary;
    struct hot_upgrade_message message; // the runner's latest
    char old_version[32], version[32];  // of the agent, and of the new program
    bool migrates;                      // its database version is newer
    bool allows_downgrade;
    bool is_wanted; // the step runs for upgrade_wanted.h, and not for an operator who waits
};

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value ? value : "";
}

const char *upgrade_step_binary(enum features_platform platform)
{
    static const char *const NAMES[FEATURES_PLATFORM_COUNT] = {[FEATURES_AMD64] = "katydid-amd64",
                                                               [FEATURES_ARM64] = "katydid-arm64",
                                                               [FEATURES_ARMHF] = "katydid-armhf",
                                                               [FEATURES_RISCV64] = "katydid-riscv64"};
    return NAMES[platform] ? NAMES[platform] : "";
}

const char *upgrade_step_excuse(enum features_platform platform)
{
    return platform == FEATURES_PACKAGED ? "installed from a package; upgrade it with its package manager"
                                         : "the folder has no binary for its architecture";
}

int upgrade_step_check_binary(const char *name, struct bytes binary)
{
    if (binary.size > SELFMAG && memcmp(binary.data, ELFMAG, SELFMAG) == 0 &&
        memmem(binary.data, binary.size, REHEARSAL, strlen(REHEARSAL)))
        return COMMAND_DONE;
    return print_failure(
        "%s is not a katydid program of version 1.1 or later; use a static binary of a release", name);
}

// --- the order of upgrades ---

static bool has_later_upgrade(const struct step *step, char ret_latest[INSTANT_TEXT_SIZE])
{
    return request_order_is_later(file_read_text(step->folder, LATEST, 0, ret_latest, INSTANT_TEXT_SIZE));
}

static void note_upgrade(const struct step *step, const char *file)
{
    struct file_update update = {.directory = step->folder, .path = file, .is_sole_writer = true};
    const int error =
        file_update_write(&update, bytes_of_text(request_order_own()), 0600, (uid_t)-1, (gid_t)-1);
    if (error)
        print_notice("cannot write " PROGRAM_FOLDER
                     "/%s, so an earlier upgrade may follow, or this one stay despite --rollback: %s",
                     file, strerror(-error));
}

// --- in the new program ---

bool upgrade_step_answer_rehearsal(void)
{
    if (!getenv(REHEARSAL))
        return false;
    printf("ready %d %d %zu %s\n", UPGRADE_STATE_FORMAT_MIN, UPGRADE_STATE_FORMAT_MAX, schema_version(),
           KATYDID_VERSION);
    return true;
}

static bool has_contact(const struct control_status *status)
{
    return status->members_alive > 1 && !status->isolated;
}

// Returns true if the command succeeds by the monotonic time `until_ms`. The end of the job kills what is
// left of it.
static bool run_check(const char *command, uint64_t until_ms)
{
    int status = -1;
    const pid_t pid = fork();
    if (!pid) {
        dup2(STDERR_FILENO, STDOUT_FILENO); // instead of the connection to the runner
        unsetenv(REHEARSAL);
        execl("/bin/sh", "sh", "-c", command, NULL);
        _exit(print_failure("cannot execute /bin/sh: %s", strerror(errno)));
    }
    while (pid > 0 && waitpid(pid, &status, WNOHANG) == 0 && clock_now_ms() < until_ms)
        poll(NULL, 0, CHECK_POLL_MS);
    return status == 0;
}

// Repeats the operator's check, if there is one, until it succeeds or its time is up.
static bool passes_check(void)
{
    const char *command = variable(UPGRADE_STEP_CHECK);
    const uint64_t until_ms = clock_now_ms() + strtoull(variable(UPGRADE_STEP_CHECK_MS), NULL, 10);
    for (; command[0] && !run_check(command, until_ms); sleep(RETRY_S))
        if (clock_now_ms() + RETRY_S * 1000 >= until_ms)
            return false;
    return true;
}

// Watches the agent on trial, and returns the message for its runner.
static const char *check_health(struct client *client, bool needs_contact)
{
    struct control_reply reply;
    for (uint64_t began_ms = 0; client_query_self(client, &reply) == COMMAND_DONE; sleep(1)) {
        began_ms = began_ms ? began_ms : clock_now_ms();
        if (clock_now_ms() >= began_ms + HEALTHY_MS && (!needs_contact || has_contact(&reply.is.status)))
            return passes_check() ? HOT_UPGRADE_HEALTHY : "the check did not succeed in time";
        if (clock_now_ms() >= began_ms + CONTACT_MS)
            return "it reaches no other node";
    }
    return "it does not answer `katydid status`";
}

// Sends the verdict to the runner. It keeps the order too, because the step of 1.1 knows no time for the
// wanted version.
static int judge_trial(struct step *step, bool needs_contact)
{
    char latest[INSTANT_TEXT_SIZE];
    step->folder = program_open_folder(step->client.directory);
    const char *health = has_later_upgrade(step, latest) ? "the node has a later upgrade"
                                                         : check_health(&step->client, needs_contact);
    if (strcmp(health, HOT_UPGRADE_HEALTHY) == 0) {
        note_upgrade(step, LATEST);
        note_upgrade(step, SWITCHED);
    }
    hot_upgrade_send(STDOUT_FILENO, &health, 1);
    return COMMAND_DONE;
}

// --- in the old program ---

static bool add_bytes(void *binary, struct bytes data)
{
    buffer_add(binary, data.data, data.size);
    return true;
}

// Takes the binary from this program, if that is one of the release.
static bool load_own(struct step *step, size_t size)
{
    uint8_t sum[crypto_hash_sha256_BYTES];
    if (file_load("/proc/self/exe", size, &step->binary) == 0 && step->binary.size == size) {
        crypto_hash_sha256(sum, step->binary.data, size);
        if (strstr(variable(UPGRADE_STEP_SUMS), print_hex(sum, sizeof sum).text))
            return true;
    }
    step->binary.size = 0;
    return false;
}

// Resumes after each interruption, until the job's time limit.
static int download(struct step *step, char **content, char **range)
{
    struct content_stream stream = {.client = &step->client,
                                    .job = getenv("KATYDID_JOB"),
                                    .ref.size_bytes = strtoull(content[1], NULL, 10)};
    const uint64_t offset = strtoull(range[0], NULL, 10), end = offset + strtoull(range[1], NULL, 10);
    if (!hex_decode(content[0], stream.ref.hash.b, HASH_SIZE))
        return print_usage("%s is not a hash", content[0]);
    for (bool is_noticed = false;; is_noticed = true, sleep(RETRY_S)) {
        const int outcome =
            content_stream_download_range(&stream, offset + step->binary.size, end, add_bytes, &step->binary);
        if (!outcome)
            return COMMAND_DONE;
        if (outcome == CONTENT_STREAM_CORRUPT)
            return print_failure("the downloaded binary differs from the signed one" UNCHANGED);
        if (!is_noticed)
            print_notice("waiting for the binary: %s", step->client.end.text);
    }
}

// The agent's program is not this one if another upgrade has ended meanwhile.
static bool is_running(const struct step *step)
{
    CLEANUP(buffer_deinit) struct buffer running = {0};
    return step->message.count > HOT_UPGRADE_RUNNING &&
           file_load(step->message.words[HOT_UPGRADE_RUNNING], step->binary.size, &running) == 0 &&
           bytes_equal(buffer_view(&running), buffer_view(&step->binary));
}

// Waits until no other step uses DIR/bin.
static int lock_folder(struct step *step)
{
    AUTO_FREE char *folder = print_new("%s/" PROGRAM_FOLDER, step->client.directory);
    if (path_owner_judge_folder(step->client.directory, geteuid()) !=
        PATH_OWNER_SAFE) // programs start by path
        return print_failure("another user can replace %s, and so the new program; change that with chown or "
                             "chmod on the folders above it" UNCHANGED,
                             step->client.directory);
    umask(022);
    (void)mkdir(folder, 0755);
    step->folder = program_open_folder(step->client.directory);
    if (step->folder >= 0)
        step->lock = openat(step->folder, LOCK, O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (step->lock < 0 || flock(step->lock, LOCK_EX) != 0)
        return print_failure("%s: %s" UNCHANGED, folder, strerror(errno));
    step->program = print_new("%s/" PROGRAM_TRIAL, folder);
    return COMMAND_DONE;
}

static int write_binary(const struct step *step)
{
    struct file_update update = {.directory = step->folder, .path = PROGRAM_TRIAL, .is_sole_writer = true};
    const int error = file_update_write(&update, buffer_view(&step->binary), 0755, (uid_t)-1, (gid_t)-1);
    return error ? print_failure("cannot write %s: %s" UNCHANGED, step->program, strerror(-error))
                 : COMMAND_DONE;
}

// Starts the new program with `output` as its standard output. Returns its pid, or -1.
static pid_t spawn(const struct step *step, const char *const *argv, int output, unsigned limit_s)
{
    const pid_t pid = fork();
    if (pid)
        return pid;
    alarm(limit_s);
    dup2(output, STDOUT_FILENO);
    execv(step->program, (char *const *)(uintptr_t)argv); // the cast is safe, because exec modifies nothing
    _exit(print_failure("cannot execute %s: %s", step->program, strerror(errno)));
}

// Waits for the runner's next message. Returns its first word, or "" if there is none.
static const char *receive(struct step *step)
{
    hot_upgrade_deinit_message(&step->message);
    poll(&(struct pollfd){.fd = step->socket, .events = POLLIN}, 1, -1);
    return hot_upgrade_receive(step->socket, &step->message) &&
                   step->message.count >= HOT_UPGRADE_ANSWER_COUNT
               ? step->message.text
               : "";
}

static bool is_refused_downgrade(const struct step *step)
{
    return version_rank(step->version) < version_rank(step->old_version) && !step->allows_downgrade;
}

// Runs the new program with the agent's command line, up to the point from which a trial can go back.
static int rehearse(struct step *step)
{
    CLEANUP(file_close_fd) int output = file_open_memfd((struct bytes){0}, false);
    char answer[128] = "";
    int status = 0, oldest, newest, store;
    const int old_store = atoi(step->message.words[HOT_UPGRADE_STORE]);

    setenv(REHEARSAL, "1", 1);
    const size_t line = hot_upgrade_find_line(&step->message, HOT_UPGRADE_OFFER_COUNT);
    waitpid(spawn(step, step->message.words + line, output, REHEARSAL_S), &status, 0);
    (void)!pread(output, answer, sizeof answer - 1, 0);
    if (WIFSIGNALED(status))
        return print_failure("the new program does not start: %s" UNCHANGED,
                             WTERMSIG(status) == SIGALRM ? "it hangs" : strsignal(WTERMSIG(status)));
    if (status || sscanf(answer, "ready %9d %9d %9d %31s", &oldest, &newest, &store, step->version) != 4)
        return print_failure("the new program does not start: it exits with %d" UNCHANGED,
                             WEXITSTATUS(status));
    if (step->is_wanted && is_refused_downgrade(step))
        return print_status(COMMAND_DONE, "left alone: its %s is newer than %s", step->old_version,
                            step->version);
    if (oldest > UPGRADE_STATE_FORMAT_MAX || newest < UPGRADE_STATE_FORMAT_MAX || store < old_store)
        return print_failure("%s cannot take over this node's database or running jobs" UNCHANGED,
                             step->version);
    if (version_rank(step->version) < version_rank(step->trust.log.min_version))
        return print_failure("%s is older than the fleet's minimum, %s; see `katydid min-version`" UNCHANGED,
                             step->version, step->trust.log.min_version);
    if (is_refused_downgrade(step))
        return print_failure("%s is older than this node's %s; add --allow-downgrade to install it anyway",
                             step->version, step->old_version);
    step->migrates = store > old_store;
    return COMMAND_DONE;
}

static int run_trial(struct step *step, bool needs_contact)
{
    const struct print_text format = print_format("%d", UPGRADE_STATE_FORMAT_MAX);
    const char *const request[] = {format.text, step->program,
                                   step->migrates ? HOT_UPGRADE_MIGRATION : HOT_UPGRADE_TRIAL};
    const char *const check[] = {"katydid", HOT_UPGRADE_STEP, needs_contact ? "connected" : "alone", NULL};
    hot_upgrade_send(step->socket, request, COUNT_OF(request));
    const char *answer = receive(step);
    if (strcmp(answer, HOT_UPGRADE_TRIAL) == 0) {
        const pid_t checker = spawn(step, check, step->socket, 0);
        answer = receive(step);
        if (checker > 0 && kill(checker, SIGKILL) == 0)
            waitpid(checker, NULL, 0);
    }
    if (strcmp(answer, HOT_UPGRADE_HEALTHY) == 0) {
        print_line("upgraded from %s to %s", step->old_version, step->version);
        return COMMAND_DONE;
    }
    const bool has_reason = answer[0] && strcmp(answer, HOT_UPGRADE_DONE) != 0;
    const int status =
        print_failure("%s failed, so the node stays on %s: %s", step->version, step->old_version,
                      has_reason ? step->message.words[HOT_UPGRADE_DETAIL]
                                 : "it crashed, hung or did not start; see the agent's log");
    if (has_reason)
        (void)receive(step); // until the old program is back
    return status;
}

static int switch_program(struct step *step)
{
    struct control_reply before;
    RETURN_IF_ERROR(client_query_self(&step->client, &before));
    RETURN_IF_ERROR(trust_open_log(&step->client, &step->trust));
    if (client_connect(step->client.directory, HOT_UPGRADE_SOCKET, SOCK_SEQPACKET, &step->socket) ||
        !*receive(step) || step->message.count < HOT_UPGRADE_OFFER_COUNT)
        return print_failure("the agent is busy with another restart or upgrade; try again");
    snprintf(step->old_version, sizeof step->old_version, "%s", step->message.words[HOT_UPGRADE_BUILD]);
    if (is_running(step)) {
        print_line("already runs this binary of %s", step->old_version);
        return COMMAND_DONE;
    }
    RETURN_IF_ERROR(write_binary(step));
    const int status = rehearse(step);
    if (status == COMMAND_DONE && !is_refused_downgrade(step))
        return run_trial(step, has_contact(&before.is.status));
    unlink(step->program);
    return status;
}

static int upgrade(struct step *step)
{
    char latest[INSTANT_TEXT_SIZE];
    RETURN_IF_ERROR(lock_folder(step));
    if (has_later_upgrade(step, latest)) {
        print_line("left alone: it already has the later upgrade of %s", latest);
        return COMMAND_DONE;
    }
    RETURN_IF_ERROR(switch_program(step));
    note_upgrade(step, LATEST);
    return COMMAND_DONE;
}

// Gives the former program a trial like any other, if the upgrade of that `time` has replaced it.
static int undo(struct step *step, const char *time)
{
    char switched[INSTANT_TEXT_SIZE];
    RETURN_IF_ERROR(lock_folder(step));
    if (strcmp(file_read_text(step->folder, SWITCHED, 0, switched, sizeof switched), time) != 0) {
        struct stat own;
        if (stat("/proc/self/exe", &own) == 0 && load_own(step, (size_t)own.st_size))
            return print_failure("it had this version before the command; to go back, use the old release "
                                 "and --allow-downgrade");
        print_line("left alone: the upgrade has not changed it");
        return COMMAND_DONE;
    }
    AUTO_FREE char *former = print_new("%s/" PROGRAM_FOLDER "/" PROGRAM_FORMER, step->client.directory);
    const int error = file_load(former, UPGRADE_STEP_SIZE_MAX, &step->binary);
    step->allows_downgrade = true;
    return error ? print_failure("%s: %s" UNCHANGED, former, strerror(-error)) : switch_program(step);
}

static void step_close(struct step *step)
{
    client_close(&step->client);
    trust_close(&step->trust);
    file_close_fd(&step->folder);
    file_close_fd(&step->lock);
    file_close_fd(&step->socket);
    free(step->program);
    buffer_deinit(&step->binary);
    hot_upgrade_deinit_message(&step->message);
}

int upgrade_step_main(int argc, char **argv)
{
    CLEANUP(step_close) struct step step = {.folder = -1, .lock = -1, .socket = -1};
    const enum features_platform platform = program_platform();
    RETURN_IF_ERROR(client_open(&(struct command_line){0}, &step.client));
    step.client.no_timeout = true;
    request_order_set_own(getenv(UPGRADE_STEP_TIME));
    if (argc == 1) // started by run_trial()
        return judge_trial(&step, strcmp(argv[0], "connected") == 0);
    if (getenv(UPGRADE_STEP_UNDO))
        return undo(&step, variable(UPGRADE_STEP_UNDO));
    for (int i = 2; i + 2 < argc; i += 3)
        if (strcmp(argv[i], upgrade_step_binary(platform)) == 0) {
            if (!load_own(&step, strtoul(argv[i + 2], NULL, 10)))
                RETURN_IF_ERROR(download(&step, argv, argv + i + 1));
            RETURN_IF_ERROR(upgrade_step_check_binary(argv[i], buffer_view(&step.binary)));
            step.allows_downgrade = strcmp(argv[argc - 1], UPGRADE_STEP_DOWNGRADE) == 0;
            step.is_wanted = !transient_is_job(variable("KATYDID_JOB"));
            return upgrade(&step);
        }
    print_line("left alone: %s", upgrade_step_excuse(platform));
    return COMMAND_DONE;
}
