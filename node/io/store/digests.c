#include "node/io/store/digests.h"

#include <string.h>

static struct digests_item *find(struct digests *digests, const char *job)
{
    for (size_t i = 0; i < DIGESTS_COUNT_MAX; i++)
        if (strcmp(digests->items[i].job, job) == 0)
            return &digests->items[i];
    return NULL;
}

// Looks up a job's cached digests, which cover the due times from `from_ms` on. That bound moves forward
// between calls, but the digests change only when it passes the oldest due time that they include, so the
// entry is valid until then.
bool digests_find(struct digests *digests, struct digests_item *item)
{
    const struct digests_item *cached = find(digests, item->job);
    bool is_valid = cached && cached->moment_ms == item->moment_ms &&
                    cached->windows.from_ms <= item->windows.from_ms &&
                    item->windows.from_ms <= cached->oldest_ms;
    if (is_valid)
        memcpy(item->windows.digests, cached->windows.digests, sizeof item->windows.digests);
    return is_valid;
}

void digests_put(struct digests *digests, const struct digests_item *item)
{
    struct digests_item *place = find(digests, item->job);
    if (!place)
        place = &digests->items[digests->next++ % DIGESTS_COUNT_MAX];
    *place = *item;
}

void digests_forget(struct digests *digests, const char *job)
{
    struct digests_item *item = find(digests, job);
    if (item)
        item->job[0] = '\0';
}

void digests_forget_all(struct digests *digests)
{
    for (size_t i = 0; i < DIGESTS_COUNT_MAX; i++)
        digests->items[i].job[0] = '\0';
}
