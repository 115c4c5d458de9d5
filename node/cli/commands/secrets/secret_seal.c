// secret_seal.c - `secret set` and `secret sync`, which seal a new or the present value to the selected
// nodes.
//
// A node is added without confirmation only if this command line selects it and nothing casts doubt on its
// name. Otherwise any machine with an invite token would receive secrets at the next routine change.
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/scope_match.h"
#include "crdt/secret_reach.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/seen_versions.h"
#include "node/cli/commands/secrets/secret.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"

struct draft { // the next version of one secret
    struct arena arena;
    struct secret secret;
    struct secret_name name;
    struct secret_nodes nodes;
    struct secret_value value;
};

static void draft_deinit(struct draft *draft)
{
    secret_value_wipe(&draft->value);
    free(draft->nodes.items);
    arena_deinit(&draft->arena);
}

// Starts the version that follows `entry`, which is NULL if the name was never used.
static void draft_init(struct draft *draft, const char *namespace_name, const char *name,
                       const struct table_job *entry)
{
    const uint64_t incarnation = entry ? entry->incarnation : 0;
    draft->secret = (struct secret){.incarnation = incarnation | 1,
                                    .version = entry && entry->active ? entry->active->version + 1 : 1};
    if (draft->secret.version >= INT64_MAX) // as for a job, the next incarnation begins
        draft->secret = (struct secret){.incarnation = incarnation + 2, .version = 1};
    snprintf(draft->secret.namespace_name, NAME_SIZE, "%s", namespace_name);
    snprintf(draft->secret.name, NAME_SIZE, "%s", name);
    draft->name = secrets_name(namespace_name, name);
}

static void wipe_key(struct dh_secret *key)
{
    sodium_memzero(key, sizeof *key);
}

static int sign_page(struct draft *draft, struct session *session, struct secret_page page,
                     const struct secret_reader *readers, size_t reader_count)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct secret secret = draft->secret;
    struct secret_sealing sealing = {
        .fleet = &session->trust.log.fleet, .readers = readers, .reader_count = reader_count};
    secret.page = page;
    clock_entropy(sealing.content_key, sizeof sealing.content_key);
    clock_entropy(sealing.ephemeral_key.b, sizeof sealing.ephemeral_key.b);
    bool is_sealed = secret_seal(&secret, &draft->value, &sealing, &arena);
    sodium_memzero(&sealing, sizeof sealing);
    assert(is_sealed); // secret_nodes_find() has left out unusable keys
    RETURN_IF_ERROR(sign_secret(&session->signer, &secret, session_add(session)));
    draft->secret.version = secret.version;
    return COMMAND_DONE;
}

static struct hash key_of_last_value(const struct draft *draft)
{
    return seen_key(SEEN_RECIPIENTS, draft->name.text, "");
}

static int draft_sign(struct draft *draft, struct session *session)
{
    const struct secret_nodes *nodes = &draft->nodes;
    const struct secret_node *next = nodes->items, *end = next + nodes->count;
    CLEANUP(wipe_key) struct dh_secret own = keystore_decryption_key(&session->signer.key);
    struct secret_reader readers[SECRET_NODE_COUNT_MAX + 1] = {
        {session->signer.operator_->id, dh_public_of(&own)}};
    for (size_t i = SECRET_NODE_COUNT_MAX; i < nodes->count; i++)
        if (secret_page_of(&next[i].node->id, nodes->page_bits) ==
            secret_page_of(&next[i - SECRET_NODE_COUNT_MAX].node->id, nodes->page_bits))
            return print_failure("secret %s: over %d nodes have crafted ids that begin like that of %s; see "
                                 "`katydid members`, and expel them",
                                 draft->name.text, SECRET_NODE_COUNT_MAX, next[i].node->name);
    draft->secret.stamp = sign_stamp(&session->signer);
    seen_raise(session->trust.seen, key_of_last_value(draft), draft->secret.stamp);
    for (struct secret_page page = {.bits = nodes->page_bits}; page.number < 1 << page.bits; page.number++) {
        size_t count = 1;
        for (; next < end && secret_page_covers(page, &next->node->id); next++)
            readers[count++] = (struct secret_reader){next->node->id, next->node->runner_key};
        RETURN_IF_ERROR(sign_page(draft, session, page, readers, count));
    }
    return COMMAND_DONE;
}

