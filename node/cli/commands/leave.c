// `drain`, `leave`: this node hands over what it owns, for a while or for good.
#include "node/cli/commands/leave.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/agent/client.h"
#include "node/cli/agent/place.h"
#include "node/cli/commands.h"
#include "node/cli/commands/service.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/io/clock.h"
#include "node/io/runner/disk/agent_dir.h"

enum {
    ERASE_WAIT_MS = 30000, // for the agent to end
    FOLDER_DEPTH_MAX = 16,
};

// ---- drain ----

static int find_own_name(struct client *client, char ret_name[NAME_ROOM])
{
    struct control_reply reply;
    RETURN_IF_ERROR(client_ask_self(client, &reply));
    snprintf(ret_name, NAME_ROOM, "%.*s", NAME_ROOM - 1, reply.is.status.node_name);
    return COMMAND_DONE;
}

// Owners of all jobs: {"name": "node"}.
static json_t *take_owners(struct client *client)
{
    struct control_reply reply;
    json_t *owners = json_object();
    client_send(client, &(struct control_request){.kind = CONTROL_JOBS});
    while (client_next(client, CONTROL_REPLY_JOB, &reply))
        json_object_set_new(owners, name_short_job(reply.is.job.job), document_text(reply.is.job.owner));
    return owners;
}

// What this node owned before and somebody else owns now.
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

static void print_moved(const struct command_line *line, const char *text, json_t *moved)
{
    json_t *item;
    size_t index;
    if (command_line_has(line, "json")) {
        document_print(json_pack("{s:b, s:O, s:s}", "drained", !command_line_has(line, "undo"), "moved",
                                 moved, "text", text));
        return;
    }
    json_array_foreach(moved, index, item)
    {
        print_line("%s moved to %s", json_string_value(json_object_get(item, "job")),
                   json_string_value(json_object_get(item, "to")));
    }
    print_line("%s", text);
}

static int drain(const struct command_line *line, struct client *client)
{
    char own_name[NAME_ROOM];
    RETURN_IF_ERROR(find_own_name(client, own_name));
    struct control_request request = {
        .kind = CONTROL_DRAIN, .undo = command_line_has(line, "undo"), .now = command_line_has(line, "now")};
    json_auto_t *before = take_owners(client);
    client->waits_for_ever = true; // until what runs here has ended
    if (client_tell(client, &request) != COMMAND_DONE)
        return client_end(client);
    AUTO_FREE char *text = base_copy_text(client->end.text);
    json_auto_t *after = take_owners(client), *moved = compare_owners(before, after, own_name);
    print_moved(line, text, moved);
    return COMMAND_DONE;
}

int commands_drain(const struct command_line *line)
{
    CLEANUP(client_close) struct client client = {0};
    if (command_line_has(line, "undo") && command_line_has(line, "now"))
        return print_usage("--undo and --now together; choose one");
    RETURN_IF_ERROR(client_open(line, &client));
    return drain(line, &client);
}

// ---- leave ----

static int remove_folder(int parent, const char *name, int depth);

// A file, a link itself, or a folder with all that is in it. 0 or -errno.
static int remove_entry(int parent, const char *name, int depth)
{
    if (unlinkat(parent, name, 0) == 0 || errno == ENOENT)
        return 0;
    if (errno != EISDIR && errno != EPERM)
        return -errno;
    return depth < FOLDER_DEPTH_MAX ? remove_folder(parent, name, depth) : -ELOOP;
}

// Each folder is entered by its descriptor and never through a link: part of them belongs to the network
// process, who might put another in its place while root erases.
static int remove_folder(int parent, const char *name, int depth)
{
    int error = 0, descriptor = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *folder = descriptor < 0 ? NULL : fdopendir(descriptor);
    if (!folder)
        return -errno;
    for (struct dirent *entry; !error && (entry = readdir(folder));)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            error = remove_entry(dirfd(folder), entry->d_name, depth + 1);
    closedir(folder);
    return !error && unlinkat(parent, name, AT_REMOVEDIR) != 0 ? -errno : error;
}

// Only what an agent has made, so that a wrong --dir costs nothing else.
static int erase(const char *directory)
{
    static const char *const PARTS[] = {"net", "runner", "control", "pin", "lock"};
    int descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC), error = descriptor < 0 ? -errno : 0;
    for (size_t i = 0; i < COUNT_OF(PARTS) && !error; i++) {
        error = remove_entry(descriptor, PARTS[i], 0);
        if (error)
            print_notice("%s/%s: %s", directory, PARTS[i], strerror(-error));
    }
    if (descriptor >= 0)
        close(descriptor);
    if (error)
        return print_failure("not everything in %s could be erased", directory);
    rmdir(directory); // stays when somebody put something beside it
    return COMMAND_DONE;
}

