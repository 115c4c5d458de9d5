// permit_table.h - the permit table that a concurrency group's owner uses to grant permits (pure logic, no
// I/O).
//
// The table has one row per node, holding that node's latest permit list (proto/peer/permit_list_message.h).
// It is never persisted. No permit is granted until every node has answered two queries:
//
//               replies                  replies to a query sent after all nodes replied once
//   NEW ----------------> YIELDED ---------------------------------------------------------------> SYNCED
//
// A node replies only to the node that it regards as the owner, and closes its own table first. To open a
// table later it needs a reply from us, which closes ours. So after the first round no other node grants
// permits. The second round reports what was granted meanwhile and invalidates grants in flight
// (held_permits.h). There is no epoch that a malicious node could raise, and no timeout other than the
// failure detector. Nodes are queried only while a run is waiting; a node that joins later is queried on its
// own.
//
// Within a scope, requests are served strictly in order of priority, due time and job name. A request is
// granted if the number of held permits is below its own limit and the limit of every holder.
#ifndef NODE_CORE_JOBS_GROUPS_PERMIT_TABLE_H
#define NODE_CORE_JOBS_GROUPS_PERMIT_TABLE_H

#include "proto/peer/permit_list_message.h"

enum {
    // Delay before granting a permit, to collect simultaneous requests from other nodes
    PERMIT_TABLE_GATHER_MS = 200,
    PERMIT_TABLE_RETRY_MS = 1000, // retry interval for an unanswered query
    // A node that holds or awaits permits is queried if it has been silent for this long
    PERMIT_TABLE_SILENT_MS = 7000,
};

enum permit_table_stage { PERMIT_TABLE_NEW, PERMIT_TABLE_YIELDED, PERMIT_TABLE_SYNCED };

struct permit_table_entry {
    // The request as the node sent it, except that is_held is also set when we grant the permit
    struct permit_list_item item;
    uint64_t since_ms;   // time at which the entry was added to this table
    uint16_t held_count; // as in struct permit_list_item
    // For a waiting request: one of the permit holders that it is waiting for. The pointer is valid from
    // permit_table_decide() until the table next changes.
    const struct permit_table_entry *holder;
};

struct permit_table_row {
    struct node_id node; // must be the first member, for sorted_by_node()
    enum permit_table_stage stage;
    // True if a permit list came from a different agent process on this node than before, as after a restart.
    // The node must then be queried again.
    bool is_suspect;
    bool must_send;   // the node must be told the current state of its permit requests
    bool opened_link; // set by the caller: a link was opened only to query this node
    // The start counter of the agent that sent the latest permit list, and the serial number of that list;
    // both 0 if no list was received
    uint64_t generation, serial;
    uint64_t query; // id of the outstanding query, or 0 if none
    uint64_t queried_ms, received_ms;
    struct permit_table_entry *entries; // owned
    size_t count;
};

// The permits of one concurrency group, with a row for each node. To initialize it, zero the struct, then set
// the group name and a random query id.
struct permit_table {
    char group[NAME_JOB_SIZE]; // must be the first member
    uint64_t query; // last query id; starts at a random value so that replies to other tables do not match
    struct permit_table_row *rows; // owned, sorted by node
    size_t count;
    uint64_t used_ms;  // last time at which the table had an entry
    uint64_t check_ms; // set by the caller: time of the next permit_table_decide()
};

void permit_table_deinit(struct permit_table *table);
// Sets the member nodes; `ids` must be sorted. Permits held by removed nodes are released.
void permit_table_set_members(struct permit_table *table, const struct node_id *ids, size_t count);
// Returns the node's row, or NULL if the node is not a member.
struct permit_table_row *permit_table_find(const struct permit_table *table, const struct node_id *node);
void permit_table_receive(struct permit_table_row *row, const struct permit_list *list, uint64_t now_ms);

// Runs on a concurrency group's owner. Starts the due queries that ask nodes for their permits, with at most
// `open_max` unanswered at a time, and grants permits where possible. Sets must_send in the row of each node
// that needs a message. Returns when to call it again; also call it whenever a permit list arrives.
uint64_t permit_table_decide(struct permit_table *table, size_t open_max, uint64_t now_ms);
// Returns the row of a node that the table must still hear from before it grants any permit, or NULL if there
// is none.
const struct permit_table_row *permit_table_find_awaited(const struct permit_table *table);
// Builds the message that tells a node which of its permit requests are granted. Call it right after
// permit_table_decide(), and free the result with permit_list_deinit().
struct permit_list permit_table_reply(const struct permit_table *table, const struct permit_table_row *row);

// Orders permit requests. Returns < 0 if `a` is served first, or 0 for a tie that the caller must break.
int permit_table_compare(const struct permit_list_item *a, const struct permit_list_item *b);

#endif
