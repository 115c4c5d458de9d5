// concurrency.h - the concurrency policy: what becomes of a run that is due while another one lives.
//
//   skip     it is over, with that as its outcome
//   queue    it waits for its turn, at most SCHEDULE_QUEUE_MAX of them
//   replace  the other one is asked to end, and it waits for that
//   allow    both run
//
// One that waits for its turn in the run queue counts as living, and `max_parallel` of them may.
// The definition says which (`busy`); without a word due times are skipped, as others follow, and what
// happened waits. What is caught up waits even where the policy is to skip, and so does everything while a
// range of past due times is run anew.
#ifndef NODE_CORE_SCHEDULE_CONCURRENCY_H
#define NODE_CORE_SCHEDULE_CONCURRENCY_H

#include <stdbool.h>

struct job;
struct jobs_pending;
struct schedule;

enum verdict_on_start { START_NOW, START_LATER, START_NEVER };

// It waits for its turn, and one that is due after it would end it as soon as it began.
bool concurrency_is_replaced(const struct schedule *schedule, const struct job *job,
                             const struct jobs_pending *pending);
// NOW: it may go to the run queue. NEVER: the due time has its verdict. LATER: it stays in waiting, as
// *pending now says.
enum verdict_on_start concurrency_ask(struct schedule *schedule, struct job *job,
                                      struct jobs_pending *pending);

#endif
