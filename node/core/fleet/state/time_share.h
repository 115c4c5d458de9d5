// time_share.h - keeps one worker or restricted key from taking more than half of the event loop's time.
//
// The other shares count entries, and so must foresee what each entry costs. This one goes by the clock. A
// module names the sender whose input it handles, and the next event says how long that step took. While a
// sender is over its share, its further input waits; nothing is refused or lost. Nor does one step handle
// more than a few of its requests, because no timer can interrupt a step.
#ifndef NODE_CORE_FLEET_STATE_TIME_SHARE_H
#define NODE_CORE_FLEET_STATE_TIME_SHARE_H

#include "crdt/fair_share.h"
#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/rate_limiter.h"

struct self;

enum {
    TIME_SHARE_BURST_MS = 1000, // a rested sender may exceed its share by this much
    // Of one sender's input in one step. A message or record is one, and a client's request takes the rest.
    TIME_SHARE_STEP_UNITS = 64,
    TIME_SHARE_REQUEST_UNITS = 8, // for a message that asks for a reply
    TIME_SHARE_REPORT_MS = 10 * 1000,
};

struct time_share_account {
    struct node_id sender; // must be the first member
    struct rate_limiter limiter;
    uint64_t delayed_ms; // monotonic time at which its input last waited for the share, or 0
};

struct time_shares {                     // a zeroed struct is empty
    struct time_share_account *accounts; // owned; sorted. Only senders with a recent cost have one.
    size_t count, capacity;
    struct share_accounts units; // of the current step
    struct timeout timer;        // causes a step when a sender may go on
};

void time_share_deinit(struct time_shares *shares);
// Divides the duration of the previous step among its senders. Call first in each step.
void time_share_settle(struct self *self, uint64_t busy_us);
// Makes `sender`, which must be authenticated, pay for the current step.
void time_share_add(struct self *self, const struct node_id *sender, uint64_t units);
// Returns 0 if the sender's input may be handled now. Otherwise returns the monotonic time until which it
// must wait, and causes a step then.
uint64_t time_share_defer(struct self *self, const struct node_id *sender);
// Returns true if the account's input has waited within the last TIME_SHARE_REPORT_MS.
bool time_share_is_used_up(const struct self *self, const struct time_share_account *account);

#endif