static json_t *list_nodes(const struct secret_nodes *nodes, bool only_new)
{
    json_t *names = json_array();
    for (size_t i = 0; i < nodes->count; i++)
        if (!only_new || nodes->items[i].is_new)
            json_array_append_new(names, document_text(nodes->items[i].node->name));
    return names;
}

static void notice_new_node(const struct draft *draft, const struct secret_node *item)
{
    print_notice("%s: new %s %s (%s)%s%s", draft->name.text, item->node->is_worker ? "worker" : "node",
                 item->node->name, print_hex(&item->node->id, 4).text, item->doubt ? "; warning: " : "",
                 item->doubt ? item->doubt : "");
}

// Returns true with --yes, or if the user agrees at the terminal.
static bool confirm(const struct command_line *line)
{
    return command_line_has(line, "yes") || gate_ask("let these nodes read the value?");
}

// ---- secret set ----

// Returns true if the record's signer is still authorized, and is the user or an operator without
// restrictions.
static bool is_signer_trusted(const struct session *session, const struct table_record *record)
{
    const struct node_id signer = table_record_signer(record);
    return !gate_origin_of(&session->trust, &signer, &record->id, record->permission).is_denied &&
           (node_id_equal(&signer, &session->signer.operator_->id) ||
            scope_is_unrestricted(permission_find_scope(&session->trust.log, &signer)));
}

// Returns true if a new value may go to the nodes that the present version has. The signer of an adopted
// secret did not choose them, and is never among its recipients (key_revoke.c).
static bool is_choice_trusted(const struct session *session, struct table_job *entry)
{
    const struct node_id signer = table_record_signer(entry->active);
    return is_signer_trusted(session, entry->active) &&
           secret_find_recipient(table_job_secret(entry), &signer);
}

// Returns true if an untrusted key deleted the secret. That key could otherwise widen the selection to the
// default, all peers, by waiting for the owner to set the value again.
static bool has_untrusted_deletion(const struct session *session, const struct table_job *entry)
{
    for (const struct table_record *record = NULL; (record = table_job_next_record(entry, record));)
        if (record->kind == TABLE_RECORD_DELETE && record->incarnation == entry->incarnation &&
            !is_signer_trusted(session, record))
            return true;
    return false;
}

// Asks about the new nodes that need confirmation, and otherwise moves their names to `left_out`.
static int confirm_or_leave_out(const struct command_line *line, struct draft *draft, bool is_inherited,
                                json_t *left_out)
{
    struct secret_nodes *nodes = &draft->nodes;
    AUTO_FREE bool *needs_answer = base_alloc(nodes->count, sizeof *needs_answer);
    bool has_question = false;
    size_t kept = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        needs_answer[i] = nodes->items[i].is_new && (is_inherited || nodes->items[i].doubt);
        if (needs_answer[i])
            notice_new_node(draft, &nodes->items[i]);
        has_question |= needs_answer[i];
    }
    if (!has_question || confirm(line))
        return COMMAND_DONE;
    for (size_t i = 0; i < nodes->count; i++) {
        if (nodes->items[i].may_be_in_use)
            return print_failure("secret %s is unchanged, because %s would lose it; expel that node, select "
                                 "others, add --yes, or accept it for good with `%s`",
                                 draft->name.text, nodes->items[i].node->name,
                                 revoked_changes_remedy(nodes->items[i].node).text);
        if (needs_answer[i])
            json_array_append_new(left_out, document_text(nodes->items[i].node->name));
        else
            nodes->items[kept++] = nodes->items[i];
    }
    nodes->count = kept;
    return COMMAND_DONE;
}

