// exec_nodes.h - the nodes of one `katydid exec`: their state, and their output as it arrives.
//
// Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_COMMANDS_EXEC_EXEC_NODES_H
#define NODE_CLI_COMMANDS_EXEC_EXEC_NODES_H

#include "node/cli/client/client.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

enum exec_state {
    EXEC_OPEN, // the command waits or runs
    EXEC_OK,
    EXEC_FAILED,
    EXEC_CANCELLED,
    EXEC_NOT_RUN,
    EXEC_OFFLINE,
    EXEC_LEFT_ALONE, // the command does not apply to the node, which is no failure
    EXEC_STATE_COUNT,
};

enum exec_style {
    EXEC_FOLDED, // lines for people, with names and states
    EXEC_PLAIN,  // the two streams of the only node, passed on unchanged
    EXEC_JSON,
};

struct exec_node {
    struct node_id id;
    char name[NAME_SIZE];
    enum exec_state state;
    bool is_offline;
    uint8_t files_percent;   // the most that it has reported; it reports nothing while it unpacks
    bool is_left_out;        // the run request does not name the node
    size_t request;          // otherwise, the index of its request
    uint64_t silent_ms;      // time since the node was last heard from
    struct control_run task; // the latest row, or zeroed; its texts are not valid
    const char *excuse;      // why the node is left alone, or NULL
    struct reason reason;
    struct json_t *extra;   // borrowed; more keys for its JSON, or NULL
    struct client follower; // owned; open while it streams the output of `task`
    bool awaits_start;      // the follower waits for a change instead
    uint64_t offset;        // how much of that output has arrived
    // Owned. Output that is not printed yet: both streams in the first buffer, except for EXEC_JSON
    struct buffer output[2];
    uint64_t pending_ms; // monotonic time since which something has waited to be printed, or 0
    bool is_incomplete;  // some output was dropped or could not be fetched
    bool is_explained;   // the reason for the final state has been added to `output`
    bool is_printed;     // the final state has been printed
    struct exec_node *first_alike,
        *next_alike; // list of the nodes whose pending output may fold with this one's
};

// Returns a static text if the node is to be left alone, otherwise NULL.
typedef const char *exec_excuse(const void *context, const struct control_member *member);

struct exec_nodes {
    struct client *client; // borrowed
    char job[NAME_JOB_SIZE];
    struct record_id *requests; // owned; several if one cannot name all nodes
    size_t request_count, request_capacity;
    exec_excuse *excuse; // may be NULL
    const void *excuse_context;
    enum exec_style style;
    bool awaits_silent; // a node that goes offline during its task is followed until the task is lost
    bool is_any;        // the command runs on one of them
    bool is_collecting; // output is read only at the end
    bool is_listed;     // the definition selects more nodes than these, so the run request must name them
    struct exec_node *items;  // owned, sorted by name
    struct exec_node **by_id; // owned; the same nodes
    size_t count, capacity;
    size_t follower_count;
    uint64_t began_ms,
        read_ms;          // monotonic times of the run request, and of the last reading of its rows or 0
    bool is_cancelled;    // by Ctrl-C
    bool has_ended;       // nothing more will happen on the online nodes
    struct reason reason; // of the run as a whole
    struct json_t *extra; // borrowed; more keys for the JSON result, or NULL
};

void exec_nodes_deinit(struct exec_nodes *nodes);
// Lists the nodes that the definition selects. Fails if there are none.
int exec_nodes_select(struct exec_nodes *nodes, const struct definition *definition) WARN_UNUSED;
// Replaces the nodes with one, which stands for whichever runs the command.
void exec_nodes_keep_one(struct exec_nodes *nodes);
// Waits for a change, but at most `wait_ms`, and then updates the state and output of each node.
int exec_nodes_update(struct exec_nodes *nodes, uint32_t wait_ms) WARN_UNUSED;
size_t exec_nodes_count(const struct exec_nodes *nodes, enum exec_state state);

extern _Atomic bool exec_nodes_is_interrupted; // set by a signal handler; ends the reading of endless output

#endif
