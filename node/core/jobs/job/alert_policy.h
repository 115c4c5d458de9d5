// alert_policy.h - alert policy: pure functions that decide which alert a channel gets about a job or node,
// and when.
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
// has had no failure for ALERT_STABLE_MS, so it causes at most two alerts per hour. Being overdue or blocked
// is not damped.
#ifndef NODE_CORE_JOBS_JOB_ALERT_POLICY_H
#define NODE_CORE_JOBS_JOB_ALERT_POLICY_H

#include "proto/base/ids.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

enum {
    // Interval between reminders about a lasting failure. Each alert is sent by a run of the channel's job,
    // and those runs are the only record of what was sent. The interval must therefore be shorter than the
    // time for which past runs stay in memory (ledger/attempt_table.h).
    ALERT_REMINDER_MS = 24 * 3600 * 1000,
    // A failure older than this is not reported if the job has recovered since
    ALERT_FRESH_MS = 12 * 3600 * 1000,
    ALERT_STABLE_MS = 3600 * 1000,
    ALERT_RETRY_MS = 60 * 1000, // delay before retrying an undelivered alert; doubles each time
    ALERT_RETRY_MS_MAX = 3600 * 1000,
    // Maximum alerts that one channel may send per hour; the rest are retried later
    ALERT_STARTS_PER_HOUR = 600,
};

// The status in an alert about a job that is overdue. A skipped run is never a failure otherwise.
#define ALERT_OVERDUE LEDGER_SKIPPED
// Likewise for a job whose new version has failed, although the last good one may run well
#define ALERT_BAD_VERSION LEDGER_CANCELLED

enum alert_kind { ALERT_FAILING = 1, ALERT_REMINDER, ALERT_RECOVERED, ALERT_TRANSIENT };

struct alert {
    struct node_id subject; // what the alert is about: a node id, or the id that alert_subject() gives a job
    enum alert_kind kind;
    enum ledger_status status; // status of the job's failure, or LEDGER_OPEN for an alert about a node
    uint8_t tries;             // number of earlier failed delivery attempts
    int64_t at_ms;  // wall time of creation; a later alert supersedes earlier ones about the same job or node
    int64_t bad_ms; // wall time of the failure being reported
};

struct node_id alert_subject(const char *job, uint64_t incarnation);
struct node_id alert_batch_subject(const char *chunk); // the same for all chunks of a batch
// The subject of alerts about time zone data on which the nodes disagree (job/zone_agreement.h)
struct node_id alert_zones_subject(void);
bool alert_is_of_zones(const struct alert *alert);
struct hash alert_encode(const struct alert *alert);
bool alert_decode(const struct hash *cause, struct alert *ret_alert) WARN_UNUSED;
// Returns the reason code that explains why the alert encoded in `cause` is being sent
enum reason_code alert_reason(const struct hash *cause);

enum alert_delivery { ALERT_IN_FLIGHT, ALERT_DELIVERED, ALERT_UNDELIVERED };

// The alerts that one channel has sent about one job or node; all zero if there are none
struct alert_history {
    struct alert last;            // the latest alert; its kind is 0 if there is none
    struct alert delivered;       // the latest delivered alert
    enum alert_delivery delivery; // delivery state of `last`
    uint32_t delivered_count;
};

// Adds a past alert to the history. Alerts may be added in any order.
void alert_add(struct alert_history *history, const struct alert *alert, enum alert_delivery delivery);
// Returns true if more alerts must follow: a reported failure is still unresolved, or an alert could not be
// delivered.
bool alert_is_pending(const struct alert_history *history);

struct alert_state { // the current health of a job or node
    struct node_id subject;
    bool is_bad;
    enum ledger_status status; // status of the job's failure, or LEDGER_OPEN if this is the state of a node
    int64_t bad_ms;            // wall time of the latest failure, or 0 if none is known
    int64_t good_ms;           // failures up to this wall time are resolved
    int64_t release_ms;        // wall time of the job's last edit that is rolled out, or 0
    // For a node that is online again: due time of the last run that its jobs missed, if no alert covers that
    // yet
    int64_t missed_ms;
    bool is_batch; // a batch with a new failure, which gets one alert, and neither reminder nor recovery
};

struct alert_rules {
    int64_t wall_ms;
    int64_t since_ms; // wall time of the channel's creation; failures resolved earlier are not reported
    int64_t grace_ms;
};

// Computes the next alert that a channel should send about one job or node. Returns false if none is due now.
bool alert_next(const struct alert_history *history, const struct alert_state *state,
                const struct alert_rules *rules, struct alert *ret_alert);

#endif
