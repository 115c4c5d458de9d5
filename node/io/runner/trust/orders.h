// orders.h - orders to run a job now, as far as the runner needs them: verified, in memory, until too old.
//
// That an order is carried out once per node is the journal's business (seen.h). One that is not here
// is asked for again.
#ifndef NODE_IO_RUNNER_TRUST_ORDERS_H
#define NODE_IO_RUNNER_TRUST_ORDERS_H

#include "proto/change.h"

enum { ORDERS_COUNT_MAX = 4096 };

struct orders_item {
    struct hash id;
    struct node_id signer;
    struct order order; // without its targets
    bool is_for_me;     // it had none, or we are one
};

struct orders {
    struct orders_item *items; // owned, in no order
    size_t count, capacity;
};

void orders_deinit(struct orders *orders); // safe on a zeroed one
const struct orders_item *orders_find(const struct orders *orders, const struct hash *id); // NULL: not here
// When there are ORDERS_COUNT_MAX, the one whose window ended first goes.
void orders_add(struct orders *orders, const struct orders_item *item);

#endif
