// self.h - this node alone: who it is, what time it is, what it knows, and what it wants done.
//
// Every room stands on this one. What other nodes are and do begins with membership/fleet.h.
#ifndef NODE_CORE_SELF_SELF_H
#define NODE_CORE_SELF_SELF_H

#include "crdt/authority_log.h"
#include "crdt/directory.h"
#include "crdt/event_set.h"
#include "crdt/stamp.h"
#include "crdt/table.h"
#include "gossip/random.h"
#include "node/core/event.h"
#include "node/core/self/clock.h"
#include "node/core/self/outbox.h"
#include "node/core/self/zones.h"
#include "proto/address.h"
#include "proto/envelope.h"
#include "proto/ids.h"
#include "proto/limits.h"
#include "proto/member.h"
#include "proto/meter.h"
#include "proto/name.h"

struct self {
    struct node_id id;
    struct envelope_signer signer;
    uint8_t datagram_secret[32];
    struct fleet_id fleet;
    uint8_t instance[16];
    uint64_t generation; // of this process; part of the ids of its runs
    uint64_t spoken; // the one it tells the others: higher where another process had its key (inbox/twin.h)
    uint64_t booted_ms; // monotonic
    struct address addresses[LIMIT_ADDRESS_COUNT_MAX];
    size_t address_count;
    enum member_confined confined;
    char confined_text[LIMIT_TEXT_SIZE_MAX];
    char version[NAME_ROOM];
    bool drained;
    bool is_expelled;          // and told so
    uint16_t slots;            // processes that the runner can hold, it says; 0: it cannot start any
    struct resources capacity; // what this node has for runs; points to:
    struct resources_item resources[RESOURCES_COUNT_MAX];

    bool is_booted, is_loaded;
    bool is_runner_ready; // it has told which runs live
    bool is_ready;        // loaded and runner ready: may own jobs
    enum event_storage storage;
    uint64_t settled_ticket; // every write up to here is settled

    // The time of the event being handled.
    uint64_t now_ms;
    int64_t wall_ms;
    uint64_t boottime_ns;
    struct clock clock;
    struct stamp_clock stamps;
    struct random random; // all chance in the core comes from it

    struct authority_log authority;
    struct directory directory;
    struct table table;
    struct event_set events; // that were emitted and have not expired (cause/emissions.h)
    struct zones zones;

    struct meter meter;
    struct outbox outbox;
    uint64_t last_query;     // the last query number given
    uint64_t rejected;       // records and packets refused since start
    struct effort {          // of the present step; the simulator knows what is too much
        uint64_t scores;     // of a job and a node
        uint64_t signatures; // of others, verified
        bool is_brief;       // it goes on with nothing that earlier steps had to leave (core.c)
    } effort;
};

#endif
