// meter.h - what a node counts while its process lives, and the few names that it counts by.
//
// Counters only rise. A node counts what it has done itself, so those of all nodes add up. The names are the
// values of labels in Prometheus: there are no others, whatever a job prints or a peer says.
#ifndef PROTO_METER_H
#define PROTO_METER_H

#include "proto/ledger.h"

enum {
    METER_REASON_COUNT = 21,
    METER_BUCKET_COUNT = 12, // other builds count by the same bounds, so these stay
};

struct meter_reason {
    enum ledger_status outcome;
    const char *name; // "": the outcome has but one
    uint8_t class;    // enum reason_class
};
extern const struct meter_reason meter_reasons[METER_REASON_COUNT];
extern const uint32_t meter_bounds_ms[METER_BUCKET_COUNT - 1]; // the last bucket has none

enum meter_class { // of what nodes say to each other
    METER_MEMBERSHIP,
    METER_TABLE,
    METER_LEDGER,
    METER_REPAIR, // finding out what the ledger of another lacks
    METER_OWNERSHIP,
    METER_QUESTIONS,
    METER_OTHER,
    METER_CLASS_COUNT,
};
extern const char *const meter_class_names[METER_CLASS_COUNT];

struct meter {
    uint64_t outcomes[METER_REASON_COUNT];
    uint64_t late_counts[METER_BUCKET_COUNT]; // a start is in one of them
    uint64_t late_sum_ms;
    uint64_t takeovers;
    uint64_t sent_bytes[METER_CLASS_COUNT], received_bytes[METER_CLASS_COUNT];
};

// Returns the counter for an outcome (not LEDGER_OPEN) and its packed reason.
uint64_t *meter_outcome(struct meter *meter, enum ledger_status outcome, const char *packed);
// By name. One of a later build is counted with the rest.
size_t meter_reason_index(enum ledger_status outcome, const char *name);
enum meter_class meter_class_named(const char *name);

enum meter_class meter_class_of(uint8_t message_type);
void meter_start(struct meter *meter, int64_t late_ms);

#endif
