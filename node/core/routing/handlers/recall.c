#include "node/core/routing/handlers/recall.h"

#include "crdt/node_directory.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"
#include "proto/base/backoff.h"

static const struct backoff PAUSE = {.first_ms = 2000, .max_ms = UINT64_C(15) * 60 * 1000};

static bool may_have_had_thief(const struct authority_log *log)
{
    for (size_t i = 0; i < log->operator_count; i++)
        if (log->operators[i].is_revoked && authority_log_was_unrestricted(&log->operators[i]))
            return true;
    return log->checkpoint != NULL;
}

void recall_tick(struct recall *recall, struct net *net)
{
    const struct self *self = net->self;
    if (recall->generation != self->authority.generation)
        *recall = (struct recall){
            .generation = self->authority.generation,
            .next_ms = may_have_had_thief(&self->authority) ? self->now_ms + PAUSE.first_ms : UINT64_MAX};
    if (self->now_ms < recall->next_ms || fleet_is_worker(net->fleet, &self->id))
        return;
    const struct directory_node *node =
        directory_next(&self->directory, directory_find(&self->directory, &recall->last));
    while (node && (node->is_revoked || fleet_is_counted(net->fleet, &node->id)))
        node = directory_next(&self->directory, node);
    recall->last = node ? node->id : (struct node_id){0};
    if (node) {
        links_recall(net, &node->id);
    } else {
        recall->pause_ms = backoff_next_ms(&PAUSE, recall->pause_ms);
        recall->next_ms = self->now_ms + recall->pause_ms;
    }
}
