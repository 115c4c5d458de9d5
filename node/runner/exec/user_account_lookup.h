// user_account_lookup.h - cached lookup of the account that a job runs as: ids, supplementary groups and home
// directory.
//
// Name services (NSS) may read files, use the network and allocate memory, so the lookup happens before the
// fork. An unreachable directory server can block for minutes, so each lookup runs on its own thread and the
// caller waits at most ACCOUNT_WAIT_MS; other users' jobs still start on time. Meanwhile the previous
// result is used, however old. If there is none, a start may wait up to ACCOUNT_TIMEOUT_MS.
//
// In a container the agent's own user may have no passwd entry. It is then named by its uid, or as root. No
// other uid is accepted as a name, so that a policy has only one name to match.
//
// Results are cached for ACCOUNT_AGE_MS, so that 1,000 starts a second do not read /etc/passwd 1,000 times.
#ifndef NODE_RUNNER_EXEC_USER_ACCOUNT_LOOKUP_H
#define NODE_RUNNER_EXEC_USER_ACCOUNT_LOOKUP_H

#include <sys/types.h>

#include "proto/base/name_validation.h"
#include "proto/reason/reason.h"

enum {
    ACCOUNT_GROUP_COUNT_MAX = 1024,
    ACCOUNT_HOME_SIZE = 512,
    ACCOUNT_CACHE_COUNT = 32,
    ACCOUNT_AGE_MS = 10000,
    ACCOUNT_WAIT_MS = 250,
    ACCOUNT_TIMEOUT_MS = 10000,
};

struct account {
    char name[NAME_SIZE];
    uid_t user;
    gid_t group;
    gid_t *groups; // owned by the cache
    size_t group_count;
    char home[ACCOUNT_HOME_SIZE]; // "/" when the user has none
};

struct account_query;

struct account_cache {
    struct account_slot {
        struct account account;      // only the name is set until a lookup succeeds
        struct account_query *query; // lookup in progress, or NULL
        bool is_found;
        uint64_t queried_ms; // start of the last lookup, or 0 if the slot is empty
    } slots[ACCOUNT_CACHE_COUNT];
    enum reason_code error; // why account_find returned NULL; formatted with the user name
    bool is_pending;        // the last account_find returned NULL because its lookup has not finished yet
};

// Returns a job's default working directory, which is its user's home. A missing home is still returned, so
// that the start fails rather than running the command elsewhere. The exception is /nonexistent, for which it
// returns "/".
const char *account_work_dir(const struct account *account);

void account_cache_deinit(struct account_cache *cache); // safe on a zeroed struct
// Returns the account, valid until the next call. On failure returns NULL and sets `cache->error`.
const struct account *account_find(struct account_cache *cache, const char *name, uint64_t now_ms);

#endif
