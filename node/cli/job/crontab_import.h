// crontab_import.h - crontabs become a job file: what each line turns into, and what is said about the rest.
//
// Every line is counted: carried over (crontab_job.h), or listed with the reason. What differs is said in a
// note. Comments go with the job below them. What never ran where it lies stays behind, a whole file too.
//
// A job is called after its machine, its crontab and its program, so that no other crontab has the name:
//   nas.ops.backup           of the user ops
//   nas.etc.cron.daily       of /etc/crontab
//   nas.php-sessionclean     of /etc/cron.d/php
//   nas.root.daily.man-db    of /etc/cron.daily
// A second one of that name gets a few digits made of its line, which stay when other lines come and go.
#ifndef NODE_CLI_JOB_CRONTAB_IMPORT_H
#define NODE_CLI_JOB_CRONTAB_IMPORT_H

#include "node/cli/job/crontab_job.h"

struct crontab_import_job {
    struct definition definition;
    const char *path;
    const struct crontab_item *item; // its line is 0 for a program of a folder
};

struct crontab_import_file {
    const char *path;
    struct bytes text; // as it was read
};

struct crontab_import {
    struct carried result;           // its arena also owns the parsed crontabs
    struct crontab_import_job *jobs; // owned
    size_t job_count, job_capacity;
    struct crontab_import_file *files; // owned
    size_t file_count, file_capacity;
    size_t line_count;    // that say something: neither blank nor comment
    size_t setting_count; // lines that set something for the jobs below
};

void crontab_import_deinit(struct crontab_import *import); // safe on a zeroed one

// A crontab's text, whole.
void crontab_import_text(struct crontab_import *import, const struct crontab_job_source *source,
                         struct bytes text);
// The program source->path of a run-parts directory, due by a word like @daily.
void crontab_import_part(struct crontab_import *import, const struct crontab_job_source *source,
                         const char *expression);
// Something that is no line and is not carried over either: a file cron itself would ignore.
void crontab_import_leave(struct crontab_import *import, const char *what, const char *why);

#endif
