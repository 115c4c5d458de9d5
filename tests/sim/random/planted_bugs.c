#include "tests/sim/random/planted_bugs.h"

#include "crdt/authority_log.h"
#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "gossip/failure_detector.h"
#include "gossip/member_claims.h"
#include "gossip/members.h"
#include "gossip/state.h"
#include "node/calendar/due_times.h"
#include "node/core/core.h"
#include "node/core/core_state.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/requests/clock/clock_jump.h"
#include "node/core/requests/ingest/ledger_apply.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/routing/clone/clone_detection.h"
#include "node/core/routing/handlers/address_change.h"
#include "node/core/scheduling/alerts/overdue.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/history_rows.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/rollout_batches.h"
#include "proto/base/address.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"
#include "tests/unit/support/support_force.h"

#include <string.h>

const struct plant plants[] = {
    [BAD_SIGNATURES_PASS - 1] = {"signature", 1, "invalid signatures are accepted", .is_slow = false,
                                 .skipped_count = 2},
    [RECORDS_ARE_DROPPED - 1] = {"dropped", 2, "some nodes drop some records from peers", .is_slow = false,
                                 .skipped_count = 1},
    [PAUSES_ARE_IGNORED - 1] = {"pause", 3, "pauses are ignored", .is_slow = false},
    [MANUAL_RUNS_REPEAT - 1] = {"order", 4, "a manual run repeats whenever its job is evaluated",
                                .is_slow = true},
    [DUE_TIMES_ARE_OFF - 1] = {"due", 4, "due times are a millisecond late", .is_slow = false},
    [STARTS_ARE_EARLY - 1] = {"early", 4, "runs start before their due time", .is_slow = false},
    [OUTCOMES_ARE_LOW - 1] = {"low", 5, "the outcome comes from the second-to-last attempt", .is_slow = true},
    [OUTCOMES_ARE_LOST - 1] = {"lost", 5, "some outcomes are reported as open", .is_slow = false},
    [TAKEOVER_SKIPPED - 1] = {"unasked", 6, "the top-ranked node skips the takeover protocol",
                              .found_by = SIM_RULE_TAKEOVER, .run = planted_run_calm_takeover},
    [PEERS_ASSUMED_DEAD - 1] = {"hasty", 6, "a takeover treats all other nodes as dead", .is_slow = true},
    [GAPS_ARE_IGNORED - 1] = {"gap", 6, "a node stays owner after being suspended", .is_slow = true},
    [OWNERS_STAY - 1] = {"stubborn", 6, "a node stays owner after answering a takeover", .is_slow = false},
    [PROMISES_ARE_NOT_KEPT - 1] = {"forgetful", 7, "promises are not persisted", .is_slow = false},
    [PROMISES_ARE_LOWERED - 1] = {"lower", 7, "a takeover is granted despite a higher promise",
                                  .is_slow = false},
    [CLAIMS_ARE_NOT_WRITTEN - 1] = {"unclaimed", 7, "the cursor advances without a claim", .is_slow = false,
                                    .skipped_count = 3},
    [RUNNING_IS_FORGOTTEN - 1] = {"silent", 8, "runs reported in takeover replies are forgotten",
                                  .is_slow = true},
    [ATTEMPT_IS_ALWAYS_ONE - 1] = {"anew", 8, "every attempt has number 1", .is_slow = false,
                                   .skipped_count = 1},
    [ACKS_DO_NOT_COUNT - 1] = {"deaf", 11, "acks are not counted", .is_slow = true},
    [STALE_STATE_WINS - 1] = {"old", 11, "a node's stale state overrides its newer state", .is_slow = true},
    [NO_REPLICATION - 1] = {"unkept", 12, "records are not sent to replicas", .is_slow = true},
    [NO_ANTI_ENTROPY - 1] = {"unoffered", 12, "new replicas do not receive older records", .is_slow = true},
    [QUERIES_STAY_LOCAL - 1] = {"alone", 12, "history queries are not forwarded to peers", .is_slow = false,
                                .skipped_count = 1},
    [CLAIMS_ARE_TRUSTED - 1] = {"gullible", 7, "any claim by a live node is trusted", .is_slow = true},
    [BEACONS_ARE_IGNORED - 1] = {"strangers", 11, "beacons from isolated nodes are ignored", .is_slow = true},
    [MOVES_ARE_IGNORED - 1] = {"unmoved", 11, "a node ignores changes of its own address", .is_slow = false,
                               .skipped_count = 1},
    [OLD_DISKS_STAY_OLD - 1] = {"memory", 11, "a restored node does not raise its generation",
                                .is_slow = true},
    [CLOCK_JUMPS_STAY - 1] = {"unborn", 4, "records with future timestamps are not undone", .is_slow = true},
    [FORGERS_ARE_TRUSTED - 1] = {"credulous", 7, "claims from any node are trusted like the owner's",
                                 .run = planted_run_forge_claim},
    [CLONES_ARE_IGNORED - 1] = {"copies", 11, "a node ignores messages from its passive clone",
                                .is_slow = true},
    [CLONE_STATE_LOST - 1] = {"reborn", 11, "a restarted clone forgets that it is a clone",
                              .found_by = SIM_RULE_PASSIVE, .run = planted_run_restart_clone},
    [DEMANDS_ARE_IGNORED - 1] = {"demand", 8, "a run uses one slot regardless of its demand",
                                 .is_slow = true},
    [ALL_ARE_PREEMPTIBLE - 1] = {"frozen", 8, "non-preemptible runs are frozen", .is_slow = true},
    [THAWS_ARE_NOT_SENT - 1] = {"thaw", 5, "the runner gets no request to resume a frozen run",
                                .is_slow = true},
    [QUEUE_NOT_WOKEN - 1] = {"idle", 5, "the queue is not checked when a run ends", .is_slow = false,
                             .skipped_count = 2},
    [QUEUED_DO_NOT_COUNT - 1] = {"parallel", 8, "a queued run does not make its job busy", .is_slow = true},
    [EXPIRY_NOT_RECORDED - 1] = {"unlimited", 5, "a run that waits too long gets no outcome",
                                 .is_slow = true},
    [NO_PERMIT_SURVEY - 1] = {"unsurveyed", 8, "a new group owner ignores existing permits", .is_slow = true},
    [ADOPTED_HOLD_NOTHING - 1] = {"adopted", 8, "an adopted run does not count toward its group",
                                  .found_by = SIM_RULE_GROUP, .run = planted_run_restart_holder},
    [HOLDERS_ARE_NOT_LISTED - 1] = {"unlisted", 8, "a node does not report the permits that it holds",
                                    .is_slow = true},
    [FAILED_TASKS_COUNT_AS_OK - 1] = {"whole", 5, "a fan-out run succeeds although tasks failed",
                                      .is_slow = false, .skipped_count = 3},
    [DUPLICATES_ARE_HIDDEN - 1] = {"hidden", 5, "duplicates are not listed", .is_slow = true,
                                   .found_by = SIM_RULE_LISTED},
    [DEAD_NODES_ARE_AWAITED - 1] = {"patient", 6, "no takeover starts while a node is dead", .is_slow = true,
                                    .found_by = SIM_RULE_MISSED},
    [HISTORY_IS_IGNORED - 1] = {"ignorant", 6, "a new owner ignores what other nodes have run",
                                .is_slow = true, .found_by = SIM_RULE_REPEATED},
    [NOTHING_IS_OVERDUE - 1] = {"content", 5, "a run that hangs is never overdue", .is_slow = false,
                                .found_by = SIM_RULE_REPORTED, .skipped_count = 8},
    [JOINS_NEVER_FIRE - 1] = {"diamond", 4, "a join by root never fires", .is_slow = false,
                              .found_by = SIM_RULE_REQUIRED, .skipped_count = 18},
    [PAUSES_DROP_FILES - 1] = {"files", 5, "files that change during a pause are dropped", .is_slow = false,
                               .found_by = SIM_RULE_REQUIRED, .skipped_count = 138},
    [EDITS_APPLY_AT_ONCE - 1] = {"versions", 1, "an edit cuts a rollout short", .is_slow = false,
                                 .found_by = SIM_RULE_REQUIRED, .skipped_count = 52},
    [VOTES_ARE_FORGOTTEN - 1] = {"amnesiac", 9, "a voter forgets its votes", .found_by = SIM_RULE_ONCE,
                                 .skipped_count = 9},
    [VOTES_ARE_NOT_LOADED - 1] = {"unloaded", 9, "a voter forgets its votes at a restart",
                                  .found_by = SIM_RULE_ONCE, .skipped_count = 57},
    [VOTES_ARE_NOT_SYNCED - 1] = {"unsynced", 9, "a voter answers before its vote is durable",
                                  .found_by = SIM_RULE_DURABLE},
    [VOTERS_NEVER_ABSTAIN - 1] = {"eager", 9, "a voter does not abstain after a restart",
                                  .found_by = SIM_RULE_ONCE, .skipped_count = 21},
    [LISTS_ARE_NOT_SEALED - 1] = {"unsealed", 10, "a new voter list votes without seals",
                                  .found_by = SIM_RULE_ONCE, .skipped_count = 91},
    [MARKS_ARE_IGNORED - 1] = {"unmarked", 9, "a voter has no low-water mark", .found_by = SIM_RULE_ONCE,
                               .skipped_count = 218},
    [MINORITIES_SUFFICE - 1] = {"minority", 9, "the runner accepts the votes of a minority",
                                .found_by = SIM_RULE_ONCE},
    [ALL_VOTES_ARE_NEEDED - 1] = {"unanimous", 9, "an executor waits for the votes of all voters",
                                  .found_by = SIM_RULE_PROMPT, .skipped_count = 7},
};
const size_t plant_count = COUNT_OF(plants);

