// discovery.h - how nodes that move find each other again.
//
// A node says in its alive record where it is reached. When that changes it signs a new one, which goes round
// at once and with a ping to everybody; whoever hears it checks the new address and talks there. A node whose
// address others see and it does not (a tunnel, address translation) is answered where its datagrams come
// from (gossip/probe.h).
//
// Who moved while everybody else did too, or came back when all had moved, is answered by nobody. It then
// sends beacons (proto/beacon.h): to all machines on its links, and to places where members once were, for
// somebody else may be there now; soon at first, each minute in the end. Whoever hears one asks back, a few
// in a second. While all goes well there are none; where only some members are missing, the fleet sends one
// every quarter of a minute or so, after ten minutes one a minute, and so does who is the only member.
//
// A disk that was put back may know nobody who is there now. Its node cannot answer then, and is told over a
// stream who the others are (peers.c). Beacons that come in are answered by inbox/discovery_follow.h.
#ifndef NODE_CORE_TRANSPORT_DISCOVERY_H
#define NODE_CORE_TRANSPORT_DISCOVERY_H

#include "proto/address.h"
#include "proto/beacon.h"
#include "proto/limits.h"

struct net;

enum {
    DISCOVERY_FIRST_MS = 200, // until the first beacon, and up to twice that
    DISCOVERY_WAIT_MS_MIN = 500,
    DISCOVERY_WAIT_MS_MAX = 60 * 1000,
    DISCOVERY_LATE_WAIT_MS = 15 * 1000, // the same where some were lost within DISCOVERY_LATELY_MS
    DISCOVERY_LATELY_MS = 600 * 1000,
    DISCOVERY_COMPLAIN_MS = 60 * 1000, // alone for so long: a person should know
    DISCOVERY_PLACE_COUNT = 8,         // places tried with each beacon
    DISCOVERY_PORT_COUNT_MAX = 4,      // different ports of members that a beacon goes to
    DISCOVERY_ANSWER_COUNT_MAX = 200,  // beacons answered in a second: many may start at once
    DISCOVERY_CALL_BACK_MS = 2000,     // between two beacons to strangers: they answer in the same way
};

struct discovery {
    uint8_t key[BEACON_KEY_SIZE];
    uint64_t alone_ms; // monotonic: since when nobody answers; 0: somebody did at the last look
    uint64_t due_ms;   // monotonic: look then whether a beacon is needed
    uint64_t wait_ms;  // from this beacon to the next
    size_t place;      // counts places tried
    struct address wanted[LIMIT_ADDRESS_COUNT_MAX]; // where a person said that somebody is
    size_t wanted_count;
    uint64_t answered_ms;
    unsigned answered_count; // in the second that began at answered_ms
    uint64_t called_back_ms; // the last beacon to a stranger; 0: none
};

void discovery_start(struct net *net); // the disk is read
void discovery_lost(struct net *net);  // a member counts no more
// After every event. Sends beacons when it is time and somebody is missed.
void discovery_tick(struct net *net);
uint64_t discovery_deadline_ms(const struct net *net); // monotonic; UINT64_MAX: never
bool discovery_needs_person(const struct net *net);    // nobody was found for long

// Whoever of the fleet is at this address: answer!
void discovery_call(struct net *net, const struct address *address);
void discovery_call_links(struct net *net); // whoever is on our links
void discovery_call_soon(struct net *net); // this node has moved: beacons come often again, if any are needed

#endif
