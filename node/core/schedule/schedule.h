// schedule.h - from a due time to a start: claims ahead, catching up, skipping, retrying.
//
// Shortly before a due time the owner writes the claim; at the due time it re-reads the table and
// starts, so safety costs no lateness. What lies between a slot's cursor and now without a claim was
// missed (or skipped while paused) and is settled as one stretch, the last of it started if the job
// catches up. Nothing is started early, nothing without being the owner or told by it.
//
// What a due time meets on its way is decided beside this room: misfire.h (it passed), stall.h (the job
// stands still), concurrency.h (another run lives), recovery.h (its claim has nobody). One that nothing of
// this holds up is admitted to the run queue (admission.h), and launched when its turn comes (dispatch.h).
// Or another node runs it (handover.h), or it is carried out in parts (whole.h).
#ifndef NODE_CORE_SCHEDULE_SCHEDULE_H
#define NODE_CORE_SCHEDULE_SCHEDULE_H

#include "node/core/job/start_time.h"
#include "node/core/ledger/known.h"
#include "node/core/schedule/dispatch.h"
#include "node/core/schedule/handover.h"
#include "node/core/schedule/strays.h"
#include "proto/frame.h"
#include "proto/ledger.h"

struct job;
struct jobs_pending;
struct trigger_state;
struct queue_entry;
struct run;

enum {
    SCHEDULE_AHEAD_MS = 2000,              // a claim is written this long before its due time
    SCHEDULE_LATE_MS = START_TIME_LATE_MS, // a start later than this needs catch_up
    SCHEDULE_STEP_JOBS = 1024,       // woken in one step, so that the others hear of this node meanwhile
    SCHEDULE_SHOWN_COUNT_MAX = 4096, // definitions a second that the runner is shown before it needs them
    SCHEDULE_QUEUE_MAX = 256,        // due times of one job in waiting; beyond it they are skipped, or missed
};

struct schedule {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    struct ledger *ledger;
    struct answers *answers;
    struct causes *causes;
    struct runs *runs;
    struct permits *permits;
    struct strays strays;
    struct dispatch dispatch;
    struct handover handover;
    struct self_pause_reading *readings; // owned, by query
    size_t reading_count, reading_capacity;
    uint64_t shown_until_ms; // monotonic: the second in which
    size_t shown_count;      // so many definitions were shown
};

bool schedule_can_run(const struct schedule *schedule, const struct job *job); // here, whoever owns it
// May this node claim and start anything of the job now?
bool schedule_is_possible(const struct schedule *schedule, const struct job *job);
// May it start what is in waiting? Of a job that is another's, that is what it was told to.
bool schedule_may_start(const struct schedule *schedule, const struct job *job);
// Due times of the job that run or wait for their turn, here or elsewhere.
uint32_t schedule_count_active(const struct schedule *schedule, const struct job *job);
// May due times of the job be claimed and judged, as far as asking the others goes?
bool schedule_clock_is_settled(const struct schedule *schedule, const struct job *job);
// Wall time at which the slot next wants to claim; INT64_MAX: never.
int64_t schedule_claim_time_ms(const struct schedule *schedule, const struct job *job,
                               const struct trigger_state *slot);
// By the owner, who told this node, or with its whole: the concurrency policy has had its say.
bool schedule_is_let_in(const struct job *job, const struct jobs_pending *pending);
// Fewer due times of the job are active than it allows, and nothing in waiting goes first.
bool schedule_waits_for_nothing(const struct schedule *schedule, const struct job *job,
                                const struct jobs_pending *pending);
// It was due and waited for nothing but the machine, and by now the runner would not start it.
bool schedule_is_too_late(const struct schedule *schedule, const struct job *job, const struct known_key *key,
                          enum frame_cause cause, uint32_t attempt);

