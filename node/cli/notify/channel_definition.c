#include "node/cli/notify/channel_definition.h"

#include <pwd.h>
#include <string.h>
#include <sys/stat.h>

#include "node/cli/client/directory_location.h"
#include "node/cli/jobfile/add_options.h"
#include "node/cli/notify/destination_parser.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/base/text.h"

#define COMMAND "exec \"$KATYDID_PROGRAM\" notify send"

// Job settings shared by all alert channels. A failed delivery is retried a few times in quick succession,
// each time on another node. If all of these fail, the alert is sent again later. Enough runs are kept to
// cover one day of alerts.
static const char SETTINGS[] =
    "{retry: {times: 3, delay: 1s, growth: 2}, time_limit: 2m, busy: queue, priority: 100,"
    " output_limit: 16K, keep: {runs: 2000}}";

int channel_job_name(const char *typed, char ret_job[NAME_JOB_SIZE])
{
    const char *name = definition_channel_name(typed) ? definition_channel_name(typed) : typed;
    if (!name_is_valid(bytes_of_text(name)))
        return print_usage("`%.70s` is not a valid channel name; use a word like phone or mail", typed);
    name_join_job(DEFINITION_CHANNELS, name, ret_job);
    return COMMAND_DONE;
}

bool channel_is(const struct definition *definition)
{
    return strcmp(definition->namespace_name, DEFINITION_CHANNELS) == 0 && definition->standard_input &&
           definition->trigger_count && definition->shell && text_starts_with(definition->shell, COMMAND);
}

static void set_text(struct arena *arena, struct job_file_node *map, const char *key, const char *text)
{
    if (text)
        job_file_set(arena, map, key, job_file_scalar(arena, arena_text(arena, bytes_of_text(text))));
}

static void set_list(const struct command_line *line, const char *option, const char *key,
                     struct arena *arena, struct job_file_node *map)
{
    struct job_file_node *list = job_file_list(arena);
    for (const char *text; (text = command_line_find_nth(line, option, list->count));)
        job_file_append(arena, list, job_file_scalar(arena, text));
    if (list->count)
        job_file_set(arena, map, key, list);
}

static int set_heartbeat(const struct command_line *line, struct arena *arena, struct job_file_node *map)
{
    const char *period = command_line_find(line, "every");
    if (command_line_has(line, "about") || command_line_has(line, "job") || command_line_has(line, "after"))
        return print_usage("a heartbeat sends no alerts: omit --about, --job and --after");
    set_text(arena, map, "every", period ? period : "5m");
    return COMMAND_DONE;
}

static int set_alert(const struct command_line *line, struct arena *arena, struct job_file_node *map)
{
    struct job_file_node *alert = job_file_map(arena);
    const char *about = command_line_find(line, "about");
    uint64_t delay_ms;
    if (command_line_has(line, "every"))
        return print_usage("--every applies only to heartbeat:URL; alerts are sent when they occur");
    if (about && strcmp(about, "jobs") != 0 && (strcmp(about, "nodes") != 0 || command_line_has(line, "job")))
        return print_usage("--about %s: expected `jobs` or `nodes`; --job works only with `jobs`", about);
    set_text(arena, alert, "on", about);
    set_list(line, "job", "jobs", arena, alert);
    set_text(arena, alert, "after", command_line_find(line, "after"));
    job_file_set(arena, map, "alert", alert);
    return option_duration(line, "after", &delay_ms);
}

// Sets the command and standard input of an alert channel's job. For an `exec:` destination, the program's
// path also appears in the command, so that a node's policy on allowed commands can check it.
static void set_command(const struct destination *destination, const char *to, bool has_logs,
                        struct arena *arena, struct job_file_node *map)
{
    const char *option = has_logs ? "" : " --no-logs";
    AUTO_FREE char *command = destination->kind == DESTINATION_EXEC ? print_new(COMMAND " '%s'%s", to, option)
                                                                    : print_new(COMMAND "%s", option);
    set_text(arena, map, "shell", command);
    set_text(arena, map, "stdin", to);
    if (destination->is_secret) {
        AUTO_FREE char *secret = print_new(DESTINATION_SECRET_VARIABLE "=%s", destination->target);
        set_text(arena, map, "secret_files", secret);
        return;
    }
    if (destination->kind != DESTINATION_SENDMAIL && destination->kind != DESTINATION_EXEC &&
        destination->kind != DESTINATION_FILE)
        return;
    set_text(arena, map, "privileges", "gain"); // sendmail is setuid
    // Do not kill background processes, because sendmail may deliver after it exits
    set_text(arena, map, "background", "keep");
}

// Returns the user that an alert channel's job runs as: the owner of the data directory. That user can query
// the agent even if it was started without --group.
static const char *find_user(const struct command_line *line)
{
    AUTO_FREE char *directory = location_agent(line);
    if (location_url(line))
        print_notice("the channel runs as %s, whom the host names as the owner of its data directory",
                     location_owner(directory));
    return location_owner(directory);
}

static int fill(const struct command_line *line, struct arena *arena, struct job_file_node *map)
{
    struct destination destination;
    const char *to = command_line_argument(line, 2), *error = destination_parse(to, &destination);
    const char *node = command_line_find(line, "node");
    if (error)
        return print_usage("`%.60s`: %s", to, error);
    set_command(&destination, to, !command_line_has(line, "no-logs"), arena, map);
    set_text(arena, map, "user", find_user(line));
    set_text(arena, map, node ? "node" : "retry_on", node ? node : "other");
    RETURN_IF_ERROR(add_options_pairs(line, "where", arena, map));
    return destination.kind == DESTINATION_HEARTBEAT ? set_heartbeat(line, arena, map)
                                                     : set_alert(line, arena, map);
}

int channel_read(const struct command_line *line, struct arena *arena, struct job_schema_job *ret_job)
{
    const struct job_schema_context context = {.now_ms = clock_wall_ms()};
    struct job_file_error error;
    struct job_file_node *map;
    char name[NAME_JOB_SIZE];
    *ret_job = (struct job_schema_job){0};
    RETURN_IF_ERROR(channel_job_name(command_line_argument(line, 1), name));
    if (!name_split_job(name, ret_job->definition.namespace_name, ret_job->definition.name) ||
        !job_file_parse(bytes_of_text(SETTINGS), arena, &map, &error))
        assert(false);
    arena->ceiling = SIZE_MAX; // no limit is needed, because the input comes from argv
    RETURN_IF_ERROR(fill(line, arena, map));
    if (!job_schema_read(map, &context, arena, ret_job, &error))
        return add_options_print_error(&error);
    return COMMAND_DONE;
}
