// quarantine.h - keeps the network process away from the records on which it has crashed or hung.
//
// The core marks the record that it works on; for any work on a job, that is the job's definition. If the
// process dies, io/crash_log.h saves the mark, and the next process gets all saved marks when it boots.
//
// After 2 crashes on a job, its definition stays in the job table, but its calendars are not compiled
// and nothing starts here. The node announces that, and another one takes over. If none can, the job's causes
// wait in the backlog, as for any blocked job. After 4 such crashes, or 2 while ingesting, the record is not
// loaded, as if it had not arrived yet.
//
// Only definitions, run requests and events are marked, so no revocation, pause or deletion is ever undone.
// An edit lifts the quarantine, because the new version is another record.
#ifndef NODE_CORE_FLEET_STATE_QUARANTINE_H
#define NODE_CORE_FLEET_STATE_QUARANTINE_H

#include "proto/base/ids.h"
#include "proto/base/name_validation.h"

struct table;

enum quarantine_phase { QUARANTINE_IN_JOB, QUARANTINE_IN_INGEST };
enum quarantine_level { QUARANTINE_NONE, QUARANTINE_NOT_SCHEDULED, QUARANTINE_NOT_LOADED };

struct quarantine_mark {
    struct hash record;      // zero if no record is being worked on
    uint64_t stamp;          // of the record, or 0 if it has not been decoded
    char job[NAME_JOB_SIZE]; // the job that the record defines, or "" if it is no definition or not decoded
    uint32_t phase;          // enum quarantine_phase
    uint32_t serial;         // differs each time that work on a record begins
};

struct quarantine_item {
    struct quarantine_mark mark; // of the latest crash
    uint32_t weight;             // 1 for each crash on the job, 2 for each while ingesting
    uint32_t crash_count;
    bool was_refused; // this process has been given the record and has not loaded it
};

struct quarantine { // a zeroed struct is empty
    struct quarantine_mark current;
    uint32_t last_serial;
    struct quarantine_item *items; // owned; in the order of their first crashes
    size_t count, capacity;
};

struct quarantine_scope {
    struct quarantine *quarantine; // NULL if the scope has changed nothing
    struct quarantine_mark outer;
};

// Counts a crash of an earlier process. Call before the first record is loaded.
void quarantine_add_crash(struct quarantine *quarantine, const struct quarantine_mark *mark);
void quarantine_deinit(struct quarantine *quarantine);

// Marks the record until quarantine_leave(). Scopes may be nested, and the innermost counts.
struct quarantine_scope quarantine_enter(struct quarantine *quarantine, enum quarantine_phase phase,
                                         const struct hash *record, uint64_t stamp, const char *job);
void quarantine_leave(struct quarantine_scope *scope);

// Returns the record's crashes, or NULL if it has caused none.
struct quarantine_item *quarantine_find(const struct quarantine *quarantine, const struct hash *record);
enum quarantine_level quarantine_level_of(const struct quarantine_item *item); // accepts NULL
// Returns true if the record is not loaded, and no later definition or deletion has replaced it.
bool quarantine_is_missing(const struct quarantine_item *item, const struct table *table);
// Returns true if the job must not be scheduled here: its active definition is quarantined, or is active only
// because a later one is not loaded.
bool quarantine_holds_job(const struct quarantine *quarantine, const struct table *table, const char *job,
                          const struct hash *active);

#ifdef KATYDID_TESTING
// If set, it is called with the name of a place in the core and the current mark, so that a test can crash
// there.
extern void (*quarantine_test_hook)(const char *place, const struct quarantine_mark *mark);
#define QUARANTINE_TEST_POINT(quarantine, place)                                                             \
    (quarantine_test_hook ? quarantine_test_hook(place, &(quarantine)->current) : (void)0)
#else
#define QUARANTINE_TEST_POINT(quarantine, place) ((void)0)
#endif

#endif
