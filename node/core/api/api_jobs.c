#include "node/core/api/api.h"

#include "crdt/table_job.h"
#include "crdt/table_record.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/text/job_text.h"
#include "node/core/client/answer.h"
#include "node/core/intake/ask.h"
#include "node/core/job/blackout.h"
#include "node/core/job/fixed_delay.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/ledger/streak.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/self.h"
#include "proto/reason.h"

#include <string.h>

enum {
    ANSWER_LIST_MAX = 64,      // conflicts or pauses shown of one job
    ANSWER_BLACKOUT_MAX = 100, // blackouts that are looked past
};

// The next due time that no blackout holds.
static bool next_of_slot(const struct trigger_state *slot, int64_t after_ms, int64_t *ret_due_ms)
{
    for (int i = 0; slot->compiled && i < ANSWER_BLACKOUT_MAX; i++) {
        if (!due_next(slot->compiled, after_ms, ret_due_ms))
            return false;
        int64_t end_ms = blackout_end_ms(slot->compiled, *ret_due_ms);
        if (!end_ms)
            return true;
        after_ms = end_ms - 1;
    }
    return false;
}

// Of a period that counts from the end of a run only the next is known: that too may be overdue.
static int64_t due_after_ms(const struct api *api, const struct job *job, int64_t after_ms, bool is_first)
{
    int64_t next_ms = 0;
    for (size_t i = 0; i < job->trigger_count; i++) {
        const struct trigger_state *slot = &job->triggers[i];
        int64_t due_ms;
        bool has_one = fixed_delay_is(slot) ? fixed_delay_due_ms(api->jobs, job, slot, &due_ms) &&
                                                  (is_first || due_ms > after_ms)
                                            : next_of_slot(slot, after_ms, &due_ms);
        if (has_one && (!next_ms || due_ms < next_ms))
            next_ms = due_ms;
    }
    return next_ms;
}

int64_t api_job_next_ms(const struct api *api, const struct job *job)
{
    return due_after_ms(api, job, api->self->wall_ms, true);
}

// The names of the keepers; returns that of the owner, "" where there is none.
static const char *name_rank(struct api *api, const struct owner_rank *rank,
                             const char *keepers[OWNER_KEEPER_COUNT])
{
    for (size_t i = 0; i < rank->count; i++)
        keepers[i] = fleet_node_name(api->fleet, &rank->nodes[i]);
    return rank->count && !rank->nobody_eligible ? keepers[0] : "";
}

// As whoever sees to it says: this node, or those that were asked just now.
static struct jobs_last last_of(const struct job *job)
{
    bool is_told = job->reported.last.due_ms && job->tenure.role != TENURE_OWNER;
    bool is_worse = job->spec.is_per_node && jobs_went_wrong(&job->reported.last) &&
                    !jobs_went_wrong(&job->outcomes.last);
    return is_told || is_worse ? job->reported.last : job->outcomes.last;
}

struct signed_records { // of a job, beside its definition
    struct bytes conflicts[ANSWER_LIST_MAX], pauses[ANSWER_LIST_MAX];
};

// What operators signed of a job: its definition, and where there is room for them, conflicts and pauses.
static struct control_reply signed_of(const struct job *job, struct signed_records *room)
{
    struct control_reply reply = {.kind = CONTROL_REPLY_JOB};
    struct control_job *out = &reply.is.job;
    *out = (struct control_job){.job = job->name,
                                .life = job->life,
                                .version = job->row->active->version,
                                .paused = job->spec.is_paused,
                                .definition = table_record_bytes(job->row->active),
                                .conflicts = room ? room->conflicts : NULL,
                                .pauses = room ? room->pauses : NULL};
    for (const struct table_record *record = NULL; room && out->conflict_count < ANSWER_LIST_MAX &&
                                                   (record = table_job_next_conflict(job->row, record));)
        room->conflicts[out->conflict_count++] = table_record_bytes(record);
    for (const struct table_record *record = NULL;
         room && out->pause_count < ANSWER_LIST_MAX && (record = table_job_next_pause(job->row, record));)
        room->pauses[out->pause_count++] = table_record_bytes(record);
    for (const struct table_record *record = NULL; (record = table_job_next_conflict(job->row, record));)
        out->conflict_total++;
    return reply;
}

