#include "tests/sim/plants.h"

#include "crdt/authority_log.h"
#include "crdt/table.h"
#include "crdt/table_job.h"
#include "gossip/claims.h"
#include "gossip/judge.h"
#include "gossip/members.h"
#include "gossip/state.h"
#include "node/core/calendar/due.h"
#include "node/core/client/answer.h"
#include "node/core/core.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/inbox/discovery_follow.h"
#include "node/core/inbox/twin.h"
#include "node/core/intake/ask.h"
#include "node/core/intake/clock_judge.h"
#include "node/core/intake/learn.h"
#include "node/core/job/jobs.h"
#include "node/core/ledger/history.h"
#include "node/core/ledger/known.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/ledger/rollout.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/replication/replication.h"
#include "node/core/schedule/admission.h"
#include "node/core/schedule/recovery.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/outbox.h"
#include "node/core/state.h"
#include "node/core/trigger/triggers.h"
#include "proto/address.h"
#include "proto/bytes.h"
#include "proto/envelope.h"
#include "proto/ids.h"
#include "proto/ledger.h"

#include <string.h>

enum {
    NOTHING,
    BAD_SIGNATURES_HOLD,
    RECORDS_ARE_DROPPED,
    PAUSES_ARE_NOT_SEEN,
    ORDERS_ARE_REPEATED,
    DUE_TIMES_ARE_OFF,
    STARTS_ARE_EARLY,
    OUTCOMES_ARE_LOW,
    OUTCOMES_ARE_LOST,
    NOBODY_IS_ASKED,
    NOBODY_IS_WAITED_FOR,
    GAPS_ARE_IGNORED,
    OWNERS_GO_ON,
    PROMISES_ARE_NOT_KEPT,
    PROMISES_ARE_LOWERED,
    CLAIMS_ARE_NOT_WRITTEN,
    RUNNING_IS_FORGOTTEN,
    ATTEMPTS_ARE_COUNTED_ANEW,
    ACKS_DO_NOT_COUNT,
    OLD_WORDS_COUNT,
    RECORDS_STAY_HERE,
    NOTHING_IS_COMPARED,
    NOBODY_ELSE_IS_ASKED,
    CLAIMS_ARE_BELIEVED,
    BEACONS_ARE_NOT_HEARD,
    MOVES_ARE_NOT_TOLD,
    OLD_DISKS_STAY_OLD,
    FALSE_TIMES_STAY,
    LIARS_ARE_BELIEVED,
    COPIES_ARE_NOT_HEARD,
    COPIES_FORGET_IT,
    DEMANDS_ARE_IGNORED,
    ALL_ARE_PREEMPTIBLE,
    THAWS_ARE_NOT_SAID,
    ENDS_WAKE_NOBODY,
    QUEUED_DO_NOT_COUNT,
    WAITING_IS_NOT_TOLD,
    BOOKS_ASK_NOBODY,
    ADOPTED_HOLD_NOTHING,
    HOLDERS_ARE_NOT_LISTED,
    FAILED_PARTS_COUNT_AS_OK,
};

