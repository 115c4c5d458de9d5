#include "node/cli/client/revoked_changes.h"

#include <stdio.h>
#include <string.h>

#include "crdt/node_directory.h"
#include "crdt/permission_check.h"
#include "crdt/root_keys.h"
#include "node/cli/client/verified_nodes.h"
#include "node/os/clock.h"

uint64_t revoked_changes_find_undoing(const struct authority_log *log, const struct directory_record *record)
{
    if (record->kind == ENVELOPE_NODE)
        return root_keys_find_undoing(log, record->body.node.authority_number);
    return record->kind == ENVELOPE_INVITE && record->body.invite.expels.size
               ? root_keys_find_undoing(log, record->body.invite.authority_number)
               : 0;
}

// Returns the number of the entry that has revoked the record's signer or undone what it may have copied, or
// 0.
static uint64_t revocation_number(const struct session *session, const struct directory_record *record)
{
    const struct authority_log *log = &session->trust.log;
    const struct authority_log_revocation *revocation = authority_log_find_revocation(log, &record->signer);
    const uint64_t undoing = revoked_changes_find_undoing(log, record);
    return MAX_OF(revocation ? revocation->number : 0, undoing);
}

static bool has_expired(const struct session *session, const struct directory_record *record)
{
    return !revocation_number(session, record) &&
           permission_has_expired(&session->trust.log, &record->signer, clock_wall_ms());
}

static bool is_successor(const struct session *session, const struct directory_node *node)
{
    const struct directory *directory = &session->directory;
    for (const struct directory_node *other = NULL;
         session->has_renamed_node && (other = directory_next(directory, other));)
        if (strcmp(other->name, node->name) != 0 && strcmp(directory_node_first_name(other), node->name) == 0)
            return true;
    for (const struct directory_node *other = NULL;
         (other = directory_next_named(directory, node->name, other));)
        if (other != node && (other->is_expelled || !other->has_weak_name))
            return true;
    return node->admission && node->admission->invite->body.invite.expels.size > 0;
}

static bool has_label(const struct labels *labels, const struct label *label)
{
    return labels_cover(labels, &(struct labels){label, 1});
}

struct walk { // through the records of a node, in their order
    const struct session *session;
    struct revoked_changes *changes;
    struct directory_node before; // as the last record left it
    // The first record by a revoked key that is not accepted yet, or NULL, and the latest revocation so far
    const struct directory_record *doubted;
    uint64_t revocation_number;
};

// Until its revocation, a thief can put a record in front of any other, and so make that seem to change
// nothing.
static bool is_acceptance(const struct walk *walk, const struct node_record *record)
{
    const struct directory_node *before = &walk->before;
    const bool is_drain = record->serial == record->serial >> NODE_RECORD_DRAIN_SHIFT
                                                                  << NODE_RECORD_DRAIN_SHIFT;
    if (is_drain || record->authority_number < walk->revocation_number ||
        before->is_worker != record->is_worker)
        return false;
    return public_key_equal(&before->runner_key, &record->runner_key) &&
           labels_equal(&before->labels, &record->labels);
}

// Returns true if `record` may have `label`, or for NULL the role of a peer, from a revoked key.
static bool is_tainted(const struct walk *walk, const struct directory_record *record,
                       const struct label *label)
{
    if (revocation_number(walk->session, record))
        return true;
    for (const struct directory_record *each = walk->doubted; each && each != record; each = each->next)
        if (revocation_number(walk->session, each) &&
            (label ? has_label(&each->body.node.labels, label) : !each->body.node.is_worker))
            return true;
    return false;
}

// Takes from a node record what may be trusted: what was so before, what a valid key has added, and any loss
// of a right.
static void apply(struct walk *walk, const struct directory_record *record)
{
    const struct node_record *body = &record->body.node;
    struct directory_node *without = &walk->changes->without;
    const uint64_t number = revocation_number(walk->session, record);
    struct label kept[LIMIT_LABEL_COUNT_MAX];
    size_t count = 0;
    walk->revocation_number = MAX_OF(walk->revocation_number, number);
    if (number && !walk->doubted)
        walk->doubted = record;
    walk->changes->has_lost_label |= number && !labels_cover(&body->labels, &walk->before.labels);
    if (!number && is_acceptance(walk, body)) {
        walk->doubted = NULL;
        walk->changes->is_invited = walk->changes->has_lost_label = false;
        without->name = body->name;
    }
    for (const struct label *label = body->labels.items; label < body->labels.items + body->labels.count;
         label++)
        if (has_label(&without->labels, label) || !is_tainted(walk, record, label))
            kept[count++] = *label;
    memcpy(walk->changes->labels, kept, count * sizeof *kept);
    without->labels = (struct labels){walk->changes->labels, count};
    without->is_worker = body->is_worker || (without->is_worker && is_tainted(walk, record, NULL));
}

