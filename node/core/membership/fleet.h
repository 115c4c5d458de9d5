// fleet.h - this node among the others: who is there, and what each may do.
//
// Gossip decides what to send to whom and what it believes of whom (gossip/gossip.h). Here its records are
// signed and verified (fleet.c), and what it believes is put in the words of the rest of the core and of
// people (fleet_view.c). What follows from a change of membership is done by inbox/fleet_follow.h;
// transport/peers.h seals and opens the packets.
#ifndef NODE_CORE_MEMBERSHIP_FLEET_H
#define NODE_CORE_MEMBERSHIP_FLEET_H

#include "gossip/rumor.h"
#include "node/core/effect.h"
#include "node/core/membership/twin_state.h"
#include "proto/address.h"
#include "proto/base.h"
#include "proto/bytes.h"
#include "proto/envelope.h"
#include "proto/limits.h"
#include "proto/member.h"

struct directory_node;
struct gossip_record;

enum {
    FLEET_CLASS_RECORD = RUMOR_NEWS, // a signed record, whole
    FLEET_CLASS_ID = RUMOR_NEWS + 1, // the id of a larger one: fetch it
    FLEET_HOUR_MS = 3600 * 1000,     // who came back within it may hold newer promises
};

struct fleet {
    struct self *self;
    struct twin twin;
    struct gossip *gossip; // owned; NULL until the disk is read: it settles among those it knows at its start
    struct buffer *stored; // owned: what members said about themselves, from the disk, until then
    size_t stored_count, stored_capacity;
    struct address seeds[LIMIT_ADDRESS_COUNT_MAX];
    size_t seed_count;
    // Of what gossip was last told.
    uint64_t table_generation, told_directory_generation, told_event_generation;
    uint64_t returned_ms; // monotonic: when this node itself came back, from a boot or a gap
    uint64_t recheck_ms;  // monotonic: a returned node may own from then on; UINT64_MAX: none waits
    uint8_t free_slots;   // of this node
    bool is_dirty;        // ownership has to be worked out anew
    bool has_changed;     // some member: perhaps so
};

enum fleet_state {
    FLEET_UNHEARD, // the directory knows it, but no word of it has come since this node began
    FLEET_ALIVE,
    FLEET_SUSPECT,
    FLEET_DEAD,
    FLEET_LEFT, // by its own word, or it was expelled
};

// --- this node ---

bool fleet_is_out(const struct fleet *fleet); // expelled, or a copy that stands aside: silent, starts nothing
// Drained, a full or broken disk, or a runner that starts none: no.
bool fleet_takes_work(const struct fleet *fleet);
bool fleet_is_alone(const struct fleet *fleet);    // no other node is counted
bool fleet_is_isolated(const struct fleet *fleet); // nobody answers this node any more
// Since the start, or the last gap, every member was heard or asked in vain.
bool fleet_is_settled(const struct fleet *fleet);
// This node of a large fleet has just started: it learns of all others at once, as they may of it.
bool fleet_is_starting(const struct fleet *fleet);
// How long a node that came back keeps and does not own: twice the suspicion minimum.
uint64_t fleet_returning_ms(const struct fleet *fleet);

// --- any node, as seen from here ---

