// failure_detector.h - the failure detector: turns failed probes into suspicions, and suspicions into deaths.
//
// When a probe of a member that has answered before fails, this node signs a suspicion and sends it to all
// members, including the suspect, which can refute it with a new incarnation. Each node runs its own
// suspicion timer (gossip/suspicion.h) and marks the member dead when it expires. A member that has never
// answered is not suspected; after three failed probes it is marked dead locally until it answers. After this
// process was suspended, every member counts as never having answered.
#ifndef GOSSIP_FAILURE_DETECTOR_H
#define GOSSIP_FAILURE_DETECTOR_H

#include "gossip/members.h"
#include "gossip/probe.h"

struct gossip;

enum {
    DETECTOR_SILENCES_MAX = 3,     // failed probes before a member that never answered is marked dead
    DETECTOR_ISOLATED_COUNT = 3,   // after this many failed probes in a row, this node may be cut off
    DETECTOR_CHECK_SPREAD_MS = 20, // time per member over which checks of all members are spread
    DETECTOR_CHECK_SPREAD_MS_MAX = 10000,
    DETECTOR_FRESH = 3, // maximum age, in probe intervals, of an ack that is reported to other members
    DETECTOR_FRESH_STARTUP = 10,   // replaces DETECTOR_FRESH during bootstrap, when everything is slower
    DETECTOR_REFUTE_MS = 200,      // minimum interval between refutations
    DETECTOR_UNREAD_MS = 250,      // packets read this soon after a suspension may be stale
    DETECTOR_LARGE_LOSSES_MAX = 3, // lost large pings before the path is assumed to have a small MTU
};

#define DETECTOR_SMALL_MTU_MS (UINT64_C(600) * 1000)  // how long to send only small packets before retrying
#define DETECTOR_LONG_DEAD_MS (UINT64_C(3600) * 1000) // members dead for longer are probed a tenth as often

struct detector_ack { // an ack received for one of our pings
    struct probe_success ping;
    int64_t peer_wall_ms;
    bool is_doubted; // the peer does not trust its own clock
};

void detector_start(struct gossip *gossip);
// Returns the grace period in which a member that has not been heard from may still answer.
uint64_t detector_grace_ms(const struct gossip *gossip);
// Resets a member's timer after its state or claims changed.
void detector_reset_timer(struct gossip *gossip, struct members_node *node);
// Probes a member immediately, at address `at`, or at its best known address if `at` is NULL.
void detector_check(struct gossip *gossip, struct members_node *node, const struct address *at);
void detector_acked(struct gossip *gossip, struct members_node *node, const struct detector_ack *ack);
// Handles an ack over a stream for a ping sent at sent_ms. It proves liveness but gives no UDP address or
// round-trip time.
void detector_stream_acked(struct gossip *gossip, struct members_node *node, uint64_t sent_ms);
// Counts a packet from a member as proof of life, since it required a session with this process. This halves
// the number of pings when the whole fleet starts at once.
void detector_on_packet(struct gossip *gossip, struct members_node *node);
// Returns the maximum age of an ack that one member may report to another as proof of life (vouch for).
uint64_t detector_fresh_ms(const struct gossip *gossip);
// Handles a report by `from` that `node` sent an ack `age_ms` ago. Ignored unless `from` is trusted.
void detector_vouched(struct gossip *gossip, struct members_node *node, const struct node_id *from,
                      uint64_t age_ms);
// Emits a request to sign a suspicion of `node`.
void detector_sign_suspicion(struct gossip *gossip, const struct members_node *node);
// Handles a failed probe and frees the action's buffers.
void detector_failed(struct gossip *gossip, struct probe_action *action);
// Schedules a new alive record to refute a suspicion received from `sender`.
void detector_refute(struct gossip *gossip, const struct node_id *sender);
// Runs expired timers and periodic work.
void detector_tick(struct gossip *gossip);
uint64_t detector_deadline_ms(const struct gossip *gossip);
// Extends the pending probes after the local event loop was late.
void detector_late(struct gossip *gossip);
// Schedules a probe of every member after this node's address changed.
void detector_moved(struct gossip *gossip);
// Marks all members as unconfirmed after this process was suspended.
void detector_gap(struct gossip *gossip);

#endif