// As its owner knows it, who was asked just now. NULL: none.
static const char *trouble_at_owner(const struct api *api, const struct job *job)
{
    bool is_fresh =
        job->reported.received_ms + ASK_PATIENCE_MS >= api->self->now_ms && job->tenure.role != TENURE_OWNER;
    return is_fresh ? job->reported.trouble : jobs_trouble(job);
}

struct api_job_state api_job_state(const struct api *api, const struct job *job)
{
    // Only its owner knows that it has paused itself, or is too old for it.
    const char *told = trouble_at_owner(api, job),
               *pause = reason_code(told) == REASON_SELF_PAUSED ? told : NULL;
    const char *trouble = pause ? pause : jobs_complaint(api->jobs, job);
    const struct jobs_last last = last_of(job);
    if (!trouble && reason_code(told) == REASON_JOB_DENIED)
        trouble = told;
    return (struct api_job_state){.trouble = trouble,
                                  .is_paused = job->spec.is_paused || pause,
                                  .needs_person =
                                      trouble || (jobs_went_wrong(&last) && !job->spec.is_paused)};
}

// What no reply has room for is cut off.
static const char *text_in(struct buffer *words)
{
    char *text = (char *)words->data;
    if (words->size > LIMIT_TEXT_SIZE_MAX) {
        text[LIMIT_TEXT_SIZE_MAX] = '\0';
        name_trim(text);
    }
    return text;
}

// The agent knows no reader's zone: instants are told in that of the job.
static void word_job(const struct api *api, const struct job *job, struct buffer *when, struct buffer *where)
{
    const struct definition *definition = jobs_definition(api->jobs, job);
    const struct zones_item *known = zones_find_item(&api->self->zones, definition->zone);
    struct job_text_reader reader = {zone_utc(), "UTC", api->self->wall_ms, true};
    if (known && known->zone)
        reader = (struct job_text_reader){known->zone, known->name, api->self->wall_ms, true};
    job_text_when(definition, &reader, when);
    job_text_where(definition, where);
}

// Completes what signed_of has begun.
static void reply_job(struct api *api, uint64_t client, const struct job *job, struct control_reply reply)
{
    const struct api_job_state state = api_job_state(api, job);
    const struct jobs_last last = last_of(job);
    const char *keepers[OWNER_KEEPER_COUNT] = {0};
    struct control_job *out = &reply.is.job;
    CLEANUP(buffer_deinit) struct buffer when = {0}, where = {0};
    struct owner_rank rank;
    const struct reason blackout = blackout_explain(job, api->self->wall_ms);
    owner_rank(api->jobs, job, NULL, 0, &rank);
    word_job(api, job, &when, &where);
    out->paused = state.is_paused;
    out->running = job->run_count > 0;
    out->owner = name_rank(api, &rank, keepers);
    out->keepers = keepers;
    out->keeper_count = rank.count;
    out->next_ms = api_job_next_ms(api, job);
    out->last_due_ms = last.due_ms;
    out->last_status = last.status;
    out->problem = state.trouble ? state.trouble : blackout.packed;
    out->needs_person = state.needs_person;
    out->when = text_in(&when);
    out->where = text_in(&where);
    answer_reply(api->answers, client, &reply);
}

void api_job_reply(struct api *api, uint64_t client, const struct job *job)
{
    reply_job(api, client, job, signed_of(job, NULL));
}

static struct job *find_or_refuse(struct api *api, uint64_t client, const char *name)
{
    struct job *job = jobs_find(api->jobs, name);
    if (job && job->row)
        return job;
    const struct table_job *row = jobs_row(api->jobs, name);
    if (row && row->life && row->life % 2 == 0)
        answer_last(api->answers, client, 4, "%s was deleted; `katydid runs %s` shows its history",
                    name_short_job(name), name_short_job(name));
    else
        api_refuse_job(api, client, name);
    return NULL;
}

