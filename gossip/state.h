// state.h - the body of struct gossip, for the rooms of gossip/ only.
//
// Each room works on its own part: probe and relay ask, judge decides, mismatch compares, courier packs,
// gossip_receive unpacks; gossip.c is the front door.
#ifndef GOSSIP_STATE_H
#define GOSSIP_STATE_H

#include "gossip/gossip.h"
#include "gossip/mismatch.h"
#include "gossip/outputs.h"
#include "gossip/probe.h"
#include "gossip/relay.h"

enum { STATE_TELLER_COUNT_MAX = 8, STATE_SEEN_COUNT = 1024 };

struct state_seen { // a piece of news that came by just now
    uint64_t hash;
    uint64_t until_ms;
};

struct gossip {
    uint64_t interval_ms;
    uint64_t now_ms, started_ms;
    int64_t wall_ms;
    struct random random;
    struct members members;
    struct probe probe;
    struct relays relays;
    struct rumors rumors;
    struct mismatch mismatch;
    struct state_seen seen[STATE_SEEN_COUNT];
    struct outputs outbox;

    uint8_t load;                  // as proto/packet.h tells it; 0: nothing is told
    struct packet_summary summary; // without the members, which are asked each time
    uint64_t round_ms;             // of the next round of retelling
    uint64_t pushed_ms;            // of the last push of urgent news
    uint64_t pushed_serial;        // urgent rumours up to here were pushed
    unsigned flood_rounds;         // left in which tables are compared instead of news told
    size_t untold_count;           // news since the last round that was left to that
    bool has_more;                 // the last push did not get all out
    uint64_t contact_ms;           // of the next contact of a dead member and a seed
    struct address seeds[GOSSIP_SEED_COUNT_MAX];
    size_t seed_count;
    size_t seed_next;

    uint64_t introducer_ms; // one of them is pinged then
    struct node_id inviter; // told who is there when hardly anybody was known here; zero: nobody did
    size_t admitted_count;  // nodes of the fleet, whether they ever spoke or not
    size_t begun_count;     // members that began anew since we started
    uint64_t begun_ms;      // when the last of them was heard of
    uint64_t listed_ms;     // when somebody first told who is there; 0: nobody has

    uint64_t woke_ms; // when the last gap ended; 0: there was none
    bool is_settled;
    uint64_t settle_ms;   // settled at this time at the latest
    unsigned failures;    // probes in a row that failed, with no ack of anybody in between
    size_t needed;        // accusers, as of the last look at all suspects
    size_t unheard_count; // members that live and are not heard, as of then
    uint64_t considered;  // changes of members, as of then

    bool is_outdated;                               // the last one does not say all that is true now
    bool is_inexact;                                // the same, of what can wait
    bool is_signing;                                // an alive record is being signed
    uint64_t sign_ms;                               // sign one at this time; UINT64_MAX: no need
    uint64_t signed_ms;                             // when the last one was asked for
    struct node_id tellers[STATE_TELLER_COUNT_MAX]; // who said we are suspect: told at once that we are not
    size_t teller_count;
};

#endif
