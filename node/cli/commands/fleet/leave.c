// the `drain` and `leave` commands: hand this node's jobs over to other nodes, temporarily or permanently.
#include "node/cli/commands/fleet/leave.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/client/client.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/session.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/fleet/service.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/path_owner.h"
#include "node/runner/disk/agent_dir.h"
#include "node/runner/exec/overlay_mount.h"

enum {
    CONFIRM_MS = 30000, // how long an online node may take to follow `drain NODE`
    DRAIN_POLL_MS = 250,
    ERASE_WAIT_MS = 30000, // how long to wait for the agent to exit
};

// ---- drain ----

static int find_own_name(struct client *client, char ret_name[NAME_SIZE])
{
    struct control_reply reply;
    RETURN_IF_ERROR(client_query_self(client, &reply));
    snprintf(ret_name, NAME_SIZE, "%.*s", NAME_SIZE - 1, reply.is.status.node_name);
    return COMMAND_DONE;
}

// Returns a JSON object that maps each job's name to its owner.
static json_t *fetch_owners(struct client *client)
{
    struct control_reply reply;
    json_t *owners = json_object();
    client_send(client, &(struct control_request){.kind = CONTROL_JOBS});
    while (client_next(client, CONTROL_REPLY_JOB, &reply))
        json_object_set_new(owners, name_short_job(reply.is.job.job), document_text(reply.is.job.owner));
    return owners;
}

// Returns a JSON array of the jobs that moved from this node to another.
static json_t *compare_owners(json_t *before, json_t *after, const char *own_name)
{
    json_t *moved = json_array(), *owner;
    const char *job;
    json_object_foreach(before, job, owner)
    {
        const char *now = json_string_value(json_object_get(after, job));
        if (strcmp(json_string_value(owner), own_name) == 0 && now && now[0] && strcmp(now, own_name) != 0)
            json_array_append_new(moved, json_pack("{s:s, s:s}", "job", job, "to", now));
    }
    return moved;
}

static json_t *drain_document(const struct command_line *line, json_t *moved, const char *text)
{
    return json_pack("{s:b, s:o, s:s}", "drained", !command_line_has(line, "undo"), "moved", moved, "text",
                     text);
}

static void print_moved(const json_t *moved, const char *text)
{
    for (size_t i = 0; i < json_array_size(moved); i++)
        print_line("%s moved to %s", result_text(json_array_get(moved, i), "job"),
                   result_text(json_array_get(moved, i), "to"));
    print_line("%s", text);
}

// Waits until the node has followed the request and, for a drain, has finished its runs.
static int await_node(const struct command_line *line, struct client *client, const char *name)
{
    const bool is_undo = command_line_has(line, "undo");
    const struct control_request request = {.kind = CONTROL_METRICS, .node = name, .without_jobs = true};
    const char *text =
        command_line_has(line, "now") ? "is asked to drain; runs in progress will continue" : NULL;
    for (uint64_t confirmed_ms = clock_now_ms(); !text; poll(NULL, 0, DRAIN_POLL_MS)) {
        struct control_reply reply;
        const struct control_metrics *node = &reply.is.metrics;
        if (!client_find(client, &request, CONTROL_REPLY_METRICS, &reply) ||
            clock_now_ms() > confirmed_ms + CONFIRM_MS)
            return print_failure(
                "the request is stored, but %s has not confirmed it; see `katydid status` on a peer", name);
        if (node->state != CONTROL_ALIVE && node->state != CONTROL_SUSPECT)
            text = "is offline, and follows the request when it returns";
        else if (!node->answered || node->accepts_work != is_undo)
            continue;
        else if (is_undo || !node->running)
            text = is_undo ? "accepts work again" : "is drained and has no runs in progress";
        confirmed_ms = clock_now_ms();
    }
    AUTO_FREE char *sentence = print_new("%s %s", name, text);
    RESULT_SHOW(drain_document(line, json_array(), sentence), print_line("%s", sentence));
    return COMMAND_DONE;
}

