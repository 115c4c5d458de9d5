#include "node/core/state/query_id.h"

#include "node/core/state/self.h"

// A query id's top byte identifies the module that made the query; the rest is a counter.
enum { OWNER_SHIFT = 56 };

uint64_t query_id_new(struct self *self, enum query_owner owner)
{
    return (uint64_t)owner << OWNER_SHIFT | ++self->last_query;
}

enum query_owner query_id_owner(uint64_t id)
{
    return (enum query_owner)(id >> OWNER_SHIFT);
}
