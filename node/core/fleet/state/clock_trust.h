// clock_trust.h - clock trust: whether this machine's wall clock can be relied on, and what happens if it
// cannot.
//
// This module holds the clock state and answers queries about it; clock/clock_jump.h evaluates the
// evidence and detects clock jumps. Clocks are checked, not synchronized: that is left to NTP.
//
// A clock is trusted unless one of the following holds:
// - It is earlier than the build time or the last stored time (as on a machine without an RTC battery), and
//   no trusted peers agree with it.
// - It is more than CLOCK_FAR_MS, less the measurement error, from the fleet median. The median is taken over
//   synchronized nodes if there are any, otherwise over all trusted ones, including this node if it
//   qualifies. Of two middle values the one nearer to our clock is used, so that two nodes that disagree do
//   not both distrust themselves. If both are far from an untrusted clock, the one nearer to our corrected
//   time is used.
//
//             evidence against it                evidence is gone, or `clock trust`
//   trusted ----------------------> not trusted --------------------------------------> trusted
//
// With an untrusted clock the node owns no calendar jobs and accepts no changes; interval and boot jobs
// continue on fleet time. While the clock is far from the peers', the core adds a correction to every
// timestamp. Its due times then match the fleet's, so none is lost when the clock is fixed or a job moves.
// Unreachable peers' clocks are assumed to keep running as before. A lone node continues from the last stored
// time.
//
// The stored time may itself be wrong, if the machine once booted in the future. A clock that is
// synchronized, or was set while this process ran, overrides it: at once if the stored time came from no
// clock that was stable for CLOCK_PROVEN_MS, otherwise after CLOCK_SURE_MS, so that a brief glitch decides
// nothing.
//
// When time has gone back permanently, records for future times are removed and the network process restarts,
// which clears those times from memory too. After a jump back of less than CLOCK_BACK_MS the times simply
// recur, nothing runs twice, and interval jobs get fill-in runs (triggers/interval_fill_in.h). Records that
// peers wrote with a wrong clock are kept while our own clock could be the wrong one, and removed once the
// peers agree with it.
//
// After a clock step the peers are queried again. Until they reply, for at most CLOCK_QUERY_MS, the core
// ignores the step and starts no calendar jobs. A new process also queries before it starts anything. A lone
// node accepts its clock as it is.
//
// After an operator runs `clock trust`, only the median can count against the clock. Every change of trust
// and every step is recorded in the event log. A step forward triggers one catch-up.
#ifndef NODE_CORE_FLEET_STATE_CLOCK_TRUST_H
#define NODE_CORE_FLEET_STATE_CLOCK_TRUST_H

#include "proto/base/bytes.h"
#include "proto/base/limits.h"

struct self;

enum {
    CLOCK_FAR_MS = 60000,
    CLOCK_STEP_MS = 1000,         // a difference this large between wall and elapsed time is a clock step
    CLOCK_STORE_MS = 1800 * 1000, // interval for persisting the current time
    // The time of an unsynchronized clock is saved to disk only after the clock has run this long without
    // jumping.
    CLOCK_PROVEN_MS = 1800 * 1000,
    CLOCK_SURE_MS = 600 * 1000,
    CLOCK_LOADED_MS = 5400 * 1000, // a restarted process loads at least this much recent run history
    CLOCK_BACK_MS = LIMIT_CLOCK_BACK_MS,
    // Runs are assigned at most this far ahead of their due time, including clock skew
    CLOCK_AHEAD_MS = 120 * 1000,
    // If the clock is not synchronized, the time used to expire old data (clock_aging_ms()) follows a forward
    // jump only gradually: it advances at most this many times faster than real time.
    CLOCK_AGING_SPEED = 24,
    // Interval for saving the time used to expire old data, clock_aging_ms()
    CLOCK_AGING_MS = 6 * 3600 * 1000,
    CLOCK_QUERY_MS = 6000,
    CLOCK_TABLE_MS = 2000, // at startup, wait at most this long for our job table to match a peer's
    CLOCK_REPLY_COUNT = 3, // stop waiting for the peers' clock readings once this many have replied
    // The offset applied to a wrong clock is updated when it is off by more than this
    CLOCK_CORRECT_MS = 1000,
    CLOCK_BETTER_MS = 10000, // a lower estimate of the clock error is adopted after it has held for this long
    CLOCK_ERROR_UNKNOWN = 0,
};

