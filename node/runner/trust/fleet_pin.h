// fleet_pin.h - the pinned identity of this node and its fleet: DIR/runner/pin.
//
// `init` or `join` writes the file once, before any network process exists, and the runner reads it at each
// start. The network process cannot modify it, so it cannot move this machine to another fleet.
#ifndef NODE_RUNNER_TRUST_FLEET_PIN_H
#define NODE_RUNNER_TRUST_FLEET_PIN_H

#include "proto/base/ids.h"
#include "proto/base/name_validation.h"

struct pin {
    struct fleet_id fleet;
    struct public_key node_key;
    char node_name[NAME_SIZE]; // the node's name when it joined the fleet; it may have been renamed since
};

// These functions write and read DIR/runner/pin, the file that identifies this node and its fleet. Both
// return 0 or -errno; pin_load returns -ENOENT if the file is missing and -EBADMSG if it is corrupt.
int pin_save(int runner_directory, const struct pin *pin) WARN_UNUSED;
int pin_load(int runner_directory, struct pin *ret_pin) WARN_UNUSED;
bool pin_repair(int runner_directory); // see checksummed_file_repair

#endif
