#include "node/cli/client/revoked_changes.h"

#include <stdio.h>
#include <string.h>

#include "crdt/node_directory.h"

static bool has_revoked_signer(const struct session *session, const struct directory_record *record)
{
    return authority_log_find_revocation(&session->trust.log, &record->signer) != NULL;
}

static bool is_successor(const struct directory *directory, const struct directory_node *node)
{
    for (const struct directory_node *other = NULL;
         (other = directory_next_named(directory, node->name, other));)
        if (other != node && (other->is_expelled || !other->has_weak_name))
            return true;
    return node->admission->invite->body.invite.expels.size > 0;
}

static bool has_label(const struct labels *labels, const struct label *label)
{
    return labels_cover(labels, &(struct labels){label, 1});
}

static bool is_acceptance(const struct directory_node *before, const struct node_record *record)
{
    const bool is_drain = record->serial == record->serial >> NODE_RECORD_DRAIN_SHIFT
                                                                  << NODE_RECORD_DRAIN_SHIFT;
    return !is_drain && before->is_worker == record->is_worker &&
           before->labels.count == record->labels.count && labels_cover(&before->labels, &record->labels);
}

// Takes from `record` what may be trusted. That is what a valid key has changed, and whatever takes a right
// away.
static void apply(struct revoked_changes *changes, const struct directory_node *before,
                  const struct node_record *record, bool is_valid)
{
    struct directory_node *without = &changes->without;
    const bool accepts = is_valid && is_acceptance(before, record);
    struct label kept[LIMIT_LABEL_COUNT_MAX];
    size_t count = 0;
    for (const struct label *label = record->labels.items;
         label < record->labels.items + record->labels.count; label++)
        if (accepts || has_label(&without->labels, label) || (is_valid && !has_label(&before->labels, label)))
            kept[count++] = *label;
    memcpy(changes->labels, kept, count * sizeof *kept);
    without->labels = (struct labels){changes->labels, count};
    if (accepts || record->is_worker || (is_valid && before->is_worker))
        without->is_worker = record->is_worker;
    if (accepts) {
        without->name = record->name;
        changes->is_invited = false;
    }
}

void revoked_changes_find(const struct session *session, const struct directory_node *node,
                          struct revoked_changes *ret)
{
    struct directory_node before = {0};
    ret->without = *node;
    ret->is_invited = node->admission && has_revoked_signer(session, node->admission->invite);
    for (const struct directory_record *record = node->records; record; record = record->next) {
        if (record->kind != ENVELOPE_NODE)
            continue;
        const struct node_record *body = &record->body.node;
        if (!before.name)
            ret->without = before = directory_node_before(node, &record->id);
        const bool is_first = !before.name; // a node without an admission
        if (!is_first)
            apply(ret, &before, body, !has_revoked_signer(session, record));
        before.name = body->name;
        before.labels = body->labels;
        before.is_worker = body->is_worker;
        if (is_first)
            ret->without = before;
    }
    ret->has_taken_name = strcmp(ret->without.name, node->name) != 0 ||
                          (ret->is_invited && is_successor(&session->directory, node));
}

struct print_text revoked_changes_remedy(const struct directory_node *node)
{
    struct print_text remedy;
    snprintf(remedy.text, sizeof remedy.text, "katydid role %.32s %s",
             print_hex(&node->id, sizeof node->id).text, node->is_worker ? "worker" : "peer");
    return remedy;
}
