// streams.h - stream triggers: offers each line of a command (stream_command.h) to the network process, until
// a run has handled it.
//
// A line is offered like a batch of changed files (watchers_supervisor.h), under a random token that a START
// must name. Its text never leaves the runner. The next line is offered only when this one has started, which
// keeps the order, and when the job's rate allows it. Source of the limiter: the generic cell rate algorithm,
// ITU-T I.371.
//
// Lines are kept in memory, also across a hot upgrade. Only their number is written to disk, so that the next
// runner can report them as lost.
#ifndef NODE_RUNNER_WATCH_STREAMS_H
#define NODE_RUNNER_WATCH_STREAMS_H

#include "crdt/fair_share.h"
#include "node/runner/disk/agent_dir.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "node/runner/trust/verified_records.h"
#include "node/runner/watch/stream_command.h"
#include "proto/base/rate_limiter.h"

enum {
    STREAMS_OPEN_COUNT_MAX = 128, // lines of one stream whose runs are in progress or await a retry
};

enum streams_state {
    STREAMS_HELD, // the job is paused or may not run; its lines wait
    STREAMS_ENABLED,
    STREAMS_REMOVED, // the job no longer has a stream on this node; its lines are recorded as missed
    STREAMS_DELETED, // the job is deleted
};

struct streams_line {
    struct hash token;
    struct buffer text; // owned
    int64_t wall_ms;    // when the line was first offered
    int64_t read_ms;    // Unix time, or 0 for a line from before a hot upgrade
    bool has_started, is_cancelled;
};

struct streams_item { // the stream of one job
    char job[NAME_JOB_SIZE];
    uint64_t incarnation;
    struct hash definition;   // the job's current definition
    struct share_owner owner; // the key of that definition
    uint16_t trigger;
    struct hash settings; // hash of what the command runs with
    uint64_t verified_ms; // when the job was last authorized
    enum streams_state state;
    struct stream_command command;

    struct streams_line *open; // owned; the lines on offer, of which only the last may not have started
    size_t open_count, open_capacity;
    uint32_t rate;               // lines per hour
    struct rate_limiter limiter; // of the offered lines
    uint64_t offer_ms;           // a line whose run did not start is offered again from this time
    unsigned return_count;       // such runs in a row

    struct hash drop_token; // identifies the record of dropped lines that is being written, or zero
    char drop_reason[FRAME_REASON_SIZE];
    uint64_t drop_ms;         // earliest time for the next such record
    uint32_t cancelled_count; // lines that were cancelled and have no record yet
    uint32_t saved_count;     // the number of waiting lines on disk

    bool is_full, is_rate_limited;   // since the backlog was last empty
    uint64_t too_long_until_ms;      // until when the status mentions overlong lines
    char refusal[FRAME_REASON_SIZE]; // why the command may not start, or ""
    char status[FRAME_REASON_SIZE];  // the status last sent to the network process
    bool is_reported;                // `status` is valid
};

struct streams {
    struct child *child;         // borrowed; the network process
    const struct agent_dir *dir; // borrowed
    int ready;                   // borrowed; an epoll descriptor for the commands' pipes
    struct streams_item **items; // owned, as is each item
    size_t count, capacity;
};

void streams_deinit(struct streams *streams);              // kills the commands; call before children_close
struct streams_item *streams_add(struct streams *streams); // adds a held stream without a job
// Adds the stream of a definition that was just accepted, unless its job has one. Returns false if the
// definition has no stream trigger.
bool streams_register(struct streams *streams, struct verified_records *verified, const struct hash *id);
void streams_enable(struct streams_item *item, uint32_t rate);
// Stops the command. `refusal` is a packed reason for the job's status, or "".
void streams_disable(struct streams_item *item, enum streams_state state, const char *refusal);
void streams_discard_lines(struct streams_item *item); // counts the waiting lines as lost
// Offers the next lines. Call on every turn of the loop.
void streams_advance(struct streams *streams, uint64_t now_ms);
// Repeats offers, reports problems and dropped lines, and frees finished streams. Call once a second.
void streams_tick(struct streams *streams, uint64_t now_ms);
bool streams_are_idle(const struct streams *streams); // true if the next tick may be late

// Returns the job's line with this token, or NULL. It is valid until streams_advance, _tick or _settle.
const struct streams_line *streams_find_line(const struct streams *streams,
                                             const struct definition *definition, const struct hash *token);
// These two functions ignore unknown tokens. A line that is neither handled nor started gets a new token.
void streams_mark_started(struct streams *streams, const struct hash *token);
void streams_settle(struct streams *streams, const struct hash *token, bool is_handled, uint64_t now_ms);

void streams_read(struct streams *streams); // call when `ready` is readable
size_t streams_count_running(const struct streams *streams);

// Cancels the job's lines that were read by the Unix time `until_ms`. Those on offer get a record each, and
// the others are counted in one.
void streams_cancel(struct streams *streams, struct bytes job, int64_t until_ms);

#endif
