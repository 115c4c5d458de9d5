// support_import.h - the records of a fleet of one node, as `init` would leave them in its store.
#ifndef TESTS_UNIT_SUPPORT_IMPORT_H
#define TESTS_UNIT_SUPPORT_IMPORT_H

#include "node/cli/agent/birth.h"
#include "tests/unit/support_trust.h"

struct support_import {
    struct support_trust trust;
    struct agent_keys keys;
    struct envelope_signer node; // signs for `keys`
    struct envelope_signer alice;
    struct birth_records records;
};

// Genesis, Alice, the node's record and its keys.
void support_import_init(struct support_import *import);
void support_import_deinit(struct support_import *import);

// An alive record of the node, saying it is reached at `address`.
void support_import_add_alive(struct support_import *import, const char *address);
void support_import_add_definition(struct support_import *import, const char *name);
void support_import_save(const struct support_import *import, const char *directory);

#endif
