// contact_history.h - since when this node has been in contact with each peer, or when it lost contact.
//
// job/evidence.h uses these times to decide what a peer may have run without this node's knowledge.
//
// A peer that has not been heard from since this node started, or woke from a long suspension, may have run
// anything in the meantime, so contact with it counts as lost only at that moment. The exception is a peer
// that had already been offline for CONTACT_STORE_MS while this node reached at least half of the fleet, or
// that was expelled. The time of its last contact is written to disk, once per absence. Otherwise one node
// that is switched off for weeks would prevent every catch-up after a power cut.
//
// Times are monotonic milliseconds. They are signed, because a stored time can precede the machine's boot.
#ifndef NODE_CORE_FLEET_MEMBERSHIP_CONTACT_HISTORY_H
#define NODE_CORE_FLEET_MEMBERSHIP_CONTACT_HISTORY_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct fleet;

#define CONTACT_META_PREFIX "contact/" // followed by the node id in hexadecimal

enum {
    CONTACT_STORE_MS = 600 * 1000,
    CONTACT_BRIEF_MS = 10 * 1000, // a shorter interruption, such as a restart of the peer, is ignored
    // An unheard peer counts as lost up to this long before our start, so that a quick restart postpones no
    // run. Only after an orderly stop may that be before the machine's boot.
    CONTACT_RESTART_MS = 5000,
    // In a large fleet a peer is probed rarely, so its last reply can be much older than its failure. The
    // failure is assumed to lie at most this long before the first suspicion of a series.
    CONTACT_SUSPICION_MS = 6000,
    CONTACT_LATE_MS = 5000,        // gossip that takes longer than this was held up by a partition
    CONTACT_SERIES_MS = 20 * 1000, // suspicions that are at most this far apart have a common cause
};

struct contact_peer {
    struct node_id id; // must be first, for sorted_by_node
    bool is_alive;
    int64_t since_ms;       // start of the latest uninterrupted contact, or 0 if there was none
    int64_t lost_ms;        // end of that contact, unless the peer is alive
    int64_t stored_wall_ms; // Unix time of the last contact as it is stored on disk, or 0
    int64_t absent_wall_ms; // Unix time at which the absence before `since_ms` began, or 0 if unknown
    int64_t message_ms;     // when the peer last sent a message over a link
    int64_t backlog_ms;     // end of this node's last catch-up on history while the peer was alive
    bool is_silent;         // the peer has failed to answer over a link since `message_ms`
    bool has_no_links;      // as the peer announces
};

struct contact_history {
    struct contact_peer *peers; // owned, sorted by id
    size_t count, capacity;
    int64_t awake_ms;        // when this node started or woke from a long suspension
    int64_t down_wall_ms;    // Unix time at which, at the earliest, the downtime before that began
    int64_t stopped_wall_ms; // Unix time of the last orderly stop, or 0
    int64_t first_suspicion_ms, last_suspicion_ms; // the latest series of suspicions
    int64_t peer_returned_ms;                      // when a node that is no worker last came into contact
    int64_t reunion_ms;                            // latest sign that an offline peer is about to return
    uint64_t rejoined_ms;  // when a peer last returned while this node lacked a majority, or 0
    uint64_t return_count; // number of times that a peer has come into contact
    struct timeout timer;  // next search for absences to store
};

struct contact_span {
    int64_t since_ms, until_ms; // until_ms is the current time while the peer is alive
    int64_t message_ms, backlog_ms;
    int64_t unnoticed_ms; // a slow profile may have hidden the loss of contact for this long before until_ms
    bool is_alive, is_silent;
    bool is_assumed; // until_ms is derived from this node's start, not from a reply of the peer
};

void contact_history_deinit(struct contact_history *history);
// Notes that this node has started, or has woken up after a suspension that peers took for its death.
void contact_history_wake(struct fleet *fleet);
// Notes the Unix time until which this node is known to have run before that.
void contact_history_note_downtime(struct fleet *fleet, int64_t since_wall_ms);
void contact_history_on_stop(struct fleet *fleet); // stores the time of an orderly stop
void contact_history_on_change(struct fleet *fleet, const struct node_id *id); // a member's state changed
// These two note that a message from the peer has arrived over a link, and that an expected one has not.
void contact_history_on_message(struct fleet *fleet, const struct node_id *id);
void contact_history_on_silence(struct fleet *fleet, const struct node_id *id);
// Notes that a peer has delivered a new event or run request that was issued at Unix time `issued_ms`.
void contact_history_on_cause(struct fleet *fleet, int64_t issued_ms);
// Notes that node `id` has renewed its alive record without a restart, or that this node is about to.
void contact_history_on_refutation(struct fleet *fleet, const struct node_id *id);
void contact_history_on_no_links(struct fleet *fleet); // notes that all live peers are silent
// Notes that peers are sending records that this node had missed, which counts up to the time `until_ms`.
void contact_history_on_catch_up(struct fleet *fleet, uint64_t until_ms);
// Has the absences stored once they are long enough. Call when the directory or a member has changed.
void contact_history_recheck(struct fleet *fleet);
void contact_history_load(struct fleet *fleet, const char *key, struct bytes value);
// Returns the Unix time from which the peer may have been offline before its latest period of contact.
int64_t contact_history_absence_start_ms(const struct fleet *fleet, const struct contact_peer *peer);
// Returns true if this node has started, woken up or regained contact with a peer since the Unix time
// `wall_ms`.
bool contact_history_has_returned_since(const struct fleet *fleet, int64_t wall_ms);
// Returns the latest period of contact with a peer.
struct contact_span contact_history_get(const struct fleet *fleet, const struct node_id *id);

#endif
