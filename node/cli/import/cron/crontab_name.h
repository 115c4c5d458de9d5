// crontab_name.h - derives a job name from a shell command line.
#ifndef NODE_CLI_IMPORT_CRON_CRONTAB_NAME_H
#define NODE_CLI_IMPORT_CRON_CRONTAB_NAME_H

#include <jansson.h>
#include <stddef.h>

// Writes the base name of the command's main program to `ret_name`, a buffer of `size` bytes. Skips setup
// commands (cd, test, sleep), wrappers (nice, sudo, flock) and interpreters (sh, php). The result is always a
// valid, non-empty name.
void crontab_name(const char *command, char *ret_name, size_t size);

// Counts the command's program and arguments in the JSON object `counts`. Call for all lines of a file.
void crontab_name_count(const char *command, json_t *counts);
// Writes the argument that best tells the command from the others of its program, like `sitemap` for
// `manage.py sitemap`, or "" if none does.
void crontab_name_task(const char *command, const json_t *counts, char *ret_task, size_t size);

#endif
