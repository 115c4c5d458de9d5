// api_list.c - filtered job listings, computed incrementally over several steps.
//
// Cheap filters run first, and the owner ranking is computed only for jobs that are sent. Jobs can be added
// or removed between steps, so the position is saved as a job name rather than an index.
#include "node/core/requests/api/api.h"

#include "crdt/directory_node.h"
#include "crdt/table_job_merge.h"
#include "node/calendar/ascii.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/requests/ingest/ingest.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <string.h>

// Estimated CPU costs, used to limit the work per event-loop step. The unit is the cost of computing one hash
// when choosing a job's owner (job/owner_ranking.h).
enum {
    LIST_NEXT_SCORES = 8,   // cost of computing a due time
    LIST_REPLY_SCORES = 24, // cost of decoding, describing and encoding a job
};

struct step {
    struct api *api;
    struct answer *answer;
    struct answer_list *list;
    // The nodes whose jobs the client asked for, without those that cannot own jobs at present.
    const struct owner_view_node *owners[CONTROL_NAME_COUNT_MAX];
    size_t owner_count;
};

static struct answer *list_new(struct api *api, uint64_t client, const struct control_request *request,
                               const struct node_id *owners, size_t owner_count)
{
    struct answer *answer = answer_new(api->answers, client, request);
    struct answer_list *list = answer->list = base_alloc(1, sizeof *list);
    *list =
        (struct answer_list){.failed = request->failed,
                             .conflicts = request->conflicts,
                             .paused = request->paused,
                             .graph = request->graph,
                             .owners = owner_count ? base_copy(owners, owner_count * sizeof *owners) : NULL,
                             .owner_count = owner_count};
    // Ask peers about all jobs, even if the client wants only failed ones, to keep the latest outcomes
    // current. An overview shows none of a healthy job.
    answer->failed = answer->is_overview = request->overview;
    for (size_t i = 0; i < COUNT_OF(list->next_ms); i++)
        list->next_ms[i] = INT64_MAX;
    snprintf(list->after, sizeof list->after, "%s", request->after ? request->after : "");
    for (size_t i = 0; request->search && request->search[i] && i + 1 < sizeof list->search; i++)
        list->search[i] = ascii_upper(request->search[i]);
    return answer;
}

void api_list_jobs(struct api *api, uint64_t client, const struct control_request *request)
{
    const struct control_request named = {.names = &request->node,
                                          .name_count = request->node && request->node[0]};
    struct node_id owner;
    if (api_find_nodes(api, client, &named, &owner))
        (request->owner_only ? api_list_more : api_query_latest)(
            api, list_new(api, client, request, &owner, named.name_count));
}

void api_list_successors(struct api *api, uint64_t client, const struct control_request *request)
{
    struct node_id dead[CONTROL_NAME_COUNT_MAX];
    if (!request->name_count)
        answer_last(api->answers, client, 2, "specify a job or at least one node");
    else if (api_find_nodes(api, client, request, dead))
        api_list_more(api, list_new(api, client, request, dead, request->name_count));
}

// Returns true if the job's displayed name contains `search`. The full name is not used, because "main" would
// then match every job in the default namespace.
static bool matches_search(const struct job *job, const char *search)
{
    const char *name = strchr(search, '/') ? job->name : name_short_job(job->name);
    for (; *name; name++)
        if (ascii_begins_with(name, search))
            return true;
    return false;
}

static bool matches_owner(const struct step *step, const struct job *job)
{
    for (size_t i = 0; i < step->owner_count; i++)
        if (owner_is(step->api->jobs, job, step->owners[i]))
            return true;
    return !step->list->owner_count;
}

static bool is_in_graph(const struct step *step, const struct job *job)
{
    return job->spec.has_dependencies || completions_is_upstream(step->api->ingest->sources, job->name, true);
}

static bool is_below_limit(const struct step *step)
{
    return !step->answer->limit || step->list->sent_count < step->answer->limit;
}

