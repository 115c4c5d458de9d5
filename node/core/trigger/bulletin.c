#include "node/core/trigger/bulletin.h"

#include "node/core/calendar/due.h"
#include "node/core/cause/causes.h"
#include "node/core/cause/health.h"
#include "node/core/cause/news.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/ledger/known.h"
#include "node/core/membership/fleet.h"
#include "node/core/schedule/schedule.h"
#include "node/core/schedule/stall.h"
#include "node/core/self/outbox.h"
#include "node/core/self/query_id.h"
#include "node/core/self/self.h"
#include "node/core/transport/links.h"
#include "proto/sorted.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    READ_COUNT = 16,           // due times of a job
    RECALL_COUNT = 4,          // what went wrong last may be tried again
    READ_CHANNEL_COUNT = 2048, // of a channel
    READ_CHANNEL_MS = NEWS_REMINDER_MS + 3600 * 1000,
};

static bool is_self(const struct schedule *schedule, const struct node_id *id)
{
    return node_id_equal(id, &schedule->self->id);
}

static bool sees_to(const struct job *job)
{
    return job->row && !job->spec.is_paused &&
           (job->tenure.role == TENURE_OWNER || job->ranking.records_skips);
}

static bool can_speak(const struct job *job)
{
    return sees_to(job) && job->health.is_read && !job->health.wait_s;
}

// --- the disk ---

static void begin_reading(struct schedule *schedule, const struct effect_query *query)
{
    struct health *health = &schedule->causes->health;
    struct health_reading *reading =
        APPEND(health->readings, health->reading_count, health->reading_capacity);
    reading->query = query->query;
    reading->is_recall = query->kind == EFFECT_QUERY_ENDS;
    snprintf(reading->job, sizeof reading->job, "%s", query->job);
    outbox_query(&schedule->self->outbox, query);
}

static void read_disk(struct schedule *schedule, struct job *job)
{
    struct health *health = &schedule->causes->health;
    if (job->health.is_asked ||
        (health->reading_count >= HEALTH_READING_COUNT_MAX && !job->health.is_channel))
        return;
    job->health.is_asked = true;
    const struct effect_query query = {
        .query = query_id_new(schedule->self, QUERY_HEALTH),
        .kind = EFFECT_QUERY_RUNS,
        .job = job->name,
        .since_ms = job->health.is_channel ? MAX_OF(schedule->self->wall_ms - READ_CHANNEL_MS, 0) : 0,
        .until_ms = schedule->self->wall_ms,
        .limit = job->health.is_channel ? READ_CHANNEL_COUNT : READ_COUNT};
    begin_reading(schedule, &query);
}

static struct health_reading *find_reading(const struct health *health, uint64_t query)
{
    return FIND_BY(health->readings, health->reading_count, query, &query);
}

bool bulletin_row(struct schedule *schedule, uint64_t query, const struct event_row *row)
{
    const struct health_reading *reading = find_reading(&schedule->causes->health, query);
    struct job *job = reading ? jobs_find(schedule->jobs, reading->job) : NULL;
    if (!job || (row->kind != EVENT_ROW_RESULT && row->kind != EVENT_ROW_VERDICT) ||
        fleet_is_expelled(schedule->fleet, &row->signer))
        return reading != NULL;
    health_note(schedule->causes, row);
    const struct ledger_result *result = &row->is.result;
    struct news news;
    if (job->health.is_channel && !reading->is_recall && row->kind == EVENT_ROW_RESULT &&
        result->status == LEDGER_OK && result->count == 1 && result->occurrence.life == job->life &&
        news_decode(&result->occurrence.cause, &news))
        known_result(&job->known, result, &row->signer);
    return true;
}

bool bulletin_rows_done(struct schedule *schedule, uint64_t query)
{
    struct health *health = &schedule->causes->health;
    const struct health_reading *reading = find_reading(health, query);
    if (!reading)
        return false;
    struct job *job = jobs_find(schedule->jobs, reading->job);
    if (job && reading->is_recall)
        job->health.is_recalled = job->health.is_recalling;
    else if (job)
        job->health.is_read = job->health.is_asked;
    SORTED_REMOVE(health->readings, health->reading_count, (size_t)(reading - health->readings));
    return true;
}

// --- telling ---

static void send_to(struct schedule *schedule, const struct node_id *to, enum message_type type,
                    const struct message_healths *list)
{
    for (size_t at = 0; at < list->count;) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        at += message_healths_encode(list->items + at, list->count - at, &body);
        if (is_self(schedule, to))
            (void)bulletin_received(schedule, to, type, buffer_view(&body));
        else
            (void)links_send(schedule->net, to, type, buffer_view(&body));
    }
}

static void add_hearer(struct schedule *schedule, const struct node_id *id, struct hasher *hasher)
{
    struct health *health = &schedule->causes->health;
    if (!node_id_is_among(id, health->hearers, health->hearer_count))
        *APPEND(health->hearers, health->hearer_count, health->hearer_capacity) = *id;
    hasher_add(hasher, id, sizeof *id);
    hasher_add_u64(hasher, is_self(schedule, id) ? 0 : fleet_generation(schedule->fleet, id));
}

