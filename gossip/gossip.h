// gossip.h - public interface of the SWIM gossip protocol: membership, failure detection and rumor
// dissemination.
//
// Like the core, this is a state machine without I/O. The caller feeds in the time, received packets and
// signed records, then drains the outputs:
//
//   gossip_advance(gossip, now_ms, wall_ms, gap_ms);       // first, on every event
//   gossip_receive(gossip, &from, &address, packet);       // a decrypted datagram; or gossip_add_*(), ...
//   while (gossip_next_output(gossip, &output)) ...;        // until there are no more
//   gossip_deadline_ms(gossip);                             // latest time for the next gossip_advance
//
// The caller handles encryption, handshakes and signatures. It passes in only packets from authenticated
// peers and verified records from fleet members. A request to sign comes out as an output, and the signed
// record goes back in.
//
// Probes (gossip/probe.h) detect unresponsive members, the failure detector (gossip/failure_detector.h)
// declares them dead, rumors (gossip/rumor_queue.h) spread updates, and fingerprints in pings reveal missed
// updates (gossip/digest_mismatch.h). Of Lifeguard's local health awareness, only one rule is implemented: a
// node that was suspended or late suspects no one. Members that cannot be reached directly are probed over
// streams or through relays (gossip/routes.h). Members with a slow profile have monitors (gossip/monitors.h).
#ifndef GOSSIP_GOSSIP_H
#define GOSSIP_GOSSIP_H

#include "gossip/member_claims.h"
#include "gossip/random.h"
#include "gossip/rumor_queue.h"

struct gossip;

enum {
    // Pace of the probes that resolve a doubt, such as those after a start. It is the same in all profiles.
    GOSSIP_RETRY_MS = 1000,
    GOSSIP_ROUND_MS = 200, // interval between gossip rounds
    GOSSIP_FAN_OUT = 3,    // members contacted per round
    // A node's alive record changes several times during startup, and every node must verify each version.
    // Changes are therefore batched, with increasing delays.
    GOSSIP_STARTING_MS = 10000,
    GOSSIP_FIRST_SIGN_MS = 50,
    GOSSIP_UNREADY_MS = 1000, // maximum time to wait for gossip_renew() before signing the first alive record
    GOSSIP_RENEW_MS = 1000,
    GOSSIP_RENEW_MEMBER_MS = 50, // added to the signing delay GOSSIP_RENEW_MS for each member of the fleet
    // Delay before a minor change to the alive record is signed, per member of the fleet. Jitter may double
    // it.
    GOSSIP_LATER_MEMBER_MS = 250,
    GOSSIP_GAP_MS = 1000, // If this process is suspended for longer, it must hear from every member again.
    GOSSIP_LATE_MS = 250, // if the event loop is delayed by more than this, probe timeouts are extended
    GOSSIP_FIRST_CONTACT_MS = 100, // maximum delay after startup before the first seed address is contacted
    GOSSIP_SEED_COUNT_MAX = 64,
};

#define GOSSIP_NOT_VOUCHED UINT64_MAX
#define GOSSIP_FORGET_MS   (UINT64_C(35) * 24 * 3600 * 1000) // how long members that died or left stay listed

// Gets a secret key that only this node and `peer` know, one for each direction: from this node to the peer
// if `is_sending`, else from the peer to this node. Returns false if the peer's public key is unknown.
typedef bool gossip_pair_key(void *context, const struct node_id *peer, bool is_sending,
                             struct hash *ret_key);

struct gossip_options {
    struct node_id self;
    uint8_t seed[RANDOM_SEED_SIZE]; // random seed for this process
    enum profile profile;
    uint64_t now_ms;
    int64_t wall_ms;
    gossip_pair_key *pair_key; // authenticates relayed acks; if NULL, none can be proven
    void *pair_key_context;
    members_role_of *role_of; // if NULL, all members are peers
    void *role_context;
};

struct gossip *gossip_new(const struct gossip_options *options) WARN_UNUSED;
void gossip_free(struct gossip *gossip);

// Sets the current time and runs expired timers. `gap_ms` is how long the process was stopped or suspended,
// if the caller knows. Missed deadlines are detected here as well.
void gossip_advance(struct gossip *gossip, uint64_t now_ms, int64_t wall_ms, uint64_t gap_ms);
// Returns the time by which gossip_advance() must be called, or UINT64_MAX for never.
uint64_t gossip_deadline_ms(const struct gossip *gossip);
void gossip_receive(struct gossip *gossip, const struct node_id *from, const struct address *address,
                    struct bytes packet);
