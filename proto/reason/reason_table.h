// reason_table.h - every reason code: ROW(name, class, English template). reason.h explains the templates.
//
// The name is stable: it is stored in signed records and appears in lower case in JSON. Arguments may be
// added at the end. The wording may change freely.
#ifndef PROTO_REASON_REASON_TABLE_H
#define PROTO_REASON_REASON_TABLE_H

#include "proto/reason/reason_table_advice.h"
#include "proto/reason/reason_table_job.h"
#include "proto/reason/reason_table_log.h"
#include "proto/reason/reason_table_runner.h"

// Groups codes that programs treat alike.
enum reason_class {
    REASON_CLASS_OTHER,
    REASON_CLASS_PATTERN, // the run's outcome was determined by matching a pattern against its output
    REASON_CLASS_MEMORY_LIMIT,
    REASON_CLASS_SIGNAL,
    REASON_CLASS_TOTAL_LIMIT,
    REASON_CLASS_SELF_PAUSED,
    REASON_CLASS_PAUSED,
    REASON_CLASS_BUSY, // an earlier run of the job was still active
    REASON_CLASS_BLACKOUT,
    REASON_CLASS_WAIT_LIMIT,
    REASON_CLASS_DRAINED,
    REASON_CLASS_NO_NODE, // no node was online, or none was eligible
    REASON_CLASS_DENIED,  // a problem with the job that causes its due times to be recorded as denied
    // The node lacks something that an operator can supply, so a start may wait for it
    REASON_CLASS_OBSTACLE,
    REASON_CLASS_ADVICE, // made and printed by the command line
};

#define REASON_TABLE(ROW)                                                                                    \
    REASON_TABLE_JOB(ROW) REASON_TABLE_RUNNER(ROW) REASON_TABLE_LOG(ROW) REASON_TABLE_ADVICE(ROW)

#endif