// Who is named first may not have taken the channel yet: it keeps what it hears until then.
static struct hash find_hearers(struct schedule *schedule)
{
    struct health *health = &schedule->causes->health;
    struct hasher hasher;
    hasher_start(&hasher, "katydid-hearers");
    for (size_t i = 0; i < health->channel_count; i++) {
        const struct job *channel = health->channels[i];
        struct owner_rank rank;
        owner_rank(schedule->jobs, channel, NULL, 0, &rank);
        if (rank.count && !rank.nobody_eligible)
            add_hearer(schedule, &rank.nodes[0], &hasher);
        if (channel->tenure.role == TENURE_OWNER)
            add_hearer(schedule, &schedule->self->id, &hasher);
        hasher_add(&hasher, &channel->spec.definition_id, sizeof channel->spec.definition_id);
    }
    return hasher_finish(&hasher);
}

enum { SOON_MS = 5000 }; // who has just begun may not know yet that it is to listen

void bulletin_keep_house(struct schedule *schedule)
{
    struct health *health = &schedule->causes->health;
    health_forget(schedule->causes);
    health->hearer_count = 0;
    if (!health->channel_count)
        return;
    const struct hash digest = find_hearers(schedule);
    bool is_change = !hash_equal(&digest, &health->hearers_digest);
    health->hearers_digest = digest;
    health->is_repeating = is_change || schedule->self->now_ms >= health->repeat_ms;
    if (health->is_repeating)
        health->repeat_ms = schedule->self->now_ms + (is_change ? SOON_MS : HEALTH_REPEAT_MS);
}

// The verdict on a blocked due time is written when it can no longer be caught up, which may be a day later.
static void note_blocked(const struct schedule *schedule, struct job *job)
{
    int64_t due_ms;
    for (size_t i = 0;
         stall_may_settle(schedule, job) && job->stall->status == LEDGER_BLOCKED && i < job->trigger_count;
         i++) {
        const struct trigger_state *slot = &job->triggers[i];
        if (slot->compiled &&
            due_next(slot->compiled, MAX_OF(slot->cursor.decided_ms, job->health.good_ms), &due_ms) &&
            due_ms <= schedule->self->wall_ms)
            health_note_bad(job, LEDGER_BLOCKED, due_ms);
    }
}

bool bulletin_recall(struct schedule *schedule, struct job *job)
{
    struct job_health *own = &job->health;
    if (own->is_recalled && sees_to(job))
        note_blocked(schedule, job);
    if (own->is_recalling || schedule->causes->health.reading_count >= HEALTH_READING_COUNT_MAX)
        return own->is_recalled;
    own->is_recalling = true;
    begin_reading(schedule, &(struct effect_query){.query = query_id_new(schedule->self, QUERY_HEALTH),
                                                   .kind = EFFECT_QUERY_ENDS,
                                                   .job = job->name,
                                                   .target = jobs_target(schedule->jobs, job),
                                                   .until_ms = schedule->self->wall_ms,
                                                   .limit = RECALL_COUNT});
    return false;
}

void bulletin_keep_job(struct schedule *schedule, struct job *job)
{
    struct health *health = &schedule->causes->health;
    struct job_health *own = &job->health;
    if (own->wait_s)
        own->wait_s--;
    if (!sees_to(job))
        own->is_unsaid = own->bad_ms != 0; // for when it comes here
    if (!health->channel_count || !sees_to(job))
        return;
    read_disk(schedule, job);
    note_blocked(schedule, job);
    bool is_news = own->bad_ms > own->good_ms || own->bad_ms > schedule->self->wall_ms - NEWS_FRESH_MS;
    if (!own->bad_ms || !can_speak(job) || !(own->is_unsaid || (health->is_repeating && is_news)))
        return;
    own->is_unsaid = false;
    *APPEND(health->unsent, health->unsent_count, health->unsent_capacity) = health_of(job);
}

void bulletin_send(struct schedule *schedule)
{
    struct health *health = &schedule->causes->health;
    for (size_t i = 0; i < health->hearer_count; i++)
        send_to(schedule, &health->hearers[i], MESSAGE_HEALTH,
                &(struct message_healths){health->unsent, health->unsent_count});
    health->unsent_count = 0;
}

// --- asking, and being told ---

void bulletin_ask(struct schedule *schedule, const struct job *job)
{
    struct message_health asked = health_of(job);
    struct owner_rank rank;
    owner_rank(schedule->jobs, job, NULL, 0, &rank);
    if (rank.count)
        send_to(schedule, &rank.nodes[0], MESSAGE_HEALTH_WANT, &(struct message_healths){&asked, 1});
}

// In the place of the question.
static void answer(struct schedule *schedule, const struct node_id *to, struct message_healths *list)
{
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++) {
        const struct job *job = jobs_find(schedule->jobs, list->items[i].job);
        if (job && can_speak(job))
            list->items[count++] = health_of(job);
    }
    list->count = count;
    send_to(schedule, to, MESSAGE_HEALTH, list);
}

bool bulletin_received(struct schedule *schedule, const struct node_id *from, enum message_type type,
                       struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_healths list = {0};
    bool is_well_formed = message_healths_decode(body, &arena, &list) == 0;
    if (type == MESSAGE_HEALTH_WANT)
        answer(schedule, from, &list);
    else
        for (size_t i = 0; i < list.count; i++)
            health_hear(schedule->causes, from, &list.items[i]);
    return is_well_formed;
}