static int chosen;
static const struct core *stepping; // the core being stepped, or NULL when the simulator is the caller

void plants_choose(const struct plant *plant)
{
    chosen = plant ? (int)(plant - plants) + 1 : NOTHING;
}

bool plants_is_chosen(int plant)
{
    return chosen == plant;
}

static bool is_planted(int plant)
{
    return chosen == plant && stepping;
}

WRAP(void, core_step, struct core *core, const struct event *event);

void __wrap_core_step(struct core *core, const struct event *event)
{
    stepping = core;
    __real_core_step(core, event);
    stepping = NULL;
}

WRAP(int, envelope_verify_next, const struct envelope *envelope, const struct fleet_id *fleet,
     const struct public_key *key, struct envelope_group *last, struct record_id *ret_id);

int __wrap_envelope_verify_next(const struct envelope *envelope, const struct fleet_id *fleet,
                                const struct public_key *key, struct envelope_group *last,
                                struct record_id *ret_id)
{
    int outcome = __real_envelope_verify_next(envelope, fleet, key, last, ret_id);
    if (outcome != ENVELOPE_FORGED || !is_planted(BAD_SIGNATURES_PASS))
        return outcome;
    *ret_id = envelope_id(envelope, fleet, key);
    return 0;
}

WRAP(int, table_add, struct table *table, const struct authority_log *log, struct bytes envelope,
     struct record_id *ret_id);

