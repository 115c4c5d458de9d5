#include "node/core/requests/ingest/held_records.h"

#include "crdt/directory_node.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/arena.h"
#include "proto/base/sorted_array.h"

#include <stdio.h>
#include <stdlib.h>

void held_deinit(struct held_records *held)
{
    for (size_t i = 0; i < held->count; i++)
        buffer_deinit(&held->items[i].envelope);
    free(held->items);
    *held = (struct held_records){0};
}

static void remove_row(struct held_records *held, size_t at)
{
    held->size -= held->items[at].envelope.size;
    buffer_deinit(&held->items[at].envelope);
    SORTED_REMOVE(held->items, held->count, at);
}

// Returns the oldest row of the signer that has the majority of the rows, or of some signer if none has.
// Source: Boyer and Moore, "MJRTY: A Fast Majority Vote Algorithm" (1981).
static size_t find_victim(const struct held_records *held)
{
    size_t leader = 0, lead = 0, oldest = 0;
    for (size_t i = 0; i < held->count; i++) {
        if (!lead)
            leader = i;
        lead = node_id_equal(&held->items[i].signer, &held->items[leader].signer) ? lead + 1 : lead - 1;
    }
    while (!node_id_equal(&held->items[oldest].signer, &held->items[leader].signer))
        oldest++;
    return oldest;
}

void held_add(struct held_records *held, const struct jobs *jobs, const struct event_row *row,
              enum signer_verdict verdict)
{
    for (size_t i = 0; i < held->count; i++)
        if (held->items[i].index == row->index && hash_equal(&held->items[i].record, &row->record))
            return;
    while (held->count && (held->count >= HELD_COUNT_MAX || held->size + row->envelope.size > HELD_SIZE_MAX))
        remove_row(held, find_victim(held));
    struct held_row *item = APPEND(held->items, held->count, held->capacity);
    *item = (struct held_row){.record = row->record,
                              .index = row->index,
                              .signer = row->signer,
                              .verdict = verdict,
                              .since_ms = jobs->self->now_ms,
                              .is_unreported = !jobs->self->is_loaded ||
                                               (verdict < SIGNER_NOT_YET &&
                                                signer_was_unaware(jobs, row_job(row), &row->signer, row))};
    snprintf(item->job, sizeof item->job, "%s", row_job(row));
    buffer_add(&item->envelope, row->envelope.data, row->envelope.size);
    held->size += item->envelope.size;
}

// Decodes the row again. Its signature was verified before it was held.
static bool read_row(const struct held_row *item, struct arena *arena, struct event_row *ret)
{
    *ret = (struct event_row){
        .envelope = buffer_view(&item->envelope), .record = item->record, .index = item->index};
    return row_decode(arena, ret);
}

uint64_t held_release(struct held_records *held, const struct jobs *jobs,
                      void (*apply)(void *context, const struct event_row *row), void *context)
{
    const struct self *self = jobs->self;
    const uint64_t generation = self->table.generation + self->directory.generation;
    const bool has_changed = generation != held->generation;
    held->generation = generation;
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; i < held->count;) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct held_row *item = &held->items[i];
        struct event_row row;
        const uint64_t age_ms = self->now_ms - item->since_ms;
        bool is_over = age_ms > HELD_KEEP_MS;
        const bool is_due =
            has_changed || (item->verdict == SIGNER_NOT_YET && self->now_ms >= item->retry_ms);
        if (!is_over && is_due && read_row(item, &arena, &row)) {
            item->verdict = signer_check(jobs, &row);
            item->retry_ms = self->now_ms + age_ms / 4;
            is_over = signer_counts(item->verdict);
            if (is_over)
                apply(context, &row);
        }
        if (is_over) {
            remove_row(held, i);
            continue;
        }
        next_ms =
            MIN_OF(next_ms, item->verdict == SIGNER_NOT_YET ? item->retry_ms : item->since_ms + HELD_KEEP_MS);
        i++;
    }
    return next_ms;
}

bool held_is_reported(const struct held_row *item, const struct self *self)
{
    const struct directory_node *signer = directory_find(&self->directory, &item->signer);
    return item->verdict < SIGNER_NOT_YET && !item->is_unreported && signer && !signer->is_revoked &&
           self->now_ms - item->since_ms >= HELD_REPORT_MS;
}
