#include "node/core/ownership/executor.h"

#include "crdt/table.h"
#include "node/core/cause/cause.h"
#include "node/core/cause/ends.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/launch.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/clock.h"
#include "node/core/self/self.h"
#include "node/core/transport/links.h"
#include "proto/definition.h"
#include "proto/reason.h"
#include "proto/sorted.h"

static void answer(struct takeovers *takeovers, const struct message_tell *tell, enum message_tell_word word)
{
    struct message_tell said = *tell;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    said.word = word;
    message_tell_encode(&said, &body);
    (void)links_send(takeovers->net, &tell->claim.epoch.node, MESSAGE_TELL, buffer_view(&body));
}

static bool is_well_made(const struct job *job, const struct ledger_claim *claim)
{
    const struct node_id *target = &claim->occurrence.target;
    const struct occurrence_id occurrence = occurrence_id_of(&claim->occurrence);
    const struct run_id run =
        run_id_of(&occurrence, &claim->executor, claim->executor_generation, claim->attempt);
    bool is_for_it =
        node_id_is_zero(target) || parts_place_of(target).number || node_id_equal(target, &claim->executor);
    return run_id_equal(&run, &claim->run) && is_for_it && !job->spec.is_per_node && claim->epoch.number;
}

// Who is no keeper may never have heard of an owner, and would believe the first to speak. To a node that has
// just come the order tells nothing: those that came with it may still wait (owner_follow.c).
static bool is_in_line(struct takeovers *takeovers, const struct job *job, const struct node_id *teller)
{
    const struct fleet *fleet = takeovers->fleet;
    struct owner_rank rank;
    owner_rank(takeovers->jobs, job, NULL, 0, &rank);
    return node_id_is_among(teller, rank.nodes, rank.count) ||
           takeovers->self->now_ms < fleet->returned_ms + fleet_returning_ms(fleet);
}

static bool is_held_by_teller(struct takeovers *takeovers, const struct job *job,
                              const struct ledger_claim *claim)
{
    return job->tenure.role == TENURE_NOT_MINE &&
           ledger_epoch_compare(&claim->epoch, &job->tenure.promised) == 0 &&
           is_in_line(takeovers, job, &claim->epoch.node);
}

static bool has_cause(struct takeovers *takeovers, const struct job *job, const struct known_key *key)
{
    struct causes *causes = takeovers->schedule->causes;
    struct frame_start start;
    if (!known_has_happened(key))
        return hash_is_zero(&key->cause) ||
               table_find_order(&takeovers->self->table, &(struct record_id){key->cause});
    return cause_trigger_kind(causes, job, key->trigger) == DEFINITION_AFTER
               ? ends_send(causes, job, key, NULL)
               : cause_describe(causes, job, key, &start);
}

// Why this node cannot carry it out, or not yet; NULL: it can.
static const char *find_obstacle(struct takeovers *takeovers, const struct job *job,
                                 const struct message_tell *tell)
{
    const struct ledger_claim *claim = &tell->claim;
    const struct known_key key = known_key_of(&claim->occurrence, claim->occurrence.due_ms);
    bool is_behind = !table_find_record(&takeovers->self->table, &(struct record_id){claim->definition});
    if (!schedule_can_run(takeovers->schedule, job))
        return REASON_CONST(EXECUTOR_UNABLE);
    if (key.due_ms > clock_horizon_ms(takeovers->self))
        return REASON_CONST(EXECUTOR_NOT_DUE);
    if (key.schedule_version > job->spec.schedule_version || (is_behind && !tell->is_overdue))
        return REASON_CONST(EXECUTOR_LACKS_DEFINITION);
    if (!has_cause(takeovers, job, &key))
        return REASON_CONST(EXECUTOR_LACKS_CAUSE);
    return NULL;
}

static void offered(struct takeovers *takeovers, const struct job *job, const struct message_tell *tell)
{
    bool has_room = is_held_by_teller(takeovers, job, &tell->claim) && fleet_takes_work(takeovers->fleet) &&
                    !find_obstacle(takeovers, job, tell) &&
                    queue_count_room(&takeovers->jobs->queue, &jobs_definition(takeovers->jobs, job)->demand);
    answer(takeovers, tell, has_room ? MESSAGE_TELL_WELCOME : MESSAGE_TELL_NO_ROOM);
}

static void give_back(struct takeovers *takeovers, struct job *job, const struct ledger_claim *claim,
                      const struct ledger_result *shape)
{
    const struct known_key key = known_key_of(&claim->occurrence, claim->occurrence.due_ms);
    for (size_t i = job->pending.count; i-- > 0;)
        if (known_key_compare(&job->pending.items[i].key, &key) == 0)
            (void)jobs_remove_pending(takeovers->jobs, job, i);
    known_claim(&job->known, claim);
    const struct known_due *due = known_find(&job->known, &key);
    schedule_close_attempt(takeovers->schedule, job, due, known_find_attempt(due, &claim->run), shape);
}

