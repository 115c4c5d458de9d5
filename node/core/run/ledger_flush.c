#include "node/core/run/ledger_flush.h"

#include "node/core/cause/causes.h"
#include "node/core/cause/ends.h"
#include "node/core/client/answer.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/replication/ledger.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/replication/replication.h"
#include "node/core/run/runs.h"
#include "node/core/self/outbox.h"
#include "node/core/self/self.h"
#include "proto/bytes.h"
#include "proto/envelope.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/limits.h"

#include <string.h>

struct batch { // items signed together
    enum envelope_kind kind;
    const void *items;
    size_t count;
    size_t item_size;
    bool is_sequel; // a claim speaks for all before it, so it must not outlive the verdict on that
};

// How many of the items, from the first on, one record takes: as many as there is room for in the list of
// those that shall keep it.
static size_t fitting(struct runs *runs, const struct batch *batch)
{
    struct node_id holders[REPLICATION_HOLDER_MAX], own[REPLICATION_HOLDER_MAX];
    const char *last = "";
    size_t holder_count = 0, count = 0;
    for (; count < MIN_OF(batch->count, (size_t)LIMIT_LEDGER_ITEM_COUNT_MAX); count++) {
        const char *job = (const char *)batch->items + count * batch->item_size;
        if (strcmp(job, last) == 0)
            continue;
        size_t own_count = replication_find_holders(runs->ledger, &job, 1, own), before = holder_count;
        for (size_t i = 0; i < own_count; i++)
            if (!replication_add_holder(runs->ledger, &own[i], holders, &holder_count) && before)
                return count;
        last = job;
    }
    return count;
}

static void offer_to_keepers(struct runs *runs, const struct batch *batch, const struct hash *id,
                             struct bytes envelope)
{
    const char *jobs[LIMIT_LEDGER_ITEM_COUNT_MAX];
    for (size_t i = 0; i < batch->count; i++)
        jobs[i] = (const char *)batch->items + i * batch->item_size;
    replication_record(runs->ledger, id, envelope, jobs, batch->count);
}

// Whatever comes after these jobs is made due by it.
static void tell_followers(struct runs *runs, const struct batch *batch, const struct hash *id,
                           struct bytes envelope)
{
    bool is_result = batch->kind == ENVELOPE_RESULT;
    struct event_row row = {.kind = is_result ? EVENT_ROW_RESULT : EVENT_ROW_VERDICT,
                            .envelope = envelope,
                            .record = *id,
                            .signer = runs->self->id};
    if (!is_result && batch->kind != ENVELOPE_VERDICT)
        return;
    for (size_t i = 0; i < batch->count; i++) {
        row.index = (uint32_t)i;
        if (is_result)
            row.is.result = ((const struct ledger_result *)batch->items)[i];
        else
            row.is.verdict = ((const struct ledger_verdict *)batch->items)[i];
        ends_note(runs->causes, &row);
    }
    ends_offer(runs->causes, id, envelope);
}

static uint64_t write_record(struct runs *runs, const struct batch *batch, const struct buffer *body)
{
    enum envelope_kind kind = batch->kind;
    assert(batch->count > 0); // or it would go on for ever
    struct buffer envelope = {0};
    struct record_id id = envelope_sign(&runs->self->signer, kind, buffer_view(body), &envelope);
    const struct effect_write write = {.kind = EFFECT_WRITE_LEDGER,
                                       .class = EFFECT_WRITE_MUST,
                                       .is_sequel = batch->is_sequel,
                                       .record = id.hash,
                                       .record_kind = (uint8_t)kind,
                                       .signer = runs->self->id,
                                       .envelope = buffer_view(&envelope)};
    uint64_t ticket = outbox_write(&runs->self->outbox, &write);
    offer_to_keepers(runs, batch, &id.hash, buffer_view(&envelope));
    tell_followers(runs, batch, &id.hash, buffer_view(&envelope));
    buffer_deinit(&envelope);
    return ticket;
}

// Signs all items, in as many records as it takes.
#define FLUSH(runs, field, envelope_kind, encode)                                                            \
    do {                                                                                                     \
        struct ledger_writer *flushed = &(runs)->ledger->writer;                                             \
        for (size_t at = 0; at < flushed->field##_count;) {                                                  \
            struct buffer body = {0};                                                                        \
            struct batch batch = {.kind = (envelope_kind),                                                   \
                                  .is_sequel = ticket != 0,                                                  \
                                  .items = &flushed->field##s[at],                                           \
                                  .count = flushed->field##_count - at,                                      \
                                  .item_size = sizeof *flushed->field##s};                                   \
            batch.count = fitting((runs), &batch);                                                           \
            encode(&flushed->field##s[at], batch.count, &body);                                              \
            ticket = write_record((runs), &batch, &body);                                                    \
            buffer_deinit(&body);                                                                            \
            at += batch.count;                                                                               \
        }                                                                                                    \
    } while (0)

void ledger_flush(struct runs *runs)
{
    struct ledger_writer *book = &runs->ledger->writer;
    uint64_t ticket = 0;
    bool has_results = book->result_count > 0;
    FLUSH(runs, claim, ENVELOPE_CLAIM, ledger_claims_encode);
    FLUSH(runs, verdict, ENVELOPE_VERDICT, ledger_verdicts_encode);
    FLUSH(runs, cursor, ENVELOPE_CURSOR, ledger_cursors_encode);
    FLUSH(runs, result, ENVELOPE_RESULT, ledger_results_encode);
    if (has_results)
        runs_results_written(runs, ticket);
    for (size_t i = 0; i < book->result_count; i++)
        answer_cause_settled(runs->answers, &book->results[i].occurrence.cause);
    for (size_t i = 0; i < book->verdict_count; i++)
        answer_cause_settled(runs->answers, &book->verdicts[i].occurrence.cause);
    ledger_writer_clear(book);
}