static bool is_on_page(const struct step *step, const struct job *job)
{
    return is_below_limit(step) && strcmp(job->name, step->list->after) > 0;
}

static void send_job(struct step *step, const struct job *job)
{
    step->list->sent_count++;
    step->api->self->effort.scores += LIST_REPLY_SCORES;
    if (!api_query_last_run(step->api, step->answer, job))
        api_job_reply(step->api, step->answer, job);
}

static bool awaits_last_run(const struct step *step)
{
    return step->answer->last_run.job[0];
}

// Sends the job whose last run has been looked up, unless it was deleted in the meantime.
static void send_awaited_job(struct step *step)
{
    const struct job *job = jobs_find(step->api->jobs, step->answer->last_run.job);
    if (job && job->row)
        api_job_reply(step->api, step->answer, job);
    step->answer->last_run.job[0] = '\0';
}

static struct api_job_state state_of(const struct step *step, const struct job *job)
{
    return api_job_state(step->api, job, step->answer->health_query);
}

static void filter_by_due(struct step *step, const struct job *job)
{
    int64_t next_ms = state_of(step, job).is_paused ? 0 : api_job_next_ms(step->api, job);
    step->api->self->effort.scores += LIST_NEXT_SCORES;
    if (!next_ms || next_ms > step->answer->at_ms)
        return;
    step->list->tally.match_count++;
    if (is_on_page(step, job))
        heap_set(&step->list->soonest, job->index, next_ms);
}

// Adds the job's due time to the earliest ones found so far. Returns false if it is not among them.
static bool add_next(struct step *step, const struct job *job)
{
    int64_t *next_ms = step->list->next_ms;
    const int64_t due_ms = api_job_next_ms(step->api, job);
    size_t at = CONTROL_OVERVIEW_NEXT_COUNT - 1;
    struct owner_rank rank;
    step->api->self->effort.scores += LIST_NEXT_SCORES;
    if (!due_ms || due_ms >= next_ms[at])
        return false;
    owner_rank(step->api->jobs, job, NULL, 0, &rank);
    if (!rank.count || rank.none_eligible)
        return false;
    for (; at > 0 && next_ms[at - 1] > due_ms; at--)
        next_ms[at] = next_ms[at - 1];
    next_ms[at] = due_ms;
    return true;
}

static void filter_overview(struct step *step, const struct job *job)
{
    const struct api_job_state state = state_of(step, job);
    const bool is_next = !state.is_paused && add_next(step, job);
    if (is_next || health_is_bad(state.health.summary.state) || state.health.summary.retry_ms)
        send_job(step, job);
}

// Returns the first position from `at` on whose job has to be examined. An overview passes over the quiet
// jobs that are due too late for it.
static size_t next_candidate(const struct step *step, size_t at)
{
    const struct jobs *jobs = step->api->jobs;
    const int64_t last_ms = step->list->next_ms[CONTROL_OVERVIEW_NEXT_COUNT - 1];
    while (step->answer->is_overview && at < jobs->count && jobs_is_quiet(jobs, jobs->items[at]) &&
           jobs->items[at]->quiet_until_ms >= last_ms)
        at++;
    return at;
}

static void filter_job(struct step *step, const struct job *job)
{
    struct answer_list *list = step->list;
    if (!matches_search(job, list->search) || (list->conflicts && !table_job_next_conflict(job->row, NULL)) ||
        (list->failed && !health_is_bad(state_of(step, job).health.summary.state)) ||
        (list->paused && !state_of(step, job).is_paused) || (list->graph && !is_in_graph(step, job)) ||
        !matches_owner(step, job))
        return;
    if (step->answer->is_overview) {
        filter_overview(step, job);
        return;
    }
    if (step->answer->at_ms) {
        filter_by_due(step, job);
        return;
    }
    list->tally.match_count++;
    if (is_on_page(step, job))
        send_job(step, job);
}

