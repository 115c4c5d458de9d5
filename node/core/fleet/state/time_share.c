#include "node/core/fleet/state/time_share.h"

#include "node/core/fleet/state/self.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>

enum {
    COST_FACTOR = 2,        // a sender gets 1 / COST_FACTOR of the time
    STEP_MS_MAX = 5 * 1000, // a longer step was suspended, or the runner would have killed this process
};

void time_share_deinit(struct time_shares *shares)
{
    free(shares->accounts);
    share_deinit(&shares->units);
}

bool time_share_is_used_up(const struct self *self, const struct time_share_account *account)
{
    return account->delayed_ms && self->now_ms < account->delayed_ms + TIME_SHARE_REPORT_MS;
}

static void forget_rested(struct self *self)
{
    struct time_shares *shares = &self->time_shares;
    size_t kept = 0;
    for (size_t i = 0; i < shares->count; i++)
        if (shares->accounts[i].limiter.paid_us > self->now_ms * 1000 ||
            time_share_is_used_up(self, &shares->accounts[i]))
            shares->accounts[kept++] = shares->accounts[i];
    shares->count = kept;
}

void time_share_settle(struct self *self, uint64_t busy_us)
{
    struct time_shares *shares = &self->time_shares;
    const struct share_accounts *units = &shares->units;
    const uint64_t cost_us = MIN_OF(busy_us, (uint64_t)STEP_MS_MAX * 1000) * COST_FACTOR;
    uint64_t total = 0;
    for (size_t i = 0; cost_us && i < units->count; i++)
        total += units->items[i].used.count;
    if (total)
        forget_rested(self);
    for (size_t i = 0; total && i < units->count; i++) {
        struct time_share_account *account =
            SORTED_GET_NODE(shares->accounts, shares->count, shares->capacity, &units->items[i].owner.id);
        rate_limiter_charge(&account->limiter, self->now_ms, cost_us * units->items[i].used.count / total);
    }
    share_deinit(&shares->units);
    if (timer_expiry_ms(&self->timers, &shares->timer) <=
        self->now_ms) // this step may have to start it again
        timer_stop(&self->timers, &shares->timer);
}

void time_share_add(struct self *self, const struct node_id *sender, uint64_t units)
{
    share_charge(&self->time_shares.units, &(struct share_owner){*sender, SHARE_RESTRICTED},
                 (struct share_amount){.count = units});
}

uint64_t time_share_defer(struct self *self, const struct node_id *sender)
{
    struct time_shares *shares = &self->time_shares;
    struct time_share_account *account =
        sorted_lookup(SORTED(shares->accounts, shares->count, sorted_by_node), sender);
    const uint64_t paid_ms = account ? account->limiter.paid_us / 1000 : 0,
                   burst_ms = (uint64_t)TIME_SHARE_BURST_MS * COST_FACTOR;
    uint64_t until_ms = 0;
    if (account && paid_ms > self->now_ms + burst_ms) {
        until_ms = paid_ms - burst_ms;
        account->delayed_ms = self->now_ms;
    } else if (share_used(&shares->units, sender).count >= TIME_SHARE_STEP_UNITS) {
        until_ms = self->now_ms + 1;
    }
    if (until_ms)
        timer_start(&self->timers, &shares->timer, until_ms, NULL, NULL);
    return until_ms;
}
