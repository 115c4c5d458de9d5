#include "node/core/trigger/news_trigger.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "crdt/stamp.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/cause/causes.h"
#include "node/core/cause/health.h"
#include "node/core/cause/news.h"
#include "node/core/job/blackout.h"
#include "node/core/job/jobs.h"
#include "node/core/ledger/known.h"
#include "node/core/ledger/retry.h"
#include "node/core/membership/fleet.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/self.h"
#include "node/core/trigger/bulletin.h"
#include "proto/sorted.h"

#include <stdlib.h>

struct subject {
    struct news_state state; // first: by its subject
    struct news_past past;
    bool is_seen; // `state` says something
};

struct look {
    struct schedule *schedule;
    struct job *job;
    uint16_t trigger;
    struct subject *subjects; // owned, sorted
    size_t count, capacity;
    size_t under_way_count;
};

static struct subject *find(const struct look *look, const struct node_id *id)
{
    size_t at;
    return sorted_find(SORTED(look->subjects, look->count, sorted_by_node), id, &at) ? &look->subjects[at]
                                                                                     : NULL;
}

static struct subject *get(struct look *look, const struct node_id *id)
{
    size_t at;
    if (!sorted_find(SORTED(look->subjects, look->count, sorted_by_node), id, &at))
        SORTED_INSERT(look->subjects, look->count, look->capacity, at)->state.subject = *id;
    return &look->subjects[at];
}

// Asked for anew each time: starting something may change which definitions are decoded.
static const struct definition_trigger *trigger_of(const struct look *look)
{
    return &jobs_definition(look->schedule->jobs, look->job)->triggers[look->trigger];
}

// --- what was told ---

static enum news_fate fate_of(const struct look *look, const struct known_due *due)
{
    struct retry retry;
    if (due->status == LEDGER_OK)
        return NEWS_DELIVERED;
    return due->status == LEDGER_OPEN ||
                   retry_find(jobs_definition(look->schedule->jobs, look->job), due, &retry)
               ? NEWS_UNDER_WAY
               : NEWS_UNDELIVERED;
}

// Under whichever version of its schedule: an edit tells nothing twice.
static void add_pasts(struct look *look)
{
    int64_t wall_ms = look->schedule->self->wall_ms;
    for (size_t i = 0; i < look->job->known.count; i++) {
        const struct known_due *due = &look->job->known.items[i];
        struct news news;
        if (!known_has_happened(&due->key) || jobs_is_part(look->job, &due->key.target) ||
            !news_decode(&due->key.cause, &news) || news.at_ms > wall_ms + NEWS_AGAIN_MS ||
            news.at_ms < wall_ms - 2 * NEWS_REMINDER_MS)
            continue;
        enum news_fate fate = fate_of(look, due);
        look->under_way_count += fate == NEWS_UNDER_WAY && wall_ms - news.at_ms < NEWS_AGAIN_MS_MAX;
        news_add(&get(look, &news.subject)->past, &news, fate);
    }
}

// --- how things are ---

static bool is_wanted(const struct look *look, const struct job *job)
{
    const struct definition_trigger *trigger = trigger_of(look);
    bool is_named = !trigger->job_count;
    if (!job || !job->row || job->spec.is_paused || job == look->job ||
        !(trigger->changes & DEFINITION_OF_JOBS))
        return false;
    for (size_t i = 0; i < trigger->job_count; i++)
        is_named |= upstream_means(trigger->jobs[i], job->name, false);
    return is_named;
}

// A job that each node runs is bad while it is so anywhere, and a failure is over when the node that had it
// says so.
static void add_report(struct subject *subject, const struct job *job, const struct message_health *said)
{
    struct news_state *state = &subject->state;
    bool is_bad = said->bad_ms > said->good_ms;
    if (is_bad != state->is_bad ? is_bad : said->bad_ms >= state->bad_ms) {
        state->is_bad = is_bad;
        state->status = said->status;
        state->bad_ms = said->bad_ms;
        state->good_ms = job->spec.is_per_node ? said->bad_ms : said->good_ms;
    }
    subject->is_seen = true;
}

