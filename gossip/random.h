// random.h - a seeded, reproducible random number generator (ChaCha20 keystream).
//
// Probe and gossip targets must be unpredictable to other nodes but identical in a replay, so they all derive
// from one 32-byte seed supplied by the caller.
#ifndef GOSSIP_RANDOM_H
#define GOSSIP_RANDOM_H

#include "proto/base/base.h"

enum { RANDOM_SEED_SIZE = 32 };

struct random {
    uint8_t key[RANDOM_SEED_SIZE];
    uint64_t block; // index of the next 256-byte block
    uint8_t pool[256];
    size_t used; // bytes of `pool` already consumed
};

void random_init(struct random *random, const uint8_t seed[RANDOM_SEED_SIZE]);
uint64_t random_u64(struct random *random);
void random_fill(struct random *random, void *out, size_t size);
// Returns a uniform value in [0, bound), or 0 if bound is 0.
uint64_t random_below(struct random *random, uint64_t bound);
// Does one step of reservoir sampling: returns the slot in which to store a candidate, given that `seen`
// candidates came before it. A result of `slots` or more means that it is not selected.
uint64_t random_slot(struct random *random, uint64_t seen, size_t slots);

#endif
