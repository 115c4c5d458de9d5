// boot_cause.h - boot triggers: computes the hash that identifies a machine boot, and the time at which a
// job is due after it.
//
// A job with a boot trigger runs on each of its nodes once per machine boot (not per agent start). The run's
// `cause` is a hash of the kernel's random boot id and the node id. The runner reads the boot id itself, so
// it can verify independently that a start request belongs to the current boot.
#ifndef NODE_LEDGER_BOOT_CAUSE_H
#define NODE_LEDGER_BOOT_CAUSE_H

#include "proto/base/ids.h"

enum { BOOT_ID_SIZE = 16 };

struct hash boot_cause(const uint8_t boot[BOOT_ID_SIZE], const struct node_id *node);
// Returns the wall time at which a boot job is due: the boot time, rounded to a second, plus `delay_ms`.
int64_t boot_due_ms(int64_t wall_ms, uint64_t boottime_ns, uint64_t delay_ms);

#endif
