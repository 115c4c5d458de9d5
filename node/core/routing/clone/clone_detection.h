// clone_detection.h - clone detection: another process is using this node's key, because the disk was copied
// or restored from an old backup.
//
// A node that receives an alive record with its own key that it never signed, at least as new as its own,
// refutes it with a higher generation. If the record is merely stale (this disk is an old copy and the
// machine that wrote the record is gone), nothing more happens. If the other process refutes in turn, both
// are running, and the one that has been active for the shorter time becomes passive. So a machine is
// undisturbed when its snapshot or image is started elsewhere, and of twenty machines started from one image
// exactly one stays active. Near a tie, or if the contest does not end, the random instance ids decide.
//
//               foreign record: refute it              it refutes too, and is older
//   ACTIVE --------------------------------------> MET -----------------------------------> PASSIVE
//      ^  ^------- it does not respond ------------' |                                         |
//      |------------- it refutes too, and is younger-'                                         |
//      '------------------- the other was unreachable for CLONE_OFFLINE_MS ---------------------'
//
// The two learn of each other through members that hear both. Failing that, a beacon with this node's key
// from a foreign address (transport/discovery.h) is answered over a link.
//
// A passive clone starts no runs, owns no jobs and does not gossip. It only contacts the active node every
// CLONE_PROBE_MS over a link, first sending any run history and operator records that the fleet lacks. If one
// of them moves, the other tries the old address and beacons find the new one. The active node can thus
// publish the clone's address (`copy` in its alive record) until the clone gets its own identity (`join
// --new-identity`), at which point the notice expires. The passive state is stored on disk and survives a
// restart.
#ifndef NODE_CORE_ROUTING_CLONE_CLONE_DETECTION_H
#define NODE_CORE_ROUTING_CLONE_CLONE_DETECTION_H

#include "proto/base/bytes.h"

struct address;
struct core;

// At startup, restores the fact that this process is a passive copy of another node. `value` is the stored
// CLONE_META entry.
void clone_load(struct core *core, struct bytes value);

// Called whenever this process signs an alive record, the node's announcement of itself. If the record
// overrides one from a clone (another process with our key), it is also sent to a few peers over TCP. UDP is
// not reliable then, because two processes with the same key break each other's sessions.
void clone_on_signed(struct core *core, struct bytes envelope);
// Handles a record that was signed with this node's key but not by this process, which suggests that the node
// was cloned. The record either announces the node and is at least as new as our own announcement, or says
// that the node has left.
void clone_on_record(struct core *core, struct bytes envelope);
// Handles a discovery broadcast that has this node's key but comes from another address. It may be from a
// clone, or be an echo of our own broadcast.
void clone_on_beacon(struct core *core, const struct address *from);
// Handles MESSAGE_CLONE from a peer that has this node's key. Returns false if the link should be closed.
bool clone_received(struct core *core, struct bytes body);

#endif
