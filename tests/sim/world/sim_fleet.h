// sim_fleet.h - an established fleet: the genesis, one operator with all permissions, and N nodes with keys.
//
// Every node has these records on its disk, so a scenario does not need to join nodes first. The nodes are
// named "n1", "n2" ... and have the labels number=1, 2 ... and all=yes.
#ifndef TESTS_SIM_WORLD_SIM_FLEET_H
#define TESTS_SIM_WORLD_SIM_FLEET_H

#include "proto/base/address.h"
#include "proto/base/name_validation.h"
#include "proto/record/signed_envelope.h"
#include "proto/transport/diffie_hellman.h"

struct sim_identity { // a node's name, keys and address
    size_t number;    // index of the node's records; usually the machine's index
    char name[NAME_SIZE];
    bool is_worker;
    struct envelope_signer signer;
    struct node_id id;
    struct dh_secret datagram_secret;
    struct address address, first_address; // current and initial address
};

struct sim_record {         // one signed record
    struct buffer envelope; // owned
    struct record_id id;
};

struct sim_fleet {
    struct fleet_id id;
    struct envelope_signer root, operator_;
    struct sim_identity *identities; // owned
    size_t node_count;
    size_t first_late;          // nodes from this index on join later
    struct sim_record *records; // owned; in dependency order
    size_t record_count;
};

enum {
    SIM_FLEET_NODE_RECORDS = 2, // records per node: admission and keys
    SIM_FLEET_FIRST_SEED = 10,  // seed of the first node's key (support_signer)
};

// Returns record `which` of a node: 0 for its admission, 1 for its keys.
const struct sim_record *sim_fleet_record_of(const struct sim_fleet *fleet, size_t node, size_t which);
// Signs an invite and an admission by the first node, to be submitted in that order. They give the node a
// join date, as joining by token does, and change nothing else.
void sim_fleet_sign_joining(const struct sim_fleet *fleet, size_t node, int64_t at_ms,
                            struct sim_record out[2]);
// Makes the node a worker. Call this before any node is switched on.
void sim_fleet_make_worker(struct sim_fleet *fleet, size_t node);
// Marks the nodes from `first_late` on as not yet joined. Only they and later joiners have their records.
void sim_fleet_make_late(struct sim_fleet *fleet, size_t first_late);
// Returns whether a fleet record is on the node's disk from the start.
bool sim_fleet_is_known(const struct sim_fleet *fleet, size_t record, size_t node);

// Gives a machine the identity of node `number`. The machine keeps its address.
void sim_fleet_identify(struct sim_fleet *fleet, size_t machine, size_t number);

// Returns the address of a machine after `moves` address changes. The first machine starts at 10.0.0.1.
struct address sim_fleet_address(size_t machine, uint64_t moves);
size_t sim_fleet_index_at(const struct address *address); // the inverse; arbitrary for other addresses

struct sim_fleet *sim_fleet_new(size_t node_count) WARN_UNUSED;
void sim_fleet_free(struct sim_fleet *fleet);

#endif
