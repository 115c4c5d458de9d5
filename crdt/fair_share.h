// fair_share.h - divides a bounded table among the keys, nodes and jobs that fill it.
//
// Each table has a budget, in entries and bytes. Each class of owners has a pool of twice that, so the pool
// of unrestricted keys is a reserve that no other class can touch. An owner may add entries while it holds
// less than is free in its pool, or less than a sixteenth of the budget. A lone owner thus gets the budget,
// the next half of it, and so on. The rule only refuses new entries, on the node where they originate.
// Replicated tables merge up to a fixed ceiling for each owner instead, which their headers describe. Source:
// Choudhury & Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet Switches" (1998).
#ifndef CRDT_FAIR_SHARE_H
#define CRDT_FAIR_SHARE_H

#include "crdt/authority_log.h"

struct reason;

enum share_class {
    SHARE_RELEASED, // a revoked key or deleted job: what it left behind counts against nobody
    SHARE_UNRESTRICTED,
    SHARE_RESTRICTED,
    SHARE_PEER,
    SHARE_WORKER,
    SHARE_CLASS_COUNT,
};

struct share_owner {
    struct node_id id; // must be the first member
    enum share_class class;
};

struct share_amount { // in a budget or ceiling, 0 means no limit
    uint64_t count, bytes;
};

#define SHARE_ONE ((struct share_amount){.count = 1})

struct share_account {
    struct share_owner owner; // must be the first member
    struct share_amount used;
};

struct share_accounts {          // the use of one table; a zeroed struct is empty
    struct share_account *items; // owned; sorted by id
    size_t count, capacity;
    uint64_t entry_counts[SHARE_CLASS_COUNT];
};

struct share_table {
    struct share_amount budget;
    const char *name, *remedy;
    const char *refusal; // the complete answer to a client
};

enum { SHARE_PORT_COUNT = 8 };

extern const struct share_table SHARE_EVENTS, SHARE_JOBS, SHARE_TRIGGERS, SHARE_PACE, SHARE_WAITING,
    SHARE_DIRECTORY, SHARE_ZONES, SHARE_PORTS, SHARE_STREAMS, SHARE_WATCHERS, SHARE_WATCHED, SHARE_WATCH_TIME,
    SHARE_CONDITIONS, SHARE_AUDIT, SHARE_AUDIT_QUEUE, SHARE_BACKLOG, SHARE_BACKGROUND, SHARE_ALERTS,
    SHARE_REQUESTED, SHARE_TIME;

void share_deinit(struct share_accounts *accounts); // leaves them empty
struct share_owner share_owner_of_key(const struct authority_log *log, const struct node_id *key);
// Returns true also for a key that is revoked or unknown.
bool share_key_is_restricted(const struct authority_log *log, const struct node_id *key);

// An owner keeps the class of its first charge, so rebuild the accounts when classes may have changed.
void share_charge(struct share_accounts *accounts, const struct share_owner *owner,
                  struct share_amount amount);
void share_release(struct share_accounts *accounts, const struct node_id *owner, struct share_amount amount);
struct share_amount share_used(const struct share_accounts *accounts, const struct node_id *owner);

// Returns true if `used` has reached `limit` in entries or in bytes.
bool share_reaches(struct share_amount used, struct share_amount limit);
// Returns true if the owner may add nothing more.
bool share_is_used_up(const struct share_accounts *accounts, const struct node_id *owner,
                      struct share_amount budget);
// Returns how many entries belong to restricted and revoked keys. A table adds that to its overall limits.
size_t share_count_outside_reserve(const struct share_accounts *accounts);

// These return the finding that an owner has used up its share. `kind` is a word such as "node".
struct reason share_explain(const struct share_table *table, const char *kind, const char *name);
struct reason share_explain_key(const struct share_table *table, const struct authority_log *log,
                                const struct node_id *key);

#endif
