#include "node/cli/client/session.h"
#include "node/cli/output/print.h"
#include "proto/reason/reason.h"

#include <stdlib.h>

int session_open(const struct command_line *line, struct session *ret_session)
{
    *ret_session = (struct session){0};
    RETURN_IF_ERROR(client_open(line, &ret_session->client));
    return trust_open(line, &ret_session->client, &ret_session->trust);
}

int session_open_signing(const struct command_line *line, struct session *ret_session)
{
    RETURN_IF_ERROR(session_open(line, ret_session));
    ret_session->is_printing = command_line_has(line, "print-records");
    return sign_open(line, &ret_session->client, &ret_session->trust, &ret_session->signer);
}

int session_open_job(const struct command_line *line, const char *action, struct session *ret_session)
{
    char name[NAME_JOB_SIZE];
    *ret_session = (struct session){0};
    RETURN_IF_ERROR(job_view_name(command_line_argument(line, 0), name));
    RETURN_IF_ERROR(action ? session_open_signing(line, ret_session) : session_open(line, ret_session));
    RETURN_IF_ERROR(job_view_open(&ret_session->client, &ret_session->trust, name, &ret_session->view));
    if (action)
        RETURN_IF_ERROR(sign_check(&ret_session->signer, action,
                                   ret_session->view.signed_.definition.namespace_name, NULL));
    return COMMAND_DONE;
}

static void drop_records(struct session *session)
{
    while (session->record_count)
        buffer_deinit(&session->records[--session->record_count]);
}

void session_close(struct session *session)
{
    drop_records(session);
    free(session->records);
    directory_deinit(&session->directory);
    job_view_close(&session->view);
    sign_close(&session->signer);
    trust_close(&session->trust);
    client_close(&session->client);
}

int session_find_job(struct session *session, const char *job)
{
    job_view_close(&session->view);
    return job_view_open_or_none(&session->client, &session->trust, job, &session->view);
}

void session_notice_problem(struct session *session, const char *job)
{
    if (session_find_job(session, job) != COMMAND_DONE || !session->view.row)
        return;
    const char *problem = session->view.row->problem;
    // cycle_check() has already named a missing upstream job, and suggested a similar name
    if (problem[0] && reason_code(problem) != REASON_UPSTREAM_MISSING)
        print_notice("%s: %s", name_short_job(job), reason_text(problem).text);
}

struct buffer *session_add(struct session *session)
{
    struct buffer *record = APPEND(session->records, session->record_count, session->record_capacity);
    *record = (struct buffer){0};
    return record;
}

int session_put(struct session *session)
{
    AUTO_FREE struct bytes *views = base_alloc(session->record_count + 1, sizeof *views);
    for (size_t i = 0; i < session->record_count; i++)
        views[i] = buffer_view(&session->records[i]);
    int status = COMMAND_DONE;
    if (session->is_printing)
        sign_print(&session->trust, views, session->record_count);
    else
        status = sign_put(&session->client, &session->trust, views, session->record_count);
    drop_records(session);
    return status;
}
