// crontab_name.h - derives a job name from a shell command line.
#ifndef NODE_CLI_IMPORT_CRON_CRONTAB_NAME_H
#define NODE_CLI_IMPORT_CRON_CRONTAB_NAME_H

#include <stddef.h>

// Writes the base name of the command's main program to `ret_name`, a buffer of `size` bytes. Skips setup
// commands (cd, test, sleep), wrappers (nice, sudo, flock) and interpreters (sh, php). The result is always a
// valid, non-empty name.
void crontab_name(const char *command, char *ret_name, size_t size);

#endif
