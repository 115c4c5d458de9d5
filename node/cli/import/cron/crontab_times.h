// crontab_times.h - converts the time fields of a crontab line to a cron expression with the same meaning in
// katydid.
//
// A field is kept as written if katydid interprets it like the cron daemon does. Otherwise its values are
// listed explicitly.
//
//                      debian             cronie, bsd     busybox             supercronic
//   22-2               no values          no values       wraps around        no values
//   5/10               rejected           rejected        5                   5-59/10
//   0~59, 1#2          the first number   ~ is random     the first number    supports L, W and #
//   */2 in days        odd days           odd days        even days           odd days
//   either day field   unless one begins with *           if both or neither  unless one is * or ?
//   may match                                             exclude a day
#ifndef NODE_CLI_IMPORT_CRON_CRONTAB_TIMES_H
#define NODE_CLI_IMPORT_CRON_CRONTAB_TIMES_H

#include "node/cli/import/cron/crontab_dialect.h"

enum {
    CRONTAB_TIMES_FIELD_SIZE = 192, // enough to list 60 values
    CRONTAB_TIMES_WHY_SIZE = 256,
};

enum crontab_times_outcome {
    CRONTAB_TIMES_BAD = 1, // the daemon rejects the fields
    CRONTAB_TIMES_USELESS, // the daemon accepts the fields, but they never match or are clearly a mistake
};

struct crontab_times {
    char expression[6 * CRONTAB_TIMES_FIELD_SIZE];
    bool is_reworded; // the fields were rewritten to keep their meaning
    // Set only on failure:
    size_t index; // index of the offending field
    char why[CRONTAB_TIMES_WHY_SIZE];
};

// Converts five fields, or six with seconds first. Returns 0 or a crontab_times_outcome.
int crontab_times_read(const struct crontab_dialect *dialect, const char *const *written, size_t count,
                       struct crontab_times *ret) WARN_UNUSED;

#endif
