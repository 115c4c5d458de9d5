// rumor_queue.h - the broadcast queue: rumors waiting to be gossiped, with send counts and priorities.
//
// A rumor is opaque bytes with a class and a key, and replaces any older rumor with the same class and key.
// It is dropped after O(log N) sends, which reaches all nodes with high probability (Demers et al. 1987, Karp
// et al. 2000). Anti-entropy repairs what is missed.
// Packets are filled with suspicions and leaves first, then alive claims, then application rumors; within
// each group the least-sent and then the newest go first. While application rumors are waiting, half of the
// packet is reserved for them, so that membership churn cannot starve job updates (memberlist issue 299).
#ifndef GOSSIP_RUMOR_QUEUE_H
#define GOSSIP_RUMOR_QUEUE_H

#include "proto/peer/gossip_packet.h"

// Types of gossip messages (rumors). Values below RUMOR_APP are for the membership protocol; the application
// uses RUMOR_APP and above.
enum rumor_class { RUMOR_ALIVE = 1, RUMOR_LEAVE, RUMOR_SUSPICION, RUMOR_APP = 16 };

enum {
    RUMOR_TOO_LARGE = 1, // the data exceeds RUMOR_SIZE_MAX; announce the record by id instead
    RUMOR_KNOWN,         // an identical rumor is already queued
};

enum {
    // Largest rumor. One byte of a packet item is reserved, because an alive record is prefixed with how long
    // ago the sender heard from that member.
    RUMOR_SIZE_MAX = PACKET_ITEM_SIZE_MAX - 1,
    // Once this many application rumors are queued, updates are spread by syncing with peers instead of by
    // gossip (packet_builder_flood).
    RUMOR_FLOOD_COUNT = 256,
    // When the queue is full, the most-sent rumor of the lowest-priority group is evicted
    RUMOR_COUNT_MAX = 8192,
    RUMOR_SENDS_MAX = 32,
    RUMOR_AGE_MS_MAX = 10000, // older rumors are dropped whatever their send count
};

struct rumor {
    uint8_t class;
    bool urgent, is_vital;
    struct hash key;
    struct node_id source; // peer that sent us the rumor, or zero if it originated here
    struct buffer data;    // owned
    uint64_t added_ms;
    unsigned sends;
    uint64_t serial; // sequence number in order of insertion
    uint64_t pick;   // value of the counter rumors.picks when this rumor was last put into a packet
    struct rumor *newer, *older; // links in its rumor_list
};

enum rumor_group { RUMOR_GROUP_URGENT, RUMOR_GROUP_ALIVE, RUMOR_GROUP_APP, RUMOR_GROUP_COUNT };

struct rumor_list { // list of the rumors that have the same priority group and the same send count
    struct rumor *newest, *oldest;
    struct rumor *last; // the rumor inserted last, where the search for the next position starts; may be NULL
};

struct rumors {
    struct rumor **index; // owned; sorted by class, then key
    size_t count;
    size_t capacity;
    size_t group_count[RUMOR_GROUP_COUNT];
    struct rumor_list lists[RUMOR_GROUP_COUNT][RUMOR_SENDS_MAX + 1];
    size_t unsent_urgent_count; // urgent rumors that have not been sent yet
    uint64_t serial;
    uint64_t urgent_serial; // incremented for each urgent rumor added
    uint64_t picks;         // incremented for each recipient that rumors are selected for
};

struct rumor_input {
    uint8_t class;
    struct hash key;
    struct bytes data;   // copied; at most RUMOR_SIZE_MAX
    struct node_id from; // peer that sent us the rumor, or zero if it originated here
    bool urgent;         // send the rumor immediately instead of waiting for the next gossip round
    // Gossip this rumor even while other updates are spread by syncing, because a sync would not deliver it
    bool is_vital;
};

void rumor_deinit(struct rumors *rumors);
// Queues a rumor, replacing an older one and resetting its send count. Returns 0, RUMOR_TOO_LARGE or
// RUMOR_KNOWN.
int rumor_add(struct rumors *rumors, const struct rumor_input *input, uint64_t now_ms);
void rumor_remove(struct rumors *rumors, uint8_t class, const struct hash *key);
// Removes all queued suspicions of `target`, after a newer record signed by that member has made them
// obsolete.
void rumor_remove_suspicions(struct rumors *rumors, const struct node_id *target);
// Called when a peer sends us a rumor that is already queued here. Counts this as one of our own sends,
// because it shows that the rumor is already spreading.
void rumor_received(struct rumors *rumors, uint8_t class, const struct hash *key);
void rumor_drop_app(struct rumors *rumors); // Drops all application rumors except those marked `is_vital`.
void rumor_expire(struct rumors *rumors, uint64_t now_ms);
struct rumor *rumor_find(const struct rumors *rumors, uint8_t class, const struct hash *key);
// Builds the key of a membership rumor: the member's id, followed by the accuser's id for a suspicion.
struct hash rumor_key(const struct node_id *about, const struct node_id *by);

// Returns how many times each rumor is sent before it is dropped: 4 * ceil(log10(live_count + 1)), but at
// least 8, because a member misses the rumor with probability e^-sends. In a small fleet the result is
// limited to three sends per other member.
unsigned rumor_sends_needed(size_t live_count);

// Returns false if `to` has the rumor already, because it sent it or the rumor is its own alive record.
bool rumor_is_for(const struct rumor *rumor, const struct node_id *to);
size_t rumor_wire_size(const struct rumor *rumor); // bytes that the rumor takes in a packet

struct rumor_plan {
    struct node_id to;  // the recipient; its own alive record and rumors that came from it are skipped
    size_t space_bytes; // space available for items, including their overhead
    unsigned sends_needed;
    bool is_own_only;  // skip the rumors that came from other nodes
    bool is_continued; // this is a further packet to the same recipient, so skip rumors already selected
};

// rumor_pick() selects rumors for one packet, counts them as sent and calls `put` for each. It returns how
// many it selected.
typedef void rumor_put(void *context, const struct rumor *rumor);
size_t rumor_pick(struct rumors *rumors, const struct rumor_plan *plan, rumor_put *put, void *context);

#endif
