// bequest.h - what a runner leaves to the program that takes its place in the same process (succession.h).
//
// It is what no file has: descriptors, and what is known of runs, cgroups and watched files. A row of parts,
// each {kind u8, size u32, members}. Versions get along by two rules: a new member goes at the end of its
// part, where an older reader ignores it and a newer one finds zeroes; a new part gets a new kind, and is
// skipped by who does not know it. Any other change, also of proto/frame.h, of watch_report.h or of the files
// in DIR/runner, is a new form; the version that brings it still reads and writes the one before.
#ifndef NODE_IO_RUNNER_BEQUEST_H
#define NODE_IO_RUNNER_BEQUEST_H

#include "node/io/runner/disk/agent_dir.h"
#include "node/io/runner/exec/processes.h"
#include "node/io/runner/watches.h"

enum {
    BEQUEST_FORM_OLDEST = 1, // that this build reads and writes
    BEQUEST_FORM_NEWEST = 1,
};

struct bequest { // all borrowed
    struct agent_dir *dir;
    int *control; // DIR/control, listening
    int *asker;   // who waits to hear how it went
    struct processes *processes;
    struct watches *watches;
};

// No run may be frozen, or still being started.
void bequest_encode(const struct bequest *bequest, struct buffer *out);
// Fills in what `bequest` points to, which holds nothing yet. False: it is cut short, or of another form.
bool bequest_decode(struct bytes input, const struct bequest *bequest) WARN_UNUSED;
// Whether its descriptors stay open in an exec.
void bequest_keep_open(const struct bequest *bequest, bool keeps);

#endif
