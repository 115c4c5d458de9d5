#include "node/cli/client/revoked_changes.h"

#include <string.h>

#include "crdt/node_directory.h"

static bool is_revoked(const struct session *session, const struct directory_record *record,
                       const struct node_id *key)
{
    const struct node_id *signer = record->invite ? &record->invite->signer : &record->signer;
    return (key && node_id_equal(key, signer)) || authority_log_find_revocation(&session->trust.log, signer);
}

static bool has_namesake(const struct directory *directory, const struct directory_node *node)
{
    for (const struct directory_node *other = NULL;
         (other = directory_next_named(directory, node->name, other));)
        if (other != node && !other->has_weak_name)
            return true;
    return false;
}

struct revoked_changes revoked_changes_of(const struct session *session, const struct directory_node *node,
                                          const struct node_id *key)
{
    const struct directory_record *first = NULL, *last = node->admission;
    for (const struct directory_record *record = node->records; record; record = record->next) {
        if (record->kind != ENVELOPE_NODE)
            continue;
        if (!is_revoked(session, record, key))
            first = NULL;
        else if (!first && last) // without its very first record, there is no node
            first = record;
        last = record;
    }
    struct revoked_changes changes = {.before = first ? directory_node_before(node, &first->id) : *node};
    changes.is_unconfirmed = last && is_revoked(session, last, key);
    changes.has_taken_name = changes.is_unconfirmed && (strcmp(changes.before.name, node->name) != 0 ||
                                                        has_namesake(&session->directory, node));
    return changes;
}