// Wakes the jobs whose time has come. True: they were SCHEDULE_STEP_JOBS, and any others stay due.
bool schedule_run_due(struct schedule *schedule);
// Something about the job changed: decide anew when it wants to be woken. What is due by now starts at the
// end of this step, so that a pause that came along with the definition is known by then.
void schedule_job(struct schedule *schedule, struct job *job);
// Claims and starts what is due; settles what was missed. Only for owned jobs.
void schedule_wake(struct schedule *schedule, struct job *job);
// What waited with this entry has its turn: it is judged once more, and launched. The entry is the run's
// then; NULL: nothing is started, and the entry is gone.
struct run *schedule_start(struct schedule *schedule, struct job *job, struct queue_entry *entry);
// A run ended, here or elsewhere, and its result is known: retry, or let the next one in.
void schedule_run_ended(struct schedule *schedule, struct job *job, const struct known_key *key);
// An order to run the job now. `id` is the order's record.
void schedule_order(struct schedule *schedule, struct job *job, const struct hash *id, int64_t at_ms);
// Something happened (trigger/triggers.h): claims and starts an occurrence of this trigger, once. False: it
// is known already, or this node may not start anything of the job now; then a later look finds it again.
bool schedule_occur(struct schedule *schedule, struct job *job, uint16_t trigger, const struct hash *cause);

// --- due times in waiting ---

bool schedule_is_waiting(const struct job *job, const struct known_key *key);
// Claims an attempt for this node and puts it in waiting.
void schedule_attempt(struct schedule *schedule, struct job *job, const struct jobs_pending *pending);
// Those that cannot start in time any more, because the job stands still, are closed.
void schedule_expire(struct schedule *schedule, struct job *job);
// All are skipped, and the wholes that have begun: their job is gone, or what it was.
void schedule_abandon(struct schedule *schedule, struct job *job, const char *reason);
// All are cancelled, or the one with this run.
void schedule_cancel(struct schedule *schedule, struct job *job, const struct run_id *run);

// --- what is written about due times ---

struct known_key schedule_key(const struct schedule *schedule, const struct job *job,
                              const struct trigger_state *slot, int64_t due_ms);
// This node's claim for one due time, to be written.
struct ledger_claim schedule_claim_of(struct schedule *schedule, const struct job *job,
                                      const struct known_key *key, uint32_t attempt);
// Of this node, in the id of the run that waits. Whoever hands one over goes by the one that was spoken.
uint64_t schedule_generation(const struct schedule *schedule, const struct job *job,
                             const struct known_key *key);
// Shows the runner the definition of a job that has something in waiting, if it has not seen it. Of a flood
// most are left for a later call, or for their start: it would have to read them all before the first START.
void schedule_show(struct schedule *schedule, struct job *job);
// Writes it, and shows the definition likewise.
void schedule_write_claim(struct schedule *schedule, struct job *job, const struct ledger_claim *claim);
// Due times of the slot in (decided, until] get the status and the reason of `shape`; the cursor follows. How
// many there were.
uint64_t schedule_settle_slot(struct schedule *schedule, struct job *job, struct trigger_state *slot,
                              int64_t until_ms, const struct ledger_verdict *shape);
// The same of a stretch from `first` to last_ms, and of as many due times as `shape` says; no cursor moves.
void schedule_verdict(struct schedule *schedule, struct job *job, const struct known_key *first,
                      int64_t last_ms, const struct ledger_verdict *shape);
// Ends one due time without a run; soon on disk (run/coalesce.h), in one piece with its neighbours.
void schedule_close(struct schedule *schedule, struct job *job, const struct known_key *key,
                    enum ledger_status status, const char *reason);
// The same of one whose neighbours are known to be step_ms away; 0: it is written at once.
void schedule_close_due(struct schedule *schedule, struct job *job, const struct known_key *key,
                        uint64_t step_ms, const struct ledger_verdict *shape);
// Ends an attempt of this node for which no command ran. `shape` has status, reason and, if any, started_ms.
void schedule_close_attempt(struct schedule *schedule, struct job *job, const struct known_due *due,
                            const struct known_attempt *attempt, const struct ledger_result *shape);
// Ends one whose deadline has passed (job/start_time.h).
void schedule_close_expired(struct schedule *schedule, struct job *job, const struct known_key *key);
// Ends one that was in waiting, as `skipped`.
void schedule_skip(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                   const char *reason);

#endif
