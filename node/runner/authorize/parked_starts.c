#include "node/runner/authorize/parked_starts.h"

#include "node/runner/authorize/start_check.h"
#include "proto/base/sorted_array.h"

bool parked_add(struct parked_starts *parked, const struct frame_start *start, const struct hash *needed,
                struct frame_start *ret_evicted)
{
    const bool is_full = parked->count == PARKED_COUNT_MAX;
    if (is_full) {
        *ret_evicted = parked->items[0].start;
        SORTED_REMOVE(parked->items, parked->count, 0);
    }
    parked->items[parked->count++] = (struct parked_start){*start, *needed};
    return is_full;
}

size_t parked_release(struct parked_starts *parked, const struct verified_answer *answers,
                      size_t answer_count, uint64_t boottime_ns, struct frame_start out[PARKED_COUNT_MAX])
{
    size_t kept = 0, released = 0;
    for (size_t i = 0; i < parked->count; i++) {
        const struct parked_start *item = &parked->items[i];
        if (check_is_stale(&item->start, boottime_ns) ||
            FIND_BY(answers, answer_count, record, &item->needed))
            out[released++] = item->start;
        else
            parked->items[kept++] = *item;
    }
    parked->count = kept;
    return released;
}
