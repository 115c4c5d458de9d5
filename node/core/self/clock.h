// clock.h - may this machine's wall clock be believed, and what follows where it may not.
//
// Here stands what is known of the clock, and the questions that every room asks about it. The evidence is
// weighed in intake/clock_judge.h. Clocks are judged, not synchronised: that is for NTP and the like.
//
// A clock is trusted until evidence says otherwise. Evidence against it: it shows a time before this build
// was made, or before the last one that is stored here (a machine without a clock battery comes up in the
// past), unless peers whose clocks are trusted agree with it; or it is more than CLOCK_FAR_MS (less the
// uncertainty of the measurement) away from the median of the others. The median counts nodes that a time
// source keeps right where there are any, else all that are trusted, and this node among them while it is
// one; of two values in the middle the one nearer to our own counts, so that of two nodes that differ neither
// condemns itself for nothing. Where both are far from a clock that is not trusted, it is the one nearer to
// the time that this node goes by.
//
//             evidence against it                evidence is gone, or a person vouches
//   trusted ----------------------> not trusted --------------------------------------> trusted
//
// Not trusted: no job with a calendar trigger is owned here and no change is taken; intervals and boot jobs
// go on, by the time of the fleet. While a clock is found to be far from the others', the core counts on what
// it shows and a correction that makes it theirs, and everything the core says and writes is by that: its due
// times are the fleet's, so they are nobody's loss when the clock is set right or the job goes elsewhere. Of
// those who cannot be heard any more it is believed that they went on as before. Who is alone goes on where
// the stored times end.
//
// Or the stored times are what is wrong: the machine had come up in the future. A clock that somebody set
// while we looked on, or that a time source keeps, is believed against them: at once where no clock that
// stood for CLOCK_PROVEN_MS is behind them, else after CLOCK_SURE_MS, so that no bad minute decides anything.
//
// When by all this time has fallen back for good, what was written for times that have not come is undone,
// and the network process begins anew: it reads what is left, and nothing in its memory is of a time that
// never was. Fallen back by less than CLOCK_BACK_MS, time only comes again, and nothing runs twice.
//
// What others wrote under a false clock is kept while it may be this clock that is wrong, and taken out once
// they agree.
//
// A clock that was just set is believed only after the others were asked again: until then the core goes on
// as if it had not been, for CLOCK_ASK_MS at most, and starts nothing that goes by the calendar. A process
// that has just begun asks before it starts anything. Who is alone asks nobody: there the clock is what it
// shows.
//
// A person can vouch for a clock (`clock trust`): from then on only the median counts against it.
// Every change of mind, and every step of the clock, leaves a line in the story. A step forward is followed
// by catching up, once.
#ifndef NODE_CORE_SELF_CLOCK_H
#define NODE_CORE_SELF_CLOCK_H

#include "proto/bytes.h"

struct self;

enum {
    CLOCK_FAR_MS = 60000,
    CLOCK_STEP_MS = 1000,         // the wall clock moved by so much more or less than time passed: it was set
    CLOCK_STORE_MS = 1800 * 1000, // how often the time is stored
    // A clock that nobody set for so long is worth storing without a time source.
    CLOCK_PROVEN_MS = 1800 * 1000,
    CLOCK_SURE_MS = 600 * 1000,
    CLOCK_LEARNT_MS = 5400 * 1000, // a process that begins learns all that was done within this and more
    CLOCK_BACK_MS = 1800 * 1000,
    CLOCK_AHEAD_MS = 120 * 1000,    // claims lie ahead by less, clocks that differ included
    CLOCK_OLD_SPEED = 24,           // without a time source things grow old at most so much faster than time
    CLOCK_OLD_MS = 6 * 3600 * 1000, // how often it is stored how old they are
    CLOCK_ASK_MS = 6000,
    CLOCK_TABLE_MS = 2000,   // of these, a start waits for the table of the others
    CLOCK_ASK_COUNT = 3,     // so many others are enough
    CLOCK_CORRECT_MS = 1000, // a correction is made anew when it is wrong by more
    CLOCK_BETTER_MS = 10000, // a smaller error counts when it has stayed smaller for so long
    CLOCK_ERROR_UNKNOWN = 0,
};

#define CLOCK_STORED_KEY  "clock/stored" // rows of meta
#define CLOCK_VOUCHED_KEY "clock/vouched"
#define CLOCK_OLD_KEY     "clock/old"

struct clock {
    int64_t built_ms;        // when this program was made; 0: nobody knows
    int64_t stored_ms;       // the latest time that a proven clock showed here
    int64_t written_ms;      // the latest time that was written about here when this process began
    int64_t certain_ms;      // the same, less what may lie ahead of a right clock
    int64_t vouched_ms;      // a person vouched for the clock when it showed this; 0: nobody did
    uint64_t vouched_ticket; // of what was written then
    bool is_synchronised;    // the kernel says that a time source keeps it right
    uint32_t kernel_error_ms;
    uint32_t error_ms;  // see clock_error_ms
    uint64_t better_ms; // monotonic: it is smaller when what is measured was until then
    bool is_distrusted;
    char reason[160];              // packed (proto/reason.h): why the clock is not trusted; "" if it is
    int64_t offset_ms;             // to the median of the others, theirs minus ours
    int64_t apart_ms;              // the same to the others alone, without this one in their middle
    size_t peer_count;             // that the median was made of; 0: nobody can tell
    bool holds_unborn;             // this disk may keep what was written of times that have not come
    int64_t shown_ms;              // what it shows
    int64_t correction_ms;         // self.wall_ms is so much later
    bool is_of_others;             // the correction is to their time; else to where the stored times end
    bool was_set;                  // while this process looked on
    uint64_t set_ms;               // monotonic: when, or when this process began
    int64_t reached_ms;            // the latest time by which this process went
    int64_t old_ms, old_stored_ms; // what is forgotten by its age is as old as by this time; 0: not known
    uint64_t aged_ms;              // monotonic: so it was then
    int64_t followed_ms;           // self.wall_ms less self.now_ms, as the jobs know it; 0: they know none
    bool is_over;                  // time has fallen back for good: this process ends
    bool has_ended;                // and has said so
    uint64_t ask_until_ms;         // monotonic: the others are being asked; 0: they were
    bool is_begun;                 // they were, for the first time
    int64_t last_wall_ms;          // shown at the event before this one
    uint64_t last_boottime_ms;
    int64_t step_ms; // not told yet: how far the clock was set
};

enum { LEARN_AHEAD_MS = 62000 }; // claim-ahead and a minute for clocks that differ

void clock_load(struct self *self, const char *key, struct bytes value); // a row of meta "clock/..."
// Writes such a row. Returns the ticket of the write.
uint64_t clock_store(struct self *self, const char *key, int64_t value_ms);

bool clock_is_trusted(const struct self *self);
bool clock_is_known(const struct self *self); // what time it is: by a clock that is trusted, or by the others
// It was set a moment ago, or this process has just begun: the others are being asked whether it is right.
bool clock_is_in_doubt(const struct self *self);
// Trusted, and far from all others: of two that differ nobody knows which one is right.
bool clock_is_disputed(const struct self *self);
bool clock_is_sure(const struct self *self); // known, and not disputed
// How wrong the clock may be, in ms, rounded up so that it seldom changes; CLOCK_ERROR_UNKNOWN: nobody can
// tell.
uint32_t clock_error_ms(const struct self *self);

// Up to when anything that others wrote can be true.
int64_t clock_horizon_ms(const struct self *self);
// By what time things are old enough to be forgotten: a minute in a wrong year throws nothing away.
int64_t clock_old_ms(const struct self *self);

#endif
