// cronjob_schedule.h - converts the schedule of a Kubernetes CronJob to a trigger with the same due times.
//
// Kubernetes differs from katydid: `?` means `*` in every field, a step may exceed its field, `*/2` counts as
// a restriction of the days, weekdays end at 6, and `@every` takes a Go duration, which is cut to whole
// seconds. Source: ParseStandard() of github.com/robfig/cron 3.0.1, which Kubernetes uses.
#ifndef NODE_CLI_IMPORT_KUBERNETES_CRONJOB_SCHEDULE_H
#define NODE_CLI_IMPORT_KUBERNETES_CRONJOB_SCHEDULE_H

#include "proto/base/arena.h"
#include "proto/record/definition.h"

// Converts `text`, which has no time zone prefix and no surrounding blanks. Returns NULL, or an error message
// if Kubernetes rejects the schedule. The strings are allocated in `arena`.
const char *cronjob_schedule_convert(struct arena *arena, const char *text,
                                     struct definition_trigger *ret_trigger);

#endif
