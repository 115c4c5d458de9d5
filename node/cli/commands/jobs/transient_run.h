// transient_run.h - builds, starts and cancels transient jobs (proto/record/transient_job.h).
//
// Functions that return int return a command_status and print errors to stderr. Signed records are added to
// the session, and the caller submits them with session_put().
#ifndef NODE_CLI_COMMANDS_JOBS_TRANSIENT_RUN_H
#define NODE_CLI_COMMANDS_JOBS_TRANSIENT_RUN_H

#include "node/cli/client/session.h"
#include "proto/record/change_records.h"
#include "proto/record/transient_job.h"

struct transient_span { // each at most TRANSIENT_SPAN_MS_MAX
    uint64_t within_ms; // how long from now the run may start
    uint64_t run_ms;    // how long it may then take
};

// Builds a definition from the job keys in `map` (jobfile/add_options.h). The result points into `arena`.
// Its attachments are not hashed yet.
int transient_run_read(const struct command_line *line, const char *namespace_name,
                       const struct job_file_node *map, struct arena *arena,
                       struct definition *ret_definition) WARN_UNUSED;
// Reads standard input (jobfile/standard_input.h) and makes it the command's, or fails if it does not fit.
int transient_run_read_input(const struct command_line *line, struct definition *definition,
                             struct arena *arena) WARN_UNUSED;
// Checks that the operator may define and start the job and that the fleet can run it, and writes the limits
// of the operator's key into it.
int transient_run_fit(struct session *session, struct definition *definition,
                      struct arena *arena) WARN_UNUSED;
// Gives the definition a new name with this prefix, and signs it.
int transient_run_define(struct session *session, struct definition *definition, const char *prefix,
                         struct transient_span span, const struct gate_origin *origin) WARN_UNUSED;
// Signs `request`, which has its action and targets set.
struct record_id transient_run_request(struct session *session, const char *job, struct run_request request,
                                       uint64_t within_ms);
// Signs a request that cancels the run of `job` ("namespace/name"), also on nodes that return later.
void transient_run_cancel(struct session *session, const char *job);

#endif
