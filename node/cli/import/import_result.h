// import_result.h - the result of `import`, for every source format: a job file, a conversion report and
// advice.
//
// The timer, anacrontab and CronJob importers call import_result_begin, fill in the job, record what is lost
// or differs, and call import_result_end. The crontab importer reports line by line, so it calls
// import_result_name and import_result_append itself.
//
// A job starts with the behavior that these schedulers share: no time limit, setuid programs work, and a run
// that is interrupted by a crash is not repeated. Notes appear as comments above their job and in `--diff`.
#ifndef NODE_CLI_IMPORT_IMPORT_RESULT_H
#define NODE_CLI_IMPORT_IMPORT_RESULT_H

#include "proto/record/definition.h"

// Catch-up window of 10 years, so that missed runs are caught up after any downtime.
#define IMPORT_RESULT_CATCH_UP_MS (3650 * UINT64_C(24) * 3600 * 1000)

struct import_result_machine {
    const char *name; // prefix of the job names
    const char *node; // the only node on which the imported jobs may run, or NULL for any node
    const char *zone;
    bool is_local; // true if the jobs are for this machine, so that their users and files can be checked
};

struct import_result_known { // a job of the fleet that an earlier import may have made
    const char *name, *command, *schedule;
    int rank; // how well the best line read so far matches it (import_result_reserve)
};

struct import_result {
    struct import_result_machine machine; // borrowed
    struct arena arena;                   // holds all strings of the import; has no size limit
    struct buffer yaml;                   // YAML of the jobs, without the file header
    struct buffer report;                 // conversion report: each source and its outcome
    struct buffer advice;                 // warnings and next steps for the user, one per line
    char (*names)[NAME_SIZE];             // names of the imported jobs; owned
    size_t job_count, name_capacity;
    struct import_result_known *known; // owned; the strings are in the arena
    size_t known_count, known_capacity;
    size_t skipped_count; // number of sources that could not be imported
    size_t dropped_count; // number of settings dropped from imported jobs
};

// A job that is being imported. Copying the struct takes a snapshot that can be restored later.
struct import_result_job {
    const struct import_result_machine *machine;
    struct arena *arena;
    const char *source; // origin of the job, as shown in messages
    struct definition definition;
    const char *const *notes;
    size_t note_count, dropped_count;
    const char *last_dropped;
};

void import_result_init(struct import_result *imported, struct import_result_machine machine);
void import_result_deinit(struct import_result *imported);
// Adds a line of advice, unless the same line is already there.
void import_result_advise(struct import_result *imported, const char *format, ...) PRINTF_LIKE(2, 3);

// Appends a comment line to the job file.
void import_result_comment(struct import_result *imported, const char *text);

// Keeps the names of the known jobs with this command from lines that match them less well. Call for all
// lines of a file before naming any.
void import_result_reserve(struct import_result *imported, const char *command, const char *schedule);

struct import_result_hint {
    const char *stem, *task; // `task` may be ""
};

// Names a job "MACHINE.stem" or "MACHINE.stem--task". If that name is in use or too long, appends four hex
// digits hashed from `command` and, if necessary, `schedule`. A known job with this stem passes its name on
// if it has the same command, or else the same schedule. Returns false if 100 jobs have the same hint,
// command and schedule.
bool import_result_name(struct import_result *imported, struct import_result_hint hint, const char *command,
                        const char *schedule, char ret_name[NAME_SIZE]);
// Appends a named job to the job file.
void import_result_append(struct import_result *imported, const struct definition *definition);

struct import_result_job import_result_begin(struct import_result *imported, const char *source);
// Names and validates the job, then appends it to the job file and the report. `hint` is the name after the
// machine prefix, such as timer.backup. A non-NULL `why` rejects the job with that reason. Returns true if
// the job was imported.
bool import_result_end(struct import_result *imported, struct import_result_job *job, const char *hint,
                       const char *why);

// These two functions add a note for the user to an imported job. The first is for a setting that is dropped,
// the second for one that is imported but behaves slightly differently.
void import_result_note_dropped(struct import_result_job *job, const char *format, ...) PRINTF_LIKE(2, 3);
void import_result_note(struct import_result_job *job, const char *format, ...) PRINTF_LIKE(2, 3);

// These two functions add a trigger to the job and set its user. They return NULL on success, or an error
// message. An interval trigger without an anchor (the time from which intervals are counted) later gets one
// derived from the job's name.
const char *import_result_add_trigger(struct import_result_job *job, struct definition_trigger trigger);
const char *import_result_set_user(struct import_result_job *job, const char *user);
// Sets the job's command to `shell -c command`.
void import_result_set_shell(struct import_result_job *job, const char *shell, const char *command);
void import_result_set_condition(struct import_result_job *job, enum conditions_kind kind, const char *text);
// Sets an environment variable of the job. Returns false if jobs may not set this variable.
bool import_result_set_variable(struct import_result_job *job, const char *name, const char *value);
// Returns the error message for a job that is refused because it would run without this variable.
const char *import_result_explain_variable(const struct import_result_job *job, const char *name);
const char *import_result_find_variable(const struct import_result_job *job, const char *name);

// Parses a size such as "512" or "64M", where K, M, G and T are powers of `base`. Returns false if it is
// invalid.
bool import_result_read_size(const char *text, uint64_t base, uint64_t *ret_bytes) WARN_UNUSED;

#endif
