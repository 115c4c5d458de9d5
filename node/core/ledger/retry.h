// retry.h - which attempt follows a failed one, and when: retries and their backoff.
//
// That a failed attempt is to be followed stands nowhere but in the ledger: the result, the definition, and
// no verdict that closed the due time. So whoever owns the job finds the same answer, after a restart as
// after a death, and nothing that waits has to be kept by a process.
#ifndef NODE_CORE_LEDGER_RETRY_H
#define NODE_CORE_LEDGER_RETRY_H

#include "proto/ids.h"
#include "proto/ledger.h"

struct definition;
struct known;
struct known_due;
struct known_key;

enum { RETRY_PAUSE_MS = 3600 * 1000 }; // for a job that ended two machines

struct retry {
    uint32_t attempt;                 // its number
    int64_t since_ms;                 // wall: it waits since then
    int64_t start_ms;                 // and starts not before
    const struct known_attempt *open; // it is claimed already; NULL: not yet
};

// Attempts of one due time, those after a loss among them.
uint32_t retry_attempts_max(const struct definition *definition);
// Does an attempt that ended like this, at this wall time, get another one?
bool retry_is_wanted(const struct definition *definition, uint32_t attempt, enum ledger_status status,
                     int64_t ended_ms);
// The backoff: what waits between the end of this attempt and the start of the next, a day at most. It grows
// with each attempt as the definition says; what was lost is run again at once.
int64_t retry_delay_ms(const struct definition *definition, uint32_t attempt, enum ledger_status status);
// The same with its jitter, which is a hash of the occurrence and the attempt: what failed at one moment does
// not come back at one moment, and every node finds the same. A day at most, too.
int64_t retry_wait_ms(const struct definition *definition, const struct known_key *key, uint32_t attempt,
                      enum ledger_status status);
// The attempt to follow. False: none does; the first attempt of a due time follows nothing. Where a rollout
// stopped or was resumed (rollout.h), what is claimed follows though no retry is wanted.
bool retry_find(const struct definition *definition, const struct known_due *due, struct retry *ret);

struct retry_machines {
    // The ledger says that its executor went down, and any member writes there. NULL: it is believed.
    bool (*is_refuted)(const void *context, const struct known_attempt *attempt);
    const void *context;
    struct node_id ids[2]; // filled in
};

// Did two machines go down, each while it ran this? Then no third one tries: what ends its machine would end
// one after the other. `lost`: an attempt that is open and lost by now; NULL: none.
bool retry_ends_machines(const struct known_due *due, const struct known_attempt *lost,
                         struct retry_machines *machines);
// The same of a job's due times that were settled since then, with none that ended well after them.
bool retry_has_ended_machines(const struct known *known, int64_t since_ms, struct retry_machines *machines);

#endif
