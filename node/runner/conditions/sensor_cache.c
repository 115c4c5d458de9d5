#include "node/runner/conditions/sensor_cache.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/os/clock.h"
#include "node/os/worker_thread.h"
#include "proto/reason/reason.h"

enum {
    ENTRY_COUNT = 32,
    STACK_SIZE = 256 * 1024,
};

struct entry {
    struct sensor_cache *cache;
    enum conditions_kind kind; // 0 if the entry is unused
    char link[CONDITIONS_LINK_SIZE];
    bool is_pending; // a thread is reading the sensor
    uint64_t at_ms;  // monotonic time when the read started or, once done, finished
    struct sensors_reading reading;
};

struct sensor_cache {
    struct sensors_machine machine;
    struct worker worker; // its mutex guards the members below
    struct entry entries[ENTRY_COUNT];
};

struct sensor_cache *sensor_cache_new(const struct sensors_machine *machine)
{
    struct sensor_cache *cache = base_alloc(1, sizeof *cache);
    cache->machine = *machine;
    worker_init(&cache->worker);
    return cache;
}

void sensor_cache_free(struct sensor_cache *cache)
{
    if (!cache)
        return;
    pthread_mutex_lock(&cache->worker.mutex);
    if (worker_release(&cache->worker))
        free(cache);
}

static void *read_thread(void *argument)
{
    struct entry *entry = argument;
    struct sensor_cache *cache = entry->cache;
    const struct sensors_reading reading = sensors_read(&cache->machine, entry->kind, entry->link);
    pthread_mutex_lock(&cache->worker.mutex);
    entry->reading = reading;
    entry->at_ms = clock_now_ms();
    entry->is_pending = false;
    pthread_cond_broadcast(&cache->worker.change);
    if (worker_release(&cache->worker))
        free(cache);
    return NULL;
}

// Returns the sensor's entry, or else clears and returns the oldest idle entry. Returns NULL if all entries
// are busy.
static struct entry *find(struct sensor_cache *cache, enum conditions_kind kind, const char *link)
{
    struct entry *oldest = NULL;
    for (struct entry *entry = cache->entries; entry < cache->entries + ENTRY_COUNT; entry++) {
        if (entry->kind == kind && strcmp(entry->link, link) == 0)
            return entry;
        if (!entry->is_pending && (!oldest || entry->at_ms < oldest->at_ms))
            oldest = entry;
    }
    if (oldest)
        *oldest = (struct entry){.cache = cache};
    return oldest;
}

// Returns the sensor's entry, starting a new read if the last one is stale. Returns NULL if no entry or
// thread is available.
static const struct entry *refresh(struct sensor_cache *cache, const struct conditions_item *item,
                                   uint64_t now_ms)
{
    const char *link = item->text ? item->text : "";
    struct entry *entry = find(cache, item->kind, link);
    if (!entry || entry->is_pending || (entry->kind && now_ms < entry->at_ms + SENSOR_CACHE_FRESH_MS))
        return entry;
    *entry = (struct entry){.cache = cache, .kind = item->kind, .at_ms = now_ms};
    snprintf(entry->link, sizeof entry->link, "%s", link);
    entry->is_pending = worker_start(&cache->worker, read_thread, entry, STACK_SIZE) == 0;
    if (!entry->is_pending) {
        entry->kind = 0;
        return NULL;
    }
    uint64_t until_ms = clock_now_ms() + SENSOR_CACHE_WAIT_MS;
    while (entry->is_pending && worker_wait(&cache->worker, until_ms))
        continue;
    return entry;
}

static int evaluate(struct sensor_cache *cache, const struct conditions_item *item, uint64_t now_ms,
                    struct reason *ret_reason)
{
    const struct entry *entry = refresh(cache, item, now_ms);
    if (entry && !entry->is_pending)
        return sensors_evaluate(item, &entry->reading, ret_reason);
    *ret_reason = reason_make(REASON_SENSOR_TIMEOUT, conditions_keys[item->kind - 1]);
    return entry && now_ms < entry->at_ms + SENSOR_CACHE_TIMEOUT_MS ? SENSOR_CACHE_PENDING : SENSORS_NOT_NOW;
}

int sensor_cache_evaluate(struct sensor_cache *cache, const struct conditions *conditions, uint64_t now_ms,
                          struct reason *ret_reason)
{
    static const int WEIGHTS[] = {[SENSOR_CACHE_PENDING] = 1, [SENSORS_NOT_NOW] = 2, [SENSORS_MISSING] = 3};
    int worst = 0;
    pthread_mutex_lock(&cache->worker.mutex);
    for (size_t i = 0; i < conditions->count; i++) {
        struct reason reason;
        const struct conditions_item *item = &conditions->items[i];
        int outcome = item->kind == CONDITIONS_COMMAND ? 0 : evaluate(cache, item, now_ms, &reason);
        if (WEIGHTS[outcome] > WEIGHTS[worst]) {
            worst = outcome;
            *ret_reason = reason;
        }
    }
    pthread_mutex_unlock(&cache->worker.mutex);
    return worst;
}
