// `expel`: an operator takes a machine out of the fleet for good. Its key counts no more, its name is free;
// what becomes of its jobs is shown.
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "node/cli/agent/job_view.h"
#include "node/cli/agent/nodes.h"
#include "node/cli/commands.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/io/clock.h"
#include "proto/reason.h"

enum {
    SETTLE_MS = 10000, // for others to take its jobs
    LOOK_AGAIN_MS = 200,
};

struct job {
    char name[NAME_JOB_ROOM]; // "namespace/name"
    char owner[NAME_ROOM];    // now; "": nobody
    bool is_stuck;            // no node may run it
    bool is_pinned;
};

struct expelling {
    const char *node;
    struct job *jobs; // owned: those that lived on the node
    size_t count, capacity;
    bool is_expelled, is_purged;
};

static void expelling_deinit(struct expelling *expelling)
{
    free(expelling->jobs);
}

static struct job *find(struct expelling *expelling, const char *name)
{
    for (size_t i = 0; i < expelling->count; i++)
        if (strcmp(expelling->jobs[i].name, name) == 0)
            return &expelling->jobs[i];
    return NULL;
}

static int note(void *context, const struct job_view *view)
{
    struct expelling *expelling = context;
    bool is_pinned = strcmp(view->signed_.definition.node, expelling->node) == 0;
    struct job *job = find(expelling, view->job);
    if (!job && !expelling->is_expelled && (is_pinned || strcmp(view->row->owner, expelling->node) == 0))
        job = APPEND(expelling->jobs, expelling->count, expelling->capacity);
    if (!job)
        return COMMAND_DONE;
    *job = (struct job){.is_pinned = is_pinned,
                        .is_stuck = reason_code(view->row->problem) == REASON_NO_ELIGIBLE_NODE};
    memcpy(job->name, view->job, sizeof job->name);
    if (!job->is_stuck)
        memcpy(job->owner, view->row->owner, strnlen(view->row->owner, NAME_ROOM - 1));
    return COMMAND_DONE;
}

static bool is_settled(const struct expelling *expelling)
{
    for (size_t i = 0; i < expelling->count; i++)
        if (!expelling->jobs[i].is_stuck && !expelling->jobs[i].owner[0])
            return false;
    return true;
}

static int wait_for_owners(struct session *session, struct expelling *expelling)
{
    const struct timespec pause = {.tv_nsec = LOOK_AGAIN_MS * 1000000L};
    int64_t end_ms = clock_wall_ms() + SETTLE_MS;
    int status;
    do {
        nanosleep(&pause, NULL);
        status = job_view_each(&session->client, &session->trust, note, expelling);
    } while (status == COMMAND_DONE && !is_settled(expelling) && clock_wall_ms() < end_ms);
    return status;
}

static void print_document(const struct expelling *expelling)
{
    json_t *jobs = json_array();
    for (size_t i = 0; i < expelling->count; i++)
        json_array_append_new(jobs, json_pack("{s:s, s:o}", "job", name_short_job(expelling->jobs[i].name),
                                              "owner", document_text_or_null(expelling->jobs[i].owner)));
    document_print(json_pack("{s:s, s:o}", "expelled", expelling->node, "jobs", jobs));
}

static void print_screen(const struct expelling *expelling)
{
    size_t pinned = 0;
    print_line("%s is expelled: its key counts no more, its name is free", expelling->node);
    if (expelling->is_purged)
        print_line("all that it told of runs is dropped from the history");
    for (size_t i = 0; i < expelling->count; i++) {
        const struct job *job = &expelling->jobs[i];
        pinned += job->is_pinned && !job->owner[0];
        if (job->owner[0])
            print_line("%s moved to %s", name_short_job(job->name), job->owner);
        else
            print_line("%s has no node to run on now", name_short_job(job->name));
    }
    if (pinned)
        print_notice("jobs pinned to %s wait for a machine of that name: `katydid invite --replace %s` lets "
                     "one in, `katydid edit JOB` moves a job",
                     expelling->node, expelling->node);
}

static int expel(const struct command_line *line, struct session *session)
{
    const struct directory_node *node;
    RETURN_IF_ERROR(nodes_find(session, command_line_argument(line, 0), &node));
    bool is_purged = command_line_has(line, "purge");
    if (node->is_revoked && !is_purged)
        return print_failure("%s was expelled before", node->name);
    if (node_id_equal(&node->id, &session->trust.node))
        return print_failure("%s is the node that this command speaks to: run it on another one, or `katydid "
                             "leave` here",
                             node->name);
    CLEANUP(expelling_deinit) struct expelling expelling = {.node = node->name, .is_purged = is_purged};
    RETURN_IF_ERROR(nodes_check_scope(session, &node->labels));
    if (is_purged)
        RETURN_IF_ERROR(nodes_check_unique(&session->directory, command_line_argument(line, 0), node));
    RETURN_IF_ERROR(job_view_each(&session->client, &session->trust, note, &expelling));
    RETURN_IF_ERROR(nodes_expel(session, node, is_purged, session_add(session)));
    RETURN_IF_ERROR(session_put(session));
    expelling.is_expelled = true;
    RETURN_IF_ERROR(wait_for_owners(session, &expelling));
    if (command_line_has(line, "json"))
        print_document(&expelling);
    else
        print_screen(&expelling);
    return COMMAND_DONE;
}

int commands_expel(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    RETURN_IF_ERROR(nodes_open(line, &session));
    return expel(line, &session);
}
