#include "node/cli/client/job_selection.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/print.h"
#include "proto/base/sorted_array.h"

struct search {
    const char *typed;
    bool has_match;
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
    if (!matches(search->typed, view->job))
        return COMMAND_DONE;
    search->has_match = true;
    if (!sorted_find(SORTED(names->list, names->count, by_name), view->job, &at))
        memcpy(SORTED_INSERT(names->list, names->count, search->capacity, at), view->job, NAME_JOB_SIZE);
    return COMMAND_DONE;
}

static int add_named(struct session *session, struct search *search)
{
    CLEANUP(job_view_close) struct job_view view = {0};
    char job[NAME_JOB_SIZE];
    RETURN_IF_ERROR(job_view_name(search->typed, job));
    RETURN_IF_ERROR(job_view_open(&session->client, &session->trust, job, &view));
    return add_if_matching(search, &view);
}

int job_selection_list(const struct command_line *line, struct session *session, struct job_view_names *names)
{
    struct search search = {.names = names};
    for (size_t i = 0; i < line->argument_count; i++) {
        search.typed = line->arguments[i];
        search.has_match = false;
        RETURN_IF_ERROR(job_selection_is_pattern(search.typed)
                            ? job_view_each(&session->client, &session->trust, add_if_matching, &search)
                            : add_named(session, &search));
        if (!search.has_match)
            return job_selection_refuse(search.typed);
    }
    return COMMAND_DONE;
}

void job_selection_deinit(struct job_view_names *names)
{
    free(names->list);
    *names = (struct job_view_names){0};
}
