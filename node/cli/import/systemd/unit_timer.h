// unit_timer.h - converts the schedule of a systemd timer to job triggers.
//
// The timer settings on the left become the job keys on the right:
//
//   OnCalendar=                             cron (on_calendar.h); if it lists years, at or not_before
//   OnBootSec= OnStartupSec= OnActiveSec=   boot, because timers are started at boot
//   OnUnitActiveSec=                        every, at fixed times that other runs do not shift
//   OnUnitInactiveSec=                      every, counted from the end of the previous run
//   RandomizedDelaySec=                     jitter, a constant delay as with FixedRandomDelay=
//   RandomizedOffsetSec=                    added to the jitter
//   Persistent=                             catch_up, which runs the last missed run however old it is
//
// Without Persistent=, missed runs are not made up. AccuracySec= only allows systemd to be late, so it is
// ignored. Source: systemd.timer(5).
#ifndef NODE_CLI_IMPORT_SYSTEMD_UNIT_TIMER_H
#define NODE_CLI_IMPORT_SYSTEMD_UNIT_TIMER_H

#include "node/cli/import/import_result.h"
#include "node/cli/import/systemd/unit_file.h"

// Adds the timer's schedule to the job. Unsupported times are noted as dropped, so the job may end up without
// a trigger.
void unit_timer_set(struct import_result_job *job, struct unit_file *timer);

#endif
