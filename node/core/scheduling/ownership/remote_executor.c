#include "node/core/scheduling/ownership/remote_executor.h"

#include "crdt/job_table.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/upstream_proof.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/scheduler/confirmed_starts.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/vote_deferral.h"
#include "node/ledger/occurrence_id.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#include <stdlib.h>

enum { HAND_BACK_MS = 60000 }; // how long an at-most-once attempt is returned to its owner

static void send_reply(struct takeovers *takeovers, const struct message_dispatch *message,
                       enum message_dispatch_kind kind)
{
    struct message_dispatch reply = *message;
    reply.kind = kind;
    LINKS_SEND(takeovers->net, &message->claim.epoch.node, MESSAGE_DISPATCH, message_dispatch_encode, &reply);
}

static bool is_valid_claim(const struct job *job, const struct ledger_claim *claim)
{
    const struct node_id *target = &claim->occurrence.target;
    bool is_for_executor = run_target_of(target) != RUN_ONE_NODE || node_id_equal(target, &claim->executor);
    return run_id_fits_claim(claim) && is_for_executor && !job->spec.is_per_node && claim->epoch.number;
}

// Returns true if the node that asks us to run an attempt is, in our ranking, one of the job's replicas. If
// we are not a replica ourselves, we see no takeovers and would otherwise believe any sender that says it is
// the owner. The check is skipped just after this node comes back online, when its ranking is unreliable
// (owner_update.c).
static bool is_ranked(struct takeovers *takeovers, const struct job *job, const struct node_id *sender)
{
    const struct fleet *fleet = takeovers->fleet;
    struct owner_rank rank;
    owner_rank(takeovers->jobs, job, NULL, 0, &rank);
    if (fleet_is_attached(fleet, &takeovers->self->id)) // it lacks some of what the ranking depends on
        return !fleet_is_worker(fleet, sender);
    return node_id_is_among(sender, rank.nodes, rank.count) ||
           takeovers->self->now_ms < fleet->returned_ms + fleet_returning_ms(fleet);
}

static bool is_from_owner(struct takeovers *takeovers, const struct job *job,
                          const struct ledger_claim *claim)
{
    return job->ownership.role == OWNER_STATE_NONE &&
           ledger_epoch_compare(&claim->epoch, &job->ownership.promised) == 0 &&
           is_ranked(takeovers, job, &claim->epoch.node);
}

static bool has_cause(struct takeovers *takeovers, const struct job *job, const struct attempts_key *key)
{
    struct trigger_sources *sources = takeovers->schedule->sources;
    struct frame_start start;
    switch (run_kind_of_key(key)) {
    case RUN_CALENDAR:
        return true;
    case RUN_EVENT:
        if (run_version_trigger_kind(takeovers->jobs, job, key) ==
            DEFINITION_EVENT) { // it may have expired here
            event_set_keep(&takeovers->self->events, &key->cause);
            sync_announced(takeovers->net, &job->ownership.promised.node, &key->cause);
        }
        return cause_kind(sources, job, key) == FRAME_UPSTREAM ? completions_send(sources, job, key, NULL)
                                                               : cause_describe(sources, job, key, &start);
    default:
        return jobs_find_request(takeovers->jobs, &key->cause);
    }
}

// Returns why this node cannot run the attempt now, or NULL if it can.
static const char *find_obstacle(struct takeovers *takeovers, const struct job *job,
                                 const struct message_dispatch *message)
{
    const struct ledger_claim *claim = &message->claim;
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    bool is_behind = !table_find_record(&takeovers->self->table, &(struct record_id){claim->definition});
    if (!schedule_can_run(takeovers->schedule, job))
        return REASON_CONST(EXECUTOR_UNABLE);
    if (key.due_ms > clock_horizon_ms(takeovers->self))
        return REASON_CONST(EXECUTOR_NOT_DUE);
    if (key.schedule_version > job->spec.schedule_version || (is_behind && !message->is_overdue))
        return REASON_CONST(EXECUTOR_LACKS_DEFINITION);
    if (!has_cause(takeovers, job, &key))
        return REASON_CONST(EXECUTOR_LACKS_CAUSE);
    return NULL;
}