void revoked_changes_find(const struct session *session, const struct directory_node *node,
                          struct revoked_changes *ret)
{
    struct walk walk = {.session = session, .changes = ret};
    const struct directory_record *origin = node->admission ? node->admission->invite : node->records;
    walk.revocation_number = origin ? revocation_number(session, origin) : 0;
    ret->without = *node;
    ret->has_lost_label = false;
    ret->has_expired_signer = origin && has_expired(session, origin);
    ret->is_invited = walk.revocation_number != 0;
    for (const struct directory_record *record = node->records; record; record = record->next) {
        if (record->kind != ENVELOPE_NODE)
            continue;
        ret->has_expired_signer |= has_expired(session, record);
        if (node->admission && !walk.before.name)
            ret->without = walk.before = directory_node_before(node, &record->id);
        if (record != origin)
            apply(&walk, record);
        walk.before.name = record->body.node.name;
        walk.before.labels = record->body.node.labels;
        walk.before.is_worker = record->body.node.is_worker;
        walk.before.runner_key = record->body.node.runner_key;
        if (record == origin) { // the node has no admission
            ret->without.name = walk.before.name;
            ret->without.labels = walk.before.labels;
            ret->without.is_worker = walk.before.is_worker;
        }
    }
    ret->is_doubted = ret->is_invited || walk.doubted;
    ret->has_taken_name =
        strcmp(ret->without.name, node->name) != 0 || (ret->is_invited && is_successor(session, node));
}

bool revoked_changes_exist(const struct authority_log *log)
{
    for (size_t i = 0; i < log->operator_count; i++)
        if (log->operators[i].is_revoked)
            return true;
    return log->checkpoint != NULL;
}

bool revoked_changes_affect_selection(const struct revoked_changes *changes,
                                      const struct directory_node *node)
{
    return changes->is_invited || changes->has_taken_name || changes->has_lost_label ||
           changes->without.is_worker != node->is_worker ||
           !labels_equal(&changes->without.labels, &node->labels);
}

// Returns true if `definition`, which selects the node, should not rely on it.
static bool is_doubted_for(const struct session *session, const struct revoked_changes *changes,
                           const struct definition *definition)
{
    const bool sends_data = definition->files.source_count || definition->standard_input ||
                            definition->binary_input.size || command_line_has(session->signer.line, "env");
    for (size_t i = 0; changes->has_lost_label && i < definition->selector_count; i++)
        if (strstr(definition->selectors[i], "!="))
            return true;
    if (sends_data && (changes->is_invited || changes->has_taken_name))
        return true;
    return (changes->has_taken_name && definition_chooses_nodes(definition)) ||
           !directory_node_is_selected(&changes->without, definition);
}

// Prints a notice and returns true if the definition selects a node that is doubted for it.
static bool notice_selected(struct session *session, const struct definition *definition)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        struct revoked_changes changes;
        if (node->is_revoked || !directory_node_is_selected(node, definition))
            continue;
        revoked_changes_find(session, node, &changes);
        if (!is_doubted_for(session, &changes, definition))
            continue;
        print_notice("warning: %s is selected, and a revoked key gave it its name, labels or role; check "
                     "it in `katydid members`, "
                     "then expel it, leave it out with --not-node, or accept it with `%s`",
                     node->name, revoked_changes_remedy(node).text);
        return true;
    }
    return false;
}

int revoked_changes_check_work(struct session *session, const struct definition *work)
{
    if (!revoked_changes_exist(&session->trust.log))
        return COMMAND_DONE;
    RETURN_IF_ERROR(nodes_load(session));
    return notice_selected(session, work) ? print_failure("nothing was sent") : COMMAND_DONE;
}

void revoked_changes_notice_job(struct session *session, const struct definition *job)
{
    if (!session->has_noticed_doubt && revoked_changes_exist(&session->trust.log) && !nodes_load(session))
        session->has_noticed_doubt = notice_selected(session, job);
}

struct reason revoked_changes_advice(const struct directory_node *node)
{
    return reason_make(REASON_ADVICE_ACCEPT_NODE, print_hex(&node->id, sizeof node->id).text,
                       node->is_worker ? "worker" : "peer");
}

struct reason_text revoked_changes_remedy(const struct directory_node *node)
{
    return reason_advice_command(revoked_changes_advice(node).packed);
}
