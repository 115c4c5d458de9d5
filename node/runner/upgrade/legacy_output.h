// legacy_output.h - after a hot upgrade from 1.0.0, gives forwarders the work that the old runner did itself:
// masking output, and draining that of background processes.
#ifndef NODE_RUNNER_UPGRADE_LEGACY_OUTPUT_H
#define NODE_RUNNER_UPGRADE_LEGACY_OUTPUT_H

#include "node/runner/exec/children.h"

struct legacy_output_item {
    struct children_entry *child;      // borrowed
    struct output_forwarder forwarder; // owned
    // Borrowed; the runner's read ends, if the forwarder has no pipes yet and is to be put behind them
    int *readers[2];
};

struct legacy_output {                // starts zeroed
    struct legacy_output_item *items; // owned
    size_t count, capacity;
};

// Returns the child's item, which is added if necessary and is valid until the next call.
struct legacy_output_item *legacy_output_get(struct legacy_output *legacy, struct children_entry *child);
// Reads what follows the run id in the section of an output filter. The caller checks `reader` for failure.
void legacy_output_read_filter(struct legacy_output_item *item, struct reader *reader);
// Forks the forwarders. Call before the runner has threads or has read its keys. If one fails, its command's
// further output is lost, and the result says so.
void legacy_output_resume(struct legacy_output *legacy);
void legacy_output_deinit(struct legacy_output *legacy);

#endif
