// event_log.h - the event log: what happened to a node and its jobs, for `why`, `doctor` and the timeline.
//
// An entry is a packed reason (proto/reason/reason_table_log.h). The scheduler never reads entries back. They are
// stored only on the node that wrote them, if its disk has space, and queries collect them from all nodes.
#ifndef NODE_CORE_JOB_EVENT_LOG_H
#define NODE_CORE_JOB_EVENT_LOG_H

#include "proto/local/control.h"
#include "proto/reason/reason.h"

struct event_story;
struct job;
struct known_key;
struct self;

// Logs an entry about one occurrence of a job, about the job (`key` NULL) or about this node (`job` NULL).
void story_write(struct self *self, const struct job *job, const struct known_key *key, const char *entry);
// Like story_write, with the entry given as the arguments of reason_make: a code and its values.
#define story_add(self, job, key, ...) story_write(self, job, key, reason_make(__VA_ARGS__).packed)
// Logs that another node was lost, has left or is back; `code` is the matching REASON_LOG_NODE_*. `why` does
// not show these entries.
void story_add_member(struct self *self, enum reason_code code, const struct node_id *node, const char *name);

// Returns the category under which the timeline shows an entry.
enum control_story_kind story_kind(const char *entry);
// Returns the other node of an entry from story_add_member, and zero for any other entry.
struct node_id story_about(const struct event_story *story);

#endif
