// exec_report.h - prints what the nodes of a `katydid exec` report, once for all nodes that report the same.
//
// Output waits a second for the other nodes, so a short command is folded as a whole, together with its
// outcome. The output of a longer one is folded line by line.
#ifndef NODE_CLI_COMMANDS_EXEC_EXEC_REPORT_H
#define NODE_CLI_COMMANDS_EXEC_EXEC_REPORT_H

#include "node/cli/commands/exec/exec_nodes.h"

struct exec_report {
    struct exec_nodes *nodes; // borrowed
    bool awaits_offline;      // offline nodes run the command when they return
    bool becomes_wanted;      // after a success, offline nodes catch up anyway (fleet/upgrade_wanted.h)
    size_t name_width;        // of the first column, which only grows
};

// Prints the nodes on which the command would run.
void exec_report_selection(const struct exec_report *report);
// For EXEC_FOLDED, prints the output and outcomes that have waited long enough, or all of them once the run
// has ended.
void exec_report_progress(struct exec_report *report);
// Prints the totals, or for EXEC_JSON the whole result. Returns the command's exit status.
int exec_report_finish(const struct exec_report *report);

#endif
