#include "node/core/fleet/transport/keepalive.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "proto/base/time_units.h"

static const uint64_t STEPS_MS[] = {15000, 25000, 50000, 100000, 130000};

static bool is_adaptive(const struct net *net, const struct link *link)
{
    return link->is_kept && fleet_pace(net->fleet, &link->node) != PROFILE_LAN;
}

static bool is_trial(const struct net *net, const struct link *link)
{
    const struct keepalive *state = &net->keepalive;
    return link->id == state->trial_link && state->step + 1 < COUNT_OF(STEPS_MS) &&
           net->self->now_ms >= state->trial_ms;
}

uint64_t keepalive_interval_ms(const struct net *net, const struct link *link)
{
    return STEPS_MS[is_adaptive(net, link) ? net->keepalive.step + is_trial(net, link) : 0];
}

void keepalive_on_received(struct net *net, const struct link *link)
{
    // Nine tenths are enough, so that a probe after 120 s proves the last step.
    if (is_adaptive(net, link) && is_trial(net, link) &&
        net->self->now_ms - MAX_OF(link->received_ms, link->message_ms) >=
            keepalive_interval_ms(net, link) * 9 / 10)
        net->keepalive.step++;
}

void keepalive_on_lost(struct net *net, const struct link *link)
{
    struct keepalive *state = &net->keepalive;
    if (!is_adaptive(net, link) || link->is_stalled || link->ping_ms < link->received_ms + STEPS_MS[0])
        return;
    if (!is_trial(net, link)) {
        state->step = 0;
        state->trial_ms = 0;
        return;
    }
    state->delay_ms =
        MIN_OF(MAX_OF(4 * state->delay_ms, (uint64_t)KEEPALIVE_RETRY_MS), (uint64_t)KEEPALIVE_RETRY_MS_MAX);
    state->trial_ms = net->self->now_ms + state->delay_ms;
}

uint64_t keepalive_idle_bytes_per_day(const struct net *net)
{
    // Sizes of one exchange. A ping to a slow node has its digests in full, and TCP adds an acknowledgement.
    enum { PROBE_SIZE = 146, SLOW_PROBE_SIZE = 165, STREAM_PROBE_SIZE = 255, KEEPALIVE_SIZE = 200 };
    const struct members_node *self = gossip_find(net->fleet->gossip, &net->self->id);
    uint64_t bytes = monitors_probes_per_day(gossip_members(net->fleet->gossip)) *
                     (self->profile == PROFILE_LAN ? PROBE_SIZE : SLOW_PROBE_SIZE);
    for (size_t i = 0; i < net->links.count; i++) {
        const struct link *link = net->links.items[i];
        if (!link->is_kept)
            continue;
        const bool is_probed = monitors_is_hidden(self) && monitors_include(self, &link->node);
        const uint64_t period_ms =
            is_probed ? self->monitors.count * profile_interval_ms(self->profile) : DAY_MS;
        const uint64_t keepalive_count = (period_ms - 1) / keepalive_interval_ms(net, link);
        bytes +=
            DAY_MS / period_ms * (keepalive_count * KEEPALIVE_SIZE + STREAM_PROBE_SIZE - SLOW_PROBE_SIZE);
    }
    return bytes;
}
