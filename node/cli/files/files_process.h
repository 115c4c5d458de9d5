// files_process.h - the runner's helper, which unpacks, checks, collects and removes files as a job's user.
#ifndef NODE_CLI_FILES_FILES_PROCESS_H
#define NODE_CLI_FILES_FILES_PROCESS_H

#include "node/runner/exec/files_helper.h"

// The entry point of a program whose only argument is FILES_HELPER_ARGUMENT.
[[noreturn]] void files_process_main(void);

#endif
