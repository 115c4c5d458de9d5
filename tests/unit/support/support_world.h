// support_world.h - fixture that runs complete CLI commands against a fake agent with scripted replies.
//
// The fake agent is a child process. The key files, fleet pin, signatures and control socket are real.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_WORLD_H
#define TESTS_UNIT_SUPPORT_SUPPORT_WORLD_H

#include <sys/types.h>

#include "node/cli/keys/keystore.h"

enum {
    SUPPORT_WORLD_RECORD_COUNT_MAX = 8,
};

struct support_world_agent { // the fake agent's scripted replies
    struct buffer authority[SUPPORT_WORLD_RECORD_COUNT_MAX];
    size_t authority_count;
    struct buffer definition; // the job's definition, or empty if the job does not exist
    struct buffer conflict;   // a conflicting definition, or empty
    struct buffer pause;      // a pause record, or empty
    const char *job;
    int64_t clock_offset_ms;
    bool is_silent;          // read a request, then close without replying
    unsigned *request_count; // number of requests so far, in memory shared with the child
    unsigned drop_at;        // number of the request to drop, as if the agent restarted; 0 to drop none
    pid_t process;
};

struct support_world {
    char directory[64], keys[80], pipe[80], file[80];
    struct keystore_key root, operator_, stranger;
    struct fleet_id fleet;
    struct record_id entry; // id of authority entry 1
    struct support_world_agent agent;
};

void support_world_genesis(struct support_world *world, struct buffer *out);
void support_world_operator(struct support_world *world, const struct keystore_key *key,
                            const char *namespace_name, struct buffer *out);
void support_world_definition(const struct keystore_key *key, const char *name, struct buffer *out);
struct hash support_world_pause(const struct keystore_key *key, const char *name, struct buffer *out);

// Runs one command line against the fake agent, discards its output and returns its exit status.
int support_world_run(struct support_world *world, const char *text);
// Returns and clears the records that the fake agent has received, or an empty buffer if there are none.
struct buffer support_world_take_put(const struct support_world *world);

int support_world_set_up(void **state); // sets *state to a fixture with the job main/tick
int support_world_tear_down(void **state);

#endif