int __wrap_table_add(struct table *table, const struct authority_log *log, struct bytes envelope,
                     struct record_id *ret_id)
{
    unsigned sum = 0;
    for (size_t i = 0; i < envelope.size; i++)
        sum += envelope.data[i];
    bool is_victim = is_planted(RECORDS_ARE_DROPPED) && stepping->self.id.b[0] % 2 && sum % 4 == 0;
    return is_victim ? TABLE_KNOWN : __real_table_add(table, log, envelope, ret_id);
}

WRAP(bool, table_job_is_paused, const struct table_job *job, int64_t wall_ms);

bool __wrap_table_job_is_paused(const struct table_job *job, int64_t wall_ms)
{
    return !is_planted(PAUSES_ARE_IGNORED) && __real_table_job_is_paused(job, wall_ms);
}

WRAP(struct attempts_row *, attempts_find, const struct attempt_table *known, const struct attempts_key *key);

struct attempts_row *__wrap_attempts_find(const struct attempt_table *known, const struct attempts_key *key)
{
    bool hides = is_planted(MANUAL_RUNS_REPEAT) && key->trigger == OCCURRENCE_RUN_REQUEST;
    return hides ? NULL : __real_attempts_find(known, key);
}

WRAP(bool, due_next, const struct due *due, int64_t after_ms, int64_t *ret_due_ms);

