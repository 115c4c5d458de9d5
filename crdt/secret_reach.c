#include "crdt/secret_reach.h"

#include <string.h>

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

bool secret_is_sealed_to(struct table_job *entry, const struct node_id *node)
{
    const struct table_job_page *page = table_job_page(entry, node);
    return page && secret_find_recipient(&page->secret, node);
}

bool secret_is_complete(struct table_job *entry)
{
    size_t count = 0;
    for (const struct table_job_page *page = NULL; (page = table_job_next_page(entry, page));)
        count += table_record_is_sibling(page->record, entry->active);
    return count == (size_t)1 << entry->active->page.bits;
}

bool secret_concerns(const struct table_record *record, const struct node_id *node, bool is_used)
{
    return secret_page_covers(record->page, node) && (is_used || secret_is_sealed_to(record->job, node));
}

const char *secret_find_missing(const struct table *table, const struct definition *job,
                                const struct node_id *node)
{
    for (size_t i = 0; i < job->secret_count; i++)
        if (!secret_is_sealed_to(table_find_secret(table, job->namespace_name, job->secrets[i].name), node))
            return job->secrets[i].name;
    return NULL;
}
