// time_zones.h - cache of the time zones that jobs use, as read by the runner from this machine.
//
// Only the runner reads zone files, so both processes use the same data. A zone is requested once and sent
// again whenever its file changes (ingest/job_compile.h). Missing zones are announced to peers, because a
// node cannot own a job whose zone it lacks (job/owner_ranking.h).
#ifndef NODE_CORE_FLEET_STATE_TIME_ZONES_H
#define NODE_CORE_FLEET_STATE_TIME_ZONES_H

#include "crdt/fair_share.h"
#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/name_validation.h"
#include "proto/record/member_records.h"

struct self;

// The result of comparing the nodes' rules for one zone. Written by job/zone_agreement.c.
struct zones_agreement {
    uint64_t own_rules;      // this node's rules (member_zone_rules), or 0 if it has none
    uint64_t counting_rules; // the rules that count if nodes disagree and a job uses the zone, otherwise 0
    struct node_id counting; // a node that has those rules
    struct node_id other;    // a node whose rules differ from ours, or zero if there is none
    bool is_lacking;         // a job uses the zone, and some nodes have it while others do not
    int64_t advance_ms;      // the rules that count put local times this much earlier than ours
    int64_t lag_ms;          // other rules put local times this much later than ours, or 0
    uint64_t lag_until_ms;   // monotonic time at which lag_ms is forgotten
};

struct zones_item {
    char name[NAME_SIZE * 2];
    struct zone *zone; // owned; NULL if the zone is missing or not loaded yet
    char problem[160]; // why the zone is missing, or "" if it is loaded or still loading
    uint32_t tag;      // member_zone_tag of the name if a job has needed the zone, otherwise 0
    struct zones_agreement agreement;
    struct share_owner owner; // the key whose job named the zone first, or zero
};

struct zones {
    struct zones_item *items; // owned
    size_t count, capacity;
    char version[MEMBER_ZONE_DATA_SIZE]; // version of this machine's tzdata, or "" if unknown
    struct member_zones announced;       // zone availability as announced to peers
    uint64_t change_count;        // number of times that the rules that count have changed for any zone
    struct timeout release_timer; // runs while a job is refused its zone (ingest/zone_shares.h)
    struct timeout timer;         // the next comparison
    bool is_settled;              // at the last comparison, every known peer had replied or timed out
    bool has_new_join;      // a join was compiled, which may change the rules that its upstream jobs follow
    size_t differing_count; // zones in use on which the nodes disagree, or which some lack
    uint64_t differing_ms;  // monotonic time since which differing_count has been nonzero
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
