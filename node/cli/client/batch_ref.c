#include "node/cli/client/batch_ref.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/client/directory_location.h"
#include "node/cli/client/job_view.h"

bool batch_ref_is_meant(const struct command_line *line)
{
    const char *typed = command_line_argument(line, 0);
    char namespace_name[NAME_SIZE], name[NAME_SIZE], job[NAME_JOB_SIZE];
    if (command_line_has(line, "batch") || command_line_has(line, "task") || strpbrk(typed, "@:"))
        return true;
    if (!name_split_job(typed, namespace_name, name))
        return false;
    name_join_job(namespace_name, name, job);
    const struct control_request as_batch = {.kind = CONTROL_BATCHES, .job = job, .chunks = true, .limit = 1};
    const struct control_request as_job = {.kind = CONTROL_JOB, .job = job, .owner_only = true};
    AUTO_FREE char *directory = location_agent(line);
    CLEANUP(client_close) struct client client = {0};
    struct control_reply reply;
    if (!client_open_quietly(directory, &client) ||
        !client_find(&client, &as_batch, CONTROL_REPLY_JOB, &reply))
        return false;
    return !client_find(&client, &as_job, CONTROL_REPLY_JOB, &reply) || !reply.is.job.definition.size;
}

// Ends `text`, which may be NULL, at the separator. Returns the rest, or NULL if there is no separator.
static char *cut(char *text, char separator)
{
    char *rest = text ? strchr(text, separator) : NULL;
    if (rest)
        *rest++ = 0;
    return rest;
}

int batch_ref_read(const struct command_line *line, size_t index, struct batch_ref *ret_ref)
{
    const char *task = command_line_find(line, "task");
    AUTO_FREE char *typed =
        print_new("%s%s%s", command_line_argument(line, index), task ? ":" : "", task ? task : "");
    AUTO_FREE char *name = base_copy_text(typed);
    char *first = cut(name, ':');
    const char *last = cut(first, '-'), *submission = cut(name, '@');
    struct batch_ref ref = {0};
    RETURN_IF_ERROR(job_view_name(name, ref.batch));
    if (submission && strlen(submission) == 8 && strspn(submission, "0123456789abcdef") == 8)
        ref.submission = (uint32_t)strtoul(submission, NULL, 16);
    const bool is_range = first && command_line_parse_count(first, INT32_MAX, &ref.first) &&
                          command_line_parse_count(last ? last : first, INT32_MAX, &ref.last) &&
                          ref.first <= ref.last;
    if ((submission && !ref.submission) || (first && !is_range))
        return print_usage(
            "`%.80s` names no tasks; use BATCH, BATCH:17, BATCH:10-20 or the id that `submit` printed",
            typed);
    *ret_ref = ref;
    return COMMAND_DONE;
}

struct print_text batch_ref_text(const struct batch_ref *ref)
{
    struct print_text text = print_format("%s", name_short_job(ref->batch));
    if (ref->submission)
        text = print_format("%s@%08x", text.text, ref->submission);
    if (ref->first)
        text = print_format("%s:%u", text.text, ref->first);
    return ref->last > ref->first ? print_format("%s-%u", text.text, ref->last) : text;
}

struct control_request batch_ref_select(const struct batch_ref *ref, struct control_request request)
{
    request.kind = CONTROL_BATCHES;
    request.job = ref->batch;
    request.submission = ref->submission;
    request.first_task = ref->first;
    request.last_task = ref->last;
    return request;
}

bool batch_ref_has(const struct batch_ref *ref, const struct task_list *chunk, uint32_t number)
{
    return (!ref->submission || ref->submission == (uint32_t)chunk->submission) &&
           (!ref->last || (number >= ref->first && number <= ref->last));
}

struct task_change batch_ref_places(const struct batch_ref *ref, const struct task_list *chunk)
{
    struct task_change places = {0};
    for (uint32_t i = 0; i < chunk->count; i++) {
        if (!batch_ref_has(ref, chunk, chunk->items[i].number))
            continue;
        places.first = places.first ? places.first : i + 1;
        places.last = i + 1;
    }
    return places;
}
