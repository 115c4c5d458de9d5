#include "node/cli/output/result.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "proto/local/control_protocol.h"

// With --json: a duplicate of the original stdout, and /dev/null. Otherwise -1.
static int shown_fd = -1, hidden_fd = -1;

int result_select_json(void)
{
    if ((shown_fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)) < 0)
        return print_failure("cannot use standard output: %s", strerror(errno));
    if ((hidden_fd = open("/dev/null", O_WRONLY | O_CLOEXEC)) < 0)
        return print_failure("--json needs /dev/null: %s", strerror(errno));
    result_show_text(false);
    return COMMAND_DONE;
}

bool result_is_json(void)
{
    return hidden_fd >= 0;
}

void result_show_text(bool is_shown)
{
    fflush(stdout);
    if (result_is_json())
        dup2(is_shown ? shown_fd : hidden_fd, STDOUT_FILENO);
}

static void write_json(json_t *value, size_t flags)
{
    result_show_text(true);
    json_dumpf(value, stdout, flags | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    putchar('\n');
    result_show_text(false);
    json_decref(value);
}

void result_write(json_t *document)
{
    write_json(document, JSON_INDENT(2));
}

void result_write_line(json_t *item)
{
    write_json(item, JSON_COMPACT);
}

void result_add(json_t *result, json_t *part)
{
    if (!result)
        write_json(part, JSON_COMPACT);
    else if (json_is_array(result))
        json_array_append_new(result, part);
    else
        json_object_update_new(result, part);
}

const char *result_text(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

char *result_join(const json_t *texts, size_t count_max)
{
    const size_t count = json_array_size(texts);
    struct buffer text = {0};
    for (size_t i = 0; i < MIN_OF(count, count_max); i++)
        buffer_add_format(&text, "%s%s", i ? ", " : "", json_string_value(json_array_get(texts, i)));
    if (count > count_max)
        buffer_add_format(&text, " and %zu more", count - count_max);
    buffer_add_u8(&text, 0);
    return (char *)text.data;
}

json_t *result_list(json_t *items, bool is_complete, const struct control_reply *end)
{
    return json_pack("{s:o, s:b, s:o}", "items", items, "complete", is_complete, "unreachable",
                     document_texts(end->unreachable, end->unreachable_count));
}

void result_notice(const char *format, ...)
{
    char text[2048];
    FORMAT_TEXT(text, format);
    if (!result_is_json())
        print_notice("%s", text);
}

int result_refuse_json(const char *message)
{
    return result_is_json() ? print_usage("%s", message) : COMMAND_DONE;
}
