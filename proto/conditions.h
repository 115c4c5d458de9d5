// conditions.h - what must be true of a machine before a run starts on it: the `when` of a job.
//
// They are part of the signed definition. The runner judges them, for it alone can look
// (node/io/runner/when/); the core lets a due time wait for them (node/core/schedule/condition.h).
#ifndef PROTO_CONDITIONS_H
#define PROTO_CONDITIONS_H

#include "proto/base.h"

#define CONDITIONS_ANY_LINK "any" // whichever has a default route

enum conditions_kind {
    CONDITIONS_MAINS = 1,
    CONDITIONS_BATTERY, // on mains, or the batteries hold at least `limit` percent
    CONDITIONS_LOAD,    // this and the next three: below `limit`
    CONDITIONS_TEMPERATURE,
    CONDITIONS_MEMORY_PRESSURE,
    CONDITIONS_IO_PRESSURE,
    CONDITIONS_LINK, // `text` is up
    CONDITIONS_UNMETERED,
    CONDITIONS_COMMAND, // `text`, a line for /bin/sh, ends with 0
};

enum {
    CONDITIONS_COUNT_MAX = CONDITIONS_COMMAND, // one of each kind
    CONDITIONS_LINK_ROOM = 16,                 // as the kernel has it
    CONDITIONS_NUMBER_ROOM = 24,
};

struct conditions_item {
    enum conditions_kind kind; // first: no two of a list have the same
    uint32_t limit_centi;      // in hundredths; 0: its kind has none
    const char *text;          // NULL: its kind has none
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

// What people call them: conditions_keys[kind - 1].
extern const char *const conditions_keys[CONDITIONS_COUNT_MAX];

const char *conditions_command(const struct conditions *conditions); // NULL: none
bool conditions_is_link(const char *name);                           // could an interface be called so?

// NULL, or what belongs there. The item borrows `value`.
const char *conditions_parse(enum conditions_kind kind, const char *value, struct conditions_item *ret_item);
// The value as it is read; it may stand in `room`.
const char *conditions_print(const struct conditions_item *item, char room[CONDITIONS_NUMBER_ROOM]);

// "12", "0.5", "3.25" as hundredths. Returns what follows the number; NULL: there is none, or it is huge.
const char *conditions_parse_centi(const char *text, int64_t *ret_centi);
void conditions_print_centi(int64_t centi, char out[CONDITIONS_NUMBER_ROOM]);

#endif
