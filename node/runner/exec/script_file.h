// script_file.h - keeps the script of each run in progress in the file DIR/scripts/RUN.
//
// A file in memory does not suit every interpreter: Node.js resolves its path, and Python's
// multiprocessing opens it again in another process. Nor does /tmp, because interpreters look for modules in
// the directories above a script. The file belongs to the runner, and an ACL lets only the job's user read
// and execute it.
#ifndef NODE_RUNNER_EXEC_SCRIPT_FILE_H
#define NODE_RUNNER_EXEC_SCRIPT_FILE_H

#include <sys/types.h>

struct run_id;

// Returns the absolute path of the new file, which the caller frees, or NULL if it cannot be written or
// protected. `directory` is a descriptor of DIR.
char *script_file_create(int directory, const struct run_id *run, const char *script, uid_t user);
void script_file_remove(int directory, const struct run_id *run); // does nothing if the run has no file
// Removes the files that a crash has left behind.
void script_file_sweep(int directory, bool (*is_live)(const void *context, const struct run_id *run),
                       const void *context);

#endif
