// prospect.h - what will go wrong when a job runs, as far as can be seen when it is defined.
//
// On this machine users and files are looked for even before it is signed. Other machines look when they have
// it (node/io/runner/looks.h). Nothing is refused: the script may be copied there tomorrow.
#ifndef NODE_CLI_AGENT_PROSPECT_H
#define NODE_CLI_AGENT_PROSPECT_H

#include "node/cli/agent/demand.h"

enum {
    PROSPECT_NOTICE_COUNT_MAX = 10, // for all jobs of a command
    PROSPECT_WAIT_MS = 2000,        // the same: other machines are asked no more when they have taken so long
};

struct prospect { // zeroed at first
    struct demand_nodes nodes;
    size_t notice_count;
    uint64_t waited_ms;
    char known_user[NAME_ROOM]; // the last that was found here: most jobs of a file have the same
};

void prospect_deinit(struct prospect *prospect);

// Says it on stderr. The session is one that signs. Returns on how many nodes the job may run.
size_t prospect_tell(struct prospect *prospect, struct session *session, const struct definition *definition);
// The same of a job that the fleet has taken, for the other machines that it names, by name or label or as
// all.
void prospect_tell_others(struct prospect *prospect, struct session *session,
                          const struct definition *definition);

#endif
