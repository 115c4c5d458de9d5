// secret_files.h - keeps a command's secret files in a folder of /dev/shm, so that programs that close their
// descriptors can open them.
//
// The folder belongs to the agent's user and cannot be listed by others. Each file belongs to the job's user
// and has mode 0400, as ssh demands. The supervisor holds a lock on the folder, which distinguishes it from
// one that a crash has left.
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
void secret_files_close(struct secret_files *files); // removes the folder
void secret_files_sweep(void);                       // removes the folders of killed supervisors

#endif
