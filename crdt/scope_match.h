// scope_match.h - tests whether an operator's scope covers an action, namespace, user or node.
//
// A scope (struct scope in proto/record/authority_records.h) has lists of namespaces, actions and users,
// where "*" matches everything and an empty list nothing. Its labels restrict the operator to nodes that have
// all of them: the operator's jobs run only there, and the nodes that it invites have exactly those.
#ifndef CRDT_SCOPE_MATCH_H
#define CRDT_SCOPE_MATCH_H

#include "proto/record/authority_records.h"

#define SCOPE_DEFINE  "define"  // permission to define and delete jobs, and to override a run's command
#define SCOPE_PAUSE   "pause"   // pause and resume jobs
#define SCOPE_TRIGGER "trigger" // request manual runs
#define SCOPE_INVITE  "invite"  // sign invites

bool scope_has_action(const struct scope *scope, const char *action);
bool scope_has_namespace(const struct scope *scope, const char *namespace_name);
bool scope_has_user(const struct scope *scope, const char *user);
// Returns true if an operator with this scope may use a node that has `labels`, that is, if `labels` include
// every label that the scope requires.
bool scope_has_node(const struct scope *scope, const struct labels *labels);
// Returns true if the scope has the `invite` action, and `labels` are the scope's labels and no others. A key
// without restrictions may give any labels; this function does not cover that.
bool scope_may_invite(const struct scope *scope, const struct labels *labels);
bool scope_has_priority(const struct scope *scope, uint32_t priority);
// Returns true if the scope limits the namespaces, users, nodes, slots or priority of the operator's jobs.
bool scope_limits_jobs(const struct scope *scope);
// Returns true if the scope has every action and no limits. Only such a key may sign node
// records, because a node's labels and name decide where everybody's jobs run.
bool scope_is_unrestricted(const struct scope *scope);
// Returns the key's share of the scheduler (table_shares.h), or 0 if its jobs have no limits.
uint32_t scope_trigger_limit(const struct scope *scope);

#endif
