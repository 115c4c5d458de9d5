#include "node/cli/commands/exec/exec_report.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/io/json/reply_json.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/base/hash_index.h"
#include "proto/record/transient_job.h"

enum {
    FOLD_MS = 1000,
    NAME_WIDTH_MAX = 32, // a longer list of names gets a line of its own
    STATE_WIDTH = 7,
};

static const struct {
    const char *text, *key;
    enum terminal_colour colour;
} STATES[EXEC_STATE_COUNT] = {
    [EXEC_OPEN] = {"running", "running", TERMINAL_DIM},
    [EXEC_OK] = {"ok", "ok", TERMINAL_GREEN},
    [EXEC_FAILED] = {"failed", "failed", TERMINAL_RED},
    [EXEC_CANCELLED] = {"cancelled", "cancelled", TERMINAL_YELLOW},
    [EXEC_NOT_RUN] = {"not run", "not_run", TERMINAL_YELLOW},
    [EXEC_OFFLINE] = {"offline", "offline", TERMINAL_YELLOW},
    [EXEC_LEFT_ALONE] = {"left alone", "left_alone", TERMINAL_YELLOW},
};

struct block { // lines that several nodes have in common
    const struct exec_node *first;
    struct buffer names, lines; // owned
};

struct blocks {
    struct block *items; // owned
    size_t count, capacity;
};

static bool has_exit_code(const struct exec_node *node)
{
    return run_status_of_reply(&node->task) == LEDGER_FAILED && node->task.exit_code > 0;
}

static struct print_text state_text(const struct exec_node *node)
{
    if (has_exit_code(node))
        return print_format("exit %d", (int)node->task.exit_code);
    return print_format("%s", node->state == EXEC_FAILED && run_status_of_reply(&node->task) != LEDGER_OK
                                  ? run_text_of_reply(&node->task)
                                  : STATES[node->state].text);
}

// Returns true if the reason of a finished node says more than its state.
static bool has_remark(const struct exec_node *node)
{
    const char *reason = node->reason.packed;
    if (node->state == EXEC_OK || node->state == EXEC_CANCELLED)
        return reason_find(reason, REASON_LEFTOVER_KILLED) || reason_find(reason, REASON_PROCESS_SURVIVED) ||
               reason_find(reason, REASON_KILL_NOT_PERMITTED) ||
               reason_find(reason, REASON_OUTPUT_INCOMPLETE);
    return reason[0] && !(has_exit_code(node) &&
                          strcmp(reason, reason_make(REASON_EXIT, node->task.exit_code, "").packed) == 0);
}

// Ends the output of a finished node with a line that explains its state, if that needs one.
static void add_explanation(const struct exec_report *report, struct exec_node *node)
{
    struct buffer *out = node->output;
    if (out->size && out->data[out->size - 1] != '\n')
        buffer_add_text(out, "\n");
    if (node->state == EXEC_OFFLINE) {
        if (node->silent_ms)
            buffer_add_format(out, "for %s ", print_duration((int64_t)node->silent_ms).text);
        buffer_add_format(out, "(%s)\n",
                          node->task.has_run       ? "it had accepted the command; the outcome is unknown"
                          : report->awaits_offline ? "runs it on return"
                          : report->becomes_wanted ? "runs it on return if the upgrade succeeds"
                                                   : "--within 7d runs it on return");
    } else if (node->excuse) {
        buffer_add_format(out, "%s\n", node->excuse);
    } else if (has_remark(node)) {
        buffer_add_format(out, "[%s]\n", reason_text(node->reason.packed).text);
    }
}

// --- folding ---

// Returns the size of the complete lines within the first `size` bytes of the node's output.
static size_t lines_size(const struct exec_node *node, size_t size)
{
    while (size && node->output->data[size - 1] != '\n')
        size--;
    return size;
}

