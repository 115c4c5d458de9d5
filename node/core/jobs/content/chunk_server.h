// chunk_server.h - answers other nodes' requests for content from the disk.
//
// Knowing a hash is no permission: a chunk is served only for its job, to peers, each of which may become a
// replica, and to the workers that run the job. The receiver verifies it.
#ifndef NODE_CORE_JOBS_CONTENT_CHUNK_SERVER_H
#define NODE_CORE_JOBS_CONTENT_CHUNK_SERVER_H

#include "node/core/jobs/content/content_state.h"

struct chunk_map;

// Handles MESSAGE_CHUNK_WANT. Returns false if it is malformed.
bool chunk_server_on_want(struct contents *contents, const struct node_id *from, struct bytes body);
// Tells a node whether the content that it has asked about is complete here.
void chunk_server_on_poll(struct contents *contents, const struct node_id *from,
                          const struct chunk_map *poll);
// Returns true if `node` may begin to pull pieces. Workers take turns, because even the smallest windows of
// thousands would flood the uplink.
bool chunk_server_admit(struct contents *contents, const struct node_id *node);
void chunk_server_send_map(struct contents *contents, const struct node_id *to, const struct chunk_map *map);
void chunk_server_deinit(struct contents *contents);

#endif
