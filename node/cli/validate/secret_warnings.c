#include "node/cli/validate/secret_warnings.h"

#include <stdlib.h>

#include "node/cli/output/print.h"

static bool check_secret(const struct session *session, const struct verified_secrets *secrets,
                         const struct definition *job, const char *secret_name)
{
    const struct secret_name name = secrets_name(job->namespace_name, secret_name),
                             job_name = secrets_name(job->namespace_name, job->name);
    const struct secret *secret = secret_find(&secrets->table, job->namespace_name, secret_name);
    if (!secret) {
        print_notice("%s: there is no secret %s, so runs are denied; store it with `katydid secret set %s`",
                     job_name.text, name.text, name.text);
        return true;
    }
    struct table_job *entry = table_find_secret(&secrets->table, job->namespace_name, secret_name);
    json_auto_t *lacking = json_array();
    bool needs_selection = false;
    for (const struct directory_node *node = NULL; (node = secrets_next_node(session, secrets, node));) {
        if (!directory_node_is_selected(node, job) || secret_is_sealed_to(entry, &node->id))
            continue;
        json_array_append_new(lacking, document_text(node->name));
        needs_selection |= !secret_selects(&secret->selection, node);
    }
    AUTO_FREE char *nodes = secrets_join(lacking);
    const bool can_sync = secrets_can_sync(session, entry);
    if (nodes[0])
        print_notice("%s: cannot run on %s, which secret %s is not sealed to; to change that, run `katydid "
                     "secret %s %s`%s",
                     job_name.text, nodes, name.text, can_sync ? "sync" : "set", name.text,
                     needs_selection || !can_sync
                         ? " with --node or --where (and --workers) for all nodes that need it"
                         : "");
    return nodes[0] != 0;
}

size_t secret_warnings_check(struct session *session, struct verified_secrets *secrets,
                             const struct definition *job)
{
    size_t count = 0;
    if (job->secret_count && secrets_load(session, secrets) != COMMAND_DONE)
        return 1;
    for (size_t i = 0; i < job->secret_count; i++)
        count += check_secret(session, secrets, job, job->secrets[i].name);
    return count;
}
