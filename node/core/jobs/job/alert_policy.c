#include "node/core/jobs/job/alert_policy.h"

#include "node/ledger/occurrence_id.h"
#include "proto/base/backoff.h"
#include "proto/base/bytes.h"
#include "proto/base/limits.h"
#include "proto/record/transient_job.h"

#include <string.h>

enum { // byte offsets within an encoded alert
    AT_MARK = NODE_ID_SIZE,
    AT_KIND,
    AT_STATUS,
    AT_TRIES,
    AT_CREATED,
    TIME_SIZE = 6,
    AT_BAD = AT_CREATED + TIME_SIZE,
    MARK = 'N',
    TRIES_MAX = 16,
    // Number of alerts per day about a job that keeps failing and recovering, after which its alerts are
    // rate-limited
    UNDAMPED_COUNT = 2,
};
static_assert((int)AT_BAD + (int)TIME_SIZE == (int)HASH_SIZE,
              "an encoded alert must fill a cause hash exactly");

static const struct backoff RETRY = {ALERT_RETRY_MS, ALERT_RETRY_MS_MAX};

struct node_id alert_subject(const char *job, uint64_t incarnation)
{
    const struct hash hash = job_hash_of(job, incarnation);
    struct node_id subject;
    memcpy(subject.b, hash.b, sizeof subject.b);
    return subject;
}

struct node_id alert_batch_subject(const char *chunk)
{
    char batch[NAME_JOB_SIZE];
    transient_strip(chunk, batch);
    return alert_subject(batch, 0); // no job has this incarnation
}

struct node_id alert_zones_subject(void)
{
    return alert_subject("time zones", 0); // no job can have this name
}

bool alert_is_of_zones(const struct alert *alert)
{
    const struct node_id subject = alert_zones_subject();
    return node_id_equal(&alert->subject, &subject);
}

struct hash alert_encode(const struct alert *alert)
{
    struct hash cause = {.b = {[AT_MARK] = MARK,
                               [AT_KIND] = (uint8_t)alert->kind,
                               [AT_STATUS] = (uint8_t)alert->status,
                               [AT_TRIES] = alert->tries}};
    memcpy(cause.b, alert->subject.b, NODE_ID_SIZE);
    bytes_store((uint64_t)alert->at_ms, cause.b + AT_CREATED, TIME_SIZE);
    bytes_store((uint64_t)alert->bad_ms, cause.b + AT_BAD, TIME_SIZE);
    return cause;
}

bool alert_decode(const struct hash *cause, struct alert *ret_alert)
{
    const uint8_t *b = cause->b;
    struct alert alert = {.kind = (enum alert_kind)b[AT_KIND],
                          .status = (enum ledger_status)b[AT_STATUS],
                          .tries = b[AT_TRIES],
                          .at_ms = (int64_t)bytes_load(b + AT_CREATED, TIME_SIZE),
                          .bad_ms = (int64_t)bytes_load(b + AT_BAD, TIME_SIZE)};
    if (b[AT_MARK] != MARK || b[AT_KIND] < ALERT_FAILING || b[AT_KIND] > ALERT_TRANSIENT ||
        b[AT_STATUS] >= LEDGER_OK || alert.tries > TRIES_MAX || alert.at_ms > LIMIT_WALL_MS_MAX ||
        alert.bad_ms > LIMIT_WALL_MS_MAX)
        return false;
    memcpy(alert.subject.b, b, NODE_ID_SIZE);
    *ret_alert = alert;
    return true;
}

enum reason_code alert_reason(const struct hash *cause)
{
    static const enum reason_code OF_JOBS[] = {[ALERT_FAILING] = REASON_BY_ALERT_FAILING,
                                               [ALERT_REMINDER] = REASON_BY_ALERT_STILL_FAILING,
                                               [ALERT_RECOVERED] = REASON_BY_ALERT_RECOVERED,
                                               [ALERT_TRANSIENT] = REASON_BY_ALERT_FAILED_AND_RECOVERED};
    struct alert alert;
    if (!alert_decode(cause, &alert))
        return REASON_BY_ALERT;
    if (alert.status)
        return OF_JOBS[alert.kind];
    if (alert_is_of_zones(&alert))
        return alert.kind == ALERT_RECOVERED ? REASON_BY_ALERT_ZONES_AGREE : REASON_BY_ALERT_ZONES_DIFFER;
    if (alert.kind == ALERT_TRANSIENT)
        return REASON_BY_ALERT_NODE_WAS_OFFLINE;
    return alert.kind == ALERT_RECOVERED ? REASON_BY_ALERT_NODE_ONLINE : REASON_BY_ALERT_NODE_OFFLINE;
}

// --- alert history ---

void alert_add(struct alert_history *history, const struct alert *alert, enum alert_delivery delivery)
{
    if (alert->at_ms >= history->last.at_ms) {
        history->last = *alert;
        history->delivery = delivery;
    }
    if (delivery == ALERT_DELIVERED && alert->at_ms >= history->delivered.at_ms)
        history->delivered = *alert;
    history->delivered_count += delivery == ALERT_DELIVERED;
}

