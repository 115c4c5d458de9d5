// metrics_counters.h - a node's in-memory metric counters and their label values.
//
// Counters only increase, and restart with the process. Each node counts only its own work, so the counters
// of all nodes can be summed. The Prometheus label values are a fixed set that neither job output nor peers
// can extend.
#ifndef PROTO_LOCAL_METRICS_COUNTERS_H
#define PROTO_LOCAL_METRICS_COUNTERS_H

#include "proto/record/ledger_records.h"

enum {
    METRICS_REASON_COUNT = 21,
    // Number of histogram buckets; must not change, because nodes of other versions use the same buckets
    METRICS_BUCKET_COUNT = 12,
};

struct metrics_reason {
    enum ledger_status outcome;
    // Value of the Prometheus label for this reason, or "" if the outcome has only one reason
    const char *name;
    uint8_t class; // enum reason_class
};
extern const struct metrics_reason metrics_reasons[METRICS_REASON_COUNT];
// Upper bounds of the start delay buckets; the last bucket is unbounded
extern const uint32_t metrics_bounds_ms[METRICS_BUCKET_COUNT - 1];

enum metrics_class { // traffic classes of messages between nodes
    METRICS_MEMBERSHIP,
    METRICS_TABLE,
    METRICS_LEDGER,
    METRICS_REPAIR, // anti-entropy of the ledger
    METRICS_OWNERSHIP,
    METRICS_QUERIES,
    METRICS_OTHER,
    METRICS_CLASS_COUNT,
};
extern const char *const metrics_class_names[METRICS_CLASS_COUNT];

struct metrics {
    uint64_t outcomes[METRICS_REASON_COUNT];
    uint64_t late_counts[METRICS_BUCKET_COUNT]; // histogram of start delays; not cumulative
    uint64_t late_sum_ms;
    uint64_t takeovers;
    uint64_t sent_bytes[METRICS_CLASS_COUNT], received_bytes[METRICS_CLASS_COUNT];
};

// Returns the counter for runs with this outcome and encoded reason. The outcome must be final (not
// LEDGER_OPEN).
uint64_t *metrics_outcome(struct metrics *metrics, enum ledger_status outcome, const char *packed);
// Returns the index of the counter for an outcome and the name of its reason. An unknown name, such as one
// from a later version, is counted under the outcome's default reason.
size_t metrics_reason_index(enum ledger_status outcome, const char *name);
enum metrics_class metrics_class_named(const char *name);

enum metrics_class metrics_class_of(uint8_t message_type);
void metrics_count_start(struct metrics *metrics, int64_t late_ms);

#endif
