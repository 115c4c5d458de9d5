// job_plain.h - the keys of a job that are one value in its definition: a row each, by which they are read
// from a file, printed into one, and known as an option of `add`. proto/definition_options.h has the rows.
#ifndef NODE_CLI_JOB_JOB_PLAIN_H
#define NODE_CLI_JOB_JOB_PLAIN_H

#include "node/cli/job/job_reading.h"

enum job_plain_kind { // as proto/definition_options.h says
    JOB_PLAIN_SPAN,
    JOB_PLAIN_SIZE,
    JOB_PLAIN_NAME,
    JOB_PLAIN_USER,
    JOB_PLAIN_TEXT,
    JOB_PLAIN_PATH,
    JOB_PLAIN_WORD,
    JOB_PLAIN_COUNT,
    JOB_PLAIN_LEVEL,
    JOB_PLAIN_MILLI,
    JOB_PLAIN_LIST,
};

enum job_plain_place { // where it stands when a job is printed
    JOB_PLAIN_FIRST,   // and cannot be a default for many jobs
    JOB_PLAIN_WHEN,
    JOB_PLAIN_WHO,
    JOB_PLAIN_HOW,
};

struct job_plain_word {
    const char *text;
    unsigned value; // 0 is the default, and not printed
};

struct job_plain {
    const char *key;    // in a file
    const char *option; // of `add`
    enum job_plain_kind kind;
    enum job_plain_place place;
    size_t offset;                      // in struct definition
    uint64_t most;                      // of a duration, size, count or level
    const struct job_plain_word *words; // of a word, in the order in which they are offered
    size_t word_count;
};

size_t job_plain_count(void);
const struct job_plain *job_plain_get(size_t index);

// Into reading->definition; false: the error is filled.
bool job_plain_read(struct job_reading *reading, const struct job_plain *plain,
                    const struct job_file_node *node);
// Those that stand there and are no default, each on a line of its own.
void job_plain_print(struct buffer *out, const struct definition *definition, enum job_plain_place place);

#endif
