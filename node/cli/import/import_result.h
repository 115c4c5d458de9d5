// import_result.h - the result of `import`, for every source format: a job file, a conversion report and advice.
//
// The timer, anacrontab and CronJob importers call carried_begin, fill in the job, record what is lost or
// differs, and call carried_end. The crontab importer reports line by line, so it calls carried_name and
// carried_append itself.
//
// A job starts with the behavior that these schedulers share: no time limit, setuid programs work, and a run
// that is interrupted by a crash is not repeated. Notes appear as comments above their job and in `--diff`.
#ifndef NODE_CLI_IMPORT_IMPORT_RESULT_H
#define NODE_CLI_IMPORT_IMPORT_RESULT_H

#include "proto/record/definition.h"

// Catch-up window of 10 years, so that missed runs are caught up after any downtime.
#define CARRIED_CATCH_UP_MS (3650 * UINT64_C(24) * 3600 * 1000)

struct carried_machine {
    const char *name; // prefix of the job names
    const char *node; // node that the jobs are pinned to, or NULL for any node
    const char *zone;
    bool is_local; // the target is the local machine, so its users and files can be checked
};

struct carried {
    struct carried_machine machine; // borrowed
    struct arena arena;             // owns all texts; no ceiling
    struct buffer yaml;             // YAML of the jobs, without the file header
    struct buffer report;           // conversion report: each source and its outcome
    struct buffer advice;           // warnings and next steps for the user, one per line
    char (*names)[NAME_ROOM];       // names of the imported jobs; owned
    size_t job_count, name_capacity;
    size_t skipped_count; // number of sources that could not be imported
    size_t dropped_count; // number of settings dropped from imported jobs
};

// A job under construction. Copying the struct takes a snapshot that can be restored later.
struct carried_job {
    const struct carried_machine *machine;
    struct arena *arena;
    const char *source; // origin of the job, as shown in messages
    struct definition definition;
    const char *const *notes;
    size_t note_count, dropped_count;
    const char *last_dropped;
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
void carried_append(struct carried *carried, const struct definition *definition);

struct carried_job carried_begin(struct carried *carried, const char *source);
// Names and validates the job, then appends it to the job file and the report. `hint` is the name after the
// machine prefix, such as timer.backup. A non-NULL `why` rejects the job with that reason. Returns true if
// the job was imported.
bool carried_end(struct carried *carried, struct carried_job *job, const char *hint, const char *why);

// Add a note to the job: the first for a setting that is dropped, the second for one that is imported but
// behaves slightly differently.
void carried_note_dropped(struct carried_job *job, const char *format, ...) PRINTF_LIKE(2, 3);
void carried_note(struct carried_job *job, const char *format, ...) PRINTF_LIKE(2, 3);

// These two functions return NULL on success, or an error message. An interval trigger without an anchor
// later gets one derived from the job's name.
const char *carried_add_trigger(struct carried_job *job, struct definition_trigger trigger);
const char *carried_set_user(struct carried_job *job, const char *user);
// Runs `command` with `shell -c`.
void carried_set_shell(struct carried_job *job, const char *shell, const char *command);
void carried_set_condition(struct carried_job *job, enum conditions_kind kind, const char *text);
bool carried_set_variable(struct carried_job *job, const char *name,
                          const char *value); // false if jobs cannot set this variable
const char *carried_find_variable(const struct carried_job *job, const char *name);

// Parses a size such as "512" or "64M", where K, M, G and T are powers of `base`. Returns false if it is
// invalid.
bool carried_read_size(const char *text, uint64_t base, uint64_t *ret_bytes) WARN_UNUSED;

#endif