static void accept(struct takeovers *takeovers, struct job *job, const struct message_tell *tell)
{
    const struct known_key key = known_key_of(&tell->claim.occurrence, tell->claim.occurrence.due_ms);
    const struct jobs_pending pending = {
        .key = key,
        .attempt = tell->claim.attempt,
        .cause = FRAME_QUEUED, // whether it is too late, the owner has judged
        .start_ms = MAX_OF(MIN_OF(tell->since_ms, takeovers->self->wall_ms), key.due_ms)};
    if (schedule_is_waiting(job, &key) || job->pending.count >= SCHEDULE_QUEUE_MAX + PARTS_COUNT_MAX)
        return;
    tenure_tell(&job->tenure);
    known_claim(&job->known, &tell->claim);
    const struct known_due *due = known_find(&job->known, &key);
    for (size_t i = 0; i < due->attempt_count; i++)
        due->attempts[i].is_told = run_id_equal(&due->attempts[i].run, &tell->claim.run);
    launch_show(takeovers->schedule, job);
    jobs_add_pending(job, &pending);
    schedule_job(takeovers->schedule, job);
}

static bool has_begun(const struct takeovers *takeovers, const struct job *job,
                      const struct ledger_claim *claim)
{
    const struct known_key key = known_key_of(&claim->occurrence, claim->occurrence.due_ms);
    const struct known_due *due = known_find(&job->known, &key);
    const struct known_attempt *attempt = due ? known_find_attempt(due, &claim->run) : NULL;
    return runs_has(takeovers->runs, &claim->run) || (attempt && attempt->status != LEDGER_OPEN);
}

static size_t count_unstarted(const struct job *job, const struct node_id *self)
{
    size_t count = 0;
    for (size_t i = 0; i < job->known.count; i++)
        for (size_t k = 0; k < job->known.items[i].attempt_count; k++) {
            const struct known_attempt *attempt = &job->known.items[i].attempts[k];
            count += attempt->status != LEDGER_OPEN && !attempt->has_started &&
                     known_is_handed_over(attempt) && node_id_equal(&attempt->executor, self);
        }
    return count;
}

// Each tell that is gone by ends in a result that this node signs, keeps and answers for. And an attempt
// that was called lost, by a copy of this node or by a liar, may still be running here.
static bool has_to_wait(const struct takeovers *takeovers, const struct job *job,
                        const struct ledger_claim *claim)
{
    const struct self *self = takeovers->self;
    const struct known_key key = known_key_of(&claim->occurrence, claim->occurrence.due_ms);
    const struct known_due *due = known_find(&job->known, &key);
    return (due && takeover_is_running_here(takeovers, due)) ||
           (clock_is_sure(self) && claim->occurrence.due_ms > clock_horizon_ms(self)) ||
           count_unstarted(job, &self->id) >= EXECUTOR_UNSTARTED_COUNT_MAX;
}

// What is not at hand may be on its way, and the tell is repeated: it is answered only when that is over.
static void told(struct takeovers *takeovers, struct job *job, const struct message_tell *tell)
{
    const struct ledger_claim *claim = &tell->claim;
    bool is_current = is_held_by_teller(takeovers, job, claim), is_cancel = tell->word == MESSAGE_TELL_CANCEL;
    const char *obstacle = find_obstacle(takeovers, job, tell);
    if (has_begun(takeovers, job, claim)) {
        if (is_current && is_cancel)
            runs_cancel(takeovers->runs, job->name, &claim->run);
    } else if (!is_current || claim->executor_generation != takeovers->self->spoken) {
        if (tell->is_overdue || ledger_epoch_compare(&claim->epoch, &job->tenure.promised) < 0)
            answer(takeovers, tell, MESSAGE_TELL_REFUSED);
    } else if (has_to_wait(takeovers, job, claim)) {
        return;
    } else if (is_cancel) {
        give_back(takeovers, job, claim,
                  &(struct ledger_result){.status = LEDGER_CANCELLED,
                                          .reason = REASON_CONST(CANCELLED_BEFORE_START)});
    } else if (!obstacle) {
        accept(takeovers, job, tell);
    } else if (tell->is_overdue) {
        give_back(takeovers, job, claim, &(struct ledger_result){.status = LEDGER_LOST, .reason = obstacle});
    }
}

bool executor_hear(struct takeovers *takeovers, const struct node_id *from, struct bytes body)
{
    struct message_tell tell;
    if (message_tell_decode(body, &tell))
        return false;
    const struct ledger_claim *claim = &tell.claim;
    const struct self *self = takeovers->self;
    struct job *job = jobs_find(takeovers->jobs, claim->occurrence.job);
    if (!self->is_ready || !job || !job->row || job->life != claim->occurrence.life ||
        !is_well_made(job, claim))
        return true;
    if (tell.word != MESSAGE_TELL_OFFER && tell.word != MESSAGE_TELL_START &&
        tell.word != MESSAGE_TELL_CANCEL) {
        if (node_id_equal(from, &claim->executor) && handover_answered(takeovers->schedule, job, &tell))
            takeover_anew(takeovers, job);
        return true;
    }
    if (!node_id_equal(from, &claim->epoch.node) || !node_id_equal(&claim->executor, &self->id) ||
        !jobs_runs_on(takeovers->jobs, job, from) ||
        self->now_ms < takeovers->fleet->returned_ms + EXECUTOR_AWAKE_MS)
        return true;
    if (is_in_line(takeovers, job, from))
        takeover_heard(takeovers, job, &claim->epoch);
    if (tell.word == MESSAGE_TELL_OFFER)
        offered(takeovers, job, &tell);
    else
        told(takeovers, job, &tell);
    return true;
}
