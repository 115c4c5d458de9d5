// api_metrics.c - the meters of all nodes, and how each job fares.
//
// Each node is asked for page after page (intake/readout.h), this one like the others, and few in a step. A
// meter is passed on as it comes; what is told of jobs is merged, and listed in the end. Nodes speak
// unsigned: nothing is decided by it.
#include "node/core/api/api.h"

#include "crdt/directory_node.h"
#include "node/core/client/answer.h"
#include "node/core/intake/ask.h"
#include "node/core/intake/readout.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/query_id.h"
#include "node/core/self/self.h"

#include <stdio.h>
#include <string.h>

enum {
    STEP_ASK_COUNT = 4,     // each may open a link
    STEP_REPLY_COUNT = 128, // nodes that did not answer, and jobs
    AGAIN_MS = 10,          // for a node that waits for its disk
    LONGEST_MS = 8000,      // Prometheus gives up after ten seconds
    AHEAD_MS = 60 * 1000,   // by which clocks that are trusted may differ
};

static bool is_self(const struct api *api, const struct node_id *id)
{
    return node_id_equal(id, &api->self->id);
}

static bool is_here(enum fleet_state state)
{
    return state == FLEET_ALIVE || state == FLEET_SUSPECT;
}

// A name stands for one node, the last that got it.
static bool is_listed(const struct api *api, const struct directory_node *node)
{
    return !node->is_revoked && !node->has_lost_name && !fleet_is_history(api->fleet, node) &&
           fleet_state_of(api->fleet, &node->id) != FLEET_LEFT;
}

void api_metrics(struct api *api, uint64_t client, const struct control_request *request)
{
    struct answer *answer = answer_new(api->answers, client, request);
    struct answer_metering *metering = &answer->metering;
    metering->has_jobs = !request->without_jobs;
    metering->end_ms = api->self->now_ms + LONGEST_MS;
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));) {
        bool is_own = is_self(api, &node->id);
        if (request->local ? !is_own : !is_listed(api, node))
            continue;
        bool can_tell = is_own || is_here(fleet_state_of(api->fleet, &node->id));
        *APPEND(metering->sources, metering->source_count, metering->source_capacity) =
            (struct answer_source){.node = node->id, .ask_ms = can_tell ? api->self->now_ms : UINT64_MAX};
    }
    answer->stage = ANSWER_METERING;
    answer->query = query_id_new(api->self, QUERY_API);
    answer->waiting = 1; // api_metrics_more, which alone says when all is said
    answer->poll_ms = api->self->now_ms;
}

// --- what is told ---

// The index of a job that is deleted meanwhile goes to another. FNV-1a.
static uint32_t tag_of(const struct job *job)
{
    uint32_t tag = 2166136261u ^ (uint32_t)job->life;
    for (const char *at = job->name; *at; at++)
        tag = (tag ^ (uint8_t)*at) * 16777619u;
    return tag | 1;
}

static struct answer_standing *standing_of(struct api *api, struct answer_metering *metering,
                                           const struct job *job)
{
    if (!metering->standings) {
        metering->standing_count = api->jobs->index_count;
        metering->standings = base_alloc(metering->standing_count, sizeof *metering->standings);
    }
    if (job->index >= metering->standing_count)
        return NULL;
    struct answer_standing *standing = &metering->standings[job->index];
    const uint32_t tag = tag_of(job);
    if (standing->tag != tag)
        *standing = (struct answer_standing){.tag = tag};
    return standing;
}

// All speak of the same due times, and the latest counts; unless each node has its own.
static void merge(struct api *api, struct answer_metering *metering, const struct message_health *told)
{
    const struct job *job = jobs_find(api->jobs, told->job);
    bool can_be =
        MAX_OF(told->good_ms, told->bad_ms) <= api->self->wall_ms + AHEAD_MS || !clock_is_sure(api->self);
    struct answer_standing *standing =
        job && job->row && job->life == told->life && can_be ? standing_of(api, metering, job) : NULL;
    if (!standing)
        return;
    if (told->bad_ms > standing->bad_ms) {
        standing->bad_ms = told->bad_ms;
        standing->status = (uint8_t)told->status;
    }
    if (!job->spec.is_per_node) {
        standing->good_ms = MAX_OF(standing->good_ms, told->good_ms);
        standing->failing_count = standing->bad_ms > standing->good_ms;
        return;
    }
    if (told->bad_ms > told->good_ms && standing->failing_count < metering->source_count)
        standing->failing_count++;
    if (told->good_ms && (!standing->good_ms || told->good_ms < standing->good_ms))
        standing->good_ms = told->good_ms;
}

// Who a node is, and whether it is there, it does not say itself.
static void reply_meter(struct api *api, const struct answer *answer, const struct answer_source *source,
                        const struct control_meter *meter)
{
    const struct directory_node *node = directory_find(&api->self->directory, &source->node);
    struct control_reply reply = {.kind = CONTROL_REPLY_METER, .is.meter = *meter};
    struct control_member member;
    char address[ADDRESS_TEXT_ROOM];
    if (!node)
        return;
    fleet_show_member(api->fleet, node, &member, address);
    reply.is.meter.node = member.name;
    reply.is.meter.state = member.state;
    reply.is.meter.version = member.version;
    reply.is.meter.answered = source->has_answered;
    answer_reply(api->answers, answer->client, &reply);
}

// Schedules the request for the next page. A node whose pages do not advance is not queried again.
static void request_next_page(struct api *api, struct answer_source *source, const char *last_job)
{
    if (last_job[0] && strcmp(last_job, source->after) <= 0)
        return;
    if (last_job[0])
        memcpy(source->after, last_job, sizeof source->after);
    source->ask_ms = api->self->now_ms + (last_job[0] ? 0 : AGAIN_MS);
}

