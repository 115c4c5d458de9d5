// secret_nodes.c - chooses the nodes that a secret is sealed to. Names, labels, roles and runner keys come
// from node records that this process has verified.
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands/secrets/secret.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "proto/base/typo_suggestion.h"

static const struct directory_node *next_node(const struct secret_command *command,
                                              const struct directory_node *last)
{
    return secrets_next_node(&command->session, &command->secrets, last);
}

bool secret_nodes_has_options(const struct command_line *line)
{
    return command_line_has(line, "node") || command_line_has(line, "where") || command_line_has(line, "all");
}

static int check_name(const struct secret_command *command, const char *name)
{
    struct typo typo = {.typed = name};
    bool is_contested = false;
    for (const struct directory_node *node = NULL; (node = next_node(command, node));) {
        if (strcmp(node->name, name) == 0 && !node->has_lost_name)
            return COMMAND_DONE;
        is_contested |= strcmp(node->name, name) == 0;
        typo_offer(&typo, node->name);
    }
    if (is_contested)
        return print_failure("several nodes are called %s, and none holds the name; see `katydid members "
                             "--all`, and remove the wrong one with `katydid expel ID`",
                             name);
    return print_status(COMMAND_NOT_FOUND, "there is no node named %s; %s", name,
                        typo_hint(&typo, "`katydid members` lists all nodes").text);
}

int secret_nodes_parse(const struct secret_command *command, struct arena *arena,
                       struct secret_selection *chosen)
{
    const struct command_line *line = command->line;
    if (!secret_nodes_has_options(line)) {
        chosen->has_workers |= command_line_has(line, "workers") && !chosen->node_count;
        return COMMAND_DONE;
    }
    struct secret_selection selection = {.has_workers = command_line_has(line, "workers")};
    if (command_line_has(line, "node") + command_line_has(line, "where") + command_line_has(line, "all") > 1)
        return print_usage("--node, --where and --all cannot be combined; choose one");
    RETURN_IF_ERROR(option_labels_of(line, "where", arena, &selection.where));
    const char **names = arena_alloc(arena, SECRET_NODE_NAME_COUNT_MAX, sizeof *names);
    for (const char *name; (name = command_line_find_nth(line, "node", selection.node_count));) {
        if (selection.node_count == SECRET_NODE_NAME_COUNT_MAX)
            return print_usage("--node can be given at most %d times; label the nodes and use --where K=V",
                               SECRET_NODE_NAME_COUNT_MAX);
        RETURN_IF_ERROR(check_name(command, name));
        names[selection.node_count++] = name;
        selection.has_workers = false; // a named worker needs no permission
    }
    selection.nodes = names;
    *chosen = selection;
    return COMMAND_DONE;
}

char *secret_nodes_describe(const struct secret_selection *selection)
{
    struct buffer text = {0};
    for (size_t i = 0; i < selection->node_count; i++)
        buffer_add_format(&text, "%s--node %s", i ? " " : "", selection->nodes[i]);
    for (size_t i = 0; i < selection->where.count; i++)
        buffer_add_format(&text, "%s--where %s=%s", i ? " " : "", selection->where.items[i].key,
                          selection->where.items[i].value);
    buffer_add_format(&text, "%s%s", text.size ? "" : "--all", selection->has_workers ? " --workers" : "");
    buffer_add_u8(&text, 0);
    return (char *)text.data;
}

// Returns a new JSON object that has a key for each node name, with true if several nodes have that name.
static json_t *index_names(const struct secret_command *command)
{
    json_t *names = json_object();
    for (const struct directory_node *node = NULL; (node = next_node(command, node));)
        json_object_set_new(names, node->name, json_boolean(json_object_get(names, node->name)));
    return names;
}

static const char *find_doubt(const json_t *names, const struct directory_node *node)
{
    if (json_is_true(json_object_get(names, node->name)))
        return "another node has the same name";
    return node->has_restricted_invite ? "a restricted key invited it" : NULL;
}

// Adds the doubts about a revoked key. They matter most when a secret is rotated after a theft. A sync keeps
// the value, so it asks only about new nodes.
static void doubt_revoked(const struct secret_command *command, const struct secret *secret,
                          struct secret_node *item)
{
    struct revoked_changes changes;
    revoked_changes_find(&command->session, item->node, &changes);
    if (changes.has_taken_name || !secret_selects(&secret->selection, &changes.without))
        item->doubt = "a revoked key gave it its name, labels or role";
    else if (changes.has_expired_signer)
        item->doubt = "a key that has expired has invited or changed it; revoke or renew that key";
    else if (changes.is_invited)
        item->doubt = "a revoked key invited it";
    else
        return;
    item->is_new |= !secret->value_stamp;
    item->may_be_in_use = secret_is_sealed_to(command->entry, &item->node->id);
}

