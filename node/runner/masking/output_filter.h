// output_filter.h - masks the stdout and stderr of a run that has secrets, before the network process sees
// them.
//
//     command --> source pipe --> masker.h --> sink pipe --> network process
//
// The filter is part of the runner's loop. The runner holds the values anyway, a job can neither trace nor
// kill it without already controlling the node, and no process has to be started or supervised. Only the
// sinks' read ends leave the runner, so no failure of the filter lets unmasked output through.
//
// Nothing blocks. While a sink is full its source is not read, so the command waits as it would without a
// filter. One turn of the loop handles at most OUTPUT_FILTER_BATCH_COUNT reads of OUTPUT_FILTER_READ_SIZE.
#ifndef NODE_RUNNER_MASKING_OUTPUT_FILTER_H
#define NODE_RUNNER_MASKING_OUTPUT_FILTER_H

#include "node/runner/masking/masker.h"
#include "proto/base/ids.h"

enum {
    OUTPUT_FILTER_READ_SIZE = 16 * 1024,
    OUTPUT_FILTER_BATCH_COUNT = 8,
};

struct output_filter_set { // the filters of one runner; may be zeroed
    int ready;             // owned; epoll descriptor that is readable if a filter has work, or 0 for none yet
};

struct output_filter_stream {
    struct output_filter *filter;
    int source;           // owned; non-blocking read end of the command's pipe
    int sink;             // owned; non-blocking write end, or -1 once all output is written
    int watched;          // whichever of the two is in the epoll set, or -1
    uint64_t unread_size; // bytes still to read from the source; UINT64_MAX until the run or the source ends
    struct masker_stream masking;
    struct buffer unwritten; // owned; masked bytes for which the sink had no space
};

struct output_filter {
    struct run_id run;
    struct masker *masker; // owned
    int ready;             // borrowed from the set
    struct output_filter_stream streams[2];
};

// Puts a filter behind the read ends of a command's stdout and stderr pipes. On success, takes ownership of
// both descriptors in `readers` and replaces them with the read ends of the masked output. Returns NULL and
// sets errno on failure. Takes ownership of `masker` in either case.
struct output_filter *output_filter_open(struct output_filter_set *set, const struct run_id *run,
                                         struct masker *masker, int readers[2]) WARN_UNUSED;
void output_filter_close(struct output_filter *filter); // drops unwritten output; accepts NULL

// Ends the output with what the sources hold now, and passes on as much of it as possible. What background
// processes write later stays in the sources. Call when the command has exited.
void output_filter_end(struct output_filter *filter);
// Returns true if all output has been written to the sinks, which are then closed.
bool output_filter_is_flushed(const struct output_filter *filter);

// Passes on the output that is ready. Stores the runs whose filters became flushed, and returns their number.
size_t output_filter_pump(const struct output_filter_set *set,
                          struct run_id ret_flushed[OUTPUT_FILTER_BATCH_COUNT]);
void output_filter_close_set(struct output_filter_set *set); // call after closing all of its filters

// These two functions carry a filter through a hot upgrade, in which the caller keeps the sources and sinks
// open. The encoding contains the values. Decoding returns NULL on failure.
void output_filter_encode(const struct output_filter *filter, struct buffer *out);
struct output_filter *output_filter_decode(struct output_filter_set *set, struct reader *reader) WARN_UNUSED;

#endif
