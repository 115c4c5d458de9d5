// file_handover.h - makes sure that a node which leaves does not have the only copy of files that a job
// needs.
#ifndef NODE_CORE_JOBS_CONTENT_FILE_HANDOVER_H
#define NODE_CORE_JOBS_CONTENT_FILE_HANDOVER_H

#include "node/core/jobs/content/content_state.h"

enum handover_state { HANDOVER_BUSY, HANDOVER_DONE, HANDOVER_FAILED };

// Begins a walk over the stored files unless one is going on, and returns its state. The end is returned
// once, and `ret_job` then names the job whose files have failed.
enum handover_state handover_poll(struct contents *contents, char ret_job[NAME_JOB_SIZE]);

#endif
