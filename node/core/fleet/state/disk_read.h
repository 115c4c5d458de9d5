// disk_read.h - the disk queries in progress, each with the callbacks that get its rows and its end.
//
// A read cannot be cancelled. Its context is therefore a module, and the callbacks look up anything that may
// have been freed meanwhile, by `id`, `job_index` or `detail`.
#ifndef NODE_CORE_FLEET_STATE_DISK_READ_H
#define NODE_CORE_FLEET_STATE_DISK_READ_H

#include "node/core/effect.h"

struct disk_read;
struct event_row;
struct self;

typedef void disk_row_callback(const struct disk_read *read, const struct event_row *row);
typedef void disk_done_callback(const struct disk_read *read);

struct disk_read {
    disk_row_callback *on_row;
    disk_done_callback *on_done; // may be NULL
    void *context;
    void *detail;                        // owned, or NULL; freed after `on_done`
    void (*deinit_detail)(void *detail); // frees what `detail` owns; may be NULL
    uint32_t job_index; // for the callbacks. By then it may be free, or belong to a job that was added later.
    enum {
        DISK_READ_REPEAT,  // so that nothing is concluded from missing rows. A row may then arrive twice.
        DISK_READ_END,     // for pages, of which no row may arrive twice; the module starts over
        DISK_READ_FORWARD, // ends too, and is reported to the requester instead of `status`
    } on_failure;
    uint64_t id;               // set by disk_read_start()
    bool has_failed, has_more; // for `on_done`: the disk could not be read; the row limit was reached
};

// Queues a copy of the query and returns its id. That is `query->query` if the caller has taken one from
// `self->last_id`, and otherwise a new one. No read in progress may have the same id.
uint64_t disk_read_start(struct self *self, const struct effect_query *query, struct disk_read read);
const struct disk_read *disk_read_find(const struct self *self, uint64_t id); // NULL if it has ended
// These handle EVENT_ROW and EVENT_ROWS_DONE, and ignore an unknown id.
void disk_read_on_row(const struct self *self, uint64_t id, const struct event_row *row);
void disk_read_on_done(struct self *self, uint64_t id, bool has_failed, bool has_more);
void disk_read_drop_all(struct self *self); // calls no `on_done`

#endif
