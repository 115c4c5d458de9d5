// job_daily.h - `daily: 02:30` and `weekly: sun 02:30`: the commonest cron lines as people say them.
//
// They are other ways to write `cron`, and nothing but that is signed.
#ifndef NODE_CLI_JOB_JOB_DAILY_H
#define NODE_CLI_JOB_JOB_DAILY_H

#include "node/cli/job/job_reading.h"
#include "node/cli/output/print.h"

job_reading_key job_daily_read, job_daily_read_weekly;

#endif
