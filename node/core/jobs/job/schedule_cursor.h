// schedule_cursor.h - the schedule cursor of one trigger: the time up to which every occurrence has been
// decided.
//
// An occurrence is decided once it has a claim or a skip record. The scheduler only looks for due times
// after the cursor, so moving it back can run an occurrence twice and moving it too far loses one. All times
// are wall-clock milliseconds. Other modules read the members, but only schedule_cursor.c writes them.
#ifndef NODE_CORE_JOBS_JOB_SCHEDULE_CURSOR_H
#define NODE_CORE_JOBS_JOB_SCHEDULE_CURSOR_H

#include <stdint.h>

struct trigger_state;

struct cursor {
    int64_t decided_ms; // every occurrence up to and including this time has been claimed or skipped
    int64_t written_ms; // the position last written to disk
    int64_t loaded_ms;  // the position read from disk at startup, or 0 if none
    // First due time of the earliest skip record read from disk at startup, or 0 if none
    int64_t first_skip_ms;
    // The claim with the highest local time (job/local_due_times.h): its due time and that local time, or 0
    int64_t claimed_ms, local_ms;
    bool is_rewound;         // cursor_rewind() was called since that claim
    bool is_claim_unwritten; // no cursor record has been written since that claim
};

// Moves the cursor forward to a time that this node computed. Asserts that the time is not before the cursor.
void cursor_advance(struct trigger_state *state, int64_t to_ms);
// Moves the cursor to the later of its position and `to_ms`. Accepts any value, so use it for peer input.
void cursor_merge(struct trigger_state *state, int64_t to_ms);
// Sets the cursor, even to an earlier time. Moving it back can run a due time twice, so use this only for a
// new schedule version, after a clock jump, or to replace a skip record with a longer one that has the same
// start.
void cursor_reset(struct trigger_state *state, int64_t to_ms);

// Notes a claim's due time and local time, unless a higher local time is known. Accepts any values.
void cursor_note_claim(struct trigger_state *state, int64_t due_ms, int64_t local_ms);
// Moves the cursor back to where the latest claimed local time lies by this node's zone rules.
void cursor_rewind(struct trigger_state *state, int64_t to_ms);

void cursor_mark_written(struct trigger_state *state); // call after queueing a write of the current position
void cursor_mark_loaded(struct trigger_state *state);  // call after the position was restored from disk
void cursor_note_loaded_skip(struct trigger_state *state,
                             int64_t start_ms); // call for each skip record loaded

struct skip_range { // consecutive runs of one trigger that did not happen, and share a growing skip record
    int64_t first_ms, last_ms; // Unix times at which they were due
    uint64_t count, written_count;
};

#endif
