// the `expel` command: permanently removes a node from the fleet, which revokes its key and frees its name.
// Then reports where its jobs moved.
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "node/cli/client/job_view.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/client/verified_secrets.h"
#include "node/cli/commands.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/validate/voter_advice.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

enum {
    TAKEOVER_WAIT_MS = 10000, // how long to wait for other nodes to take over the jobs
    POLL_MS = 200,
    LISTING_MS = 5000, // longest delay of the expulsion for the sake of the report
};

struct job {
    char name[NAME_JOB_SIZE]; // "namespace/name"
    char owner[NAME_SIZE];    // current owner, or "" if none
    bool is_stuck;            // no node is eligible to run the job
    bool is_pinned;
};

struct expelling {
    const char *node;
    struct job *jobs; // owned array of the jobs that the expelled node scheduled or that are pinned to it
    size_t count, capacity;
    bool is_expelled, is_purged;
    json_t *rotate; // owned; names of the secrets that were sealed to the node
};

static void expelling_deinit(struct expelling *expelling)
{
    free(expelling->jobs);
    json_decref(expelling->rotate);
}

static struct job *find_job(struct expelling *expelling, const char *name)
{
    for (size_t i = 0; i < expelling->count; i++)
        if (strcmp(expelling->jobs[i].name, name) == 0)
            return &expelling->jobs[i];
    return NULL;
}

static int track_job(void *context, const struct job_view *view)
{
    struct expelling *expelling = context;
    bool is_pinned = strcmp(view->signed_.definition.node, expelling->node) == 0;
    struct job *job = find_job(expelling, view->job);
    if (!job && !expelling->is_expelled && (is_pinned || strcmp(view->row->owner, expelling->node) == 0))
        job = APPEND(expelling->jobs, expelling->count, expelling->capacity);
    if (!job)
        return COMMAND_DONE;
    *job = (struct job){.is_pinned = is_pinned,
                        .is_stuck = reason_code(view->row->problem) == REASON_NO_ELIGIBLE_NODE};
    memcpy(job->name, view->job, sizeof job->name);
    if (!job->is_stuck)
        memcpy(job->owner, view->row->owner, strnlen(view->row->owner, NAME_SIZE - 1));
    return COMMAND_DONE;
}

// Notes the jobs that the node owns, which cannot be found out after its expulsion. Uses a connection of its
// own and gives up after LISTING_MS, so that no job can hold the expulsion up. Returns false if it gave up.
static bool list_jobs_briefly(struct session *session, struct expelling *expelling)
{
    CLEANUP(client_close) struct client client = {0};
    uint64_t end_ms = clock_now_ms() + LISTING_MS;
    return client_open_until(&session->client, &end_ms, &client) &&
           job_view_each_local(&client, &session->trust, track_job, expelling) == COMMAND_DONE;
}

static bool is_reassigned(const struct expelling *expelling)
{
    for (size_t i = 0; i < expelling->count; i++)
        if (!expelling->jobs[i].is_stuck && !expelling->jobs[i].owner[0])
            return false;
    return true;
}

static int wait_for_owners(struct session *session, struct expelling *expelling)
{
    const struct timespec pause = {.tv_nsec = POLL_MS * 1000000L};
    int64_t end_ms = clock_wall_ms() + TAKEOVER_WAIT_MS;
    int status;
    do {
        nanosleep(&pause, NULL);
        status = job_view_each(&session->client, &session->trust, track_job, expelling);
    } while (status == COMMAND_DONE && !is_reassigned(expelling) && clock_wall_ms() < end_ms);
    return status;
}

static json_t *expelled_document(const struct expelling *expelling)
{
    json_t *jobs = json_array();
    for (size_t i = 0; i < expelling->count; i++)
        json_array_append_new(jobs, json_pack("{s:s, s:o}", "job", name_short_job(expelling->jobs[i].name),
                                              "owner", document_text_or_null(expelling->jobs[i].owner)));
    return json_pack("{s:s, s:o, s:O}", "expelled", expelling->node, "jobs", jobs, "rotate",
                     expelling->rotate);
}

static void print_screen(const struct expelling *expelling)
{
    size_t pinned = 0;
    print_line("%s is expelled: its key is revoked and its name can be reused", expelling->node);
    if (expelling->is_purged)
        print_line("all runs that it reported are removed from the history");
    for (size_t i = 0; i < expelling->count; i++) {
        const struct job *job = &expelling->jobs[i];
        pinned += job->is_pinned && !job->owner[0];
        if (job->owner[0])
            print_line("%s moved to %s", name_short_job(job->name), job->owner);
        else
            print_line("%s has no node to run on now", name_short_job(job->name));
    }
    AUTO_FREE char *secrets = secrets_join(expelling->rotate);
    if (secrets[0])
        print_line("rotate the secrets that %s could read, each with `katydid secret set NAME`: %s",
                   expelling->node, secrets);
    if (pinned)
        print_notice("jobs pinned to %s will wait until a node with that name joins: add one with `katydid "
                     "invite --replace %s`, or move a job with `katydid edit JOB`; any token in `katydid "
                     "invite --list` can take that name too",
                     expelling->node, expelling->node);
}

int commands_expel(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    RETURN_IF_ERROR(nodes_open(line, &session));
    const struct directory_node *node;
    RETURN_IF_ERROR(nodes_find(&session, command_line_argument(line, 0), &node));
    bool is_purged = command_line_has(line, "purge");
    if (!node->trusted_until_ms && !is_purged)
        return print_failure("%s is already expelled", node->name);
    if (node_id_equal(&node->id, &session.trust.node))
        return print_failure(
            "%s is the local node: run this command on another node, or run `katydid leave` here",
            node->name);
    CLEANUP(expelling_deinit) struct expelling expelling = {.node = node->name, .is_purged = is_purged};
    RETURN_IF_ERROR(nodes_check_unrestricted(&session));
    if (is_purged)
        RETURN_IF_ERROR(nodes_check_unique(&session.directory, command_line_argument(line, 0), node));
    RETURN_IF_ERROR(
        nodes_expel(&session, node, is_purged ? NODES_PURGE : NODES_EXPEL, session_add(&session)));
    const bool is_listed = list_jobs_briefly(&session, &expelling);
    RETURN_IF_ERROR(session_put(&session));
    expelling.is_expelled = true;
    CLEANUP(secrets_deinit) struct verified_secrets secrets = {0};
    const bool has_secrets = secrets_load(&session, &secrets) == COMMAND_DONE;
    expelling.rotate =
        has_secrets ? secrets_list_exposed(&secrets, &session.trust.log, &node->id) : json_array();
    if (!is_listed || !has_secrets || wait_for_owners(&session, &expelling) != COMMAND_DONE)
        print_notice("the lists of the node's jobs and secrets may be incomplete; see `katydid jobs` and "
                     "`katydid secret list`");
    RESULT_SHOW(expelled_document(&expelling), print_screen(&expelling));
    voter_advice_notice_removal(&session, &node->id, node->name);
    return COMMAND_DONE;
}
