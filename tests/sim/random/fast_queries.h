// fast_queries.h - makes the store search only the first of its 32 index partitions (node/io/store/schema.h).
//
// That saves a quarter of a busy simulation's time, and changes no result below 16,384 ledger rows per node.
#ifndef TESTS_SIM_RANDOM_FAST_QUERIES_H
#define TESTS_SIM_RANDOM_FAST_QUERIES_H

void fast_queries_enable(void); // for the rest of this process, which aborts if a ledger grows beyond that

#endif
