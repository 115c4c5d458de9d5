// probe.h - SWIM probing: direct pings, indirect pings through helpers, and a stream fallback.
//
// One member is probed per interval, in shuffled round-robin order, so each is probed within 2 N - 1
// intervals (Das et al. 2002, section 4.3). If the ping times out, three helpers are asked to ping the
// target. The ping is also repeated as a small packet to another address, and over a stream in case UDP is
// blocked. Any ack ends the probe; otherwise the failure goes to the failure detector
// (gossip/failure_detector.h). Helpers that get no answer return a signed suspicion, which is used only if
// the probe fails. A stream may first have to connect, so its ack is still accepted for a while after the
// failure. A member that has never answered may still be starting, so its first timeout causes only one more
// ping. When the local event loop lags, timeouts are extended, since peers may share the busy machine.
//
// A member that is known to answer only over a stream or through a relay (gossip/routes.h) is pinged that way
// together with the direct ping. If three helpers find nothing, the probe searches for a relay by asking all
// members, because the only node that reaches the target may be one among many. Searches are rate limited.
//
// Besides the regular round there are checks (immediate probes of unconfirmed, moved or doubtful members) and
// contacts (a single ping to a dead member).
//
// The module does no I/O: probe_next returns the packets to send and the failures.
#ifndef GOSSIP_PROBE_H
#define GOSSIP_PROBE_H

#include "gossip/members.h"
#include "gossip/random.h"
#include "proto/base/rate_limiter.h"

enum {
    PROBE_HELPER_COUNT = 3,
    PROBE_HURRY_COUNT = 4,        // see probe_hurry()
    PROBE_SEARCH_COUNT_MAX = 128, // members asked in one search for a relay
    PROBE_SEARCH_MS = 5000,       // one search is allowed per this much time,
    PROBE_SEARCH_BURST = 4,       // and this many may be saved up
    PROBE_LOSSY_FACTOR = 3,     // while packets are being lost, a relay is asked for this many times as long
    PROBE_TIMEOUT_MS_MIN = 100, // lower bound of the direct ping timeout
    PROBE_INDIRECT_MS_MIN = 300,
    PROBE_PENDING_COUNT_MAX = 4096,
    // A ping sent over a stream may be answered after its probe has ended. This many such pings are
    // remembered, so that their late acks still count.
    PROBE_LATE_COUNT_MAX = 32,
    PROBE_LAG_FACTOR = 8,     // timeouts are extended by this multiple of the local event loop lag
    PROBE_LAG_HALF_MS = 1000, // the recorded event loop lag is halved after this time
    // Probes older than this get no extra time when our event loop lags, so that a lagging node still detects
    // failures
    PROBE_EXTEND_MS = 10000,
};

enum probe_kind { PROBE_ROUND, PROBE_CHECK, PROBE_CONTACT };

struct probe_suspicion {
    struct node_id from;  // the helper that sent the record
    struct buffer record; // owned; not verified yet
};

struct probe_pending {
    struct node_id target;
    enum probe_kind kind;
    uint32_t sequence, small_sequence; // sequence numbers of the first ping and of the retry
    bool is_large;                     // the first ping exceeded PACKET_SMALL_SIZE_MAX
    bool is_indirect;     // the direct ping has timed out, and other members were asked to ping the target
    bool is_repeated;     // a small ping has been sent as well
    uint64_t streamed_ms; // time of the ping over a stream, or 0 if none was sent
    uint64_t sent_ms;
    int64_t sent_wall_ms;
    uint64_t deadline_ms; // end of the current phase (direct or indirect)
    uint64_t search_ms;   // time at which to search for a relay, or 0 if no search is planned
    uint64_t repeat_ms;   // time at which to ask the target's relay again, or 0
    struct address pinged[2];
    struct node_id helpers[PROBE_HELPER_COUNT];
    size_t helper_count;
    // Owned; signed suspicions from the members that pinged the target for us without success
    struct probe_suspicion suspicions[PROBE_HELPER_COUNT];
    size_t suspicion_count;
};

enum probe_action_kind { PROBE_PING, PROBE_PING_REQ, PROBE_STREAM, PROBE_FAILED };

struct probe_action {
    enum probe_action_kind kind;
    struct node_id target;
    struct node_id helper;  // for PROBE_PING_REQ
    uint32_t sequence;      // for PROBE_PING, PROBE_PING_REQ and PROBE_STREAM
    uint16_t wait_ms;       // for PROBE_PING_REQ: how long we wait for the helper, or 0 for no NACK
    struct address address; // for PROBE_PING
    bool is_retry;          // for PROBE_PING: this ping is a retry and must be sent as a small packet
    uint64_t sent_ms;       // for PROBE_FAILED: when the probe began
    enum probe_kind probe;  // for PROBE_FAILED: kind of the failed probe
    struct probe_suspicion suspicions[PROBE_HELPER_COUNT]; // for PROBE_FAILED; the caller must free them
    size_t suspicion_count;
};

struct probe_late {
    struct node_id target;
    uint32_t sequence;
    uint64_t streamed_ms;
};