bool __wrap_due_next(const struct due *due, int64_t after_ms, int64_t *ret_due_ms)
{
    bool found = __real_due_next(due, after_ms, ret_due_ms);
    if (found && is_planted(DUE_TIMES_ARE_OFF))
        *ret_due_ms += 1;
    return found;
}

WRAP(void, jobs_add_pending, struct job *job, const struct jobs_pending *pending);

void __wrap_jobs_add_pending(struct job *job, const struct jobs_pending *pending)
{
    struct jobs_pending made = *pending;
    if (is_planted(STARTS_ARE_EARLY))
        made.start_ms -= 700;
    if (is_planted(ATTEMPT_IS_ALWAYS_ONE))
        made.attempt = 1;
    __real_jobs_add_pending(job, &made);
}

WRAP(enum ledger_status, history_status, const struct history_item *due);

enum ledger_status __wrap_history_status(const struct history_item *due)
{
    enum ledger_status status = __real_history_status(due);
    if (is_planted(OUTCOMES_ARE_LOW) && due->run_count > 1)
        return due->runs[due->run_count - 2].status;
    if (is_planted(OUTCOMES_ARE_LOST) && due->key.due_ms % 7 == 0)
        return LEDGER_OPEN;
    return status;
}

WRAP(void, takeover_start, struct takeovers *takeovers, struct job *job);

void __wrap_takeover_start(struct takeovers *takeovers, struct job *job)
{
    struct control_status status = {0};
    if (is_planted(DEAD_NODES_ARE_AWAITED))
        fleet_count_members(takeovers->fleet, &status);
    if (status.members_dead)
        return;
    if (!is_planted(TAKEOVER_SKIPPED)) {
        __real_takeover_start(takeovers, job);
        return;
    }
    FORCE(job->ownership.role) = OWNER_STATE_OWNER;
    FORCE(job->ownership.epoch) =
        (struct ledger_epoch){.number = job->ownership.promised.number + 1, .node = takeovers->self->id};
    FORCE(job->ownership.promised) = job->ownership.epoch;
    triggers_recover(takeovers->schedule, job);
    schedule_job(takeovers->schedule, job);
}

WRAP(bool, fleet_is_offline, const struct fleet *fleet, const struct node_id *id);

bool __wrap_fleet_is_offline(const struct fleet *fleet, const struct node_id *id)
{
    return is_planted(PEERS_ASSUMED_DEAD) || __real_fleet_is_offline(fleet, id);
}

WRAP(void, takeover_drop_all, struct takeovers *takeovers);

void __wrap_takeover_drop_all(struct takeovers *takeovers)
{
    if (!is_planted(GAPS_ARE_IGNORED))
        __real_takeover_drop_all(takeovers);
}

struct kept_role {
    enum owner_state_role role;
    struct ledger_epoch epoch;
};

WRAP(bool, takeover_on_request, struct takeovers *takeovers, const struct node_id *from, struct bytes body);

