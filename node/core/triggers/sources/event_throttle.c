#include "node/core/triggers/sources/event_throttle.h"

static int64_t add_clamped(int64_t at_ms, uint64_t span_ms)
{
    return at_ms + (int64_t)MIN_OF(span_ms, (uint64_t)INT64_MAX / 4);
}

int64_t event_throttle_decide(struct event_throttle_item *items, size_t count,
                              const struct event_throttle_rules *rules, int64_t wall_ms)
{
    int64_t last_ms = rules->last_ms, next_ms = INT64_MAX;
    size_t budget = rules->budget;
    for (size_t i = 0; i < count; i++)
        if (items[i].is_started)
            last_ms = MAX_OF(last_ms, items[i].at_ms);
    for (size_t i = 0; i < count; i++) {
        struct event_throttle_item *item = &items[i];
        int64_t quiet_ms = add_clamped(item->at_ms, rules->quiet_ms);
        bool is_followed = rules->quiet_ms && i + 1 < count && items[i + 1].at_ms <= quiet_ms;
        if (item->is_started) {
            item->decision = EVENT_THROTTLE_STARTED;
        } else if (is_followed) {
            item->decision = EVENT_THROTTLE_ABSORBED;
        } else if (quiet_ms > wall_ms && rules->quiet_ms) {
            item->decision = EVENT_THROTTLE_WAITS;
            next_ms = MIN_OF(next_ms, quiet_ms);
        } else if (rules->throttle_ms && last_ms != INT64_MIN &&
                   item->at_ms < add_clamped(last_ms, rules->throttle_ms)) {
            item->decision = EVENT_THROTTLE_THROTTLED;
        } else if (!budget) {
            item->decision = EVENT_THROTTLE_CAPPED;
        } else {
            item->decision = EVENT_THROTTLE_STARTS;
            last_ms = item->at_ms;
            budget--;
        }
    }
    return next_ms;
}
