// prospect.h - what will go wrong when a job runs, as far as can be seen before it is signed.
//
// Users and files can be looked for on this machine only, so they are where the job may run on it. Nothing is
// refused: the script may be copied there tomorrow.
#ifndef NODE_CLI_AGENT_PROSPECT_H
#define NODE_CLI_AGENT_PROSPECT_H

#include "node/cli/agent/demand.h"

enum {
    PROSPECT_NOTICE_COUNT_MAX = 10, // for all jobs of a command
};

struct prospect { // zeroed at first
    struct demand_nodes nodes;
    size_t notice_count;
    char known_user[NAME_ROOM]; // the last that was found here: most jobs of a file have the same
};

void prospect_deinit(struct prospect *prospect);

// Says it on stderr. The session is one that signs. Returns on how many nodes the job may run.
size_t prospect_tell(struct prospect *prospect, struct session *session, const struct definition *definition);

#endif
