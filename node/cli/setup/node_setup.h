// node_setup.h - creates the initial files of a new node; shared by `init` and `join`.
#ifndef NODE_CLI_SETUP_NODE_SETUP_H
#define NODE_CLI_SETUP_NODE_SETUP_H

#include "node/core/effect.h"
#include "node/runner/disk/agent_dir.h"
#include "node/runner/disk/agent_keys.h"
#include "node/runner/disk/runner_key.h"
#include "node/runner/trust/verified_records.h"

// Weight of a new node that an operator adds directly. A node's share of the jobs to schedule is proportional
// to its weight.
enum { NODE_SETUP_WEIGHT = 100 };

// Signs the record that publishes a new node's public keys (ENVELOPE_KEYS) and appends it to `out`. It refers
// to the record that admitted the node to the fleet. Returns the id of the new record.
struct record_id node_setup_sign_keys(const struct agent_keys *keys, const struct record_id *admission,
                                      bool has_views, struct buffer *out);

// Generates the runner's key and returns its public half.
struct public_key node_setup_generate_runner_key(struct dh_secret *ret_secret);
// Writes the runner's key. On error, prints a message and returns COMMAND_FAILED.
int node_setup_save_runner_key(const struct agent_dir *dir, const struct dh_secret *secret) WARN_UNUSED;

// The initial contents of the node's store. A zeroed struct is empty.
struct node_setup_records {
    struct effect_write *writes; // owned
    size_t count, capacity;
    struct arena arena;
};

// These two functions add rows to a new node's initial database. node_setup_add_record() adds a verified
// record to the `record` table (node/io/store/schema.h), and node_setup_add_member() adds another node's
// signed announcement of itself. The bytes are borrowed. The returned write may be modified until the next
// one is added.
struct effect_write *node_setup_add_record(struct node_setup_records *records, const struct hash *id,
                                           struct bytes envelope);
void node_setup_add_member(struct node_setup_records *records, struct bytes envelope);
void node_setup_records_deinit(struct node_setup_records *records);

struct node_setup {
    const struct agent_keys *keys; // the node's keys, with the fleet id set
    const struct node_setup_records *records;
    struct bytes seeds;             // addresses of other nodes as text, one per line
    struct verified_initial runner; // the records that the runner starts with, already verified
};

// Writes a new node's files: its keys, database, seed addresses and the runner's state. The file that pins
// the fleet's identity is written last, because it marks the directory as set up. On error, prints a message
// and returns COMMAND_FAILED.
int node_setup_save(const struct agent_dir *dir, const struct node_setup *setup) WARN_UNUSED;

struct node_setup_fleet { // verified state of an existing fleet
    const struct authority_log *log;
    struct directory *directory; // node directory, which must include this node
};

// Like node_setup_save(), for a node that joins an existing fleet. First adds the authority log and node
// records in `fleet` to `records`.
int node_setup_save_member(const struct agent_dir *dir, const struct node_setup_fleet *fleet,
                           const struct agent_keys *keys, struct node_setup_records *records,
                           struct bytes seeds) WARN_UNUSED;

#endif
