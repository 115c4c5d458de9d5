// worker_view.h - partial replication: the records that an attached worker holds.
//
// A worker's view consists of:
// - the records that prove the worker itself and every node that is or was a peer;
// - the jobs that select it, with their pauses and the run requests that do not name other nodes only. A
//   transient job counts only if such a request starts it;
// - the secrets that those jobs or their fallbacks use, and the events that can trigger them;
// - the outlines of the jobs that they depend on (upstream_outlines.h).
// A job whose signer lacks permission brings neither events nor outlines.
// Every node also has the whole authority log. Another worker's proof is sent along with a record that it
// signed.
//
// A peer computes the view from the worker's signed name and labels, never from what the worker asks for.
// Workers that the same jobs select form a class, and share the sorted list and fingerprint of those jobs.
#ifndef NODE_CORE_FLEET_WORKERS_WORKER_VIEW_H
#define NODE_CORE_FLEET_WORKERS_WORKER_VIEW_H

#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "proto/peer/gossip_packet.h"

struct self;

struct view_set {                 // record ids; a zeroed struct is empty
    struct reconcile_item *items; // owned; sorted and without duplicates in every result
    size_t count, capacity;
};

struct worker_views {
    struct self *self;
    struct view_job *jobs; // owned; the jobs that allow workers, sorted by the node that they are pinned to
    size_t job_count, job_capacity;
    struct view_class *classes; // owned; a cache
    size_t class_count, class_capacity;
    struct view_set peers;                     // proofs of the peers
    uint64_t generation, directory_generation; // of the records from which `classes` and `peers` were made
    uint64_t effort;                           // counts the jobs and records that were examined
};

void view_set_deinit(struct view_set *set);
struct packet_fingerprint view_set_digest(const struct view_set *set);
void views_deinit(struct worker_views *views);
void views_on_job(struct worker_views *views, struct table_job *row); // call for every changed job
uint64_t views_generation(const struct self *self); // changes whenever a view may have changed

// --- on a peer ---

// Lists the view of `worker`. The caller frees the result.
struct view_set views_list(struct worker_views *views, const struct directory_node *worker);
// Returns the digest of that list, in a time that does not depend on the size of the class's part.
struct packet_fingerprint views_digest(struct worker_views *views, const struct directory_node *worker);
// Lists the definitions of the jobs that the worker's jobs depend on. The caller frees the result.
struct view_set views_list_upstreams(struct worker_views *views, const struct directory_node *worker);
bool view_set_has(const struct view_set *set, uint64_t stamp, const struct hash *id);
// Returns true if the record with this id may be sent to `worker` outside a sync: it is a version of one of
// its jobs that selects it, or an event that triggered such a version.
bool views_allow(struct worker_views *views, const struct directory_node *worker, const struct hash *id);
// Returns true if one of the worker's jobs has a trigger for this definition_member_change of `node`.
bool views_follow_member(struct worker_views *views, const struct directory_node *worker,
                         const struct directory_node *node, uint8_t change);
bool views_have_member_trigger(const struct worker_views *views);

// --- on a worker ---

// Lists what this node takes for its view: all that it holds, except other workers, withdrawn jobs and
// definitions that have lost a conflict. The caller frees the result.
struct view_set views_list_own(struct worker_views *views);

#endif
