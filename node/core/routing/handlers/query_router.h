// query_router.h - passes the results of a disk query to the module that sent it (state/query_id.h).
#ifndef NODE_CORE_ROUTING_HANDLERS_QUERY_ROUTER_H
#define NODE_CORE_ROUTING_HANDLERS_QUERY_ROUTER_H

#include <stdbool.h>
#include <stdint.h>

struct core;
struct event_row;

// Passes on one result row. A module ignores the rows of a query that it no longer waits for.
void query_router_row(struct core *core, uint64_t query, const struct event_row *row);
// Reports the end of a query. `failed`: the disk could not be read. `more`: the row limit was reached.
// A failed query is repeated if its module cannot do that, so such a module may get a row twice.
void query_router_done(struct core *core, uint64_t query, bool failed, bool more);

#endif
