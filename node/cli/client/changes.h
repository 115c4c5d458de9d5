// changes.h - waits until the requests that a connection has made with `follow` are worth repeating.
#ifndef NODE_CLI_CLIENT_CHANGES_H
#define NODE_CLI_CLIENT_CHANGES_H

#include "node/cli/client/client.h"

// Like client_send(), but with `follow`, unless the agent is reached by HTTP.
void changes_follow(struct client *client, struct control_request request);
// Returns false if nothing has changed within `limit_ms`. After true, the caller must repeat all requests
// that it still follows. That is also the answer of an agent that cannot tell, as one of 1.1, or one that has
// stopped. `since_ms` is the monotonic time at which the caller began to wait: the longer ago, the more
// changes are gathered.
bool changes_wait(struct client *client, uint64_t since_ms, uint32_t limit_ms);
// The same for a caller with deadlines of its own: returns at the latest when the time waited has grown by
// half.
void changes_await(struct client *client, uint64_t since_ms);

#endif
