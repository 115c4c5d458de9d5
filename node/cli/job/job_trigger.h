// job_trigger.h - the keys of a job that say when: each reads one kind of trigger.
#ifndef NODE_CLI_JOB_JOB_TRIGGER_H
#define NODE_CLI_JOB_JOB_TRIGGER_H

#include "node/cli/job/job_reading.h"

job_reading_key job_trigger_cron, job_trigger_every, job_trigger_at, job_trigger_expires, job_trigger_event,
    job_trigger_after, job_trigger_boot, job_trigger_member, job_trigger_file, job_trigger_news;

// Refuses a trigger at the column that its parser names. Options have no lines, so there it is spelled out.
bool job_trigger_refuse(struct job_reading *reading, struct job_file_place place,
                        const struct trigger_error *error);
// Of an `every` that is signed: is its anchor the one that is chosen where nobody writes one?
bool job_trigger_has_chosen_anchor(const struct definition *definition,
                                   const struct definition_trigger *trigger);
// The key that stands for a kind: "cron".
const char *job_trigger_name(enum definition_trigger_kind kind);

#endif