// Returns true if a job that runs on every node has an online node besides those that are assumed to fail.
// Its ranking cannot tell, because that leaves out workers.
static bool has_other_node(const struct step *step, const struct job *job)
{
    for (const struct directory_node *node = NULL; (node = jobs_next_node(step->api->jobs, job, node));)
        if (fleet_is_counted(step->api->fleet, &node->id) &&
            !node_id_is_among(&node->id, step->list->owners, step->list->owner_count))
            return true;
    return false;
}

static void filter_successor(struct step *step, const struct job *job)
{
    struct answer_list *list = step->list;
    struct owner_rank rank;
    if (!matches_owner(step, job))
        return;
    owner_rank(step->api->jobs, job, list->owners, list->owner_count, &rank);
    const bool is_orphan = job->spec.is_per_node ? !has_other_node(step, job) : rank.none_eligible;
    list->tally.orphan_count += is_orphan;
    if (list->failed && !is_orphan)
        return;
    list->tally.match_count++;
    if (!is_on_page(step, job))
        return;
    list->sent_count++;
    api_owner_reply(step->api, step->answer->client, job, &rank);
}

static uint64_t work_of(const struct api *api)
{
    return api->self->effort.scores + api->self->effort.calendar_steps;
}

// Filters jobs until the step's work counter reaches `budget`. Returns false if jobs remain.
static bool scan_jobs(struct step *step, uint64_t budget)
{
    const struct jobs *jobs = step->api->jobs;
    uint64_t *scores = &step->api->self->effort.scores;
    size_t at = jobs_count_up_to(jobs, step->list->last);
    for (; at < jobs->count && work_of(step->api) < budget && !awaits_last_run(step);
         at = next_candidate(step, at + 1), *scores += OWNER_JOB_SCORES) {
        if (!jobs->items[at]->row || transient_is_job(jobs->items[at]->name))
            continue;
        step->list->tally.job_count++;
        (step->answer->kind == CONTROL_OWNER ? filter_successor : filter_job)(step, jobs->items[at]);
    }
    if (at)
        snprintf(step->list->last, sizeof step->list->last, "%s", jobs->items[at - 1]->name);
    return at == jobs->count;
}

static bool send_soonest(struct step *step, uint64_t budget)
{
    const struct jobs *jobs = step->api->jobs;
    struct heap_entry first;
    while (is_below_limit(step) && heap_first(&step->list->soonest, &first)) {
        const struct job *job = first.index < jobs->index_count ? jobs->by_index[first.index] : NULL;
        if (work_of(step->api) >= budget || awaits_last_run(step))
            return false;
        heap_remove(&step->list->soonest, first.index);
        if (job && job->row)
            send_job(step, job);
    }
    return true;
}

void api_list_more(struct api *api, struct answer *answer)
{
    struct step step = {.api = api, .answer = answer, .list = answer->list};
    const struct owner_view *view = owner_view_get(api->jobs);
    uint64_t budget = work_of(api) + OWNER_STEP_SCORES;
    for (size_t i = 0; i < view->count && step.owner_count < COUNT_OF(step.owners); i++)
        if (node_id_is_among(&view->nodes[i].rank.id, step.list->owners, step.list->owner_count))
            step.owners[step.owner_count++] = &view->nodes[i];
    if (awaits_last_run(&step))
        send_awaited_job(&step);
    const bool is_complete = scan_jobs(&step, budget) && send_soonest(&step, budget);
    if (awaits_last_run(&step))
        return;
    if (!is_complete) {
        answer->stage = ANSWER_LISTING;
        answer_continue_at(api->answers, answer, api->self->now_ms);
        return;
    }
    if (answer->limit || answer->kind == CONTROL_OWNER)
        answer_reply(api->answers, answer->client,
                     &(struct control_reply){.kind = CONTROL_REPLY_TALLY, .is.tally = step.list->tally});
    answer_finish_anyway(api->answers, answer);
}
