#include "node/core/jobs/replication/catch_up_turns.h"

#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/replication/ledger.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/message.h"

#include <stdlib.h>

void catch_up_deinit(struct catch_up *catch_up)
{
    for (size_t i = 0; i < catch_up->count; i++)
        buffer_deinit(&catch_up->offers[i].ids);
    free(catch_up->offers);
    *catch_up = (struct catch_up){0};
}

static disk_row_callback on_row;
static disk_done_callback on_rows_done;

// Looks up the oldest waiting offer on disk, unless a turn is in progress.
static void next_turn(struct ledger *ledger)
{
    struct catch_up *state = &ledger->catch_up;
    if (state->query || timer_is_running(&state->timer) || !state->count)
        return;
    struct catch_up_offer *offer = &state->offers[0];
    state->sender = offer->from;
    state->number = offer->number;
    const struct effect_query query = {.kind = EFFECT_QUERY_MISSING, .ids = buffer_view(&offer->ids)};
    state->query =
        disk_read_start(ledger->self, &query, (struct disk_read){on_row, on_rows_done, .context = ledger});
    buffer_deinit(&offer->ids);
    SORTED_REMOVE(state->offers, state->count, 0);
}

static void end_turn(void *context, struct timeout *timer)
{
    struct ledger *ledger = context;
    timer_stop(&ledger->self->timers, timer);
    next_turn(ledger);
}

bool catch_up_on_offer(struct ledger *ledger, const struct node_id *from, struct bytes body)
{
    struct catch_up *state = &ledger->catch_up;
    struct message_offer message;
    if (message_offer_decode(body, &message))
        return false;
    // Ignore offers while our disk is full or has failed; the peer will retry. Offers from a clone of this
    // node are still handled, because the clone may be erased soon and cannot sync with any other node.
    if (ledger->self->storage != EVENT_STORAGE_OK && !node_id_equal(from, &ledger->self->id))
        return true;
    struct catch_up_offer *offer = FIND_BY(state->offers, state->count, from, from);
    if (!offer) {
        offer = APPEND(state->offers, state->count, state->capacity);
        *offer = (struct catch_up_offer){.from = *from};
    }
    offer->number = message.number;
    buffer_clear(&offer->ids);
    buffer_add(&offer->ids, message.ids, message.count * HASH_SIZE);
    next_turn(ledger);
    return true;
}

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct ledger *ledger = read->context;
    struct catch_up *state = &ledger->catch_up;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    const struct message_offer reply = {.number = state->number,
                                        .ids = (const struct hash *)row->is.list.data,
                                        .count = row->is.list.size / HASH_SIZE};
    message_offer_encode(&reply, &body);
    if (links_send(ledger->net, &state->sender, MESSAGE_MISSING, buffer_view(&body)) && reply.count)
        timer_start_lazy(&ledger->self->timers, &state->timer, ledger->self->now_ms + CATCH_UP_TURN_MS,
                         end_turn, ledger);
}

static void on_rows_done(const struct disk_read *read)
{
    struct ledger *ledger = read->context;
    ledger->catch_up.query = 0;
    next_turn(ledger);
}

void catch_up_received(struct ledger *ledger, const struct node_id *from, size_t count)
{
    struct catch_up *state = &ledger->catch_up;
    // Other jobs wait for a catch-up to end, so a worker's does not count.
    if (count && worker_rule_from(ledger->fleet, from, WORKER_MESSAGE, MESSAGE_CATCH_UP) == WORKER_ALLOWED) {
        state->quiet_ms = ledger->self->now_ms + CATCH_UP_QUIET_MS;
        contact_history_on_catch_up(ledger->fleet, state->quiet_ms);
    }
    if (!count && node_id_equal(from, &state->sender))
        end_turn(ledger, &state->timer);
}

bool catch_up_is_running(const struct ledger *ledger)
{
    return ledger->self->now_ms < ledger->catch_up.quiet_ms;
}
