#include "node/cli/options/option.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/jobfile/add_options.h"
#include "node/cli/jobfile/job_value.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "node/os/socket_address.h"
#include "proto/record/transient_job.h"

void option_host_name(char ret_name[NAME_SIZE])
{
    char host[256] = "";
    if (gethostname(host, sizeof host - 1) == 0)
        host[strcspn(host, ".")] = '\0';
    snprintf(ret_name, NAME_SIZE, "%.*s", NAME_SIZE - 1, name_is_valid(bytes_of_text(host)) ? host : "node");
}

int option_name(const struct command_line *line, const char *option, char ret_name[NAME_SIZE])
{
    const char *name = command_line_find(line, option);
    if (name && !name_is_valid(bytes_of_text(name)))
        return print_usage("--%s `%.80s` is not a valid name: use at most %d letters, digits, `.`, `_` and "
                           "`-`, starting with a letter or digit",
                           option, name, LIMIT_NAME_SIZE_MAX);
    if (name)
        snprintf(ret_name, NAME_SIZE, "%s", name);
    return COMMAND_DONE;
}

int option_labels(const struct command_line *line, struct arena *arena, struct labels *ret_labels)
{
    return option_labels_of(line, "label", arena, ret_labels);
}

int option_labels_of(const struct command_line *line, const char *option, struct arena *arena,
                     struct labels *ret_labels)
{
    arena->ceiling = SIZE_MAX; // no limit is needed, because the input comes from argv
    struct job_file_node *map = job_file_map(arena);
    struct job_file_error error;
    int status = add_options_pairs(line, option, arena, map);
    const struct job_file_node *pairs = job_file_find(map, option);
    if (pairs && !job_value_labels(&(struct job_value){arena, &error}, pairs, ret_labels))
        return print_usage("--%s: %s", option, error.text);
    return status;
}

int option_check_host(const char *where, const char *text)
{
    if (socket_is_endpoint(text, 0))
        return COMMAND_DONE;
    return print_usage("%s %s: expected a host name or address with an optional port, like 192.0.2.7:%d",
                       where, text, SOCKET_PORT_DEFAULT);
}

int option_find_host(const char *where, const char *text, uint16_t port, struct socket_lookup *ret_host)
{
    RETURN_IF_ERROR(option_check_host(where, text));
    if (!socket_resolve(text, port, ret_host))
        return print_failure("%s %s: %s", where, text, ret_host->why);
    return COMMAND_DONE;
}

int option_count(const struct command_line *line, const char *option, uint32_t max, uint32_t *ret_count)
{
    const char *text = command_line_find(line, option);
    if (text && !command_line_parse_count(text, max, ret_count))
        return print_usage("--%s %s: expected a number from 1 to %u", option, text, max);
    return COMMAND_DONE;
}

int option_duration(const struct command_line *line, const char *option, uint64_t *ret_ms)
{
    const char *text = command_line_find(line, option);
    struct trigger_error error;
    if (text && !typed_time_parse_duration(text, ret_ms, &error))
        return print_usage("--%s %s: %s", option, text, error.text);
    return COMMAND_DONE;
}

int option_within(const struct command_line *line, uint64_t default_ms, uint64_t *ret_ms)
{
    *ret_ms = default_ms;
    RETURN_IF_ERROR(option_duration(line, "within", ret_ms));
    if (!*ret_ms || *ret_ms > TRANSIENT_SPAN_MS_MAX)
        return print_usage("--within %s: must be greater than 0 and at most 7d",
                           command_line_find(line, "within"));
    return COMMAND_DONE;
}

int option_time(const struct command_line *line, const char *option, const struct typed_time_context *context,
                int64_t *ret_ms)
{
    const char *text = command_line_find(line, option);
    char note[TYPED_TIME_NOTE_SIZE];
    struct typed_time time;
    struct trigger_error error;
    if (!text)
        return COMMAND_DONE;
    if (!typed_time_parse(text, context, &time, &error))
        return print_usage("--%s %.80s: column %zu: %s", option, text, error.column, error.text);
    typed_time_note(&time, context->zone, note);
    if (note[0])
        print_notice("--%s: %s", option, note);
    *ret_ms = time.ms;
    return COMMAND_DONE;
}

int option_future(const struct command_line *line, const char *option, int64_t *ret_ms)
{
    const char *text = command_line_find(line, option);
    const struct typed_time_context context = {zone_file_local().zone, clock_wall_ms(), TYPED_TIME_FUTURE};
    RETURN_IF_ERROR(option_time(line, option, &context, ret_ms));
    if (text && *ret_ms <= context.now_ms)
        return print_usage("--%s %s: that time has passed", option, text);
    return COMMAND_DONE;
}