enum fleet_state fleet_state_of(const struct fleet *fleet, const struct node_id *id);
bool fleet_is_expelled(const struct fleet *fleet, const struct node_id *id);
// Heard, alive or suspect, no doubt about its key: may keep records.
bool fleet_is_counted(const struct fleet *fleet, const struct node_id *id);
// Counted, and it says that it takes work. Whether it came back a moment ago is for job/owner_view.h.
bool fleet_may_own(const struct fleet *fleet, const struct node_id *id);
// Its disk is not known to be broken: what it is given outlives its process.
bool fleet_keeps(const struct fleet *fleet, const struct node_id *id);
// Dead, left, or unheard although the fleet has settled and it had time to answer: nobody waits for it. A
// node that has just started anew is not gone: it may have run what nobody else knows of.
bool fleet_is_gone(const struct fleet *fleet, const struct node_id *id);
// Where it is reached, as far as is known. False: nobody knows.
bool fleet_address(const struct fleet *fleet, const struct node_id *id, struct address *ret_address);
uint32_t fleet_clock_error_ms(const struct fleet *fleet, const struct node_id *id); // as it says itself
// Trusts its clock, and knows it to be at most so wrong (0: no matter how wrong).
bool fleet_trusts_clock(const struct fleet *fleet, const struct node_id *id, uint64_t error_max_ms);
// `tag` is a time zone (proto/member.h).
bool fleet_knows_zone(const struct fleet *fleet, const struct node_id *id, uint32_t tag);
// What it has for runs, as it told last; NULL: it has told nothing.
const struct resources *fleet_capacity(const struct fleet *fleet, const struct node_id *id);
// Runs it could start at once, as its last ping said: a hint. Of this node, as it is.
uint8_t fleet_free_slots(const struct fleet *fleet, const struct node_id *id);
uint64_t fleet_generation(const struct fleet *fleet, const struct node_id *id); // of another; 0: not known

// Members that are not dead or left, but this node; at most `room`. Only those that came into this node's
// view, or back into it, within so long; UINT64_MAX: all.
size_t fleet_list(const struct fleet *fleet, uint64_t within_ms, struct node_id *ids, size_t room);

// --- for people ---

// "": the id is zero, nobody's; "?": it is unknown here.
const char *fleet_node_name(const struct fleet *fleet, const struct node_id *id);
// Of several nodes that had the name, the one that is here. False: nobody ever had it.
bool fleet_find_node(const struct fleet *fleet, const char *name, struct node_id *ret_id) WARN_UNUSED;
// It is not here, and nobody looks for it: a later machine has its name, or it was gone before this one came.
bool fleet_is_history(const struct fleet *fleet, const struct directory_node *node);
// A row of `members`. It points to the node and to `address`.
void fleet_show_member(const struct fleet *fleet, const struct directory_node *node,
                       struct control_member *ret_member, char address[ADDRESS_TEXT_ROOM]);
// Adds to the counts of alive, suspect and dead members.
void fleet_count_members(const struct fleet *fleet, struct control_status *status);

// --- what this node says ---

void fleet_renew(struct fleet *fleet);       // what our alive record says has changed
void fleet_renew_later(struct fleet *fleet); // the same, of what few ask for
void fleet_dirty(struct fleet *fleet); // something that ownership depends on has: all jobs are looked at anew
void fleet_set_free_slots(struct fleet *fleet, size_t count);
void fleet_leave(struct fleet *fleet); // signs that this node goes for good, and tells it
// What the alive record of this node has to say now. To be signed at once: it points to the node's addresses.
struct member_alive fleet_describe_self(const struct fleet *fleet, uint64_t incarnation);
// Appends the envelope to `out` and frees the body. Returns `out` as gossip takes it.
struct gossip_record fleet_sign(struct fleet *fleet, enum envelope_kind kind, struct buffer *body,
                                struct buffer *out);
void fleet_sign_self(struct fleet *fleet, struct buffer *out); // an alive record as of now, for a twin alone
// A record that is new here: tell it on. `from`: who told us, NULL nobody.
void fleet_spread(struct fleet *fleet, const struct record_id *id, struct bytes envelope,
                  const struct node_id *from);

// --- what members say ---

// Verifies a record about membership (kinds 30-32) and gives it to gossip. The caller says in `record` who
// sent it and what that one vouches for. False: its signer is not a member here yet; it may be tried again
// later.
bool fleet_take_record(struct fleet *fleet, struct bytes bytes, struct gossip_record *record);
// A datagram to there could not leave: who lives there is asked for through others at once.
void fleet_unsent(struct fleet *fleet, const struct address *to);

// What a member last said of itself is kept on disk, so that after a start it is known where it was.
void fleet_load_member(struct fleet *fleet, struct bytes envelope); // while the disk is read
// An empty record: it is forgotten.
void fleet_write_member(struct fleet *fleet, const struct node_id *id, enum effect_write_class class,
                        struct bytes record);

#endif
