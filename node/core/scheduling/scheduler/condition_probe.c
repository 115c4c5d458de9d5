#include "node/core/scheduling/scheduler/condition_probe.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/start_time_jitter.h"
#include "node/core/scheduling/scheduler/condition_wait.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/message.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

#define MODULE condition_probe

enum {
    RETURNED_MS = 15 * 1000, // for which a node that has given an attempt back is not asked about it
    MARGIN_MS = 1500,        // before the wait ends, for the best node to record the skip
    FRESH_MS = 5000,         // for which a yes counts, and after which an abandoned round ends

    SLOT_MS = 10,
};

bool probe_lacks_slot(const struct schedule *schedule, const struct job *job)
{
    return placement_is_any(job) &&
           !queue_count_free(&schedule->jobs->queue, &jobs_definition(schedule->jobs, job)->demand);
}

int64_t condition_replaced_ms(const struct schedule *schedule, const struct job *job,
                              const struct attempts_key *key, int64_t ready_ms)
{
    enum definition_busy busy = jobs_definition(schedule->jobs, job)->busy;
    struct attempts_key next = *key;
    bool is_of_calendar = run_kind_of_key(&next) == RUN_CALENDAR &&
                          jobs_find_trigger(job, next.schedule_version, next.trigger) &&
                          job->triggers[next.trigger].compiled;
    if (!is_of_calendar || busy == DEFINITION_BUSY_QUEUE || busy == DEFINITION_BUSY_ALLOW ||
        !due_next(job->triggers[next.trigger].compiled, key->due_ms, &next.due_ms))
        return INT64_MAX;
    int64_t next_ms = start_time_first_ms(schedule->jobs, job, &next, next.due_ms);
    // The next due time ends the wait only if it comes after this attempt became ready. For a catch-up run it
    // may have passed before that.
    return next_ms > ready_ms ? next_ms : INT64_MAX;
}

int64_t condition_pause_ms(int64_t waited_ms)
{
    return MIN_OF(MAX_OF(waited_ms / 10, CONDITION_POLL_MS_MIN), CONDITION_POLL_MS_MAX);
}

struct job_probes {
    uint64_t used_ms;   // monotonic
    uint64_t resume_ms; // monotonic; until then, or until an answer, one task waits for all
    size_t count;
    struct probe {
        struct node_id node;
        enum { PROBE_ASKED, PROBE_HOLDS, PROBE_FAILS } state;
        int64_t at_ms, sent_ms; // Unix times of that state, and of the last request
    } items[];
};

static struct probe *find_probe(const struct job *job, const struct node_id *node)
{
    return job->probes ? FIND_BY(job->probes->items, job->probes->count, node, node) : NULL;
}

static struct probe *put_probe(struct job *job, struct probe probe)
{
    struct probe *found = find_probe(job, &probe.node);
    if (!found) {
        const size_t count = job->probes ? job->probes->count : 0;
        struct job_probes *probes = base_alloc(1, sizeof *probes + (count + 1) * sizeof probe);
        if (job->probes)
            memcpy(probes, job->probes, sizeof *probes + count * sizeof probe);
        free(job->probes);
        OWN(job, probes) = probes;
        probes->count = count + 1;
        found = &probes->items[count];
    }
    *found = probe;
    return found;
}

static void end_round(struct job *job)
{
    free(job->probes);
    OWN(job, probes) = NULL;
}

static int64_t ready_ms_of(const struct jobs_pending *pending)
{
    return pending->progress.hold ? pending->progress.ready_ms : pending->start_ms;
}

// Returns the time between two rounds. A slot is cheaper to ask for than a condition, and changes faster.
static int64_t pause_ms(const struct schedule *schedule, const struct job *job,
                        const struct jobs_pending *pending)
{
    const int64_t waited_ms = MAX_OF(schedule->self->wall_ms - ready_ms_of(pending), 0),
                  slow_ms = condition_pause_ms(waited_ms);
    return jobs_definition(schedule->jobs, job)->when.count
               ? slow_ms
               : MIN_OF(SLOT_MS + waited_ms / 8, (int64_t)CONDITION_POLL_MS_MIN);
}

uint64_t probe_next_ms(const struct schedule *schedule, const struct job *job,
                       const struct jobs_pending *pending)
{
    const uint64_t now_ms = schedule->self->now_ms;
    return MIN_OF(timer_next_second_ms(now_ms),
                  job->probes ? now_ms + (uint64_t)pause_ms(schedule, job, pending) : UINT64_MAX);
}

