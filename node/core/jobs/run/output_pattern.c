#include "node/core/jobs/run/output_pattern.h"

#include "proto/base/base.h"
#include "proto/base/limits.h"

#include <stdlib.h>
#include <string.h>

// Returns the length of the partial match after appending `byte` to a partial match of length `matched`.
static size_t advance(const struct pattern *pattern, size_t matched, char byte)
{
    while (matched && pattern->text[matched] != byte)
        matched = pattern->fallback[matched - 1];
    return matched + (pattern->text[matched] == byte);
}

struct pattern *pattern_new(const char *text)
{
    struct pattern *pattern = base_alloc(1, sizeof *pattern);
    pattern->size = strlen(text);
    assert(pattern->size > 0 && pattern->size <= LIMIT_TEXT_SIZE_MAX);
    pattern->text = base_copy_text(text);
    pattern->fallback = base_alloc(pattern->size, sizeof *pattern->fallback);
    for (size_t i = 1; i < pattern->size; i++)
        pattern->fallback[i] = (uint16_t)advance(pattern, pattern->fallback[i - 1], text[i]);
    return pattern;
}

void pattern_free(struct pattern *pattern)
{
    if (!pattern)
        return;
    free(pattern->text);
    free(pattern->fallback);
    free(pattern);
}

void pattern_feed(struct pattern *pattern, uint8_t stream, uint64_t position, struct bytes data)
{
    uint64_t *next = &pattern->position[stream - 1], end = position + data.size;
    size_t *matched = &pattern->matched[stream - 1];
    if (position > *next) {
        *next = position;
        *matched = 0;
    }
    for (; *next < end && !pattern->is_seen; ++*next) {
        char byte = (char)data.data[*next - position];
        *matched = byte == '\n' ? 0 : advance(pattern, *matched, byte);
        pattern->is_seen = *matched == pattern->size;
    }
}

uint64_t pattern_needs_from(const struct pattern *pattern, uint8_t stream)
{
    return pattern->is_seen ? UINT64_MAX : pattern->position[stream - 1] - pattern->matched[stream - 1];
}