static void handle_offer(struct takeovers *takeovers, const struct job *job,
                         const struct message_dispatch *message)
{
    bool has_slot = is_from_owner(takeovers, job, &message->claim) && fleet_takes_work(takeovers->fleet) &&
                    !find_obstacle(takeovers, job, message) &&
                    queue_count_free(&takeovers->jobs->queue, &jobs_definition(takeovers->jobs, job)->demand);
    send_reply(takeovers, message, has_slot ? MESSAGE_DISPATCH_ACCEPT : MESSAGE_DISPATCH_FULL);
}

// The owner asks again, by when a missing record may have arrived.
static void handle_probe(struct takeovers *takeovers, const struct job *job,
                         const struct message_dispatch *message)
{
    if (is_from_owner(takeovers, job, &message->claim) && !find_obstacle(takeovers, job, message))
        probe_on_request(takeovers->schedule, job, message);
}

static void handle_answer(struct takeovers *takeovers, struct job *job,
                          const struct message_dispatch *message)
{
    probe_on_answer(takeovers->schedule, job, message);
    schedule_job(takeovers->schedule, job);
}

static void close_unstarted(struct takeovers *takeovers, struct job *job, const struct ledger_claim *claim,
                            const struct ledger_result *result)
{
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    for (size_t i = job->pending.count; i-- > 0;)
        if (attempts_key_compare(&job->pending.items[i].key, &key) == 0)
            (void)jobs_remove_pending(takeovers->jobs, job, i);
    attempts_claim(&job->attempts, claim);
    const struct attempts_row *due = attempts_find(&job->attempts, &key);
    schedule_close_attempt(takeovers->schedule, job, due, attempts_find_attempt(due, &claim->run), result);
}

static void accept_attempt(struct takeovers *takeovers, struct job *job,
                           const struct message_dispatch *message)
{
    const struct attempts_key key =
        attempts_key_of(&message->claim.occurrence, message->claim.occurrence.due_ms);
    const struct table_run_request *request = jobs_find_request(takeovers->jobs, &key.cause);
    // The runner denies an earlier start, and this clock may be behind the owner's.
    const int64_t earliest_ms = MAX_OF(request ? request->body.not_before_ms : 0, key.due_ms);
    const struct jobs_pending pending = {
        .key = key,
        .attempt = message->claim.attempt,
        // FRAME_QUEUED makes the runner accept a late start. The owner has already checked that it is not too
        // late.
        .cause = FRAME_QUEUED,
        .start_ms = MAX_OF(MIN_OF(message->since_ms, takeovers->self->wall_ms), earliest_ms)};
    if (jobs_find_pending(job, &key) || job->pending.count >= SCHEDULE_QUEUE_MAX + SPREAD_COUNT_MAX)
        return;
    owner_state_dispatched(job);
    attempts_claim(&job->attempts, &message->claim);
    const struct attempts_row *due = attempts_find(&job->attempts, &key);
    for (size_t i = 0; i < due->attempt_count; i++)
        due->attempts[i].is_assigned = run_id_equal(&due->attempts[i].run, &message->claim.run);
    attempts_find_attempt(due, &message->claim.run)->dispatch_number = message->number;
    launch_send_definition(takeovers->schedule, job);
    schedule_add_pending(takeovers->schedule, job, pending);
    int64_t local_due_ms = key.due_ms + local_due_shift_ms(job, &key);
    if (local_due_ms > MAX_OF(key.due_ms, takeovers->self->wall_ms)) {
        const struct attempts_key whole = jobs_is_task(job, &key.target) ? attempts_parent_of(&key) : key;
        event_log_add(takeovers->self, job, &whole, REASON_LOG_WAITS_FOR_LOCAL_TIME, local_due_ms);
    }
    schedule_job(takeovers->schedule, job);
}

