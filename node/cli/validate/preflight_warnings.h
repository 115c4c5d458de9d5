// preflight_warnings.h - preflight warnings: reports a missing user, program or directory when a job is
// defined.
//
// This machine is checked before the definition is signed. Other nodes run their checks once they have the
// definition (node/runner/loop/preflight.h). The job is never rejected, because the missing file may be
// installed later.
#ifndef NODE_CLI_VALIDATE_PREFLIGHT_WARNINGS_H
#define NODE_CLI_VALIDATE_PREFLIGHT_WARNINGS_H

#include "node/cli/validate/resource_demand.h"
#include "node/cli/validate/secret_warnings.h"

enum {
    WARNINGS_NOTICE_COUNT_MAX = 10, // maximum number of warnings per command
    WARNINGS_WAIT_MS = 2000,        // total time per command to wait for other nodes' checks
};

struct warnings { // state shared by all jobs of one command; starts zeroed
    struct demand_nodes nodes;
    struct verified_secrets secrets;
    size_t notice_count;
    uint64_t waited_ms;
    char last_user[NAME_SIZE]; // last user found on this machine; saves repeated lookups
};

void warnings_deinit(struct warnings *warnings);

// Checks the job on this machine and prints warnings to stderr. The session must be open for signing. Returns
// the number of nodes that the job may run on.
size_t warnings_check_local(struct warnings *warnings, struct session *session,
                            const struct definition *definition);
// Warns if tasks or overlapping runs would collect each other's files. Part of warnings_check_local().
void warnings_check_collect(struct warnings *warnings, const struct definition *definition);
// Asks other nodes to check a job that is already saved, and prints their warnings. Only applies to jobs that
// select nodes by name or label, or that run on all nodes.
void warnings_check_remote(struct warnings *warnings, struct session *session,
                           const struct definition *definition);

#endif
