// intake_outcome.h - what became of a signed record that came in.
//
// Records enter through intake/intake.h. These words stand so far below it because rooms in between take
// records as well, each of its own kind (cause/emissions.h), and answer in the same way.
#ifndef NODE_CORE_SELF_INTAKE_OUTCOME_H
#define NODE_CORE_SELF_INTAKE_OUTCOME_H

#include "proto/ids.h"

enum intake_origin {
    INTAKE_DISK,   // verified before it was stored
    INTAKE_PERSON, // through the control socket: may be refused where a peer's must be merged
    INTAKE_PEER,
    INTAKE_GUEST, // of who joins here: as a peer's, but it waits until that is durable
};

enum intake_outcome { // 0: taken and new
    INTAKE_KNOWN = 1,
    INTAKE_REFUSED,
    INTAKE_SIGNER_UNKNOWN, // ask the sender for its authority log first
};

struct intake_note {
    struct record_id id;
    uint64_t stamp;   // of a record of the table
    const char *text; // why it was refused
    uint64_t ticket;  // of the write that makes it durable; 0: none
};

#endif
