// metrics.h - a node's in-memory metric counters and their label values.
//
// Counters only increase, and restart with the process. Each node counts only its own work, so the counters
// of all nodes can be summed. The Prometheus label values are a fixed set that neither job output nor peers
// can extend.
#ifndef PROTO_LOCAL_METRICS_H
#define PROTO_LOCAL_METRICS_H

#include "proto/record/ledger.h"

enum {
    METER_REASON_COUNT = 21,
    METER_BUCKET_COUNT = 12, // must not change, because other versions use the same buckets
};

struct meter_reason {
    enum ledger_status outcome;
    const char *name; // label value, or "" if the outcome has only one reason
    uint8_t class;    // enum reason_class
};
extern const struct meter_reason meter_reasons[METER_REASON_COUNT];
// Upper bounds of the start delay buckets; the last bucket is unbounded
extern const uint32_t meter_bounds_ms[METER_BUCKET_COUNT - 1];

enum meter_class { // traffic classes of messages between nodes
    METER_MEMBERSHIP,
    METER_TABLE,
    METER_LEDGER,
    METER_REPAIR, // anti-entropy of the ledger
    METER_OWNERSHIP,
    METER_QUERIES,
    METER_OTHER,
    METER_CLASS_COUNT,
};
extern const char *const meter_class_names[METER_CLASS_COUNT];

struct meter {
    uint64_t outcomes[METER_REASON_COUNT];
    uint64_t late_counts[METER_BUCKET_COUNT]; // histogram of start delays; not cumulative
    uint64_t late_sum_ms;
    uint64_t takeovers;
    uint64_t sent_bytes[METER_CLASS_COUNT], received_bytes[METER_CLASS_COUNT];
};

// Returns the counter for an outcome (not LEDGER_OPEN) and its packed reason.
uint64_t *meter_outcome(struct meter *meter, enum ledger_status outcome, const char *packed);
// Returns the counter index for an outcome and reason name. Unknown names, as from a later version, count as
// the outcome's default reason.
size_t meter_reason_index(enum ledger_status outcome, const char *name);
enum meter_class meter_class_named(const char *name);

enum meter_class meter_class_of(uint8_t message_type);
void meter_count_start(struct meter *meter, int64_t late_ms);

#endif