// Returns the size of the complete lines with which the output of both nodes begins.
static size_t common_size(const struct exec_node *a, const struct exec_node *b)
{
    const size_t size_max = MIN_OF(a->output->size, b->output->size);
    size_t size = 0;
    while (size < size_max && a->output->data[size] == b->output->data[size])
        size++;
    return lines_size(a, size);
}

static bool has_pending(const struct exec_node *node)
{
    return node->state == EXEC_OPEN ? lines_size(node, node->output->size) > 0 : !node->is_printed;
}

static bool folds_with(const struct exec_node *first, const struct exec_node *other)
{
    if (other->state != first->state || other->is_printed)
        return false;
    if (first->state == EXEC_OPEN)
        return common_size(first, other) > 0;
    return bytes_equal(buffer_view(first->output), buffer_view(other->output)) &&
           strcmp(state_text(first).text, state_text(other).text) == 0;
}

// Links the nodes that have something to print: all that are running, and finished ones by their output.
static void link_alike(struct exec_nodes *nodes)
{
    CLEANUP(hash_index_deinit) struct hash_index firsts = {0};
    for (size_t i = 0; i < nodes->count; i++) {
        struct exec_node *node = &nodes->items[i];
        node->first_alike = node->next_alike = NULL;
        if (!has_pending(node))
            continue;
        const uint64_t key = node->state == EXEC_OPEN
                                 ? 0
                                 : short_hash(nodes->requests ? nodes->requests->hash.b : nodes->items->id.b,
                                              buffer_view(node->output));
        hash_index_put(&firsts, key, i + 1);
        node->first_alike = &nodes->items[hash_index_get(&firsts, key) - 1];
    }
    for (size_t i = nodes->count; i-- > 0;) {
        struct exec_node *node = &nodes->items[i];
        if (!node->first_alike || node->first_alike == node)
            continue;
        node->next_alike = node->first_alike->next_alike;
        node->first_alike->next_alike = node;
    }
}

// Moves the next lines of `first` into a new block, and removes them from every node that has them too.
static void add_block(const struct exec_node *first, struct blocks *blocks)
{
    AUTO_FREE struct exec_node **folded = NULL;
    struct block block = {.first = first};
    size_t size = first->output->size, count = 0, capacity = 0;
    for (struct exec_node *node = first->first_alike; node; node = node->next_alike) {
        if (!folds_with(first, node))
            continue;
        *APPEND(folded, count, capacity) = node;
        const size_t common = common_size(first, node);
        size = MIN_OF(size, common);
    }
    buffer_add(&block.lines, first->output->data, size);
    for (size_t i = 0; i < count; i++) {
        struct exec_node *node = folded[i];
        buffer_add_format(&block.names, "%s%s", block.names.size ? " " : "", node->name);
        buffer_drop_front(node->output, size);
        node->is_printed = node->state != EXEC_OPEN;
        if (!has_pending(node))
            node->pending_ms = 0;
    }
    *APPEND(blocks->items, blocks->count, blocks->capacity) = block;
}

// --- printing ---

static void print_heading(const struct exec_report *report, const struct block *block, bool has_text)
{
    const enum terminal_colour colour =
        terminal_has_colour(stdout) ? STATES[block->first->state].colour : TERMINAL_PLAIN;
    print_lines(buffer_view(&block->names));
    printf("%*s  %s%-*s%s%s", (int)(report->name_width - MIN_OF(block->names.size, report->name_width)), "",
           terminal_start(colour), has_text ? STATE_WIDTH : 0, state_text(block->first).text,
           terminal_reset(colour), has_text ? "  " : "\n");
}

static void print_block(const struct exec_report *report, const struct block *block)
{
    const bool is_wide = block->names.size > NAME_WIDTH_MAX;
    if (is_wide || !block->lines.size)
        print_heading(report, block, false);
    for (size_t start = 0, end = 0; end < block->lines.size; end++) {
        if (block->lines.data[end] != '\n')
            continue;
        if (is_wide)
            fputs("    ", stdout);
        else
            print_heading(report, block, true);
        print_lines(bytes_of(block->lines.data + start, end + 1 - start));
        start = end + 1;
    }
}

