// runs.h - the runs of this machine: from START to a result that is durable.
//
//            START            STARTED             ENDED           output ended          durable
//   (none) --------> STARTING --------> RUNNING --------> ENDED ------------------> end -------> gone
//                        | DENIED          ^
//                        +--------> ENDED  |
//                                          RUNNING: the runner tells a new network process what lives
//
// The runner repeats ENDED until it is acknowledged; it is acknowledged when the result is on disk. Until
// then a run_end is all that is left of the run: thousands may wait, those of short periods for a moment
// longer (coalesce.h). Nothing here decides whether something should run: schedule/schedule.h does, and
// schedule/run_events.h moves runs along this drawing.
#ifndef NODE_CORE_RUN_RUNS_H
#define NODE_CORE_RUN_RUNS_H

#include "node/core/ledger/known.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/log.h"
#include "proto/frame.h"
#include "proto/ids.h"
#include "proto/name.h"

struct job;

enum {
    RUNS_RELEASE_BYTES = 4096, // kept output leaves the pipes at once when it is so much, else at a tick
};

enum run_state { RUN_STARTING, RUN_RUNNING, RUN_ENDED };

struct run_name { // as people are told who is in their way
    char job[NAME_JOB_ROOM];
    uint8_t priority;
};

struct run {
    struct run_id id;
    char job[NAME_JOB_ROOM];
    uint64_t life;
    struct known_key key;
    uint32_t attempt;
    struct frame_start start;
    enum run_state state;
    int64_t started_ms;
    uint64_t sent_ms; // monotonic: when START went out
    bool output_ended;
    bool is_cancelled;
    bool is_frozen;        // as the runner was told last (schedule/dispatch.h)
    bool was_held;         // by a condition of its job, at an earlier START (schedule/condition.h)
    int64_t ready_ms;      // wall: when it could first have started
    int64_t limit_ms;      // wall: it is ended then (schedule/ending.h); 0: never
    bool is_overdue;       // and the runner was told to
    struct frame ended;    // of ENDED or DENIED
    uint64_t ended_now_ms; // monotonic
    struct log log;
    struct queue_entry *entry; // its place in the queue, which goes with it; NULL: not yet
    struct run_name behind;    // who made room for it; "": nobody had to
};

struct run_end {
    struct run_id id;
    uint64_t ticket; // of the write its result is in; RUNS_HELD or RUNS_WRITTEN: there is none yet
};

#define RUNS_HELD    UINT64_MAX       // the result is held by coalesce.h
#define RUNS_WRITTEN (UINT64_MAX - 1) // it is gathered, and signed at the end of this step

struct runs {
    struct self *self;
    struct jobs *jobs;
    struct ledger *ledger;
    struct answers *answers;
    struct causes *causes;
    struct run **items; // owned, by id
    size_t count, capacity;
    struct run_end **ends; // owned, by id
    size_t end_count, end_capacity;
    bool needs_resume;  // the runner refuses starts until RESUME
    uint64_t tick_ms;   // monotonic: when all of them are looked at again
    uint64_t gather_ms; // monotonic: until then results may wait for more (ledger_flush.h); 0: they may not
    struct coalesce held;
    struct run_name left; // the last to make room: it ended, or was frozen
};

void runs_deinit(struct runs *runs);
struct run *runs_find(const struct runs *runs, const struct run_id *id); // NULL: it is over, or ran elsewhere
bool runs_has(const struct runs *runs, const struct run_id *id);         // so it is until its end is durable
struct run *runs_find_query(const struct runs *runs, uint64_t query);    // whose log this query reads
// Adds a run with a new id and counts it in job.run_count. Call runs_uncount() once its end is handled.
struct run *runs_add(struct runs *runs, const struct run_id *id, struct job *job);
void runs_uncount(struct job *job);
// Recomputes job.run_count after the incarnation changed. Runs of other incarnations do not count, but an
// earlier incarnation comes back if the operator who deleted it is revoked.
void runs_recount(const struct runs *runs, struct job *job);
void runs_remove(struct runs *runs, struct run *run);
struct run_name runs_name_of(const struct run *run);
void runs_signal(struct runs *runs, const struct run *run, enum frame_signal action);

// Its due time has not come: a clock that was ahead made it due.
bool runs_is_unborn(const struct runs *runs, const struct known_key *key);
// Asks the runner to end runs of `job` (any), or the one run. Returns how many.
size_t runs_cancel(struct runs *runs, const char *job, const struct run_id *run);

// Its outcome is decided: `run` is gone, its end is held.
void runs_end(struct runs *runs, struct run *run);
void runs_result_is_booked(struct runs *runs, const struct run_id *id); // one that was held is being written
// The results gathered in this step are in the write with this ticket.
void runs_results_written(struct runs *runs, uint64_t ticket);
void runs_settled(struct runs *runs); // more writes are durable
// The runner need not say again that these ended.
void runs_acknowledge(struct runs *runs, const struct run_id *ids, size_t count);
uint64_t runs_deadline_ms(const struct runs *runs); // monotonic; UINT64_MAX: nothing is to be done

#endif
