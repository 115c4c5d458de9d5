// key_quarantine.h - announces and lifts the quarantine of restricted keys (fleet/state/quarantine.h).
//
// It is lifted by a restart of the network process, which then derives all that was left out.
#ifndef NODE_CORE_REQUESTS_INGEST_KEY_QUARANTINE_H
#define NODE_CORE_REQUESTS_INGEST_KEY_QUARANTINE_H

#include "proto/base/base.h"

struct ingest;
struct node_id;
struct self;

// Call once the signed records on disk are loaded, and before any job is updated. Further calls do nothing.
void key_quarantine_begin(struct ingest *ingest);
// Call after the authority log has changed a key.
void key_quarantine_on_key_change(struct ingest *ingest);
// Returns why a record of `signer` from a client or worker is refused, or NULL.
const char *key_quarantine_find_refusal(const struct self *self, const struct node_id *signer);

#endif
