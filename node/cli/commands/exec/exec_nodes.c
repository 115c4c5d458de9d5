#include "node/cli/commands/exec/exec_nodes.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/client/changes.h"
#include "node/cli/output/print.h"
#include "node/cli/output/progress_bar.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"

enum {
    FOLLOWER_COUNT_MAX = 24, // of the agent's 64 control connections
    FOLLOW_MS = 250,         // the output of a shorter command is read only at its end
    NEXT_PAGE_MS = 200,      // how long to wait for more, once a single node has printed a lot
    REST_NODE_MS = 4,        // pause between two readings for each node, since each reads all tasks again
    REST_MANY_COUNT = 100,   // with fewer nodes, that pause shrinks in proportion
    REST_MS_MAX = 8000,
    ANY_SILENCE_MS = 30 * 1000, // for which --any waits for its node, or for a failover
};

_Atomic bool exec_nodes_is_interrupted;

static void close_follower(struct exec_nodes *nodes, struct exec_node *node)
{
    nodes->follower_count -= node->follower.directory != NULL;
    node->awaits_start = false;
    client_close(&node->follower);
}

void exec_nodes_deinit(struct exec_nodes *nodes)
{
    for (size_t i = 0; i < nodes->count; i++) {
        close_follower(nodes, &nodes->items[i]);
        buffer_deinit(&nodes->items[i].output[0]);
        buffer_deinit(&nodes->items[i].output[1]);
    }
    free(nodes->requests);
    free(nodes->by_id);
    free(nodes->items);
}

size_t exec_nodes_count(const struct exec_nodes *nodes, enum exec_state state)
{
    size_t count = 0;
    for (size_t i = 0; i < nodes->count; i++)
        count += nodes->items[i].state == state;
    return count;
}

// --- membership ---

static struct exec_node *find_node(const struct exec_nodes *nodes, const struct node_id *id)
{
    size_t at;
    return sorted_find(SORTED(nodes->by_id, nodes->count, sorted_pointers_by_node), id, &at)
               ? nodes->by_id[at]
               : NULL;
}

static void note_member(struct exec_node *node, const struct control_member *member)
{
    node->is_offline = member->state != CONTROL_ALIVE && member->state != CONTROL_SUSPECT;
    node->silent_ms = member->silent_ms;
}

static void read_members(struct exec_nodes *nodes)
{
    struct control_reply reply;
    client_send(nodes->client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(nodes->client, CONTROL_REPLY_MEMBER, &reply)) {
        struct exec_node *node = find_node(nodes, &reply.is.member.node);
        if (nodes->is_any && reply.is.member.state != CONTROL_LEFT &&
            strcmp(reply.is.member.name, nodes->items->name) == 0)
            node = nodes->items;
        if (node && !node->is_left_out)
            note_member(node, &reply.is.member);
        if (node && nodes->is_any && node->silent_ms < ANY_SILENCE_MS)
            node->is_offline = false;
    }
}

static int by_name(const void *left, const void *right)
{
    return strverscmp(((const struct exec_node *)left)->name, ((const struct exec_node *)right)->name);
}

static int by_id(const void *left, const void *right)
{
    return sorted_pointers_by_node(left, &(*(struct exec_node *const *)right)->id);
}

static void sort_nodes(struct exec_nodes *nodes)
{
    qsort(nodes->items, nodes->count, sizeof *nodes->items, by_name);
    nodes->by_id = base_alloc(nodes->count, sizeof(struct exec_node *));
    for (size_t i = 0; i < nodes->count; i++)
        nodes->by_id[i] = &nodes->items[i];
    qsort(nodes->by_id, nodes->count, sizeof(struct exec_node *), by_id);
}

