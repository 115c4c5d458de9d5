// key_quarantine.h - announces and lifts the quarantine of restricted keys (fleet/state/quarantine.h).
//
// It is lifted by a restart of the network process, because the records that it kept out are only on disk.
#ifndef NODE_CORE_REQUESTS_INGEST_KEY_QUARANTINE_H
#define NODE_CORE_REQUESTS_INGEST_KEY_QUARANTINE_H

#include "proto/base/base.h"

struct envelope;
struct ingest;

// Call once the records on disk are loaded, and before the node announces itself.
void key_quarantine_begin(struct ingest *ingest);
// Call after the authority log has changed a key.
void key_quarantine_on_key_change(struct ingest *ingest);
// Returns true if the record is an event or run request that names a quarantined key as its signer.
bool key_quarantine_refuses(const struct ingest *ingest, const struct envelope *envelope);

#endif