// Returns the key of the mark for the draft's set of nodes.
static struct hash key_of_recipients(const struct draft *draft)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-recipients-1");
    for (size_t i = 0; i < draft->nodes.count; i++)
        hasher_add(&hasher, &draft->nodes.items[i].node->id, sizeof(struct node_id));
    const struct hash digest = hasher_finish(&hasher);
    return seen_key(SEEN_RECIPIENTS, draft->name.text, print_hex(&digest, sizeof digest).text);
}

// Returns the other operator who has made the present version of the secret, or deleted it; or NULL.
static const struct authority_log_operator *find_other_author(const struct secret_command *command)
{
    const struct table_job *entry = command->entry;
    for (const struct table_record *record = NULL;
         entry && (record = table_job_next_record(entry, record));) {
        const struct node_id signer = table_record_signer(record);
        const bool is_present =
            entry->active ? record == entry->active
                          : record->kind == TABLE_RECORD_DELETE && record->incarnation == entry->incarnation;
        if (is_present && !node_id_equal(&signer, &command->session.signer.operator_->id))
            return authority_log_find_operator(&command->session.trust.log, &signer);
    }
    return NULL;
}

// Asks before the user's value goes to nodes that another key has chosen, unless the user's last one went to
// the same. The new version is the user's choice, and so outlasts a revocation of that key.
static int confirm_foreign_choice(const struct secret_command *command, const struct draft *draft)
{
    const struct seen_versions *seen = command->session.trust.seen;
    const struct authority_log_operator *author = find_other_author(command);
    const uint64_t last = seen_get(seen, key_of_last_value(draft));
    if (!author || (last && seen_get(seen, key_of_recipients(draft)) == last))
        return COMMAND_DONE;
    json_auto_t *nodes = list_nodes(&draft->nodes, false);
    AUTO_FREE char *names = result_join(nodes, SIZE_MAX);
    print_notice("%s: after a change by %s, its nodes are %s", draft->name.text, author->name, names);
    return confirm(command->line)
               ? COMMAND_DONE
               : print_failure("secret %s was not set: check those nodes and add --yes, or choose them "
                               "yourself with --node, --where or --all",
                               draft->name.text);
}

static int choose_nodes(const struct secret_command *command, struct draft *draft, json_t *left_out)
{
    const struct secret *present = command->entry ? table_job_secret(command->entry) : NULL;
    struct table_job *trusted =
        present && is_choice_trusted(&command->session, command->entry) ? command->entry : NULL;
    const bool is_inherited = present && !secret_nodes_has_options(command->line);
    if (is_inherited && !trusted) {
        AUTO_FREE char *options = secret_nodes_describe(&present->selection);
        return print_failure("a restricted or revoked key chose the nodes of secret %s (%s); choose them "
                             "yourself with --node, --where or --all",
                             draft->name.text, options);
    }
    if (command->entry && !secret_nodes_has_options(command->line) &&
        has_untrusted_deletion(&command->session, command->entry))
        return print_failure("a restricted or revoked key deleted secret %s; choose its nodes again with "
                             "--node, --where or --all",
                             draft->name.text);
    // An old record would widen the selection to its nodes, and a hidden one to all peers.
    const bool is_outdated =
        secrets_is_outdated(&command->session, command->namespace_name, command->name, command->entry);
    if (is_outdated && !secret_nodes_has_options(command->line))
        return print_failure("the agent does not show the latest change of secret %s that you have seen; "
                             "choose its nodes again with --node, --where or --all",
                             draft->name.text);
    if (is_inherited)
        draft->secret.selection = present->selection;
    RETURN_IF_ERROR(secret_nodes_parse(command, &draft->arena, &draft->secret.selection));
    RETURN_IF_ERROR(secret_nodes_find(command, &draft->secret, is_outdated ? NULL : trusted, &draft->nodes));
    RETURN_IF_ERROR(confirm_or_leave_out(command->line, draft, is_inherited, left_out));
    if (!draft->nodes.count)
        return print_failure("secret %s was not set: check the nodes above, then add --yes",
                             draft->name.text);
    return secret_nodes_has_options(command->line) ? COMMAND_DONE : confirm_foreign_choice(command, draft);
}

