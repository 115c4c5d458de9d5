#include "node/io/runner/when/readings.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "node/io/clock.h"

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
    pthread_mutex_t mutex; // for all below
    pthread_cond_t change; // a thread came back
    size_t user_count;     // threads, and the runner
    struct entry entries[ENTRY_COUNT];
};

struct readings *readings_new(const struct sensors_machine *machine)
{
    struct readings *readings = base_alloc(1, sizeof *readings);
    readings->machine = *machine;
    readings->user_count = 1;
    pthread_mutex_init(&readings->mutex, NULL);
    clock_init_change(&readings->change);
    return readings;
}

// The mutex is held, and is not afterwards.
static void leave(struct readings *readings)
{
    bool is_last = --readings->user_count == 0;
    pthread_mutex_unlock(&readings->mutex);
    if (!is_last)
        return;
    pthread_cond_destroy(&readings->change);
    pthread_mutex_destroy(&readings->mutex);
    free(readings);
}

void readings_free(struct readings *readings)
{
    if (!readings)
        return;
    pthread_mutex_lock(&readings->mutex);
    leave(readings);
}

static void *take(void *argument)
{
    struct entry *entry = argument;
    struct readings *readings = entry->readings;
    const struct sensors_reading reading = sensors_read(&readings->machine, entry->kind, entry->link);
    pthread_mutex_lock(&readings->mutex);
    entry->reading = reading;
    entry->at_ms = clock_now_ms();
    entry->is_out = false;
    pthread_cond_broadcast(&readings->change);
    leave(readings);
    return NULL;
}

// Signals are for the thread of the runner.
static bool send_out(struct entry *entry)
{
    sigset_t all, before;
    pthread_attr_t attributes;
    pthread_t thread;
    sigfillset(&all);
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_SIZE);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    entry->is_out = pthread_create(&thread, &attributes, take, entry) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attributes);
    entry->readings->user_count += entry->is_out;
    return entry->is_out;
}

static void wait_briefly(struct readings *readings, const struct entry *entry)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += READINGS_WAIT_MS * 1000000L;
    until.tv_sec += until.tv_nsec / 1000000000L;
    until.tv_nsec %= 1000000000L;
    while (entry->is_out && pthread_cond_timedwait(&readings->change, &readings->mutex, &until) == 0)
        continue;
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
    if (!send_out(entry)) {
        entry->kind = 0;
        return NULL;
    }
    wait_briefly(readings, entry);
    return entry;
}

static int judge(struct readings *readings, const struct conditions_item *item, uint64_t now_ms,
                 struct reason *ret_reason)
{
    const struct entry *entry = refresh(readings, item, now_ms);
    if (entry && !entry->is_out)
        return sensors_judge(item, &entry->reading, ret_reason);
    reason_set(ret_reason, "the sensor for %s does not answer", conditions_keys[item->kind - 1]);
    return entry && now_ms < entry->at_ms + READINGS_SILENT_MS ? READINGS_LOOKING : SENSORS_NOT_NOW;
}

int readings_judge(struct readings *readings, const struct conditions *conditions, uint64_t now_ms,
                   struct reason *ret_reason)
{
    static const int WEIGHTS[] = {[READINGS_LOOKING] = 1, [SENSORS_NOT_NOW] = 2, [SENSORS_MISSING] = 3};
    int worst = 0;
    pthread_mutex_lock(&readings->mutex);
    for (size_t i = 0; i < conditions->count; i++) {
        struct reason reason;
        const struct conditions_item *item = &conditions->items[i];
        int outcome = item->kind == CONDITIONS_COMMAND ? 0 : judge(readings, item, now_ms, &reason);
        if (WEIGHTS[outcome] > WEIGHTS[worst]) {
            worst = outcome;
            *ret_reason = reason;
        }
    }
    pthread_mutex_unlock(&readings->mutex);
    return worst;
}