// Handles a packet received over a stream authenticated as `from`.
void gossip_receive_stream(struct gossip *gossip, const struct node_id *from, struct bytes packet);
// Reports that any message arrived over a stream authenticated as `from`. `via` is the node that relays the
// stream, or zero. Only a direct stream is evidence that the member is alive, because a relay can hold
// messages back. Call before gossip_receive_stream().
void gossip_stream_active(struct gossip *gossip, const struct node_id *from, const struct node_id *via);
// Reports whether a direct stream to the member is open.
void gossip_set_linked(struct gossip *gossip, const struct node_id *id, bool has_link);
// Reports that a packet to this node could not be sent (no route, or rejected by the kernel).
void gossip_send_failed(struct gossip *gossip, const struct node_id *to);
// Probes a member that is considered alive, unless it has answered within GOSSIP_RETRY_MS.
void gossip_check(struct gossip *gossip, const struct node_id *id);
// Applies the roles that `role_of` returns now. An attached worker forgets the other workers.
void gossip_update_roles(struct gossip *gossip);
// Returns the home of this node if it is an attached worker and a peer answers, or else zero.
const struct node_id *gossip_home(const struct gossip *gossip);

// A verified membership record: from a peer, from storage or just signed locally.
struct gossip_record {
    struct node_id signer;
    struct bytes envelope;
    struct node_id from; // member that sent the record, or zero if it was stored or signed locally
    bool is_repair;      // the record came from a sync with a peer or from disk, not from gossip
    // How long ago `from` last heard from the member that the record is about, or GOSSIP_NOT_VOUCHED if it
    // did not say
    uint64_t vouched_ms;
};

// Returns true if this exact record is already stored and its member is not suspected, so the caller can skip
// verifying it. In that case, also applies the sender's report of when the member last answered.
bool gossip_has_record(struct gossip *gossip, const struct gossip_record *record);
// These apply a verified record. Each returns 0 if the record was new, else a CLAIMS_* outcome.
int gossip_add_alive(struct gossip *gossip, const struct gossip_record *record,
                     const struct member_alive *alive);
int gossip_add_leave(struct gossip *gossip, const struct gossip_record *record,
                     const struct member_leave *leave);
int gossip_add_suspicion(struct gossip *gossip, const struct gossip_record *record,
                         const struct member_suspicion *suspicion);

// Adds a member learned from an admission or invite, with an address to try.
void gossip_add_contact(struct gossip *gossip, const struct node_id *id, const struct address *address);
// Sets the number of nodes that have joined the fleet, including this one. In a new fleet this can far exceed
// the number of members that gossip has discovered.
// Attached workers other than this node are counted separately.
void gossip_set_admitted(struct gossip *gossip, size_t count, size_t attached_count);
// Adds a seed address, or makes it the newest. Beyond GOSSIP_SEED_COUNT_MAX, drops the oldest and returns
// true.
bool gossip_add_seed(struct gossip *gossip, const struct address *address, struct address *ret_dropped);
// Marks an expelled node as having left the fleet.
void gossip_expel(struct gossip *gossip, const struct node_id *id);
// Schedules the signing of a new alive record for this node, because the information in it has changed.
void gossip_renew(struct gossip *gossip);
// Like gossip_renew(), but with a long delay, so that minor changes do not slow down a starting fleet.
void gossip_renew_later(struct gossip *gossip);
// Like gossip_renew(), but without delay. Used when this node's current alive record is wrong, or when
// another machine with the same key has signed one.
void gossip_refute(struct gossip *gossip);
// Like gossip_refute(), for an address change. Also pings every member soon to announce the new addresses.
void gossip_moved(struct gossip *gossip);

// Sets how many more jobs this node could start now. The value is sent to peers with every ping and ack.
void gossip_set_free_slots(struct gossip *gossip, size_t count);
// Records how many more runs a member can start, as learned outside gossip. The member's next ping overwrites
// the value.
void gossip_set_peer_slots(struct gossip *gossip, const struct node_id *id, uint8_t count);

// These set the local digests that are compared with those of peers.
void gossip_set_table(struct gossip *gossip, const struct packet_fingerprint *table);
void gossip_set_authority(struct gossip *gossip, uint64_t number, const struct hash *head);

// Queues an application rumor (class RUMOR_APP or above). Returns 0, RUMOR_TOO_LARGE or RUMOR_KNOWN.
int gossip_spread(struct gossip *gossip, const struct rumor_input *rumor);
// Sends an application rumor once, to one member only. It is dropped if it exceeds a packet.
void gossip_send_to(struct gossip *gossip, const struct node_id *to, uint8_t class, struct bytes data);
// Stops gossiping individual updates for a few rounds and syncs with random peers instead. Call when too many
// updates arrive at once.
void gossip_flood(struct gossip *gossip);
bool gossip_is_flooded(const struct gossip *gossip);

