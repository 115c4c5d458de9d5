#include "node/core/requests/api/api.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/discovery.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/answers/pending_answer.h"

enum {
    ANSWER_REJOIN_POLL_MS = 250,
    ANSWER_REJOIN_MS = 8000, // time to wait before reporting that no node responded
};

void api_rejoin(struct api *api, uint64_t client, const struct control_request *request)
{
    struct discovery *discovery = &api->net->discovery;
    discovery->wanted_count = 0;
    discovery->unproven = (struct address){0};
    for (size_t i = 0; i < request->name_count && discovery->wanted_count < LIMIT_ADDRESS_COUNT_MAX; i++) {
        struct address *wanted = &discovery->wanted[discovery->wanted_count];
        if (address_parse(request->names[i], 0, wanted) && wanted->port && address_is_unicast(wanted))
            discovery->wanted_count++;
    }
    if (!discovery->wanted_count) {
        answer_last(api->answers, client, 1, "the address is not a valid unicast address with a port");
        return;
    }
    // As seeds, the addresses are retried if they do not respond now.
    fleet_add_seeds(api->fleet, discovery->wanted, discovery->wanted_count);
    struct answer *answer = answer_new(api->answers, client, request);
    answer->stage = ANSWER_REJOINING;
    answer->deadline_ms = api->self->now_ms + ANSWER_REJOIN_MS;
    answer_continue_at(api->answers, answer, api->self->now_ms);
}

// Returns a live member reached at one of the requested addresses, or NULL if there is none yet.
static const struct members_node *find_reached(const struct api *api)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    for (size_t i = 0; i < members->all_count; i++) {
        const struct members_node *node = members->all[i];
        if (members_is_self(members, node) || !members_is_counted(node) || node->is_behind)
            continue;
        if (address_is_among(&node->reached, api->net->discovery.wanted, api->net->discovery.wanted_count))
            return node;
    }
    return NULL;
}

static void reply_outcome(struct api *api, struct answer *answer, const struct members_node *node)
{
    const struct discovery *discovery = &api->net->discovery;
    struct control_status status = {0};
    char text[ADDRESS_TEXT_SIZE];
    fleet_count_members(api->fleet, &status);
    address_print(node ? &node->reached : &discovery->wanted[0], text);
    if (node)
        answer_close(api->answers, answer, 0, "node %s answers at %s; %u of %u members are online",
                     fleet_node_name(api->fleet, &node->id), text, status.members_alive,
                     status.members_alive + status.members_suspect + status.members_dead);
    else if (address_is_among(&discovery->unproven, discovery->wanted, discovery->wanted_count))
        answer_close(api->answers, answer, 1,
                     "the agent at %s has not proven that it is a peer of this fleet: it is a worker, was "
                     "expelled, is older than 1.1.1, or does not accept this node; try another peer, or join "
                     "again with `katydid invite`",
                     text);
    else
        answer_close(api->answers, answer, 1,
                     "no node of this fleet answers at %s; check that its agent is running and that the port "
                     "is open for UDP and TCP in both directions. This node keeps trying, which may be all "
                     "that a slow link needs",
                     text);
}

void api_rejoin_more(struct api *api, struct answer *answer)
{
    const struct members_node *reached = find_reached(api);
    if (reached || api->self->now_ms >= answer->deadline_ms) {
        reply_outcome(api, answer, reached);
        return;
    }
    for (size_t i = 0; i < api->net->discovery.wanted_count; i++) {
        discovery_try(api->net, &api->net->discovery.wanted[i]);
        links_identify(api->net, &api->net->discovery.wanted[i]);
    }
    answer_continue_at(api->answers, answer, api->self->now_ms + ANSWER_REJOIN_POLL_MS);
}
