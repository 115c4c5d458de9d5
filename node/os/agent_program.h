// agent_program.h - the programs that `katydid upgrade` keeps in DIR/bin.
//
// The installed program is never written, since it may be read-only, root's, or shared by several agents. It
// executes DIR/bin/katydid instead of any command once DIR/bin has a marker with its size and modification
// time. A program that is installed later has no marker, and so takes over again.
#ifndef NODE_OS_AGENT_PROGRAM_H
#define NODE_OS_AGENT_PROGRAM_H

#include "proto/base/base.h"
#include "proto/record/features.h"

#define PROGRAM_FOLDER  "bin"
#define PROGRAM_CURRENT "katydid"       // the latest that has proved healthy
#define PROGRAM_TRIAL   "katydid.trial" // its successor, until that has
#define PROGRAM_FORMER  "katydid.old"   // its predecessor

enum features_platform program_platform(void);
int program_open_folder(const char *directory) WARN_UNUSED; // returns a descriptor of DIR/bin, or -1
bool program_is_running(int folder, const char *name);      // true if this process executes that file

// Makes this program PROGRAM_CURRENT, unless it is. Returns 0 or -errno.
int program_adopt(int folder) WARN_UNUSED;
// Makes PROGRAM_TRIAL the current program, atomically. Returns 0 or -errno.
int program_commit(int folder) WARN_UNUSED;
// Executes the current program if it has replaced this one, and belongs to root or the caller. Otherwise
// returns 0, or -errno if that has failed.
int program_defer(const char *directory, char **argv) WARN_UNUSED;

#endif
