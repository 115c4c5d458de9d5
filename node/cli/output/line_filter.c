#include "node/cli/output/line_filter.h"

#include <string.h>

#include "node/cli/output/print.h"

int line_filter_init(struct line_filter *filter, const char *pattern)
{
    char why[128];
    const int error = regcomp(&filter->pattern, pattern, REG_EXTENDED | REG_NOSUB);
    filter->is_open = error == 0;
    if (filter->is_open)
        return COMMAND_DONE;
    regerror(error, &filter->pattern, why, sizeof why);
    return print_usage("`%.80s` is not a valid pattern: %s; the syntax is that of `grep -E`", pattern, why);
}

void line_filter_deinit(struct line_filter *filter)
{
    if (filter->is_open)
        regfree(&filter->pattern);
    for (size_t i = 0; i < COUNT_OF(filter->lines); i++)
        buffer_deinit(&filter->lines[i]);
}

static void end_line(struct line_filter *filter, struct buffer *line, struct buffer *out)
{
    bool is_match = false;
    buffer_add_u8(line, 0);
    const char *text = (const char *)line->data;
    // regexec() stops at a zero byte, which binary output may contain.
    for (size_t at = 0; !is_match && at < line->size; at += strlen(text + at) + 1)
        is_match = regexec(&filter->pattern, text + at, 0, NULL, 0) == 0;
    if (is_match) {
        filter->match_count++;
        buffer_add_text(out, filter->prefix);
        buffer_add(out, text, line->size - 1);
        buffer_add_u8(out, '\n');
    }
    buffer_clear(line);
}

void line_filter_add(struct line_filter *filter, uint8_t stream, struct bytes data, struct buffer *out)
{
    struct buffer *line = &filter->lines[stream == 2];
    for (const uint8_t *end; data.size && (end = memchr(data.data, '\n', data.size));) {
        const size_t size = (size_t)(end - data.data);
        buffer_add(line, data.data, size);
        end_line(filter, line, out);
        data = bytes_of(end + 1, data.size - size - 1);
    }
    buffer_add(line, data.data, data.size);
}

void line_filter_flush(struct line_filter *filter, uint8_t stream, struct buffer *out)
{
    struct buffer *line = &filter->lines[stream == 2];
    if (line->size)
        end_line(filter, line, out);
}
