#include "node/cli/client/run_ref.h"

#include <ctype.h>
#include <string.h>

#include "node/cli/client/job_view.h"
#include "node/cli/client/queues.h"
#include "node/cli/output/print.h"
#include "proto/base/text.h"
#include "proto/reason/reason.h"

// Returns true if `typed` is a valid hexadecimal run id prefix, and copies it to `ret_run` in lower case.
// A shorter prefix than tables show is none: a mistyped name such as `db` or `17` would match some run.
static bool is_run_id(const char *typed, char ret_run[2 * RUN_ID_SIZE + 1])
{
    size_t size = strlen(typed);
    if (size < RUN_REF_SHOWN_SIZE || size > 2 * RUN_ID_SIZE)
        return false;
    for (size_t i = 0; i <= size; i++) {
        if (typed[i] && !isxdigit((unsigned char)typed[i]))
            return false;
        ret_run[i] = (char)tolower((unsigned char)typed[i]);
    }
    return true;
}

bool run_ref_may_be_run(const char *typed)
{
    return is_run_id(typed, (char[2 * RUN_ID_SIZE + 1]){0});
}

// Whoever may add a job could name it after a run. A word like `feed` would match some run by chance.
static bool is_namesake_of_run(struct client *client, const char *prefix)
{
    struct control_reply reply;
    return strpbrk(prefix, "0123456789") &&
           client_find(client, &(struct control_request){.kind = CONTROL_RUNS, .run = prefix, .limit = 1},
                       CONTROL_REPLY_RUN, &reply);
}

int run_ref_resolve(struct client *client, const char *typed, struct run_ref *ret_ref)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    bool is_job = name_split_job(typed, namespace_name, name);
    *ret_ref = (struct run_ref){0};
    bool is_run = is_run_id(typed, ret_ref->run);
    if (!is_job)
        // The argument is invalid. This call fails and prints why it is not a valid job name.
        return job_view_name(typed, ret_ref->job);
    name_join_job(namespace_name, name, ret_ref->job);
    if (!is_run) {
        ret_ref->run[0] = '\0';
        return COMMAND_DONE;
    }
    int status = client_execute(
        client, &(struct control_request){.kind = CONTROL_JOB, .job = ret_ref->job, .owner_only = true});
    if (status == COMMAND_DONE && is_namesake_of_run(client, ret_ref->run))
        return print_usage("%s is both a job and a run; write %s, or another number of the run's digits",
                           typed, ret_ref->job);
    if (status == COMMAND_DONE)
        ret_ref->run[0] = '\0';
    else if (status == COMMAND_NOT_FOUND)
        ret_ref->job[0] = '\0';
    else
        return client_end(client);
    return COMMAND_DONE;
}

bool run_ref_matches(const struct run_ref *ref, const struct control_run *row)
{
    return row->has_run && text_starts_with(print_hex(&row->run, RUN_ID_SIZE).text, ref->run);
}

int run_ref_find(struct client *client, const struct run_ref *ref, struct control_run *ret_row)
{
    struct control_request request = {
        .kind = CONTROL_RUNS, .run = ref->run, .limit = 50, .omits_later_rounds = true};
    struct control_reply reply;
    size_t count = 0, run_count = 0;
    client_send(client, &request);
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        run_count += !reply.is.run.is_task;
        if (!run_ref_matches(ref, &reply.is.run) || (count && run_id_equal(&reply.is.run.run, &ret_row->run)))
            continue;
        count++;
        *ret_row = reply.is.run;
        client_keep(client);
    }
    int status = client_end(client);
    if (status != COMMAND_DONE && status != COMMAND_PARTIAL)
        return status;
    if (count > 1)
        return print_failure("%zu runs have an id that begins with %s; give more digits", count, ref->run);
    if (count == 0 && run_count == 1 && ref->takes_any_attempt) {
        RETURN_IF_ERROR(client_query(client, &request, CONTROL_REPLY_RUN, &reply));
        *ret_row = reply.is.run;
        return COMMAND_DONE;
    }
    if (count == 0 && reason_code(client->end.history_end))
        return print_status(COMMAND_NOT_FOUND, "there is no job and no stored run called %s; %s", ref->run,
                            reason_text(client->end.history_end).text);
    if (count == 0)
        return print_status(
            COMMAND_NOT_FOUND,
            "there is no job and no run called %s; `katydid jobs` and `katydid runs` list them", ref->run);
    return COMMAND_DONE;
}

bool run_ref_find_waiting(struct client *client, struct run_ref *ref, struct run_id *ret_run)
{
    CLEANUP(queues_deinit) struct queues queues = {0};
    const struct control_request request = {.kind = CONTROL_QUEUE, .limit = QUEUES_LIMIT_MAX};
    if (strlen(ref->run) != 2 * RUN_ID_SIZE || !queues_fetch(client, &request, &queues))
        return false;
    for (size_t i = 0; i < queues.entry_count; i++) {
        const struct control_queue_entry *entry = &queues.entries[i];
        if (!reason_code(entry->waits_for) || strcmp(print_hex(&entry->run, RUN_ID_SIZE).text, ref->run) != 0)
            continue;
        snprintf(ref->job, sizeof ref->job, "%s", entry->job);
        *ret_run = entry->run;
        return true;
    }
    return false;
}

int run_ref_confirm_job(const struct session *session, const char *job, const char *named,
                        const char *question)
{
    char full[NAME_JOB_SIZE];
    if (named) {
        RETURN_IF_ERROR(job_view_name(named, full));
        if (strcmp(job, full) != 0)
            return print_failure(
                "the agent returned a run of %s instead of %s; check the name, or do not trust it",
                name_short_job(job), named);
    } else if (session->client.is_elsewhere) {
        print_notice("the host says that this is a run of %s", name_short_job(job));
        if (!gate_ask(question))
            return print_failure("nothing was signed; name the job that you mean with --job");
    }
    return COMMAND_DONE;
}
