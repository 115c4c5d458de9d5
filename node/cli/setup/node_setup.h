// node_setup.h - creates the initial files of a new node; shared by `init` and `join`.
#ifndef NODE_CLI_SETUP_NODE_SETUP_H
#define NODE_CLI_SETUP_NODE_SETUP_H

#include "node/core/effect.h"
#include "node/runner/disk/agent_dir.h"
#include "node/runner/disk/agent_keys.h"
#include "node/runner/trust/verified_records.h"

enum { BIRTH_WEIGHT = 100 }; // placement weight of a node that an operator adds directly

// Signs the node's keys record (kind 12), which refers to the node's admission record, and appends it to
// `out`. Returns the id of the new record.
struct record_id birth_sign_keys(const struct agent_keys *keys, const struct record_id *admission,
                                 struct buffer *out);

// The initial contents of the node's store. A zeroed struct is empty.
struct birth_records {
    struct effect_write *writes; // owned
    size_t count, capacity;
    struct arena arena;
};

// birth_add_record() adds a verified record of kinds 01-23, and birth_add_member() a member's alive record.
// The bytes are borrowed. The returned write may be modified until the next one is added.
struct effect_write *birth_add_record(struct birth_records *records, const struct hash *id,
                                      struct bytes envelope);
void birth_add_member(struct birth_records *records, struct bytes envelope);
void birth_records_deinit(struct birth_records *records);

struct birth {
    const struct agent_keys *keys; // the node's keys, with the fleet id set
    const struct birth_records *records;
    struct bytes seeds;             // addresses of other nodes as text, one per line
    struct evidence_initial runner; // the runner's initial verified records
};

// Writes net/keys, the store, net/seeds and the runner's files. The pin file is written last because it marks
// the directory as set up. On error, prints a message and returns COMMAND_FAILED.
int birth_save(const struct agent_dir *dir, const struct birth *birth) WARN_UNUSED;

struct birth_known { // verified state of an existing fleet
    const struct authority_log *log;
    struct directory *directory; // node directory, which must include this node
};

// Like birth_save(), for a node that joins an existing fleet. First adds the authority log and node records
// in `known` to `records`.
int birth_save_member(const struct agent_dir *dir, const struct birth_known *known,
                      const struct agent_keys *keys, struct birth_records *records,
                      struct bytes seeds) WARN_UNUSED;

#endif
