// output_pattern.h - streaming search for a fixed string in the lines of a run's output.
//
// Uses the algorithm of Knuth, Morris and Pratt (1977), without wildcards. No line is buffered, so lines may
// have any length and arrive in any pieces. stdout and stderr are searched separately. The only state per
// stream is the length of the current partial match, so replaying those bytes restores it.
#ifndef NODE_CORE_RUN_OUTPUT_PATTERN_H
#define NODE_CORE_RUN_OUTPUT_PATTERN_H

#include "proto/base/bytes.h"

struct pattern {
    char *text;         // owned
    uint16_t *fallback; // owned; KMP failure function: [i] is the longest border of the first i + 1 bytes
    size_t size;
    uint64_t position[2]; // positions reached in stdout and stderr
    size_t matched[2];    // length of the partial match that ends at each position
    bool is_seen;
};

struct pattern *pattern_new(const char *text); // `text` has 1 to LIMIT_TEXT_SIZE_MAX bytes
void pattern_free(struct pattern *pattern);    // accepts NULL
// Searches data of stream 1 or 2 that starts at `position`. Skips bytes seen before; a gap resets the match.
void pattern_feed(struct pattern *pattern, uint8_t stream, uint64_t position, struct bytes data);
// Returns the position from which the stream must be replayed after a restart, or UINT64_MAX after a match.
uint64_t pattern_needs_from(const struct pattern *pattern, uint8_t stream);

#endif