// Warns of the nodes that have the present value, and that the new selection leaves out.
static void notice_dropped(const struct secret_command *command, const struct draft *draft)
{
    json_auto_t *names = json_array();
    for (const struct directory_node *node = NULL;
         command->entry && (node = secrets_next_node(&command->session, &command->secrets, node));)
        if (secret_is_sealed_to(command->entry, &node->id) && !secret_selects(&draft->secret.selection, node))
            json_array_append_new(names, document_text(node->name));
    AUTO_FREE char *dropped = secrets_join(names);
    if (dropped[0])
        print_notice("warning: no longer sealed to %s: services there keep the old value, and new runs that "
                     "need it are denied; to undo that, repeat this with a wider selection (--all and "
                     "--where include workers only with --workers)",
                     dropped);
}

int secret_set(struct secret_command *command)
{
    CLEANUP(draft_deinit) struct draft draft = {0};
    json_auto_t *left_out = json_array();
    draft_init(&draft, command->namespace_name, command->name, command->entry);
    RETURN_IF_ERROR(choose_nodes(command, &draft, left_out));
    RETURN_IF_ERROR(secret_input_read(command, &draft.value));
    RETURN_IF_ERROR(draft_sign(&draft, &command->session));
    RETURN_IF_ERROR(session_put(&command->session));
    seen_raise(command->session.trust.seen, key_of_recipients(&draft), draft.secret.stamp);

    json_auto_t *nodes = list_nodes(&draft.nodes, false);
    AUTO_FREE char *sealed = secrets_join(nodes);
    AUTO_FREE char *omitted = secrets_join(left_out);
    RESULT_SHOW(json_pack("{s:s, s:o, s:O, s:O}", "name", draft.name.text, "version",
                          document_number(draft.secret.version), "nodes", nodes, "left_out", left_out),
                print_line("secret %s is %s, and sealed to %s", draft.name.text,
                           draft.secret.version > 1 ? "changed" : "set", sealed));
    if (omitted[0])
        print_notice("not sealed to %s; to add new nodes, run `katydid secret sync %s`", omitted,
                     draft.name.text);
    notice_dropped(command, &draft);
    return COMMAND_DONE;
}

// ---- secret sync ----

struct syncing {
    struct secret_command *command;
    json_t *changes; // owned; one object for each changed secret
    bool has_new_nodes;
};

// Lists the nodes that `entry` is sealed to and `kept` lacks.
static json_t *list_removed(const struct session *session, struct table_job *entry,
                            const struct secret_nodes *kept)
{
    json_t *names = json_array();
    size_t at = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));)
        if (at < kept->count && kept->items[at].node == node)
            at++;
        else if (secret_is_sealed_to(entry, &node->id))
            json_array_append_new(names, document_text(node->name));
    return names;
}

// Decrypts the user's own record. Another key can seal a record to the user too, but signing that again would
// make its selection look like the user's choice.
static int open_value(const struct session *session, const struct table_job *entry,
                      const struct secret *present, struct draft *draft)
{
    const struct signer *signer = &session->signer;
    CLEANUP(wipe_key) struct dh_secret key = keystore_decryption_key(&signer->key);
    const struct node_id author = table_record_signer(entry->active);
    if (table_job_is_runnable(entry) && node_id_equal(&author, &signer->operator_->id) &&
        secret_open(present, &session->trust.log.fleet, &signer->operator_->id, &key, &draft->value))
        return COMMAND_DONE;
    const bool is_adopted =
        node_id_equal(&author, &signer->operator_->id) && !secret_find_recipient(present, &author);
    if (is_adopted || !table_job_is_runnable(entry))
        return print_failure(
            "secret %s cannot be synced, because the key that set it is no longer authorized; "
            "enter the value again with `katydid secret set %s` and --node, --where or --all",
            draft->name.text, draft->name.text);
    return print_failure(
        "secret %s can be synced only with the key that set it; use the same key file with --operator "
        "FILE, or enter the value again with `katydid secret set %s`",
        draft->name.text, draft->name.text);
}

