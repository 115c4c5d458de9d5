// secret_files.h - keeps a command's secret files and $KATYDID_OUTPUT in a folder of /dev/shm, so that
// programs that close their descriptors can open them.
//
// The folder belongs to the agent's user and cannot be listed by others. Each secret belongs to the job's
// user and has mode 0400, as ssh demands. The supervisor holds a lock on the folder, which distinguishes it
// from one that a crash has left.
#ifndef NODE_RUNNER_EXEC_SECRET_FILES_H
#define NODE_RUNNER_EXEC_SECRET_FILES_H

#include <sys/types.h>

#include "node/runner/exec/opened_secrets.h"

enum { SECRET_FILES_PATH_SIZE = 64 };

struct secret_files { // zeroed if there is no folder
    int folder;
    char path[SECRET_FILES_PATH_SIZE / 4 * 3];
};

// Writes the file with this index, at most LIMIT_JOB_SECRET_COUNT_MAX, for `user`. Returns false if /dev/shm
// is missing, full or not in memory.
bool secret_files_add(struct secret_files *files, struct bytes contents, size_t index, uid_t user,
                      char ret_path[SECRET_FILES_PATH_SIZE]) WARN_UNUSED;
// Creates the empty file $KATYDID_OUTPUT for `user`. Returns a descriptor that appends, or 0 in the same
// cases.
int secret_files_add_output(struct secret_files *files, uid_t user,
                            char ret_path[SECRET_FILES_PATH_SIZE]) WARN_UNUSED;
// Opens the regular file that now has that path for reading, or returns -1. Only root and the agent's user
// can have replaced it, as `sed -i` does.
int secret_files_reopen_output(const struct secret_files *files) WARN_UNUSED;
void secret_files_close(struct secret_files *files); // removes the folder
void secret_files_sweep(void);                       // removes the folders of killed supervisors

#endif
