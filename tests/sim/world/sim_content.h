// sim_content.h - stores and fetches payloads and attached files, without a run that needs them.
//
// No function runs the simulation. A transfer writes its outcome when it ends, so that variable must live
// until then.
#ifndef TESTS_SIM_WORLD_SIM_CONTENT_H
#define TESTS_SIM_WORLD_SIM_CONTENT_H

#include "proto/record/content_ref.h"
#include "tests/sim/world/sim_node.h"

struct sim_content {
    const char *job; // borrowed; with the namespace
    struct content_ref ref;
    bool is_files;       // attached files, not a payload
    struct node_id hint; // the node to ask first, or zero
};

enum sim_content_outcome {
    SIM_CONTENT_OPEN,
    SIM_CONTENT_FOUND,
    SIM_CONTENT_UNREACHABLE, // a node that may hold it did not answer
    SIM_CONTENT_MISSING,     // no node has it, or may give it to this one
    SIM_CONTENT_NO_SPACE,
};

struct sim_content_load {
    enum sim_content_outcome outcome;
    struct buffer data; // owned
};

// Stores a payload, as the gateway of a webhook does.
struct sim_content sim_content_put(struct sim_node *node, const char *job, struct bytes data);
// Stores the chunks of attached files. They count as complete after a fetch on the same node.
struct sim_content sim_content_upload(struct sim_node *node, const char *job, struct bytes data);
// Starts to copy `count` contents to the node's disk, all in one step.
void sim_content_fetch(struct sim_node *node, const struct sim_content *contents, size_t count,
                       enum sim_content_outcome *outcomes);
// Starts to read a payload into memory, from the node's disk or from other nodes.
void sim_content_load(struct sim_node *node, const struct sim_content *content,
                      struct sim_content_load *load);
// Starts to copy files from the node to the job's replicas.
void sim_content_replicate(struct sim_node *node, const struct sim_content *content,
                           enum sim_content_outcome *outcome);
// Returns how much the node has of the job's files that it is fetching.
uint64_t sim_content_held_bytes(const struct sim_node *node, const char *job);

#endif