void exec_report_progress(struct exec_report *report)
{
    struct exec_nodes *nodes = report->nodes;
    struct exec_node *const end = nodes->items + nodes->count;
    struct blocks blocks = {0};
    const uint64_t now_ms = clock_now_ms();
    if (nodes->style != EXEC_FOLDED)
        return;
    for (struct exec_node *node = nodes->items; node < end; node++) {
        if (node->state != EXEC_OPEN && !node->is_explained)
            add_explanation(report, node);
        node->is_explained = node->state != EXEC_OPEN;
        if (!node->pending_ms && has_pending(node))
            node->pending_ms = now_ms;
    }
    link_alike(nodes);
    for (enum exec_state state = EXEC_OPEN; state < EXEC_STATE_COUNT; state++)
        for (const struct exec_node *node = nodes->items; node < end; node++)
            while (node->state == state && node->pending_ms &&
                   (nodes->has_ended || nodes->count == 1 || now_ms - node->pending_ms >= FOLD_MS))
                add_block(node, &blocks);
    for (size_t i = 0; i < blocks.count; i++)
        if (blocks.items[i].names.size <= NAME_WIDTH_MAX)
            report->name_width = MAX_OF(report->name_width, blocks.items[i].names.size);
    for (size_t i = 0; i < blocks.count; i++) {
        print_block(report, &blocks.items[i]);
        buffer_deinit(&blocks.items[i].names);
        buffer_deinit(&blocks.items[i].lines);
    }
    free(blocks.items);
    fflush(stdout);
}

static json_t *node_document(const struct exec_node *node)
{
    struct control_reply reply = {.kind = CONTROL_REPLY_RUN, .is.run = node->task};
    struct control_run *row = &reply.is.run;
    row->job = row->owner = row->trigger_text = row->task_text = "";
    row->node = node->name;
    row->reason = node->reason.packed;
    row->exit_code = row->ended_ms ? row->exit_code : -1;
    json_t *object = reply_json(
        &reply, "node,run,attempt,outcome,reason,reason_code,reason_clauses,exit_code,signal,started,ended");
    json_object_update_new(object, json_pack("{s:s, s:o, s:o, s:b}", "state", STATES[node->state].key,
                                             "stdout", document_bytes(buffer_view(&node->output[0])),
                                             "stderr", document_bytes(buffer_view(&node->output[1])),
                                             "output_incomplete", node->is_incomplete));
    if (node->excuse)
        json_object_set_new(object, "reason", document_text(node->excuse));
    json_object_update(object, node->extra);
    return object;
}

static json_t *nodes_document(const struct exec_nodes *nodes)
{
    json_t *list = json_array();
    for (size_t i = 0; i < nodes->count; i++)
        json_array_append_new(list, node_document(&nodes->items[i]));
    json_t *document = json_pack("{s:s, s:o, s:o}", "name", name_short_job(nodes->job), "expires",
                                 document_time(transient_expires_ms(nodes->job)), "nodes", list);
    json_object_update(document, nodes->extra);
    return document;
}

static void print_totals(const struct exec_nodes *nodes)
{
    const char *separator = "";
    for (enum exec_state state = EXEC_OK; state < EXEC_STATE_COUNT; state++) {
        if (!exec_nodes_count(nodes, state))
            continue;
        printf("%s%zu %s", separator, exec_nodes_count(nodes, state), STATES[state].text);
        separator = ", ";
    }
    putchar('\n');
}

// Explains the outcome of the only node on stderr, unless the exit status says it all.
static void print_remark(const struct exec_report *report)
{
    struct exec_node *node = report->nodes->items;
    add_explanation(report, node);
    if (node->output->size)
        print_notice("%s: %s %.*s", node->name, state_text(node).text, (int)node->output->size - 1,
                     (const char *)node->output->data);
    else if (node->state != EXEC_OK && !has_exit_code(node))
        print_notice("%s: %s", node->name, state_text(node).text);
}

