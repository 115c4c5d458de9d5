// story.h - the story of a node and of its jobs, line by line, for `why`.
//
// Lines are for people; nothing decides anything by them. They stay on the disk of the node that wrote them,
// where there is room, and `why` gathers those of all nodes.
#ifndef NODE_CORE_JOB_STORY_H
#define NODE_CORE_JOB_STORY_H

#include "proto/control.h"

// How the lines of some kinds begin. A line is kept and sent as its words alone, by older nodes too, so
// these are what its kind is known by.
#define STORY_TOOK    "took the job "
#define STORY_STARTED "started, generation "

struct event_story;
struct job;
struct known_key;
struct self;

// One line of the story of a job (NULL: of the node) or of one of its due times (key NULL: of none).
void story_add(struct self *self, const struct job *job, const struct known_key *key, const char *format, ...)
    PRINTF_LIKE(4, 5);
// This node has lost another, seen it leave, or has it back. Such a line is no part of any due time's story.
void story_add_sight(struct self *self, enum control_story_kind kind, const struct node_id *node,
                     const char *name);

enum control_story_kind story_kind(const char *what);
struct node_id story_about(const struct event_story *story); // the other node of such a line; else zero

#endif