// A deleted name is not found, but who defines it anew has to begin above its even life.
static void reply_dead_life(struct api *api, uint64_t client, const char *name)
{
    const struct table_job *row = jobs_row(api->jobs, name);
    if (!row || row->life == 0 || row->life % 2)
        return;
    struct control_reply reply = {.kind = CONTROL_REPLY_JOB, .is.job = {.job = name, .life = row->life}};
    answer_reply(api->answers, client, &reply);
}

void api_job_changed_reply(struct api *api, uint64_t client, const char *name)
{
    const struct job *job = jobs_find(api->jobs, name);
    if (!job || !job->row) {
        reply_dead_life(api, client, name);
        return;
    }
    struct control_reply reply = signed_of(job, NULL);
    reply.is.job.definition = (struct bytes){0};
    answer_reply(api->answers, client, &reply);
}

// Somebody is about to change them and does not care whose they are or how they went.
static void reply_named(struct api *api, uint64_t client, const struct control_request *request)
{
    struct signed_records room;
    for (size_t i = 0; i < request->name_count; i++) {
        const struct job *job = jobs_find(api->jobs, request->names[i]);
        if (!job || !job->row) {
            reply_dead_life(api, client, request->names[i]);
            continue;
        }
        struct control_reply reply = signed_of(job, &room);
        answer_reply(api->answers, client, &reply);
    }
    answer_last(api->answers, client, 0, "%s", "");
}

void api_jobs(struct api *api, uint64_t client, const struct control_request *request)
{
    if (request->name_count)
        reply_named(api, client, request);
    else
        api_list_jobs(api, client, request);
}

void api_job(struct api *api, uint64_t client, const struct control_request *request)
{
    const struct job *known = jobs_find(api->jobs, request->job);
    if (!known || !known->row)
        reply_dead_life(api, client, request->job);
    if (find_or_refuse(api, client, request->job))
        api_ask_latest(api, answer_new(api->answers, client, request));
}

static void reply_whole(struct api *api, uint64_t client, const struct job *job)
{
    struct signed_records room;
    struct control_reply reply = signed_of(job, &room);
    int64_t times_ms[CONTROL_NEXT_TIME_COUNT];
    size_t count = 0;
    for (int64_t due_ms = api_job_next_ms(api, job); due_ms && count < COUNT_OF(times_ms);
         due_ms = due_after_ms(api, job, MAX_OF(due_ms, api->self->wall_ms), false))
        times_ms[count++] = due_ms;
    reply.is.job.next_times_ms = times_ms;
    reply.is.job.next_time_count = count;
    reply_job(api, client, job, reply);
}

void api_job_done(struct api *api, struct answer *answer)
{
    struct job *job = find_or_refuse(api, answer->client, answer->job);
    if (job) {
        reply_whole(api, answer->client, job);
        answer_last(api->answers, answer->client, 0, "%s", "");
    }
    answer_end(api->answers, answer);
}

void api_owner_reply(struct api *api, uint64_t client, const struct job *job, const struct owner_rank *rank)
{
    const char *keepers[OWNER_KEEPER_COUNT] = {0};
    struct control_reply reply = {.kind = CONTROL_REPLY_OWNER,
                                  .is.owner = {.job = job->name,
                                               .owner = name_rank(api, rank, keepers),
                                               .keepers = keepers,
                                               .keeper_count = rank->count,
                                               .is_each = job->spec.is_per_node}};
    answer_reply(api->answers, client, &reply);
}

void api_owner(struct api *api, uint64_t client, const struct control_request *request)
{
    struct node_id without[CONTROL_NAME_COUNT_MAX];
    struct owner_rank rank;
    if (!request->job[0]) {
        api_list_heirs(api, client, request);
        return;
    }
    struct job *job = find_or_refuse(api, client, request->job);
    if (!job || !api_find_nodes(api, client, request, without))
        return;
    owner_rank(api->jobs, job, without, request->name_count, &rank);
    api_owner_reply(api, client, job, &rank);
    answer_last(api->answers, client, 0, "%s", "");
}
