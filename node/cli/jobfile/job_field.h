// job_field.h - the value types of job-file keys: how each is parsed into a definition and printed back.
#ifndef NODE_CLI_JOBFILE_JOB_FIELD_H
#define NODE_CLI_JOBFILE_JOB_FIELD_H

#include "node/cli/jobfile/job_reading_state.h"

enum job_field_kind {
    JOB_FIELD_MAP, // has no value of its own, only nested keys
    // The following value types are each stored in a single struct member. The first eleven are also used to
    // encode job definitions (proto/record/definition_options.h).
    JOB_FIELD_SPAN,
    JOB_FIELD_SIZE,
    JOB_FIELD_NAME,
    JOB_FIELD_USER,
    JOB_FIELD_TEXT,
    JOB_FIELD_PATH,
    JOB_FIELD_WORD,
    JOB_FIELD_COUNT,
    JOB_FIELD_LEVEL,
    JOB_FIELD_MILLI,
    JOB_FIELD_LIST,
    JOB_FIELD_NUMBER,  // an integer from 0 to `max`
    JOB_FIELD_PERCENT, // a percentage like "10%"
    JOB_FIELD_INSTANT,
    JOB_FIELD_WORDS,   // one or more words from a fixed list, stored as a bit mask
    JOB_FIELD_PATTERN, // a job or event name with wildcards
    JOB_FIELD_LABELS,
    JOB_FIELD_RESOURCES,
    // The following value types are lists of at most `max` items. The comment beside each one names the
    // struct member that stores the list.
    JOB_FIELD_INSTANTS,    // the trigger's instants_ms
    JOB_FIELD_PATTERNS,    // the trigger's jobs
    JOB_FIELD_PATHS,       // one or a list; needs the hooks of its key
    JOB_FIELD_ARGUMENTS,   // the definition's argv
    JOB_FIELD_ENVIRONMENT, // the definition's environment
    JOB_FIELD_PARAMETERS,  // the definition's parameters; needs the hooks of its key
    JOB_FIELD_SECRETS,     // the definition's secrets; the field's `max` holds their `is_file`
    JOB_FIELD_NODES,       // the definition's not_nodes
    JOB_FIELD_CONDITION,   // one condition under `when:`; the field's `max` holds its enum conditions_kind
};

// The type of a job-file value and its position in a struct definition or a struct definition_trigger.
struct job_field {
    enum job_field_kind kind;
    uint64_t max;        // largest number, longest text in bytes, or last enumerator
    size_t offset, size; // offset and size of the struct member that stores the value
};

// Parses the job-file value `node` and stores it in the definition or trigger being read. For an enumerated
// field, `choices` lists the allowed words in the order of their values, like "once|twice". On failure,
// stores the error in `reading` and returns false.
bool job_field_read(struct job_reading *reading, const struct job_field *field, const char *choices,
                    const struct job_file_node *node) WARN_UNUSED;
// Appends the field's value in `record` to `out` as YAML. An unset value is omitted, except that a number or
// enum of zero is printed if `prints_zero` is true.
void job_field_print(struct buffer *out, const struct job_field *field, const char *choices,
                     const void *record, bool prints_zero);

#endif
