#include "node/core/fleet/transport/link_monitor.h"

#include "gossip/overload.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"

static timer_callback on_timer;

void link_monitor_wake(struct net *net, struct link *link, uint64_t at_ms)
{
    if (link->place.pool != LINK_NO_POOL)
        timer_start(&net->timers, &link->timer, at_ms, on_timer, net);
}

static void send_signal(struct net *net, struct link *link, enum message_path_kind kind)
{
    const uint8_t body = (uint8_t)kind;
    links_send_on(net, link, MESSAGE_PATH, bytes_of(&body, sizeof body));
}

static void ping(struct net *net, struct link *link)
{
    link->ping_due_ms = 0;
    if (link->ping_ms || node_id_equal(&link->node, &net->self->id))
        return;
    link->ping_ms = net->self->now_ms;
    link->pinged_size = link->unread_size;
    link_monitor_wake(net, link, link->ping_ms + LINK_MONITOR_STALL_MS);
    send_signal(net, link, MESSAGE_PATH_PING);
}

// Asks the other end of a relayed link to confirm its data, if the sender will soon have to pause or a direct
// link is waiting to take over.
static void request_confirmation(struct net *net, struct link *link)
{
    if (links_is_relayed(link) && link->is_open && link->unread_size &&
        (link->unread_size >= LIMIT_STREAM_BURST_SIZE / 2 || links_find_working(net, &link->node, true)))
        ping(net, link);
}

// Returns the time within which some data should come back after a message, or 0 if none is expected.
static uint64_t reply_delay_ms(const struct link *link, enum message_type type)
{
    switch (type) {
    case MESSAGE_PATH:
        return 0;
    case MESSAGE_STORE:
        return LINK_MONITOR_STORE_MS;
    case MESSAGE_RECORDS:
    case MESSAGE_STORED:
    case MESSAGE_REPLY:
    case MESSAGE_CHUNK:
    case MESSAGE_CHUNK_MAP:
    case MESSAGE_AUDIT:
    case MESSAGE_AUDIT_UPLOAD:
    case MESSAGE_AUDIT_RECEIPT:
    case MESSAGE_AUDIT_WANT:
    case MESSAGE_PROVISIONAL:
    case MESSAGE_LIVE_RUN:
    case MESSAGE_ROLLOUT:
    case MESSAGE_MEMBER_CHANGE:
    case MESSAGE_INBOX:
    case MESSAGE_VIEW:
    case MESSAGE_HEALTH:
    case MESSAGE_HEALTH_FORWARDED:
    case MESSAGE_WATCH:
    case MESSAGE_WATCH_EVENTS:
    case MESSAGE_WATCH_FORWARDED:
    case MESSAGE_CAUSE_CHANGED:
        return links_is_relayed(link) ? LINK_MONITOR_STORE_MS : 0; // TCP notices the loss on a direct link
    default:
        return LINK_MONITOR_REPLY_MS;
    }
}

void link_monitor_on_sent(struct net *net, struct link *link, enum message_type type, size_t size)
{
    const uint64_t now_ms = net->self->now_ms, delay_ms = reply_delay_ms(link, type);
    if (type == MESSAGE_PATH)
        return;
    link->message_ms = now_ms;
    link->is_shared |= !message_is_query((uint8_t)type);
    if (delay_ms && now_ms - link->received_ms >= LINK_MONITOR_FRESH_MS &&
        (!link->ping_due_ms || now_ms + delay_ms < link->ping_due_ms)) {
        link->ping_due_ms = now_ms + delay_ms;
        link_monitor_wake(net, link, link->ping_due_ms);
    }
    if (links_is_relayed(link)) {
        link->unread_size += 1 + size;
        request_confirmation(net, link);
    }
}

void link_monitor_on_received(struct net *net, struct link *link)
{
    keepalive_on_received(net, link);
    link->received_ms = net->self->now_ms;
    link->ping_due_ms = 0;
    if (!link->is_stalled)
        return;
    link->is_stalled = false;
    link_monitor_wake(net, link, link->received_ms + LINK_MONITOR_STALL_MS);
    paths_flush(net, &link->node);
}

void link_monitor_on_open(struct net *net, const struct link *opened)
{
    // A peer that comes through a relay has given up its other links, so replies must not go there.
    const bool is_replacement = opened->is_inbound && links_is_relayed(opened);
    LINKS_FOR_NODE (link, &net->links, LINK_BY_NODE, opened->node) {
        if (!link->is_open)
            continue;
        if (is_replacement && net->self->now_ms - link->received_ms >= LINK_MONITOR_FRESH_MS) {
            ping(net, link);
            link->is_stalled = true;
        }
        request_confirmation(net, link);
    }
}

void link_monitor_on_ping(struct net *net, struct link *link)
{
    send_signal(net, link, MESSAGE_PATH_PONG);
}

void link_monitor_on_pong(struct net *net, struct link *link)
{
    if (link->ping_ms && links_is_relayed(link))
        link->unread_size -= MIN_OF(link->unread_size, link->pinged_size);
    link->ping_ms = 0;
    paths_on_answer(net, &link->node);
    request_confirmation(net, link);
}

void link_monitor_check(struct net *net, const struct node_id *node)
{
    struct link *link = links_find_working(net, node, false);
    if (link)
        ping(net, link);
    else
        paths_search(net, node, false);
}

// Returns when a link with an unanswered ping counts as stalled. The ping may be waiting behind a backlog.
static uint64_t stall_ms(const struct net *net, const struct link *link)
{
    const uint64_t wait_ms =
        MAX_OF(profile_timeout_ms(fleet_pace(net->fleet, &link->node)) / 2, (uint64_t)LINK_MONITOR_STALL_MS);
    return MAX_OF(link->ping_ms, link->received_ms) +
           (links_is_full(net, link) ? LINK_MONITOR_SILENT_MS : wait_ms) +
           overload_backoff_ms(net->fleet->gossip);
}

