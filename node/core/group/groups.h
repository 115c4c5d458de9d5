// groups.h - named limits across the fleet: at most so many runs of the jobs of a group at a time.
//
// A group is a semaphore without a lease. Its owner is the first by rendezvous hashing of its name, among the
// members that are counted; it keeps a book (book.h). The node on which an
// attempt is to run asks it for a permit, and holds that until the run has ended (permits.h). Here is who the
// owner is, and what goes to and fro (proto/permit_list.h). Nothing is on disk: a new owner asks everybody.
//
// The limit holds among nodes that nobody takes for dead. What a dead node held is free, though its runs may
// go on; so across a partition each side has a limit of its own, and after it nothing starts until there are
// few enough again. A job's place in a group is read when an attempt is admitted, or its run adopted.
//
// A member that lies can hold up a group, by holding permits or by not answering, until it is expelled. It
// has one page of bounded size in a book, and books are opened only for groups that the table has.
#ifndef NODE_CORE_GROUP_GROUPS_H
#define NODE_CORE_GROUP_GROUPS_H

#include "node/core/group/book.h"
#include "node/core/group/permits.h"
#include "proto/message.h"

enum {
    GROUPS_VIEW_MS = 1000,             // time alone changes who is waited for
    GROUPS_OPEN_MAX = 16,              // questions of one book at a time: each may take a link
    GROUPS_LINK_COUNT = 32,            // with more, one that was opened for a question goes with the answer
    GROUPS_IDLE_MS = 25 * 3600 * 1000, // an empty book is kept so long: daily jobs find it open
};

struct groups_view {
    struct node_id *members; // owned, by id: who may hold a permit or have a book, as far as is known
    size_t member_count, member_capacity;
    struct rendezvous_node *owners; // owned: those of them that are counted
    size_t owner_count, owner_capacity;
    uint64_t change_count, directory_generation, until_ms; // it is good while these stay, and until then
};

struct groups {
    struct net *net;
    struct permits permits;
    struct groups_view view;
    struct book **books; // owned, by name
    size_t count, capacity;
    uint64_t look_ms; // no book needs a look before
};

void groups_init(struct groups *groups, struct net *net, struct jobs *jobs);
void groups_deinit(struct groups *groups);
void groups_forget(struct groups *groups); // this node was away, and others may have granted: its books go

// As seen from here; NULL: nobody. Use it at once.
const struct node_id *groups_find_owner(struct groups *groups, const char *group);
// False: it is malformed.
bool groups_received(struct groups *groups, const struct node_id *from, enum message_type type,
                     struct bytes body);
void groups_tick(struct groups *groups); // before the queue is dispatched
uint64_t groups_deadline_ms(const struct groups *groups);

#endif
