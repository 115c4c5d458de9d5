// news.h - what a channel is told about one job or machine, and when: pure.
//
//              it goes wrong: BEGAN                           a day has passed: STILL
//   well  -------------------------------->  told to be bad  -------------------------.
//    | ^  <--------------------------------               ^---------------------------'
//    '-'       it is well again: WELL
//   it went wrong and is well again before anybody was told: PASSED
//
// A piece of news is the cause of an occurrence of the channel, and not a hash but the news itself. So the
// ledger of the channel says what it has told, to whoever owns it, and nothing else has to be kept or handed
// over. What is due follows from how things are and from what has arrived, not from what happened in between:
// news that could not be delivered is due again, as it is true by then.
//
// Each subject has a budget of its own. Bad news is never held back. A job that keeps coming and going stays
// "bad" until nothing has gone wrong for NEWS_CALM_MS, so it costs two messages an hour at most.
#ifndef NODE_CORE_CAUSE_NEWS_H
#define NODE_CORE_CAUSE_NEWS_H

#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/reason.h"

enum {
    NEWS_PATIENCE_MS_DEFAULT = 600 * 1000, // with what is away or blocked: a reboot is no news
    NEWS_REMINDER_MS = 24 * 3600 * 1000,   // less than ledger/known.h remembers
    NEWS_FRESH_MS = 12 * 3600 * 1000,      // what went wrong longer ago, and is over, is no news
    NEWS_CALM_MS = 3600 * 1000,
    NEWS_AGAIN_MS = 60 * 1000, // after what was not delivered; doubled each time
    NEWS_AGAIN_MS_MAX = 3600 * 1000,
    NEWS_STARTS_PER_HOUR = 600, // that a runner allows one channel; what it denies is due again
};

enum news_kind { NEWS_BEGAN = 1, NEWS_STILL, NEWS_WELL, NEWS_PASSED };

struct news {
    struct node_id subject; // a machine, or news_subject of a job
    enum news_kind kind;
    enum ledger_status status; // of what went wrong with a job; open: it is about a machine
    uint8_t tries;             // in vain, before this one
    int64_t at_ms;             // wall: it was made; of one subject the later counts
    int64_t bad_ms;            // wall: what it speaks of went wrong
};

struct node_id news_subject(const char *job, uint64_t life);
struct hash news_encode(const struct news *news);
bool news_decode(const struct hash *cause, struct news *ret_news) WARN_UNUSED;
enum reason_code news_reason(const struct hash *cause); // of the run that sends this alert

enum news_fate { NEWS_UNDER_WAY, NEWS_DELIVERED, NEWS_UNDELIVERED };

struct news_past {       // what a channel's ledger has of one subject; zeroed: nothing
    struct news last;    // kind 0: none
    struct news heard;   // the last that was delivered
    enum news_fate fate; // of `last`
    uint32_t delivered_count;
};

void news_add(struct news_past *past, const struct news *news, enum news_fate fate); // in any order
bool news_is_pending(const struct news_past *past); // a word on the subject is owed, now or when it is well

struct news_state { // how a subject is now
    struct node_id subject;
    bool is_bad;
    enum ledger_status status; // as in struct news
    int64_t bad_ms;            // wall: what went wrong last; 0: nothing is known to have
    int64_t good_ms;           // wall: what went wrong up to then is over
};

struct news_rules {
    int64_t wall_ms;
    int64_t since_ms; // wall: the channel began; what was over by then is no news
    int64_t patience_ms;
};

// False: nothing is to be told now.
bool news_next(const struct news_past *past, const struct news_state *state, const struct news_rules *rules,
               struct news *ret_news);

#endif
