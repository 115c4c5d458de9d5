// resolver.h - DNS resolution of the host names given to `agent --advertise` and `--seed`.
//
// The sandboxed network process cannot use the resolver and accepts only numeric addresses. A runner thread
// resolves the names at startup and every RESOLVER_REFRESH_MS, to follow dynamic DNS. When an address
// changes, the runner sends FRAME_ADDRESSES. A name that fails to resolve keeps its
// previous addresses.
#ifndef NODE_RUNNER_DNS_RESOLVER_H
#define NODE_RUNNER_DNS_RESOLVER_H

#include "proto/record/member_records.h"

enum {
    RESOLVER_REFRESH_MS = 30 * 1000,
    RESOLVER_RETRY_MS = 5000, // retry interval while a name fails to resolve
    RESOLVER_WAIT_MS = 1000,  // how long the agent waits for DNS before it first starts the network process
    RESOLVER_TEXT_COUNT = 4 * LIMIT_ADDRESS_COUNT_MAX,
};

struct resolver_config { // host names or addresses as given on the command line
    const char *advertise[LIMIT_ADDRESS_COUNT_MAX];
    const char *seeds[LIMIT_ADDRESS_COUNT_MAX];
    size_t advertise_count, seed_count;
};

struct resolver; // Opaque. It is freed once it has been closed and its lookup thread has exited.

// Starts resolving the names in `config`. The strings are not copied and must stay valid.
struct resolver *resolver_open(const struct resolver_config *config);
// Appends an option and a numeric address to `words` for each resolved address, and returns the number of
// words added. `words` needs RESOLVER_TEXT_COUNT free entries. The strings are valid until the next call.
size_t resolver_write(struct resolver *resolver, const char **words);
bool resolver_has_changed(struct resolver *resolver); // true if an address changed since resolver_write
void resolver_close(struct resolver *resolver);

#endif
