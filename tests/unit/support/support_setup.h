// support_setup.h - builds the records that `init` stores for a new single-node fleet.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_SETUP_H
#define TESTS_UNIT_SUPPORT_SUPPORT_SETUP_H

#include "node/cli/setup/node_setup.h"
#include "tests/unit/support/support_trust.h"

struct support_setup {
    struct support_trust trust;
    struct agent_keys keys;
    struct envelope_signer node; // signer made from `keys`
    struct envelope_signer alice;
    struct node_setup_records records;
};

// Creates the genesis record, Alice's operator entry, the node record and the node's keys record.
void support_setup_init(struct support_setup *newborn);
void support_setup_deinit(struct support_setup *newborn);

// Adds an alive record that advertises `address` for the node.
void support_setup_add_alive(struct support_setup *newborn, const char *address);
void support_setup_add_definition(struct support_setup *newborn, const char *name);
void support_setup_save(const struct support_setup *newborn, const char *directory);

#endif