// Returns true if the attempt has conditions, may move, and has the time to.
static bool may_search(const struct schedule *schedule, const struct job *job,
                       const struct jobs_pending *pending)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    if (!(definition->when.count || placement_is_any(job)) || job->ownership.role != OWNER_STATE_OWNER ||
        job->spec.is_per_node || job->spec.is_service || job->spec.fanout_kind == SPREAD_TASKS)
        return false;
    const int64_t ready_ms = ready_ms_of(pending), limit_ms = admission_wait_ms(definition);
    const int64_t span_ms = MIN_OF(limit_ms ? limit_ms : DEFINITION_WAIT_LIMIT_MS_MAX,
                                   condition_replaced_ms(schedule, job, &pending->key, ready_ms) - ready_ms);
    return schedule->self->wall_ms < ready_ms + MAX_OF(span_ms - MARGIN_MS, span_ms / 2);
}

// An answer from before the attempt was ready says nothing about it.
static bool has_failed(const struct schedule *schedule, const struct probe *probe,
                       const struct jobs_pending *pending)
{
    if (!probe || probe->at_ms < ready_ms_of(pending))
        return false;
    return probe->state == PROBE_FAILS ||
           (probe->state == PROBE_ASKED && schedule->self->wall_ms - probe->at_ms >= PROBE_ANSWER_MS);
}

// Ends a round in which no attempt has taken part lately. Counts it as a no if a node has given this attempt
// back.
static void begin_search(const struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    const struct self *self = schedule->self;
    const struct attempts_row *due = attempts_find(&job->attempts, &pending->key);
    if (job->probes && job->probes->used_ms && self->now_ms > job->probes->used_ms + FRESH_MS)
        end_round(job);
    for (size_t i = 0; due && i < due->attempt_count; i++) {
        const struct attempt *attempt = &due->attempts[i];
        if (attempt->status == LEDGER_LOST && !attempt->has_started &&
            llabs(self->wall_ms - attempt->ended_ms) < RETURNED_MS &&
            !has_failed(schedule, find_probe(job, &attempt->executor), pending))
            put_probe(job, (struct probe){attempt->executor, PROBE_FAILS, .at_ms = self->wall_ms});
    }
    if (job->probes)
        job->probes->used_ms = self->now_ms;
}

// Finds the best node other than `except` that has not said no in this round.
static bool find_next(struct schedule *schedule, const struct job *job, const struct jobs_pending *pending,
                      struct node_id except, struct node_id *ret_node)
{
    const size_t probe_count = job->probes ? job->probes->count : 0;
    AUTO_FREE struct node_id *failed = base_alloc(probe_count + 1, sizeof *failed);
    struct placement_request request = {.key = &pending->key,
                                        .excluded = failed,
                                        .unreachable = schedule->remote.unreachable,
                                        .unreachable_count = schedule->remote.unreachable_count};
    failed[request.excluded_count++] = except;
    for (size_t i = 0; i < probe_count; i++)
        if (has_failed(schedule, &job->probes->items[i], pending))
            failed[request.excluded_count++] = job->probes->items[i].node;
    return placement_choose(schedule->jobs, job, &request, ret_node);
}

static enum probe_advice ask(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                             const struct node_id *node)
{
    const int64_t wall_ms = schedule->self->wall_ms;
    struct probe *probe = find_probe(job, node);
    if (!probe || probe->at_ms < ready_ms_of(pending) ||
        (probe->state == PROBE_HOLDS && llabs(wall_ms - probe->at_ms) > FRESH_MS))
        probe = put_probe(job,
                          (struct probe){*node, PROBE_ASKED, .at_ms = MAX_OF(wall_ms, ready_ms_of(pending))});
    if (probe->state == PROBE_ASKED &&
        llabs(wall_ms - probe->sent_ms) >=
            MIN_OF(pause_ms(schedule, job, pending), (int64_t)CONDITION_POLL_MS_MIN) / 2) {
        probe->sent_ms = wall_ms;
        return PROBE_ASK;
    }
    return probe->state == PROBE_HOLDS ? PROBE_GO : PROBE_WAIT;
}

