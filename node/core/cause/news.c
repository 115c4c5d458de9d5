#include "node/core/cause/news.h"

#include "node/core/ledger/occurrence.h"
#include "proto/bytes.h"
#include "proto/limits.h"
#include "proto/reason.h"

#include <string.h>

enum { // places in a cause
    AT_MARK = NODE_ID_SIZE,
    AT_KIND,
    AT_STATUS,
    AT_TRIES,
    AT_MADE,
    TIME_SIZE = 6,
    AT_BAD = AT_MADE + TIME_SIZE,
    MARK = 'N',
    TRIES_MAX = 16,
    FREE_COUNT = 2, // pieces a day about one job, before it has to calm down
};
_Static_assert((int)AT_BAD + (int)TIME_SIZE == (int)HASH_SIZE, "news fills a cause");

struct node_id news_subject(const char *job, uint64_t life)
{
    const struct hash hash = job_hash_of(job, life);
    struct node_id subject;
    memcpy(subject.b, hash.b, sizeof subject.b);
    return subject;
}

struct hash news_encode(const struct news *news)
{
    struct hash cause = {.b = {[AT_MARK] = MARK,
                               [AT_KIND] = (uint8_t)news->kind,
                               [AT_STATUS] = (uint8_t)news->status,
                               [AT_TRIES] = news->tries}};
    memcpy(cause.b, news->subject.b, NODE_ID_SIZE);
    bytes_store((uint64_t)news->at_ms, cause.b + AT_MADE, TIME_SIZE);
    bytes_store((uint64_t)news->bad_ms, cause.b + AT_BAD, TIME_SIZE);
    return cause;
}

bool news_decode(const struct hash *cause, struct news *ret_news)
{
    const uint8_t *b = cause->b;
    struct news news = {.kind = (enum news_kind)b[AT_KIND],
                        .status = (enum ledger_status)b[AT_STATUS],
                        .tries = b[AT_TRIES],
                        .at_ms = (int64_t)bytes_load(b + AT_MADE, TIME_SIZE),
                        .bad_ms = (int64_t)bytes_load(b + AT_BAD, TIME_SIZE)};
    if (b[AT_MARK] != MARK || b[AT_KIND] < NEWS_BEGAN || b[AT_KIND] > NEWS_PASSED ||
        b[AT_STATUS] >= LEDGER_OK || news.tries > TRIES_MAX || news.at_ms > LIMIT_WALL_MS_MAX ||
        news.bad_ms > LIMIT_WALL_MS_MAX)
        return false;
    memcpy(news.subject.b, b, NODE_ID_SIZE);
    *ret_news = news;
    return true;
}

enum reason_code news_reason(const struct hash *cause)
{
    static const enum reason_code OF_JOBS[] = {[NEWS_BEGAN] = REASON_BY_ALERT_FAILING,
                                               [NEWS_STILL] = REASON_BY_ALERT_STILL_FAILING,
                                               [NEWS_WELL] = REASON_BY_ALERT_RECOVERED,
                                               [NEWS_PASSED] = REASON_BY_ALERT_FAILED_AND_RECOVERED};
    struct news news;
    if (!news_decode(cause, &news))
        return REASON_BY_ALERT;
    if (news.status)
        return OF_JOBS[news.kind];
    return news.kind == NEWS_WELL ? REASON_BY_ALERT_NODE_ONLINE : REASON_BY_ALERT_NODE_OFFLINE;
}

// --- what was told ---

void news_add(struct news_past *past, const struct news *news, enum news_fate fate)
{
    if (news->at_ms >= past->last.at_ms) {
        past->last = *news;
        past->fate = fate;
    }
    if (fate == NEWS_DELIVERED && news->at_ms >= past->heard.at_ms)
        past->heard = *news;
    past->delivered_count += fate == NEWS_DELIVERED;
}

