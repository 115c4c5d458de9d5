// definition.h - one whole job, as an operator signed it (kind 20).
//
// Decoded into an arena like everything in proto/authority.h. Durations and instants are
// milliseconds. A zero duration or count means "the default" (DEFINITION_..._DEFAULT below), so that a
// record says only what its author said. An encoder leaves out empty text, so NULL and "" are the same.
#ifndef PROTO_DEFINITION_H
#define PROTO_DEFINITION_H

#include "proto/authority.h"
#include "proto/conditions.h"
#include "proto/definition_options.h"
#include "proto/parts.h"
#include "proto/resources.h"

enum definition_trigger_kind {
    DEFINITION_CRON = 1,
    DEFINITION_EVERY,
    DEFINITION_AT,
    DEFINITION_EVENT,
    DEFINITION_AFTER,
    DEFINITION_BOOT,
    DEFINITION_MEMBER,
    DEFINITION_FILE,
    DEFINITION_NEWS,
};
enum definition_from { DEFINITION_FROM_OPERATORS, DEFINITION_FROM_NODES, DEFINITION_FROM_ANY };
enum definition_outcome { DEFINITION_OUTCOME_OK, DEFINITION_OUTCOME_NOT_OK, DEFINITION_OUTCOME_ANY };
// Bits of `changes`.
enum definition_file_change {
    DEFINITION_FILE_CREATE = 1,
    DEFINITION_FILE_CHANGE = 2,
    DEFINITION_FILE_REMOVE = 4,
    DEFINITION_FILE_MOVE = 8,
    DEFINITION_FILE_ALL = 15,
};
enum definition_member_change {
    DEFINITION_MEMBER_JOIN = 1,
    DEFINITION_MEMBER_LEAVE = 2,
    DEFINITION_MEMBER_DEAD = 4,
    DEFINITION_MEMBER_ALL = 7,
};
enum definition_subject { DEFINITION_OF_JOBS = 1, DEFINITION_OF_MACHINES = 2, DEFINITION_OF_ALL = 3 };
enum definition_catch_up { DEFINITION_CATCH_UP_LAST, DEFINITION_CATCH_UP_NONE, DEFINITION_CATCH_UP_ALL };
enum definition_guarantee { DEFINITION_AT_LEAST_ONCE, DEFINITION_AT_MOST_ONCE };

// What these are called, everywhere: words[i] for value i, or bit i.
enum {
    DEFINITION_FROM_COUNT = 3,
    DEFINITION_OUTCOME_COUNT = 3,
    DEFINITION_FILE_CHANGE_COUNT = 4,
    DEFINITION_MEMBER_CHANGE_COUNT = 3,
    DEFINITION_SUBJECT_COUNT = 2,
};
extern const char *const definition_from_words[DEFINITION_FROM_COUNT];
extern const char *const definition_outcomes[DEFINITION_OUTCOME_COUNT];
extern const char *const definition_file_changes[DEFINITION_FILE_CHANGE_COUNT];
extern const char *const definition_member_changes[DEFINITION_MEMBER_CHANGE_COUNT];
extern const char *const definition_subjects[DEFINITION_SUBJECT_COUNT];
// The word for one bit of a file change.
const char *definition_file_change_text(enum definition_file_change change);

#define DEFINITION_CHANNELS "notify" // the namespace of the jobs that `katydid notify` makes

#define DEFINITION_TIME_LIMIT_MS_DEFAULT (24LL * 3600 * 1000)
#define DEFINITION_TIME_LIMIT_MS_NONE    LIMIT_PERIOD_MS_MAX // ten years: `time_limit: none`
#define DEFINITION_GRACE_MS_DEFAULT      10000LL
#define DEFINITION_KEEP_MS_DEFAULT       (30LL * 24 * 3600 * 1000)
#define DEFINITION_KEEP_RUNS_DEFAULT     100
#define DEFINITION_PRIORITY_DEFAULT      50
#define DEFINITION_WAIT_LIMIT_MS_MAX     (23LL * 3600 * 1000) // a runner starts nothing that waited for a day

struct definition_trigger {
    enum definition_trigger_kind kind;
    const char *expression; // cron; NULL: none
    uint64_t period_ms;     // every
    int64_t anchor_ms;
    bool from_end;              // every: the period counts from the end of the run before; no anchor
    const int64_t *instants_ms; // at, strictly ascending
    size_t instant_count;
    uint64_t expires_ms;
    const char *name;          // event: "namespace/pattern"; file: a pattern of names, NULL: the path itself
    enum definition_from from; // event: whose count; a node's only if `where` and `node` fit it
    struct labels where;       // event, member: nodes with these labels
    char node[NAME_ROOM];      // event, member: the node of this name; "": any
    uint64_t quiet_ms;         // event, file: fires once nothing more came for so long
    uint64_t throttle_ms;      // event, file: at most one run in so long
    const char *path;          // file, absolute
    uint32_t changes;          // file, member, news: bits, at least one
    const char *const *jobs;   // after, news: patterns of "namespace/name", distinct
    size_t job_count;
    bool all;                        // after: once all of them have ended; false: each time one has
    bool latest;                     // after all: whatever their due times; false: for the same one
    enum definition_outcome outcome; // after
    uint64_t delay_ms;               // boot: so long after it; news: what is away or blocked for so long
};

struct definition_pair {
    const char *key;
    const char *value;
};

struct definition_blackout {
    const char *expression; // cron, in the job's zone: each due time begins one; NULL: from_ms does
    int64_t from_ms;
    uint64_t length_ms;
};

