// support_inviter.h - fixture for join tests: an inviting node and an in-memory connection to it.
//
// The fleet (support_trust.h) has one operator, Alice, and one node, SUPPORT_NODE. The node runs a real core.
// Its writes are durable at once unless `is_disk_slow` is set. The other end of the connection is a join
// client (node/cli/setup/join_client.h).
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_INVITER_H
#define TESTS_UNIT_SUPPORT_SUPPORT_INVITER_H

#include "node/cli/setup/join_client.h"
#include "node/core/core.h"
#include "tests/unit/support/support_nodes.h"

struct inviter {
    struct support_trust trust;
    struct envelope_signer alice, node;
    struct agent_keys keys;  // the node's keys
    struct token token;      // token for the invite
    struct buffer authority; // the only authority entry, which adds Alice
    struct support_envelope node_record, node_keys, invite;
    struct core *core;
    uint64_t now_ms;
    int64_t wall_ms;
    uint64_t next_stream; // stream id for the next connection
    bool is_disk_slow;    // writes become durable only at inviter_flush()
    uint64_t written;     // ticket of the last write
    size_t record_writes;
    struct buffer replies; // owned; bytes that the core sent on the current connection
    bool has_closed;       // the core closed the current connection
    uint64_t caller;
};

// Returns a single-use invite with the label site=berlin that expires one minute after SUPPORT_WALL_MS.
struct invite inviter_invite(const struct inviter *inviter);
// A NULL `invite` selects inviter_invite()
void inviter_init(struct inviter *inviter, const struct invite *invite);
void inviter_deinit(struct inviter *inviter);
void inviter_flush(struct inviter *inviter); // reports all pending writes as durable
// Delivers a record as if loaded from the store
void inviter_load_record(struct inviter *inviter, struct bytes envelope);

// Returns deterministic agent keys derived from `number`.
struct agent_keys inviter_machine_keys(uint8_t number);
// Initializes `join_client` and opens its connection to the node.
void inviter_connect(struct inviter *inviter, struct join_client *join_client, const struct agent_keys *keys,
                     const char *name);
// Exchanges messages until the node stops replying. Returns the outcome of `join_client`, or 0 if it is still
// waiting.
int inviter_exchange(struct inviter *inviter, struct join_client *join_client);
// Single steps of inviter_exchange(): the first passes the joining node's output to the node, and the second
// returns the node's replies, which the caller frees.
void inviter_receive(struct inviter *inviter, struct join_client *join_client);
struct buffer inviter_take_replies(struct inviter *inviter);
void inviter_hang_up(struct inviter *inviter);

#endif
