// phrase.h - builds a sentence in a fixed-size buffer, truncating on overflow.
#ifndef NODE_CALENDAR_TEXT_PHRASE_H
#define NODE_CALENDAR_TEXT_PHRASE_H

#include "proto/base/base.h"

struct phrase {
    char *text; // the caller's buffer, always NUL-terminated
    size_t capacity;
    size_t size;
};

void phrase_init(struct phrase *phrase, char *text, size_t capacity); // capacity must be at least 1
void phrase_add(struct phrase *phrase, const char *format, ...) PRINTF_LIKE(2, 3);

// Returns the separator before item `index` of a list of `count`: "", ", " or " and ".
const char *phrase_separator(size_t index, size_t count);
// Appends the values in `bits` as a list: "5", "5 and 7", "1, 15 and 20", "9 to 17" or "1, 3, 5 ... 31". If
// `names` is not NULL, names[value] replaces each number.
void phrase_add_values(struct phrase *phrase, uint64_t bits, const char *const *names);
// Appends a duration such as "1 hour 30 minutes".
void phrase_add_duration(struct phrase *phrase, uint64_t duration_ms);

// A set of evenly spaced values. `step` is 0 for a single value.
struct phrase_steps {
    int32_t first;
    int32_t last;
    int32_t step;
};
bool phrase_find_steps(uint64_t bits, struct phrase_steps *ret);

#endif