static bool has_started(const struct takeovers *takeovers, const struct job *job,
                        const struct ledger_claim *claim)
{
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    const struct attempts_row *due = attempts_find(&job->attempts, &key);
    const struct attempt *attempt = due ? attempts_find_attempt(due, &claim->run) : NULL;
    return runs_has(takeovers->runs, &claim->run) || (attempt && attempt->status != LEDGER_OPEN);
}

// Counts the dispatched attempts that have not started here and are open, or else have just been closed.
static size_t count_unstarted(const struct job *job, const struct self *self, bool is_open)
{
    size_t count = 0;
    for (size_t i = 0; i < job->attempts.count; i++)
        for (size_t k = 0; k < job->attempts.items[i].attempt_count; k++) {
            const struct attempt *attempt = &job->attempts.items[i].attempts[k];
            const bool is_recent = llabs(self->wall_ms - attempt->ended_ms) < EXECUTOR_UNSTARTED_MS;
            count += (is_open ? attempt->status == LEDGER_OPEN : is_recent) && !attempt->has_started &&
                     attempts_is_remote(attempt) && node_id_equal(&attempt->executor, &self->id);
        }
    return count;
}

// Returns true if this node must ignore, for now, the owner's request to run an attempt. That is the case if
// the due time is too far ahead, or if this node has just closed too many attempts that never started. It
// is also the case if an earlier attempt for the due time is still running here, which a clone or malicious
// node may have falsely reported as lost.
static bool has_to_wait(const struct takeovers *takeovers, const struct job *job,
                        const struct ledger_claim *claim)
{
    const struct self *self = takeovers->self;
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    const struct attempts_row *due = attempts_find(&job->attempts, &key);
    return (due && takeover_is_running_here(takeovers, due)) ||
           (clock_is_sure(self) && claim->occurrence.due_ms > clock_horizon_ms(self)) ||
           count_unstarted(job, self, false) >= EXECUTOR_UNSTARTED_COUNT_MAX;
}

// Gives up an attempt that this node cannot run. `lost` makes the owner repeat an ordinary attempt, but is
// final for an at-most-once job. Such an attempt is refused instead, so that the owner assigns it again under
// the same number. The time limit ends that if the owner finds no other node.
static void give_up(struct takeovers *takeovers, struct job *job, const struct message_dispatch *message,
                    const char *obstacle)
{
    const struct ledger_claim *claim = &message->claim;
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    // The count keeps a hostile owner from filling the table with open claims.
    if (count_unstarted(job, takeovers->self, true) < EXECUTOR_UNSTARTED_COUNT_MAX)
        attempts_claim(&job->attempts, claim);
    const struct attempts_row *due = attempts_find(&job->attempts, &key);
    const struct attempt *ended = due ? attempts_last_ended(due) : NULL;
    const int64_t since_ms = MAX_OF(due ? due->earliest_claim_ms : claim->at_ms, ended ? ended->ended_ms : 0);
    // A node that accepts no work is not chosen again, so it needs no limit.
    const bool may_refuse =
        !fleet_takes_work(takeovers->fleet) || takeovers->self->wall_ms - HAND_BACK_MS < since_ms;
    if (job->spec.is_at_most_once && may_refuse)
        send_reply(takeovers, message, MESSAGE_DISPATCH_REFUSED);
    else
        close_unstarted(takeovers, job, claim,
                        &(struct ledger_result){.status = LEDGER_LOST, .reason = obstacle});
}

