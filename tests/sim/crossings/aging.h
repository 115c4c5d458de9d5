// aging.h - crossing and burst runs whose history is pruned: nothing may repeat or turn `missed` because its
// record has aged out (rule 14).
#ifndef TESTS_SIM_CROSSINGS_AGING_H
#define TESTS_SIM_CROSSINGS_AGING_H

#include "proto/base/base.h"

struct effect_write;
struct sim;
struct sim_job;
struct sim_node;
struct sim_witness;

// Returns true for the seeds that end in 6000 to 8999. `runs` need not list their older runs.
bool aging_applies(const struct sim *sim);
// For such a seed, gives the job a history of one minute or one run.
void aging_shorten_history(struct sim *sim, struct sim_job *job);
// For such a seed, makes all disks prune.
void aging_begin(struct sim *sim);
// The witness must pass each write on to this.
void aging_on_write(struct sim_witness *witness, const struct sim_node *node,
                    const struct effect_write *write);
// For such a seed, lets minutes and then weeks pass, each followed by reboots and failovers. All work must
// have ended. Replaces the witness's on_start.
void aging_play(struct sim *sim);

#endif
