// history.h - puts claims, results and verdicts together, one row per due time, for people to read.
//
// Rows come in any order, from this disk and from other nodes, the same one more than once. A due
// time's row shows the attempt that decides its outcome: the one that ended best, else the latest. Which
// disks have it is counted along, so people see how many copies there are.
//
// A due time with parts (proto/parts.h) has a row for the whole and one for each part.
#ifndef NODE_CORE_LEDGER_HISTORY_H
#define NODE_CORE_LEDGER_HISTORY_H

#include "node/core/ledger/known.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/name.h"

struct due;
struct event_row;

struct history_run {
    struct run_id run;
    uint32_t attempt;
    struct node_id owner; // zero: its claim is not here
    struct node_id executor;
    int64_t claimed_ms, started_ms, ended_ms;
    enum ledger_status status; // open: no result here
    char *reason;              // owned; NULL: none
    int32_t exit_code, signal;
    uint64_t output_bytes;
    struct ledger_usage usage;
    bool is_live;                           // it runs now, here or elsewhere
    uint64_t claim_holders, result_holders; // bit i: history.sources[i] has it
};

struct history_due {
    char job[NAME_JOB_ROOM];
    uint64_t life;
    struct known_key key;
    struct history_run *runs; // owned, by attempt, then run id
    size_t run_count, run_capacity;
    enum ledger_status verdict; // open: none
    char *reason;               // owned; of the verdict
    struct node_id judge;
    int64_t last_due_ms; // of a stretch
    uint64_t count;      // due times in the stretch; 1: a single one
    int64_t at_ms;
    uint64_t verdict_holders; // bit i: history.sources[i] has it
    // As history_sort found it:
    size_t part_count; // of a whole: so many parts stand right behind it
    bool is_part;      // of a whole that is here
    int64_t whole_ms;  // then: the time of that
};

enum { HISTORY_SOURCE_MAX = 64 };

struct history {
    struct history_due *items; // owned; sorted by history_sort only
    size_t count, capacity;
    struct node_id sources[HISTORY_SOURCE_MAX]; // whose disks the rows are from
    size_t source_count;
};

void history_deinit(struct history *gather);
// Adds a claim, result or verdict; other rows are ignored. `source` has the row on its disk.
void history_row(struct history *gather, const struct event_row *row, const struct node_id *source);
void history_sort(struct history *gather); // newest due time first; parts behind their whole, in their order

// --- stretches: due times under one verdict (history_stretch.c) ---

// What the due times of a stretch are; NULL: evenly spaced.
typedef const struct due *history_find_trigger(const void *context, const struct history_due *stretch);

// Several nodes may have judged the same stretch of due times, or part of it ran elsewhere: afterwards
// each due time is told once. Single ones take the verdict of the stretch they lay in; the stretch is
// parted around them.
void history_part(struct history *gather, history_find_trigger *find_trigger, const void *context);
// Keeps the due times in (after_ms, until_ms] of what was parted, and what has no due time. A stretch whose
// due times nobody can tell any more stays whole, if its last is among them.
void history_clip(struct history *gather, history_find_trigger *find_trigger, const void *context,
                  int64_t after_ms, int64_t until_ms);
typedef bool history_filter(const void *context, const struct history_due *due);
void history_keep(struct history *gather, history_filter *is_kept, const void *context); // and drops the rest
// Makes one stretch of neighbours that did not run for the same reason. They are told without the claims
// they had.
void history_join(struct history *gather, history_find_trigger *find_trigger, const void *context);

// --- one due time ---

int64_t history_time_ms(const struct history_due *due); // its due time, or when its order came
// Its last attempt is claimed and has not ended.
bool history_has_open_attempt(const struct history_due *due);
// The attempt that decides; NULL when there is none (a verdict only).
const struct history_run *history_deciding_run(const struct history_due *due);
// The higher of what that attempt came to and of the verdict; open: nothing is known yet.
enum ledger_status history_status(const struct history_due *due);
// Attempts that ran to an end, or run, beyond the first of them. Those that follow a failure do not count.
size_t history_duplicate_count(const struct history_due *due);
// On whose disks, of those that were asked, is what decides the due time: bit i is history.sources[i].
uint64_t history_holders(const struct history_due *due);
uint32_t history_copy_count(const struct history_due *due); // how many those are

#endif
