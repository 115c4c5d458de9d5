// support_textbook.h - a reference scheduler as in an operating systems textbook: a ready list, processors
// and a clock that advances tick by tick. It shares no code with the run queue.
//
// Where textbooks leave ties open, it follows run_queue.h and discipline_setting.h.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_TEXTBOOK_H
#define TESTS_UNIT_SUPPORT_SUPPORT_TEXTBOOK_H

enum { TEXTBOOK_JOB_COUNT_MAX = 24, TEXTBOOK_TURN_COUNT_MAX = 256 };

enum textbook_rule {
    TEXTBOOK_FIFO,
    TEXTBOOK_PRIORITY,
    TEXTBOOK_SJF,
    TEXTBOOK_SRTF,
    TEXTBOOK_ROUND_ROBIN,
    TEXTBOOK_WEIGHTED,
};

enum textbook_consent { TEXTBOOK_DEFAULT, TEXTBOOK_MAY_PREEMPT, TEXTBOOK_NEVER_PREEMPT };

struct textbook_job { // times are in ticks
    int arrival, burst, priority;
    enum textbook_consent consent;
    int extra_slots; // slots beyond the first; only for workloads without preemption
    int memory;      // affects only the weighted rank; memory never runs out
};

struct textbook_workload {
    enum textbook_rule rule;
    int span; // the round-robin quantum, or the ageing step
    int slots, memory;
    int count;
    struct textbook_job jobs[TEXTBOOK_JOB_COUNT_MAX]; // sorted by arrival
};

struct textbook_outcome {
    struct textbook_times {
        int start, waiting, turnaround;
    } of[TEXTBOOK_JOB_COUNT_MAX];
    int turn_count;
    struct textbook_turn { // records that a job got a processor that it did not have in the previous tick
        int job, at;
    } turns[TEXTBOOK_TURN_COUNT_MAX];
};

void textbook_play(const struct textbook_workload *workload, struct textbook_outcome *ret_outcome);

#endif
