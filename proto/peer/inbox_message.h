// inbox_message.h - the body of MESSAGE_INBOX: deliveries of one job, and which of them the sender has
// (node/core/jobs/deliveries/inbox_sync.h).
#ifndef PROTO_PEER_INBOX_MESSAGE_H
#define PROTO_PEER_INBOX_MESSAGE_H

#include "proto/base/bytes.h"
#include "proto/base/name_validation.h"
#include "proto/base/range_set.h"

struct wire;

enum {
    INBOX_MESSAGE_RANGE_COUNT_MAX = BOUND(256, 2),
    INBOX_MESSAGE_RECORDS_SIZE = BOUND(40 * 1024, 512), // the last record may end beyond this
};

enum inbox_source {  // the database stores these numbers
    INBOX_STREAM,    // lines, which run on the node that has read them
    INBOX_WEBHOOK,   // requests that run once in the fleet
    INBOX_BROADCAST, // requests that run on each of the job's nodes
    INBOX_SOURCE_COUNT,
};

struct inbox_id {
    char job[NAME_JOB_SIZE];
    uint64_t incarnation;
    enum inbox_source source;
};

enum inbox_message_kind {
    INBOX_GREETING, // like INBOX_OFFER, from a node that knows nothing of the receiver and may have lost data
    INBOX_WELCOME,  // the report that answers a greeting
    INBOX_OFFER,    // asks for a report on the ranges that it names
    INBOX_REPORT,   // any records in it are reported back once they are durable
    INBOX_WANT,     // asks for the records from the start of `wanted` on
    INBOX_PAGE,     // a report with those records; `wanted` is the part that the sender has gone through
    INBOX_CAUSE,    // the record that an attempt needs, ahead of its MESSAGE_DISPATCH
};

struct inbox_ranges {
    struct range items[INBOX_MESSAGE_RANGE_COUNT_MAX]; // none is empty
    size_t count;
};

struct inbox_message {
    struct inbox_id id;
    enum inbox_message_kind kind;
    struct inbox_ranges held, settled; // subsets of the sender's sets
    bool has_more;                     // not all settled ranges have fitted
    struct range wanted;
    struct bytes records; // signed events, each after its size as a u16
};

// Returns false if the message is malformed. Its records point into `body`.
bool inbox_message_decode(struct bytes body, struct inbox_message *ret) WARN_UNUSED;
void inbox_message_encode(struct inbox_message *message, struct buffer *out);

void inbox_add_record(struct buffer *records, struct bytes record);
// Takes the first record off `records`. Returns false at the end.
bool inbox_next_record(struct bytes *records, struct bytes *ret_record);

void inbox_wire_id(struct wire *wire, struct inbox_id *id);
void inbox_wire_range(struct wire *wire, struct range *range);

#endif