// Returns true if the signer of the secret's newest version has sealed it to the node. A page that remains
// from another key, or that was adopted from one, does not count.
static bool was_chosen(struct table_job *entry, const struct directory_node *node)
{
    const struct table_job_page *page = table_job_page(entry, &node->id);
    if (!page || !secret_find_recipient(&page->secret, &node->id))
        return false;
    const struct node_id signer = table_record_signer(page->record),
                         newest = table_record_signer(entry->active);
    return table_record_is_sibling(page->record, entry->active) ||
           (node_id_equal(&signer, &newest) && secret_find_recipient(&page->secret, &signer));
}

// Chooses the number of pages. Version 1.0 takes one page for the whole secret, so the secret stays in one
// piece while a peer or a recipient may have that version. If it cannot, nodes that were never heard from are
// passed over.
static int choose_pages(const struct secret_command *command, const struct secret *secret,
                        struct secret_nodes *nodes)
{
    const bool must_split = nodes->count > SECRET_NODE_COUNT_MAX;
    json_auto_t *names = json_array();
    for (size_t i = 0; i < command->secrets.old_count; i++) {
        const struct secrets_old_node *old = &command->secrets.old[i];
        const struct directory_node *node = directory_find(&command->session.directory, &old->id);
        if (node && (old->is_certain || !must_split) &&
            (!node->is_worker || secret_selects(&secret->selection, node)))
            json_array_append_new(names, json_string(node->name));
    }
    AUTO_FREE char *listed = secrets_join(names);
    if (listed[0] && must_split)
        return print_failure("secret %s is for %zu nodes, but version 1.0 supports %d; upgrade %s",
                             secrets_name(secret->namespace_name, secret->name).text, nodes->count,
                             SECRET_NODE_COUNT_MAX, listed);
    nodes->page_bits = 0;
    while (!listed[0] && nodes->page_bits < SECRET_PAGE_BITS_MAX &&
           nodes->count > (size_t)SECRET_PAGE_NODE_COUNT << nodes->page_bits)
        nodes->page_bits++;
    return COMMAND_DONE;
}

// Returns false for the zero key of a disputed admission, and for any other low-order point, which a joining
// node may present to make every sealing fail.
static bool has_usable_key(const struct directory_node *node)
{
    uint8_t shared[DH_SIZE];
    return dh_agree(&(struct dh_secret){{1}}, &node->runner_key, shared);
}

int secret_nodes_find(const struct secret_command *command, const struct secret *secret,
                      struct table_job *before, struct secret_nodes *ret_nodes)
{
    const struct secret_name name = secrets_name(secret->namespace_name, secret->name);
    AUTO_FREE char *options = secret_nodes_describe(&secret->selection);
    struct secret_selection with_workers = secret->selection;
    json_auto_t *names = index_names(command);
    bool has_skipped_worker = false;
    with_workers.has_workers = true;
    ret_nodes->count = 0;
    for (const struct directory_node *node = NULL; (node = next_node(command, node));) {
        if (!secret_selects(&secret->selection, node))
            has_skipped_worker |= secret_selects(&with_workers, node);
        else if (!has_usable_key(node))
            print_notice("%s is left out: its runner key is disputed or unusable; see `katydid status`, or "
                         "replace it with `katydid invite --replace %s`",
                         node->name, node->name);
        else if (node->shares_use && !was_chosen(before, node))
            print_notice(
                "%s is left out: another node joined with the same use of its invite; see `katydid status`",
                node->name);
        else if (nodes_is_outdated(&command->session, node))
            *APPEND(ret_nodes->items, ret_nodes->count, ret_nodes->capacity) = (struct secret_node){
                .node = node,
                .is_new = true,
                .doubt = "the agent lacks its expulsion or its latest labels, or another node of its name"};
        else if (nodes_has_unvouched_key(&command->session, node))
            *APPEND(ret_nodes->items, ret_nodes->count, ret_nodes->capacity) =
                (struct secret_node){.node = node, .is_new = true, .doubt = NODES_UNVOUCHED_TEXT};
        else {
            struct secret_node *item = APPEND(ret_nodes->items, ret_nodes->count, ret_nodes->capacity);
            *item = (struct secret_node){
                .node = node, .is_new = !was_chosen(before, node), .doubt = find_doubt(names, node)};
            doubt_revoked(command, secret, item);
        }
    }
    if (!ret_nodes->count)
        return print_failure("secret %s: %s selects no node; %s", name.text, options,
                             has_skipped_worker ? "only workers match, so add --workers"
                                                : "see `katydid members`, and choose with --node or --where");
    return choose_pages(command, secret, ret_nodes);
}