// Returns the earlier alert that reported a failure, if no recovery has been reported since; otherwise NULL.
// Delivered alerts are forgotten after a day, so that alert may be gone. An undelivered reminder or recovery
// notice is then returned instead, because it shows that a failure was reported.
static const struct alert *find_open_alert(const struct alert_history *history)
{
    if (history->delivered.kind)
        return history->delivered.kind == ALERT_FAILING || history->delivered.kind == ALERT_REMINDER
                   ? &history->delivered
                   : NULL;
    return history->last.kind == ALERT_REMINDER || history->last.kind == ALERT_RECOVERED ? &history->last
                                                                                         : NULL;
}

// Returns true if `status` stands for an offline node, or a blocked or overdue job. These cause an alert only
// while they last, never afterwards, because the real cause may have been that this node was cut off from the
// network.
static bool is_absence(enum ledger_status status)
{
    return status == LEDGER_OPEN || status == LEDGER_BLOCKED || status == ALERT_OVERDUE;
}

static bool needs_resend(const struct alert_history *history)
{
    return history->delivery == ALERT_UNDELIVERED && !is_absence(history->last.status);
}

bool alert_is_pending(const struct alert_history *history)
{
    return find_open_alert(history) || needs_resend(history);
}

// --- choosing the next alert ---

static bool has_to_wait(const struct alert_history *history, int64_t wall_ms)
{
    int64_t retry_ms = (int64_t)backoff_after_ms(&RETRY, history->last.tries);
    if (!history->last.kind || history->delivery == ALERT_DELIVERED)
        return false;
    return wall_ms - history->last.at_ms <
           (history->delivery == ALERT_IN_FLIGHT ? ALERT_RETRY_MS_MAX : retry_ms);
}

static bool is_flapping(const struct alert_history *history, const struct alert_state *state,
                        uint32_t undamped, int64_t wall_ms)
{
    return !is_absence(state->status) && history->delivered_count >= undamped &&
           wall_ms - state->bad_ms < ALERT_STABLE_MS;
}

static enum alert_kind next_when_ok(const struct alert_history *history, const struct alert_state *state,
                                    const struct alert_rules *rules)
{
    if (state->is_batch)
        return ALERT_FAILING;
    if (state->missed_ms)
        return ALERT_TRANSIENT;
    if (state->bad_ms <= history->delivered.bad_ms) // this failure was already reported as resolved
        return 0;
    if (state->status == ALERT_OVERDUE) // the job has had its own grace
        return ALERT_FAILING;
    if (is_absence(state->status))
        return state->is_bad && rules->wall_ms - state->bad_ms >= rules->grace_ms ? ALERT_FAILING : 0;
    if (state->is_bad || is_flapping(history, state, UNDAMPED_COUNT, rules->wall_ms))
        return ALERT_FAILING;
    return needs_resend(history) || state->bad_ms > MAX_OF(rules->since_ms, rules->wall_ms - ALERT_FRESH_MS)
               ? ALERT_TRANSIENT
               : 0;
}

static enum alert_kind next_when_failing(const struct alert_history *history, const struct alert *open_alert,
                                         const struct alert_state *state, int64_t wall_ms)
{
    // The job's last success is older than the failure that we alerted about, so the job has not recovered
    if (!state->is_bad && state->good_ms < open_alert->bad_ms)
        return 0;
    if (!state->is_bad && !is_flapping(history, state, UNDAMPED_COUNT + 1, wall_ms))
        return ALERT_RECOVERED;
    if ((open_alert->status <= ALERT_OVERDUE || open_alert->status == ALERT_BAD_VERSION) &&
        state->status >= LEDGER_TIMEOUT && state->bad_ms >= open_alert->bad_ms)
        return ALERT_FAILING; // alert again: the first alert was not about a failing command
    if (state->status == ALERT_BAD_VERSION && open_alert->bad_ms < state->release_ms &&
        state->release_ms <= state->bad_ms)
        return ALERT_FAILING; // the edit that was to mend the job has failed
    return wall_ms - history->delivered.at_ms >= ALERT_REMINDER_MS ? ALERT_REMINDER : 0;
}

bool alert_next(const struct alert_history *history, const struct alert_state *state,
                const struct alert_rules *rules, struct alert *ret_alert)
{
    const struct alert *open_alert = state->is_batch ? NULL : find_open_alert(history);
    if (has_to_wait(history, rules->wall_ms))
        return false;
    struct alert alert = {.subject = state->subject,
                          .kind = open_alert ? next_when_failing(history, open_alert, state, rules->wall_ms)
                                             : next_when_ok(history, state, rules),
                          .status = state->status,
                          .tries = history->last.kind && history->delivery != ALERT_DELIVERED
                                       ? (uint8_t)MIN_OF(history->last.tries + 1, TRIES_MAX)
                                       : 0,
                          .at_ms = MAX_OF(rules->wall_ms, history->last.at_ms + 1),
                          .bad_ms = state->missed_ms ? state->missed_ms : state->bad_ms};
    // Reuse the status and failure time of the unresolved earlier alert if the subject is a node, or if our
    // information about the job is older than that alert.
    if (open_alert && (!state->status || state->bad_ms < open_alert->bad_ms)) {
        alert.status = open_alert->status;
        alert.bad_ms = open_alert->bad_ms;
    }
    if (alert.kind)
        *ret_alert = alert;
    return alert.kind != 0;
}
