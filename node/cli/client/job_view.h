// job_view.h - fetches jobs from the agent and verifies their signed definitions.
//
// A listing of all jobs names and skips one that fails verification, and counts it in client->skipped_count.
// A lookup by name fails. With client->needs_only_names, both return such a job with a definition that has
// nothing but its name and incarnation, which is enough to delete it.
#ifndef NODE_CLI_CLIENT_JOB_VIEW_H
#define NODE_CLI_CLIENT_JOB_VIEW_H

#include "node/cli/client/trust_verification.h"
#include "node/cli/jobfile/job_change.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"

struct job_view {
    char job[NAME_JOB_SIZE];         // "namespace/name"
    const struct control_job *row;   // the agent's unverified data, or NULL if there is no such job
    struct control_reply reply;      // the reply that `row` points into
    struct arena arena;              // owns the reply, unless the view is only being visited
    struct trust_definition signed_; // the verified definition, as signed by an operator
    // The counter that increases whenever a job of this name is created or deleted: an even number if the job
    // was deleted, 0 if it never existed
    uint64_t dead_incarnation;
};

// Expands a job name typed by the user to "namespace/name". If it is invalid, prints an error and returns
// COMMAND_USAGE.
int job_view_name(const char *typed, char ret_job[NAME_JOB_SIZE]) WARN_UNUSED;

// Fetches and verifies one job. If it does not exist, prints an error and returns COMMAND_NOT_FOUND.
int job_view_open(struct client *client, const struct trust *trust, const char *job,
                  struct job_view *ret_view) WARN_UNUSED;
// Like job_view_open(), but a missing job is not an error and leaves `row` NULL.
int job_view_open_or_none(struct client *client, const struct trust *trust, const char *job,
                          struct job_view *ret_view) WARN_UNUSED;
void job_view_close(struct job_view *view);
// Returns a copy of the definition that lives as long as `arena`, or NULL if there is no such job.
const struct definition *job_view_copy(const struct job_view *view, struct arena *arena);
// Callback for each job. Any status other than COMMAND_DONE stops the iteration. The view is valid only
// during the call.
typedef int job_view_visit(void *context, const struct job_view *view);
// Verifies every job in the agent's table and calls `visit` for each. Returns a command_status and prints
// errors to stderr.
int job_view_each(struct client *client, const struct trust *trust, job_view_visit *visit,
                  void *context) WARN_UNUSED;
// Like job_view_each(), but the agent waits for no other node, so a job's health may be too good.
int job_view_each_local(struct client *client, const struct trust *trust, job_view_visit *visit,
                        void *context);
// Like job_view_each(), for at least the jobs that listen for `event` ("namespace/name"), in any order.
int job_view_each_listener(struct client *client, const struct trust *trust, const char *event,
                           job_view_visit *visit, void *context) WARN_UNUSED;

// Prints that the job is left out of a listing, after the cause has been printed, and counts it.
void job_view_skip(struct client *client, const char *job);

// Job names ("namespace/name") for job_view_each_of(), which visits them in this order with all the data that
// an edit needs. A job that does not exist is visited with a NULL `row`.
struct job_view_names {
    char (*list)[NAME_JOB_SIZE];
    size_t count;
};
int job_view_each_of(struct client *client, const struct trust *trust, const struct job_view_names *names,
                     job_view_visit *visit, void *context) WARN_UNUSED;

// Prints an error and fails if the job needs a feature of a later version. Decoding has dropped that
// feature's settings, so the definition must not be signed again or exported.
int job_view_check_supported(const struct job_view *view) WARN_UNUSED;

struct signer;
// Fills in the version that an edit of this job is based on, and lists the conflicting versions that the edit
// will resolve. Conflicting versions that fail verification are left out.
void job_view_base(const struct signer *signer, const struct job_view *view, struct job_change_base *ret);
// Decides anew, from a later view of the same version, what the edit falls back to.
void job_view_judge_base(const struct signer *signer, const struct job_view *view,
                         struct job_change_base *base);

struct zone;
// Returns a text like "12 lines since Sun 02:30, the last 5s ago".
struct print_text job_view_describe_lines(const struct control_stream *stream, const struct zone *zone,
                                          int64_t now_ms);

#endif
