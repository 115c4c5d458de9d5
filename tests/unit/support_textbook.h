// support_textbook.h - the disciplines as a course on operating systems has them: a ready list, processors,
// and a clock that goes tick by tick. It shares no code with the queue, and is too simple to be wrong.
//
// Where the books leave a tie open it follows queue.h and discipline.h.
#ifndef TESTS_UNIT_SUPPORT_TEXTBOOK_H
#define TESTS_UNIT_SUPPORT_TEXTBOOK_H

#include <stdbool.h>

enum { TEXTBOOK_JOB_COUNT_MAX = 24, TEXTBOOK_TURN_COUNT_MAX = 256 };

enum textbook_rule {
    TEXTBOOK_FIFO,
    TEXTBOOK_PRIORITY,
    TEXTBOOK_SJF,
    TEXTBOOK_SRTF,
    TEXTBOOK_ROUND_ROBIN,
    TEXTBOOK_WEIGHTED,
};

enum textbook_consent { TEXTBOOK_UNSAID, TEXTBOOK_MAY_PREEMPT, TEXTBOOK_NEVER_PREEMPT };

struct textbook_job { // times are in ticks
    int arrival, burst, priority;
    enum textbook_consent consent;
    int extra_slots; // beyond the first; only where nothing is preempted
    int memory;      // there is enough for all at once: it only weighs
};

struct textbook_workload {
    enum textbook_rule rule;
    int span; // the quantum, or the step of ageing
    int slots, memory;
    int count;
    struct textbook_job jobs[TEXTBOOK_JOB_COUNT_MAX]; // by arrival
};

struct textbook_outcome {
    struct textbook_times {
        int start, waiting, turnaround;
    } of[TEXTBOOK_JOB_COUNT_MAX];
    int turn_count;
    struct textbook_turn { // a job that did not run in the tick before gets a processor
        int job, at;
    } turns[TEXTBOOK_TURN_COUNT_MAX];
};

void textbook_play(const struct textbook_workload *workload, struct textbook_outcome *ret_outcome);

#endif
