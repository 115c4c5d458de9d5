// members.h - the SWIM member list: all nodes of the fleet and their states as seen by this node.
//
// Members are sorted by id, so all nodes iterate alike. States are decided locally; a member's signed claims
// about itself arrive through gossip/member_claims.h. Two flags are separate from the state. `answered` means
// that the member has acknowledged one of our probes, by any route, since this process started or resumed.
// `confirmed` also accepts a recent ack reported by a trusted member. Only members that have answered can be
// suspected, and only confirmed members count as owners or replicas.
//
//            signed suspicion                              suspicion timer expires
//   ALIVE ----------------------------------------> SUSPECT ---------------------------> DEAD
//     ^  \                                             |                                 ^ |
//     |   '--- never confirmed, three failed probes ---|---------------------------------' |
//     '------- newer alive claim ----------------------'                                   |
//     '------- newer alive claim, or an ack if it was never suspected ---------------------'
//   any ---- signed leave ----> LEFT ---- newer alive claim ----> ALIVE
//
// A local suspicion (gossip/failure_detector.h) makes a member suspect too, but an ack undoes it at any time.
// Dead and left members are kept for 35 days, so that old claims cannot revive them and long partitions can
// heal.
// Source: Das et al., SWIM (DSN 2002). Unlike in SWIM, deaths are not announced: each node infers them from
// signed suspicions and its timer. Members are identified by key, not by address.
#ifndef GOSSIP_MEMBERS_H
#define GOSSIP_MEMBERS_H

#include "gossip/clock_offset.h"
#include "gossip/closed_port.h"
#include "gossip/monitors.h"
#include "gossip/roster.h"
#include "gossip/roundtrip_estimate.h"
#include "gossip/routes.h"
#include "gossip/suspicion_timeout.h"
#include "gossip/timers.h"
#include "proto/peer/gossip_packet.h"
#include "proto/record/member_records.h"

enum members_state { MEMBERS_ALIVE, MEMBERS_SUSPECT, MEMBERS_DEAD, MEMBERS_LEFT, MEMBERS_STATE_COUNT };

struct members_accusation {
    struct node_id accuser;
    struct buffer envelope; // owned
};

struct members_node {
    struct node_id id; // must be the first member
    enum members_state state;
    uint64_t state_ms; // time of the last state change
    uint64_t
        app_digest; // a value that the application derives from the member; members_touch() resets it to 0
    bool answered;
    // The member has not sent an ack since our address changed, so each ping to it carries our alive record
    bool is_behind;
    bool confirmed;
    bool is_worker;      // from the node directory; see members_is_witness()
    bool is_attached;    // another node that is an attached worker (gossip/roster.h)
    uint64_t contact_ms; // time of the member's last ack, to us or as reported by another member; 0 if none
    // Time at which the member last went from unheard to known to be alive (`confirmed`)
    uint64_t confirmed_ms;
    uint64_t online_ms;      // the same, but members_resume() leaves it as it is
    uint64_t unconfirmed_ms; // time since which this node has been waiting to hear from the member
    uint32_t unanswered;     // consecutive unanswered probes

    // The following fields come from the newest alive or leave record that the member signed.
    struct buffer record;    // owned; the signed alive or leave record, or empty if only the id is known
    struct signature former; // signature of the member's previous record, which peers may still hold
    uint64_t generation, incarnation;
    uint8_t instance[16];
    bool has_instance;
    struct address *addresses; // owned
    size_t address_count;
    uint64_t moves;      // number of times the member withdrew an advertised address
    struct node_id home; // of an attached worker, or zero
    enum profile profile;
    uint32_t slots;
    struct resources capacity; // owned
    bool accepts_work;
    bool is_outbound_only; // the member cannot be dialled, for example because it is behind NAT
    bool clock_trusted;
    bool clock_synced;       // the member's clock is synchronized to a time source
    uint32_t clock_error_ms; // error bound of the member's clock, or 0 if unknown
    enum member_confined confined;
    enum member_storage storage;
    enum member_stall stall;
    struct member_voter voter;
    uint64_t authority_number; // length of its authority log when it announced that
    char version[NAME_SIZE];
    struct features features;
    char zone_data[MEMBER_ZONE_DATA_SIZE]; // version of the time zone database, or "" if unknown
    struct member_zones zones;
    // Address of a second machine that has the member's key and stays passive; ip_size is 0 if there is none
    struct address clone;

    // Signed suspicions that the member is dead, one per accuser. They refer to its current alive record.
    struct members_accusation accusations[SUSPICION_ACCUSER_COUNT_MAX];
    size_t accusation_count;

    // Fields learned from direct contact.
    struct address reached; // address that last acknowledged a ping; ip_size is 0 if none
    struct address source;  // source of the member's last datagram, used as a fallback address
    unsigned large_losses;  // consecutive large pings that were lost although a small retry was answered
    uint64_t small_mtu_ms;  // time until which only small packets are sent, or 0 if the MTU is fine
    bool is_mtu_test;       // the next ping is padded to test the path MTU
    unsigned stream_acks;   // consecutive acks that arrived over a stream instead of UDP; for display only
    struct routes_member route;
    struct monitors_member monitors;
    struct roster_worker worker;
    struct roster_peer roster;
    // Time of the last traffic that shows that the member both hears and sends: an ack, or data on a stream.
    // Other datagrams do not show this, since a node that receives nothing keeps sending them.
    uint64_t evidence_ms;
    struct closed_port port;
    struct roundtrip roundtrip;
    struct clock_offset clock;
    uint64_t clock_since_ms; // pings sent before this time are not used as clock samples
    int64_t clock_before_ms; // last measured clock offset, kept across restarts of the member
    uint8_t free_slots;      // free run slots, from the member's last ping or ack
    bool clock_doubted;      // the member's last ack said that it does not trust its own clock

