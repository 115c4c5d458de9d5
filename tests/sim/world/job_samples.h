// job_samples.h - valid jobs for every row of the table of job keys (node/cli/jobfile/job_keys.h).
//
// The samples are found by offering a pool of values to the real parser, so a new key is covered without a
// change here. If no value of the pool suits a key, job_samples_init() fails the test and names the key.
#ifndef TESTS_SIM_WORLD_JOB_SAMPLES_H
#define TESTS_SIM_WORLD_JOB_SAMPLES_H

#include "node/cli/jobfile/job_schema_parser.h"

#define JOB_SAMPLES_TIME "2026-09-22 10:00:00" // the instants in the samples lie shortly after this time

enum { JOB_SAMPLES_TEXT_SIZE = 200, JOB_SAMPLES_PER_ROW_MAX = 4 };

struct job_samples_row {
    // YAML lines that set the row's key, and the keys without which it is not valid
    char texts[JOB_SAMPLES_PER_ROW_MAX][JOB_SAMPLES_TEXT_SIZE];
    size_t count;
};

struct job_samples {
    struct job_samples_row *rows; // owned; in the order of job_keys
    size_t count, capacity;
};

void job_samples_init(struct job_samples *samples);
void job_samples_deinit(struct job_samples *samples);
// Builds a job in `arena` from the YAML lines `text`, plus those keys of `base` that are valid with them.
// Returns false if `text` is not valid.
bool job_samples_read(const char *text, const char *base, struct arena *arena, struct definition *ret);

#endif
