// failure_detector.h - the failure detector: turns failed probes into suspicions, and suspicions into deaths.
//
// When a probe of a member that has answered before fails, this node signs a suspicion and sends it to all
// members, including the suspect, which can refute it with a new incarnation. Each node runs its own
// suspicion timer (gossip/suspicion_timeout.h) and marks the member dead when it expires. A member that has
// never answered is not suspected; after three failed probes it is marked dead locally until it answers.
// Any ack or stream data from a suspect restarts its timer. Where a refutation may be slow to arrive, because
// it needs a stream or a relay, each node probes the suspect itself once per interval.
// After this process was suspended, every member counts as never having answered.
//
// A node that is cut off from a large fleet suspects members locally: it signs nothing, keeps probing them,
// and accepts an ack in place of a refutation. Signed suspicions would spread when the partition ends, and
// every node would have to verify a refutation from every other.
#ifndef GOSSIP_FAILURE_DETECTOR_H
#define GOSSIP_FAILURE_DETECTOR_H

#include "gossip/members.h"
#include "gossip/probe.h"

struct gossip;

enum {
    DETECTOR_SILENCES_MAX = 3, // failed probes before a member that never answered is marked dead
    // After this many failed probes in a row, this node assumes that it may be cut off
    DETECTOR_ISOLATED_COUNT = 3,
    DETECTOR_CUT_OFF_COUNT = 6, // after this many, a node of a large fleet suspects members only locally
    DETECTOR_LARGE_COUNT = 64,  // a fleet with more members is large
    // When all members must be probed, the probes are spread over this much time per member.
    DETECTOR_CHECK_SPREAD_MS = 20,
    DETECTOR_CHECK_SPREAD_MS_MAX = 10000,
    DETECTOR_FRESH = 3, // maximum age, in seconds, of an ack that is reported to other members
    // Used instead of DETECTOR_FRESH at startup, when all nodes respond more slowly
    DETECTOR_FRESH_STARTUP = 10,
    DETECTOR_REFUTE_MS = 200, // minimum interval at which this node refutes claims that it may be dead
    // Packets read this soon after this process resumes may have waited in the socket, so they do not prove
    // that the sender is alive.
    DETECTOR_UNREAD_MS = 250,
    // A suspect that is reached over a stream gets at least this multiple of the current stream delay. It is
    // large because each further retransmission doubles the delay.
    DETECTOR_STREAM_FACTOR = 25,
    DETECTOR_STREAM_MS_MAX = 20000,
    DETECTOR_LARGE_LOSSES_MAX = 3, // lost large pings before the path is assumed to have a small MTU
};

// How long to send only small packets before large ones are tried again
#define DETECTOR_SMALL_MTU_MS (UINT64_C(600) * 1000)
// Members that have been dead for longer than this are probed a tenth as often
#define DETECTOR_LONG_DEAD_MS (UINT64_C(3600) * 1000)
// How long after startup a node that has not heard of every admitted node contacts one seed per interval
#define DETECTOR_SEED_SEARCH_MS (UINT64_C(120) * 1000)

struct detector_ack { // an ack received for one of our pings
    struct probe_success ping;
    int64_t peer_wall_ms;
    bool is_doubted; // the peer does not trust its own clock
};

void detector_start(struct gossip *gossip);
// Returns the grace period in which a member that has not been heard from may still answer.
uint64_t detector_grace_ms(const struct gossip *gossip);
// Reschedules a member's next probe or suspicion timeout after its state or its signed records changed.
void detector_reset_timer(struct gossip *gossip, struct members_node *node);
// Probes a member immediately, at address `at`, or at its best known address if `at` is NULL.
void detector_check(struct gossip *gossip, struct members_node *node, const struct address *at);
void detector_acked(struct gossip *gossip, struct members_node *node, const struct detector_ack *ack);
// Handles an ack that arrived over a stream connection, for a ping sent at `sent_ms`. Such an ack proves that
// the member is alive, but gives no UDP address or round-trip time. `is_awaited` is true if the ack ended a
// probe.
void detector_stream_acked(struct gossip *gossip, struct members_node *node, uint64_t sent_ms,
                           bool is_awaited);
// Handles a proven ack that `relay` delivered, for a probe that began at `sent_ms`.
void detector_relayed(struct gossip *gossip, struct members_node *node, const struct node_id *relay,
                      uint64_t sent_ms);
// Treats any packet from a member as proof that it is alive, since the packet could only be sent after a
// handshake with this process. This halves the number of pings when the whole fleet starts at once.
void detector_on_packet(struct gossip *gossip, struct members_node *node);
// Returns the maximum age of an ack that one member may report to another as proof of life (vouch for).
uint64_t detector_fresh_ms(const struct gossip *gossip);
// Handles a report by `from` that `node` sent an ack `age_ms` ago. The report is ignored unless `from` is
// itself known to be alive.
void detector_vouched(struct gossip *gossip, struct members_node *node, const struct node_id *from,
                      uint64_t age_ms);
// Asks the caller, through the output queue, to sign a statement that `node` may be dead (a suspicion).
void detector_sign_suspicion(struct gossip *gossip, const struct members_node *node);
// Handles a failed probe and frees the action's buffers.
void detector_failed(struct gossip *gossip, struct probe_action *action);
// Called when `sender` reports that this node is suspected of being dead. Schedules the signing of a new
// alive record, which refutes the suspicion.
void detector_refute(struct gossip *gossip, const struct node_id *sender);
// Runs expired timers and periodic work.
void detector_tick(struct gossip *gossip);
uint64_t detector_deadline_ms(const struct gossip *gossip);
// Extends the timeouts of the pending probes after this process's event loop was delayed.
void detector_late(struct gossip *gossip);
// Schedules a probe of every member after this node's address changed.
void detector_moved(struct gossip *gossip);
// Forgets which members are known to be alive, so that each must be heard from again. Called after this
// process was suspended.
void detector_gap(struct gossip *gossip);

#endif
