// due_time_preview.h - computes the upcoming due times of a cron expression or a definition in the CLI.
//
// It uses the same functions as the agent, but this machine's zone files. A node with newer zone data may get
// different results.
#ifndef NODE_CLI_JOBFILE_DUE_TIME_PREVIEW_H
#define NODE_CLI_JOBFILE_DUE_TIME_PREVIEW_H

#include "node/calendar/due_times.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/local_time.h"
#include "proto/record/definition.h"

struct preview {
    struct zone_file zone; // owned
    struct due **dues;     // owned; the compiled schedule of each time-based trigger
    size_t due_count;
};

enum {
    PREVIEW_BAD_TRIGGER = 1, // a trigger is invalid; struct preview_error says which one and why
    PREVIEW_BAD_ZONE,
};

struct preview_error {
    size_t index;               // index of the invalid trigger
    struct trigger_error error; // what is wrong; its column is 0 if the time zone is at fault
};

// Prepares to list the due times of the cron `expression` in `zone`, or in the local zone if that is NULL.
// Returns 0, PREVIEW_BAD_TRIGGER or PREVIEW_BAD_ZONE.
int preview_open_cron(const char *expression, const char *zone, struct preview *ret,
                      struct preview_error *ret_error) WARN_UNUSED;
// Prepares to list a job's due times in `zone`, or in the job's zone if that is NULL; "local" means this
// machine's zone. Triggers that react to events have no due times and are ignored.
int preview_open_definition(const struct definition *definition, const char *zone, struct preview *ret,
                            struct preview_error *ret_error) WARN_UNUSED;
void preview_close(struct preview *preview);

// Finds the earliest due time of any trigger after after_ms. Returns false if there is none.
bool preview_next(const struct preview *preview, int64_t after_ms, int64_t *ret_due_ms);
// Returns the shortest interval of the triggers around `at_ms`, or 0 if none of them has due times.
int64_t preview_period_ms(const struct preview *preview, int64_t at_ms);
// Returns the end of the blackout that contains at_ms, following up to 1,000 adjoining blackouts. Returns 0
// if at_ms is not in a blackout.
int64_t preview_blackout_end_ms(const struct preview *preview, int64_t at_ms);

enum { PREVIEW_WHY_SIZE = 128 };

// Returns the reason why the job will never be due, or NULL if it may be. The result may point into `buffer`.
const char *preview_why_never(const struct preview *preview, const struct definition *definition,
                              int64_t now_ms, char buffer[PREVIEW_WHY_SIZE]);

// Returns a label such as "(blackout until Sun 18:00)" for a due time in a blackout, or else an empty text.
struct print_text preview_mark(const struct preview *preview, const struct zone *zone, int64_t due_ms,
                               int64_t now_ms);
// Prints `title` and a due time in the job's zone, with the relative time and any blackout label.
void preview_print(const struct preview *preview, const char *title, int64_t due_ms, int64_t now_ms);
// Returns a line such as "first outside a blackout: Sun 2026-11-22 18:00:00 CET". Used when all due times
// shown, up to last_ms, were in blackouts.
struct print_text preview_outside(const struct preview *preview, const struct zone *zone, int64_t last_ms);

#endif
