// the `label` and `role` commands: change a node's labels or role, and report which jobs can now run on that
// node and which no longer can.
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/validate/voter_advice.h"

struct labelling {
    const struct directory_node *node;
    bool is_matched; // by a pattern, so the node may lack a label that is to be removed

    struct label items[2 * LIMIT_LABEL_COUNT_MAX];
    size_t count;
};

static struct label *find_label(struct labelling *labelling, const char *key)
{
    for (size_t i = 0; i < labelling->count; i++)
        if (strcmp(labelling->items[i].key, key) == 0)
            return &labelling->items[i];
    return NULL;
}

static int drop_label(struct labelling *labelling, const struct directory_node *node, const char *key)
{
    struct label *label = find_label(labelling, key);
    if (!label)
        return labelling->is_matched ? COMMAND_DONE : print_failure("%s has no label %s", node->name, key);
    *label = labelling->items[--labelling->count];
    return COMMAND_DONE;
}

// Applies one argument: KEY=VALUE sets a label and KEY- removes it.
static int change_label(struct labelling *labelling, const struct directory_node *node, const char *text)
{
    struct label changed = {"", ""};
    const char *equals = strchr(text, '=');
    size_t size = equals ? (size_t)(equals - text) : strlen(text) - (*text != '\0');
    bool is_drop = !equals && size && text[size] == '-';
    if ((!equals && !is_drop) || !name_is_valid(bytes_of(text, size)) ||
        (equals && !name_is_text(bytes_of_text(equals + 1), LIMIT_LABEL_VALUE_SIZE_MAX)))
        return print_usage("%s: expected NAME=VALUE, or NAME- to remove a label", text);
    memcpy(changed.key, text, size);
    if (is_drop)
        return drop_label(labelling, node, changed.key);
    memcpy(changed.value, equals + 1, strlen(equals + 1));
    struct label *label = find_label(labelling, changed.key);
    if (!label)
        label = &labelling->items[labelling->count++];
    *label = changed;
    return COMMAND_DONE;
}

static int change_all(const struct command_line *line, const struct directory_node *node,
                      struct labelling *labelling)
{
    for (size_t i = 0; i < node->labels.count; i++)
        labelling->items[labelling->count++] = node->labels.items[i];
    for (size_t i = 1; command_line_argument(line, i); i++)
        RETURN_IF_ERROR(change_label(labelling, node, command_line_argument(line, i)));
    if (labelling->count > LIMIT_LABEL_COUNT_MAX)
        return print_failure("%s would have %zu labels; the limit is %d", node->name, labelling->count,
                             LIMIT_LABEL_COUNT_MAX);
    return COMMAND_DONE;
}

static void print_labels(const char *name, const struct labels *labels)
{
    print_line("%s has %s", name, labels->count ? "these labels now:" : "no labels now");
    for (size_t i = 0; i < labels->count; i++)
        print_line("  %s=%s", labels->items[i].key, labels->items[i].value);
}

struct relabel { // a node and its new record
    const struct directory_node *node;
    const struct node_record *after;
};

static int report_job(void *context, const struct job_view *view)
{
    const struct relabel *relabel = context;
    const struct definition *definition = &view->signed_.definition;
    const struct node_record *after = relabel->after;
    bool fits = definition_selects(definition, after->name, &after->labels, after->is_worker);
    if (fits != directory_node_is_selected(relabel->node, definition))
        print_notice("%s may %s", name_short_job(view->job), fits ? "run there now" : "no longer run there");
    return COMMAND_DONE;
}

struct matches {
    struct labelling *items; // owned
    size_t count, capacity;
};

static void matches_deinit(struct matches *matches)
{
    free(matches->items);
}

static int report_job_of_matches(void *context, const struct job_view *view)
{
    const struct matches *matches = context;
    const struct definition *definition = &view->signed_.definition;
    size_t before = 0, after = 0;
    for (const struct labelling *one = matches->items; one < matches->items + matches->count; one++) {
        before += directory_node_is_selected(one->node, definition);
        after += definition_selects(definition, one->node->name, &(struct labels){one->items, one->count},
                                    one->node->is_worker);
    }
    if (before != after)
        print_notice("%s may now run on %zu of these nodes, instead of %zu", name_short_job(view->job), after,
                     before);
    return COMMAND_DONE;
}

