// crontab_import.h - converts crontabs into a job file and a line-by-line report.
//
// Every line is either imported (crontab_job.h) or reported with a reason. Changes in behavior get a note.
// Comments stay with the job below them. Lines and files that cron never ran are not imported.
//
// A job is named after its machine, crontab and program, so that names from different crontabs do not
// collide:
//   nas.ops.backup           from the crontab of user ops
//   nas.etc.cron.daily       from /etc/crontab
//   nas.php-sessionclean     from /etc/cron.d/php
//   nas.root.daily.man-db    from /etc/cron.daily
// A duplicate name gets a suffix hashed from its line. A line that the fleet has a job for keeps that name.
#ifndef NODE_CLI_IMPORT_CRON_CRONTAB_IMPORT_H
#define NODE_CLI_IMPORT_CRON_CRONTAB_IMPORT_H

#include "node/cli/import/cron/crontab_job.h"

struct crontab_import_job {
    struct definition definition;
    const char *path;
    const struct crontab_item *item; // source line; its number is 0 for a run-parts script
};

struct crontab_import_file {
    const char *path;
    struct bytes text; // file contents at the time of the import
};

struct crontab_import {
    struct import_result result; // the imported jobs and the report; its arena also holds the parsed crontabs
    struct crontab_import_job *jobs; // owned
    size_t job_count, job_capacity;
    struct crontab_import_file *files; // owned
    size_t file_count, file_capacity;
    size_t line_count;    // number of lines that are neither blank nor comments
    size_t setting_count; // number of imported NAME=value lines
};

void crontab_import_deinit(struct crontab_import *import); // safe on a zeroed struct

// Imports the complete text of one crontab.
void crontab_import_text(struct crontab_import *import, const struct crontab_job_source *source,
                         struct bytes text);
// Imports the script at source->path, from a directory such as /etc/cron.daily, as a job whose schedule is a
// shorthand such as @daily.
void crontab_import_script(struct crontab_import *import, const struct crontab_job_source *source,
                           const char *expression);
// Reports that `what` is not imported, for example a file that cron would also ignore.
void crontab_import_skip(struct crontab_import *import, const char *what, const char *why);

#endif
