// support_runner.h - fixture that starts a real runner process and lets the test act as its network process.
//
// The runner launches this test program as its network process. That child only passes its end of the socket
// to the test (support_runner_relay) and waits to be killed. The test can then send any frame, as a
// compromised network process could. No part of the runner is mocked.
#ifndef TESTS_UNIT_SUPPORT_RUNNER_SUPPORT_RUNNER_H
#define TESTS_UNIT_SUPPORT_RUNNER_SUPPORT_RUNNER_H

#include <sys/types.h>

#include "node/runner/sandbox/frame_link.h"
#include "tests/unit/support/support_dir.h"
#include "tests/unit/support/support_trust.h"

enum { SUPPORT_RUNNER_NODE = SUPPORT_NODE }; // seed of the node's key

struct support_runner {
    char top[SUPPORT_DIR_SIZE];
    char directory[SUPPORT_DIR_SIZE + 16];
    // Path passed as --policy; the file is empty unless the test writes it
    char policy[SUPPORT_DIR_SIZE + 16];
    struct support_trust trust;
    struct envelope_signer alice, bob, node;
    struct node_id self;
    char user[NAME_SIZE]; // name of the user running the test
    int listener;         // socket that relay processes connect to
    int relay;            // connection to the current relay; closing it ends that process
    pid_t pid;            // pid of the runner, or 0 if it is not running
    struct link link;
    struct link_delivery got; // last frame returned by support_runner_wait()
    // `got` holds an ENDED frame that came in place of STARTED and that the next wait must see
    bool is_unread;
    uint64_t generation;
};

// Call first in main(). If this process was launched as a network process, acts as the relay and then returns
// true.
bool support_runner_relay(int argc, char **argv);

// Creates a state directory as `init` would, starts the runner and connects to it. The fleet has the
// operators Alice and Bob (all rights) and the node "nas" with the label role=storage.
void support_runner_init(struct support_runner *runner);
// Kills leftover processes and removes the directory
void support_runner_deinit(struct support_runner *runner);

// cmocka set-up and tear-down functions. `*state` points to an initialized struct support_runner.
int support_runner_set_up(void **state);
int support_runner_tear_down(void **state);

void support_runner_start(struct support_runner *runner);   // starts a runner in the existing directory
void support_runner_connect(struct support_runner *runner); // receives the socket of the next network process
void support_runner_disconnect(struct support_runner *runner); // ends the current network process
// Makes the network process exit with `status`
void support_runner_exit(struct support_runner *runner, uint8_t status);
// Signals the runner and returns its wait status
int support_runner_stop(struct support_runner *runner, int signal);

void support_runner_send(struct support_runner *runner, const struct frame *frame);
// Waits for a frame whose kind is in the bit mask `kinds`, skipping others, and fails the test after 60 s.
// The frame is stored in runner->got. The next wait closes its descriptors.
const struct frame *support_runner_wait(struct support_runner *runner, unsigned kinds);
// Sends a request and waits for the reply, which proves that all earlier frames were handled. Returns true
// if a frame in the mask `kinds` arrived meanwhile.
bool support_runner_saw(struct support_runner *runner, unsigned kinds);

// Feeds a record and returns whether it was accepted; runner->got has the reason.
bool support_runner_feed(struct support_runner *runner, struct bytes envelope);
// Signs the definition with `signer` and feeds it to the runner. Returns the record id; the outcome is in
// runner->got.
struct hash support_runner_define(struct support_runner *runner, const struct envelope_signer *signer,
                                  const struct definition *definition);

// Returns a definition of main/NAME that runs the shell command `text` as the current user every second,
// starting an hour ago.
struct definition support_runner_definition(const struct support_runner *runner, const char *name,
                                            const char *text);
int64_t support_runner_due(void); // returns the current time rounded down to a second
struct frame_start support_runner_due_start(const struct support_runner *runner,
                                            const struct hash *definition);
// Sends START with the current time as its send time, and waits for STARTED, DENIED, NEED or ENDED.
const struct frame *support_runner_try(struct support_runner *runner, const struct frame_start *start);
// Like support_runner_try(), but asserts that the command started. For a short run without output the runner
// sends only ENDED.
struct run_id support_runner_run(struct support_runner *runner, const struct frame_start *start);
// Reads the stdout of the run just reported as STARTED or RUNNING until end of file, and returns it.
struct buffer support_runner_output(struct support_runner *runner);
void support_runner_acknowledge(struct support_runner *runner, const struct run_id *run);

#endif
