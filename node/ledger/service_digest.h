// service_digest.h - the part of a service's definition that its process depends on.
#ifndef NODE_LEDGER_SERVICE_DIGEST_H
#define NODE_LEDGER_SERVICE_DIGEST_H

#include "proto/base/ids.h"

struct definition;

// Returns a digest of what the runner applies at a start. A service restarts when it changes. The runner
// keeps it with the run, which may outlast both its definition record and the network process.
struct hash service_digest(const struct definition *definition);

#endif
