// key_copies.c - names the records that outlast a rotation although they may hold a thief's changes. An edit
// copies all of a node or job, and is signed by a key that stays valid.
#include "node/cli/client/job_view.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/output/print.h"

// Returns the last record that outlasts the void entries although it may have copied the node's state from
// them, or NULL. The directory is still that of the former log.
static const struct directory_record *find_copy(const struct authority_log *log,
                                                const struct directory_node *node)
{
    const struct directory_record *copy = NULL;
    for (const struct directory_record *each = node->records; each; each = each->next) {
        const struct directory_record *record = each->invite ? each->invite : each;
        const struct authority_log_operator *signer = authority_log_find_operator(log, &record->signer);
        if (!signer || !authority_log_was_unrestricted(signer))
            continue;
        if (each->is_expelling)
            return NULL;
        if (revoked_changes_find_undoing(log, record) == log->checkpoint->number)
            copy = record;
    }
    return copy;
}

static void warn_of_edited_nodes(const struct session *session)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        const struct directory_record *copy = find_copy(&session->trust.log, node);
        if (!copy)
            continue;
        const bool is_worker =
            copy->kind == ENVELOPE_NODE ? copy->body.node.is_worker : copy->body.invite.is_worker;
        print_notice("warning: the %s %s was labelled, drained, replaced or given a role under the void "
                     "entries, so it keeps the membership, role and labels that it had then, even from the "
                     "thief; `katydid expel %s` if it is not yours, or accept it with `katydid role`",
                     is_worker ? "worker" : "peer", node->name, print_hex(&node->id, 4).text);
    }
}

static int warn_of_edited_job(void *log, const struct job_view *view)
{
    if (gate_is_tainted(log, &view->signed_.definition))
        print_notice("warning: %s edited job %s under the void entries, so it keeps what the thief may have "
                     "changed before; check `katydid history %s --diff`",
                     view->signed_.signer, name_short_job(view->job), name_short_job(view->job));
    return COMMAND_DONE;
}

void key_warn_of_copies(struct session *session)
{
    warn_of_edited_nodes(session);
    if (job_view_each_local(&session->client, &session->trust, warn_of_edited_job, &session->trust.log))
        print_notice("the jobs could not be listed; look in `katydid history --diff` for edits that follow "
                     "the thief's");
}
