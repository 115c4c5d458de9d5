// masker.h - replaces the values of secrets in a stream of bytes with MASKER_MARK. Does no I/O.
//
// The patterns are the forms (secret_forms.h) of each value and line that is at least
// MASKER_SIZE_MIN bytes long. Every byte of every match is hidden, and matches that overlap or touch become
// one mark. The result does not depend on how the stream is divided into pieces, because the longest ending
// that may begin a pattern is held back until more bytes decide.
//
// The time is linear in the input, whatever the number of patterns. Source: Aho and Corasick, "Efficient
// String Matching: An Aid to Bibliographic Search" (1975). The whole automaton would take 1 KB for each byte
// of a value, and the runner has a masker for every run. So the patterns are listed when the first text
// arrives, and only the states that a text reaches are built.
#ifndef NODE_RUNNER_MASKING_MASKER_H
#define NODE_RUNNER_MASKING_MASKER_H

#include "proto/base/bytes.h"

#define MASKER_MARK "***"

enum {
    // Shorter patterns would match by chance all the time. Being longer than the mark, none makes text grow.
    MASKER_SIZE_MIN = 4,
    // A stream that ends within a pattern, as when its writer is killed, is masked from this many bytes of
    // it.
    MASKER_CUT_SIZE_MIN = 8,
    MASKER_KEPT_SIZE_MAX = 4 * 1024 * 1024, // bytes of states that masker_trim leaves alone
};

struct masker; // opaque; any number of streams in one thread can share it

struct masker_stream {    // zeroed at the start of a stream
    struct buffer held;   // owned; bytes that may begin a pattern
    uint32_t hidden_size; // this many bytes at the start of `held` belong to a match that began before them
    bool is_in_mark;      // the byte before `held` was hidden
};

// Returns a masker for copies of `values`.
struct masker *masker_new(const struct bytes *values, size_t count) WARN_UNUSED;
void masker_free(struct masker *masker); // erases the values; accepts NULL
// Frees the automaton if texts have made it large. No result changes. Accepts NULL.
void masker_trim(struct masker *masker);
// Appends the values to `out`, in the form that masker_decode reads.
void masker_encode(const struct masker *masker, struct buffer *out);
// Returns a masker for the values that `reader` yields. The caller checks `reader` for failure.
struct masker *masker_decode(struct reader *reader) WARN_UNUSED;

// Masks the next piece of a stream, and appends to `out` all that is decided. With `is_last`, holds back
// nothing and frees the stream's memory.
void masker_feed(struct masker *masker, struct masker_stream *stream, struct bytes input, bool is_last,
                 struct buffer *out);
void masker_deinit_stream(struct masker_stream *stream); // erases and drops what is held back
// Masks a complete text in place, and returns its new size, which is never larger. `masker` may be NULL.
size_t masker_apply(struct masker *masker, void *text, size_t size) WARN_UNUSED;

#endif