// Keys under which the clock state is stored in the database's meta table
#define CLOCK_STORED_KEY  "clock/stored"
#define CLOCK_VOUCHED_KEY "clock/vouched"
#define CLOCK_AGING_KEY   "clock/old"

struct clock {
    int64_t built_ms;        // build time of this program, or 0 if unknown
    int64_t stored_ms;       // latest persisted time from a stable or synchronized clock
    int64_t written_ms;      // latest time mentioned in local records at startup
    int64_t certain_ms;      // a correct clock cannot be earlier than this: written_ms minus a safety margin
    int64_t vouched_ms;      // clock reading when an operator ran `clock trust`, or 0 if never
    uint64_t vouched_ticket; // sequence number of the disk write that stores vouched_ms
    bool is_synchronised;    // the kernel reports that the clock is synchronized
    uint32_t kernel_error_ms;
    uint32_t error_ms;  // see clock_error_ms
    uint64_t better_ms; // monotonic time at which a lower estimate of the clock error is adopted
    bool is_distrusted;
    char reason[160];      // packed reason (proto/reason/reason.h) why the clock is not trusted, or ""
    int64_t offset_ms;     // fleet median minus our clock
    int64_t apart_ms;      // median of the other nodes' clocks minus our clock
    size_t peer_count;     // number of peers whose clocks were compared with ours, or 0 if none
    bool has_future;       // the disk may contain records for future times
    int64_t system_ms;     // the uncorrected system clock
    int64_t correction_ms; // added to the system clock to get self.wall_ms
    bool follows_peers; // true if correction_ms comes from the peers' clocks, not from the last stored time
    bool was_set;       // the clock was stepped while this process ran
    uint64_t set_ms;    // monotonic time of the last step, or of the process start
    int64_t reached_ms; // highest wall time that this process has used
    // The time used to expire old data (see clock_aging_ms()), and its last value saved to disk; 0 if unknown
    int64_t aging_ms, aging_stored_ms;
    uint64_t aged_ms; // monotonic time at which aging_ms was last updated
    // Wall time minus monotonic time when jobs were last scheduled, or 0; used to detect jumps
    int64_t followed_ms;
    // The clock was set back for good, so this process must restart to discard future times
    bool must_restart;
    bool is_restarting;      // the restart has been requested
    uint64_t query_until_ms; // monotonic deadline for querying the peers' clocks, or 0 if not querying
    bool is_seconded;        // during the first query: the readings so far agree with our clock
    bool was_checked;        // the first round of clock queries has finished
    int64_t last_wall_ms;    // system clock at the previous event
    uint64_t last_boottime_ms;
    int64_t step_ms; // size of a clock step that has not been logged yet
};

// How far in the future a peer's timestamp may be. Runs are assigned to nodes 2 s before they are due, and
// clocks may differ by 1 min.
enum { CLOCK_HORIZON_MS = 62000 };

void clock_load(struct self *self, const char *key, struct bytes value); // restores a "clock/..." meta row

bool clock_is_trusted(const struct self *self);
// True once the peers have been asked about our clock, after the start and after each step
bool clock_is_checked(const struct self *self);
// True if our clock is trusted, or has been corrected to match the peers' clocks
bool clock_is_known(const struct self *self);
// Returns true while peers are being queried to confirm the clock, after a clock step, or after startup
// until the first of them agrees.
bool clock_is_in_doubt(const struct self *self);
// Returns true if the clock is trusted but far from all peers, so that it is unclear which side is right.
bool clock_is_disputed(const struct self *self);
bool clock_is_sure(const struct self *self); // true if we know the time and our peers do not contradict it
// Returns the maximum clock error in ms, rounded up so that it rarely changes, or CLOCK_ERROR_UNKNOWN.
uint32_t clock_error_ms(const struct self *self);

// Returns the latest plausible timestamp for a record from a peer.
int64_t clock_horizon_ms(const struct self *self);
// Returns the time to use when deciding whether stored data has expired. It follows a forward jump of the
// clock only gradually, so that a briefly wrong clock does not cause data to be deleted.
int64_t clock_aging_ms(const struct self *self);

#endif
