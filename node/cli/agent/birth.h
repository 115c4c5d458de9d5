// birth.h - what `init` and `join` have in common: a node's first files.
#ifndef NODE_CLI_AGENT_BIRTH_H
#define NODE_CLI_AGENT_BIRTH_H

#include "node/core/effect.h"
#include "node/io/runner/disk/agent_dir.h"
#include "node/io/runner/disk/agent_keys.h"
#include "node/io/runner/trust/evidence.h"

enum { BIRTH_WEIGHT = 100 }; // of a node that an operator makes a member

// Appends the node's keys record (kind 12), which names what it came in by.
struct record_id birth_sign_keys(const struct agent_keys *keys, const struct record_id *admission,
                                 struct buffer *out);

// What the node's store begins with. Zeroed: nothing.
struct birth_records {
    struct effect_write *writes; // owned
    size_t count, capacity;
    struct arena arena;
};

// A verified record of kinds 01-23, and the alive record of a member. The bytes are borrowed; what is
// returned may be changed until the next is added.
struct effect_write *birth_add_record(struct birth_records *records, const struct hash *id,
                                      struct bytes envelope);
void birth_add_member(struct birth_records *records, struct bytes envelope);
void birth_records_deinit(struct birth_records *records);

struct birth {
    const struct agent_keys *keys; // with their fleet
    const struct birth_records *records;
    struct bytes seeds;           // text: addresses where others are found, one a line
    struct evidence_first runner; // what the runner believes
};

// Writes net/keys, the store, net/seeds and the runner's files; the pin is last, with it a node lives there.
// COMMAND_FAILED, said on stderr.
int birth_save(const struct agent_dir *dir, const struct birth *birth) WARN_UNUSED;

struct birth_known { // verified
    const struct authority_log *log;
    struct directory *directory; // has this node
};

// The same for a node of a fleet that is older than it. What is known is added to `records`.
int birth_save_member(const struct agent_dir *dir, const struct birth_known *known,
                      const struct agent_keys *keys, struct birth_records *records,
                      struct bytes seeds) WARN_UNUSED;

#endif
