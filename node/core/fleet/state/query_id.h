// query_id.h - ids of disk queries. An id names the module that sent the query, so that core.c can route the
// result rows directly to that module.
#ifndef NODE_CORE_FLEET_STATE_QUERY_ID_H
#define NODE_CORE_FLEET_STATE_QUERY_ID_H

#include <stdint.h>

struct self;

enum query_owner {
    QUERY_API, // a client's request; the same id is used when other nodes are queried for it
    QUERY_PEER,
    QUERY_ANTI_ENTROPY,
    QUERY_CATCH_UP,
    QUERY_OPEN_CLAIMS, // this and the next belong to ingest/late_claims.h
    QUERY_OUTCOMES,
    QUERY_LOW_WATER,
    QUERY_TAKEOVER,
    QUERY_RUN_LOG,
    QUERY_JOIN,
    QUERY_CIRCUIT_BREAKER,
    QUERY_HEALTH,         // a job's recent runs
    QUERY_LATEST,         // its last success and failure, however old
    QUERY_OFFLINE_LATEST, // the same for the tasks of an offline node
    QUERY_LOST_REQUEST,
    QUERY_METRICS,
    QUERY_CONTENT,
    QUERY_BACKLOG,
    QUERY_DELIVERIES,
    QUERY_AUDIT,
};

// Returns a new id for a disk query of the module `owner`. The id is unique within this process and is never
// 0, which is reserved for the rows loaded at startup. Consecutive calls for the same module return
// consecutive ids.
uint64_t query_id_new(struct self *self, enum query_owner owner);
enum query_owner query_id_owner(uint64_t id);
// Returns a new id that also holds a job's index, so that the module needs no list of its queries.
uint64_t query_id_for_job(struct self *self, enum query_owner owner, uint32_t job_index);
// Returns that index. By now it may be free, or belong to a job that was added later.
uint32_t query_id_job_index(uint64_t id);

#endif
