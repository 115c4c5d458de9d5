// the `cp` command: an `exec` of a built-in step (files/copy_step.h), with attached or collected files.
#include <stdio.h>
#include <string.h>

#include "node/cli/commands.h"
#include "node/cli/commands/exec/exec.h"
#include "node/cli/files/copy_step.h"
#include "node/cli/files/destination.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/os/clock.h"
#include "node/runner/exec/spawn.h"
#include "proto/base/text.h"
#include "proto/base/time_text.h"

enum { PUT_OPTION_COUNT = 5 };

struct operand {
    const char *node; // NULL for a local path, "" for all matching nodes
    const char *path;
};

struct copying {
    struct arena *arena;
    struct copy_key key;
    struct destination destination;
    json_t *documents; // an array that owns what the nodes' `extra` borrows
    bool has_subfolders, awaits_offline;
};

// As with scp, a colon before the first slash makes a path remote.
static struct operand read_operand(const char *text, struct arena *arena)
{
    const size_t size = strcspn(text, ":/");
    if (text[size] != ':')
        return (struct operand){.path = text};
    const char *path = text + size + 1;
    if (strcmp(path, "~") == 0 || text_starts_with(path, "~/"))
        path += 1 + strspn(path + 1, "/");
    return (struct operand){arena_text(arena, bytes_of(text, size)), *path ? path : "."};
}

// Collects `path` without the folders before its first wildcard or last component, and expects that.
static void add_collect(struct command_line *exec, const char *path, struct destination *destination,
                        struct arena *arena)
{
    size_t at = strcspn(path, ARCHIVE_WILDCARDS);
    while (at && !path[at + strspn(path + at, "/")])
        at--;
    while (at && path[at - 1] != '/')
        at--;
    const char *marked = arena_text_format(arena, "%.*s%s%s", (int)at, path, at ? "./" : "", path + at);
    size_t end = strlen(path);
    while (end > at && path[end - 1] == '/')
        end--;
    destination->literal = arena_text(arena, bytes_of(path + at, end - at));
    expected_add(&destination->expected, marked, arena);
    exec_add_option(exec, "--collect", marked, arena);
}

// Seals the attached files to the nodes. A node without a key fails by itself, and does not hold up the
// others.
static int seal_to_nodes(void *context, struct session *session, const struct definition *definition,
                         const struct exec_nodes *nodes, struct content_seal *seal)
{
    struct copying *copying = context;
    CLEANUP(buffer_deinit) struct buffer recipients = {0};
    struct hash *keys = arena_alloc(copying->arena, nodes->count, sizeof *keys);
    copying->key.signer = session->signer.operator_->id;
    snprintf(copying->key.user, sizeof copying->key.user, "%s", definition->user);
    for (const struct exec_node *node = nodes->items; node < nodes->items + nodes->count; node++)
        if (copy_key_pair(&copying->key, session, &node->id, node->name, &keys[seal->count]) ==
            COMMAND_DONE) {
            buffer_add(&recipients, &node->id, sizeof node->id);
            buffer_add(&recipients, &directory_find(&session->directory, &node->id)->runner_key,
                       sizeof(struct public_key));
            seal->count++;
        }
    seal->pair_keys = keys;
    seal->is_movable = true;
    seal->content_key = copy_key_for_content(&copying->key, session, buffer_view(&recipients));
    return seal->count ? COMMAND_DONE : print_failure("nothing was copied");
}

// Takes the reference to `changes`, which may be NULL.
static void add_json(struct copying *copying, struct exec_nodes *nodes, struct exec_node *node,
                     json_t *changes)
{
    if (!nodes->extra) {
        nodes->extra = json_pack("{s:b}", "dry_run", copying->destination.target.options.is_dry);
        json_array_append_new(copying->documents, nodes->extra);
    }
    node->extra = json_pack("{s:b, s:o?}", "offline", node->is_offline, "changes", changes);
    json_array_append_new(copying->documents, node->extra);
}

// With --json, the output of each step is the document of its changes.
static int read_changes(void *context, struct session *session, struct exec_nodes *nodes)
{
    (void)session;
    for (struct exec_node *node = nodes->items; result_is_json() && node < nodes->items + nodes->count;
         node++) {
        add_json(context, nodes, node,
                 json_loadb((const char *)node->output->data, node->output->size, 0, NULL));
        buffer_clear(node->output);
    }
    return COMMAND_DONE;
}

static void download(struct copying *copying, struct session *session, struct exec_nodes *nodes,
                     struct exec_node *node)
{
    CLEANUP(copy_changes_deinit) struct copy_changes changes = {0};
    struct destination *destination = &copying->destination;
    const struct control_run run = {
        .job = nodes->job, .node = node->name, .target = node->id, .files = node->task.files};
    destination->subfolder = copying->has_subfolders ? node->name : NULL;
    destination->batch.changes = &changes;
    const int status = destination_download(destination, session, &run);
    if (destination_commit(destination) != COMMAND_DONE || status != COMMAND_DONE)
        node->state = EXEC_FAILED;
    if (result_is_json())
        add_json(copying, nodes, node, copy_changes_document(&changes));
    else
        copy_changes_print(&changes, copying->has_subfolders ? print_format("%s: ", node->name).text : "",
                           destination->target.options.is_dry);
}

