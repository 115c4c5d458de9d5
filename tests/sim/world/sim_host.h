// sim_host.h - what the runner's start checks learn from the operating system: accounts, zone files and
// changed files. The simulator fills the runner's own structures, so that the checks never ask the real
// machine.
#ifndef TESTS_SIM_WORLD_SIM_HOST_H
#define TESTS_SIM_WORLD_SIM_HOST_H

#include "tests/sim/world/sim_runner.h"

void sim_host_deinit(struct sim_runner *runner);
// Returns an account cache that knows the user of all simulated jobs. It is valid until the next call.
struct account_cache *sim_host_accounts(uint64_t now_ms);
void sim_host_send_zone(struct sim_runner *runner, const char *name); // answers a FRAME_ZONE_REQUEST
// Offers a batch of changed files for the file trigger of job `name`. Does nothing
// if the runner does not know the job.
void sim_host_offer_files(struct sim_runner *runner, const char *name, const struct hash *token,
                          enum frame_batch progress);
void sim_host_settle_files(struct sim_runner *runner, const struct hash *token);

extern const struct hash SIM_HOST_LINE_KEY;
// Lets the stream command of job `name` print a line. The runner must be running and know the job.
void sim_host_print_line(struct sim_runner *runner, const char *name, struct bytes line);
void sim_host_send_lines(struct sim_runner *runner);
struct bytes sim_host_event_data(const struct sim_runner *runner, const struct hash *id); // empty if unknown

#endif
