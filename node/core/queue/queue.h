// queue.h - the run queue of a node: what is due waits here until there is room for it.
//
// It knows nothing of jobs or processes. It is told what comes and what ends, and answers with moves: start
// this, freeze that. The order is the discipline's (discipline.h); what holds under all of them is here:
//
// - A run starts only where all of its demand is free. Frozen, it gives back slots and cpu, not the rest.
// - Nobody takes what one before it in line waits for, so a large demand does not starve; of equal demands
//   only the first counts so. Whoever needs other things goes past, up to QUEUE_PASS_COUNT_MAX different
//   demands; one that waits for memory or a named resource keeps no slot from anybody.
// - Runs are frozen only if that makes room: first the one that has been asked to for longest, then the one
//   that the discipline ranks last, of equals the one that has been running for longest without a break.
//
// Entries with equal demands share a lane, a tree in their order: a move costs log n, times the number of
// lanes. Tell it all that came and ended at one instant before asking for a move.
#ifndef NODE_CORE_QUEUE_QUEUE_H
#define NODE_CORE_QUEUE_QUEUE_H

#include "node/core/queue/discipline.h"
#include "proto/resources.h"

enum { QUEUE_PASS_COUNT_MAX = 32 };

enum queue_kind { // of resources
    QUEUE_SLOTS,
    QUEUE_CPU,
    QUEUE_PROCESSES, // one a run: what the runner can hold. This and those below stay taken while frozen
    QUEUE_NAMED,     // memory and the rest, as the capacity lists them
    QUEUE_KIND_COUNT = QUEUE_NAMED + RESOURCES_COUNT_MAX,
};

struct queue_amounts {
    int64_t of[QUEUE_KIND_COUNT];
};

struct queue_lane {
    struct queue_amounts demand;
    int kind_end; // it demands nothing of this kind and those after it
    double share;
    struct tree waiting, frozen; // owned: struct queue_entry, by key
    size_t entry_count;          // with those that run
};

struct queue {
    struct discipline_choice choice;
    char names[QUEUE_KIND_COUNT][RESOURCES_NAME_ROOM]; // "": processes, or no such kind here
    struct queue_amounts capacity, free;               // less than none is free where runs were adopted
    struct queue_lane **lanes;                         // owned; none is empty
    size_t lane_count, lane_capacity;
    struct queue_entry **running; // owned; as they last got their turn
    size_t running_count, running_capacity;
    size_t waiting_count, frozen_count; // in line
    struct tree shut_out;               // owned: entries, by key
    struct queue_gate *left;            // a list of gates whose entries are gone, for their owner to take
    uint64_t ticket;
    uint64_t look_ms; // no move is to be made before; UINT64_MAX: none until something changes
};

enum queue_move { QUEUE_NONE, QUEUE_START, QUEUE_FREEZE, QUEUE_THAW };

// With the default discipline, and as many processes as may ever run.
void queue_init(struct queue *queue, const struct resources *capacity);
void queue_deinit(struct queue *queue); // frees all entries; safe on a zeroed one
void queue_set_discipline(struct queue *queue, const struct discipline_choice *choice, uint64_t now_ms);
void queue_set_processes(struct queue *queue, uint32_t count);

// A run that waits. What it demands beyond the capacity counts as all there is. The entry is the queue's.
struct queue_entry *queue_add(struct queue *queue, const struct queue_wish *wish,
                              const struct resources *demand, uint64_t now_ms);
// One that waits is found to have been running for so long, room or not.
void queue_adopt(struct queue *queue, struct queue_entry *entry, uint64_t ran_ms, uint64_t now_ms);
// The entry has this gate from now on. One that waits leaves the line, takes nothing and holds up nobody,
// until the gate is opened; it has waited all the while.
void queue_set_gate(struct queue *queue, struct queue_entry *entry, struct queue_gate *gate);
void queue_open_gate(struct queue *queue, struct queue_entry *entry, uint64_t now_ms);
// One that is frozen goes first from now on, and is not frozen again.
void queue_hurry(struct queue *queue, struct queue_entry *entry);
void queue_remove(struct queue *queue, struct queue_entry *entry); // it ended, or waits no longer

// The next move, which is made: *ret_entry is in its new state. Ask until there is none, and again when
// something came or went, or at look_ms.
enum queue_move queue_next(struct queue *queue, uint64_t now_ms, struct queue_entry **ret_entry);

// How many runs with this demand would start at once, if they came now and nobody gave way.
size_t queue_count_room(const struct queue *queue, const struct resources *demand);
// Of those that wait or are frozen the one after `last` in line; NULL first, and last.
const struct queue_entry *queue_find_after(const struct queue *queue, const struct queue_entry *last);
// What is taken of each thing that the node has. Returns how many those are.
size_t queue_list_used(const struct queue *queue, struct resources_item out[QUEUE_KIND_COUNT]);

// For trying things out (forecast.h): a queue like this one without entries, and an entry of this one in it.
void queue_init_like(struct queue *queue, const struct queue *of);
struct queue_entry *queue_add_like(struct queue *queue, const struct queue_entry *of);

#endif
