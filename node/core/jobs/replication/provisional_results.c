#include "node/core/jobs/replication/provisional_results.h"

#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/replication/replication.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/message.h"

#include <stdlib.h>
#include <string.h>

void provisional_deinit(struct provisional *provisional)
{
    for (size_t i = 0; i < provisional->count; i++)
        buffer_deinit(&provisional->items[i].envelope);
    free(provisional->items);
    *provisional = (struct provisional){0};
}

void provisional_send(struct ledger *ledger, enum envelope_kind kind, struct bytes body, const char *job)
{
    struct node_id holders[REPLICATION_HOLDER_MAX];
    size_t count = replication_find_holders(ledger, job, holders);
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    if (!count)
        return;
    envelope_sign(&ledger->self->signer, kind, body, &envelope);
    const bool may_dial = !replication_turn_ms(ledger, job); // otherwise the final record is not much later
    for (size_t i = 0; i < count; i++)
        if (fleet_is_counted(ledger->fleet, &holders[i]) &&
            (may_dial || links_is_open(ledger->net, &holders[i])))
            links_send_record(ledger->net, &holders[i], MESSAGE_PROVISIONAL, buffer_view(&envelope));
}

static void remove_item(struct provisional *provisional, size_t at)
{
    buffer_deinit(&provisional->items[at].envelope);
    SORTED_REMOVE(provisional->items, provisional->count, at);
}

static void write_item(struct ledger *ledger, size_t at)
{
    const struct provisional_item *item = &ledger->provisional.items[at];
    const struct effect_write write = {.kind = EFFECT_WRITE_LEDGER,
                                       .is_foreign = true,
                                       .class = EFFECT_WRITE_MUST,
                                       .record = item->id,
                                       .record_kind = item->envelope.data[0],
                                       .signer = item->signer,
                                       .envelope = buffer_view(&item->envelope)};
    const char *job = item->occurrence.job;
    ledger->self->clock.has_future |= item->occurrence.due_ms > ledger->self->wall_ms + CLOCK_BACK_MS;
    const struct directory_node *signer = directory_find(&ledger->self->directory, &item->signer);
    if (!signer || !signer->is_purged) {
        outbox_write(&ledger->self->outbox, &write);
        replication_record(ledger, &item->id, write.envelope, &job, 1);
    }
    remove_item(&ledger->provisional, at);
}

static void write_overdue(void *context, struct timeout *timer)
{
    struct ledger *ledger = context;
    for (size_t i = 0; i < ledger->provisional.count;) {
        const struct provisional_item *item = &ledger->provisional.items[i];
        if (ledger->self->now_ms >= item->until_ms || fleet_is_offline(ledger->fleet, &item->signer))
            write_item(ledger, i);
        else
            i++;
    }
    if (ledger->provisional.count)
        timer_start_lazy(&ledger->self->timers, timer, ledger->provisional.items[0].until_ms, write_overdue,
                         ledger);
}

void provisional_recheck(struct ledger *ledger)
{
    timer_start_lazy(&ledger->self->timers, &ledger->provisional.timer,
                     timer_next_second_ms(ledger->self->now_ms), write_overdue, ledger);
}

void provisional_add(struct ledger *ledger, const struct event_row *row)
{
    struct provisional *provisional = &ledger->provisional;
    if (FIND_BY(provisional->items, provisional->count, id, &row->record))
        return;
    if (provisional->count == PROVISIONAL_COUNT_MAX)
        write_item(ledger, 0);
    struct provisional_item *item = APPEND(provisional->items, provisional->count, provisional->capacity);
    *item = (struct provisional_item){.kind = row->kind,
                                      .id = row->record,
                                      .signer = row->signer,
                                      .status = row_status(row),
                                      .occurrence = *row_occurrence(row),
                                      .until_ms = ledger->self->now_ms + PROVISIONAL_MS};
    buffer_add(&item->envelope, row->envelope.data, row->envelope.size);
    provisional_recheck(ledger);
}

// Returns true if the record in `row` replaces `item`, a result that is kept only in memory. A record whose
// status has lower precedence does not replace it. For example, a node that lost power just after a
// successful run reports the run as `lost`, and `item` is then the only evidence of the success.
static bool covers(const struct event_row *row, const struct provisional_item *item)
{
    if (row->kind != item->kind || !node_id_equal(&row->signer, &item->signer) ||
        (row->kind == EVENT_ROW_RESULT && row_status(row) < item->status))
        return false;
    return attempts_series_overlap(row_occurrence(row), row_last_due_ms(row), &item->occurrence,
                                   item->occurrence.due_ms);
}

void provisional_forget(struct ledger *ledger, const struct event_row *row)
{
    for (size_t i = ledger->provisional.count; i-- > 0;)
        if (covers(row, &ledger->provisional.items[i]))
            remove_item(&ledger->provisional, i);
}

void provisional_write_job(struct ledger *ledger, const char *job)
{
    for (size_t i = 0; i < ledger->provisional.count;)
        if (strcmp(ledger->provisional.items[i].occurrence.job, job) == 0)
            write_item(ledger, i);
        else
            i++;
}
