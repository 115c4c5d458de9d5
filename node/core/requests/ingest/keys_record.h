// keys_record.h - signs this node's keys record again: after damage, and to announce views.
//
// A peer announces that as soon as it is upgraded. A worker waits until all peers have, because a peer of 1.0
// would not see it afterwards. There is no way back (proto/record/authority_records.h).
#ifndef NODE_CORE_REQUESTS_INGEST_KEYS_RECORD_H
#define NODE_CORE_REQUESTS_INGEST_KEYS_RECORD_H

struct ingest;

// Signs, stores and gossips a new record if one is needed. Call after the members or the directory have
// changed.
void keys_record_update(struct ingest *ingest);

#endif
