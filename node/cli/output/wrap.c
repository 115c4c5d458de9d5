#include "node/cli/output/wrap.h"

#include <string.h>

#include "node/cli/output/print.h"
#include "node/cli/output/terminal_escaping.h"

// Returns how many bytes of `text` go on this line. Breaks at the last space that fits, preferably one
// outside backticks.
static size_t line_size(const char *text, size_t space, bool *is_quoted)
{
    size_t max = terminal_fitting_size(text, space), any = 0, outside = 0;
    bool is_inside = *is_quoted;
    if (!text[max])
        return max;
    for (size_t i = 0; i <= max; i++) {
        is_inside ^= text[i] == '`';
        any = text[i] == ' ' ? i : any;
        outside = text[i] == ' ' && !is_inside ? i : outside;
    }
    size_t size = outside ? outside : any ? any : max;
    for (size_t i = 0; i < size; i++)
        *is_quoted ^= text[i] == '`';
    return size;
}

void wrap_print(const char *text, struct wrap wrap, FILE *out)
{
    const size_t space_min = 8; // minimum columns of text per line, so that the loop always advances
    AUTO_FREE char *escaped = terminal_escape_text(text);
    bool is_quoted = false;
    print_shorten_names(escaped);
    for (const char *rest = escaped; *rest; wrap.column = wrap.indent) {
        size_t size = line_size(rest, MAX_OF(wrap.width, wrap.column + space_min) - wrap.column, &is_quoted);
        fwrite(rest, 1, size, out);
        rest += size + strspn(rest + size, " ");
        if (*rest)
            fprintf(out, "\n%*s", (int)wrap.indent, "");
    }
}

void wrap_line(const char *head, const char *text, size_t indent)
{
    fputs(head, stdout);
    wrap_print(text, (struct wrap){terminal_width(head), indent, terminal_columns(stdout)}, stdout);
    putchar('\n');
}

void wrap_format(const char *format, ...)
{
    char text[2048];
    FORMAT_TEXT(text, format);
    wrap_line("", text, 2);
}

void wrap_field(const char *title, const char *format, ...)
{
    char text[2048];
    FORMAT_TEXT(text, format);
    wrap_line(title, text, terminal_width(title));
}

int wrap_advice_offset(const char *text, const char *brief)
{
    return (int)strlen(brief[0] && strncmp(text, brief, strlen(brief)) == 0 ? brief : text);
}