void exec_report_selection(const struct exec_report *report)
{
    const struct exec_nodes *nodes = report->nodes;
    json_auto_t *list = json_array();
    for (const struct exec_node *node = nodes->items; node < nodes->items + nodes->count; node++) {
        if (node->excuse) {
            print_notice("%s would be left alone: %s", node->name, node->excuse);
            continue;
        }
        const char *offline = report->awaits_offline || report->becomes_wanted
                                  ? "  offline; would run it on return"
                                  : "  offline; would be left out";
        RESULT_ADD(list,
                   json_pack("{s:o, s:b}", "node", document_text(node->name), "offline", node->is_offline),
                   print_line("%s%s", node->name, node->is_offline ? offline : ""));
    }
    RESULT_FINISH(json_pack("{s:b, s:O}", "dry_run", true, "nodes", list));
    print_notice("dry run: %s selected; nothing was run",
                 print_count(nodes->count - exec_nodes_count(nodes, EXEC_LEFT_ALONE), "node").text);
}

// Returns the exit status that a shell would give for the failed command, or 0 if there is none.
static int shell_status(const struct exec_node *node)
{
    switch (reason_code(node->reason.packed)) {
    case REASON_EXEC_NOT_FOUND:
    case REASON_EXEC_INTERPRETER_MISSING:
    case REASON_EXEC_LOADER_MISSING:
    case REASON_EXEC_CRLF:
        return 127;
    case REASON_EXEC_NOT_EXECUTABLE:
    case REASON_EXEC_OTHER_PROCESSOR:
    case REASON_EXEC_NO_SHEBANG:
    case REASON_EXEC_EMPTY_SHEBANG:
    case REASON_EXEC_ERROR:
        return 126;
    default:
        return has_exit_code(node) ? MIN_OF(node->task.exit_code, UINT8_MAX) : 0;
    }
}

int exec_report_finish(const struct exec_report *report)
{
    const struct exec_nodes *nodes = report->nodes;
    const char *job = name_short_job(nodes->job);
    const size_t offline_count = exec_nodes_count(nodes, EXEC_OFFLINE);
    size_t incomplete_count = 0;
    bool is_unknown = false;
    for (size_t i = 0; i < nodes->count; i++) {
        incomplete_count += nodes->items[i].is_incomplete;
        is_unknown |= !nodes->is_any && nodes->items[i].state == EXEC_OFFLINE &&
                      (report->awaits_offline || nodes->items[i].task.has_run);
    }
    RESULT_SHOW(nodes_document(nodes),
                nodes->style == EXEC_PLAIN ? print_remark(report) : print_totals(nodes));
    if (reason_find(nodes->reason.packed, REASON_ROLLOUT_STOPPED))
        print_notice("%s", reason_text(nodes->reason.packed).text);
    if (incomplete_count)
        print_notice("the output of %s is incomplete; `katydid logs %s` says why",
                     print_count(incomplete_count, "node").text, job);
    if (is_unknown)
        print_notice("see the rest later with `katydid %s %s`, or stop it with `katydid cancel %s`",
                     nodes->request_count > 1 ? "runs" : "logs", job, job);
    if (nodes->is_any && nodes->style != EXEC_JSON && nodes->items->state == EXEC_FAILED &&
        nodes->items->task.signal)
        return 128 + (nodes->items->task.signal & 127);
    if (nodes->count == 1 && nodes->style != EXEC_JSON && shell_status(nodes->items))
        return shell_status(nodes->items);
    if (exec_nodes_count(nodes, EXEC_OK) + exec_nodes_count(nodes, EXEC_LEFT_ALONE) + offline_count <
        nodes->count)
        return COMMAND_FAILED;
    return offline_count || incomplete_count ? COMMAND_PARTIAL : COMMAND_DONE;
}
