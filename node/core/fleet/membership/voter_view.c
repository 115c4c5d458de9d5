#include "node/core/fleet/membership/voter_view.h"

#include "crdt/voter_list.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"

#include <stdio.h>

static enum control_voter_state state_of(const struct fleet *fleet, const struct node_id *id)
{
    static const enum control_voter_state ANNOUNCED[] = {
        [MEMBER_VOTER_NONE] = CONTROL_VOTER_PENDING,
        [MEMBER_VOTER_READY] = CONTROL_VOTER_READY,
        [MEMBER_VOTER_RECOVERING] = CONTROL_VOTER_RECOVERING,
        [MEMBER_VOTER_AWAITS_SEALS] = CONTROL_VOTER_PENDING,
        [MEMBER_VOTER_CLOCK_UNTRUSTED] = CONTROL_VOTER_CLOCK_UNTRUSTED,
        [MEMBER_VOTER_CANNOT_STORE] = CONTROL_VOTER_CANNOT_STORE,
    };
    if (fleet_state_of(fleet, id) == FLEET_LEFT)
        return fleet_is_expelled(fleet, id) ? CONTROL_VOTER_EXPELLED : CONTROL_VOTER_LEFT;
    if (fleet_is_worker(fleet, id))
        return CONTROL_VOTER_WORKER;
    if (!fleet_is_counted(fleet, id) || stall_of(fleet, id) == MEMBER_STALL_NO_LINKS)
        return CONTROL_VOTER_OFFLINE;
    if (stall_of(fleet, id) == MEMBER_STALL_DISK)
        return CONTROL_VOTER_CANNOT_STORE;
    return ANNOUNCED[fleet_voter(fleet, id).state];
}

// Lists the nodes whose votes a recovering voter lacks, or that cannot give a pending voter their seal.
static size_t list_awaited(const struct fleet *fleet, const struct voter_list *list,
                           const struct control_voter *voter, const char **names)
{
    size_t count = 0;
    for (size_t i = 0; voter->state == CONTROL_VOTER_RECOVERING && i < list->count; i++)
        if (fleet_voter(fleet, &voter->node).awaited >> i & 1)
            names[count++] = fleet_node_name(fleet, &list->nodes[i]);
    if (voter->state != CONTROL_VOTER_PENDING || list->forced_ms)
        return count;
    const struct voter_list previous = voter_list_before(&fleet->self->authority, list->number);
    for (const struct node_id *id = previous.nodes; id < previous.nodes + previous.count; id++)
        if (state_of(fleet, id) > CONTROL_VOTER_PENDING || !fleet_can_store(fleet, id) ||
            !fleet_trusts_clock(fleet, id, 0))
            names[count++] = fleet_node_name(fleet, id);
    return count;
}

void voter_view_get(const struct fleet *fleet, struct voter_view *ret)
{
    const struct voter_list list = voter_list_current(&fleet->self->authority);
    ret->voters = (struct control_voters){.items = ret->items,
                                          .count = list.count,
                                          .needed = list.count ? (uint32_t)voter_list_majority(&list) : 0};
    for (size_t i = 0; i < list.count; i++) {
        struct control_voter *voter = &ret->items[i];
        *voter = (struct control_voter){.node = list.nodes[i],
                                        .name = fleet_node_name(fleet, &list.nodes[i]),
                                        .state = state_of(fleet, &list.nodes[i]),
                                        .awaited = ret->awaited[i]};
        voter->awaited_count = list_awaited(fleet, &list, voter, ret->awaited[i]);
        ret->voters.available += voter->state < CONTROL_VOTER_PENDING;
        ret->voters.is_pending |= voter->state == CONTROL_VOTER_PENDING;
    }
}

struct reason_text voter_view_join(const char *const *names, size_t count)
{
    struct reason_text out = {""};
    for (size_t i = 0, used = 0; i < count && used < sizeof out.text; i++)
        used += (size_t)snprintf(out.text + used, sizeof out.text - used, "%s%s", i ? ", " : "", names[i]);
    return out;
}

struct reason voter_view_check(const struct control_voters *voters)
{
    const bool has_majority = voters->available >= voters->needed;
    const char *missing[LIMIT_VOTER_COUNT_MAX] = {0};
    size_t count = 0;
    if (!voters->count || voters->available > voters->needed)
        return (struct reason){0};
    for (const struct control_voter *voter = voters->items; voter < voters->items + voters->count; voter++) {
        if (voter->state == CONTROL_VOTER_PENDING && !has_majority)
            return reason_make(REASON_FINDING_VOTERS_PENDING,
                               voter_view_join(voter->awaited, voter->awaited_count).text);
        if (voter->state >= CONTROL_VOTER_PENDING)
            missing[count++] = voter->name;
    }
    return reason_make(has_majority ? REASON_FINDING_VOTERS_AT_RISK : REASON_FINDING_VOTERS_NO_MAJORITY,
                       voters->available, voters->count, voter_view_join(missing, count).text);
}
