// sim_database.h - the store's real database in memory, with two shortcuts that change no result.
//
// A new database is copied from an empty one, instead of going through every migration. And queries search
// only the first of the 32 index partitions (node/io/store/schema.h), until the ledger reaches the second.
#ifndef TESTS_SIM_WORLD_SIM_DATABASE_H
#define TESTS_SIM_WORLD_SIM_DATABASE_H

#include "node/io/store/database.h"

// Opens an empty database. The struct must not move until database_deinit().
void sim_database_open(struct database *database);
// Replaces the contents of `to`. Both databases come from sim_database_open().
void sim_database_copy(struct database *to, const struct database *from);

#endif
