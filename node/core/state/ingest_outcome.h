// ingest_outcome.h - origin and outcome codes for ingesting a signed record.
//
// Records enter through ingest/ingest.h. These types are declared in a lower layer because intermediate
// modules (sources/custom_events.h) ingest their own record kinds and return the same codes.
#ifndef NODE_CORE_STATE_INGEST_OUTCOME_H
#define NODE_CORE_STATE_INGEST_OUTCOME_H

#include "proto/base/ids.h"

enum ingest_origin {
    INGEST_DISK,   // from the local disk; verified before it was stored
    INGEST_CLIENT, // from the control socket; may be rejected where a peer's record must be merged
    INGEST_PEER,
    INGEST_JOINING, // from a joining node; like a peer's record, but the reply waits for the disk
};

enum ingest_outcome { // 0 means that the record is new and was accepted
    INGEST_KNOWN = 1,
    INGEST_REFUSED,
    INGEST_SIGNER_UNKNOWN, // fetch the sender's authority log first
};

struct ingest_result {
    struct record_id id;
    uint64_t stamp;   // the record's stamp, for job table records
    const char *text; // why the record was rejected
    uint64_t ticket;  // ticket of the write that stores the record, or 0 if none
};

#endif
