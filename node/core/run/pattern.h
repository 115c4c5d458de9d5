// pattern.h - looks for one text in the lines of what a run says, as they come.
//
// Byte for byte, with no wildcards, by the method of Knuth, Morris and Pratt (1977): no line is kept, so it
// may be of any length and come in any pieces. The two streams are looked at apart. All that is remembered of
// one is how many of its last bytes begin the text; who hears those again has lost nothing.
#ifndef NODE_CORE_RUN_PATTERN_H
#define NODE_CORE_RUN_PATTERN_H

#include "proto/bytes.h"

struct pattern {
    char *text;         // owned
    uint16_t *fallback; // owned; [i]: the longest end of the first i + 1 bytes that also begins them
    size_t size;
    uint64_t heard[2]; // positions in stdout and stderr
    size_t begun[2];   // bytes before them that begin the text
    bool is_seen;
};

struct pattern *pattern_new(const char *text); // not empty, at most LIMIT_TEXT_SIZE_MAX bytes
void pattern_free(struct pattern *pattern);    // NULL is fine
// Bytes of stream 1 or 2, from this position on. What was heard before is passed over; no text spans a hole.
void pattern_hear(struct pattern *pattern, uint8_t stream, uint64_t position, struct bytes data);
// From where on the stream would have to be heard again; UINT64_MAX: it was seen.
uint64_t pattern_needs_from(const struct pattern *pattern, uint8_t stream);

#endif
