#include "node/core/routing/handlers/expulsion.h"

#include "crdt/directory_node.h"
#include "crdt/directory_record.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/core_state.h"
#include "node/core/effect.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/routing/handlers/link_loss.h"

enum { EXPELLED_PROOF_BYTES_MAX = 48 * 1024 };

// Builds the proof of expulsion that is sent to an expelled node. Besides the expulsion records it contains
// the newest authority log entries, because that node may not know the operator who signed them yet.
static struct buffer build_proof(const struct core *core, const struct directory_node *node)
{
    struct buffer body = {0};
    message_list_encode(NULL, 0, &body);
    for (const struct directory_record *record = node->records; record; record = record->next)
        if (record->is_expelling)
            message_list_prepend(&body, directory_record_bytes(record), EXPELLED_PROOF_BYTES_MAX);
    for (size_t i = core->self.authority.entry_count; i-- > 0;)
        if (!core->self.authority.entries[i]->is_void)
            message_list_prepend(&body, buffer_view(&core->self.authority.entries[i]->envelope),
                                 EXPELLED_PROOF_BYTES_MAX);
    return body;
}

void expulsion_notify(struct core *core, struct link *link, const struct node_id *id)
{
    CLEANUP(buffer_deinit) struct buffer body = build_proof(core, directory_find(&core->self.directory, id));
    (void)!stream_send(&link->stream, MESSAGE_RECORDS, buffer_view(&body));
    link->is_closing = true;
}

// The node's stored address stays, because the expulsion may be a thief's, and become void.
static void expel_peer(struct core *core, const struct directory_node *node)
{
    if (links_is_open(&core->net, &node->id)) {
        CLEANUP(buffer_deinit) struct buffer body = build_proof(core, node);
        links_send(&core->net, &node->id, MESSAGE_RECORDS, buffer_view(&body));
    }
    event_log_add(&core->self, NULL, NULL, REASON_LOG_NODE_EXPELLED, node->name);
    gossip_expel(core->fleet.gossip, &node->id);
    sync_forget(&core->net, &node->id);
}

static void expel_self(struct core *core)
{
    core->self.is_expelled = true;
    outbox_notice(&core->self.outbox, EFFECT_ERROR,
                  "this node was expelled from the fleet and will start no more runs");
    event_log_add(&core->self, NULL, NULL, REASON_LOG_EXPELLED);
    takeover_drop_all(&core->takeovers);
}

bool expulsion_bars(const struct core *core, const struct link *link)
{
    if (!link->is_open || link->is_joining || node_id_equal(&link->node, &core->self.id))
        return false;
    const struct directory_node *node = directory_find(&core->self.directory, &link->node);
    return !node || node->is_revoked || fleet_is_stranger(&core->fleet, &link->node);
}

static void drop_barred_links(struct core *core)
{
    // One call may close several links, which reorders the array.
    for (size_t i = 0; i < core->net.links.count;) {
        const struct link *link = core->net.links.items[i++];
        const struct node_id node = link->node;
        if (expulsion_bars(core, link)) {
            links_drop(core, &node);
            i = 0;
        }
    }
}

void expulsion_update(struct core *core)
{
    directory_resolve_names(&core->self.directory);
    for (const struct directory_node *node = NULL; (node = directory_next(&core->self.directory, node));) {
        const struct members_node *member = gossip_find(core->fleet.gossip, &node->id);
        if (node->is_revoked && member && !node_id_equal(&node->id, &core->self.id) &&
            member->state != MEMBERS_LEFT)
            expel_peer(core, node);
    }
    drop_barred_links(core);
    takeover_recheck(&core->takeovers);
    if (!core->self.is_expelled && fleet_is_expelled(&core->fleet, &core->self.id))
        expel_self(core);
}