// What people take to be wrong with it; NULL: nothing. What they heard is forgotten after a day, but what
// could not be delivered since tells of it.
static const struct news *find_believed(const struct news_past *past)
{
    if (past->heard.kind)
        return past->heard.kind == NEWS_BEGAN || past->heard.kind == NEWS_STILL ? &past->heard : NULL;
    return past->last.kind == NEWS_STILL || past->last.kind == NEWS_WELL ? &past->last : NULL;
}

// It counts while it lasts, and is nothing to be told afterwards: whoever saw it may have been cut off
// itself.
static bool is_absence(enum ledger_status status)
{
    return status == LEDGER_OPEN || status == LEDGER_BLOCKED;
}

static bool is_owed(const struct news_past *past)
{
    return past->fate == NEWS_UNDELIVERED && !is_absence(past->last.status);
}

bool news_is_pending(const struct news_past *past)
{
    return find_believed(past) || is_owed(past);
}

// --- what is to be told ---

static bool has_to_wait(const struct news_past *past, int64_t wall_ms)
{
    int64_t again_ms = MIN_OF((int64_t)NEWS_AGAIN_MS << past->last.tries, (int64_t)NEWS_AGAIN_MS_MAX);
    if (!past->last.kind || past->fate == NEWS_DELIVERED)
        return false;
    return wall_ms - past->last.at_ms < (past->fate == NEWS_UNDER_WAY ? NEWS_AGAIN_MS_MAX : again_ms);
}

static bool is_restless(const struct news_past *past, const struct news_state *state, uint32_t free_count,
                        int64_t wall_ms)
{
    return !is_absence(state->status) && past->delivered_count >= free_count &&
           wall_ms - state->bad_ms < NEWS_CALM_MS;
}

static enum news_kind judge_well(const struct news_past *past, const struct news_state *state,
                                 const struct news_rules *rules)
{
    if (state->bad_ms <= past->heard.bad_ms) // and that is over, whoever is late in hearing of it
        return 0;
    if (is_absence(state->status))
        return state->is_bad && rules->wall_ms - state->bad_ms >= rules->patience_ms ? NEWS_BEGAN : 0;
    if (state->is_bad || is_restless(past, state, FREE_COUNT, rules->wall_ms))
        return NEWS_BEGAN;
    return is_owed(past) || state->bad_ms > MAX_OF(rules->since_ms, rules->wall_ms - NEWS_FRESH_MS)
               ? NEWS_PASSED
               : 0;
}

static enum news_kind judge_bad(const struct news_past *past, const struct news *believed,
                                const struct news_state *state, int64_t wall_ms)
{
    if (!state->is_bad && state->good_ms < believed->bad_ms) // who says so has not heard of it
        return 0;
    if (!state->is_bad && !is_restless(past, state, FREE_COUNT + 1, wall_ms))
        return NEWS_WELL;
    if (believed->status <= LEDGER_MISSED && state->status >= LEDGER_TIMEOUT &&
        state->bad_ms >= believed->bad_ms)
        return NEWS_BEGAN; // it runs again, and fails
    return wall_ms - past->heard.at_ms >= NEWS_REMINDER_MS ? NEWS_STILL : 0;
}

bool news_next(const struct news_past *past, const struct news_state *state, const struct news_rules *rules,
               struct news *ret_news)
{
    const struct news *believed = find_believed(past);
    if (has_to_wait(past, rules->wall_ms))
        return false;
    struct news news = {.subject = state->subject,
                        .kind = believed ? judge_bad(past, believed, state, rules->wall_ms)
                                         : judge_well(past, state, rules),
                        .status = state->status,
                        .tries = past->last.kind && past->fate != NEWS_DELIVERED
                                     ? (uint8_t)MIN_OF(past->last.tries + 1, TRIES_MAX)
                                     : 0,
                        .at_ms = MAX_OF(rules->wall_ms, past->last.at_ms + 1),
                        .bad_ms = state->bad_ms};
    // A machine is away since the first who missed it said so.
    if (believed && (!state->status || state->bad_ms < believed->bad_ms)) {
        news.status = believed->status;
        news.bad_ms = believed->bad_ms;
    }
    if (news.kind)
        *ret_news = news;
    return news.kind != 0;
}
