#include "node/calendar/shorthand.h"

#include <string.h>

#include "node/calendar/ascii.h"
#include "node/calendar/duration.h"
#include "node/calendar/every_interval.h"
#include "proto/base/limits.h"

// A range of text, [start, end), without surrounding whitespace.
struct span {
    size_t start;
    size_t end;
};

static struct span trim(const char *text, size_t from)
{
    struct span span = {from, from + ascii_trimmed_size(text + from)};
    while (span.start < span.end && ascii_is_blank(text[span.start]))
        span.start++;
    return span;
}

// Returns the length of `word` (upper case) if `text` starts with it as a whole word, ignoring case; else 0.
static size_t word_size(const char *text, const char *word)
{
    size_t size = strlen(word);
    return ascii_begins_with(text, word) && (!text[size] || ascii_is_space(text[size])) ? size : 0;
}

static bool read_period(const char *text, size_t from, uint64_t *ret_ms, struct trigger_error *ret_error)
{
    char duration[LIMIT_TIME_TEXT_SIZE_MAX + 2] = {0}; // one extra byte, so that overlong input is detected
    struct span span = trim(text, from);
    struct every every;
    uint64_t period_ms;
    memcpy(duration, text + span.start, MIN_OF(span.end - span.start, sizeof duration - 1));
    if (!duration_parse(duration, &period_ms, ret_error)) {
        ret_error->column += span.start;
        return false;
    }
    if (!every_init(period_ms, 0, &every, ret_error)) {
        ret_error->column = span.start + 1;
        return false;
    }
    *ret_ms = period_ms;
    return true;
}

int shorthand_read(const char *text, uint64_t *ret_period_ms, struct trigger_error *ret_error)
{
    struct span span = trim(text, 0);
    size_t size = word_size(text + span.start, "@REBOOT");
    if (size && span.start + size < span.end) {
        (void)trigger_error_set(ret_error, trim(text, span.start + size).start + 1,
                                "@reboot takes no arguments");
        return SHORTHAND_REFUSED;
    }
    if (size)
        return SHORTHAND_BOOT;
    size = word_size(text + span.start, "@EVERY");
    if (!size)
        return 0;
    return read_period(text, span.start + size, ret_period_ms, ret_error) ? SHORTHAND_EVERY
                                                                          : SHORTHAND_REFUSED;
}