const struct plant plants[] = {
    [BAD_SIGNATURES_HOLD - 1] = {"signature", 1, "a signature that does not hold is taken for one that does",
                                 .is_slow = false},
    [RECORDS_ARE_DROPPED - 1] = {"dropped", 2, "some nodes drop some records of others", .is_slow = false},
    [PAUSES_ARE_NOT_SEEN - 1] = {"pause", 3, "pauses are not looked at", .is_slow = false},
    [ORDERS_ARE_REPEATED - 1] = {"order", 4, "an order is carried out whenever its job is looked at",
                                 .is_slow = true},
    [DUE_TIMES_ARE_OFF - 1] = {"due", 4, "due times are a millisecond late", .is_slow = false},
    [STARTS_ARE_EARLY - 1] = {"early", 4, "starts come before their due time", .is_slow = false},
    [OUTCOMES_ARE_LOW - 1] = {"low", 5, "the outcome is that of the attempt before the last",
                              .is_slow = true},
    [OUTCOMES_ARE_LOST - 1] = {"lost", 5, "an outcome is told as open once in a while", .is_slow = false},
    [NOBODY_IS_ASKED - 1] = {"unasked", 6, "who is named first takes a job without asking anybody",
                             .is_slow = true},
    [NOBODY_IS_WAITED_FOR - 1] = {"hasty", 6, "who takes a job counts everybody as dead", .is_slow = true},
    [GAPS_ARE_IGNORED - 1] = {"gap", 6, "who stood still goes on as owner", .is_slow = true},
    [OWNERS_GO_ON - 1] = {"stubborn", 6, "who answered a take goes on as owner", .is_slow = false},
    [PROMISES_ARE_NOT_KEPT - 1] = {"forgetful", 7, "promises are not written down", .is_slow = false},
    [PROMISES_ARE_LOWERED -
        1] = {"lower", 7, "whoever asks is promised the job, whatever was promised before", .is_slow = false},
    [CLAIMS_ARE_NOT_WRITTEN - 1] = {"unclaimed", 7, "the cursor moves without a claim", .is_slow = false},
    [RUNNING_IS_FORGOTTEN - 1] = {"silent", 8, "what the answers to a take tell to be running is forgotten",
                                  .is_slow = true},
    [ATTEMPTS_ARE_COUNTED_ANEW - 1] = {"anew", 8, "each attempt is called the first", .is_slow = false},
    [ACKS_DO_NOT_COUNT - 1] = {"deaf", 11, "acks are not counted", .is_slow = true},
    [OLD_WORDS_COUNT - 1] = {"old", 11, "what a node said of itself before counts as newer", .is_slow = true},
    [RECORDS_STAY_HERE - 1] = {"unkept", 12, "records are not handed to keepers", .is_slow = true},
    [NOTHING_IS_COMPARED - 1] = {"unoffered", 12, "new keepers are not offered what was written before",
                                 .is_slow = true},
    [NOBODY_ELSE_IS_ASKED - 1] = {"alone", 12, "a question about history is not passed on", .is_slow = false},
    [CLAIMS_ARE_BELIEVED - 1] = {"gullible", 7, "what anybody claims is left to whoever claimed it",
                                 .is_slow = true},
    [BEACONS_ARE_NOT_HEARD - 1] = {"strangers", 11, "nobody answers who has lost the others",
                                   .is_slow = true},
    [MOVES_ARE_NOT_TOLD - 1] = {"unmoved", 11, "a node does not notice that its address is another one",
                                .is_slow = true},
    [OLD_DISKS_STAY_OLD - 1] = {"memory", 11, "a node whose disk was put back does not speak above its past",
                                .is_slow = true},
    [FALSE_TIMES_STAY - 1] = {"unborn", 4, "what was written for times that have not come is not undone",
                              .is_slow = true},
    [LIARS_ARE_BELIEVED - 1] = {"credulous", 7,
                                "whatever a member tells of a job teaches as its owner's word",
                                .is_slow = false},
    [COPIES_ARE_NOT_HEARD - 1] = {"copies", 11, "a node does not listen to the copy that stands aside",
                                  .is_slow = true},
    [COPIES_FORGET_IT - 1] = {"reborn", 11, "a copy that begins anew takes itself for the node",
                              .is_slow = true},
    [DEMANDS_ARE_IGNORED - 1] = {"demand", 8, "a run takes one slot, whatever it demands", .is_slow = true},
    [ALL_ARE_PREEMPTIBLE - 1] = {"frozen", 8, "runs are frozen though their job forbids it", .is_slow = true},
    [THAWS_ARE_NOT_SAID - 1] = {"thaw", 5, "the runner is not told that a frozen run goes on",
                                .is_slow = true},
    [ENDS_WAKE_NOBODY - 1] = {"idle", 5, "the queue is not looked at when a run ends", .is_slow = false},
    [QUEUED_DO_NOT_COUNT - 1] = {"parallel", 8, "a run that waits for its turn does not make its job busy",
                                 .is_slow = true},
    [WAITING_IS_NOT_TOLD - 1] = {"unlimited", 5, "what has waited too long is dropped without an outcome",
                                 .is_slow = true},
    [BOOKS_ASK_NOBODY - 1] = {"unsurveyed", 8, "the new owner of a group grants without asking what is held",
                              .is_slow = true},
    [ADOPTED_HOLD_NOTHING - 1] = {"adopted", 8, "a run that is adopted does not count for its group",
                                  .is_slow = true},
    [HOLDERS_ARE_NOT_LISTED - 1] = {"unlisted", 8, "a node tells the owner of a group only what it waits for",
                                    .is_slow = true},
    [FAILED_PARTS_COUNT_AS_OK - 1] = {"whole", 5, "a due time is ok though some of its parts failed",
                                      .is_slow = false},
};
const size_t plant_count = COUNT_OF(plants);

