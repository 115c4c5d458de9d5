// orphan_runs.h - adopts orphan runs: runs that the runner reports but that this process did not start.
//
// They were started by the previous network process. If their claim or definition is known, they are adopted
// as if this process had started them.
//
// A node with a full disk may not have stored a definition that its peers have. After a restart it would not
// recognize that job's runs, so another node would start them again and their results would be discarded.
// Reports of unknown runs are therefore held until peers have resent the definition.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_ORPHAN_RUNS_H
#define NODE_CORE_SCHEDULING_SCHEDULER_ORPHAN_RUNS_H

#include "proto/base/base.h"
#include "proto/base/limits.h"

#include <stddef.h>

struct event_output;
struct job;
struct run;
struct schedule;

enum {
    ORPHANS_COUNT_MAX = 2 * LIMIT_RUNNING_COUNT_MAX, // one RUNNING and one ENDED frame per run
    // How long after startup the reports of unknown runs are kept while their definitions may still arrive
    ORPHANS_WAIT_MS = 60000,
    // Earlier schedule versions that are tried for a run without a claim
    ORPHANS_VERSION_COUNT_MAX = BOUND(64, 2),
};

struct orphans {
    // Owned. The runner's reports of unknown runs, in order of arrival and without their data.
    struct frame *items;
    size_t count, capacity;
    struct event_output *outputs; // owned, with their data
    size_t output_count, output_capacity;
};

void orphans_deinit(struct orphans *orphans);
// Starts tracking a run that the previous network process started and that the runner now reports in a
// RUNNING or ENDED frame. Returns the run, or NULL if its result is already written or its definition is
// unknown.
struct run *orphans_adopt(struct schedule *schedule, const struct frame *frame);
// Keeps a RUNNING or ENDED frame of an unknown run until the job's definition arrives. Returns true if the
// frame was kept, in which case it must not be acknowledged yet.
bool orphans_hold(struct schedule *schedule, const struct frame *frame);
// Holds a FRAME_CHECKED too if its run is held.
void orphans_on_checked(struct schedule *schedule, const struct frame *frame);
// Notes that this output was discarded, so that a held run counts it as lost when it is adopted.
void orphans_on_dropped(struct orphans *orphans, const struct event_output *output);
// Acknowledges the ENDED frame of a run that could be neither adopted nor held. Unless the run is known to
// have a result already, its outcome goes to this node's event log.
void orphans_discard(struct schedule *schedule, const struct frame *frame);
// Starts tracking the job's runs that the runner reported before this node had the job's definition (see
// orphans_hold). Call when the definition has arrived.
void orphans_on_job(struct schedule *schedule, const struct job *job);

// Buffers output from a run that the previous network process started, until this process is ready to track
// the run. The output would not be delivered a second time. The buffer stays small, since the run's pipes are
// not drained meanwhile.
void orphans_hold_output(struct orphans *orphans, const struct event_output *output);
// Processes the output that orphans_hold_output() buffered. Call after the runs have been adopted.
void orphans_replay_output(struct schedule *schedule);

#endif