static int drain_signed(const struct command_line *line, const char *name)
{
    CLEANUP(session_close) struct session session = {0};
    const struct directory_node *node;
    RETURN_IF_ERROR(nodes_open(line, &session));
    RETURN_IF_ERROR(nodes_find(&session, name, &node));
    if (node->is_revoked)
        return print_failure("%s was expelled", node->name);
    if (node->has_keys && !node->has_views)
        return print_failure("%s has version 1.0; upgrade it, or run `katydid drain` there", node->name);
    RETURN_IF_ERROR(nodes_check_unrestricted(&session));
    struct node_record record = nodes_record(&session, node);
    uint64_t request = (node->serial >> NODE_RECORD_DRAIN_SHIFT) + 1;
    request += request % 2 == command_line_has(line, "undo");
    if (request > INT64_MAX >> NODE_RECORD_DRAIN_SHIFT)
        return print_failure("the record of %s has the highest serial; run `katydid drain` there",
                             node->name);
    record.serial = request << NODE_RECORD_DRAIN_SHIFT;
    RETURN_IF_ERROR(nodes_sign_edit(&session, node, record));
    RETURN_IF_ERROR(session_put(&session));
    return await_node(line, &session.client, node->name);
}

// Returns true for root and the agent's user on this machine, whose requests need no signature.
static bool is_local_owner(const struct command_line *line, const struct client *client)
{
    AUTO_FREE char *runner = print_new("%s/runner", client->directory);
    return !location_url(line) && access(runner, W_OK) == 0;
}

int commands_drain(const struct command_line *line)
{
    CLEANUP(client_close) struct client client = {0};
    if (command_line_has(line, "undo") && command_line_has(line, "now"))
        return print_usage("--undo cannot be combined with --now");
    RETURN_IF_ERROR(client_open(line, &client));
    char own_name[NAME_SIZE];
    RETURN_IF_ERROR(find_own_name(&client, own_name));
    const char *name = command_line_argument(line, 0);
    const bool is_local = (!name || strcmp(name, own_name) == 0) && is_local_owner(line, &client),
               hands_back = command_line_has(line, "hand-back");
    if (hands_back && (command_line_has(line, "undo") || command_line_has(line, "now")))
        return print_usage("--hand-back cannot be combined with --undo or --now");
    if (hands_back && !is_local)
        return print_failure("--hand-back works only on the node itself, as root or the agent's user");
    if (name && !is_local)
        return drain_signed(line, name);
    const int error = is_local && (hands_back || command_line_has(line, "undo"))
                          ? agent_dir_set_aside(client.directory, hands_back)
                          : 0;
    if (error)
        return print_failure("cannot write to %s/runner: %s", client.directory, strerror(-error));
    struct control_request request = {.kind = CONTROL_DRAIN,
                                      .run = getenv("KATYDID_RUN"),
                                      .undo = command_line_has(line, "undo"),
                                      .now = command_line_has(line, "now")};
    json_auto_t *before = fetch_owners(&client);
    // Disable the timeout, because the agent replies only after its running jobs have finished.
    client.no_timeout = true;
    const int status = client_execute(&client, &request);
    if (status != COMMAND_DONE && status != COMMAND_PARTIAL)
        return client_end(&client);
    AUTO_FREE char *text = base_copy_text(client.end.text);
    json_auto_t *after = fetch_owners(&client), *moved = compare_owners(before, after, own_name);
    RESULT_SHOW(drain_document(line, json_incref(moved), text), print_moved(moved, text));
    return status;
}

// ---- leave ----

// Erases a data directory. Removes only entries that an agent creates, so a wrong --dir destroys nothing
// else. `directory` is the path of `descriptor`.
static int erase(int descriptor, const char *directory)
{
    static const char *const ENTRIES[] = {"net", "runner",  "scripts", "files",
                                          "bin", "control", "pin",     "lock"};
    overlay_unmount_all(descriptor, "files"); // after a crash
    for (size_t i = 0; i < COUNT_OF(ENTRIES); i++) {
        const int error = file_remove_tree(descriptor, ENTRIES[i]);
        if (error)
            return print_failure("some files in %s could not be erased: %s: %s", directory, ENTRIES[i],
                                 strerror(-error));
    }
    rmdir(directory); // fails harmlessly if other files remain
    return COMMAND_DONE;
}

