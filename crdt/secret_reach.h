// secret_reach.h - which nodes a secret is meant for, and which nodes have the secrets of a job.
#ifndef CRDT_SECRET_REACH_H
#define CRDT_SECRET_REACH_H

#include "crdt/directory_node.h"
#include "crdt/job_table.h"
#include "proto/record/secret_record.h"

// Returns true if the selection includes the node. A worker must be named, or allowed by `has_workers`.
bool secret_selects(const struct secret_selection *selection, const struct directory_node *node);
// Returns the current record of a secret, or NULL if there is none. It is valid until the table changes.
const struct secret *secret_find(const struct table *table, const char *namespace_name, const char *name);
// Returns the name of one of the job's secrets that does not exist or is not sealed to the node, or NULL.
const char *secret_find_missing(const struct table *table, const struct definition *job,
                                const struct node_id *node);

#endif
