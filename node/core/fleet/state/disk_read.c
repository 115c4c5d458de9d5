#include "node/core/fleet/state/disk_read.h"

#include "node/core/fleet/state/self.h"

#include <stdlib.h>

// A query that still fails after a minute ends without its rows, so that it cannot hold up a job for good.
enum { REPEAT_MS = 2000, REPEAT_COUNT_MAX = 30 };

struct open_read {
    struct tree_node node;     // must be first
    struct disk_read read;     // with `has_failed` while it waits to be repeated
    struct effect_query query; // owns its job and ids
    uint32_t failure_count;
};

static int by_id(const struct tree_node *node, const void *id)
{
    return ORDER_OF(((const struct open_read *)(const void *)node)->read.id, *(const uint64_t *)id);
}

static void free_read(struct open_read *open)
{
    if (open->read.deinit_detail)
        open->read.deinit_detail(open->read.detail);
    free(open->read.detail);
    free((void *)(uintptr_t)open->query.job);
    free((void *)(uintptr_t)open->query.ids.data);
    free(open);
}

void disk_read_drop_all(struct self *self)
{
    for (struct open_read *open; (open = tree_pop_any(&self->reads));)
        free_read(open);
}

uint64_t disk_read_start(struct self *self, const struct effect_query *query, struct disk_read read)
{
    struct open_read *open = base_alloc(1, sizeof *open);
    *open = (struct open_read){.read = read, .query = *query};
    open->read.id = open->query.query = query->query ? query->query : ++self->last_id;
    open->query.job = base_copy_text(query->job ? query->job : "");
    open->query.ids.data = base_copy(query->ids.data, query->ids.size);
    self->reads.compare = by_id;
    tree_add(&self->reads, &open->node, &open->read.id);
    outbox_query(&self->outbox, &open->query);
    return open->read.id;
}

const struct disk_read *disk_read_find(const struct self *self, uint64_t id)
{
    const struct open_read *open = tree_find(&self->reads, &id);
    return open ? &open->read : NULL;
}

void disk_read_on_row(const struct self *self, uint64_t id, const struct event_row *row)
{
    const struct disk_read *read = disk_read_find(self, id);
    if (read)
        read->on_row(read, row);
}

static void repeat_failed(void *context, struct timeout *timer)
{
    struct self *self = context;
    (void)timer;
    for (struct open_read *open = tree_find_first(&self->reads); open;
         open = tree_find_after(&self->reads, &open->read.id)) {
        if (open->read.has_failed)
            outbox_query(&self->outbox, &open->query);
        open->read.has_failed = false;
    }
}

void disk_read_on_done(struct self *self, uint64_t id, bool has_failed, bool has_more)
{
    struct open_read *open = tree_find(&self->reads, &id);
    if (!open)
        return;
    open->read.has_failed = has_failed;
    open->read.has_more = has_more;
    if (has_failed && open->read.on_failure == DISK_READ_REPEAT &&
        ++open->failure_count <= REPEAT_COUNT_MAX) {
        timer_start(&self->timers, &self->repeat_timer, self->now_ms + REPEAT_MS, repeat_failed, self);
        return;
    }
    tree_remove(&self->reads, &id); // first, because the callback may use the id again
    if (open->read.on_done)
        open->read.on_done(&open->read);
    free_read(open);
}
