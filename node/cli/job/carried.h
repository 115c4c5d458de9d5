// carried.h - the result of `import`, for every source format: a job file, a conversion report and advice.
//
// The timer, anacrontab and CronJob importers call carried_begin, fill in the job, record what is lost or
// differs, and call carried_end. The crontab importer reports line by line, so it calls carried_name and
// carried_keep itself.
//
// A job starts with the behavior that these schedulers share: no time limit, setuid programs work, and a run
// that is interrupted by a crash is not repeated. Notes appear as comments above their job and in `--diff`.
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

// A value: a copy of it is a state to go back to.
struct carried_job {
    const struct carried_machine *machine;
    struct arena *arena;
    const char *source; // as it stands in messages
    struct definition definition;
    const char *const *notes;
    size_t note_count, lost_count;
    const char *last_lost;
};

void carried_init(struct carried *carried, struct carried_machine machine);
void carried_deinit(struct carried *carried);
// Adds a line of advice, unless the same line is already there.
void carried_advise(struct carried *carried, const char *format, ...) PRINTF_LIKE(2, 3);

// Appends a comment line to the job file.
void carried_comment(struct carried *carried, const char *text);

// Names a job "MACHINE.hint". A name that is taken or too long gets four hex digits, derived from `command`
// and, if that is not enough, from `schedule` too. So a name is stable when other jobs come and go. Returns
// false if 100 jobs have the same hint, command and schedule.
bool carried_name(struct carried *carried, const char *hint, const char *command, const char *schedule,
                  char ret_name[NAME_ROOM]);
// Appends a named job to the job file.
void carried_keep(struct carried *carried, const struct definition *definition);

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
// Runs `command` with `shell -c`.
void carried_set_shell(struct carried_job *job, const char *shell, const char *command);
void carried_set_condition(struct carried_job *job, enum conditions_kind kind, const char *text);
bool carried_set_variable(struct carried_job *job, const char *name,
                          const char *value); // false: no job can have it
const char *carried_find_variable(const struct carried_job *job, const char *name);

// "512", "64M": K, M, G and T are powers of `base`.
bool carried_read_size(const char *text, uint64_t base, uint64_t *ret_bytes) WARN_UNUSED;

#endif
