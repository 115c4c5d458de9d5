// account.h - a user a job runs as: ids, supplementary groups and home, looked up before the fork.
//
// Name services may read files, ask the network and allocate, so none of that happens in the child. A
// directory server that is gone may keep them for minutes, so a thread of its own asks, and whoever needs the
// answer waits ACCOUNT_PATIENCE_MS at most: jobs of other users start on time. Until it comes the last answer
// counts, however old it is. Where there is none, a start may wait for it, up to ACCOUNT_SILENT_MS.
//
// In a container the agent's own user may have no name. It is then known by its number, or as root; no other
// number names anybody, so that a policy has one name to look for.
//
// Answers are remembered for ACCOUNT_AGE_MS, which keeps 1,000 starts a second from reading
// /etc/passwd 1,000 times.
#ifndef NODE_IO_RUNNER_EXEC_ACCOUNT_H
#define NODE_IO_RUNNER_EXEC_ACCOUNT_H

#include <sys/types.h>

#include "proto/name.h"
#include "proto/reason.h"

enum {
    ACCOUNT_GROUP_COUNT_MAX = 1024,
    ACCOUNT_HOME_ROOM = 512,
    ACCOUNT_CACHE_COUNT = 32,
    ACCOUNT_AGE_MS = 10000,
    ACCOUNT_PATIENCE_MS = 250,
    ACCOUNT_SILENT_MS = 10000,
};

struct account {
    char name[NAME_ROOM];
    uid_t user;
    gid_t group;
    gid_t *groups; // owned by the cache
    size_t group_count;
    char home[ACCOUNT_HOME_ROOM]; // "/" when the user has none
};

struct account_question;

struct account_cache {
    struct account_slot {
        struct account account;            // its name only, until somebody is known by it
        struct account_question *question; // on its way: nobody waits for it twice
        bool is_known;
        uint64_t asked_ms; // 0: empty
    } slots[ACCOUNT_CACHE_COUNT];
    enum reason_code why; // account_find had none: a sentence part that the name ends
    bool is_late;         // the same: but the answer is still to be expected
};

// Where its commands start: its home, even one that is missing, for a command that was written for one folder
// must not run in another. But / for who is meant to have none, which /nonexistent says by convention.
const char *account_start(const struct account *account);

void account_cache_deinit(struct account_cache *cache); // safe on a zeroed one
// NULL: see `why`. An answer is valid until the next call.
const struct account *account_find(struct account_cache *cache, const char *name, uint64_t now_ms);

#endif
