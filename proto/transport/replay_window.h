// replay_window.h - a sliding anti-replay window for packet sequence numbers.
//
// Tracks the highest number and which of the last REPLAY_WINDOW_SIZE numbers were seen. Older numbers are
// rejected. Check a packet only after authenticating it, or a forged number could push the window past real
// packets.
// Source: RFC 4303, section 3.4.3, with a ring of bits.
#ifndef PROTO_TRANSPORT_REPLAY_WINDOW_H
#define PROTO_TRANSPORT_REPLAY_WINDOW_H

#include "proto/base/base.h"

enum { REPLAY_WINDOW_SIZE = 1024 };

struct replay_window {
    uint64_t top; // highest number accepted
    // Bitmap of the numbers seen, indexed by number % REPLAY_WINDOW_SIZE
    uint64_t seen[REPLAY_WINDOW_SIZE / 64];
};

// Initializes the window with all numbers up to and including `last_seen` marked as seen.
void replay_window_init(struct replay_window *window, uint64_t last_seen);

// Marks `number` as seen. Returns false if it is a duplicate or below the window.
bool replay_window_accept(struct replay_window *window, uint64_t number) WARN_UNUSED;

#endif