static int chosen;
static const struct core *stepping; // NULL: it is the simulator that calls

void plants_choose(const struct plant *plant)
{
    chosen = plant ? (int)(plant - plants) + 1 : NOTHING;
}

static bool is_planted(int plant)
{
    return chosen == plant && stepping;
}

#define WRAP(type, name, ...)                                                                                \
    type __real_##name(__VA_ARGS__);                                                                         \
    type __wrap_##name(__VA_ARGS__)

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
    if (outcome != ENVELOPE_FORGED || !is_planted(BAD_SIGNATURES_HOLD))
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
    return !is_planted(PAUSES_ARE_NOT_SEEN) && __real_table_job_is_paused(job, wall_ms);
}

WRAP(struct known_due *, known_find, const struct known *known, const struct known_key *key);

struct known_due *__wrap_known_find(const struct known *known, const struct known_key *key)
{
    bool hides = is_planted(ORDERS_ARE_REPEATED) && key->trigger == OCCURRENCE_ORDER;
    return hides ? NULL : __real_known_find(known, key);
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
    if (is_planted(ATTEMPTS_ARE_COUNTED_ANEW))
        made.attempt = 1;
    __real_jobs_add_pending(job, &made);
}

WRAP(enum ledger_status, history_status, const struct history_due *due);

enum ledger_status __wrap_history_status(const struct history_due *due)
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
    if (!is_planted(NOBODY_IS_ASKED)) {
        __real_takeover_start(takeovers, job);
        return;
    }
    job->tenure.role = TENURE_OWNER;
    job->tenure.epoch =
        (struct ledger_epoch){.number = job->tenure.promised.number + 1, .node = takeovers->self->id};
    job->tenure.promised = job->tenure.epoch;
    triggers_take_up(takeovers->schedule, job);
    schedule_job(takeovers->schedule, job);
}

WRAP(bool, fleet_is_gone, const struct fleet *fleet, const struct node_id *id);

bool __wrap_fleet_is_gone(const struct fleet *fleet, const struct node_id *id)
{
    return is_planted(NOBODY_IS_WAITED_FOR) || __real_fleet_is_gone(fleet, id);
}

WRAP(void, takeover_drop_all, struct takeovers *takeovers);

void __wrap_takeover_drop_all(struct takeovers *takeovers)
{
    if (!is_planted(GAPS_ARE_IGNORED))
        __real_takeover_drop_all(takeovers);
}

struct kept_role {
    enum tenure_role role;
    struct ledger_epoch epoch;
};

WRAP(bool, takeover_asked, struct takeovers *takeovers, const struct node_id *from, struct bytes body);

bool __wrap_takeover_asked(struct takeovers *takeovers, const struct node_id *from, struct bytes body)
{
    struct kept_role kept[16];
    size_t count = MIN_OF(takeovers->jobs->count, COUNT_OF(kept));
    for (size_t i = 0; i < count; i++) {
        kept[i] = (struct kept_role){takeovers->jobs->items[i]->tenure.role,
                                     takeovers->jobs->items[i]->tenure.epoch};
        if (is_planted(PROMISES_ARE_LOWERED))
            takeovers->jobs->items[i]->tenure.promised = (struct ledger_epoch){0};
    }
    bool outcome = __real_takeover_asked(takeovers, from, body);
    for (size_t i = 0; i < count && is_planted(OWNERS_GO_ON); i++) {
        takeovers->jobs->items[i]->tenure.role = kept[i].role;
        takeovers->jobs->items[i]->tenure.epoch = kept[i].epoch;
        schedule_job(takeovers->schedule, takeovers->jobs->items[i]);
    }
    return outcome;
}

WRAP(uint64_t, outbox_write_meta, struct outbox *outbox, const char *key, struct bytes value);

uint64_t __wrap_outbox_write_meta(struct outbox *outbox, const char *key, struct bytes value)
{
    bool drops = is_planted(PROMISES_ARE_NOT_KEPT) && strncmp(key, "epoch/", 6) == 0;
    return drops ? outbox->ticket : __real_outbox_write_meta(outbox, key, value);
}

WRAP(void, ledger_writer_claim, struct ledger *ledger, struct job *job, const struct ledger_claim *claim);

void __wrap_ledger_writer_claim(struct ledger *ledger, struct job *job, const struct ledger_claim *claim)
{
    if (!is_planted(CLAIMS_ARE_NOT_WRITTEN))
        __real_ledger_writer_claim(ledger, job, claim);
}

