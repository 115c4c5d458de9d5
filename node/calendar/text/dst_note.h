// dst_note.h - explains to users how a daylight saving time (DST) change affects a local time or due time.
//
// Only changes of the UTC offset count, not those of the abbreviation. Instants are Unix seconds, and local
// times are wall-clock seconds since 1970-01-01T00:00:00 (calendar/time_zone_tzif.h). Examples:
//
//   02:30 does not exist (the clock jumps 02:00 -> 03:00)
//   02:30 occurs twice (the clock goes back 03:00 -> 02:00): this is the first
//   moved from 02:30 by the jump 02:00 -> 03:00
#ifndef NODE_CALENDAR_TEXT_DST_NOTE_H
#define NODE_CALENDAR_TEXT_DST_NOTE_H

#include "node/calendar/time_zone_tzif.h"

enum {
    DST_NOTE_TEXT_SIZE = 128,
};

enum dst_note_kind {
    DST_NOTE_NONE,
    DST_NOTE_MISSING, // the local time does not exist
    DST_NOTE_FIRST,   // the first occurrence of a repeated local time
    DST_NOTE_SECOND,
    DST_NOTE_MOVED, // a due time that was moved because its local time was skipped
};

struct dst_note_change {
    int64_t at_s; // the first instant with the new offset
    struct zone_offset before;
    struct zone_offset after;
};

struct dst_note {
    enum dst_note_kind kind;
    int64_t local_s;               // the affected local time; for DST_NOTE_MOVED, the original one
    struct dst_note_change change; // not set for DST_NOTE_NONE
};

// Returns the note for a local time. A repeated time is reported as its first occurrence.
struct dst_note dst_note_of_local(const struct zone *zone, int64_t local_s);
// Returns the note for an instant: DST_NOTE_NONE, _FIRST or _SECOND.
struct dst_note dst_note_of_instant(const struct zone *zone, int64_t unix_s);
// Returns the note for a due time whose local time `local_s` was skipped by a DST jump, so that it moved to
// `unix_s`, the instant of the jump.
struct dst_note dst_note_of_moved(const struct zone *zone, int64_t unix_s, int64_t local_s);

// Finds the first change of UTC offset after `after_s`. Returns false if there is none.
bool dst_note_next_change(const struct zone *zone, int64_t after_s, struct dst_note_change *ret);

// Prints the note into `out` (DST_NOTE_TEXT_SIZE bytes). DST_NOTE_NONE gives "".
void dst_note_print(const struct dst_note *note, char *out);
// Prints an offset change, such as "2027-03-28 02:00 -> 03:00 (CET -> CEST)".
void dst_note_print_change(const struct dst_note_change *change, char *out);

#endif