// A record that changes nothing would accept what a revoked key has done (client/revoked_changes.h), so none
// is signed then.
static int sign_labels(struct session *session, const struct directory_node *node, struct node_record record)
{
    struct revoked_changes changes;
    revoked_changes_find(session, node, &changes);
    if (labels_equal(&node->labels, &record.labels) && changes.is_doubted &&
        !nodes_has_unvouched_key(session, node))
        return nodes_check_current(session, node);
    return nodes_sign_edit(session, node, record);
}

// Submits nothing unless the change suits every node that matches.
static int label_matches(const struct command_line *line, struct session *session, const char *pattern)
{
    CLEANUP(matches_deinit) struct matches matches = {0};
    json_auto_t *items = json_array();
    RETURN_IF_ERROR(nodes_check_unrestricted(session));
    if (nodes_are_partial(session))
        return print_failure("a worker does not know all nodes; use a peer from `katydid members`");
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        if (!directory_node_holds_name(node) || !name_glob(pattern, node->name))
            continue;
        RETURN_IF_ERROR(nodes_check_holder(session, node));
        struct labelling *labelling = APPEND(matches.items, matches.count, matches.capacity);
        *labelling = (struct labelling){.node = node, .is_matched = true};
        RETURN_IF_ERROR(change_all(line, node, labelling));
        struct node_record record = nodes_record(session, node);
        record.labels = (struct labels){labelling->items, labelling->count};
        RETURN_IF_ERROR(sign_labels(session, node, record));
        json_array_append_new(
            items, json_pack("{s:s, s:o}", "node", node->name, "labels", document_labels(&record.labels)));
    }
    if (!matches.count)
        return print_status(COMMAND_NOT_FOUND, "no node matches `%.80s`; `katydid members` lists them",
                            pattern);
    RETURN_IF_ERROR(session_put(session));
    RESULT_SHOW(json_pack("{s:O}", "items", items),
                print_line("labelled %s; `katydid members` shows the labels",
                           print_count(matches.count, "node").text));
    return job_view_each(&session->client, &session->trust, report_job_of_matches, &matches);
}

int commands_label(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    RETURN_IF_ERROR(nodes_open(line, &session));
    if (strpbrk(command_line_argument(line, 0), "*?"))
        return label_matches(line, &session, command_line_argument(line, 0));
    const struct directory_node *node;
    struct labelling labelling = {.count = 0};
    RETURN_IF_ERROR(nodes_find(&session, command_line_argument(line, 0), &node));
    if (node->is_revoked)
        return print_failure("%s was expelled", node->name);
    RETURN_IF_ERROR(nodes_check_unrestricted(&session));
    RETURN_IF_ERROR(change_all(line, node, &labelling));
    struct labels labels = {labelling.items, labelling.count};
    struct node_record record = nodes_record(&session, node);
    record.labels = labels;
    RETURN_IF_ERROR(sign_labels(&session, node, record));
    RETURN_IF_ERROR(session_put(&session));
    RESULT_SHOW(json_pack("{s:s, s:o}", "node", node->name, "labels", document_labels(&labels)),
                print_labels(node->name, &labels));
    return job_view_each(&session.client, &session.trust, report_job, &(struct relabel){node, &record});
}

static bool has_other_peer(const struct directory *directory, const struct directory_node *node)
{
    for (const struct directory_node *other = NULL; (other = directory_next(directory, other));)
        if (other != node && !other->is_worker && !other->is_revoked)
            return true;
    return false;
}

// Fails if the change would put a peer of 1.0 beside a worker that holds only its view.
static int check_versions(const struct directory *directory, const struct directory_node *node,
                          bool is_worker)
{
    for (const struct directory_node *other = NULL; (other = directory_next(directory, other));) {
        const struct directory_node *peer = is_worker ? other : node, *worker = is_worker ? node : other;
        if (other != node && !other->is_revoked && other->is_worker != is_worker && worker->has_views &&
            peer->has_keys && !peer->has_views)
            return print_failure(
                "%s has version 1.0 and cannot be a peer of the newer worker %s; upgrade or expel %s first",
                peer->name, worker->name, peer->name);
    }
    return COMMAND_DONE;
}

