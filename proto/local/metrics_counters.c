#include "proto/local/metrics_counters.h"

#include <string.h>

#include "proto/peer/message.h"
#include "proto/reason/reason.h"

// The last row of each outcome has REASON_CLASS_OTHER and counts all of that outcome's remaining reasons.
const struct metrics_reason metrics_reasons[] = {
    {LEDGER_OK, "", REASON_CLASS_OTHER},
    {LEDGER_FAILED, "pattern", REASON_CLASS_PATTERN},
    {LEDGER_FAILED, "memory_limit", REASON_CLASS_MEMORY_LIMIT},
    {LEDGER_FAILED, "signal", REASON_CLASS_SIGNAL},
    {LEDGER_FAILED, "exit", REASON_CLASS_OTHER},
    {LEDGER_TIMEOUT, "total_limit", REASON_CLASS_TOTAL_LIMIT},
    {LEDGER_TIMEOUT, "time_limit", REASON_CLASS_OTHER},
    {LEDGER_CANCELLED, "", REASON_CLASS_OTHER},
    {LEDGER_LOST, "", REASON_CLASS_OTHER},
    {LEDGER_SKIPPED, "paused_itself", REASON_CLASS_SELF_PAUSED},
    {LEDGER_SKIPPED, "paused", REASON_CLASS_PAUSED},
    {LEDGER_SKIPPED, "busy", REASON_CLASS_BUSY},
    {LEDGER_SKIPPED, "blackout", REASON_CLASS_BLACKOUT},
    {LEDGER_SKIPPED, "drained", REASON_CLASS_DRAINED},
    {LEDGER_SKIPPED, "other", REASON_CLASS_OTHER},
    {LEDGER_MISSED, "no_node", REASON_CLASS_NO_NODE},
    {LEDGER_MISSED, "wait_limit", REASON_CLASS_WAIT_LIMIT},
    {LEDGER_MISSED, "other", REASON_CLASS_OTHER},
    {LEDGER_BLOCKED, "no_node", REASON_CLASS_NO_NODE},
    {LEDGER_BLOCKED, "other", REASON_CLASS_OTHER},
    {LEDGER_DENIED, "", REASON_CLASS_OTHER},
};

const uint32_t metrics_bounds_ms[] = {5, 10, 25, 100, 250, 1000, 5000, 15000, 60000, 300000, 1800000};

const char *const metrics_class_names[] = {
    [METRICS_MEMBERSHIP] = "membership", [METRICS_TABLE] = "table",         [METRICS_LEDGER] = "ledger",
    [METRICS_REPAIR] = "repair",         [METRICS_OWNERSHIP] = "ownership", [METRICS_QUERIES] = "queries",
    [METRICS_OTHER] = "other",
};

uint64_t *metrics_outcome(struct metrics *metrics, enum ledger_status outcome, const char *packed)
{
    enum reason_class class = reason_class(packed);
    const struct metrics_reason *reason = metrics_reasons;
    assert(outcome > LEDGER_OPEN && outcome <= LEDGER_OK);
    while (reason->outcome != outcome || (reason->class && reason->class != class))
        reason++;
    return &metrics->outcomes[reason - metrics_reasons];
}

size_t metrics_reason_index(enum ledger_status outcome, const char *name)
{
    const struct metrics_reason *reason = metrics_reasons;
    assert(outcome > LEDGER_OPEN && outcome <= LEDGER_OK);
    while (reason->outcome != outcome || (reason->class && strcmp(name, reason->name) != 0))
        reason++;
    return (size_t)(reason - metrics_reasons);
}

enum metrics_class metrics_class_named(const char *name)
{
    size_t at = 0;
    while (at < METRICS_OTHER && strcmp(name, metrics_class_names[at]) != 0)
        at++;
    return (enum metrics_class)at;
}

enum metrics_class metrics_class_of(uint8_t message_type)
{
    switch (message_type) {
    case MESSAGE_PROBE:
    case MESSAGE_PATH:
    case MESSAGE_MEMBERS:
    case MESSAGE_MEMBERS_WANT:
    case MESSAGE_CLONE:
    case MESSAGE_ECHO:
    case MESSAGE_ROSTER:
        return METRICS_MEMBERSHIP;
    case MESSAGE_RECORDS:
    case MESSAGE_WANT:
    case MESSAGE_AUTHORITY:
    case MESSAGE_RECONCILE:
    case MESSAGE_VIEW:
        return METRICS_TABLE;
    case MESSAGE_STORE:
    case MESSAGE_STORED:
    case MESSAGE_CATCH_UP:
    case MESSAGE_PROVISIONAL:
    case MESSAGE_INBOX:
    case MESSAGE_CHUNK_WANT:
    case MESSAGE_CHUNK:
    case MESSAGE_CHUNK_MAP:
    case MESSAGE_AUDIT_WANT:
    case MESSAGE_AUDIT:
    case MESSAGE_AUDIT_UPLOAD:
    case MESSAGE_AUDIT_RECEIPT:
        return METRICS_LEDGER;
    case MESSAGE_OFFER:
    case MESSAGE_MISSING:
    case MESSAGE_COMPARE:
    case MESSAGE_COMPARED:
        return METRICS_REPAIR;
    case MESSAGE_VOTE_WANT:
    case MESSAGE_VOTE:
    case MESSAGE_SEAL_WANT:
    case MESSAGE_SEAL:
    case MESSAGE_VOTE_COPY_WANT:
    case MESSAGE_VOTE_COPY:
    case MESSAGE_TAKEOVER:
    case MESSAGE_TAKEOVER_REPLY:
    case MESSAGE_LIVE_RUN:
    case MESSAGE_ROLLOUT:
    case MESSAGE_MEMBER_CHANGE:
    case MESSAGE_DISPATCH:
    case MESSAGE_PERMITS:
    case MESSAGE_PERMITTED:
        return METRICS_OWNERSHIP;
    case MESSAGE_REPLY:
    case MESSAGE_WATCH:
    case MESSAGE_WATCH_EVENTS:
    case MESSAGE_WATCH_FORWARDED:
    case MESSAGE_CAUSE_CHANGED:
        return METRICS_QUERIES;
    default:
        return message_is_query(message_type) ? METRICS_QUERIES : METRICS_OTHER;
    }
}

void metrics_count_start(struct metrics *metrics, int64_t late_ms)
{
    size_t bucket = 0;
    while (bucket < COUNT_OF(metrics_bounds_ms) && late_ms > metrics_bounds_ms[bucket])
        bucket++;
    metrics->late_counts[bucket]++;
    metrics->late_sum_ms += (uint64_t)MAX_OF(late_ms, 0);
}
