// alert_policy.h - alert policy: pure functions that decide which alert a channel gets about a job or node, and when.
//
//              failure: FAILING                               after 24 h: REMINDER
//   ok    -------------------------------->  reported failing  -----------------------.
//    | ^  <--------------------------------               ^---------------------------'
//    '-'       recovery: RECOVERED
//   failed and recovered before any alert was sent: TRANSIENT
//
// Each alert is an occurrence of the channel job, and its `cause` holds the encoded alert instead of a hash.
// The channel's ledger therefore shows any owner what was sent, and no other state has to be handed over. The
// next alert depends only on the current state and on what was delivered, so an undelivered alert is sent
// again with current content.
//
// Rate limiting is per subject, and never delays a failure alert. A flapping job counts as failing until it
// has had no failure for NEWS_CALM_MS, so it causes at most two alerts per hour.
#ifndef NODE_CORE_ALERTS_ALERT_POLICY_H
#define NODE_CORE_ALERTS_ALERT_POLICY_H

#include "proto/base/ids.h"
#include "proto/record/ledger.h"
#include "proto/reason/reason.h"

enum {
    NEWS_GRACE_MS_DEFAULT = 600 * 1000,  // grace period for an offline node or blocked job; covers a reboot
    NEWS_REMINDER_MS = 24 * 3600 * 1000, // must be less than the retention of ledger/attempts.h
    NEWS_FRESH_MS = 12 * 3600 * 1000,    // an older failure that has since recovered is not reported
    NEWS_CALM_MS = 3600 * 1000,
    NEWS_RETRY_MS = 60 * 1000, // delay before retrying an undelivered alert; doubles each time
    NEWS_RETRY_MS_MAX = 3600 * 1000,
    NEWS_STARTS_PER_HOUR = 600, // the runner's limit per channel; denied alerts are retried
};

enum news_kind { NEWS_FAILING = 1, NEWS_REMINDER, NEWS_RECOVERED, NEWS_TRANSIENT };

struct news {
    struct node_id subject; // a node id, or news_subject() of a job
    enum news_kind kind;
    enum ledger_status status; // status of the job's failure, or LEDGER_OPEN for an alert about a node
    uint8_t tries;             // number of earlier failed delivery attempts
    int64_t at_ms;  // wall time of creation; a later alert supersedes earlier ones on the same subject
    int64_t bad_ms; // wall time of the failure being reported
};

struct node_id news_subject(const char *job, uint64_t life);
struct hash news_encode(const struct news *alert);
bool news_decode(const struct hash *cause, struct news *ret_alert) WARN_UNUSED;
// Returns the trigger reason for the run that sends this alert
enum reason_code news_reason(const struct hash *cause);

enum news_delivery { NEWS_IN_FLIGHT, NEWS_DELIVERED, NEWS_UNDELIVERED };

struct news_history {            // a channel's past alerts about one subject; all zero if there are none
    struct news last;            // the latest alert; its kind is 0 if there is none
    struct news delivered;       // the latest delivered alert
    enum news_delivery delivery; // delivery state of `last`
    uint32_t delivered_count;
};

void news_add(struct news_history *history, const struct news *alert,
              enum news_delivery delivery);               // order is irrelevant
bool news_is_pending(const struct news_history *history); // true if an alert is due now or on recovery

struct news_state { // the current health of a job or node
    struct node_id subject;
    bool is_bad;
    enum ledger_status status; // as in struct news
    int64_t bad_ms;            // wall time of the latest failure, or 0 if none is known
    int64_t good_ms;           // failures up to this wall time are resolved
};

struct news_rules {
    int64_t wall_ms;
    int64_t since_ms; // wall time of the channel's creation; failures resolved earlier are not reported
    int64_t grace_ms;
};

// Computes the next alert about a subject. Returns false if none is due now.
bool news_next(const struct news_history *history, const struct news_state *state,
               const struct news_rules *rules, struct news *ret_alert);

#endif
