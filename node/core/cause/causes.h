// causes.h - what happened lately that no calendar knows, and when jobs look at it again.
//
//   boot       this machine was started                (boot.h)
//   emissions  an operator or a node emitted an event  (emissions.h)
//   comings    a node came, left or died               (comings.h)
//   ends       another job ended                       (ends.h)
//   health     a job went wrong, or is well again      (health.h)
//
// What jobs make of it is in trigger/triggers.h. Files are watched by the runner, which says when one
// changed.
#ifndef NODE_CORE_CAUSE_CAUSES_H
#define NODE_CORE_CAUSE_CAUSES_H

#include "node/core/cause/boot.h"
#include "node/core/cause/comings.h"
#include "node/core/cause/emissions.h"
#include "node/core/cause/ends.h"
#include "node/core/cause/health.h"
#include "proto/bytes.h"

struct happenings {                  // the boot, and when to look
    uint8_t boot[BOOT_ID_SIZE];      // of this machine, as the runner read it
    uint8_t boot_done[BOOT_ID_SIZE]; // of which all jobs were seen to; on disk
    bool is_boot_new;                // jobs may wait for it
    uint64_t look_ms;                // monotonic: something may be ready then; 0: no time is known
};

struct causes {
    struct self *self;
    struct fleet *fleet;
    struct jobs *jobs;
    struct ledger *ledger;
    struct happenings happenings;
    struct emissions emissions;
    struct comings comings;
    struct ends ends;
    struct health health;
};

void causes_load(struct causes *causes, struct bytes boot_done); // the row of meta "boot"
// Looks at all jobs again at this monotonic time, or sooner.
void causes_look_at(struct causes *causes, uint64_t now_ms);
uint64_t causes_deadline_ms(const struct causes *causes); // monotonic; UINT64_MAX: never

#endif
