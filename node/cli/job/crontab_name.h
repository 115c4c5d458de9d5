// crontab_name.h - what the job of a line for the shell is called.
#ifndef NODE_CLI_JOB_CRONTAB_NAME_H
#define NODE_CLI_JOB_CRONTAB_NAME_H

#include <stddef.h>

// The program that the line is about, without its folder: not what only prepares (cd, test, sleep), wraps
// (nice, sudo, flock) or interprets it (sh, php). A valid name, never empty; `ret_name` holds `room` bytes.
void crontab_name(const char *command, char *ret_name, size_t room);

#endif