enum gossip_output_kind {
    GOSSIP_SEND,       // encrypt `data` for `node` and send it to `address` or over the stream
    GOSSIP_CONTACT,    // call the seed at `address`, also by stream if `over_stream`; then gossip_add_contact
    GOSSIP_SIGN_ALIVE, // sign an alive record with `incarnation` and pass it to gossip_add_alive
    GOSSIP_SIGN_SUSPICION, // sign `suspicion` and pass it to gossip_add_suspicion
    GOSSIP_DELIVER, // `node` gossiped `data` of `class`; if it is a membership record, verify and add it
    GOSSIP_CHANGED, // member `node` has changed or was removed
    GOSSIP_DIFFERS, // the digest of `what` on `node` keeps differing from ours; sync with that node
    GOSSIP_CLONE,   // `data` is a current alive record that another machine signed with our key
    GOSSIP_ROSTER_CHANGED, // send every peer the entries of roster_next_change()
    GOSSIP_ROSTER_DIFFERS, // ask `node` for the list of its workers
    GOSSIP_SETTLED,        // every member has answered or timed out since this process started or resumed
};

enum gossip_what { GOSSIP_MEMBERS, GOSSIP_TABLE, GOSSIP_AUTHORITY, GOSSIP_WHAT_COUNT };

struct gossip_output {
    enum gossip_output_kind kind;
    struct node_id node;
    struct address address;
    bool over_stream;
    // `address` may belong to another machine with the key of `node`, so do a handshake first
    bool is_elsewhere;
    struct bytes data; // valid until the next call of gossip_next_output
    uint8_t class;
    uint64_t vouched_ms;
    uint64_t incarnation;
    struct member_suspicion suspicion;
    enum gossip_what what;
};

bool gossip_next_output(struct gossip *gossip, struct gossip_output *ret_output);

// Returns the member list for reading. The gossip instance keeps ownership.
const struct members *gossip_members(const struct gossip *gossip);
const struct members_node *gossip_find(const struct gossip *gossip, const struct node_id *id);
// Returns the age of the last known ack from `node`, or GOSSIP_NOT_VOUCHED if there is no recent one.
uint64_t gossip_vouch_ms(const struct gossip *gossip, const struct members_node *node);
// Returns true if `member` answers this node's probes only through another member, and sets *ret_relay to
// that member, which is then live. Returns false if the direct path works or no relay is known.
bool gossip_relay_hint(const struct gossip *gossip, const struct node_id *member, struct node_id *ret_relay);
// Returns true if probes have recently needed retries, so that replies over streams may be seconds late.
bool gossip_is_lossy(const struct gossip *gossip);
bool gossip_is_settled(const struct gossip *gossip);
// Returns true if some peer's digest of `what` has equalled ours since this process started or resumed.
bool gossip_was_equal(const struct gossip *gossip, enum gossip_what what);
// Returns true if a member that has not left is known to have our current job table.
bool gossip_is_shared(const struct gossip *gossip);
// If no peer is known to have our job table yet, makes this node sync immediately with the next peer whose
// digest differs.
void gossip_share(struct gossip *gossip);
// Returns true if the member has not been heard from yet but is still within its grace period.
bool gossip_is_awaited(const struct gossip *gossip, const struct members_node *node);
// Returns true if several probes in a row have failed, which suggests that this node is cut off.
bool gossip_is_isolated(const struct gossip *gossip);
// Returns true if the fleet has other members, but none of them is both known to be alive and aware of this
// node's address.
bool gossip_is_alone(const struct gossip *gossip);

struct gossip_clock {
    int64_t offset_ms; // median of the peers' wall clocks minus ours
    uint64_t uncertainty_ms;
    size_t peer_count;       // number of peers in the median, excluding this node; 0 if there is no estimate
    size_t unmeasured_count; // reachable peers that trust their clocks, but whose offset is not measured yet
};

// Returns the median clock offset of the peers that are known to be alive and trust their own clocks. If any
// of these peers is synchronized to a time source, only the synchronized ones count. This node counts too,
// with offset zero, unless `is_outsider` is set or peers are synchronized and this node is not. For an even
// count, the middle value closer to `near_ms` is used.
struct gossip_clock gossip_clock(const struct gossip *gossip, bool is_outsider, int64_t near_ms);
// Discards all clock offset measurements. Call after the local wall clock was set.
void gossip_forget_clocks(struct gossip *gossip);

#endif
