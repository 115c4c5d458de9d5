// event_set.h - the replicated set of unexpired custom events emitted by operators and nodes.
//
// Every node holds these signed records (kind 0x50), like the job table, until they expire. Each is verified
// and authorized on entry: an operator needs the `trigger` action in the event's namespace, and a node must
// be in the directory. Each job chooses which signers it accepts. Merging is set union, so arrival order does
// not matter.
//
// An event is charged to its signer's share (crdt/fair_share.h). A webhook's event is charged to its job at
// that gateway, or to the job's key if that is restricted. Merging keeps each owner's first
// EVENT_SET_SIGNER_COUNT_MAX events in (stamp, record id) order. If a class has LIMIT_EVENT_COUNT_MAX, its
// largest owner gives way, but a worker only down to EVENT_SET_WORKER_COUNT_MIN. Excess events are rejected
// before the signature check, and all nodes converge.
//
// The payload stays in the envelope; only the runner reads it. The set copies the records; pointers to items
// are valid until the set changes.
#ifndef CRDT_EVENT_SET_H
#define CRDT_EVENT_SET_H

#include "crdt/node_directory.h"
#include "proto/base/name_validation.h"
#include "proto/record/change_records.h"

enum { EVENT_SET_SIGNER_COUNT_MAX = LIMIT_EVENT_COUNT_MAX / 4, EVENT_SET_WANTED_COUNT = 16 };

// An event with a delivery id stays in the set this long after its timestamp, even if it has expired, so that
// a repetition is recognized.
enum { EVENT_SET_DELIVERY_MS = 24 * 3600 * 1000 };

struct event_set_item {
    struct tree_node by_id; // must be the first member
    struct record_id id;
    struct node_id signer;
    struct share_owner owner;
    uint64_t stamp;
    int64_t expires_ms;
    struct event_set_item
        *next_copy;            // circular list of the events with this delivery id; itself if it has none
    const char *name;          // "namespace/name"; stored after this struct, the envelope and the delivery id
    uint32_t authority_number; // saturated; no authority log is that long
    uint32_t envelope_size : 24;
    bool is_from_node : 1; // true if signed by a node, false if by an operator
    bool is_from_worker : 1;
    bool is_webhook : 1;
    bool has_delivery : 1; // the record has a delivery id
    bool is_denied : 1;    // the signer has since lost permission, so the event triggers nothing
    bool is_needed : 1;    // survives the next pruning
    bool is_retired : 1;   // expired, and kept only for a run that has begun
    bool is_pinned : 1;    // see event_set_pin()
};

enum { EVENT_SET_WORKER_COUNT_MIN = 8 }; // a fleet may have more workers than LIMIT_EVENT_COUNT_MAX

struct table;

struct event_set {
    struct tree by_id;
    struct event_set_item **items; // owned; ascending by (stamp, id)
    size_t count, capacity;
    struct event_set_item **retired; // owned; these are in `by_id` only, so peers do not compare them
    size_t retired_count, retired_capacity;
    struct hash wanted[EVENT_SET_WANTED_COUNT]; // ring of ids that are accepted after their expiry
    size_t wanted_count;
    struct share_accounts shares;
    uint64_t store_bytes; // size limit of this node's database, or 0 if unknown; set by the caller
    struct fingerprint live;
    uint64_t generation; // incremented on every change
    int64_t pruned_ms;   // wall time of the last pruning; events that had expired by then are rejected
    struct record_queue dropped;
    struct reconcile_item *listed; // cached result of event_set_live()
    uint64_t listed_generation;
};

enum {
    EVENT_SET_KNOWN = 1,
    EVENT_SET_SIGNER_UNKNOWN, // unknown signer: fetch the sender's authority log and node directory
    EVENT_SET_LOG_BEHIND,     // signed under a newer authority log: fetch the log, then retry
    EVENT_SET_OUT_OF_SCOPE,
    EVENT_SET_VOID, // the signer is revoked
    EVENT_SET_FORGED,
    EVENT_SET_MALFORMED,
    EVENT_SET_EXPIRED,
    EVENT_SET_FULL,
    EVENT_SET_AHEAD, // the event's timestamp is in the future; only event_set_submit() returns this
};

void event_set_init(struct event_set *set);
void event_set_deinit(struct event_set *set); // safe on a zeroed struct

// The data needed to check who may sign an event. The pointers are borrowed.
struct event_set_trust {
    const struct authority_log *log;
    const struct directory *directory;
    const struct table *table; // read only for the events of webhooks
};

// These functions add an event from a peer (add), from a local client (submit, which also checks the stamp
// against the clock, and the share) or from disk (restore, which skips the signature check). *ret_id is set
// on 0 and EVENT_SET_KNOWN.
int event_set_add(struct event_set *set, const struct event_set_trust *trust, struct bytes envelope,
                  struct record_id *ret_id) WARN_UNUSED;
int event_set_submit(struct event_set *set, const struct event_set_trust *trust, struct bytes envelope,
                     int64_t wall_ms, struct record_id *ret_id) WARN_UNUSED;
int event_set_restore(struct event_set *set, const struct event_set_trust *trust,
                      struct bytes envelope) WARN_UNUSED;

// Checks again whether the signer of each event is authorized. Call after a key was revoked, an operator's
// permissions were reduced, a node left the directory, or a job with a webhook changed.
void event_set_recheck(struct event_set *set, const struct event_set_trust *trust);
// Drops expired events. The time is rounded down to the minute so that nodes with slightly different clocks
// agree.
void event_set_prune(struct event_set *set, int64_t wall_ms);
// Says that an unfinished run needs the event with this id, which may be missing. If it has expired, the next
// pruning retires it instead of dropping it, and event_set_add() accepts it as retired.
void event_set_keep(struct event_set *set, const struct hash *id);

// For a node that holds only part of the set: treats the event as expired, until it is added again.
void event_set_withdraw(struct event_set *set, const struct hash *id);
// Lets event_set_find() return a verified delivery (struct event_position) until it is unpinned. Deliveries
// are no members of the replicated set.
void event_set_pin(struct event_set *set, const struct hash *id, struct bytes envelope);
void event_set_unpin(struct event_set *set, const struct hash *id); // ignores other events

// Returns the event with this record id, or NULL.
const struct event_set_item *event_set_find(const struct event_set *set, const struct hash *id);
// Returns the signed record of an item in the set. It is valid for as long as the item.
struct bytes event_set_envelope(const struct event_set_item *item);
// Returns true if an item in the set has this delivery id. No item has the id zero.
bool event_set_has_delivery(const struct event_set_item *item, const struct hash *delivery);
// Pops the id of a discarded record, which the caller should delete from disk. Returns false if there is
// none.
bool event_set_pop_dropped(struct event_set *set, struct record_id *ret_id) WARN_UNUSED;

// Returns the index of the first event that is later than `item`, or the count.
size_t event_set_index_after(const struct event_set *set, const struct event_set_item *item);
// Returns the index of the owner's newest event, or SIZE_MAX if it has none.
size_t event_set_find_newest(const struct event_set *set, const struct node_id *owner);
// Returns true if this node refuses further events of the owner from its clients.
bool event_set_is_used_up(const struct event_set *set, const struct share_owner *owner);

struct hash event_set_fingerprint(const struct event_set *set);
// Returns the set's events, sorted for comparison with a peer. The result is valid until the set changes.
struct reconcile_view event_set_live(struct event_set *set);

const char *event_set_outcome_text(int outcome);

#endif