// The lock is free once the agent has ended; only then is it noted that the node has left.
static int wait_for_end(const char *directory, bool is_erased)
{
    uint64_t start_ms = clock_now_ms();
    for (;;) {
        struct agent_dir dir;
        int outcome = agent_dir_open(&dir, directory), status = COMMAND_DONE;
        bool is_late = clock_now_ms() - start_ms > ERASE_WAIT_MS;
        if (outcome == 0 && !agent_dir_has_left(&dir))
            status = print_failure("the agent died before it noted that it left; start it and leave again");
        else if (outcome == 0)
            status = is_erased ? erase(directory) : COMMAND_DONE;
        else if (is_erased && (outcome != AGENT_DIR_LOCKED || is_late))
            status = print_failure("left, but not erased: %s", dir.why);
        agent_dir_close(&dir);
        if (outcome != AGENT_DIR_LOCKED || is_late)
            return status;
        poll(NULL, 0, 100);
    }
}

// Nobody has to be told any more, and no agent would start there.
static bool has_left(const char *directory)
{
    struct agent_dir dir;
    bool is_left = agent_dir_open(&dir, directory) == 0 && agent_dir_has_left(&dir);
    agent_dir_close(&dir);
    return is_left;
}

static int tell_fleet(struct client *client, bool is_erased)
{
    int error = agent_dir_ask_to_leave(client->directory);
    if (error)
        return print_failure("%s/runner: %s; run it as the user whose agent it is", client->directory,
                             strerror(-error));
    client->awaited = "the others to have what is kept here; once they were told, Ctrl-C does not stop it";
    if (client_tell(client, &(struct control_request){.kind = CONTROL_LEAVE, .erase = is_erased}) !=
        COMMAND_DONE)
        agent_dir_take_back_leave(client->directory);
    return client_end(client);
}

// Tells the fleet, ends the agent and notes that the node has left; `is_erased` clears DIR away too. A
// command_status, said on stderr.
static int leave(const struct command_line *line, const char *directory, bool is_erased)
{
    CLEANUP(client_close) struct client client = {0};
    bool had_left = has_left(directory);
    if (had_left && !is_erased)
        return print_failure("this node left its fleet before; --erase clears its directory away");
    if (!had_left) {
        RETURN_IF_ERROR(client_open(line, &client));
        RETURN_IF_ERROR(tell_fleet(&client, is_erased));
    }
    return wait_for_end(directory, is_erased);
}

// NULL: it cannot be moved, being a mount point for example.
static char *put_aside(const char *directory)
{
    size_t size = strlen(directory);
    while (size > 1 && directory[size - 1] == '/')
        size--;
    char *former = print_new("%.*s.former", (int)size, directory);
    if (access(former, F_OK) == 0)
        (void)!erase(former); // of a command that was ended halfway
    if (rename(directory, former) == 0)
        return former;
    free(former);
    return NULL;
}

bool leave_is_copy(const struct command_line *line, const char *directory, char ret_name[NAME_ROOM])
{
    struct agent_dir dir;
    struct control_reply reply;
    CLEANUP(client_close) struct client client = {0};
    bool runs = agent_dir_open(&dir, directory) == AGENT_DIR_LOCKED;
    agent_dir_close(&dir);
    bool is_copy = runs && client_open(line, &client) == COMMAND_DONE &&
                   client_ask_self(&client, &reply) == COMMAND_DONE && reply.is.status.is_copy;
    if (is_copy)
        snprintf(ret_name, NAME_ROOM, "%.*s", NAME_ROOM - 1, reply.is.status.node_name);
    return is_copy;
}

int leave_make_room(const struct command_line *line, const char *directory, char **ret_former)
{
    struct agent_dir dir;
    int outcome = agent_dir_open(&dir, directory), status = COMMAND_DONE;
    *ret_former = outcome == 0 ? put_aside(directory) : NULL;
    if (outcome == 0 && !*ret_former)
        status = erase(directory);
    agent_dir_close(&dir);
    return outcome == AGENT_DIR_LOCKED ? leave(line, directory, true) : status;
}

void leave_settle(const char *directory, const char *former, bool is_taken)
{
    if (is_taken) {
        (void)!erase(former);
        return;
    }
    if (access(directory, F_OK) == 0)
        (void)!erase(directory);
    if (rename(former, directory) == 0)
        print_notice("the node that lived in %s is still there", directory);
    else
        print_notice("the node that lived in %s is in %s now: %s", directory, former, strerror(errno));
}

int commands_leave(const struct command_line *line)
{
    bool is_erased = command_line_has(line, "erase");
    AUTO_FREE char *directory = place_dir(line);
    RETURN_IF_ERROR(leave(line, directory, is_erased));
    service_retire(directory);
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:b, s:b}", "left", true, "erased", is_erased));
    else
        print_line("left the fleet; this node's agent has ended%s",
                   is_erased ? "; its directory is erased" : "");
    return COMMAND_DONE;
}
