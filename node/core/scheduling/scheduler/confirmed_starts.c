#include "node/core/scheduling/scheduler/confirmed_starts.h"

#include "crdt/node_directory.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/run_outcome.h"
#include "proto/record/definition.h"

enum {
    CONFIRM_MS_MIN = 1000,
    CONFIRM_MS_MAX = 3600 * 1000,
    CONFIRM_GROWTH = 4,
    // A job that has succeeded this recently confirms only after CONFIRM_MS_MIN, so its short runs cost no
    // message.
    FREQUENT_MS = 5 * 60 * 1000,
    AWAIT_MS = 5 * 60 * 1000, // how long an attempt of an offline node may hold up other runs
    // Except in a batch, orderly stops are waived only up to this count, because the command may be what
    // reboots.
    STOP_COUNT_MAX = 5,
};

// --- confirming ---

static void send_confirmation(struct schedule *schedule, const struct job *job, const struct run *run,
                              int64_t started_ms)
{
    const struct self *self = schedule->self;
    const struct message_dispatch message = {.kind = MESSAGE_DISPATCH_STARTED,
                                             .since_ms = started_ms,
                                             .claim = {.occurrence = jobs_occurrence(job, &run->key),
                                                       .run = run->id,
                                                       .executor = self->id,
                                                       .executor_generation = run->start.generation,
                                                       .attempt = run->attempt,
                                                       .epoch = {1, self->id},
                                                       .definition = run->start.definition,
                                                       .count = 1,
                                                       .at_ms = self->wall_ms}};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct owner_rank rank;
    message_dispatch_encode(&message, &body);
    owner_rank(schedule->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i <= rank.count; i++) { // a worker's ranking may lack the owner
        const struct node_id *to = i < rank.count ? &rank.nodes[i] : &job->ownership.promised.node;
        if (!node_id_equal(to, &self->id) && !node_id_is_among(to, rank.nodes, i) &&
            fleet_is_counted(schedule->fleet, to) &&
            !fleet_lacks_feature(schedule->fleet, to, FEATURES_STARTS))
            (void)links_send(schedule->net, to, MESSAGE_DISPATCH, buffer_view(&body));
    }
}

// Returns the run's job if another node could take over from this one, or else NULL.
static const struct job *find_movable_job(const struct schedule *schedule, const struct run *run)
{
    const struct self *self = schedule->self;
    const struct job *job = jobs_find_incarnation(schedule->jobs, run->job, run->incarnation);
    if (!job || !job->row || job->spec.is_per_node || run->is_service || self->directory.nodes.count == 1 ||
        jobs_definition(schedule->jobs, job)->node[0] ||
        !worker_may_speak(schedule->jobs, &self->id, MESSAGE_DISPATCH, job->name))
        return NULL;
    return job;
}

static bool is_routine(const struct schedule *schedule, const struct job *job, const struct run *run)
{
    return run->attempt == 1 && outcomes_of(job)->good_ms >= schedule->self->wall_ms - FREQUENT_MS;
}

void starts_announce(struct schedule *schedule, struct run *run)
{
    const struct job *job = find_movable_job(schedule, run);
    run->is_announced = job && !is_routine(schedule, job, run) && !job->spec.is_at_most_once &&
                        jobs_definition(schedule->jobs, job)->on_lost == DEFINITION_ON_LOST_RERUN;
    if (run->is_announced)
        send_confirmation(schedule, job, run, schedule->self->wall_ms);
}

void starts_retract(struct schedule *schedule, const struct run *run)
{
    const struct job *job = run->is_announced ? find_movable_job(schedule, run) : NULL;
    if (job)
        send_confirmation(schedule, job, run, 0);
}

bool starts_confirm(struct schedule *schedule, struct run *run)
{
    const struct self *self = schedule->self;
    if (self->now_ms < run->confirm_ms)
        return run->confirm_ms != UINT64_MAX;
    const struct job *job = find_movable_job(schedule, run);
    if (!job) {
        run->confirm_ms = UINT64_MAX;
        return false;
    }
    if (run->confirm_ms || !is_routine(schedule, job, run))
        send_confirmation(schedule, job, run, run->started_ms);
    const uint32_t wait_ms = MIN_OF(CONFIRM_GROWTH * run->confirm_wait_ms, (uint32_t)CONFIRM_MS_MAX);
    run->confirm_wait_ms = MAX_OF(wait_ms, (uint32_t)CONFIRM_MS_MIN);
    run->confirm_ms = self->now_ms + run->confirm_wait_ms;
    return true;
}