// After an invalid page the node is not queried again and counts as not having answered.
static void take_page(struct api *api, struct answer *answer, struct answer_source *source,
                      const struct message_metrics *page)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply last;
    const bool is_last = page->meter.size != 0;
    const bool is_valid =
        page->jobs.count <= READOUT_JOB_COUNT &&
        (!is_last || (!control_reply_decode(page->meter, &arena, &last) && last.kind == CONTROL_REPLY_METER));
    for (size_t i = 0; is_valid && answer->metering.has_jobs && i < page->jobs.count; i++)
        merge(api, &answer->metering, &page->jobs.items[i]);
    source->has_answered = is_valid && is_last;
    if (source->has_answered)
        reply_meter(api, answer, source, &last.is.meter);
    else if (is_valid)
        request_next_page(api, source, page->last_job);
}

void api_metrics_told(struct api *api, struct answer *answer, const struct message_metrics *page,
                      const struct node_id *from)
{
    for (size_t i = 0; i < answer->metering.source_count; i++)
        if (node_id_equal(&answer->metering.sources[i].node, from))
            take_page(api, answer, &answer->metering.sources[i], page);
    answer->poll_ms = api->self->now_ms;
}

// --- asking ---

static void ask_self(struct api *api, struct answer *answer, struct answer_source *source, const char *after)
{
    struct message_metrics page;
    readout_page(api->intake, after, &page);
    take_page(api, answer, source, &page);
    readout_page_deinit(&page);
}

// When time runs out its meter is asked for alone: the other keepers may have told of its jobs.
static void ask(struct api *api, struct answer *answer, struct answer_source *source)
{
    bool is_late = api->self->now_ms + ASK_PATIENCE_MS >= answer->metering.end_ms;
    const char *after = answer->metering.has_jobs && !is_late ? source->after : NULL;
    if (answer->metering.has_jobs && is_late)
        answer_unreachable(answer, fleet_node_name(api->fleet, &source->node));
    source->ask_ms = UINT64_MAX;
    answer->deadline_ms = MIN_OF(api->self->now_ms + ASK_PATIENCE_MS, answer->metering.end_ms);
    if (is_self(api, &source->node))
        ask_self(api, answer, source, after);
    else
        answer->waiting += ask_readout(api->intake, answer, &source->node, after);
}

// In turn, so that none is left out for one that has much to tell.
void api_metrics_more(struct api *api, struct answer *answer)
{
    struct answer_metering *metering = &answer->metering;
    const uint64_t now_ms = api->self->now_ms;
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0, asked = 0, first = metering->turn;
         now_ms < metering->end_ms && i < metering->source_count; i++) {
        struct answer_source *source = &metering->sources[(first + i) % metering->source_count];
        if (source->ask_ms <= now_ms && asked < STEP_ASK_COUNT) {
            ask(api, answer, source);
            asked++;
            metering->turn = (first + i + 1) % metering->source_count;
        }
        next_ms = MIN_OF(next_ms, source->ask_ms);
    }
    answer->poll_ms = MAX_OF(MIN_OF(next_ms, now_ms + AGAIN_MS), now_ms);
    if (next_ms != UINT64_MAX || answer->waiting > 1)
        return;
    answer->query = 0;
    answer->job[0] = 0;
    answer->stage = ANSWER_METERED;
    answer->poll_ms = now_ms;
}

// --- the end ---

static void reply_standing(struct api *api, const struct answer *answer, const struct job *job)
{
    const struct answer_metering *metering = &answer->metering;
    const struct answer_standing *told =
        job->index < metering->standing_count ? &metering->standings[job->index] : NULL;
    struct control_reply reply = {.kind = CONTROL_REPLY_STANDING,
                                  .is.standing = {.job = job->name, .paused = job->spec.is_paused}};
    struct control_standing *out = &reply.is.standing;
    out->known = told && told->tag == tag_of(job);
    if (out->known) {
        out->failing = told->failing_count;
        out->last_success_ms = told->good_ms;
        out->last_failure_ms = told->bad_ms;
        out->last_failure = (enum ledger_status)told->status;
    }
    if (out->known || !answer->local)
        answer_reply(api->answers, answer->client, &reply);
}

// False: there are more. The answer keeps the name of the last.
static bool list_jobs(struct api *api, struct answer *answer)
{
    size_t at = jobs_count_up_to(api->jobs, answer->job);
    for (size_t end = MIN_OF(at + STEP_REPLY_COUNT, api->jobs->count); at < end; at++)
        if (api->jobs->items[at]->row)
            reply_standing(api, answer, api->jobs->items[at]);
    if (at < api->jobs->count)
        snprintf(answer->job, sizeof answer->job, "%s", api->jobs->items[at - 1]->name);
    return at == api->jobs->count;
}

void api_metrics_list(struct api *api, struct answer *answer)
{
    struct answer_metering *metering = &answer->metering;
    for (size_t i = 0; metering->source_count && i < STEP_REPLY_COUNT; i++) {
        const struct answer_source *source = &metering->sources[--metering->source_count];
        if (source->has_answered)
            continue;
        reply_meter(api, answer, source, &(struct control_meter){0});
        answer_unreachable(answer, fleet_node_name(api->fleet, &source->node));
    }
    if (!metering->source_count && (!metering->has_jobs || list_jobs(api, answer)))
        answer_finish_anyway(api->answers, answer);
    else
        answer->poll_ms = api->self->now_ms;
}
