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
// Returns true if the node can decrypt the secret. `entry` may be NULL.
bool secret_is_sealed_to(struct table_job *entry, const struct node_id *node);
// Returns false if pages of the secret's newest version are missing, because `secret set` was interrupted or
// they are still on their way.
bool secret_is_complete(struct table_job *entry);
// Returns true if the node needs this stored record, which sets or deletes a secret. A recipient needs its
// page. If one of the node's jobs names the secret (`is_used`), the node also needs the page or deletion that
// takes the value away, or its runner would go on using it. The cost does not depend on the number of nodes.
bool secret_concerns(const struct table_record *record, const struct node_id *node, bool is_used);
// Returns the name of one of the job's secrets that does not exist or is not sealed to the node, or NULL.
const char *secret_find_missing(const struct table *table, const struct definition *job,
                                const struct node_id *node);

#endif
