// output_log.h - a run's output log: split into segments, hash-chained, signed and limited in size.
//
// A run keeps the head of its output and a sliding window of the newest, together at most its limit. A
// segment that displaces older ones names them in its cut, and every store that receives it deletes them.
//
// Output up to the limit is written as it arrives. The rest is paced, which bounds flash wear and traffic: it
// waits in memory, and if the rate does not allow all of it, only the newest part is written.
//
// Bulk output is what a run with a larger limit prints in quantity, after LIMIT_OUTPUT_SIZE_DEFAULT. Its
// records are full, eight of them share a signature, and stores keep them outside the database.
//
// Output stays in the run's pipes until it is durable (FRAME_SAVED), so a restarted network process neither
// loses nor duplicates any. Paced output beyond LOG_PIPE_BYTES leaves the pipes at once so that the job does
// not block; if this process dies, that part is noted as lost.
//
// A segment goes to the replicas only once it is durable here. A restarted process continues from its own
// disk, and would otherwise sign a different segment with the same index. At the end of the run the rest is
// sent at once, so that a slow disk never delays the result; readers resolve that case
// (ledger/output_chain.h).
//
// Success and failure patterns are matched against all output, including dropped parts. A match is written to
// the chain as a note, and no output leaves the pipes until the note is durable. Bytes of a partial match
// stay in the pipes too, so a restarted process finds the same matches.
#ifndef NODE_CORE_JOBS_RUN_OUTPUT_LOG_H
#define NODE_CORE_JOBS_RUN_OUTPUT_LOG_H

#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/base/rate_limiter.h"
#include "proto/record/ledger_records.h"

struct event_output;
struct log_block;
struct log_chunk;
struct log_record;
struct pattern;
struct runs;

enum {
    LOG_FLUSH_MS = 1000,
    LOG_PACE_MS = 2000,   // least time between two writes of paced output
    LOG_FLOOD_MS = 10000, // the same while the rate is exceeded, so that the pieces are long enough to read
    // The rate: the limit, or the default limit if that is more, in this time. As much may come in one burst.
    LOG_TURNOVER_S = 128,
    LOG_SEGMENT_COST_BYTES = 128, // what a segment counts towards the rate besides its data
    LOG_WAITING_BYTES_MAX = 2 * 1024 * 1024,
    LOG_PIPE_BYTES = 4096, // every pipe holds this much
    LOG_BLOCK_COUNT = 64,  // the window slides in steps of at least this fraction of the limit
    // Number of segments per disk query when a run's stored output is read back after a restart.
    LOG_PAGE_COUNT = BOUND(64, 2),
    LOG_RECORD_SEGMENT_COUNT = 3, // segments per signed record; must fit LIMIT_RECORD_SIZE_MAX
};

enum log_marker { LOG_SUCCESS, LOG_FAILURE, LOG_MARKER_COUNT };

struct log {
    struct run_id run;
    char job[NAME_JOB_SIZE];
    uint64_t limit_bytes;
    uint64_t offset;                 // total bytes of output so far
    uint64_t kept_bytes;             // bytes written to disk and not cut since
    uint64_t waiting_bytes;          // bytes buffered in memory
    size_t waiting_count;            // chunks that hold them
    struct hash last;                // hash of the last segment written, or zero if none
    uint32_t index;                  // index of the next segment
    struct log_chunk *first, *final; // owned; list of buffered chunks
    struct log_record *unsent;       // owned; signed records that wait for the disk, oldest first
    size_t unsent_count, unsent_capacity;
    struct ledger_cut cut;    // `from` is the index after the head; `until` is 0 until the window has moved
    struct log_block *blocks; // owned; the window, oldest first
    size_t block_count, block_capacity;
    struct rate_limiter pace;
    bool is_held;        // the window cannot move because of an old replica, and the log says so
    uint64_t flushed_ms; // monotonic time of the last flush
    // Id of the disk query that reads the output stored before this process restarted, or 0 if none
    uint64_t query;
    uint64_t resumed_bytes; // offset at which the output stored before this process restarted ends
    uint64_t received[2];   // positions in stdout and stderr up to which log_add() has received data
    // Positions in stdout and stderr up to which output will be on disk when the pending write, whose
    // sequence number is `ticket`, completes.
    uint64_t flushed[2];
    uint64_t ticket;
    uint64_t released[2]; // positions up to which the runner may discard data from the pipes
    // Positions in stdout and stderr up to which output was stored before this process restarted
    uint64_t resumed[2];
    struct pattern *patterns[LOG_MARKER_COUNT]; // owned, or NULL if not set
    // For each of the success and failure patterns, true if it has matched and the match was recorded in the
    // log.
    bool is_noted[LOG_MARKER_COUNT];
    uint64_t note_ticket;
};

// Initializes a log that stores at most `limit_bytes`, or LIMIT_OUTPUT_SIZE_DEFAULT if that is 0.
void log_init(struct log *log, const struct run_id *run, const char *job, uint64_t limit_bytes);
void log_deinit(struct log *log);
// Sets the success or failure pattern, or clears it if `text` is NULL. Call before any output arrives.
void log_set_pattern(struct log *log, enum log_marker marker, const char *text);
bool log_has_match(const struct log *log, enum log_marker marker);

// Continues the log of a run that was started before the network process restarted. Until the output stored
// so far has been read from disk, nothing is written and offsets count from this call. `consumed` is how much
// of each stream has left the run's pipes. The rest is delivered again, although some of it may already be on
// disk.
void log_resume(struct runs *runs, struct log *log, const uint64_t consumed[2]);
void log_resume_row(struct log *log, const struct ledger_segment *segment);
void log_resume_done(struct runs *runs, struct log *log, bool more);

void log_add(struct runs *runs, struct log *log, const struct event_output *output);
// Returns the monotonic time from which log_save() has work: 0 for at once, or UINT64_MAX if nothing waits.
uint64_t log_save_ms(const struct runs *runs, const struct log *log);
void log_save(struct runs *runs, struct log *log);  // writes the buffered output that the pace admits
void log_flush(struct runs *runs, struct log *log); // writes all buffered output
// Sends the replicas the segments that have become durable. Call when disk writes complete.
void log_settled(struct runs *runs, struct log *log);
// Writes all buffered output and sends all segments to the replicas. Call when the run has ended.
void log_finish(struct runs *runs, struct log *log);
// Lets the runner discard stored output from the pipes, if at least `min_bytes` more can be released.
void log_release(struct runs *runs, struct log *log, uint64_t min_bytes);
// True if the pipes hold output that the runner may now discard
bool log_can_release(const struct runs *runs, const struct log *log);

#endif
