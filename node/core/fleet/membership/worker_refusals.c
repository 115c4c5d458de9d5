#include "node/core/fleet/membership/worker_refusals.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "proto/base/sorted_array.h"

struct worker_refusal *worker_refusals_get(struct fleet *fleet, const struct node_id *worker)
{
    struct worker_refusals *list = &fleet->refusals;
    return SORTED_GET_NODE(list->items, list->count, list->capacity, worker);
}

void worker_refuse(struct fleet *fleet, const struct node_id *worker, enum worker_traffic traffic,
                   uint8_t kind)
{
    struct worker_refusal *entry = worker_refusals_get(fleet, worker);
    fleet->self->rejected++;
    entry->kind = worker_rule_name(traffic, kind);
    entry->refused_ms = fleet->self->now_ms;
    if (entry->first_ms)
        return;
    entry->first_ms = entry->refused_ms;
    outbox_notice(&fleet->self->outbox, EFFECT_WARNING, "refused %s from worker %s", entry->kind,
                  fleet_node_name(fleet, worker));
}

bool worker_may_send(struct fleet *fleet, const struct node_id *node, enum worker_traffic traffic,
                     uint8_t kind)
{
    if (worker_rule_from(fleet, node, traffic, kind) != WORKER_REFUSED)
        return true;
    worker_refuse(fleet, node, traffic, kind);
    return false;
}

bool worker_is_within_rate(struct fleet *fleet, const struct node_id *worker, bool is_output, size_t size)
{
    const uint64_t second_us = 1000000;
    const uint64_t rate = is_output ? WORKER_OUTPUT_BYTES_PER_S : WORKER_RUN_BYTES_PER_S;
    struct worker_refusal *entry = worker_refusals_get(fleet, worker);
    if (rate_limiter_consume(&entry->limiters[is_output], fleet->self->now_ms,
                             (struct rate){size * second_us / rate, WORKER_BURST_S * second_us}))
        return true;
    entry->throttled_ms = fleet->self->now_ms;
    return false;
}