bool __wrap_takeover_on_request(struct takeovers *takeovers, const struct node_id *from, struct bytes body)
{
    struct kept_role kept[16];
    size_t count = MIN_OF(takeovers->jobs->count, COUNT_OF(kept));
    for (size_t i = 0; i < count; i++) {
        kept[i] = (struct kept_role){takeovers->jobs->items[i]->ownership.role,
                                     takeovers->jobs->items[i]->ownership.epoch};
        if (is_planted(PROMISES_ARE_LOWERED) && kept[i].role != OWNER_STATE_TAKING)
            FORCE(takeovers->jobs->items[i]->ownership.promised) = (struct ledger_epoch){0};
    }
    bool outcome = __real_takeover_on_request(takeovers, from, body);
    for (size_t i = 0; i < count && is_planted(OWNERS_STAY); i++) {
        FORCE(takeovers->jobs->items[i]->ownership.role) = kept[i].role;
        FORCE(takeovers->jobs->items[i]->ownership.epoch) = kept[i].epoch;
        schedule_job(takeovers->schedule, takeovers->jobs->items[i]);
    }
    return outcome;
}

WRAP(void, outbox_write_job_meta, struct outbox *outbox, const char *prefix, const char *job,
     struct bytes value);

void __wrap_outbox_write_job_meta(struct outbox *outbox, const char *prefix, const char *job,
                                  struct bytes value)
{
    if (!is_planted(PROMISES_ARE_NOT_KEPT) || strcmp(prefix, "epoch/") != 0)
        __real_outbox_write_job_meta(outbox, prefix, job, value);
}

WRAP(void, ledger_writer_claim, struct ledger *ledger, struct job *job, const struct ledger_claim *claim);

void __wrap_ledger_writer_claim(struct ledger *ledger, struct job *job, const struct ledger_claim *claim)
{
    // The claim exists only in memory. A dispatch would assert that its claim is being written.
    if (is_planted(CLAIMS_ARE_NOT_WRITTEN) && node_id_equal(&claim->executor, &claim->epoch.node))
        attempts_claim(&job->attempts, claim);
    else
        __real_ledger_writer_claim(ledger, job, claim);
}

WRAP(void, attempts_mark_running, struct attempt_table *known, const struct run_id *run,
     const struct ledger_epoch *epoch);

void __wrap_attempts_mark_running(struct attempt_table *known, const struct run_id *run,
                                  const struct ledger_epoch *epoch)
{
    if (!is_planted(RUNNING_IS_FORGOTTEN))
        __real_attempts_mark_running(known, run, epoch);
}

struct gossip;
struct members_node;
struct detector_ack;

WRAP(void, detector_acked, struct gossip *gossip, struct members_node *node, const struct detector_ack *ack);

void __wrap_detector_acked(struct gossip *gossip, struct members_node *node, const struct detector_ack *ack)
{
    if (!is_planted(ACKS_DO_NOT_COUNT))
        __real_detector_acked(gossip, node, ack);
}

WRAP(int, claims_compare, uint64_t generation, uint64_t incarnation, const struct members_node *node);

int __wrap_claims_compare(uint64_t generation, uint64_t incarnation, const struct members_node *node)
{
    return is_planted(STALE_STATE_WINS) ? 1 : __real_claims_compare(generation, incarnation, node);
}

WRAP(void, replication_record, struct ledger *ledger, const struct hash *id, struct bytes envelope,
     const char *const *jobs, size_t job_count);

void __wrap_replication_record(struct ledger *ledger, const struct hash *id, struct bytes envelope,
                               const char *const *jobs, size_t job_count)
{
    if (!is_planted(NO_REPLICATION))
        __real_replication_record(ledger, id, envelope, jobs, job_count);
}

WRAP(void, anti_entropy_advance, void *ledger, struct timeout *timer);