static void add_jobs(struct look *look)
{
    const struct health *health = &look->schedule->causes->health;
    for (size_t i = 0; i < health->report_count; i++) {
        const struct health_report *report = &health->reports[i];
        const struct job *job = jobs_find(look->schedule->jobs, report->said.job);
        if (is_wanted(look, job) && job->life == report->said.life)
            add_report(get(look, &report->subject), job, &report->said);
    }
}

// Who left said so, and who was expelled or replaced is missed by nobody. Time in which this node slept does
// not count.
static void add_machine(struct look *look, const struct members_node *member)
{
    const struct fleet *fleet = look->schedule->fleet;
    const struct self *self = look->schedule->self;
    const struct directory_node *node = directory_find(&self->directory, &member->id);
    enum fleet_state state = fleet_state_of(fleet, &member->id);
    bool is_there = state == FLEET_ALIVE || node_id_equal(&member->id, &self->id);
    bool is_away = !is_there && state != FLEET_LEFT && node && fleet_is_gone(fleet, &member->id) &&
                   !fleet_is_history(fleet, node);
    struct subject *subject = is_away ? get(look, &member->id) : is_there ? find(look, &member->id) : NULL;
    if (!subject)
        return;
    uint64_t since_ms =
        MAX_OF(state == FLEET_DEAD ? member->state_ms : member->unheard_ms, fleet->returned_ms);
    subject->is_seen = true;
    subject->state.is_bad = is_away;
    subject->state.bad_ms = is_away ? MAX_OF(self->wall_ms - (int64_t)(self->now_ms - since_ms), 1) : 0;
    subject->state.good_ms = is_away ? 0 : LIMIT_WALL_MS_MAX;
}

static void add_machines(struct look *look)
{
    const struct members *members = gossip_members(look->schedule->fleet->gossip);
    if (!(trigger_of(look)->changes & DEFINITION_OF_MACHINES) || !fleet_is_settled(look->schedule->fleet))
        return;
    for (size_t i = 0; i < members->count; i++)
        add_machine(look, members->nodes[i]);
}

static bool is_missed(const struct subject *subject)
{
    return subject && !subject->is_seen && subject->past.last.status && news_is_pending(&subject->past);
}

// Who sees to a job now may never have known that it was bad, and so says nothing of it.
static void ask_for_missed(const struct look *look)
{
    const struct jobs *jobs = look->schedule->jobs;
    bool is_any = false;
    for (size_t i = 0; look->schedule->causes->health.is_repeating && i < look->count; i++)
        is_any |= is_missed(&look->subjects[i]);
    for (size_t i = 0; is_any && i < jobs->count; i++) {
        const struct job *job = jobs->items[i];
        const struct node_id id = news_subject(job->name, job->life);
        if (is_missed(find(look, &id)) && is_wanted(look, job))
            bulletin_ask(look->schedule, job);
    }
}

// --- what follows ---

// What was never tried goes first: news that cannot be delivered holds up no other.
static void tell(struct look *look, bool is_first_try)
{
    const struct news_rules rules = {.wall_ms = look->schedule->self->wall_ms,
                                     .since_ms = stamp_wall_ms(look->job->spec.since),
                                     .patience_ms = (int64_t)trigger_of(look)->delay_ms};
    for (size_t i = 0; i < look->count && look->under_way_count < NEWS_TRIGGER_UNDER_WAY_MAX; i++) {
        const struct subject *subject = &look->subjects[i];
        struct news news;
        if (!subject->is_seen || !news_next(&subject->past, &subject->state, &rules, &news) ||
            !news.tries != is_first_try)
            continue;
        const struct hash cause = news_encode(&news);
        look->under_way_count += schedule_occur(look->schedule, look->job, look->trigger, &cause);
    }
}

void news_trigger_look(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct look look = {.schedule = schedule, .job = job, .trigger = trigger};
    if (!job->health.is_read || !schedule_is_possible(schedule, job) ||
        blackout_reason(job, trigger, schedule->self->wall_ms))
        return;
    add_pasts(&look);
    add_jobs(&look);
    add_machines(&look);
    ask_for_missed(&look);
    tell(&look, true);
    tell(&look, false);
    free(look.subjects);
}
