#include "node/cli/client/job_selection.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/print.h"
#include "proto/base/sorted_array.h"

struct search {
    const struct command_line *line;
    bool *has_match; // one per argument
    struct job_view_names *names;
    size_t capacity;
};

bool job_selection_is_pattern(const char *typed)
{
    return strpbrk(typed, "*?") != NULL;
}

static bool matches(const char *typed, const char *job)
{
    if (!strchr(typed, '/'))
        return !strchr(name_short_job(job), '/') && name_glob(typed, name_short_job(job));
    return name_glob(typed, job) && (!definition_channel_name(job) || definition_channel_name(typed));
}

bool job_selection_has(const struct command_line *line, const char *job)
{
    for (size_t i = 0; i < line->argument_count; i++)
        if (matches(line->arguments[i], job))
            return true;
    return false;
}

int job_selection_refuse(const char *typed)
{
    return print_status(COMMAND_NOT_FOUND, "no job matches `%.80s`; `katydid jobs` lists all jobs", typed);
}

static int by_name(const void *element, const void *name)
{
    return strcmp(element, name);
}

static int add_if_matching(void *context, const struct job_view *view)
{
    struct search *search = context;
    struct job_view_names *names = search->names;
    size_t at;
    if (!view->row || !job_selection_has(search->line, view->job))
        return COMMAND_DONE;
    for (size_t i = 0; i < search->line->argument_count; i++)
        search->has_match[i] |= matches(search->line->arguments[i], view->job);
    if (!sorted_find(SORTED(names->list, names->count, by_name), view->job, &at))
        memcpy(SORTED_INSERT(names->list, names->count, search->capacity, at), view->job, NAME_JOB_SIZE);
    return COMMAND_DONE;
}

// Says why an argument has selected no job. For a name the agent knows more, such as a similar one.
static int refuse_argument(struct session *session, const char *typed)
{
    CLEANUP(job_view_close) struct job_view view = {0};
    char job[NAME_JOB_SIZE];
    if (!job_selection_is_pattern(typed)) {
        RETURN_IF_ERROR(job_view_name(typed, job));
        RETURN_IF_ERROR(job_view_open(&session->client, &session->trust, job, &view));
    }
    return job_selection_refuse(typed);
}

int job_selection_list(const struct command_line *line, struct session *session, struct job_view_names *names)
{
    AUTO_FREE bool *has_match = base_alloc(line->argument_count + 1, sizeof *has_match);
    CLEANUP(job_selection_deinit) struct job_view_names named = {0};
    struct search search = {.line = line, .has_match = has_match, .names = names};
    named.list = base_alloc(line->argument_count + 1, sizeof *named.list);
    for (size_t i = 0; i < line->argument_count; i++)
        if (!job_selection_is_pattern(line->arguments[i]))
            RETURN_IF_ERROR(job_view_name(line->arguments[i], named.list[named.count++]));
    RETURN_IF_ERROR(job_view_each_of(&session->client, &session->trust, &named, add_if_matching, &search));
    if (named.count < line->argument_count)
        RETURN_IF_ERROR(job_view_each_local(&session->client, &session->trust, add_if_matching, &search));
    for (size_t i = 0; i < line->argument_count; i++)
        if (!has_match[i])
            return refuse_argument(session, line->arguments[i]);
    return COMMAND_DONE;
}

void job_selection_deinit(struct job_view_names *names)
{
    free(names->list);
    *names = (struct job_view_names){0};
}
