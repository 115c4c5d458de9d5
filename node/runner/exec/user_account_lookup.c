#include "node/runner/exec/user_account_lookup.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/worker_thread.h"

// A lookup, shared between the cache and the lookup thread. The last one to release it frees it.
struct account_query {
    struct worker worker; // its mutex guards the members below
    bool is_done;
    bool is_found;
    struct account account;
};

const char *account_work_dir(const struct account *account)
{
    return strcmp(account->home, "/nonexistent") == 0 ? "/" : account->home;
}

// --- the lookup thread ---

static bool read_groups(struct account *account)
{
    int count = 32;
    gid_t *groups = base_alloc((size_t)count, sizeof *groups);
    while (getgrouplist(account->name, account->group, groups, &count) < 0) {
        if (count <= 0 || count > ACCOUNT_GROUP_COUNT_MAX) {
            free(groups);
            return false;
        }
        groups = base_resize(groups, (size_t)count, sizeof *groups);
    }
    account->groups = groups;
    account->group_count = (size_t)count;
    return true;
}

static bool read_unlisted_self(struct account *account)
{
    struct passwd entry, *found = NULL;
    char memory[4096], own[NAME_SIZE] = "root";
    if (geteuid() != 0)
        snprintf(own, sizeof own, "%lu", (unsigned long)geteuid());
    if (strcmp(account->name, own) != 0)
        return false;
    int error = getpwuid_r(geteuid(), &entry, memory, sizeof memory, &found);
    if (found || (error && error != ENOENT))
        return false;
    strcpy(account->home, "/");
    account->user = geteuid();
    account->group = getegid();
    return true;
}

static bool read_account(struct account *account)
{
    struct passwd entry, *found = NULL;
    char memory[16 * 1024];
    if (getpwnam_r(account->name, &entry, memory, sizeof memory, &found) != 0 || !found)
        return read_unlisted_self(account);
    if (strlen(found->pw_dir) >= sizeof account->home)
        return false;
    strcpy(account->home, found->pw_dir[0] ? found->pw_dir : "/");
    account->user = found->pw_uid;
    account->group = found->pw_gid;
    return read_groups(account);
}

// Drops one reference to the lookup and frees it if that was the last. The mutex must be locked.
static void release(struct account_query *query)
{
    if (!worker_release(&query->worker))
        return;
    free(query->account.groups);
    free(query);
}

// Performs the lookup and stores its result. Returns with the mutex locked.
static void look_up(struct account_query *query)
{
    struct account account = query->account;
    bool is_found = read_account(&account);
    pthread_mutex_lock(&query->worker.mutex);
    query->account = account;
    query->is_found = is_found;
    query->is_done = true;
    pthread_cond_signal(&query->worker.change);
}

static void *lookup_thread(void *query)
{
    look_up(query);
    release(query);
    return NULL;
}

// --- the cache ---------------------------------------------------------------

static struct account_query *start_lookup(const char *name)
{
    struct account_query *query = base_alloc(1, sizeof *query);
    snprintf(query->account.name, sizeof query->account.name, "%s", name);
    worker_init(&query->worker);
    if (worker_start(&query->worker, lookup_thread, query, 0) != 0) {
        // No thread could be created. Look the user up on this thread, because blocking is better than
        // failing the run.
        look_up(query);
        pthread_mutex_unlock(&query->worker.mutex);
    }
    return query;
}

// Waits up to `timeout_ms` for the slot's lookup, and moves the result into the slot if it has finished.
static void collect_result(struct account_slot *slot, unsigned timeout_ms)
{
    struct account_query *query = slot->query;
    uint64_t until_ms = clock_now_ms() + timeout_ms;
    pthread_mutex_lock(&query->worker.mutex);
    while (!query->is_done && worker_wait(&query->worker, until_ms))
        continue;
    if (!query->is_done) {
        pthread_mutex_unlock(&query->worker.mutex);
        return;
    }
    free(slot->account.groups);
    slot->account = query->account;
    slot->is_found = query->is_found;
    query->account.groups = NULL;
    slot->query = NULL;
    release(query);
}

static void clear_slot(struct account_slot *slot)
{
    if (slot->query) {
        pthread_mutex_lock(&slot->query->worker.mutex);
        release(slot->query);
    }
    free(slot->account.groups);
    *slot = (struct account_slot){0};
}

void account_cache_deinit(struct account_cache *cache)
{
    for (size_t i = 0; i < ACCOUNT_CACHE_COUNT; i++)
        clear_slot(&cache->slots[i]);
}

static struct account_slot *slot_of(struct account_cache *cache, const char *name)
{
    struct account_slot *oldest = &cache->slots[0];
    for (size_t i = 0; i < ACCOUNT_CACHE_COUNT; i++) {
        struct account_slot *slot = &cache->slots[i];
        if (slot->queried_ms && strcmp(slot->account.name, name) == 0)
            return slot;
        if (slot->queried_ms < oldest->queried_ms)
            oldest = slot;
    }
    clear_slot(oldest);
    snprintf(oldest->account.name, sizeof oldest->account.name, "%s", name);
    return oldest;
}

const struct account *account_find(struct account_cache *cache, const char *name, uint64_t now_ms)
{
    struct account_slot *slot = slot_of(cache, name);
    bool is_stale = !slot->queried_ms || now_ms - slot->queried_ms >= ACCOUNT_AGE_MS || !slot->is_found;
    if (slot->query) {
        collect_result(slot, 0);
    } else if (is_stale) {
        slot->query = start_lookup(name);
        slot->queried_ms = now_ms ? now_ms : 1;
        collect_result(slot, ACCOUNT_WAIT_MS);
    }
    cache->error = slot->query ? REASON_USER_LOOKUP_TIMEOUT : REASON_USER_UNKNOWN;
    cache->is_pending = slot->query && now_ms < slot->queried_ms + ACCOUNT_TIMEOUT_MS;
    return slot->is_found ? &slot->account : NULL;
}
