// time_zones.h - cache of the time zones that jobs use, as read by the runner from this machine.
//
// Only the runner reads zone files, so both processes use the same data. A zone is requested once and sent
// again whenever its file changes (ingest/job_compile.h). Missing zones are announced to peers, because a
// node cannot own a job whose zone it lacks (job/owner_ranking.h).
#ifndef NODE_CORE_STATE_TIME_ZONES_H
#define NODE_CORE_STATE_TIME_ZONES_H

#include "proto/base/name_validation.h"
#include "proto/record/member_records.h"

struct self;

struct zones_item {
    char name[NAME_SIZE * 2];
    struct zone *zone; // owned; NULL if the zone is missing or not loaded yet
    char problem[160]; // why the zone is missing, or "" if it is loaded or still loading
};

struct zones {
    struct zones_item *items; // owned
    size_t count, capacity;
    char version[MEMBER_ZONE_DATA_SIZE]; // version of this machine's tzdata, or "" if unknown
    struct member_zones announced;       // zone availability as announced to peers
};

void zones_deinit(struct zones *zones);
// Asks the runner to report this machine's tzdata version, now and when it changes. The version is announced
// to peers (proto/record/member_records.h).
void zones_want_version(struct self *self);
// Returns the time zone, requesting it from the runner on first use. If the zone is not available, returns
// NULL and sets *ret_problem to the reason, or to "" while it is still loading.
const struct zone *zones_find(struct self *self, const char *name, const char **ret_problem);
// Returns the cache entry for the time zone, or NULL if the zone was never requested from the runner.
struct zones_item *zones_find_item(const struct zones *zones, const char *name);
// Returns why a requested zone is missing, or NULL if it is loaded or still loading.
const char *zones_problem(const struct zones *zones, const char *name);

#endif
