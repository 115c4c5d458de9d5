// replication.h - the ledger on other nodes: each new record is offered to its keepers until they have it.
//
// A record signed here goes at once to the nodes that keep the jobs it speaks of. It waits in memory
// until each has said that it is durable there, and until it is durable here, which a broken disk never says:
// then whoever comes is told. What was written before a node came to keep a job, or what a node lost or
// missed, is in anti_entropy.h. Records of others come in through intake/ledger_receive.h.
#ifndef NODE_CORE_REPLICATION_REPLICATION_H
#define NODE_CORE_REPLICATION_REPLICATION_H

#include "proto/bytes.h"
#include "proto/ids.h"

struct ledger;
struct owner_rank;

enum {
    REPLICATION_HOLDER_MAX = 16, // one record may speak of several jobs, each with keepers of its own
    REPLICATION_WAITING_COUNT_MAX = 4096, // beyond it the oldest waits on disk only, and is offered later
    REPLICATION_AGAIN_MS = 3000,          // a keeper that has not answered is told again; doubled each time
    REPLICATION_AGAIN_MS_MAX = 5 * 60 * 1000,
    REPLICATION_UNSETTLED_COUNT_MAX = 1024, // records of one sender that wait for this disk
    REPLICATION_UNSETTLED_SIZE_MAX = 3 * 1024 * 1024,
};

struct replication_holder {
    struct node_id id;
    bool is_put_off; // its link was flooded when it was to be told
};

struct replication_item { // a record of ours on its way to its keepers
    struct hash id;
    struct buffer envelope;             // owned
    struct replication_holder *holders; // owned
    size_t holder_count;                // that have not answered; 0: nobody else is there
    uint64_t ticket;                    // of its write here
    uint64_t sent_ms, patience_ms;      // monotonic; until it is told again
    bool is_awaited; // by replication_is_stored: others go before it where there is no room
};

struct replication_receipt { // a record of another node that is being made durable here
    struct node_id to;
    struct hash id;
    size_t size;
    uint64_t ticket;
};

struct replication {
    struct replication_item *items; // owned, oldest first
    size_t count, capacity;
    struct replication_receipt *receipts; // owned
    size_t receipt_count, receipt_capacity;
};

void replication_deinit(struct replication *replication);

// A record signed here, which speaks of these jobs; to be called right after it was written.
void replication_record(struct ledger *ledger, const struct hash *id, struct bytes envelope,
                        const char *const *jobs, size_t job_count);
// The same for these nodes, beside those that were told already.
void replication_record_at(struct ledger *ledger, const struct hash *id, struct bytes envelope,
                           const struct node_id *holders, size_t holder_count);
// The record that was written last will be asked about as follows.
void replication_await(struct ledger *ledger, const struct hash *id);
// Are the records written with these tickets durable here, and at all their keepers that are there and keep
// anything? If not, *ret_awaited is one that has not said so, or this node.
bool replication_is_stored(const struct ledger *ledger, uint64_t first_ticket, uint64_t last_ticket,
                           struct node_id *ret_awaited);
// Some record of ours has not reached all that shall keep it.
bool replication_waits(const struct ledger *ledger);
// All that waits goes to this node, in the place of its keepers or beside them.
void replication_hand_over(struct ledger *ledger, const struct node_id *to);

// The present keepers of a job by its name, also of one that was deleted. False: the table never had it.
bool replication_find_keepers(struct ledger *ledger, const char *name, struct owner_rank *ret_rank);
// The keepers of all jobs a record speaks of, and who has them or takes them at this moment: a run that
// ends while its job is being taken is known to the taker before the answer is. Without this node.
size_t replication_find_holders(struct ledger *ledger, const char *const *jobs, size_t job_count,
                                struct node_id holders[REPLICATION_HOLDER_MAX]);
// One more, if it is not there yet and another node. False: there is no room.
bool replication_add_holder(const struct ledger *ledger, const struct node_id *id,
                            struct node_id holders[REPLICATION_HOLDER_MAX], size_t *count);

// Sends ledger records of anybody, as many in a message as fit. False: not all of them went out on one link.
bool replication_send(struct ledger *ledger, const struct node_id *to, const struct bytes *envelopes,
                      size_t count);
// A link to the node is open: what it has not acknowledged is told again, and what nobody else keeps.
void replication_connected(struct ledger *ledger, const struct node_id *node);
// A link has room again: what was put off is told, oldest first.
void replication_drained(struct ledger *ledger);
// More writes are durable here: whoever sent them is told, in one message each.
void replication_settled(struct ledger *ledger);
void replication_tick(struct ledger *ledger); // each second: whoever has not answered is told again
// The ids of records that are durable there. False: malformed.
bool replication_acknowledged(struct ledger *ledger, const struct node_id *from, struct bytes body);

#endif
