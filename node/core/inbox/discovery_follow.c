#include "node/core/inbox/discovery_follow.h"

#include "crdt/directory.h"
#include "gossip/gossip.h"
#include "node/core/effect.h"
#include "node/core/inbox/links_lost.h"
#include "node/core/inbox/twin.h"
#include "node/core/job/story.h"
#include "node/core/self/outbox.h"
#include "node/core/state.h"
#include "node/core/transport/discovery.h"
#include "node/core/transport/peers.h"

#include <string.h>

// Who is well known where it is only looks for others; and an echo of an old beacon is worth nothing.
static bool is_needed(const struct core *core, const struct beacon *beacon, const struct address *from)
{
    struct address address;
    return beacon->is_lonely || !fleet_is_counted(&core->fleet, &beacon->sender) ||
           !fleet_address(&core->fleet, &beacon->sender, &address) || !address_equal(&address, from);
}

// It came when this disk had been saved already. A beacon of ours shows it where to say who it is.
static void call_back(struct core *core, const struct address *from)
{
    struct discovery *discovery = &core->net.discovery;
    if (discovery->called_back_ms && core->self.now_ms - discovery->called_back_ms < DISCOVERY_CALL_BACK_MS)
        return;
    discovery->called_back_ms = core->self.now_ms;
    discovery_call(&core->net, from);
}

void discovery_heard(struct core *core, const struct address *from, struct bytes packet)
{
    struct discovery *discovery = &core->net.discovery;
    struct beacon beacon;
    if (!beacon_open(packet, discovery->key, &beacon)) {
        core->self.rejected++;
        return;
    }
    if (core->self.now_ms - discovery->answered_ms >= 1000) {
        discovery->answered_ms = core->self.now_ms;
        discovery->answered_count = 0;
    }
    bool is_own = node_id_equal(&beacon.sender, &core->self.id);
    if ((!is_own && !is_needed(core, &beacon, from)) ||
        discovery->answered_count == DISCOVERY_ANSWER_COUNT_MAX)
        return;
    discovery->answered_count++;
    if (is_own && address_is_among(from, core->self.addresses, core->self.address_count))
        return;
    if (is_own)
        twin_called(core, from);
    else if (!directory_find(&core->self.directory, &beacon.sender))
        call_back(core, from);
    else
        peers_ask(&core->net, &beacon.sender, from);
}

static void say_where(struct core *core)
{
    char text[LIMIT_ADDRESS_COUNT_MAX * (ADDRESS_TEXT_ROOM + 2)] = "", one[ADDRESS_TEXT_ROOM];
    for (size_t i = 0; i < core->self.address_count; i++) {
        address_print(&core->self.addresses[i], one);
        strcat(strcat(text, i ? ", " : ""), one);
    }
    outbox_notice(&core->self.outbox, EFFECT_INFO, "others reach this node at %s from now on", text);
    story_add(&core->self, NULL, NULL, REASON_LOG_ADDRESS_CHANGED, text);
}

void discovery_moved(struct core *core, const struct address *addresses, size_t count)
{
    struct self *self = &core->self;
    bool has_left = false;
    for (size_t i = 0; i < self->address_count; i++)
        has_left |= !address_is_among(&self->addresses[i], addresses, count);
    self->address_count = MIN_OF(count, (size_t)LIMIT_ADDRESS_COUNT_MAX);
    memcpy(self->addresses, addresses, self->address_count * sizeof *addresses);
    say_where(core);
    if (!core->self.is_loaded)
        return;
    if (has_left)
        links_drop_all(core);
    gossip_moved(core->fleet.gossip);
    discovery_call_soon(&core->net);
}
