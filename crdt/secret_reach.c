#include "crdt/secret_reach.h"

#include <string.h>

#include "crdt/scope_match.h"

bool secret_selects(const struct secret_selection *selection, const struct directory_node *node)
{
    if (node->is_revoked)
        return false;
    for (size_t i = 0; i < selection->node_count; i++)
        if (strcmp(selection->nodes[i], node->name) == 0)
            return !node->has_lost_name;
    return !selection->node_count && (selection->has_workers || !node->is_worker) &&
           labels_cover(&node->labels, &selection->where);
}

const struct secret *secret_find(const struct table *table, const char *namespace_name, const char *name)
{
    struct table_job *entry = table_find_secret(table, namespace_name, name);
    return entry ? table_job_secret(entry) : NULL;
}

const char *secret_find_missing(const struct table *table, const struct definition *job,
                                const struct node_id *node)
{
    for (size_t i = 0; i < job->secret_count; i++) {
        const struct secret *secret = secret_find(table, job->namespace_name, job->secrets[i].name);
        if (!secret || !secret_find_recipient(secret, node))
            return job->secrets[i].name;
    }
    return NULL;
}
