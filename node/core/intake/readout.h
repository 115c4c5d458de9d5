// readout.h - what this node tells of itself and of the jobs whose records it keeps, for metrics.
//
// It is told a page at a time, and nothing is remembered of who asks. Of a job its owner and its keepers all
// speak (cause/health.h), so its last success is known while it is taken over, or one of them starts anew.
// What has to be read from the disk is read when the first question comes: a page ends where that is not in
// yet.
#ifndef NODE_CORE_INTAKE_READOUT_H
#define NODE_CORE_INTAKE_READOUT_H

#include "proto/message.h"

struct event_row;
struct intake;

enum {
    READOUT_JOB_COUNT = 256,    // told in a page: a message holds them, however long their names are
    READOUT_LOOK_COUNT = 4096,  // looked at for it
    READOUT_SPACE_MS = 2000,    // what the disk said of its size is good for so long
    READOUT_SPACE_LATE_MS = 500 // one that takes longer is not waited for
};

struct readout {
    uint64_t query;              // for the space; 0: none is under way
    uint64_t asked_ms, heard_ms; // monotonic; 0: never
    uint64_t size_bytes, size_max_bytes, free_bytes;
};

// Builds the page of jobs that follow `after` ("": the first page; NULL: no jobs, only the node's own
// metrics). The caller releases the page with readout_page_deinit.
void readout_page(struct intake *intake, const char *after, struct message_metrics *ret_page);
void readout_page_deinit(struct message_metrics *page);

// What this disk says. False: the query is another room's.
bool readout_row(struct intake *intake, uint64_t query, const struct event_row *row);
bool readout_rows_done(struct intake *intake, uint64_t query);

#endif
