#include "node/cli/validate/preflight_warnings.h"

#include <errno.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "node/calendar/text/explain.h"
#include "node/cli/output/password_hint.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "node/runner/exec/environment.h"
#include "node/runner/exec/exec_check.h"
#include "proto/reason/reason.h"

struct check {
    struct warnings *warnings;
    const struct definition *definition;
    const char *node; // name of this node, or NULL if the job cannot run here
};

void warnings_deinit(struct warnings *warnings)
{
    demand_nodes_deinit(&warnings->nodes);
    secrets_deinit(&warnings->secrets);
}

PRINTF_LIKE(2, 3)
static void print_warning(const struct check *check, const char *format, ...)
{
    char text[1024], job[NAME_JOB_SIZE];
    FORMAT_TEXT(text, format);
    name_join_job(check->definition->namespace_name, check->definition->name, job);
    if (++check->warnings->notice_count <= WARNINGS_NOTICE_COUNT_MAX)
        print_notice("%s: %s", name_short_job(job), text);
    else if (check->warnings->notice_count == WARNINGS_NOTICE_COUNT_MAX + 1)
        print_notice("too many warnings; the remaining jobs were not checked");
}

static void check_program(const struct check *check)
{
    const struct exec_check_subject subject = exec_check_subject_of(check->definition, check->node);
    struct exec_check exec_check;
    exec_check_find(&subject, exec_check_search_path(check->definition), &exec_check);
    if (exec_check_is_fatal(&subject, &exec_check))
        print_warning(check, "%s", reason_text(exec_check_explain(&subject, &exec_check).packed).text);
}

// Returns true if an absolute path does not exist on this machine. After a permission error, it may exist.
static bool is_missing(const char *path)
{
    return path && path[0] == '/' && access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

static void check_directory(const struct check *check, const char *path)
{
    if (is_missing(path))
        print_warning(check, "there is no directory %s on %s", path, check->node);
}

static void check_user(const struct check *check)
{
    const char *user = check->definition->user;
    char *last_user = check->warnings->last_user;
    if (strcmp(user, last_user) == 0 || getpwnam(user))
        memcpy(last_user, user, NAME_SIZE);
    else
        print_warning(check, "there is no user %s on %s", user, check->node);
}

// Returns true if the command looks like a quoted shell line, such as "rsync -a /a /b": a single argument
// that contains a space and is not an existing path.
static bool is_shell_line(const struct definition *definition)
{
    const char *first = definition->argument_count == 1 && !definition->script ? definition->argv[0] : "";
    return strchr(first, ' ') && access(first, F_OK) != 0;
}

static void check_local(const struct check *check)
{
    const struct definition *definition = check->definition;
    if (is_shell_line(definition))
        print_warning(check,
                      "there is no command \"%.200s\"; to run a shell command line, use --shell \"%.200s\"",
                      definition->argv[0], definition->argv[0]);
    else if (check->node)
        check_program(check);
    if (!check->node)
        return;
    check_user(check);
    check_directory(check, definition->directory);
    if (is_missing(definition->env_file))
        print_warning(check, "there is no env file %s on %s", definition->env_file, check->node);
}

static void check_day_fields(const struct check *check)
{
    for (size_t i = 0; i < check->definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &check->definition->triggers[i];
        struct cron cron;
        struct trigger_error error;
        if (trigger->kind != DEFINITION_CRON || !cron_parse(trigger->expression, "", &cron, &error))
            continue;
        const char *warning = explain_day_fields_warning(&cron);
        if (warning)
            print_warning(check, "%s", warning);
    }
}

void warnings_check_collect(struct warnings *warnings, const struct definition *definition)
{
    const bool may_overlap = definition->fanout.kind == SPREAD_SHARDS ||
                             definition->fanout.kind == SPREAD_TASKS || definition_has_each(definition) ||
                             definition_parallel_count(definition) > 1;
    for (size_t i = 0; may_overlap && i < definition->files.collect_count; i++) {
        const char *pattern = definition->files.collect[i];
        if (!strchr(pattern, '$') && (pattern[0] == '/' || !environment_works_in_files(definition)))
            print_warning(
                &(struct check){.warnings = warnings, .definition = definition},
                "runs on one node share %.200s and may collect each other's files; put $KATYDID_RUN "
                "into the path, or work in the private folder that --attach gives each",
                pattern);
    }
}

size_t warnings_check_local(struct warnings *warnings, struct session *session,
                            const struct definition *definition)
{
    struct check check = {.warnings = warnings, .definition = definition};
    const struct demand_nodes *nodes = &warnings->nodes;
    size_t count = 0;
    char hint[PASSWORD_HINT_SIZE];
    if (password_hint_find(definition, hint))
        print_warning(&check, "%s", hint);
    check_day_fields(&check);
    warnings_check_collect(warnings, definition);
    if (demand_nodes_load(&session->client, &warnings->nodes) != COMMAND_DONE)
        return 0;
    for (const struct control_member *member = nodes->members;
         nodes->count && member < nodes->members + nodes->count; member++) {
        if (!demand_may_run(&session->signer, definition, member))
            continue;
        count++;
        check.node = member->self && !session->client.is_elsewhere ? member->name : check.node;
    }
    if (warnings->notice_count <= WARNINGS_NOTICE_COUNT_MAX)
        check_local(&check);
    (void)secret_warnings_check(session, &warnings->secrets, definition);
    return count;
}

static bool selects_nodes(const struct definition *definition)
{
    return definition->node[0] || definition->prefer[0] || definition->where.count ||
           definition->spread == DEFINITION_SPREAD_ALL || definition->fanout.kind == SPREAD_ROLLING;
}

void warnings_check_remote(struct warnings *warnings, struct session *session,
                           const struct definition *definition)
{
    const struct check check = {.warnings = warnings, .definition = definition};
    const uint64_t start_ms = clock_now_ms();
    struct control_reply reply;
    char job[NAME_JOB_SIZE];
    if (!selects_nodes(definition) || is_shell_line(definition) || warnings->waited_ms >= WARNINGS_WAIT_MS ||
        warnings->notice_count > WARNINGS_NOTICE_COUNT_MAX)
        return;
    name_join_job(definition->namespace_name, definition->name, job);
    client_send(&session->client, &(struct control_request){.kind = CONTROL_PREFLIGHT, .job = job});
    while (client_next(&session->client, CONTROL_REPLY_EVENT_LOG, &reply))
        print_warning(&check, "%s", reason_text(reply.is.log_entry.what).text);
    warnings->waited_ms += session->client.end.exit_status ? WARNINGS_WAIT_MS : clock_now_ms() - start_ms;
}
