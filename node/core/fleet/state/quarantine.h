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
// Only definitions, run requests and events are set aside, so no revocation, pause or deletion is ever
// undone. An edit lifts the quarantine, because the new version is another record.
//
// A hostile key has more records than a node has restarts to spare, and can spread its work so that no record
// stands out. So crashes are also counted for the marked signer, and apart from those, if nothing was marked.
// After 3 of one kind, that key if it is restricted, or else every restricted key, is quarantined for an
// hour: this node never owns its jobs. Two blamed keys count as all, because an alive record has room for
// one. The key's run requests wait too, and if it is blamed by name, even those about other keys' jobs. All
// records are still loaded, stored and passed on.
//
// After a further crash in that hour, the node refuses what the key hands in. If that crash was on a
// definition, the node no longer reads the key's definitions.
//
// A change of keys begins a new count of the unmarked crashes. A revoked key that such crashes have ever
// concerned stays quarantined, because its records remain. requests/ingest/key_quarantine.h announces and
// lifts the quarantine.
#ifndef NODE_CORE_FLEET_STATE_QUARANTINE_H
#define NODE_CORE_FLEET_STATE_QUARANTINE_H

#include "proto/base/ids.h"
#include "proto/base/name_validation.h"

struct authority_log;
struct table;
struct table_record;

enum { QUARANTINE_KEY_CRASH_COUNT = 3 };

enum quarantine_phase { QUARANTINE_IN_JOB, QUARANTINE_IN_INGEST, QUARANTINE_IN_REQUEST };
enum quarantine_cause : uint8_t { QUARANTINE_BY_NOTHING, QUARANTINE_BY_JOB, QUARANTINE_BY_KEY };
enum quarantine_level { QUARANTINE_NONE, QUARANTINE_NOT_SCHEDULED, QUARANTINE_NOT_LOADED };

struct quarantine_mark {
    struct hash record;      // zero if no record is being worked on
    struct node_id signer;   // of the record that is being worked on, or zero
    uint64_t stamp;          // of the record, or 0 if it has not been decoded
    char job[NAME_JOB_SIZE]; // the job that the record defines, or "" if it is no definition or not decoded
    uint32_t phase;          // enum quarantine_phase
    uint32_t serial;         // differs each time that work on a record begins
};

struct quarantine_crash {
    struct quarantine_mark mark; // `record` is zero if the work kept changing between records
    uint64_t authority_number;   // that of struct quarantine at the time
    uint64_t age_ms;             // at the start of this process, or UINT64_MAX if unknown
};

struct quarantine_key {
    struct node_id id;                            // zero for the crashes without a mark
    uint64_t ages_ms[QUARANTINE_KEY_CRASH_COUNT]; // of the latest crashes, newest first
    size_t crash_count;
    bool has_reached_limit;   // at any time
    bool has_crashed_in_term; // its quarantine has not helped
    bool has_unreadable_job;  // such a crash was on a definition
};

struct quarantine_held_key {
    struct node_id id; // must be the first member
    bool is_blamed;    // by name
    bool is_refused;   // this node takes none of its records from clients and workers
    bool is_unread;    // its definitions stay in the job table, but become no jobs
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
    uint64_t authority_number;   // of the last change of a key that this process has loaded from disk
    uint64_t crashed_number;     // the same at the counted crashes without a mark
    bool holds_all_keys;         // that are restricted and valid
    bool is_decided;             // quarantine_decide() has been called
    struct quarantine_key *keys; // owned
    size_t key_count, key_capacity;
    struct quarantine_held_key *held; // owned; sorted
    size_t held_count, held_capacity;
};

struct quarantine_scope {
    struct quarantine *quarantine; // NULL if the scope has changed nothing
    struct quarantine_mark outer;
};

// Counts a crash of an earlier process. Call in the order of the crashes, before the first record is loaded.
void quarantine_add_crash(struct quarantine *quarantine, const struct quarantine_crash *crash);
void quarantine_deinit(struct quarantine *quarantine);

// These mark the record until quarantine_leave(). Scopes may be nested, and the innermost counts.
struct quarantine_scope quarantine_enter_job(struct quarantine *quarantine,
                                             const struct table_record *definition, const char *job);
struct quarantine_scope quarantine_enter_ingest(struct quarantine *quarantine, const struct hash *record,
                                                const struct node_id *signer);
// Marks only the signer of a run request or of a record that is never set aside, and only a restricted one.
// It then counts instead of any job within.
struct quarantine_scope quarantine_enter_request(struct quarantine *quarantine,
                                                 const struct authority_log *log,
                                                 const struct node_id *signer);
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

// Returns true if `key` is an operator key that a quarantine can affect: a restricted or revoked one.
bool quarantine_applies_to(const struct authority_log *log, const struct node_id *key);
// Returns for how many ms from the start of this process the crashes in `key` quarantine some valid key, or
// 0.
uint64_t quarantine_term_ms(const struct quarantine *quarantine, const struct authority_log *log,
                            const struct quarantine_key *key);
// Chooses the keys that are quarantined for the life of this process. Call once `log` is loaded.
void quarantine_decide(struct quarantine *quarantine, const struct authority_log *log);
// Returns the key if it is one of those, otherwise NULL.
const struct quarantine_held_key *quarantine_find_held(const struct quarantine *quarantine,
                                                       const struct node_id *key);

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
