// start_gate.h - takes a START frame to its answer. The runner and the simulator differ only in their
// `struct gate_host`.
//
//     START --> rules 0 to 7 --> files --> conditions --> votes --> host starts the run
//                ^        |
//         record |        | CHECK_NEED: sends FRAME_NEED           Any step may end in FRAME_DENIED instead.
//                + parked +
//
// Every parked START is checked again and gets an answer, because the network process draws no conclusion
// from silence. It resends those that are denied as stale.
#ifndef NODE_RUNNER_AUTHORIZE_START_GATE_H
#define NODE_RUNNER_AUTHORIZE_START_GATE_H

#include "node/runner/authorize/start_check.h"

enum { GATE_PARKED_COUNT_MAX = BOUND(64, 2) }; // beyond this, the oldest is denied as stale

struct gate_parked { // STARTs that wait for a signed record
    struct gate_parked_start {
        struct frame_start start;
        struct hash needed;
    } items[GATE_PARKED_COUNT_MAX]; // oldest first
    size_t count;
};

// The steps that touch the outside world. Each `int` is 0, or CHECK_DENIED with the rule and reason in
// `check`.
struct gate_host {
    struct check_context (*context)(void *owner);
    int (*check_files)(void *owner, struct check *check);
    int (*check_conditions)(void *owner, struct check *check);
    int (*start)(void *owner, struct check *check);
    void (*draw_random)(void *owner, uint8_t *out, size_t size);
    void (*send)(void *owner, const struct check *check, const struct frame *frame); // to the network process
};

struct gate { // all is borrowed
    const struct gate_host *host;
    void *owner;
    struct gate_parked *parked;
    struct ballot_box *ballots;
};

void gate_submit(struct gate gate, const struct frame_start *start);
// Answers a FRAME_PREPARE for the definition with this id: takes the steps of a START up to the conditions.
void gate_prepare(struct gate gate, const struct hash *definition);
// Answers a FRAME_PROBE, unless it has to be repeated.
void gate_probe(struct gate gate, const struct frame *request);
// Checks again the parked STARTs whose record is among `answers`, and denies the stale ones.
void gate_retry_parked(struct gate gate, const struct verified_answer *answers, size_t answer_count);

#endif
