// carried.h - what `import` makes of timers, anacrontabs and CronJobs: jobs, and words about all they do not
// keep.
//
//   carried_begin --> the reader fills the job, loses and remarks --> carried_end --> in the job file, or
//   left
//
// A job begins with the habits that these schedulers share: no time limit, set-user-id programs work, a run
// that the machine's death cut off is not begun again. Each is read back from its YAML before it is kept, so
// `apply` takes the file. What is said stands above its job as comments, and in the map that `--diff` shows.
#ifndef NODE_CLI_JOB_CARRIED_H
#define NODE_CLI_JOB_CARRIED_H

#include "proto/definition.h"

// However long the machine was off.
#define CARRIED_CATCH_UP_MS (3650 * UINT64_C(24) * 3600 * 1000)

struct carried_machine {
    const char *name; // the names of its jobs begin so
    const char *node; // the jobs are pinned there; NULL: anywhere
    const char *zone;
    bool is_here; // the node is this machine: its users and files count
};

struct carried {
    struct carried_machine machine; // borrowed
    struct arena arena;             // owns all texts; no ceiling
    struct buffer yaml;             // the jobs, without the head of the file
    struct buffer map;              // each source, and what became of it
    struct buffer advice;           // lines: what the owner has to know or do
    char (*names)[NAME_ROOM];       // owned: of the jobs
    size_t job_count, name_capacity;
    size_t left_count; // sources that became no job
    size_t lost_count; // things that a job does not keep
};

struct carried_note;

// A value: a copy of it is a state to go back to.
struct carried_job {
    const struct carried_machine *machine;
    struct arena *arena;
    const char *source; // as it stands in messages
    struct definition definition;
    const struct carried_note *notes;
    size_t lost_count;
    const char *last_lost;
};

void carried_init(struct carried *carried, struct carried_machine machine);
void carried_deinit(struct carried *carried);
void carried_advise(struct carried *carried, const char *format, ...) PRINTF_LIKE(2, 3);

struct carried_job carried_begin(struct carried *carried, const char *source);
// `hint`: its name behind the machine's, like timer.backup. `why`: NULL, or why it is left. True: it is a job
// now.
bool carried_end(struct carried *carried, struct carried_job *job, const char *hint, const char *why);

// Something that is not carried over; something that is, and works a little differently.
void carried_lose(struct carried_job *job, const char *format, ...) PRINTF_LIKE(2, 3);
void carried_remark(struct carried_job *job, const char *format, ...) PRINTF_LIKE(2, 3);

// These two: NULL, or why not. A period without an anchor gets one by the job's name.
const char *carried_add_trigger(struct carried_job *job, struct definition_trigger trigger);
const char *carried_set_user(struct carried_job *job, const char *user);
void carried_set_condition(struct carried_job *job, enum conditions_kind kind, const char *text);
bool carried_set_variable(struct carried_job *job, const char *name,
                          const char *value); // false: no job can have it
const char *carried_find_variable(const struct carried_job *job, const char *name);

// "512", "64M": K, M, G and T are powers of `base`.
bool carried_read_size(const char *text, uint64_t base, uint64_t *ret_bytes) WARN_UNUSED;

#endif