// Handles the owner's request to start or cancel an attempt on this node. If the attempt cannot run, this
// node reports that only once the owner marks its repeated request as overdue. Until then the obstacle may go
// away; for example, a missing record may arrive.
static void handle_dispatch(struct takeovers *takeovers, struct job *job,
                            const struct message_dispatch *message)
{
    const struct ledger_claim *claim = &message->claim;
    bool is_current = is_from_owner(takeovers, job, claim),
         is_cancel = message->kind == MESSAGE_DISPATCH_CANCEL;
    const char *obstacle = find_obstacle(takeovers, job, message);
    jobs_wake(takeovers->jobs, job);
    if (is_current && !is_cancel)
        vote_deferral_on_start(takeovers->schedule, job, message);
    if (has_started(takeovers, job, claim)) {
        if (is_current && is_cancel)
            runs_cancel(takeovers->runs, job->name, &claim->run, 0);
    } else if (!is_current || claim->executor_generation != takeovers->self->announced) {
        if (message->is_overdue || ledger_epoch_compare(&claim->epoch, &job->ownership.promised) < 0)
            send_reply(takeovers, message, MESSAGE_DISPATCH_REFUSED);
    } else if (has_to_wait(takeovers, job, claim)) {
        return;
    } else if (is_cancel) {
        close_unstarted(takeovers, job, claim,
                        &(struct ledger_result){.status = LEDGER_CANCELLED,
                                                .reason = REASON_CONST(CANCELLED_BEFORE_START)});
    } else if (!obstacle) {
        accept_attempt(takeovers, job, message);
    } else if (message->is_overdue) {
        give_up(takeovers, job, message, obstacle);
    }
}

bool executor_receive(struct takeovers *takeovers, const struct node_id *from, struct bytes body)
{
    struct message_dispatch message;
    if (message_dispatch_decode(body, &message))
        return false;
    const struct ledger_claim *claim = &message.claim;
    const struct self *self = takeovers->self;
    struct job *job = jobs_find(takeovers->jobs, claim->occurrence.job);
    const bool is_request = message.kind == MESSAGE_DISPATCH_OFFER ||
                            message.kind == MESSAGE_DISPATCH_PROBE ||
                            message.kind == MESSAGE_DISPATCH_START || message.kind == MESSAGE_DISPATCH_CANCEL;
    if (is_request &&
        worker_rule_from(takeovers->fleet, from, WORKER_MESSAGE, MESSAGE_DISPATCH) != WORKER_ALLOWED) {
        worker_refuse(takeovers->fleet, from, WORKER_MESSAGE, MESSAGE_DISPATCH);
        return true;
    }
    if (!self->is_ready || !job || !job->row || job->incarnation != claim->occurrence.incarnation ||
        !is_valid_claim(job, claim))
        return true;
    if (!is_request) {
        if (!node_id_equal(from, &claim->executor) ||
            !worker_is_heard(takeovers->jobs, from, MESSAGE_DISPATCH, job->name))
            return true;
        if (message.kind == MESSAGE_DISPATCH_STARTED)
            starts_on_confirmed(takeovers->schedule, job, &message);
        else if (message.kind >= MESSAGE_DISPATCH_HOLDS)
            handle_answer(takeovers, job, &message);
        else if (remote_dispatch_on_reply(takeovers->schedule, job, &message))
            takeover_repeat(takeovers, job);
        return true;
    }
    if (!node_id_equal(from, &claim->epoch.node) || !node_id_equal(&claim->executor, &self->id) ||
        !jobs_may_own(takeovers->jobs, job, from) ||
        self->now_ms < takeovers->fleet->returned_ms + EXECUTOR_AWAKE_MS)
        return true;
    if (is_ranked(takeovers, job, from))
        takeover_note_epoch(takeovers, job, &claim->epoch);
    if (message.kind == MESSAGE_DISPATCH_OFFER)
        handle_offer(takeovers, job, &message);
    else if (message.kind == MESSAGE_DISPATCH_PROBE)
        handle_probe(takeovers, job, &message);
    else
        handle_dispatch(takeovers, job, &message);
    return true;
}
