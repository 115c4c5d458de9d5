// clone_state.h - clone detection state that the rest of the core needs (clone/clone_detection.h).
//
// When two processes share one node key, clone/clone_detection.c decides which one is the real node. Lower
// modules need only the outcome: the passive clone sends and starts nothing (fleet_is_out), and the active
// node advertises the clone's address.
#ifndef NODE_CORE_FLEET_STATE_CLONE_STATE_H
#define NODE_CORE_FLEET_STATE_CLONE_STATE_H

#include "proto/base/address.h"

enum {
    CLONE_PROBE_MS = 10 * 1000,
    CLONE_EXPIRY_MS = 3 * CLONE_PROBE_MS, // a clone that is silent for this long is forgotten
    CLONE_OFFLINE_MS = 10 * 60 * 1000,    // a clone takes over after the original is silent for this long
    // If the uptimes of two clones differ by less than this, their instance ids decide which stays active
    CLONE_TIE_MS = 5000,
    // Two processes with the same key keep overriding each other's announcements. After this many rounds,
    // their random instance ids decide which stays active.
    CLONE_ROUNDS_MAX = 4,
    // Number of peers that are told directly when this node overrides a clone's announcement
    CLONE_NOTIFY_COUNT = 3,
};

// Database key under which an inactive clone stores the original node's address; absent on other nodes
#define CLONE_META "aside"

struct clone {
    // Monotonic time since which this process has been the active holder of the node's key
    uint64_t active_ms;
    // Time at which this process last overrode the announcement of another process with its key
    uint64_t refuted_ms;
    bool is_unsent;    // true if our announcement that overrides a clone's has not been sent yet
    uint8_t other[16]; // random id of the last process that was seen using this node's key
    unsigned round_count;
    bool is_passive;
    struct address address; // address of the other process that has this node's key
    // Time at which the other process with our key was last heard from, or 0 if none is known
    uint64_t seen_ms;
    uint64_t probe_ms; // time of the next attempt to contact the other process with our key
};

#endif
