// event_log.h - the event log: what happened to a node and its jobs, for `why`, `doctor` and the timeline.
//
// An entry is a packed reason (proto/reason/reason_table_log.h). The scheduler never reads entries back. They
// are stored only on the node that wrote them, if its disk has space, and queries collect them from all
// nodes.
#ifndef NODE_CORE_JOBS_JOB_EVENT_LOG_H
#define NODE_CORE_JOBS_JOB_EVENT_LOG_H

#include "node/core/effect.h"
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"

struct event_log_entry;
struct job;
struct attempts_key;
struct self;

// Logs an entry about one occurrence of a job, about the job (`key` NULL) or about this node (`job` NULL).
void event_log_write(struct self *self, const struct job *job, const struct attempts_key *key,
                     const char *entry);
// Like event_log_write, with the entry given as the arguments of reason_make: a code and its values.
#define event_log_add(self, job, key, ...) event_log_write(self, job, key, reason_make(__VA_ARGS__).packed)
// Like event_log_write(), and also prints the entry in the agent's own log.
void event_log_announce(struct self *self, enum effect_level level, const struct job *job,
                        const struct attempts_key *key, const char *entry);
// Logs that another node was lost, has left or is back; `code` is the matching REASON_LOG_NODE_*. `why` does
// not show these entries.
void event_log_add_member(struct self *self, enum reason_code code, const struct node_id *node,
                          const char *name);

// Returns the category under which the timeline shows an entry.
enum control_event_log_kind event_log_kind(const char *entry);
// Returns the node that an entry written by event_log_add_member() is about, or the zero id for any other
// entry.
struct node_id event_log_about(const struct event_log_entry *entry);

#endif
