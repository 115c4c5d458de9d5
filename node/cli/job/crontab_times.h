// crontab_times.h - the time fields of a crontab line as a daemon reads them, said as a cron expression.
//
// The fields stay as they are written where katydid reads the same in them; else the values are spelt out.
//
//                      debian             cronie, bsd     busybox             supercronic
//   22-2               nothing            nothing         around the end      nothing
//   5/10               refused            refused         5                   from 5 on
//   0~59, 1#2          the first number   ~ is drawn      the first number    L, W and # are known
//   */2 in days        odd days           odd days        even days           odd days
//   either day field   unless one begins with *           if both or neither  unless one is * or ?
//   is enough                                             leave out a day
#ifndef NODE_CLI_JOB_CRONTAB_TIMES_H
#define NODE_CLI_JOB_CRONTAB_TIMES_H

#include "node/cli/job/crontab_dialect.h"

enum {
    CRONTAB_TIMES_FIELD_ROOM = 192, // sixty values, one by one
    CRONTAB_TIMES_WHY_ROOM = 256,
};

enum crontab_times_outcome {
    CRONTAB_TIMES_BAD = 1, // the daemon refuses them
    CRONTAB_TIMES_USELESS, // it takes them, and they are never due, or not as anybody meant
};

struct crontab_times {
    char expression[6 * CRONTAB_TIMES_FIELD_ROOM];
    bool is_reworded; // katydid would read the fields otherwise
    // Where it is not 0 that was returned:
    size_t index; // of the field
    char why[CRONTAB_TIMES_WHY_ROOM];
};

// Five fields, or six with the second first.
int crontab_times_read(const struct crontab_dialect *dialect, const char *const *written, size_t count,
                       struct crontab_times *ret) WARN_UNUSED;

#endif
