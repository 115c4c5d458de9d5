#include "node/cli/agent/option.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/job/job_value.h"
#include "node/cli/output/print.h"

void option_host_name(char ret_name[NAME_ROOM])
{
    char host[256] = "";
    if (gethostname(host, sizeof host - 1) == 0)
        host[strcspn(host, ".")] = '\0';
    snprintf(ret_name, NAME_ROOM, "%.*s", NAME_ROOM - 1, name_is_valid(bytes_of_text(host)) ? host : "node");
}

int option_name(const struct command_line *line, const char *option, char ret_name[NAME_ROOM])
{
    const char *name = command_line_find(line, option);
    if (name && !name_is_valid(bytes_of_text(name)))
        return print_usage(
            "--%s `%.80s` is no name: letters, digits, `.`, `_` and `-`, at most %d, a letter or digit first",
            option, name, LIMIT_NAME_SIZE_MAX);
    if (name)
        snprintf(ret_name, NAME_ROOM, "%s", name);
    return COMMAND_DONE;
}

int option_labels(const struct command_line *line, struct arena *arena, struct labels *ret_labels)
{
    arena->ceiling = SIZE_MAX; // the size of argv bounds it
    struct job_file_node *map = job_file_map(arena);
    struct job_file_error error;
    struct job_value reader = {arena, &error};
    struct labels labels = {0};
    const char *text;
    for (size_t i = 0; (text = command_line_find_nth(line, "label", i)); i++) {
        const char *equals = strchr(text, '=');
        if (!equals || equals == text)
            return print_usage("--label %s: write --label NAME=VALUE", text);
        job_file_set(arena, map, arena_text(arena, bytes_of(text, (size_t)(equals - text))),
                     job_file_scalar(arena, equals + 1));
    }
    if (map->count && !job_value_labels(&reader, map, &labels))
        return print_usage("--label: %s", error.text);
    *ret_labels = labels;
    return COMMAND_DONE;
}

int option_check_host(const char *where, const char *text)
{
    if (lookup_is_place(text, 0))
        return COMMAND_DONE;
    return print_usage("%s %s: write a name or an address, perhaps with a port, like 192.0.2.7:%d", where,
                       text, OPTION_PORT_DEFAULT);
}

int option_find_host(const char *where, const char *text, uint16_t port, struct lookup *ret_host)
{
    int status = option_check_host(where, text);
    if (status == COMMAND_DONE && !lookup_find(text, port, ret_host))
        status = print_failure("%s %s: %s", where, text, ret_host->why);
    return status;
}

int option_time(const struct command_line *line, const char *option, const struct typed_time_context *context,
                struct typed_time *ret_time)
{
    const char *text = command_line_find(line, option);
    char note[TYPED_TIME_NOTE_ROOM];
    struct trigger_error error;
    if (!text)
        return COMMAND_DONE;
    if (!typed_time_parse(text, context, ret_time, &error))
        return print_usage("--%s %.80s: column %zu: %s", option, text, error.column, error.text);
    typed_time_note(ret_time, context->zone, note);
    if (note[0])
        print_notice("--%s: %s", option, note);
    return COMMAND_DONE;
}