    // Fields private to gossip/.
    struct timers_entry timer;
    enum members_state timer_state; // the member's state at the time when `timer` was set
    // Time at which we last answered an outdated record from the member with a newer one
    uint64_t corrected_ms;
    uint32_t attempts; // pings since the last ack, used to rotate through the addresses
    bool accusing;     // our statement that the member may be dead is waiting to be signed
    bool changed;      // the member is in the `changes` list
    uint64_t digest;   // the member's contribution to the list's fingerprint
};

enum members_role { MEMBERS_PEER, MEMBERS_WORKER, MEMBERS_ATTACHED };
typedef enum members_role members_role_of(void *context, const struct node_id *id);

struct members {
    struct node_id self;
    members_role_of *role_of; // if NULL, all members are peers
    void *role_context;
    struct members_node **all; // owned; sorted by id
    uint32_t *prefixes; // owned; the first bytes of their ids, so that a search need not visit the nodes
    size_t all_count, all_capacity, prefix_capacity;
    struct members_node *
        *nodes; // those of them that gossip, which are all but the attached workers; sorted by id
    size_t count, capacity;
    size_t in_state[MEMBERS_STATE_COUNT]; // of `nodes`
    uint64_t peers_digest;                // the part of `digest` that belongs to peers
    uint64_t change_count;                // incremented by every members_touch()
    struct node_id *changes;              // owned
    size_t changes_count;
    size_t changes_capacity;
    uint64_t digest;
    struct timers timers;
    struct routes routes;
    struct monitors monitors;
};

// Initializes the member list with this node as its only member, known to be alive.
void members_init(struct members *members, const struct node_id *self, uint64_t now_ms);
void members_deinit(struct members *members);

struct members_node *members_find(const struct members *members, const struct node_id *id);
// Returns the member with this id, adding it if needed. Returns NULL if the list has LIMIT_MEMBER_COUNT_MAX
// entries.
struct members_node *members_add(struct members *members, const struct node_id *id, uint64_t now_ms);
void members_remove(struct members *members, struct members_node *node);
// Gives the member the role that `role_of` returns now. Returns true if `is_attached` has changed.
bool members_update_role(struct members *members, struct members_node *node);
// Returns the index in `all` of the first member whose id is greater than `id`.
size_t members_index_after(const struct members *members, const struct node_id *id);
// Returns false if records about `about` must not go to `to`: an attached worker and other workers do not
// know each other.
bool members_may_know(const struct members_node *to, const struct members_node *about);
// Returns a digest of the member's id and the version of its record. It is never 0.
uint64_t members_version_digest(const struct members_node *node);
// Returns when the member was last heard from. For another peer's worker, that peer counts.
uint64_t members_contact_ms(const struct members *members, const struct members_node *node);
bool members_is_self(const struct members *members, const struct members_node *node);

// Returns the number of alive or suspect members, including this node.
size_t members_live_count(const struct members *members);
bool members_is_live(const struct members_node *node);
// Returns true if the member can own jobs or store their history: it has been heard from, directly or through
// a peer, and is alive or suspect.
bool members_is_counted(const struct members_node *node);
// Returns true if the member has been heard from and is alive.
bool members_is_trusted(const struct members_node *node);
// Returns true if the member is trusted and no worker, so its reports about other members are accepted.
bool members_is_witness(const struct members_node *node);

// Returns the signed statement by `accuser` that `node` may be dead, or NULL if there is none that refers to
// the node's current alive record.
const struct members_accusation *members_find_accusation(const struct members_node *node,
                                                         const struct node_id *accuser);
void members_drop_accusations(struct members_node *node);

// Changes a member's state, following the diagram at the top of this file. Does nothing if the state is the
// same.
void members_move(struct members *members, struct members_node *node, enum members_state state,
                  uint64_t now_ms);
// Records that the member sent an ack at `at_ms`, either to this node (`direct`) or to a trusted member.
void members_confirm(struct members *members, struct members_node *node, uint64_t at_ms, bool direct,
                     uint64_t now_ms);
// Forgets that the member has been heard from (clears `confirmed` and `answered`). Called after the member
// restarted or this process was suspended.
void members_unconfirm(struct members *members, struct members_node *node, uint64_t now_ms);
// Records that a counted member has replaced its network process. It stays counted, and so keeps its jobs.
void members_resume(struct members_node *node, uint64_t now_ms);
// Updates the member list's fingerprint and queues a notification that `node` changed. Call after changing a
// field that is part of the fingerprint or affects which node owns a job.
void members_touch(struct members *members, struct members_node *node);

// Pops the id of a changed member. Returns false if there is none.
bool members_next_change(struct members *members, struct node_id *ret_id);
// Returns a digest of the alive and suspect members: their ids, restart counters (generations), addresses and
// the fields that decide job ownership. It leaves out the incarnation, the counter that a member raises to
// refute a suspicion, so that missing such a refutation does not cause a sync.
struct packet_fingerprint members_fingerprint(const struct members *members);

// Picks the address to send to: the one that last answered, else each known address in turn. Returns false if
// there is none.
bool members_address(const struct members_node *node, struct address *ret_address);
// Like members_address(), but ignores which address answered last.
bool members_next_address(const struct members_node *node, struct address *ret_address);

#endif