// The same for what may be left of a data directory, unless another user may have led the path elsewhere.
static void erase_remains(const char *directory)
{
    const enum path_owner_verdict verdict = path_owner_judge_folder(directory, geteuid());
    CLEANUP(file_close_fd)
    int descriptor = verdict == PATH_OWNER_SAFE ? open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (descriptor >= 0)
        (void)!erase(descriptor, directory);
    else if (verdict != PATH_OWNER_MISSING)
        print_notice("%s was not erased: it cannot be opened, or another user can replace it", directory);
}

// Waits for the agent to exit and release its lock, checks that it recorded leaving the fleet, and erases the
// directory if `is_erased`.
static int wait_for_exit(const char *directory, bool is_erased)
{
    uint64_t start_ms = clock_now_ms();
    for (;;) {
        struct agent_dir dir;
        int outcome = agent_dir_open(&dir, directory), status = COMMAND_DONE;
        bool is_late = clock_now_ms() - start_ms > ERASE_WAIT_MS;
        if (outcome == 0 && !agent_dir_has_left(&dir))
            status = print_failure("the agent died before it recorded that this node left; start it and run "
                                   "`katydid leave` again");
        else if (outcome == 0)
            status = is_erased ? erase(dir.directory, directory) : COMMAND_DONE;
        else if (is_erased && (outcome != AGENT_DIR_LOCKED || is_late))
            status = print_failure("this node left the fleet, but its directory was not erased: %s", dir.why);
        agent_dir_close(&dir);
        if (outcome != AGENT_DIR_LOCKED || is_late)
            return status;
        poll(NULL, 0, 100);
    }
}

// Returns true if the node in `directory` has already left its fleet and its agent is not running.
static bool has_left(const char *directory)
{
    struct agent_dir dir;
    bool is_left = agent_dir_open(&dir, directory) == 0 && agent_dir_has_left(&dir);
    agent_dir_close(&dir);
    return is_left;
}

// Returns COMMAND_PARTIAL if the node has left, but the agent warns that it may have the only copy of
// something.
static int notify_fleet(struct client *client, bool is_erased, bool is_forced)
{
    int error = agent_dir_request_leave(client->directory);
    if (error)
        return print_failure("%s/runner: %s; run this as the agent's user", client->directory,
                             strerror(-error));
    client->awaited =
        "other nodes to copy this node's records; once they are notified, Ctrl-C does not cancel";
    if (client_execute(client, &(struct control_request){.kind = CONTROL_LEAVE,
                                                         .erase = is_erased,
                                                         .local = is_forced}) != COMMAND_DONE)
        agent_dir_cancel_leave(client->directory);
    RETURN_IF_ERROR(client_end(client));
    return client->end.text[0] ? COMMAND_PARTIAL : COMMAND_DONE;
}

static bool is_voter(struct client *client)
{
    struct control_reply reply;
    const struct control_status *status = &reply.is.status;
    if (!client_find(client, &(struct control_request){.kind = CONTROL_STATUS, .local = true},
                     CONTROL_REPLY_STATUS, &reply) ||
        status->is_clone)
        return false;
    for (size_t i = 0; i < status->voters.count; i++)
        if (node_id_equal(&status->voters.items[i].node, &status->node))
            return true;
    return false;
}

