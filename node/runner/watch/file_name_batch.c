#include "node/runner/watch/file_name_batch.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"

void batch_deinit(struct batch *batch)
{
    free(batch->items);
    *batch = (struct batch){0};
}

static int compare_names(const void *element, const void *key)
{
    const struct snapshot_change *item = element;
    const char *name = key;
    return strcmp(item->name, name);
}

void batch_add(struct batch *batch, const struct snapshot_change *change)
{
    size_t at;
    if (sorted_find(SORTED(batch->items, batch->count, compare_names), change->name, &at)) {
        if (change->kind != DEFINITION_FILE_CHANGE)
            batch->items[at].kind = change->kind;
        return;
    }
    if (batch->count == BATCH_COUNT_MAX) {
        batch->unnamed++;
        return;
    }
    *SORTED_INSERT(batch->items, batch->count, batch->capacity, at) = *change;
}

void batch_report(const struct batch *batch, struct watch_report *report)
{
    report->count = (uint32_t)batch->count + batch->unnamed;
    for (size_t i = 0; i < batch->count; i++)
        if (!watch_report_add(report, batch->items[i].kind, batch->items[i].name))
            return;
}