void __wrap_anti_entropy_advance(void *ledger, struct timeout *timer)
{
    if (!is_planted(NO_ANTI_ENTROPY))
        __real_anti_entropy_advance(ledger, timer);
}

WRAP(void, peer_query_fleet, struct ingest *ingest, struct answer *answer, struct effect_query *query);

// Affects only client queries, because the core would retry its own queries forever.
void __wrap_peer_query_fleet(struct ingest *ingest, struct answer *answer, struct effect_query *query)
{
    answer->local |= is_planted(QUERIES_STAY_LOCAL) && !answer->on_done;
    __real_peer_query_fleet(ingest, answer, query);
}

// Returns whether the bug leaves `due` to the live node that claimed it. Dead nodes fall under another rule.
static bool is_left_to_another(const struct schedule *schedule, const struct attempts_row *due)
{
    const struct attempt *open = due && is_planted(CLAIMS_ARE_TRUSTED) ? attempts_open_attempt(due) : NULL;
    return open && !node_id_equal(&open->executor, &schedule->self->id) &&
           !fleet_is_offline(schedule->fleet, &open->executor);
}

// Two wrappers are needed: an owner checks a claim at its due time, and again when it reviews the whole job.
WRAP(bool, recovery_if_claimed, struct schedule *schedule, struct job *job, const struct attempts_key *key);
WRAP(void, recovery_of_due, struct schedule *schedule, struct job *job, const struct attempts_row *due);

bool __wrap_recovery_if_claimed(struct schedule *schedule, struct job *job, const struct attempts_key *key)
{
    return is_left_to_another(schedule, attempts_find(&job->attempts, key)) ||
           __real_recovery_if_claimed(schedule, job, key);
}

void __wrap_recovery_of_due(struct schedule *schedule, struct job *job, const struct attempts_row *due)
{
    if (!is_left_to_another(schedule, due))
        __real_recovery_of_due(schedule, job, due);
}

WRAP(void, discovery_on_beacon, struct core *core, const struct address *from, struct bytes packet);

void __wrap_discovery_on_beacon(struct core *core, const struct address *from, struct bytes packet)
{
    if (!is_planted(BEACONS_ARE_IGNORED))
        __real_discovery_on_beacon(core, from, packet);
}

WRAP(void, discovery_moved, struct core *core, const struct address *addresses, size_t count);

void __wrap_discovery_moved(struct core *core, const struct address *addresses, size_t count)
{
    if (!is_planted(MOVES_ARE_IGNORED))
        __real_discovery_moved(core, addresses, count);
}

WRAP(void, clone_on_record, struct core *core, struct bytes bytes);

void __wrap_clone_on_record(struct core *core, struct bytes bytes)
{
    if (!is_planted(OLD_DISKS_STAY_OLD))
        __real_clone_on_record(core, bytes);
}

WRAP(bool, clone_received, struct core *core, struct bytes body);

bool __wrap_clone_received(struct core *core, struct bytes body)
{
    return !is_planted(CLONES_ARE_IGNORED) && __real_clone_received(core, body);
}

WRAP(void, clone_load, struct core *core, struct bytes value);

void __wrap_clone_load(struct core *core, struct bytes value)
{
    if (!is_planted(CLONE_STATE_LOST))
        __real_clone_load(core, value);
}

WRAP(void, clock_handle_jump, struct ingest *ingest);

void __wrap_clock_handle_jump(struct ingest *ingest)
{
    __real_clock_handle_jump(ingest);
    if (is_planted(CLOCK_JUMPS_STAY))
        ingest->self->clock.must_restart = false;
}

WRAP(void, ledger_apply_row, struct ingest *ingest, const struct event_row *row);
WRAP(void, ledger_apply_late, struct ingest *ingest, const struct event_row *row,
     enum late_claims_source source);

