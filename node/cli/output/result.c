#include "node/cli/output/result.h"

#include "node/cli/output/print.h"
#include "proto/local/control_protocol.h"

static bool is_json;

void result_select_json(void)
{
    is_json = true;
    print_lines_to_stderr();
}

bool result_is_json(void)
{
    return is_json;
}

static void write_json(json_t *value, size_t flags)
{
    json_dumpf(value, stdout, flags | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    putchar('\n');
    fflush(stdout);
    json_decref(value);
}

void result_write(json_t *document)
{
    write_json(document, JSON_INDENT(2));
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

int result_refuse_json(const char *message)
{
    return result_is_json() ? print_usage("%s", message) : COMMAND_DONE;
}
