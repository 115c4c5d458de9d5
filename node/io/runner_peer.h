// runner_peer.h - the network process's connection to the runner: frames, heartbeats and timeout.
//
// The event loop itself sends a heartbeat every second, so heartbeats stop if the loop hangs. The connection
// is lost, and this process exits, if the runner closes the socket, sends an invalid frame, or sends nothing
// for RUNNER_PEER_SILENCE_COUNT heartbeats. The timeout counts our own heartbeats instead of clock time, so
// it does not expire when both processes were suspended.
// An idle node slows its heartbeats down, but only as long as the runner answers each of them.
#ifndef NODE_IO_RUNNER_PEER_H
#define NODE_IO_RUNNER_PEER_H

#include <uv.h>

#include "node/io/event_feed.h"
#include "node/io/output_reader.h"
#include "node/runner/sandbox/frame_link.h"

enum {
    RUNNER_PEER_BEAT_MS = 1000,
    RUNNER_PEER_SILENCE_COUNT = 5,
};

struct runner_peer {
    struct feed *feed;
    struct output *output; // takes the jobs' output pipes, which arrive with STARTED and RUNNING frames
    struct control_server *control; // takes the sockets of FRAME_FILES_CLIENT; set by the caller
    void (*resolved)(struct runner_peer *peer, struct bytes words); // for FRAME_ADDRESSES; set likewise
    // Called once, from the event loop, when the connection to the runner is lost
    void (*lost)(struct runner_peer *peer, const char *why);
    struct link link;
    uv_poll_t poll;
    int events; // poll events currently requested
    bool is_open;
    bool is_reading;
    bool is_lost;
    bool is_idle;      // the last heartbeat announced that the next one may be late
    const char *error; // send error, reported at the next heartbeat; NULL if none
    unsigned silent_beats;
    uint64_t beat_due_ms; // monotonic time of the next runner_peer_beat(), set by its caller
};

// Takes ownership of the descriptor. Frames are not read until runner_peer_start.
int runner_peer_open(struct runner_peer *peer, uv_loop_t *loop, struct feed *feed, struct output *output,
                     int descriptor) WARN_UNUSED;
void runner_peer_start(struct runner_peer *peer);
void runner_peer_send(struct runner_peer *peer, const struct frame *frame);
// Sends a heartbeat and returns the time in ms until the next call. `is_idle` allows a long interval.
uint64_t runner_peer_beat(struct runner_peer *peer, bool is_idle);
// Sends a heartbeat if the regular one is overdue. Call after each event: on an overloaded machine one
// iteration of the event loop can take longer than the runner's watchdog allows.
void runner_peer_on_progress(struct runner_peer *peer, uint64_t now_ms);
// Stops sending and receiving. The socket stays open, because closing it would make the runner kill this
// process before it has shut down.
void runner_peer_close(struct runner_peer *peer);
void runner_peer_deinit(struct runner_peer *peer); // closes the socket; call last, after runner_peer_close

#endif