// Pings a kept link that has been silent for its keepalive interval, or sets the timer for that.
static void keep_alive(struct net *net, struct link *link)
{
    if (!link->is_kept)
        return;
    const uint64_t due_ms = link->received_ms + keepalive_interval_ms(net, link);
    if (net->self->now_ms >= due_ms)
        ping(net, link);
    else
        link_monitor_wake(net, link, due_ms);
}

static void advance_link(struct net *net, struct link *link)
{
    const uint64_t now_ms = net->self->now_ms;
    keep_alive(net, link);
    if (link->ping_due_ms && now_ms >= link->ping_due_ms)
        ping(net, link);
    if (link->ping_due_ms)
        link_monitor_wake(net, link, link->ping_due_ms);
    if (!link->ping_ms || link->is_stalled)
        return;
    if (now_ms < stall_ms(net, link)) {
        link_monitor_wake(net, link, stall_ms(net, link));
        return;
    }
    keepalive_on_lost(net, link);
    link->is_stalled = true;
    paths_search(net, &link->node, false);
}

static uint64_t idle_limit_ms(const struct net *net, const struct link *link)
{
    const bool is_slow = fleet_pace(net->fleet, &link->node) != PROFILE_LAN;
    if (links_is_relayed(link))
        return is_slow ? LINKS_IDLE_MS : LINK_MONITOR_KEEP_MS;
    if (fleet_is_home_link(net->fleet, &link->node) && link == links_find_working(net, &link->node, true))
        return net->self->now_ms - link->used_ms + LINKS_SLOW_IDLE_MS; // it is only looked at again then
    return is_slow ? LINKS_SLOW_IDLE_MS : LINKS_IDLE_MS;
}

// Returns the last time at which the link may exist, unless something happens on it.
static uint64_t expiry_ms(const struct net *net, const struct link *link)
{
    if (link->proof_size) // a long authority log takes a while on a slow line
        return link->opened_ms + LINKS_IDLE_MS;
    if (!link->is_open)
        return link->opened_ms + LIMIT_HANDSHAKE_MS + overload_backoff_ms(net->fleet->gossip);
    uint64_t at_ms = link->used_ms + idle_limit_ms(net, link);
    if (!links_is_relayed(link))
        return at_ms;
    if (!links_find_open(net, &link->via, true))
        return 0; // data may have been lost with the link to the relay
    // The limit on a ping's age stops a malicious relay from holding a link by passing on a byte at a time.
    if (link->ping_ms)
        at_ms = MIN_OF(at_ms, link->ping_ms + LINKS_IDLE_MS);
    return link->is_stalled ? MIN_OF(at_ms, stall_ms(net, link) + LINK_MONITOR_SILENT_MS) : at_ms;
}

static void await_expiry(struct net *net, struct link *link)
{
    if (link->place.pool != LINK_NO_POOL)
        timer_start_lazy(&net->timers, &link->timer, expiry_ms(net, link) + 1, on_timer, net);
}

static void on_timer(void *context, struct timeout *timer)
{
    struct net *net = context;
    struct link *link = CONTAINER_OF(timer, struct link, timer);
    if (net->self->now_ms > expiry_ms(net, link)) {
        links_close(net, link);
        return;
    }
    link->is_kept &= link->place.pool == LINK_PEER || net->fleet->is_outbound_only; // see review()
    if (link->is_open)
        advance_link(net, link);
    await_expiry(net, link);
}

void link_monitor_watch(struct net *net, struct link *link)
{
    timer_stop(&net->timers, &link->timer);
    await_expiry(net, link);
    link_monitor_review_soon(net);
}

// Marks the direct links that get keepalives, in the pools from LINK_PEER to `last`.
static void mark_kept(struct net *net, enum link_pool last)
{
    for (enum link_pool pool = LINK_PEER; pool <= last; pool++)
        LINKS_FOR_POOL (link, &net->links, pool)
            link->is_kept = net->fleet->is_outbound_only &&
                            net->self->now_ms - link->message_ms < LINK_MONITOR_KEEP_MS &&
                            link == links_find_working(net, &link->node, true) &&
                            fleet_pace(net->fleet, &link->node) == PROFILE_LAN;
    LINKS_FOR_POOL (link, &net->links, LINK_RELAYED) {
        struct link *carrier = links_find_working(net, &link->via, true);
        if (carrier && fleet_pace(net->fleet, &link->node) == PROFILE_LAN)
            carrier->is_kept = true;
    }
}

// A node that can be dialled keeps no link to a worker alive, so it need not visit the thousands that it may
// have.
static void review(void *context, struct timeout *timer)
{
    struct net *net = context;
    (void)timer;
    const enum link_pool last = net->fleet->is_outbound_only ? LINK_WORKER : LINK_PEER;
    mark_kept(net, last);
    if (reachability_review(net) || net->links.pools[LINK_RELAYED].count)
        link_monitor_review_soon(net);
    for (enum link_pool pool = LINK_PEER; pool <= last; pool++)
        LINKS_FOR_POOL (link, &net->links, pool)
            if (link->is_kept && !link->ping_ms)
                link_monitor_wake(net, link, link->received_ms + keepalive_interval_ms(net, link));
    LINKS_FOR_POOL (link, &net->links, LINK_RELAYED)
        paths_redial(net, paths_get(net, &link->node));
}

void link_monitor_review_soon(struct net *net)
{
    timer_start_lazy(&net->timers, &net->paths.review_timer, timer_next_second_ms(net->self->now_ms), review,
                     net);
}
