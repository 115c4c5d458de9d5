#include "proto/record/health_summary.h"

#include <string.h>

bool health_is_bad(enum health_state state)
{
    return state >= HEALTH_OVERDUE;
}

bool health_may_sleep(const struct labels *labels)
{
    const char *value = labels_find(labels, "may-sleep");
    return value && strcmp(value, "yes") == 0;
}

// Returns the summary's state in the light of the success at `good_ms`, which its sender may not have seen.
static enum health_state state_after(const struct health_summary *summary, int64_t good_ms)
{
    const bool is_of_run =
        !summary->has_hung_run && (summary->state == HEALTH_OVERDUE || summary->state == HEALTH_FAILED);
    return is_of_run && good_ms > summary->good_ms && good_ms >= summary->since_ms ? HEALTH_UNKNOWN
                                                                                   : summary->state;
}

bool health_merge(struct health_summary *into, const struct health_summary *from, bool is_per_node)
{
    const int64_t good_ms = is_per_node ? 0 : MAX_OF(into->good_ms, from->good_ms);
    const enum health_state ours = state_after(into, good_ms), theirs = state_after(from, good_ms);
    const bool wins = theirs != ours ? theirs > ours : from->since_ms >= into->since_ms;
    const struct health_summary other = wins ? *into : *from;
    if (wins)
        *into = *from;
    into->state = (uint8_t)MAX_OF(ours, theirs);
    into->good_ms = MAX_OF(into->good_ms, good_ms);
    into->offline_failed_count = MAX_OF(into->offline_failed_count, other.offline_failed_count);
    into->has_hung_run |= other.has_hung_run;
    if (!into->retry_ms)
        into->retry_ms = other.retry_ms;
    if (is_per_node && health_is_bad(into->state))
        return wins;
    if (other.bad_ms > into->bad_ms) {
        into->bad_ms = other.bad_ms;
        into->status = other.status;
    }
    if (other.last_ms > into->last_ms && into->state != HEALTH_FAILED) {
        into->last_ms = other.last_ms;
        into->last_status = other.last_status;
    }
    return wins;
}
