// incarnation.h - the number that tells a job or secret from earlier ones of the same name.
//
// It is 0 for an unused name, and rises by one with each creation and each deletion (a causal length, after
// Yu and Rostad, "A Low-Cost Set CRDT Based on Causal Lengths", 2020). Signed records contain it.
// A deletion may skip numbers, to outrank records that the node which receives it lacks.
#ifndef PROTO_RECORD_INCARNATION_H
#define PROTO_RECORD_INCARNATION_H

#include <stdint.h>

// Returns false if the number is that of a deletion or of an unused name.
static inline bool incarnation_exists(uint64_t incarnation)
{
    return incarnation % 2 == 1;
}

#endif