WRAP(void, known_mark_running, struct known *known, const struct run_id *run,
     const struct ledger_epoch *epoch);

void __wrap_known_mark_running(struct known *known, const struct run_id *run,
                               const struct ledger_epoch *epoch)
{
    if (!is_planted(RUNNING_IS_FORGOTTEN))
        __real_known_mark_running(known, run, epoch);
}

struct gossip;
struct members_node;
struct judge_ack;

WRAP(void, judge_acked, struct gossip *gossip, struct members_node *node, const struct judge_ack *ack);

void __wrap_judge_acked(struct gossip *gossip, struct members_node *node, const struct judge_ack *ack)
{
    if (!is_planted(ACKS_DO_NOT_COUNT))
        __real_judge_acked(gossip, node, ack);
}

WRAP(int, claims_compare, uint64_t generation, uint64_t incarnation, const struct members_node *node);

int __wrap_claims_compare(uint64_t generation, uint64_t incarnation, const struct members_node *node)
{
    return is_planted(OLD_WORDS_COUNT) ? 1 : __real_claims_compare(generation, incarnation, node);
}

WRAP(void, replication_record, struct ledger *ledger, const struct hash *id, struct bytes envelope,
     const char *const *jobs, size_t job_count);

void __wrap_replication_record(struct ledger *ledger, const struct hash *id, struct bytes envelope,
                               const char *const *jobs, size_t job_count)
{
    if (!is_planted(RECORDS_STAY_HERE))
        __real_replication_record(ledger, id, envelope, jobs, job_count);
}

WRAP(void, anti_entropy_tick, struct ledger *ledger);

void __wrap_anti_entropy_tick(struct ledger *ledger)
{
    if (!is_planted(NOTHING_IS_COMPARED))
        __real_anti_entropy_tick(ledger);
}

WRAP(void, ask_fleet, struct intake *intake, struct answer *answer, struct effect_query *query);

// Of people; what the core asks for itself it would ask again for ever.
void __wrap_ask_fleet(struct intake *intake, struct answer *answer, struct effect_query *query)
{
    answer->local |= is_planted(NOBODY_ELSE_IS_ASKED) && answer->client != intake->past.client;
    __real_ask_fleet(intake, answer, query);
}

// Of a living node: that the dead carry nothing out is another rule.
static bool is_left_to_another(const struct schedule *schedule, const struct known_due *due)
{
    const struct known_attempt *open =
        due && is_planted(CLAIMS_ARE_BELIEVED) ? known_open_attempt(due) : NULL;
    return open && !node_id_equal(&open->executor, &schedule->self->id) &&
           !fleet_is_gone(schedule->fleet, &open->executor);
}

// An owner meets a claim twice: when it comes to its due time, and when it looks at the whole job.
WRAP(bool, recovery_known, struct schedule *schedule, struct job *job, const struct known_key *key);
WRAP(void, recovery_of_due, struct schedule *schedule, struct job *job, const struct known_due *due);

bool __wrap_recovery_known(struct schedule *schedule, struct job *job, const struct known_key *key)
{
    return is_left_to_another(schedule, known_find(&job->known, key)) ||
           __real_recovery_known(schedule, job, key);
}

void __wrap_recovery_of_due(struct schedule *schedule, struct job *job, const struct known_due *due)
{
    if (!is_left_to_another(schedule, due))
        __real_recovery_of_due(schedule, job, due);
}

WRAP(void, discovery_heard, struct core *core, const struct address *from, struct bytes packet);

void __wrap_discovery_heard(struct core *core, const struct address *from, struct bytes packet)
{
    if (!is_planted(BEACONS_ARE_NOT_HEARD))
        __real_discovery_heard(core, from, packet);
}

WRAP(void, discovery_moved, struct core *core, const struct address *addresses, size_t count);

void __wrap_discovery_moved(struct core *core, const struct address *addresses, size_t count)
{
    if (!is_planted(MOVES_ARE_NOT_TOLD))
        __real_discovery_moved(core, addresses, count);
}

WRAP(void, twin_heard, struct core *core, struct bytes bytes);

void __wrap_twin_heard(struct core *core, struct bytes bytes)
{
    if (!is_planted(OLD_DISKS_STAY_OLD))
        __real_twin_heard(core, bytes);
}

WRAP(bool, twin_received, struct core *core, struct bytes body);

bool __wrap_twin_received(struct core *core, struct bytes body)
{
    return !is_planted(COPIES_ARE_NOT_HEARD) && __real_twin_received(core, body);
}

