// known.h - what this node knows of one job's recent due times: attempts, how they ended, what was decided.
//
// Claims, results and verdicts come in any order, from this node, its disk and its peers; the same
// set gives the same knowledge. A due time's status is the highest of its attempts and verdicts and
// never falls. Open due times stay; settled ones are forgotten after known_forget, because the disk
// has them; those that happened, instead of being due, a day later: what made them is still about. Only due
// times for any node or for this node are kept here: what other nodes do for themselves goes to the disk
// alone.
//
// An attempt belongs to the epoch under which it was claimed (ownership/takeover.h). The one of the highest
// epoch counts; those before it are fenced off: whoever claimed them has given them up. So has an owner
// its own claim, once it has handed the attempt over to another executor (schedule/handover.h).
//
// The parts of a due time (proto/parts.h) are kept as long as the whole is not settled, and no longer.
#ifndef NODE_CORE_LEDGER_KNOWN_H
#define NODE_CORE_LEDGER_KNOWN_H

#include "proto/ids.h"
#include "proto/ledger.h"

struct known_attempt {
    uint32_t number;           // 1, 2, ...
    enum ledger_status status; // open until a result is known
    struct run_id run;
    struct node_id executor;
    uint64_t generation; // of the executor
    struct ledger_epoch epoch;
    int64_t claimed_ms;
    int64_t ended_ms; // wall time of its result; 0: none is known
    // The tenure of this node in which it goes on without a run here: its executor reported it when the job
    // was taken, or it was handed over, or its parts were begun. Zero: none.
    struct ledger_epoch running;
    uint32_t take;     // the last one of this node that began before this was known
    bool has_started;  // as its result says
    bool is_told;      // to this node as the executor, and no other of its due time since
    bool is_cancelled; // by this node as the owner
};

struct known_key { // which due time of the job
    uint64_t schedule_version;
    uint16_t trigger;
    struct node_id target;
    int64_t due_ms;
    struct hash cause;
};

struct known_due {
    struct known_key key;
    enum ledger_status status;  // of all that ended; open where nothing did
    enum ledger_status verdict; // the highest one; not open: nothing is to follow
    int64_t settled_ms;         // wall time of the last result or verdict
    int64_t
        queued_ms; // wall: this process had it in its run queue since then, until it had to take the job anew
    struct known_attempt *attempts; // owned, by number, then run
    size_t attempt_count, attempt_capacity;
};

struct known {
    struct known_due *items; // owned, sorted by key
    size_t count, capacity;
    uint32_t take; // counts the takes that this node began
};

struct known_key known_key_of(const struct ledger_occurrence *occurrence, int64_t due_ms);
struct ledger_occurrence known_occurrence(const char *job, uint64_t life, const struct known_key *key);
int known_key_compare(const struct known_key *a, const struct known_key *b); // by due time first
// A series is the due times of one trigger of one schedule, for one target: 0 when both are of the same.
int known_key_compare_series(const struct known_key *a, const struct known_key *b);
int known_series_compare(const struct ledger_occurrence *a, const struct ledger_occurrence *b); // of any jobs
// Have two stretches, each from its occurrence to its last due time, a due time and its cause in common?
bool known_series_overlap(const struct ledger_occurrence *a, int64_t a_last_ms,
                          const struct ledger_occurrence *b, int64_t b_last_ms);
// Was it made anew by an order to run past due times (trigger/backfill.h)?
bool known_is_backfill(const struct known_key *key);
// Is this an occurrence without a due time that no order made?
bool known_has_happened(const struct known_key *key);

void known_deinit(struct known *known);
// NULL: nobody has claimed, ended or judged it, or it is forgotten. Valid until something is learnt.
struct known_due *known_find(const struct known *known, const struct known_key *key);

// A claim may cover several due times; all are noted.
void known_claim(struct known *known, const struct ledger_claim *claim);
// The same of a result; `signer` is the node that ran it.
void known_result(struct known *known, const struct ledger_result *result, const struct node_id *signer);
// Only due times that are here already, and what has a cause: a stretch that nobody claimed needs no memory.
void known_verdict(struct known *known, const struct ledger_verdict *verdict);

// Nothing was claimed or ended later than now: who says so had a wrong clock. Else a retry or the end of a
// run would be waited for until that time comes.
void known_correct(struct known *known, int64_t now_ms);
// It was due by a wrong clock only.
void known_remove(struct known *known, const struct known_key *key);
// Forgets settled due times that were settled before before_ms; keeps the newest `keep` of them.
void known_forget(struct known *known, int64_t before_ms, size_t keep);

struct known_key known_whole_of(const struct known_key *key); // the same due time for any node
// The one after `last` of the parts of a due time; NULL first, and last.
struct known_due *known_next_part(const struct known *known, const struct known_key *whole,
                                  const struct known_due *last);
bool known_is_handed_over(const struct known_attempt *attempt); // its executor did not claim it
// Of two claims for one due time, was the first given up for the second?
bool known_is_superseded(const struct known_attempt *attempt, const struct known_attempt *by);
struct known_attempt *known_find_attempt(const struct known_due *due, const struct run_id *run); // NULL: none

// The attempt without a result that was claimed under the highest epoch: those before it were given up.
// NULL when there is none.
const struct known_attempt *known_open_attempt(const struct known_due *due);
// The same among those above this number.
const struct known_attempt *known_open_above(const struct known_due *due, uint32_t number);
// The attempt of the highest number that ended; NULL: none did.
const struct known_attempt *known_last_ended(const struct known_due *due);
// The attempt that this node was told to carry out; NULL: none, or it has ended.
const struct known_attempt *known_find_told(const struct known_due *due);
uint32_t known_last_attempt(const struct known_due *due); // its number; 0: none yet
// Attempts, of all due times, that this node claimed, or carried out where no claim is known.
size_t known_count_of(const struct known *known, const struct node_id *node);

// The executor of this run reported it running when it answered the take of this epoch.
void known_mark_running(struct known *known, const struct run_id *run, const struct ledger_epoch *epoch);
void known_begin_takeover(struct known *known); // attempts learned from now on are new to known_is_news()
void known_clear_running(struct known *known);  // the tenure has ended
// The attempt of a whole whose parts this node sees to, whoever else has claimed it; NULL: none.
struct known_attempt *known_find_begun(const struct known_due *due);
bool known_was_running(const struct known *known, const struct run_id *run, const struct ledger_epoch *epoch);
// Something of it was claimed before `epoch`, the present take's, and became known after that began: nobody
// was asked about it, and what is not known here may have ended it.
bool known_is_news(const struct known *known, const struct known_due *due, const struct ledger_epoch *epoch);

#endif
