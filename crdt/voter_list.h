// voter_list.h - the fleet's voters for at-most-once jobs, as the authority log names them (rule 10).
#ifndef CRDT_VOTER_LIST_H
#define CRDT_VOTER_LIST_H

#include "crdt/authority_log.h"

struct voter_list {
    struct hash id;  // record id of the entry
    uint64_t number; // number of the entry
    struct node_id nodes[LIMIT_VOTER_COUNT_MAX];
    size_t count;      // 0 if there is no such list
    int64_t forced_ms; // as in struct authority_entry
};

struct voter_list voter_list_of(const struct authority_log_entry *entry); // empty for other kinds of entry
struct voter_list voter_list_current(const struct authority_log *log);
// Returns the last list on the active chain before entry `number`.
struct voter_list voter_list_before(const struct authority_log *log, uint64_t number);
size_t voter_list_majority(const struct voter_list *list);
// Returns the position of the node in the list, or -1.
int voter_list_find(const struct voter_list *list, const struct node_id *node);

#endif
