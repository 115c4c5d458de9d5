// queue_entry.h - one run as the queue of its node sees it, from when it is due until it has ended.
//
//               QUEUE_START              QUEUE_FREEZE
//   WAITING -----------------> RUNNING <--------------> FROZEN          queue_remove: from any of them
//                                          QUEUE_THAW
//
// Times are monotonic milliseconds. Only queue.c changes an entry, but for `owner` and the predictions.
#ifndef NODE_CORE_QUEUE_QUEUE_ENTRY_H
#define NODE_CORE_QUEUE_QUEUE_ENTRY_H

#include "crdt/tree.h"
#include "proto/definition_options.h"

enum queue_state { QUEUE_WAITING, QUEUE_RUNNING, QUEUE_FROZEN };

struct queue_wish {  // what a run brings along
    int64_t came_ms; // when it was due; before the process began: below 0
    uint64_t length_ms;
    uint8_t priority; // 0 to 100; the higher goes first
    bool is_guess;    // nobody knows its length
    enum definition_preemptible preemptible;
};

struct queue_key {   // the lower goes first
    int64_t rank;    // by the discipline
    uint64_t serial; // of its coming
};

struct queue_gate { // somebody else has a say in when an entry may start, and wants to know when it is gone
    struct queue_entry *entry;    // NULL: it is gone
    struct queue_gate *next_left; // in queue.left
};

struct queue_entry {
    struct tree_node by_key; // first; unless it runs
    struct queue_key key;
    struct queue_lane *lane; // its demand
    struct queue_wish wish;
    enum queue_state state;
    bool is_hurried;                       // see queue_hurry
    bool is_shut_out;                      // it waits, but not in line: its gate is shut
    uint64_t since_ms;                     // in its state
    uint64_t ready_ms;                     // since when it might go on: it came, or its slice was over
    uint64_t waited_ms, ran_ms, frozen_ms; // before since_ms
    uint64_t predicted_start_ms, predicted_end_ms; // the first that were made; 0: none
    struct queue_gate *gate;                       // borrowed; NULL: it has none
    void *owner;
};

// How long it has been in this state altogether.
uint64_t queue_entry_spent_ms(const struct queue_entry *entry, enum queue_state state, uint64_t now_ms);
// How long it will run yet. One that has clearly outrun its length is thought to take twice as long, and so
// on; until that is clear it is about to end.
uint64_t queue_entry_left_ms(const struct queue_entry *entry, uint64_t now_ms);
// When one that goes on running is next thought to take longer.
uint64_t queue_entry_outrun_ms(const struct queue_entry *entry, uint64_t now_ms);

#endif