struct probe {
    struct members *members; // borrowed
    struct random *random;   // borrowed
    uint64_t interval_ms;
    uint32_t sequence;
    uint64_t backoff_ms;           // set by the caller from overload.h
    uint64_t patience_ms;          // an attached worker's extra time for a probe (gossip/roster.h)
    uint64_t lag_ms, lag_since_ms; // recent event loop lag, and when it was recorded
    uint64_t next_ms;              // time of the next round-robin probe
    bool is_on_demand;             // the round runs only after probe_hurry(), as on an attached worker
    unsigned hurry_count;          // remaining probes at the pace of the lan profile
    uint64_t slow_ms;              // earliest time of the next round-robin probe of a slow member
    struct rate_limiter searches;
    struct node_id *order; // owned; shuffled probe order of the current round
    size_t order_count;
    size_t order_capacity;
    size_t order_next;
    struct probe_pending *pending; // owned
    size_t pending_count;
    size_t pending_capacity;
    struct probe_late late[PROBE_LATE_COUNT_MAX]; // ring buffer
    size_t late_next;
    struct probe_action *actions; // owned
    size_t action_count;
    size_t action_capacity;
    size_t action_next;
};

void probe_init(struct probe *probe, struct members *members, struct random *random, uint64_t interval_ms,
                uint64_t now_ms);
void probe_deinit(struct probe *probe);

struct probe_time {
    uint64_t now_ms;
    int64_t wall_ms;
};

// Starts the next round-robin probe if it is due, and handles timeouts.
void probe_tick(struct probe *probe, struct probe_time time);
uint64_t probe_deadline_ms(const struct probe *probe);
// Makes the next PROBE_HURRY_COUNT round-robin probes a second apart, whatever the profiles. Call when this
// node needs replies soon: its peers' clocks and digests, or proof that it is not cut off.
void probe_hurry(struct probe *probe, uint64_t now_ms);
// Returns the time allowed for a whole probe of this member, with direct and indirect pings.
uint64_t probe_limit_ms(const struct probe *probe, const struct members_node *node);
// Returns the timeout of a direct ping to this member.
uint64_t probe_timeout_ms(const struct probe *probe, const struct members_node *node);
// Probes a member now, at address `at`, or at its best known address if `at` is NULL. Does nothing if a probe
// is pending or no address is known.
void probe_start(struct probe *probe, struct members_node *node, enum probe_kind kind, struct probe_time time,
                 const struct address *at);
// Cancels the pending probe of `target`, for example because the member restarted.
void probe_cancel(struct probe *probe, const struct node_id *target);
// Cancels the pending probe of `target` unless it was sent to `address`.
void probe_cancel_elsewhere(struct probe *probe, const struct node_id *target, const struct address *address);
bool probe_is_pending(const struct probe *probe, const struct node_id *target);
// Inserts a new member at a random position among the members that are still to be probed in the current
// round.
void probe_insert(struct probe *probe, const struct node_id *id);
// Records that the local event loop was `lag_ms` late.
void probe_lag(struct probe *probe, uint64_t lag_ms, uint64_t now_ms);
// Restarts the timeouts of pending probes after a local delay, since their acks may be waiting unread. Probes
// older than PROBE_EXTEND_MS are not extended.
void probe_extend(struct probe *probe, uint64_t now_ms);
// Cancels all pending probes without reporting failures, for example after a suspension.
void probe_cancel_all(struct probe *probe, uint64_t now_ms);
// Reports that a ping to `target` could not be sent, so that other members are asked to ping it immediately.
void probe_send_failed(struct probe *probe, const struct node_id *target, uint64_t now_ms);

// Repeats the pending probe of `target`, if any, over a stream. Called when the member pings us that way.
void probe_stream(struct probe *probe, const struct node_id *target, uint64_t now_ms);
// Asks `helper` to ping the target of the pending probe too. Does nothing if there is no such probe or it has
// all its helpers.
void probe_add_helper(struct probe *probe, const struct node_id *target, const struct node_id *helper,
                      uint64_t now_ms);

struct probe_success {
    uint64_t sent_ms;
    int64_t sent_wall_ms;
    struct address pinged; // the address that the answered ping was sent to
    bool was_large;        // the first ping was large
    bool is_large_lost;    // the large ping was lost, and only its small retry was answered
};

// Records that the ping with this sequence number was sent as a large packet.
void probe_mark_large(struct probe *probe, uint32_t sequence);

// Handles an ack. Returns true and ends the probe if the ack matches a pending ping to `from`.
bool probe_acked(struct probe *probe, const struct node_id *from, uint32_t sequence,
                 struct probe_success *ret_success);
// Handles an ack received over a stream. Returns true, and ends any pending probe, if it matches a stream
// ping.
bool probe_stream_acked(struct probe *probe, const struct node_id *from, uint32_t sequence,
                        uint64_t *ret_sent_ms);
// Returns the pending probe with this sequence number, or NULL. The pointer is valid until a probe starts or
// ends.
const struct probe_pending *probe_find(const struct probe *probe, uint32_t sequence);
// Ends the pending probe with this sequence number, because a relay has delivered the target's proven ack.
void probe_proven(struct probe *probe, uint32_t sequence);
// Handles an unproven report that the target answered a ping that `from` sent on our behalf. Returns true,
// ends the probe and sets *ret_target if `from` is one of the probe's helpers.
bool probe_relayed(struct probe *probe, const struct node_id *from, uint32_t sequence,
                   struct node_id *ret_target);
// Handles a NACK, which says that the target did not answer a ping that `from` sent on our behalf.
// `suspicion` is the signed suspicion that it carried, or empty.
void probe_nacked(struct probe *probe, const struct node_id *from, uint32_t sequence, struct bytes suspicion);

// Pops the next action. Returns false if there is none.
bool probe_next(struct probe *probe, struct probe_action *ret_action);
uint32_t probe_next_sequence(struct probe *probe);

#endif