// Signs a new version of the secret if its nodes have changed, or if its last change is incomplete.
static int sync_one(struct syncing *syncing, struct table_job *entry)
{
    struct secret_command *command = syncing->command;
    const struct secret *present = table_job_secret(entry);
    const bool has_options = secret_nodes_has_options(command->line);
    CLEANUP(draft_deinit) struct draft draft = {0};
    draft_init(&draft, present->namespace_name, present->name, entry);
    draft.secret.selection = present->selection;
    draft.secret.value_stamp = present->value_stamp ? present->value_stamp : present->stamp;
    RETURN_IF_ERROR(secret_nodes_parse(command, &draft.arena, &draft.secret.selection));
    RETURN_IF_ERROR(secret_nodes_find(command, &draft.secret, entry, &draft.nodes));
    json_auto_t *added = list_nodes(&draft.nodes, true);
    json_auto_t *removed = list_removed(&command->session, entry, &draft.nodes);
    if (!has_options && draft.secret.selection.has_workers == present->selection.has_workers &&
        !json_array_size(added) && !json_array_size(removed) && secret_is_complete(entry))
        return COMMAND_DONE;
    RETURN_IF_ERROR(open_value(&command->session, entry, present, &draft));
    const struct gate_origin origin = secrets_origin(&command->session, entry);
    AUTO_FREE char *options = secret_nodes_describe(&draft.secret.selection);
    AUTO_FREE char *content = print_new("  that value, for %s\n", options);
    RETURN_IF_ERROR(gate_pass(&command->session.signer, &origin, bytes_of_text(content)));
    RETURN_IF_ERROR(draft_sign(&draft, &command->session));
    for (size_t i = 0; i < draft.nodes.count; i++)
        if (draft.nodes.items[i].is_new)
            notice_new_node(&draft, &draft.nodes.items[i]);
    syncing->has_new_nodes |= json_array_size(added) > 0;
    json_array_append_new(syncing->changes, json_pack("{s:s, s:O, s:O}", "name", draft.name.text, "added",
                                                      added, "removed", removed));
    return COMMAND_DONE;
}

static void print_changes(const json_t *changes)
{
    if (!json_array_size(changes))
        print_line("nothing to sync: every selected node has its secrets");
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *change = json_array_get(changes, i);
        const char *name = result_text(change, "name");
        AUTO_FREE char *added = secrets_join(json_object_get(change, "added"));
        AUTO_FREE char *removed = secrets_join(json_object_get(change, "removed"));
        if (added[0])
            print_line("%s: added %s", name, added);
        if (removed[0])
            print_line(
                "%s: removed %s, which may still know the value; change it with `katydid secret set %s`",
                name, removed, name);
        if (!added[0] && !removed[0])
            print_line("%s: the new selection matches the same nodes", name);
    }
}

int secret_sync(struct secret_command *command)
{
    const struct table *table = &command->secrets.table;
    const struct scope *scope =
        permission_find_scope(&command->session.trust.log, &command->session.signer.operator_->id);
    json_auto_t *changes = json_array();
    struct syncing syncing = {.command = command, .changes = changes};
    int status = COMMAND_DONE;
    // A secret that cannot be synced does not hold up the others.
    for (struct table_job *entry = NULL; (entry = table_next_secret(table, entry));) {
        const bool is_meant = command->entry
                                  ? entry == command->entry
                                  : scope_has_namespace(scope, table_job_get_key(entry).namespace_name);
        const int outcome = is_meant && entry->active ? sync_one(&syncing, entry) : COMMAND_DONE;
        status = outcome != COMMAND_DONE ? outcome : status;
    }
    if (syncing.has_new_nodes && !confirm(command->line))
        return print_failure("nothing was changed: check the nodes above, then add --yes");
    RETURN_IF_ERROR(session_put(&command->session));
    if (status != COMMAND_DONE && !json_array_size(changes))
        return status;
    RESULT_SHOW(json_pack("{s:O}", "items", changes), print_changes(changes));
    return status;
}
