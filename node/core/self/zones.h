// zones.h - the time zones jobs name, as the runner read them from this machine.
//
// Only the runner reads zone files; both processes compute with the same bytes. A zone is asked for
// once and comes again whenever its file changes (intake/jobs_follow.h). The others are told which ones are
// unknown here, because such a node cannot own the jobs that go by them (job/owner.h).
#ifndef NODE_CORE_SELF_ZONES_H
#define NODE_CORE_SELF_ZONES_H

#include "proto/member.h"
#include "proto/name.h"

struct self;

struct zones_item {
    char name[NAME_ROOM * 2];
    struct zone *zone; // owned; NULL: unknown here, or not answered yet
    char problem[160]; // why it is unknown; "": it is not, or not answered yet
};

struct zones {
    struct zones_item *items; // owned
    size_t count, capacity;
    char version[MEMBER_ZONE_DATA_ROOM]; // of this machine's zone data; "": not known
    struct member_zones known;           // as others are told
};

void zones_deinit(struct zones *zones);
// Asks the runner for the version; told again whenever it changes. Other nodes are told (proto/member.h).
void zones_want_version(struct self *self);
// The zone, or NULL with *ret_problem: "" while the runner has not answered. Asks the runner the first time.
const struct zone *zones_find(struct self *self, const char *name, const char **ret_problem);
struct zones_item *zones_find_item(const struct zones *zones, const char *name); // NULL: nobody asked for it
// Why a zone that was asked for is unknown here; NULL: it is not, or was not answered yet.
const char *zones_problem(const struct zones *zones, const char *name);

#endif
