#include "node/io/runner/when/readings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/io/clock.h"
#include "node/io/worker.h"
#include "proto/reason.h"

enum {
    ENTRY_COUNT = 32,
    STACK_SIZE = 256 * 1024,
};

struct entry {
    struct readings *readings;
    enum conditions_kind kind; // 0: not in use
    char link[CONDITIONS_LINK_ROOM];
    bool is_out;    // a thread is at it
    uint64_t at_ms; // monotonic: since when, or when it came back
    struct sensors_reading reading;
};

struct readings {
    struct sensors_machine machine;
    struct worker worker; // its mutex guards the members below
    struct entry entries[ENTRY_COUNT];
};

struct readings *readings_new(const struct sensors_machine *machine)
{
    struct readings *readings = base_alloc(1, sizeof *readings);
    readings->machine = *machine;
    worker_init(&readings->worker);
    return readings;
}

void readings_free(struct readings *readings)
{
    if (!readings)
        return;
    pthread_mutex_lock(&readings->worker.mutex);
    if (worker_release(&readings->worker))
        free(readings);
}

static void *take(void *argument)
{
    struct entry *entry = argument;
    struct readings *readings = entry->readings;
    const struct sensors_reading reading = sensors_read(&readings->machine, entry->kind, entry->link);
    pthread_mutex_lock(&readings->worker.mutex);
    entry->reading = reading;
    entry->at_ms = clock_now_ms();
    entry->is_out = false;
    pthread_cond_broadcast(&readings->worker.change);
    if (worker_release(&readings->worker))
        free(readings);
    return NULL;
}

// The one of this sensor, else the oldest that no thread has, emptied. NULL: threads have all.
static struct entry *find(struct readings *readings, enum conditions_kind kind, const char *link)
{
    struct entry *oldest = NULL;
    for (struct entry *entry = readings->entries; entry < readings->entries + ENTRY_COUNT; entry++) {
        if (entry->kind == kind && strcmp(entry->link, link) == 0)
            return entry;
        if (!entry->is_out && (!oldest || entry->at_ms < oldest->at_ms))
            oldest = entry;
    }
    if (oldest)
        *oldest = (struct entry){.readings = readings};
    return oldest;
}

// NULL: no thread can be had for it.
static const struct entry *refresh(struct readings *readings, const struct conditions_item *item,
                                   uint64_t now_ms)
{
    const char *link = item->text ? item->text : "";
    struct entry *entry = find(readings, item->kind, link);
    if (!entry || entry->is_out || (entry->kind && now_ms < entry->at_ms + READINGS_FRESH_MS))
        return entry;
    *entry = (struct entry){.readings = readings, .kind = item->kind, .at_ms = now_ms};
    snprintf(entry->link, sizeof entry->link, "%s", link);
    entry->is_out = worker_start(&readings->worker, take, entry, STACK_SIZE) == 0;
    if (!entry->is_out) {
        entry->kind = 0;
        return NULL;
    }
    uint64_t until_ms = clock_now_ms() + READINGS_WAIT_MS;
    while (entry->is_out && worker_wait(&readings->worker, until_ms))
        continue;
    return entry;
}

static int judge(struct readings *readings, const struct conditions_item *item, uint64_t now_ms,
                 struct reason *ret_reason)
{
    const struct entry *entry = refresh(readings, item, now_ms);
    if (entry && !entry->is_out)
        return sensors_judge(item, &entry->reading, ret_reason);
    *ret_reason = reason_make(REASON_SENSOR_TIMEOUT, conditions_keys[item->kind - 1]);
    return entry && now_ms < entry->at_ms + READINGS_SILENT_MS ? READINGS_LOOKING : SENSORS_NOT_NOW;
}

int readings_judge(struct readings *readings, const struct conditions *conditions, uint64_t now_ms,
                   struct reason *ret_reason)
{
    static const int WEIGHTS[] = {[READINGS_LOOKING] = 1, [SENSORS_NOT_NOW] = 2, [SENSORS_MISSING] = 3};
    int worst = 0;
    pthread_mutex_lock(&readings->worker.mutex);
    for (size_t i = 0; i < conditions->count; i++) {
        struct reason reason;
        const struct conditions_item *item = &conditions->items[i];
        int outcome = item->kind == CONDITIONS_COMMAND ? 0 : judge(readings, item, now_ms, &reason);
        if (WEIGHTS[outcome] > WEIGHTS[worst]) {
            worst = outcome;
            *ret_reason = reason;
        }
    }
    pthread_mutex_unlock(&readings->worker.mutex);
    return worst;
}