int exec_nodes_select(struct exec_nodes *nodes, const struct definition *definition)
{
    struct control_reply reply;
    size_t worker_count = 0;
    bool is_unsure = false;
    client_send(nodes->client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(nodes->client, CONTROL_REPLY_MEMBER, &reply)) {
        const struct control_member *member = &reply.is.member;
        if (member->self && member->is_worker && strcmp(definition->node, member->name) != 0)
            return print_failure("this node is a worker and cannot see other nodes' output; use a peer from "
                                 "`katydid members`");
        if (member->state == CONTROL_LEFT ||
            !definition_selects(definition, member->name, &member->labels, false))
            continue;
        if (member->is_worker && !definition_allows_workers(definition)) {
            worker_count++;
            continue;
        }
        struct exec_node *node = APPEND(nodes->items, nodes->count, nodes->capacity);
        *node = (struct exec_node){.id = member->node};
        snprintf(node->name, sizeof node->name, "%s", member->name);
        note_member(node, member);
        node->excuse = nodes->excuse ? nodes->excuse(nodes->excuse_context, member) : NULL;
        node->state = node->excuse ? EXEC_LEFT_ALONE : EXEC_OPEN;
        is_unsure |= member->state == CONTROL_UNCONFIRMED;
    }
    RETURN_IF_ERROR(client_end(nodes->client));
    if (!nodes->count)
        return print_status(
            COMMAND_NOT_FOUND, "%s",
            worker_count
                ? "only workers match, so nothing was run; add --workers to run on them"
                : "no node matches, so nothing was run; `katydid members` lists the nodes and their labels");
    if (worker_count && !nodes->is_any)
        print_notice("leaving out %s; add --workers to run on workers too",
                     print_count(worker_count, "worker").text);
    sort_nodes(nodes);
    if (is_unsure) { // an agent that has just started answers this once it has heard from its peers
        client_execute(nodes->client,
                       &(struct control_request){.kind = CONTROL_STATUS, .without_jobs = true});
        read_members(nodes);
    }
    return COMMAND_DONE;
}

void exec_nodes_keep_one(struct exec_nodes *nodes)
{
    nodes->items[0] = (struct exec_node){.name = "any node"}; // its zero id is the target of such a run
    nodes->by_id[0] = nodes->items;
    nodes->count = 1;
}

// --- output ---

static void pass_on(struct bytes data, FILE *file)
{
    CLEANUP(buffer_deinit) struct buffer escaped = {0};
    if (isatty(fileno(file))) {
        terminal_escape(data, TERMINAL_MANY_LINES, &escaped);
        data = buffer_view(&escaped);
    }
    fwrite(data.data, 1, data.size, file);
    fflush(file);
}

// Adds the part of a chunk that is new, since every request starts at the beginning of the output.
static void add_chunk(const struct exec_nodes *nodes, struct exec_node *node, const struct control_log *log)
{
    struct buffer *out = &node->output[nodes->style == EXEC_JSON && log->stream == 2];
    if (!log->stream || log->offset + log->data.size <= node->offset)
        return;
    if (log->offset > node->offset) {
        const struct print_text size = print_size(log->offset - node->offset);
        if (nodes->style == EXEC_FOLDED)
            buffer_add_format(out, "\n[%s of output omitted]\n", size.text);
        else if (nodes->style == EXEC_PLAIN)
            print_notice("%s of output omitted here; --output-limit keeps more", size.text);
        node->is_incomplete = true;
        node->offset = log->offset;
    }
    const size_t known = (size_t)(node->offset - log->offset);
    const struct bytes data = bytes_of(log->data.data + known, log->data.size - known);
    if (nodes->style == EXEC_PLAIN)
        pass_on(data, log->stream == 2 ? stderr : stdout);
    else
        buffer_add(out, data.data, data.size);
    node->offset = log->offset + log->data.size;
}

static void request_output(const struct exec_nodes *nodes, const struct exec_node *node,
                           struct client *client)
{
    const struct print_text run = print_hex(&node->task.run, RUN_ID_SIZE);
    client->no_timeout = true; // a page can take minutes on a slow link, and the agent has its own limits
    client_send(client, &(struct control_request){.kind = CONTROL_LOGS,
                                                  .job = nodes->job,
                                                  .run = run.text,
                                                  .follow = client == &node->follower});
}

