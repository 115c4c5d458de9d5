// start_cause.h - what a command is told about why it runs.
//
// KATYDID_CAUSE is one word: schedule, catch-up, backfill, order, event, after, boot, member, file.
// KATYDID_TRIGGER names which of the job's triggers it was, in its author's words: "cron */5 * * * *",
// "event deploy" (node/core/calendar/text/trigger_text.h); of an order it is "order".
// KATYDID_DUE is the due time, or when the order was given, or when what happened did. Some causes have more
// to say:
//
//   boot    KATYDID_BOOT         the kernel's boot id
//   event   KATYDID_EVENT        namespace/name
//           KATYDID_EVENT_FROM   the operator or node that emitted it
//           KATYDID_EVENT_DATA   its data, where they hold no zero byte and do not go to standard input
//   member  KATYDID_MEMBER          the node
//           KATYDID_MEMBER_CHANGE   join, leave or dead
//   file    KATYDID_FILE         the files that changed together, a path each line; a newline or backslash in
//                                a path is written \n or \\, as `printf %b` reads it
//           KATYDID_FILE_CHANGE  what became of each, a word each line: create, change, remove or move
//           KATYDID_FILE_MORE    how many more changed, of which there was no room to tell; 0: none
//   after   KATYDID_UPSTREAM_JOB, _OUTCOME, _RUNS and _DUE: what it comes after. Of several ends one word
//           each, in the order in which the trigger names the jobs; a run or due time there is not: `-`
#ifndef NODE_IO_RUNNER_START_CAUSE_H
#define NODE_IO_RUNNER_START_CAUSE_H

#include "node/io/runner/authorize/check.h"
#include "node/io/runner/exec/environment.h"

// The whole environment of a start that passed the checks; the caller's to deinit.
void start_cause_describe(const struct check *check, struct environment *environment);

#endif