static int erase_former_peer(const struct command_line *line, struct session *session)
{
    const char *name = command_line_argument(line, 0);
    RETURN_IF_ERROR(session_open(line, session));
    RETURN_IF_ERROR(nodes_load(session));
    const struct directory_node *own = directory_find(&session->directory, &session->trust.node);
    if (!own || strcmp(own->name, name) != 0 || !own->is_worker)
        return print_failure(
            "only a worker's own machine can erase its records; run `katydid role %s worker` on a peer, "
            "and then this command on %s",
            name, name);
    if (client_execute(&session->client, &(struct control_request){.kind = CONTROL_ERASE}) != COMMAND_DONE)
        return client_end(&session->client);
    RESULT_SHOW(
        json_pack("{s:o, s:s}", "node", document_text(name), "role", "worker"),
        print_line("%s erases its history of changes now, and other nodes' jobs once a peer has their runs; "
                   "stored runs and output stay",
                   name));
    return COMMAND_DONE;
}

// Accepts what revoked keys have done to the matching nodes that have this role already.
static int accept_matches(struct session *session, const char *pattern, bool is_worker)
{
    json_auto_t *items = json_array();
    RETURN_IF_ERROR(nodes_check_unrestricted(session));
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        struct revoked_changes changes;
        revoked_changes_find(session, node, &changes);
        if (!directory_node_holds_name(node) || node->is_worker != is_worker || !changes.is_doubted ||
            !name_glob(pattern, node->name))
            continue;
        RETURN_IF_ERROR(nodes_check_holder(session, node));
        RETURN_IF_ERROR(nodes_sign_edit(session, node, nodes_record(session, node)));
        json_array_append_new(
            items, json_pack("{s:s, s:o}", "node", node->name, "labels", document_labels(&node->labels)));
    }
    if (!json_array_size(items))
        return print_status(
            COMMAND_NOT_FOUND,
            "no %s that matches `%.80s` owes anything to a revoked key; to change a role, name one node",
            is_worker ? "worker" : "peer", pattern);
    RETURN_IF_ERROR(session_put(session));
    RESULT_SHOW(json_pack("{s:O}", "items", items),
                print_line("accepted %s as `katydid members` shows them",
                           print_count(json_array_size(items), "node").text));
    return COMMAND_DONE;
}

int commands_role(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    const char *role = command_line_argument(line, 1);
    const bool is_worker = strcmp(role, "worker") == 0;
    const struct directory_node *node;
    if (!is_worker && strcmp(role, "peer") != 0)
        return print_usage("%s: expected peer or worker", role);
    if (command_line_has(line, "erase"))
        return is_worker ? erase_former_peer(line, &session)
                         : print_usage("--erase is only for the role worker");

    RETURN_IF_ERROR(nodes_open(line, &session));
    if (strpbrk(command_line_argument(line, 0), "*?"))
        return accept_matches(&session, command_line_argument(line, 0), is_worker);
    RETURN_IF_ERROR(nodes_find(&session, command_line_argument(line, 0), &node));
    if (node->is_revoked)
        return print_failure("%s was expelled", node->name);
    RETURN_IF_ERROR(nodes_check_unrestricted(&session));
    if (is_worker && !has_other_peer(&session.directory, node))
        return print_failure("%s is the only peer, and a fleet needs one; promote another node first",
                             node->name);
    RETURN_IF_ERROR(check_versions(&session.directory, node, is_worker));
    if (is_worker)
        RETURN_IF_ERROR(voter_advice_check_demotion(&session, &node->id, node->name));
    struct node_record record = nodes_record(&session, node);
    record.is_worker = is_worker;
    RETURN_IF_ERROR(nodes_sign_edit(&session, node, record));
    RETURN_IF_ERROR(session_put(&session));
    RESULT_SHOW(json_pack("{s:o, s:s}", "node", document_text(node->name), "role", role),
                print_line("%s is a %s now", node->name, role));
    if (is_worker && !node->is_worker)
        print_notice(
            "all that %s stored as a peer stays on its disk; to erase the jobs and the history of changes, "
            "run `katydid role %s worker --erase` there",
            node->name, node->name);
    return job_view_each(&session.client, &session.trust, report_job, &(struct relabel){node, &record});
}