static bool has_input(const struct client *client, int wait_ms)
{
    return client->input.size > client->decoded_size ||
           poll(&(struct pollfd){.fd = client->socket, .events = POLLIN}, 1, wait_ms) > 0;
}

// Reads the output that has arrived from a command in progress. The request ends at once while the command is
// queued, and is repeated after a change.
static void follow_output(struct exec_nodes *nodes, struct exec_node *node)
{
    struct control_reply reply;
    if (!node->follower.directory) {
        if (nodes->follower_count == FOLLOWER_COUNT_MAX)
            return;
        nodes->follower_count++;
        if (!client_open_quietly(nodes->client->directory, &node->follower)) {
            close_follower(nodes, node);
            return;
        }
        request_output(nodes, node, &node->follower);
    }
    const int wait_ms = nodes->count == 1 && node->offset > LIMIT_OUTPUT_HEAD_SIZE ? NEXT_PAGE_MS : 0;
    while (!exec_nodes_is_interrupted && has_input(&node->follower, wait_ms) &&
           client_next(&node->follower, CONTROL_REPLY_LOG, &reply))
        add_chunk(nodes, node, &reply.is.log);
    if (!node->follower.is_ended)
        return;
    if (wait_ms && !node->awaits_start)
        nodes->read_ms = 0; // the result is there, so the next update needs no pause
    node->awaits_start = !node->awaits_start;
    if (!client_has_answer(&node->follower) || nodes->follower_count == FOLLOWER_COUNT_MAX)
        close_follower(nodes, node);
    else if (node->awaits_start)
        client_send(&node->follower,
                    &(struct control_request){.kind = CONTROL_WAIT, .follow = true, .limit = UINT32_MAX});
    else
        request_output(nodes, node, &node->follower);
}

// Reads the rest of the output. Its size is unknown if the node went offline or lost the run.
static void finish_output(struct exec_nodes *nodes, struct exec_node *node)
{
    struct control_reply reply;
    const bool has_size = node->task.ended_ms && run_status_of_reply(&node->task) != LEDGER_LOST;
    // The follower may be pausing, but a new request would read everything again.
    while (node->offset > LIMIT_OUTPUT_SIZE_DEFAULT && node->offset < node->task.output_bytes &&
           node->follower.directory && !node->awaits_start &&
           client_next(&node->follower, CONTROL_REPLY_LOG, &reply))
        add_chunk(nodes, node, &reply.is.log);
    close_follower(nodes, node);
    node->is_incomplete |= reason_find(node->reason.packed, REASON_OUTPUT_INCOMPLETE) != NULL;
    if (!node->task.has_run || (has_size && node->offset >= node->task.output_bytes))
        return;
    do {
        request_output(nodes, node, nodes->client);
        while (client_next(nodes->client, CONTROL_REPLY_LOG, &reply))
            add_chunk(nodes, node, &reply.is.log);
    } while (nodes->client->is_truncated); // the network process is restarting
    node->is_incomplete |= node->offset < node->task.output_bytes;
}

// --- outcomes ---

static void note_row(struct exec_nodes *nodes, const struct control_run *row)
{
    struct exec_node *node = find_node(nodes, &row->target);
    if (run_target_of(&row->target) == RUN_ANY_NODE) {
        nodes->has_ended = run_status_of_reply(row) != LEDGER_OPEN;
        if (reason_code(row->reason) == REASON_ROLLOUT_AWAITS_REBOOT &&
            strcmp(row->reason, nodes->reason.packed) != 0)
            print_notice("%s", reason_text(row->reason).text);
        reason_copy(nodes->reason.packed, sizeof nodes->reason.packed, row->reason);
    }
    if (!node || node->state != EXEC_OPEN)
        return;
    if (!run_id_equal(&row->run, &node->task.run)) { // a new attempt
        close_follower(nodes, node);
        node->offset = 0;
    }
    if (nodes->is_any && row->node && row->node[0])
        snprintf(node->name, sizeof node->name, "%s", row->node);
    node->task = *row;
    reason_copy(node->reason.packed, sizeof node->reason.packed, row->reason);
    node->task.reason = node->reason.packed;
}

