// rendezvous.h - weighted rendezvous hashing (highest random weight): ranks the nodes for each job.
//
// All nodes compute the same integer score for each (job, node) pair, so they agree on the ranking without
// communicating. Removing a node does not change the order of the others. The salt and weight come from the
// node's admission, so a node cannot grind its key to win a job. The logarithm is needed only between nodes
// of different weights; otherwise the higher hash wins.
//
// Source: Thaler & Ravishankar 1998; weighted form by Schindelhauer & Schomaker, score = weight / -ln(hash).
// We use only integers so that all machines get identical results: -log2 of the hash in units of 2^-32
// (bitwise logarithm, Turner 2010), and a 64-bit fixed-point quotient. Test vectors:
// tests/unit/gossip/test_rendezvous.c.
#ifndef GOSSIP_RENDEZVOUS_H
#define GOSSIP_RENDEZVOUS_H

#include "proto/base/ids.h"

struct rendezvous_node {
    struct node_id id;
    uint8_t salt[16];
    uint32_t weight; // 1 to 10000, normally 100; a node with weight 0 never ranks first
};

struct rendezvous_place {
    uint64_t draw;
    uint32_t weight;
    const struct node_id *id; // borrowed from the node
};

struct rendezvous_place rendezvous_draw(const struct hash *job, const struct rendezvous_node *node);
// Returns the weighted hash score of one node for one job. The node with the highest score ranks first.
uint64_t rendezvous_score(const struct rendezvous_place *place);
// Compares two nodes for one job. Returns <0 if `left` ranks first. Equal scores are decided by the higher
// hash value, then by the lower node id.
int rendezvous_compare(const struct rendezvous_place *left, const struct rendezvous_place *right);

#endif
