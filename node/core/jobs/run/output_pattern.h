// output_pattern.h - streaming search for a fixed string in the lines of a run's output.
//
// Uses the algorithm of Knuth, Morris and Pratt (1977), without wildcards. No line is buffered, so lines may
// have any length and arrive in any pieces. stdout and stderr are searched separately. The only state per
// stream is the length of the current partial match, so replaying those bytes restores it.
#ifndef NODE_CORE_JOBS_RUN_OUTPUT_PATTERN_H
#define NODE_CORE_JOBS_RUN_OUTPUT_PATTERN_H

#include "proto/base/bytes.h"

struct pattern {
    char *text; // owned
    // Owned. The Knuth-Morris-Pratt failure function: fallback[i] is the length of the longest proper prefix
    // of the pattern's first i + 1 bytes that is also their suffix.
    uint16_t *fallback;
    size_t size;
    uint64_t position[2]; // positions reached in stdout and stderr
    size_t matched[2];    // length of the partial match that ends at each position
    bool is_seen;
};

struct pattern *pattern_new(const char *text); // `text` has 1 to LIMIT_TEXT_SIZE_MAX bytes
void pattern_free(struct pattern *pattern);    // accepts NULL
// Searches the next piece of stdout (`stream` 1) or stderr (2), which starts at byte `position` of that
// stream. Bytes that were searched before are skipped. If bytes are missing before `position`, any partial
// match is discarded.
void pattern_feed(struct pattern *pattern, uint8_t stream, uint64_t position, struct bytes data);
// Returns the position from which the stream would have to be searched again after a restart, which is the
// start of the current partial match. Returns UINT64_MAX if the pattern has already matched.
uint64_t pattern_needs_from(const struct pattern *pattern, uint8_t stream);

#endif