// Treats the author of any claim as if the job had been promised to that node.
void __wrap_ledger_apply_late(struct ingest *ingest, const struct event_row *row,
                              enum late_claims_source source)
{
    struct job *job =
        row->kind == EVENT_ROW_CLAIM ? jobs_find(ingest->jobs, row->is.claim.occurrence.job) : NULL;
    if (is_planted(FORGERS_ARE_TRUSTED) && job && job->ownership.role != OWNER_STATE_OWNER &&
        ingest->self->is_ready) {
        size_t trigger = row->is.claim.occurrence.trigger;
        if (ledger_epoch_compare(&row->is.claim.epoch, &job->ownership.promised) > 0)
            FORCE(job->ownership.promised) = row->is.claim.epoch;
        if (trigger < job->trigger_count)
            FORCE(job->triggers[trigger].cursor.decided_ms) =
                MAX_OF(job->triggers[trigger].cursor.decided_ms, row->is.claim.occurrence.due_ms);
    }
    if (!is_planted(HISTORY_IS_IGNORED) || node_id_equal(&row->signer, &ingest->self->id))
        __real_ledger_apply_late(ingest, row, source);
}

// The linker does not wrap a call within one file.
void __wrap_ledger_apply_row(struct ingest *ingest, const struct event_row *row)
{
    __wrap_ledger_apply_late(ingest, row, LATE_CLAIMS_LIVE);
}

WRAP(struct queue_entry *, queue_add, struct queue *queue, const struct queue_params *params,
     const struct resources *demand, uint64_t now_ms);

struct queue_entry *__wrap_queue_add(struct queue *queue, const struct queue_params *params,
                                     const struct resources *demand, uint64_t now_ms)
{
    struct queue_params changed = *params;
    if (is_planted(ALL_ARE_PREEMPTIBLE))
        changed.preemptible = DEFINITION_PREEMPTIBLE_YES;
    return __real_queue_add(queue, &changed,
                            is_planted(DEMANDS_ARE_IGNORED) ? &(struct resources){0} : demand, now_ms);
}

WRAP(void, queue_remove, struct queue *queue, struct queue_entry *entry);

void __wrap_queue_remove(struct queue *queue, struct queue_entry *entry)
{
    uint64_t look_ms = queue->next_move_ms;
    __real_queue_remove(queue, entry);
    if (is_planted(QUEUE_NOT_WOKEN))
        queue->next_move_ms = look_ms;
}

WRAP(void, runs_signal, struct runs *runs, const struct run *run, enum frame_signal action);

void __wrap_runs_signal(struct runs *runs, const struct run *run, enum frame_signal action)
{
    if (!is_planted(THAWS_ARE_NOT_SENT) || action != FRAME_CONTINUE)
        __real_runs_signal(runs, run, action);
}

WRAP(bool, schedule_is_unblocked, const struct schedule *schedule, const struct job *job,
     const struct jobs_pending *pending);

bool __wrap_schedule_is_unblocked(const struct schedule *schedule, const struct job *job,
                                  const struct jobs_pending *pending)
{
    return (is_planted(QUEUED_DO_NOT_COUNT) && job->pending.queued_count && !job->run_count) ||
           __real_schedule_is_unblocked(schedule, job, pending);
}

WRAP(void, admission_give_up, struct schedule *schedule, struct job *job, const struct jobs_pending *pending);

void __wrap_admission_give_up(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    if (!is_planted(EXPIRY_NOT_RECORDED))
        __real_admission_give_up(schedule, job, pending);
}

WRAP(void, permit_table_set_members, struct permit_table *permit_table, const struct node_id *ids,
     size_t count);

void __wrap_permit_table_set_members(struct permit_table *permit_table, const struct node_id *ids,
                                     size_t count)
{
    __real_permit_table_set_members(permit_table, ids, count);
    for (size_t i = 0; is_planted(NO_PERMIT_SURVEY) && i < permit_table->count; i++)
        permit_table->rows[i].stage = PERMIT_TABLE_SYNCED;
}