static int download_all(void *context, struct session *session, struct exec_nodes *nodes)
{
    struct copying *copying = context;
    for (struct exec_node *node = nodes->items; node < nodes->items + nodes->count; node++) {
        if (node->task.files.size_bytes)
            download(copying, session, nodes, node);
        else
            add_json(copying, nodes, node, NULL);
    }
    if (!copying->awaits_offline || !exec_nodes_count(nodes, EXEC_OFFLINE))
        return COMMAND_DONE;
    RETURN_IF_ERROR(copy_key_save(&copying->key, session, nodes->job));
    print_notice("get the other nodes' files later with `katydid fetch %s DIR`", name_short_job(nodes->job));
    return COMMAND_DONE;
}

// Returns the options for `exec`. A dry run compares the files, so it does run, at once and on the online
// nodes.
static struct command_line exec_line_of(const struct command_line *line, struct arena *arena)
{
    const char *left_out = command_line_has(line, "dry-run")
                               ? "mode,owner,dry-run,within,rolling,canary,rolling-wait,max-failures"
                               : "mode,owner";
    struct command_line exec = *line;
    exec.values = arena_alloc(arena, line->value_count + 1, sizeof *exec.values);
    exec.value_count = 0;
    for (size_t i = 0; i < line->value_count; i++)
        if (!name_is_listed(line->values[i].option->name, left_out))
            exec.values[exec.value_count++] = line->values[i];
    return exec;
}

// Returns the number of words, which is at most PUT_OPTION_COUNT.
static size_t write_put_options(const struct command_line *line, struct arena *arena, const char **words)
{
    size_t count = 0;
    if (command_line_has(line, "mode"))
        words[count++] = arena_text_format(arena, "--mode=%s", command_line_find(line, "mode"));
    if (command_line_has(line, "owner"))
        words[count++] = arena_text_format(arena, "--owner=%s", command_line_find(line, "owner"));
    if (command_line_has(line, "dry-run"))
        words[count++] = "--dry-run";
    if (result_is_json())
        words[count++] = "--json";
    char now[INSTANT_TEXT_SIZE];
    instant_print(clock_wall_ms(), now);
    words[count++] = arena_text_format(arena, COPY_STEP_ISSUED "%s", now);
    return count;
}

int commands_cp(const struct command_line *line)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    const size_t count = line->argument_count - 1;
    const char **words = arena_alloc(&arena, count + 3 + PUT_OPTION_COUNT, sizeof *words);
    json_auto_t *documents = json_array();
    struct command_line exec = exec_line_of(line, &arena);
    struct copying copying = {.arena = &arena,
                              .destination = {.target.policy = ARCHIVE_REPLACE, .key = &copying.key},
                              .documents = documents,
                              .awaits_offline = command_line_has(&exec, "within")};
    struct install_options *options = &copying.destination.target.options;
    options->is_dry = command_line_has(line, "dry-run");
    RETURN_IF_ERROR(copy_step_read_mode(command_line_find(line, "mode"), options));
    struct operand to = read_operand(line->arguments[count], &arena);
    const char *node = to.node ? to.node : read_operand(line->arguments[0], &arena).node;
    if (!node || !*to.path)
        return print_usage(
            "one side must be :PATH for all matching nodes, or NODE:PATH, and the other a local path");
    if (strchr(node, '@'))
        return print_usage("%s: give the user with --user", node);
    if (*node && command_line_has(line, "node"))
        return print_usage("use either NODE:PATH, or --node with :PATH");
    for (size_t i = 0; i < count; i++) {
        const struct operand from = read_operand(line->arguments[i], &arena);
        if (to.node ? from.node != NULL : !from.node || strcmp(from.node, node) != 0)
            return print_usage("%s: copy either from this machine, or from the same nodes to it; write ./ "
                               "before a local name with a colon",
                               line->arguments[i]);
        if (!to.node && expected_has_variable(from.path))
            return print_usage("%s: cp replaces no variables; use a wildcard", from.path);
        words[3 + i] = from.path;
        if (to.node)
            exec_add_option(&exec, "--attach", from.path, &arena);
        else
            add_collect(&exec, from.path, &copying.destination, &arena);
    }
    const bool is_many = count > 1 || archive_names_contents(words[3]) || (!to.node && strchr(words[3], '*'));
    if (is_many && to.path[strlen(to.path) - 1] != '/')
        to.path = arena_text_format(&arena, "%s/", to.path);
    words[0] = SPAWN_OWN_PROGRAM;
    words[1] = COPY_STEP_ARGUMENT;
    words[2] = to.node ? "put" : "find";
    exec.rest = words;
    exec.rest_count = 3 + (to.node ? 1 + write_put_options(line, &arena, words + 4) : count);
    exec_add_option(&exec, "--no-stdin", "", &arena);
    if (*node)
        exec_add_option(&exec, "--node", node, &arena);
    clock_entropy(&copying.key.secret, sizeof copying.key.secret);
    const struct exec_copy copy = {dh_public_of(&copying.key.secret), seal_to_nodes,
                                   to.node ? read_changes : download_all, &copying};
    if (to.node) {
        words[3] = to.path;
        return exec_run(&exec, NULL, &copy);
    }
    RETURN_IF_ERROR(copy_step_read_owner(command_line_find(line, "owner"), options));
    const char *exclude;
    for (size_t i = 0; (exclude = command_line_find_nth(line, "exclude", i)); i++)
        expected_exclude(&copying.destination.expected, exclude, &arena);
    if (is_many || !strpbrk(words[3], "?["))
        copying.destination.literal = NULL;
    copying.destination.path = to.path;
    copying.has_subfolders = !*node || strpbrk(node, "*?");
    return exec_run(&exec, NULL, &copy);
}