struct definition_group { // a limit that jobs of one namespace share (node/core/group/groups.h)
    char name[NAME_ROOM]; // "": the job is in none, and the rest says nothing
    uint32_t limit;       // runs at a time, 1 to LIMIT_GROUP_COUNT_MAX
    char per[NAME_ROOM];  // a label: so many for each of its values; "": in the whole fleet
};

#define DEFINITION_SPAN_MEMBER(member)               uint64_t member;
#define DEFINITION_SIZE_MEMBER(member)               uint64_t member;
#define DEFINITION_COUNT_MEMBER(member)              uint32_t member;
#define DEFINITION_LEVEL_MEMBER(member)              uint32_t member;
#define DEFINITION_MILLI_MEMBER(member)              uint32_t member;
#define DEFINITION_LIST_MEMBER(member)               const char *member;
#define DEFINITION_NAME_MEMBER(member)               char member[NAME_ROOM];
#define DEFINITION_USER_MEMBER(member)               char member[NAME_ROOM];
#define DEFINITION_TEXT_MEMBER(member)               const char *member;
#define DEFINITION_PATH_MEMBER(member)               const char *member;
#define DEFINITION_WORD_MEMBER(member)               enum definition_##member member;
#define DEFINITION_MEMBER(number, kind, member, max) DEFINITION_##kind##_MEMBER(member)

struct definition {
    char namespace_name[NAME_ROOM];
    char name[NAME_ROOM];
    uint64_t life; // odd
    uint64_t version;
    uint64_t stamp;
    struct hash edited_from;    // record id of the version edited; zero for the first
    const struct hash *settles; // record ids of conflicting versions that were seen, and lost on purpose
    size_t settle_count;
    uint64_t schedule_version; // 1 in a new life, and one more with each change of when it is due
    uint64_t since;            // stamp: the schedule version yields only due times after it
    uint64_t retry_since;      // stamp: an attempt that ended before it was final then, and stays so
    uint64_t authority_number;
    const char *const *needs;
    size_t need_count;

    const struct definition_trigger *triggers;
    size_t trigger_count;
    const char *zone; // "UTC", "Europe/Berlin", "local", "TZ=JST-9"; never empty, never a path that leads out
    enum definition_catch_up catch_up;
    uint64_t catch_up_within_ms;
    uint64_t catch_up_spread_ms; // what is caught up starts within so long, by hash of job and node
    int64_t not_before_ms;       // no due time is earlier; 0: no bound
    int64_t not_after_ms;        // nor later; 0: no bound
    uint64_t due_count;          // only the first so many due times of each trigger that has any; 0: no bound
    const struct definition_blackout *blackouts;
    size_t blackout_count;

    const char *const *argv; // exactly one of argv and shell
    size_t argument_count;
    const char *shell;                         // NULL: argv
    const struct definition_pair *environment; // keys distinct, without '=', not KATYDID_...
    size_t environment_count;
    const char *standard_input; // NULL: /dev/null
    bool event_input;           // the data of the event that it runs for; then no standard_input

    struct conditions when;
    struct labels where;
    const char *const *not_nodes; // names
    size_t not_node_count;
    struct resources demand;
    struct definition_group group;
    enum definition_spread spread;
    struct parts parts; // with any, `spread` is DEFINITION_SPREAD_ONE: the job has one owner
    enum definition_guarantee guarantee;
    uint32_t retry_times; // <= LIMIT_RETRY_COUNT_MAX
    uint64_t retry_delay_ms;
    uint32_t retry_growth_milli;
    bool retry_is_linear;     // the wait after attempt k is k delays; then no retry_growth_milli
    uint64_t retry_jitter_ms; // each wait is up to so much longer
    uint64_t keep_ms;
    uint32_t keep_runs;

    // The options that are one value; 0, NULL, "": the default.
    DEFINITION_OPTIONS(DEFINITION_MEMBER)
};

enum {
    DEFINITION_MALFORMED = 1,
};

int definition_decode(struct bytes body, struct arena *arena, struct definition *ret) WARN_UNUSED;
void definition_encode(const struct definition *definition, struct buffer *out);

// Returns a feature that the definition requires and this version lacks, or NULL. Unknown fields are skipped,
// so a later version lists a feature in `needs` if ignoring it would run the job incorrectly. This version
// writes no `needs` and provides none.
const char *definition_find_unmet_need(const struct definition *definition);
uint32_t definition_parallel_count(const struct definition *definition); // of its runs on one node, at most

// Do `node` and `not_nodes` leave it the node of this name?
bool definition_allows_name(const struct definition *definition, const char *node);
// Does it choose among the nodes, by name or label?
bool definition_chooses_nodes(const struct definition *definition);

// A zone that needs no file: a rule of POSIX behind this mark. Without one `UTC+2` would pass for a rule, and
// lie two hours west.
#define DEFINITION_ZONE_RULE "TZ="
const char *definition_zone_rule(const char *zone); // points into it; NULL: it is a name

// "phone" of the job "notify/phone"; NULL: it is of another namespace.
const char *definition_channel_name(const char *job);

// Copies life, versions, stamps and base: all but the specification.
void definition_set_version(struct definition *definition, const struct definition *of);
// The specification without life, versions, stamps and base: equal specifications mean "nothing to do" for
// apply.
struct hash definition_content(const struct definition *definition);
// Triggers, zone, calendar modifiers and whether each node has due times of its own: when it changes, the
// schedule version does. Jitter moves starts, not due times, and is none of them.
struct hash definition_schedule(const struct definition *definition);

#endif
