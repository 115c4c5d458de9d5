// voter_advice.h - what commands say about the voters of at-most-once jobs: which nodes to choose, and what
// the removal of a voter means.
#ifndef NODE_CLI_VALIDATE_VOTER_ADVICE_H
#define NODE_CLI_VALIDATE_VOTER_ADVICE_H

#include "node/cli/client/session.h"

// Returns the next step towards a working voter list: the `voters set` command with suitable nodes, or what
// the fleet lacks for one. Prefers the present voters, and leaves out `without`, which may be NULL. The
// caller frees the text.
char *voter_advice_suggest(struct session *session, const struct node_id *without);
// Fails if the job is at-most-once and the fleet has no voters. Returns a command_status.
int voter_advice_check_job(struct session *session, const struct definition *definition) WARN_UNUSED;
// Fails if the job is at-most-once and this node sees no majority. A retry or backfill is a new run to the
// voters, so it must not rest on the history of a minority. Returns a command_status.
int voter_advice_check_repeat(struct client *client, const struct definition *definition) WARN_UNUSED;
// The same for a retry of `run`, which also fails if another run has done its work or is doing it.
int voter_advice_check_retry(struct client *client, const struct definition *definition,
                             const struct control_run *run) WARN_UNUSED;
// Fails if the node, which is to become a worker, is a voter and a job is at-most-once. Returns a
// command_status.
int voter_advice_check_demotion(struct session *session, const struct node_id *node,
                                const char *name) WARN_UNUSED;
// Prints a notice if the job is at-most-once and a run that is requested now would have to wait for a
// majority.
void voter_advice_notice_wait(struct client *client, const struct definition *definition);
// Warns if the majority is gone, or one more failure would cost it.
void voter_advice_notice_risk(struct client *client);

bool voter_advice_is_voter(const struct session *session, const struct node_id *node);
// Warns if a node that is being removed from the fleet is a voter.
void voter_advice_notice_removal(struct session *session, const struct node_id *node, const char *name);

#endif
