#include "node/core/scheduling/scheduler/roll_call.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/link_monitor.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/scheduling/scheduler/remote_dispatch.h"

enum {
    PASS_MS_MIN = 10,
    PASS_MS_MAX = 500,
    ABANDONED_MS = 3000,   // a call without a pass for this long starts over
    PATIENCE_MS = 2000,    // how long the others wait for silent nodes after the last progress
    ANSWER_MS_MAX = 15000, // and after the first answer
};

// Returns true if the node would have been suspected by now, had it been off. It only lacks a path to this
// node, which its task will report (remote_dispatch.h).
static bool is_cut_off(const struct net *net, const struct path *path)
{
    const uint64_t notice_ms = 2 * profile_interval_ms(fleet_pace(net->fleet, &path->node));
    return net->self->now_ms - path->call.began_ms >= notice_ms + REMOTE_DISPATCH_UNREACHABLE_MS &&
           fleet_state_of(net->fleet, &path->node) == FLEET_ALIVE;
}

void roll_call_add(struct roll_call *call, struct net *net, const struct node_id *node)
{
    const uint64_t now_ms = net->self->now_ms;
    struct path *path = paths_get(net, node);
    if (now_ms >= path->call.until_ms)
        path->call = (struct paths_call){.began_ms = now_ms};
    path->call.until_ms = now_ms + ABANDONED_MS;
    if (node_id_equal(node, &net->self->id) || is_cut_off(net, path))
        paths_on_answer(net, node);
    const uint64_t answer_ms = path->call.answer_ms;
    if (answer_ms) {
        call->first_ms = call->first_ms ? MIN_OF(call->first_ms, answer_ms) : answer_ms;
    } else {
        link_monitor_check(net, node);
        call->called_ms = MAX_OF(call->called_ms, path->call.began_ms);
    }
    call->progress_ms = MAX_OF(call->progress_ms, path->count && path->is_postponed ? now_ms : answer_ms);
}

uint64_t roll_call_next_ms(const struct roll_call *call, uint64_t now_ms)
{
    if (!call->called_ms ||
        (call->first_ms && now_ms >= MIN_OF(call->progress_ms + PATIENCE_MS, call->first_ms + ANSWER_MS_MAX)))
        return 0;
    return now_ms + MIN_OF(PASS_MS_MIN + now_ms - call->called_ms, (uint64_t)PASS_MS_MAX);
}

bool roll_call_consume(struct net *net, const struct node_id *node)
{
    struct paths_call *call = &paths_get(net, node)->call;
    if (call->answer_ms)
        call->until_ms = 0;
    return call->answer_ms != 0;
}
