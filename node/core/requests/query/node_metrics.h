// node_metrics.h - builds this node's metrics report: its own metrics and the status of the jobs that it
// replicates.
//
// The report is paged, and no state is kept per requester. The owner and all replicas report on a job
// (job/job_health.h), so its last success stays known during a takeover or restart. Data on disk is read
// on the first request; a page ends at the first job whose data has not arrived yet.
#ifndef NODE_CORE_REQUESTS_QUERY_NODE_METRICS_H
#define NODE_CORE_REQUESTS_QUERY_NODE_METRICS_H

#include "proto/peer/message.h"

struct ingest;

enum {
    NODE_METRICS_JOB_COUNT = BOUND(256, 4),   // jobs per page; fits one message even with the longest names
    NODE_METRICS_SCAN_COUNT = BOUND(4096, 2), // jobs examined per page
    NODE_METRICS_SPACE_MS = 2000,             // how long disk usage figures are cached
    NODE_METRICS_SPACE_LATE_MS = 500          // maximum wait for disk usage figures
};

struct node_metrics {
    uint64_t query;                   // id of the disk usage query in progress, or 0 if none
    uint64_t queried_ms, received_ms; // monotonic times of the last query and result, or 0
    uint64_t size_bytes, size_max_bytes, free_bytes;
};

// Builds one page of this node's metrics report, with the jobs whose names sort after `after`. Pass "" for
// the first page, or NULL for only the node's own metrics. The caller releases the page with
// node_metrics_page_deinit.
void node_metrics_page(struct ingest *ingest, const char *after, struct message_metrics *ret_page);
void node_metrics_page_deinit(struct message_metrics *page);

#endif
