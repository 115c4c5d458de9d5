// permits.h - what this node holds and wants of groups.
//
//             its entry is made                 granted                 the entry is gone
//   (none) ---------------------> wanted -----------------> held -----------------------------> (none)
//
// A permit is the gate of an entry in the run queue (queue/queue.h), from an attempt that is due to the end
// of its run. So it goes by whatever way the entry does, and to all other rooms one that waits for its group
// waits for its turn. A run that is adopted holds one without asking.
//
// The owner of the group hears whole lists: those that are held, then the first of those that wait. A grant
// counts only if the owner had a list in which the permit stood, and it has stood in every list since; and
// only if no question was answered since, for who asked believes the answer.
#ifndef NODE_CORE_GROUP_PERMITS_H
#define NODE_CORE_GROUP_PERMITS_H

#include "node/core/queue/queue_entry.h"
#include "proto/permit_list.h"

struct job;

enum {
    PERMITS_AGAIN_MS = 1000,  // a list that the owner has not confirmed is repeated, if something waits
    PERMITS_REPEAT_MS = 5000, // and any other: the owner may have lost its book
    PERMITS_UNHEARD_MS = 3000,
};

struct permit {
    struct tree_node by_turn; // first
    struct queue_gate gate;
    struct permits_group *group;
    uint64_t id, scope;
    int64_t due_ms;
    uint64_t first_serial, last_serial; // of the lists in which it stood without a break; 0: none
    uint64_t waited_ms;                 // until it was granted
    char *behind;                       // owned; the last job that it heard to be holding; NULL: none
    uint16_t limit, held_count;         // and how many did
    uint8_t priority;
    bool is_held;
    char job[];
};

struct permits_group {
    char name[NAME_JOB_ROOM]; // "namespace/name"
    struct tree permits;      // owned
    size_t waiting_count;
    uint64_t serial;        // of the last list
    uint64_t tell_ms;       // when the next is due
    uint64_t unheard_ms;    // since when something waits without a word from the owner; 0: nothing does
    struct node_id owner;   // to whom the last went
    struct node_id awaited; // whose answer all wait for; zero: nobody's
};

struct permits {
    struct jobs *jobs;
    struct permits_group **groups; // owned, by name
    size_t count, capacity;
    uint64_t serial;  // the last given, to a permit or a list
    uint64_t tell_ms; // no list is due before
};

void permits_deinit(struct permits *permits);
// Does nothing where the job is in no group.
void permits_add(struct permits *permits, const struct job *job, struct queue_entry *entry, int64_t due_ms);
const struct permit *permits_of(const struct queue_entry *entry);            // NULL: it needs none
const char *permits_group_name(const struct permit *permit);                 // as its job says it
bool permits_is_unheard(const struct permits_group *group, uint64_t now_ms); // for PERMITS_UNHEARD_MS
void permits_sweep(struct permits *permits); // lets go of those whose entries are gone

// A new list, in answer to a question or (0) to none. A group of which nothing is left is gone after it. For
// permit_list_deinit.
struct permit_list permits_list(struct permits *permits, const char *group, uint64_t question);
void permits_hear(struct permits *permits, const struct permit_list *list); // from the owner

#endif
