// check.h - may this START run? The rules of the runner, one function each, in order.
//
//  0 it is fresh, and the runner was not away since the network process last took its jobs
//  1 the definition is known, is the one in force, its job is neither deleted nor paused, and this build
//    can do all it needs
//  2 its signer may still say this, for this namespace, user and node; the machine's policy allows it
//  3 it is meant for this node, and is one of the parts that the definition has (proto/parts.h)
//  4 it is due: recomputed from the signed triggers with our own zone data and clock, or ordered
//  5 this attempt has not been made, the job is not busy here, and there is room
//  6 at most once: not in this build
//  7 nothing of it pretends to be ours
// (8, the start itself, is start.h's; 9 to 11, the conditions of the job, come before it: start_when.c.)
// The first rule that fails is the answer: DENIED {rule, reason}. Nothing here changes anything but the
// count of starts per second.
#ifndef NODE_IO_RUNNER_AUTHORIZE_CHECK_H
#define NODE_IO_RUNNER_AUTHORIZE_CHECK_H

#include "node/core/ledger/occurrence.h"
#include "node/io/runner/authorize/pace.h"
#include "node/io/runner/authorize/policy.h"
#include "node/io/runner/exec/account.h"
#include "node/io/runner/exec/processes.h"
#include "node/io/runner/exec/seen.h"
#include "node/io/runner/exec/zone_files.h"
#include "node/io/runner/trust/evidence.h"
#include "proto/reason.h"

enum {
    CHECK_DENIED = 1,
    CHECK_NEED, // a record is not here: ask for it, then check again
};
enum {
    CHECK_FRESH_MS = 2000,        // older STARTs are stale
    CHECK_RATE_PER_SECOND = 2000, // starts, all jobs together
    CHECK_RATE_BURST = 4000,
};

#define CHECK_HOUR_MS (3600 * 1000LL)
#define CHECK_DAY_MS  (24 * CHECK_HOUR_MS)

// What the rules look at. Borrowed.
struct check_world {
    struct evidence *evidence;
    struct zone_files *zones;
    const struct seen *seen;
    const struct pace *pace;
    const struct processes *processes;
    const struct watches *watches;
    struct policy *policies[2];
    struct account_cache *accounts;
    const uint8_t *boot; // boot id of this machine, 16 bytes
    const char *refuses; // NULL: starts are accepted; else why not (rule 0)
    int64_t wall_ms;
    uint64_t now_ms;
    uint64_t boottime_ns;
    // The count of starts: tokens in thousandths, filled up as time goes by.
    uint64_t *tokens;
    uint64_t *tokens_at_ms;
};

// What the rules work out; valid as long as the world does not change, until check_deinit.
struct check {
    const struct check_world *world;
    const struct frame_start *start;
    const struct definition_cache_entry *entry; // NULL: no such definition here
    const struct directory_node *self;
    const struct shown_order *order; // NULL: not an order
    struct arena arena;
    struct definition definition;
    struct hash job_hash; // of the name and life: by which live runs are counted
    struct ledger_occurrence occurrence;
    struct run_id run; // zero when there is no definition to compute it from
    struct seen_key key;
    const struct shown_cause *shown;     // the ends it comes after; NULL: it comes after none
    struct pace_after after;             // then: how it counts for pace.h
    const struct shown_event *event;     // that it starts for; NULL: none
    const struct directory_node *member; // whose coming or going it starts for; NULL: none
    size_t starts_per_hour;              // of this trigger and part; 0: no bound
    int64_t happened_ms;                 // when what it is for happened; 0: it has a due time, or is an order
    struct account user;                 // name only when there is no such user
    enum reason_code user_trouble;       // why there is no account (takes the name); 0: there is one
    bool is_user_late;                   // there may be one in a moment
    const struct watches_news *news;     // of a file; NULL: it is not about one
    struct hash needed;                  // CHECK_NEED
    uint8_t rule;                        // CHECK_DENIED
    struct reason reason;
};

// 0, CHECK_DENIED or CHECK_NEED.
int check_start(struct check *check, const struct check_world *world,
                const struct frame_start *start) WARN_UNUSED;
// Rules 1 to 3 alone: may runs of this definition's job be started here at all? Of `start` only the
// definition counts. The same outcomes.
int check_standing(struct check *check, const struct check_world *world,
                   const struct frame_start *start) WARN_UNUSED;
void check_deinit(struct check *check);

// For check*.c: these record the reason and return CHECK_DENIED. check_deny takes what reason_make does.
int check_deny_for(struct check *check, const char *reason);
#define check_deny(check, ...) check_deny_for((check), reason_make(__VA_ARGS__).packed)
int check_need(struct check *check, const struct hash *record); // returns CHECK_NEED
// Checks that the signer may still cause this start. If not, denies it with `code`, which takes one text.
int check_permission(struct check *check, enum reason_code code, const struct node_id *signer,
                     const struct permission_request *request);
bool check_is_order(const struct check *check);
bool check_is_backfill(const struct check *check);    // a past due time, by an order
uint32_t check_part_count(const struct check *check); // starts that a due time may have here: at least 1
// It names a cause that no due time of a calendar or an interval has.
bool check_has_other_cause(const struct check *check);
// The journal may forget old marks of a series and then denies whatever is older. This makes the cause of the
// start a series of its own.
void check_part_series(struct check *check);
// What the definition's times are in; NULL: denied.
const struct zone *check_zone(struct check *check);
// How long waiting in a queue, and the attempts before this one, may have taken.
int64_t check_waiting_ms(const struct check *check);
// What starts of an interval by a corrected clock cost, and up to where they are paid for (pace.h).
uint64_t check_period_ns(const struct definition_trigger *trigger);
uint64_t check_paid_ns(const struct check *check, const struct definition_trigger *trigger);
// What a right clock shows, by what START says of ours; only intervals may go by that.
int64_t check_wall_ms(const struct check *check);
// Rule 2 for an order, if it is one. From then on `definition` has the command as ordered; check_order.c
int check_order(struct check *check);
int check_due(struct check *check); // rule 4; check_due.c
// Rule 4 for a trigger without a calendar; check_happening.c
int check_happening(struct check *check, const struct definition_trigger *trigger);

#endif
