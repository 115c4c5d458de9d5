// support_birth.h - the records of a fleet of one node, as `init` would leave them in its store.
#ifndef TESTS_UNIT_SUPPORT_BIRTH_H
#define TESTS_UNIT_SUPPORT_BIRTH_H

#include "node/cli/agent/birth.h"
#include "tests/unit/support_trust.h"

struct support_birth {
    struct support_trust trust;
    struct agent_keys keys;
    struct envelope_signer node; // signs for `keys`
    struct envelope_signer alice;
    struct birth_records records;
};

// Genesis, Alice, the node's record and its keys.
void support_birth_init(struct support_birth *newborn);
void support_birth_deinit(struct support_birth *newborn);

// An alive record of the node, saying it is reached at `address`.
void support_birth_add_alive(struct support_birth *newborn, const char *address);
void support_birth_add_definition(struct support_birth *newborn, const char *name);
void support_birth_save(const struct support_birth *newborn, const char *directory);

#endif
