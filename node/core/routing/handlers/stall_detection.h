// stall_detection.h - looks once per second for the symptoms of a stall (membership/stall.h).
//
//   starved    the event loop was over 1 s late three times, with less than 10 s of running in between
//   runner     starts have been pending for 10 s, and the runner has answered none since
//   disk       a write has been pending for 10 s
//   no links   10 s ago this node sent a request or was asked to dial back, and no message has arrived over
//              any link since
//
// One silent peer says nothing about this node. From 2 s after the request on, MESSAGE_ECHO is therefore sent
// to the live peers in turn, and any reply ends the wait. The stall is announced only if at least two peers
// are silent, so that a malicious member cannot obtain this node's jobs by ignoring it. A fleet without
// faults sends no echoes.
#ifndef NODE_CORE_ROUTING_HANDLERS_STALL_DETECTION_H
#define NODE_CORE_ROUTING_HANDLERS_STALL_DETECTION_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct core;
struct frame;

enum {
    STALL_PENDING_MS = 10 * 1000, // how long a start, write or request may be pending
    STALL_GAP_COUNT = 3,          // delays of the event loop in a row that mean starvation
    STALL_AWAKE_MS = 10 * 1000,   // running for this long without a delay ends such a series
    STALL_ECHO_MS = 2000,         // how long a request is pending before echoes are sent
    STALL_ECHO_COUNT = 2,         // peers that are sent an echo each second
};

struct stall_detection {   // all times are monotonic
    unsigned gap_count;    // length of the current series of delays
    uint64_t gap_end_ms;   // when the last delay ended
    unsigned start_wait_s; // seconds in which a start was pending, since the runner last made progress
    uint64_t ticket;       // the disk write that is being timed
    uint64_t ticket_ms;    // since when that write has been pending
    size_t echo_index;     // position in the member list of the last peer that was sent an echo
};

// Records that the event loop was `gap_ms` late. Call before handling each event.
void stall_detection_on_gap(struct core *core, uint64_t gap_ms);
// Records a frame in which the runner reports on a run.
void stall_detection_on_frame(struct core *core, const struct frame *frame);
// Handles MESSAGE_ECHO. Returns false if it is malformed.
bool stall_detection_on_echo(struct core *core, const struct node_id *from, struct bytes body);
void stall_detection_tick(struct core *core); // call once per second
// Returns true during a stall, and while a write, a request or a series of delays is being timed.
bool stall_detection_is_busy(const struct core *core);

#endif