static enum exec_state state_of(const struct exec_nodes *nodes, const struct exec_node *node)
{
    const enum ledger_status status = run_status_of_reply(&node->task);
    if (status == LEDGER_OK)
        return EXEC_OK;
    if (status == LEDGER_CANCELLED)
        return EXEC_CANCELLED;
    if (run_task_has_failed(status))
        return EXEC_FAILED;
    if (node->is_offline || reason_code(node->reason.packed) == REASON_TASK_NODE_OFFLINE)
        return nodes->has_ended ? EXEC_OFFLINE : EXEC_OPEN;
    return nodes->has_ended || status != LEDGER_OPEN ? EXEC_NOT_RUN : EXEC_OPEN;
}

static bool has_open_node(const struct exec_nodes *nodes, size_t request)
{
    for (const struct exec_node *node = nodes->items; node < nodes->items + nodes->count; node++)
        if (node->request == request && node->state == EXEC_OPEN && !node->is_offline)
            return true;
    return false;
}

static void read_run(struct exec_nodes *nodes, size_t request)
{
    const struct print_text id = print_hex(&nodes->requests[request], HASH_SIZE);
    nodes->has_ended = false;
    client_send(nodes->client, &(struct control_request){.kind = CONTROL_WAIT, .run = id.text, .limit = 1});
    for (struct control_reply reply; client_next(nodes->client, CONTROL_REPLY_RUN, &reply);)
        note_row(nodes, &reply.is.run);
}

static int read_outcomes(struct exec_nodes *nodes)
{
    const size_t rest_ms =
        nodes->count * REST_NODE_MS * MIN_OF(nodes->count, (size_t)REST_MANY_COUNT) / REST_MANY_COUNT;
    const uint64_t now_ms = clock_now_ms(), due_ms = nodes->read_ms + MIN_OF(rest_ms, (size_t)REST_MS_MAX);
    (void)poll(NULL, 0, (int)(MAX_OF(due_ms, now_ms) - now_ms));
    bool is_awaited = false, have_all_ended = true;
    for (size_t i = 0; i < nodes->request_count; i++) {
        if (nodes->request_count > 1 && !has_open_node(nodes, i))
            continue;
        read_run(nodes, i);
        progress_bar_erase();
        if (nodes->client->is_truncated) { // the network process is restarting
            nodes->has_ended = false;
            return COMMAND_DONE;
        }
        RETURN_IF_ERROR(client_end(nodes->client));
        have_all_ended &= nodes->has_ended;
    }
    nodes->has_ended = have_all_ended;
    nodes->read_ms = clock_now_ms();
    read_members(nodes);
    for (size_t i = 0; i < nodes->count; i++)
        is_awaited |=
            !nodes->items[i].excuse &&
            (!nodes->items[i].is_offline || (nodes->awaits_silent && nodes->items[i].task.has_run)) &&
            state_of(nodes, &nodes->items[i]) == EXEC_OPEN;
    nodes->has_ended |= !is_awaited;
    for (size_t i = 0; i < nodes->count; i++) {
        struct exec_node *node = &nodes->items[i];
        if (node->state != EXEC_OPEN)
            continue;
        node->state = state_of(nodes, node);
        if (node->state != EXEC_OPEN || (node->task.ended_ms && !nodes->is_collecting))
            finish_output(nodes, node);
    }
    return COMMAND_DONE;
}

int exec_nodes_update(struct exec_nodes *nodes, uint32_t wait_ms)
{
    if (!nodes->read_ms || changes_wait(nodes->client, nodes->began_ms, wait_ms))
        RETURN_IF_ERROR(read_outcomes(nodes));
    progress_bar_erase();
    if (nodes->is_collecting || clock_now_ms() - nodes->began_ms < FOLLOW_MS)
        return COMMAND_DONE;
    for (struct exec_node *node = nodes->items; node < nodes->items + nodes->count; node++)
        if (node->state == EXEC_OPEN && node->task.has_run && !node->task.ended_ms && !node->is_offline)
            follow_output(nodes, node);
    return COMMAND_DONE;
}
