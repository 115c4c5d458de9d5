// unit_timer.h - the times of a timer of systemd as the triggers of a job.
//
//   OnCalendar=                             cron, the same times (on_calendar.h); with years also at, or
//   not_before OnBootSec= OnStartupSec= OnActiveSec=   boot, for that is when a timer is started
//   OnUnitActiveSec=                        every, at fixed times: a run at boot or by hand does not move
//   them OnUnitInactiveSec=                      every, from the end of a run RandomizedDelaySec= jitter, the
//   same each time as with FixedRandomDelay= Persistent=                             catch_up: the last that
//   was missed, however long ago; else none
//
// AccuracySec= lets systemd be late, and needs no key. Source: systemd.timer(5).
#ifndef NODE_CLI_JOB_UNIT_TIMER_H
#define NODE_CLI_JOB_UNIT_TIMER_H

#include "node/cli/job/carried.h"
#include "node/cli/job/unit_file.h"

// Times that cannot be said are noted as lost, so the job may be left without a trigger.
void unit_timer_set(struct carried_job *job, struct unit_file *timer);

#endif
