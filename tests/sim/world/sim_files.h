// sim_files.h - a directory in memory, which stands for DIR/runner.
//
// The linker redirects append_log.h and checksummed_file.h to this module, so the runner's journal, rollback
// guard and authority log write, load and compact their real entries. Calls for real directories pass
// through.
#ifndef TESTS_SIM_WORLD_SIM_FILES_H
#define TESTS_SIM_WORLD_SIM_FILES_H

#include "node/runner/disk/append_log.h"

struct sim;

// Creates an empty directory. Returns a negative number that serves as its descriptor.
int sim_files_open(const struct sim *sim);
void sim_files_close(int directory);

bool sim_files_is_empty(int directory);
void sim_files_erase(int directory);
void sim_files_copy(int directory, int from); // replaces the contents of `directory`
// Drops the entries that were appended to a file after true time `kept_ms`, as a power cut does.
void sim_files_truncate(int directory, const char *name, uint64_t kept_ms);

#endif