void starts_reset_backoff(const struct schedule *schedule, struct run *run)
{
    run->confirm_wait_ms = 0;
    run->confirm_ms = MIN_OF(run->confirm_ms, schedule->self->now_ms + CONFIRM_MS_MIN);
}

void starts_on_confirmed(const struct schedule *schedule, struct job *job,
                         const struct message_dispatch *message)
{
    const struct ledger_claim *claim = &message->claim;
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    const struct attempts_row *due = attempts_find(&job->attempts, &key);
    struct attempt *attempt = due ? attempts_find_attempt(due, &claim->run) : NULL;
    if (attempt && attempt->status == LEDGER_OPEN)
        attempt->started_ms = MIN_OF(message->since_ms, schedule->self->wall_ms);
}

// --- waiving ---

// Voters count attempts by their numbers. So do older versions, which would take a failure for final too
// early.
bool starts_may_waive(const struct schedule *schedule, const struct job *job)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&schedule->self->directory, node));)
        if (fleet_lacks_feature(schedule->fleet, &node->id, FEATURES_STARTS) &&
            !fleet_is_offline(schedule->fleet, &node->id) &&
            (!node->is_worker || jobs_runs_on(schedule->jobs, job, &node->id)))
            return false;
    return !job->spec.is_at_most_once;
}

static bool is_unconfirmed(const struct schedule *schedule, const struct attempt *attempt)
{
    return attempt->status == LEDGER_OPEN && !attempt->started_ms &&
           !fleet_lacks_feature(schedule->fleet, &attempt->executor, FEATURES_STARTS);
}

uint32_t starts_waived_before(const struct schedule *schedule, const struct job *job,
                              const struct attempts_row *due, uint32_t number)
{
    const struct attempt *last = attempts_find_latest(due, number);
    if (!last)
        return 0;
    const bool is_waived =
        last->number < number && is_unconfirmed(schedule, last) && starts_may_waive(schedule, job);
    return MIN_OF((uint32_t)last->waived_count + is_waived, number - 1);
}

void starts_waive(const struct schedule *schedule, const struct job *job, struct ledger_result *result)
{
    if (result->status != LEDGER_LOST || !job->row || !starts_may_waive(schedule, job))
        return;
    const bool may_stop = jobs_definition(schedule->jobs, job)->on_lost == DEFINITION_ON_LOST_RERUN &&
                          (job->spec.fanout_kind == SPREAD_TASKS || result->waived_count < STOP_COUNT_MAX);
    result->waived_count += !result->started_ms || reason_code(result->reason) == REASON_HANDED_BACK ||
                            (may_stop && reason_code(result->reason) == REASON_AGENT_STOPPED);
}

// --- waiting for the executor's word ---

bool starts_may_await(const struct schedule *schedule, const struct job *job, const struct attempts_row *due,
                      const struct attempt *open)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct fleet *fleet = schedule->fleet;
    if (definition->on_lost != DEFINITION_ON_LOST_REPORT || job->spec.is_at_most_once ||
        job->spec.is_service || job->spec.fanout_kind == SPREAD_ROLLING || !is_unconfirmed(schedule, open))
        return false;
    const bool holds_up_others = job->spec.fanout_kind == SPREAD_TASKS
                                     ? definition->group.limit != 0
                                     : job->spec.fanout_kind || due->key.due_ms || job->pending.count ||
                                           backlog_has_undecided(job, INT64_MAX);
    return fleet_is_offline(fleet, &open->executor) && fleet_state_of(fleet, &open->executor) != FLEET_LEFT &&
           fleet_silent_ms(fleet, &open->executor) <
               (holds_up_others ? AWAIT_MS : DEFINITION_WAIT_LIMIT_MS_MAX);
}

bool starts_is_awaited(const struct job *job, const struct attempt *attempt)
{
    return attempt->awaited_in && attempt->awaited_in == job->attempts.takeover &&
           job->ownership.role == OWNER_STATE_OWNER;
}

int64_t starts_find_problem(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const struct attempt *open = run_task_may_be_open(due) ? attempts_open_attempt(due) : NULL;
        if (open && starts_is_awaited(job, open)) {
            char id[2 * RUN_ID_SIZE + 1];
            hex_encode(open->run.b, RUN_ID_SIZE, id);
            id[8] = 0;
            *ret = reason_make(REASON_START_UNKNOWN, fleet_node_name(schedule->fleet, &open->executor), id);
            return due->earliest_claim_ms;
        }
    }
    return 0;
}
