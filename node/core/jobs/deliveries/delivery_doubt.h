// delivery_doubt.h - makes a webhook request wait while a node that is out of reach may have run it, or may
// be running it.
//
//   it is from before the horizon (job/evidence.h)     waits for EVIDENCE_HOLD_MS
//   this node reaches neither its gateway nor a        waits for DELIVERY_DOUBT_MINORITY_MS; only for
//     majority, and misses a peer that may own the job   EVIDENCE_HOLD_MS with half of the peers or another
//                                                        gateway, or if the gateway's port is closed
//
// Later requests wait behind it. A power cut looks like a partition, so when the time is up, a second run is
// better than none.
#ifndef NODE_CORE_JOBS_DELIVERIES_DELIVERY_DOUBT_H
#define NODE_CORE_JOBS_DELIVERIES_DELIVERY_DOUBT_H

#include "node/core/jobs/deliveries/inbox.h"
#include "proto/reason/reason.h"

enum { DELIVERY_DOUBT_MINORITY_MS = 10 * 60 * 1000 };

// Returns what a request of the job's INBOX_WEBHOOK waits for, or REASON_NONE if it may be claimed.
enum reason_code delivery_doubt_check(struct deliveries *deliveries, const struct job *job,
                                      struct inbox_doubt request);
// If requests wait for an offline node, sets `*ret_problem` and returns the Unix time of one. Otherwise
// returns 0.
int64_t delivery_doubt_find_problem(const struct inbox *inbox, const struct job *job,
                                    struct reason *ret_problem);

#endif
