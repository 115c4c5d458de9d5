// ends.h - how occurrences ended, for the jobs that come after them.
//
// A job with an `after` trigger is made due by signed results and verdicts of other jobs (upstream.h). This
// room notes those that somebody waits for, wherever they come from: written here, read from the disk, told
// by their executor. The owner of such a job makes of each new one whatever is not known yet:
//
//   result, verdict --> ends_note --> dependency_trigger_look, by the owner --> schedule_occur --> started
//                          |
//                          +--> offered to the owners and keepers of what comes after, until they have it
//
// So when the owner dies between an end and what follows it, the next one finds the end here and looks again:
// at least once, under one id. A result that is to be tried again is no end; ok is one at once.
//
// Bounded: the newest ENDS_COUNT_MAX, and each job that ends starts another at most ENDS_PER_HOUR times an
// hour. So a poll that fails all the time uses up no alert but its own, and circles closed from two sides at
// once stay harmless. The first end that is too many is an outcome of the job, `skipped`, which speaks for
// those that follow it within the hour.
#ifndef NODE_CORE_CAUSE_ENDS_H
#define NODE_CORE_CAUSE_ENDS_H

#include "node/core/cause/upstream.h"
#include "proto/bytes.h"
#include "proto/definition.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/limits.h"
#include "proto/reason.h"

struct causes;
struct event_row;
struct known_key;

enum {
    ENDS_COUNT_MAX = 4096,
    ENDS_SIZE_MAX = 4 * 1024 * 1024, // of their records
    ENDS_PER_HOUR = 60,
    ENDS_WINDOW_MS = 3600 * 1000, // how old an end may be that makes something due, without catch_up_within
};

struct ends_item {
    struct ledger_occurrence occurrence;
    struct upstream_end end; // its job is that of the occurrence
    uint32_t attempt;        // 0: a verdict
    struct hash record;
    uint32_t index; // of the item in the record
    struct node_id signer;
    struct buffer envelope; // owned
    uint64_t serial;        // in the order they came
};

struct ends_follower { // one `after` trigger of a job
    struct job *job;   // borrowed
    enum definition_outcome outcome;
    bool wants_all;         // those that do not fit too: only the latest counts
    struct buffer patterns; // owned: texts, each with its end
};

struct ends {
    struct ends_item **items; // owned, as they came
    size_t count, capacity, size;
    struct ends_follower *followers; // owned
    size_t follower_count, follower_capacity;
    bool is_stale;           // the followers: the table changed
    uint64_t serial, looked; // of the newest; up to which all followers have looked
};

struct ends_view {                  // the ends that a job may come after, as they came
    struct upstream_end *ends;      // owned
    const struct ends_item **items; // owned
    size_t count;
};

struct ends_found { // what one end makes due
    struct hash cause;
    size_t chosen[LIMIT_UPSTREAM_COUNT_MAX];
    size_t count;
};

void ends_deinit(struct ends *ends);

// A result or verdict came. Nothing is kept of what nobody waits for.
void ends_note(struct causes *causes, const struct event_row *row);
// A record written here: its ends go to the owners and keepers of what comes after.
void ends_offer(struct causes *causes, const struct hash *record, struct bytes envelope);
// This node has taken the job: whoever ran it before may have died before all were told.
void ends_offer_again(struct causes *causes, const struct job *job);
bool ends_has_news(const struct causes *causes);  // some have come that followers have not looked at
void ends_renew_followers(struct causes *causes); // where the table has changed

// What the job may come after, now. The view points to the ends: it is to be used before others are noted.
void ends_view_init(struct ends_view *view, const struct causes *causes, const struct job *job);
void ends_view_deinit(struct ends_view *view);
// What the newest of these ends makes due, with others of them where it takes several. False: nothing.
bool ends_find(const struct upstream_trigger *of, const struct ends_view *view, size_t newest,
               struct ends_found *ret);

// Shows the ends that made this occurrence due to the runner, with all it needs to believe them. False: they
// are not known.
bool ends_show(struct causes *causes, const struct job *job, const struct known_key *key);
// The same to another node, which is to run it; NULL: to nobody.
bool ends_send(struct causes *causes, const struct job *job, const struct known_key *key,
               const struct node_id *to);
// Returns the upstream results that triggered the occurrence, one clause each.
struct reason ends_explain(const struct causes *causes, const struct job *job, const struct known_key *key);

#endif