// Handles a round in which all nodes have said no. Returns true if the attempt goes to `*node` anyway.
static bool await_next_round(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                             struct node_id *node)
{
    const struct self *self = schedule->self;
    const int64_t refused_ms = find_probe(job, node)->at_ms;
    if (pending->progress.hold && jobs_runs_on(schedule->jobs, job, &self->id) && !self->drained)
        *node = self->id;
    // A start here gives this node's answer, and condition_hold() goes on from there.
    if ((node_id_equal(node, &self->id) && !probe_lacks_slot(schedule, job)) ||
        !jobs_definition(schedule->jobs, job)->wait_limit_ms)
        return true;
    if (self->wall_ms >= refused_ms + pause_ms(schedule, job, pending))
        job->probes->count = 0;
    return false;
}

static enum probe_advice search(struct schedule *schedule, struct job *job,
                                const struct jobs_pending *pending, struct node_id *node)
{
    struct node_id other;
    const struct self *self = schedule->self;
    begin_search(schedule, job, pending);
    // An attempt in this node's queue is not moved, so a busy owner first asks the others.
    if (!queue_count_free(&schedule->jobs->queue, &jobs_definition(schedule->jobs, job)->demand) &&
        !has_failed(schedule, find_probe(job, &self->id), pending) &&
        find_next(schedule, job, pending, self->id, &other) && !job->spec.fanout_kind)
        put_probe(job, (struct probe){self->id, PROBE_FAILS, .at_ms = self->wall_ms});
    if (has_failed(schedule, find_probe(job, node), pending)) {
        if (!find_next(schedule, job, pending, *node, node))
            return await_next_round(schedule, job, pending, node) ? PROBE_GO : PROBE_WAIT;
    } else if (fleet_lacks_feature(schedule->fleet, node, FEATURES_PROBES) ||
               !(job->probes || find_next(schedule, job, pending, *node, &other))) {
        return PROBE_GO; // it cannot be asked, or is the only one
    }
    return node_id_equal(node, &schedule->self->id) ? PROBE_GO : ask(schedule, job, pending, node);
}

bool probe_must_wait(const struct schedule *schedule, const struct job *job,
                     const struct jobs_pending *pending)
{
    const struct self *self = schedule->self;
    if (!job->probes || !may_search(schedule, job, pending))
        return false;
    return (job->spec.fanout_kind && self->now_ms < job->probes->resume_ms) ||
           table_shares_check_delay_ms(&self->table.shares, &self->authority, &job->spec.signer) >
               CONDITION_POLL_MS_MAX;
}

enum probe_advice probe_steer(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                              struct node_id *node)
{
    enum { TASKS_PER_RUN = 16 }; // each choice looks at all tasks of the run
    struct self *self = schedule->self;
    if (!may_search(schedule, job, pending))
        return PROBE_GO;
    const enum probe_advice advice = search(schedule, job, pending, node);
    if (advice != PROBE_GO)
        job->probes->resume_ms = self->now_ms + CONDITION_POLL_MS_MIN / 2;
    if (advice != PROBE_GO || pending->progress.hold)
        table_shares_add_checks(&self->table.shares, &self->authority, &job->spec.signer,
                                1 + job->pending.count / TASKS_PER_RUN);
    return advice;
}

bool probe_on_refusal(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    const struct self *self = schedule->self;
    struct node_id other;
    if (!may_search(schedule, job, pending))
        return false;
    begin_search(schedule, job, pending);
    put_probe(job, (struct probe){self->id, PROBE_FAILS, .at_ms = self->wall_ms});
    if (find_next(schedule, job, pending, self->id, &other))
        return true;
    if (jobs_definition(schedule->jobs, job)->wait_limit_ms)
        end_round(job);
    return false;
}

void probe_on_answer(struct schedule *schedule, struct job *job, const struct message_dispatch *reply)
{
    struct probe *probe = find_probe(job, &reply->claim.executor);
    if (!probe || probe->state != PROBE_ASKED)
        return;
    probe->state = reply->kind == MESSAGE_DISPATCH_HOLDS ? PROBE_HOLDS : PROBE_FAILS;
    probe->at_ms = MAX_OF(probe->at_ms, schedule->self->wall_ms);
    job->probes->resume_ms = 0;
    for (size_t i = 0; i < job->pending.count; i++)
        job->pending.items[i].parked_until_ms = 0;
}
