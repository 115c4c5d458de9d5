// set_id_check.h - finds a set-user-ID or set-group-ID program that a command uses.
//
// Under no_new_privs such a program runs without its privileges, and the kernel does not report that. Some
// then fail obscurely, and some succeed uselessly: nullmailer queues a mail that its daemon cannot read. The
// check therefore reads the command: the programs that its command line or `-c` script starts, the well-known
// ones (sudo, mail, ...) in the first 16 KiB of a script that it starts, and the helpers of mail programs and
// podman. It is a heuristic that misses programs started in other ways.
#ifndef NODE_RUNNER_EXEC_SET_ID_CHECK_H
#define NODE_RUNNER_EXEC_SET_ID_CHECK_H

#include "node/runner/exec/exec_check.h"

// Sets `ret_path` to the first such program that would change the caller's user or group, or to "". `argv` is
// NULL-terminated. Neither allocates nor locks, so a child may call it between clone and exec.
void set_id_check_find(char *const *argv, const char *search_path, char ret_path[EXEC_CHECK_SIZE]);

#endif
