// conditions_format.h - job conditions (`when`): the state that a machine must be in before a run starts on
// it.
//
// Conditions are part of the signed definition. The runner evaluates them, because only it can read the
// sensors (node/runner/conditions/); the core holds a due run until they are met
// (node/core/scheduling/scheduler/condition_wait.h).
#ifndef PROTO_RECORD_CONDITIONS_FORMAT_H
#define PROTO_RECORD_CONDITIONS_FORMAT_H

#include "proto/base/base.h"

#define CONDITIONS_ANY_LINK "any" // any interface with a default route

enum conditions_kind {
    CONDITIONS_MAINS = 1,
    CONDITIONS_BATTERY, // on mains power, or charged to at least `limit` percent
    // The load must be below `limit`. The next three kinds compare their values with `limit` in the same way.
    CONDITIONS_LOAD,
    CONDITIONS_TEMPERATURE,
    CONDITIONS_MEMORY_PRESSURE,
    CONDITIONS_IO_PRESSURE,
    CONDITIONS_LINK, // the interface named by `text` is up
    CONDITIONS_UNMETERED,
    CONDITIONS_COMMAND, // the shell command `text` exits with 0
};

enum {
    CONDITIONS_COUNT_MAX = CONDITIONS_COMMAND, // a job may have one condition of each kind
    CONDITIONS_LINK_SIZE = 16,                 // the kernel's IFNAMSIZ
    CONDITIONS_NUMBER_SIZE = 24,
};

struct conditions_item {
    // Must be the first member, because the decoder compares the leading bytes of items to reject duplicates
    enum conditions_kind kind;
    uint32_t limit_centi; // threshold in hundredths, or 0 if the kind has none
    const char *text;     // interface name or command, or NULL if the kind has none
};

struct conditions { // all must hold
    const struct conditions_item *items;
    size_t count;
};

extern const struct codec_record conditions_record;
#define CONDITIONS_ROW(field, type, member)                                                                  \
    {                                                                                                        \
        CODEC_ROW_LIST(field, CODEC_IS_PART, type, member.items, member.count, CONDITIONS_COUNT_MAX),        \
            .size = sizeof(struct conditions_item), .key_size = sizeof(enum conditions_kind),                \
            .part = &conditions_record                                                                       \
    }

// The job-file key of each condition, indexed by kind - 1.
extern const char *const conditions_keys[CONDITIONS_COUNT_MAX];

// Returns the shell command of the command condition, or NULL if there is none.
const char *conditions_command(const struct conditions *conditions);
bool conditions_is_link(const char *name); // true for a valid interface name

// Parses a condition's value. Returns NULL on success, or a message that says what was expected. The item
// borrows `value`.
const char *conditions_parse(enum conditions_kind kind, const char *value, struct conditions_item *ret_item);
// Returns the value in the syntax that conditions_parse accepts, using `buffer` if needed.
const char *conditions_print(const struct conditions_item *item, char buffer[CONDITIONS_NUMBER_SIZE]);

// Parses a decimal such as "12" or "3.25" into hundredths. Returns the text after it, or NULL if there is no
// number or it is too large.
const char *conditions_parse_centi(const char *text, int64_t *ret_centi);
void conditions_print_centi(int64_t centi, char out[CONDITIONS_NUMBER_SIZE]);

#endif