WRAP(void, permits_add, struct permits *permits, const struct job *job, struct queue_entry *entry,
     int64_t due_ms);

void __wrap_permits_add(struct permits *permits, const struct job *job, struct queue_entry *entry,
                        int64_t due_ms)
{
    if (!is_planted(ADOPTED_HOLD_NOTHING) || entry->state == QUEUE_WAITING)
        __real_permits_add(permits, job, entry, due_ms);
}

WRAP(struct permit_list, permits_list, struct permits *permits, const char *group, uint64_t question);

struct permit_list __wrap_permits_list(struct permits *permits, const char *group, uint64_t question)
{
    struct permit_list list = __real_permits_list(permits, group, question);
    while (is_planted(HOLDERS_ARE_NOT_LISTED) && list.count && list.items[0].is_held)
        memmove(list.items, list.items + 1, --list.count * sizeof *list.items);
    return list;
}

WRAP(struct rollout, rollout_of, const struct attempt_table *known, const struct definition *definition,
     const struct attempts_row *fanout, int64_t resumed_ms);

struct rollout __wrap_rollout_of(const struct attempt_table *known, const struct definition *definition,
                                 const struct attempts_row *fanout, int64_t resumed_ms)
{
    struct rollout rollout = __real_rollout_of(known, definition, fanout, resumed_ms);
    if (is_planted(FAILED_TASKS_COUNT_AS_OK)) {
        rollout.tasks.ok_count += rollout.tasks.failed_count;
        rollout.tasks.failed_count = rollout.fresh_count = 0;
        if (run_task_has_failed(rollout.tasks.status))
            rollout.tasks.status = LEDGER_OK;
    }
    return rollout;
}

WRAP(size_t, history_duplicate_count, const struct history_item *due);

size_t __wrap_history_duplicate_count(const struct history_item *due)
{
    return is_planted(DUPLICATES_ARE_HIDDEN) ? 0 : __real_history_duplicate_count(due);
}

WRAP(bool, overdue_find, const struct schedule *schedule, const struct job *job,
     const struct overdue_view *view, struct overdue *ret);

bool __wrap_overdue_find(const struct schedule *schedule, const struct job *job,
                         const struct overdue_view *view, struct overdue *ret)
{
    return !is_planted(NOTHING_IS_OVERDUE) && __real_overdue_find(schedule, job, view, ret);
}

WRAP(size_t, upstream_choose, const struct upstream_trigger *of, const struct upstream_result *results,
     size_t count, size_t newest, size_t ret_chosen[LIMIT_UPSTREAM_COUNT_MAX]);

size_t __wrap_upstream_choose(const struct upstream_trigger *of, const struct upstream_result *results,
                              size_t count, size_t newest, size_t ret_chosen[LIMIT_UPSTREAM_COUNT_MAX])
{
    if (is_planted(JOINS_NEVER_FIRE) && of->trigger->all && !of->trigger->expression)
        return 0;
    return __real_upstream_choose(of, results, count, newest, ret_chosen);
}

WRAP(void, triggers_on_file, struct schedule *schedule, const struct frame *frame);

void __wrap_triggers_on_file(struct schedule *schedule, const struct frame *frame)
{
    for (size_t i = 0; is_planted(PAUSES_DROP_FILES) && i < schedule->jobs->count; i++)
        if (schedule->jobs->items[i]->suspension)
            schedule_settle_files(schedule, &frame->start.cause_record, true, true);
    __real_triggers_on_file(schedule, frame);
}

WRAP(bool, definition_lets_finish, const struct definition *current, const struct hash *id,
     struct definition_due due, int64_t wall_ms);

bool __wrap_definition_lets_finish(const struct definition *current, const struct hash *id,
                                   struct definition_due due, int64_t wall_ms)
{
    return !is_planted(EDITS_APPLY_AT_ONCE) && __real_definition_lets_finish(current, id, due, wall_ms);
}
