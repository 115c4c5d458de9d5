#include "node/core/run/pattern.h"

#include "proto/base.h"
#include "proto/limits.h"

#include <stdlib.h>
#include <string.h>

// How many bytes begin the text when this one follows so many.
static size_t advance(const struct pattern *pattern, size_t begun, char byte)
{
    while (begun && pattern->text[begun] != byte)
        begun = pattern->fallback[begun - 1];
    return begun + (pattern->text[begun] == byte);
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

void pattern_hear(struct pattern *pattern, uint8_t stream, uint64_t position, struct bytes data)
{
    uint64_t *heard = &pattern->heard[stream - 1], end = position + data.size;
    size_t *begun = &pattern->begun[stream - 1];
    if (position > *heard) {
        *heard = position;
        *begun = 0;
    }
    for (; *heard < end && !pattern->is_seen; ++*heard) {
        char byte = (char)data.data[*heard - position];
        *begun = byte == '\n' ? 0 : advance(pattern, *begun, byte);
        pattern->is_seen = *begun == pattern->size;
    }
}

uint64_t pattern_needs_from(const struct pattern *pattern, uint8_t stream)
{
    return pattern->is_seen ? UINT64_MAX : pattern->heard[stream - 1] - pattern->begun[stream - 1];
}