WRAP(void, twin_load, struct core *core, struct bytes value);

void __wrap_twin_load(struct core *core, struct bytes value)
{
    if (!is_planted(COPIES_FORGET_IT))
        __real_twin_load(core, value);
}

WRAP(void, clock_follow, struct intake *intake);

void __wrap_clock_follow(struct intake *intake)
{
    __real_clock_follow(intake);
    if (is_planted(FALSE_TIMES_STAY))
        intake->self->clock.is_over = false;
}

WRAP(void, learn_row, struct intake *intake, const struct event_row *row);

// As if whoever tells of the job had been promised it.
void __wrap_learn_row(struct intake *intake, const struct event_row *row)
{
    struct job *job =
        row->kind == EVENT_ROW_CLAIM ? jobs_find(intake->jobs, row->is.claim.occurrence.job) : NULL;
    if (is_planted(LIARS_ARE_BELIEVED) && job && job->tenure.role != TENURE_OWNER && intake->self->is_ready) {
        size_t trigger = row->is.claim.occurrence.trigger;
        job->tenure.promised = row->is.claim.epoch;
        if (trigger < job->trigger_count)
            job->triggers[trigger].cursor.decided_ms =
                MAX_OF(job->triggers[trigger].cursor.decided_ms, row->is.claim.occurrence.due_ms);
    }
    __real_learn_row(intake, row);
}

WRAP(struct queue_entry *, queue_add, struct queue *queue, const struct queue_wish *wish,
     const struct resources *demand, uint64_t now_ms);

struct queue_entry *__wrap_queue_add(struct queue *queue, const struct queue_wish *wish,
                                     const struct resources *demand, uint64_t now_ms)
{
    struct queue_wish changed = *wish;
    if (is_planted(ALL_ARE_PREEMPTIBLE))
        changed.preemptible = DEFINITION_PREEMPTIBLE_YES;
    return __real_queue_add(queue, &changed,
                            is_planted(DEMANDS_ARE_IGNORED) ? &(struct resources){0} : demand, now_ms);
}

WRAP(void, queue_remove, struct queue *queue, struct queue_entry *entry);

void __wrap_queue_remove(struct queue *queue, struct queue_entry *entry)
{
    uint64_t look_ms = queue->look_ms;
    __real_queue_remove(queue, entry);
    if (is_planted(ENDS_WAKE_NOBODY))
        queue->look_ms = look_ms;
}

WRAP(void, runs_signal, struct runs *runs, const struct run *run, enum frame_signal action);

void __wrap_runs_signal(struct runs *runs, const struct run *run, enum frame_signal action)
{
    if (!is_planted(THAWS_ARE_NOT_SAID) || action != FRAME_CONTINUE)
        __real_runs_signal(runs, run, action);
}

WRAP(bool, schedule_waits_for_nothing, const struct schedule *schedule, const struct job *job,
     const struct jobs_pending *pending);

bool __wrap_schedule_waits_for_nothing(const struct schedule *schedule, const struct job *job,
                                       const struct jobs_pending *pending)
{
    return (is_planted(QUEUED_DO_NOT_COUNT) && job->pending.queued_count && !job->run_count) ||
           __real_schedule_waits_for_nothing(schedule, job, pending);
}

WRAP(void, admission_give_up, struct schedule *schedule, struct job *job, const struct jobs_pending *pending);

void __wrap_admission_give_up(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    if (!is_planted(WAITING_IS_NOT_TOLD))
        __real_admission_give_up(schedule, job, pending);
}

WRAP(void, book_set_members, struct book *book, const struct node_id *ids, size_t count);

void __wrap_book_set_members(struct book *book, const struct node_id *ids, size_t count)
{
    __real_book_set_members(book, ids, count);
    for (size_t i = 0; is_planted(BOOKS_ASK_NOBODY) && i < book->count; i++)
        book->pages[i].stage = BOOK_TOLD;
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

WRAP(struct rollout, rollout_of, const struct known *known, const struct definition *definition,
     const struct known_due *whole);

struct rollout __wrap_rollout_of(const struct known *known, const struct definition *definition,
                                 const struct known_due *whole)
{
    struct rollout rollout = __real_rollout_of(known, definition, whole);
    if (is_planted(FAILED_PARTS_COUNT_AS_OK)) {
        rollout.ok_count += rollout.failed_count;
        rollout.failed_count = rollout.fresh_count = 0;
    }
    return rollout;
}
