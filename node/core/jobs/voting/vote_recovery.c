#include "node/core/jobs/voting/vote_recovery.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"

enum {
    RESEND_MS = 3000,
    DRIFT_MS = 5000,         // the estimate of the start may rise by this much before the copy is repeated
    JOB_COUNT_MAX = 1 << 18, // bounds the low-water marks that other voters can make this one store
};

static timer_callback ask_all;

void vote_recovery_restart(struct vote_recovery *recovery)
{
    struct self *self = recovery->net->self;
    const int own = voter_list_find(recovery->list, &self->id);
    memset(recovery->sources, 0, sizeof recovery->sources);
    recovery->until_ms = recovery->doubt_ms + DRIFT_MS;
    timer_stop(&self->timers, &recovery->timer);
    if (own < 0)
        return;
    recovery->sources[own].is_copied = true;
    timer_start(&self->timers, &recovery->timer, self->booted_ms + VOTE_RECOVERY_WAIT_MS, ask_all, recovery);
}

// The clock may have been behind at the start, as in a restored virtual machine, so the start is dated
// backwards from now.
void vote_recovery_note_clock(struct vote_recovery *recovery)
{
    const struct self *self = recovery->net->self;
    const int64_t started_ms =
        self->wall_ms - (int64_t)((self->boottime_ns - recovery->started_ns) / 1000000);
    recovery->doubt_ms = MAX_OF(recovery->doubt_ms, started_ms + VOTE_RECOVERY_AHEAD_MS);
    if (recovery->doubt_ms > recovery->until_ms)
        vote_recovery_restart(recovery);
}

static void ask(struct vote_recovery *recovery, size_t index)
{
    struct self *self = recovery->net->self;
    struct vote_recovery_source *source = &recovery->sources[index];
    CLEANUP(buffer_deinit) struct buffer body = {0};
    if (!source->number)
        source->number = random_u64(&self->random) | 1;
    source->asked_ms = self->now_ms;
    vote_message_encode(MESSAGE_VOTE_COPY_WANT,
                        &(struct vote_page){.number = source->number, .cursor = source->cursor}, &body);
    (void)links_send(recovery->net, &recovery->list->nodes[index], MESSAGE_VOTE_COPY_WANT,
                     buffer_view(&body));
}

// Sends the requests that are due, until the copy is complete.
static void ask_all(void *context, struct timeout *timer)
{
    struct vote_recovery *recovery = context;
    struct self *self = recovery->net->self;
    const enum member_voter_state state = recovery->net->fleet->voter.state;
    if (!vote_recovery_is_done(recovery))
        timer_start_lazy(&self->timers, timer, timer_next_second_ms(self->now_ms), ask_all, recovery);
    if (!recovery->doubt_ms || state == MEMBER_VOTER_NONE || state == MEMBER_VOTER_CANNOT_STORE)
        return;
    for (size_t i = 0; i < recovery->list->count; i++) {
        struct vote_recovery_source *source = &recovery->sources[i];
        if (source->is_copied || (source->number && self->now_ms - source->asked_ms < RESEND_MS))
            continue;
        const bool is_offline = fleet_is_offline(recovery->net->fleet, &recovery->list->nodes[i]);
        source->is_late |= is_offline || source->number;
        if (!is_offline)
            ask(recovery, i);
    }
}

void vote_recovery_on_page(struct vote_recovery *recovery, const struct node_id *from,
                           const struct vote_page *page)
{
    const int index = voter_list_find(recovery->list, from);
    if (index < 0 || !page->number || page->number != recovery->sources[index].number ||
        recovery->store->job_count >= JOB_COUNT_MAX)
        return;
    recovery->sources[index] =
        (struct vote_recovery_source){.cursor = page->cursor, .is_copied = page->is_end};
    if (page->is_end)
        return;
    vote_store_copy_page(recovery->store, page, recovery->until_ms);
    ask(recovery, (size_t)index);
}

bool vote_recovery_is_done(const struct vote_recovery *recovery)
{
    for (size_t i = 0; i < recovery->list->count; i++)
        if (!recovery->sources[i].is_copied)
            return false;
    return true;
}

uint32_t vote_recovery_awaited(const struct vote_recovery *recovery)
{
    uint32_t awaited = 0;
    for (size_t i = 0; i < recovery->list->count; i++)
        awaited |= (uint32_t)recovery->sources[i].is_late << i;
    return awaited;
}
