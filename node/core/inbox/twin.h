// twin.h - another process speaks with this node's key: its disk was copied, or put back from an old copy.
//
// Whoever hears a claim of its own that it never made, as new as its own or newer, speaks above it. Is the
// other only a memory (this disk is an old copy, the machine that wrote it is gone), then that was all: the
// node goes on as itself. If it answers, both live, and one stands aside: the one that has spoken for the
// shorter time, so that a machine goes on undisturbed whose snapshot or image is started somewhere else, and
// of twenty started from one image exactly one is the node. Near a tie, and whenever they do not come to an
// end, the instances decide.
//
//              a foreign claim: speak above it            it answers, and has spoken longer
//   THE NODE ------------------------------------> MET ------------------------------------> ASIDE
//      ^  ^------- it does not answer -------------' |                                          |
//      |------------- it answers, and is the younger-'                                          |
//      '------------------- the other was not reached for TWIN_GONE_MS -------------------------'
//
// They hear of each other from members that know both. Where there are none, a beacon of our own key that
// comes from another address (transport/discovery.h) is answered over a stream.
//
// Who stands aside starts nothing, owns nothing and is silent, but for a call to the other every
// TWIN_ASK_MS over a stream; first it hands over what the fleet does not know yet of its runs, and what
// people signed there. When one of them moves, the other calls where it was, and beacons find the rest. So
// the other can tell the fleet (`copy` in its alive record) where a copy waits to become a machine of its own
// (`join --anew`), and the notice ends by itself when that is done. It remembers this on disk, and is still a
// copy when it begins anew.
#ifndef NODE_CORE_INBOX_TWIN_H
#define NODE_CORE_INBOX_TWIN_H

#include "proto/bytes.h"

struct address;
struct core;

void twin_load(struct core *core, struct bytes value); // TWIN_META, from the disk
void twin_tick(struct core *core);                     // each second

// What this process has signed of itself just now. Datagrams of two processes with one key shut each other
// out, so what is said above the other goes to some members over streams.
void twin_spoke(struct core *core, struct bytes envelope);
// An alive record of this node's key by another process, at least as new as our own; or a leave record, which
// this process never signed.
void twin_heard(struct core *core, struct bytes envelope);
// A beacon of this node's key from an address that is not its own; maybe an echo all the same.
void twin_called(struct core *core, const struct address *from);
// What the other end of a stream says that proved to have our own key. False: all is said.
bool twin_received(struct core *core, struct bytes body);

#endif