// Notifies the fleet, stops the agent and records that the node has left. Also erases the directory if
// `is_erased`. Prints errors to stderr and returns a command_status. After a warning of the agent that is
// COMMAND_PARTIAL, and the directory is kept, unless the user `accepts_loss`.
static int leave(const struct command_line *line, const char *directory, bool is_erased, bool accepts_loss)
{
    CLEANUP(client_close) struct client client = {0};
    if (has_left(directory))
        return is_erased ? wait_for_exit(directory, true)
                         : print_failure(
                               "this node has already left its fleet; use --erase to delete its directory");
    RETURN_IF_ERROR(client_open(line, &client));
    const bool was_voter = is_voter(&client);
    const int status = notify_fleet(&client, is_erased, command_line_has(line, "force"));
    if (status != COMMAND_DONE && status != COMMAND_PARTIAL)
        return status;
    if (was_voter)
        print_notice("this node was a voter for at-most-once jobs, and no node inherits its vote; "
                     "`katydid voters` on another node shows how to replace it");
    const bool is_done = status == COMMAND_DONE || accepts_loss;
    RETURN_IF_ERROR(wait_for_exit(directory, is_erased && is_done));
    return is_done ? COMMAND_DONE : COMMAND_PARTIAL;
}

// Renames `directory` to DIR.former and returns the new path, or NULL if it cannot be renamed (a mount point,
// for example).
static char *move_aside(const char *directory)
{
    size_t size = strlen(directory);
    while (size > 1 && directory[size - 1] == '/')
        size--;
    char *former = print_new("%.*s.former", (int)size, directory);
    erase_remains(former); // of an interrupted command
    if (rename(directory, former) == 0)
        return former;
    free(former);
    return NULL;
}

bool leave_is_clone(const struct command_line *line, const char *directory, char ret_name[NAME_SIZE])
{
    struct agent_dir dir;
    struct control_reply reply;
    CLEANUP(client_close) struct client client = {0};
    bool is_running = agent_dir_open(&dir, directory) == AGENT_DIR_LOCKED;
    agent_dir_close(&dir);
    bool is_clone = is_running && client_open(line, &client) == COMMAND_DONE &&
                    client_query_self(&client, &reply) == COMMAND_DONE && reply.is.status.is_clone;
    if (is_clone)
        snprintf(ret_name, NAME_SIZE, "%.*s", NAME_SIZE - 1, reply.is.status.node_name);
    return is_clone;
}

int leave_clear_dir(const struct command_line *line, const char *directory, char **ret_former)
{
    struct agent_dir dir;
    if (!agent_dir_may_create(directory))
        return print_failure(AGENT_DIR_EXPOSED_FORMAT, directory);
    int outcome = agent_dir_open(&dir, directory), status = COMMAND_DONE;
    *ret_former = outcome == 0 && path_owner_judge_folder(directory, geteuid()) == PATH_OWNER_SAFE
                      ? move_aside(directory)
                      : NULL;
    if (outcome == 0 && !*ret_former)
        status = erase(dir.directory, directory);
    agent_dir_close(&dir);
    if (outcome != AGENT_DIR_LOCKED)
        return status;
    char name[NAME_SIZE];
    status = leave(line, directory, true, leave_is_clone(line, directory, name));
    return status != COMMAND_PARTIAL ? status
                                     : print_failure("this node has left its fleet and has not joined again: "
                                                     "%s is kept, because it may have the only copy; "
                                                     "repeating this command deletes it and joins",
                                                     directory);
}

void leave_finish(const char *directory, const char *former, bool is_replaced)
{
    if (is_replaced) {
        erase_remains(former);
        return;
    }
    erase_remains(directory);
    if (rename(former, directory) == 0)
        print_notice("the previous node in %s is unchanged", directory);
    else
        print_notice("the previous node in %s was moved to %s: %s", directory, former, strerror(errno));
}

int commands_leave(const struct command_line *line)
{
    const bool wants_erase = command_line_has(line, "erase");
    AUTO_FREE char *directory = location_dir(line);
    const int status = leave(line, directory, wants_erase, command_line_has(line, "force"));
    if (status != COMMAND_DONE && status != COMMAND_PARTIAL)
        return status;
    const bool is_erased = wants_erase && status == COMMAND_DONE;
    service_retire(directory);
    RESULT_SHOW(json_pack("{s:b, s:b}", "left", true, "erased", is_erased),
                print_line("left the fleet; this node's agent has stopped%s",
                           is_erased ? "; its directory is erased" : ""));
    if (status == COMMAND_PARTIAL)
        print_notice("%s is kept, because it may have the only copy; `katydid leave --erase` now deletes it",
                     directory);
    return status;
}
