// parts.h - a due time that is carried out in several runs: on N nodes, in K shards, or rolling over all.
//
// Such a job has one owner, like any other, and each due time one occurrence for any node: the whole. No
// command runs for that. Each part is an occurrence of its own, with attempts, results and a log of its own,
// and differs from the whole in its target alone: the node where the job rolls, else a number dressed as a
// node id.
#ifndef PROTO_PARTS_H
#define PROTO_PARTS_H

#include "proto/ids.h"

enum parts_kind {
    PARTS_NONE,
    PARTS_NODES,   // `spread: N`: each on a node of its own
    PARTS_SHARDS,  // `spread: shards K`: each on the best node, which may have several
    PARTS_ROLLING, // `spread: all` with `rolling`: one for each matching node, batch after batch
};

enum { PARTS_COUNT_MAX = 256 };

struct parts {
    enum parts_kind kind;
    uint32_t count; // of nodes or shards: 2 and more; else 0
    // Of rolling alone.
    uint32_t canary_count;   // nodes that go first, alone; one failure among them stops it
    uint32_t batch_count;    // nodes at a time; without this and the next: 1
    uint32_t batch_percent;  // or so many of a hundred, at least 1
    uint64_t wait_ms;        // from the end of one batch to the next
    uint32_t failed_percent; // it stops when more than this share of all its nodes have failed
};

struct parts_place {
    uint16_t number; // from 1; 0: it is no numbered part
    uint16_t count;
};

bool parts_are_valid(const struct parts *parts);
struct node_id parts_target(struct parts_place place);           // zero for number 0
struct parts_place parts_place_of(const struct node_id *target); // number 0: any node, or a real one

#endif
