#include "node/core/scheduling/rollouts/rollouts.h"

#include "crdt/directory_node.h"
#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/scheduling/rollouts/rollout_arbiter.h"
#include "node/core/scheduling/rollouts/rollout_sync.h"
#include "node/core/scheduling/rollouts/rollout_trial.h"
#include "node/core/scheduling/scheduler/live_run_reports.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/rollout_plan.h"
#include "proto/base/backoff.h"
#include "proto/record/definition.h"

#include <string.h>

enum {
    GATHER_MS = 50,          // messages within this time share one review and one write
    STAND_IN_MS = 10 * 1000, // a peer that gets a report acts as an arbiter for this long
};

static const struct backoff REPORT_FAST = {2000, 60 * 1000}, REPORT_SLOW = {8000, 3600 * 1000};

static timer_callback review;

static void wake(struct schedule *schedule, struct job *job, uint64_t at_ms)
{
    timer_start(&schedule->self->timers, &job->rollout->timer, at_ms, review, schedule);
}

static void wake_soon(struct schedule *schedule, struct job *job)
{
    wake(schedule, job, schedule->self->now_ms + GATHER_MS + job->rollout->record.count / 4);
}

void rollouts_on_job(struct schedule *schedule, struct job *job)
{
    if (rollout_refresh(schedule->jobs, job))
        wake(schedule, job, schedule->self->now_ms);
}

// --- reports and their answers ---

static void on_report(struct schedule *schedule, struct job *job, const struct rollout_member *member)
{
    rollout_record_merge(&job->rollout->record, member);
    struct rollout_member *entry = rollout_record_find(&job->rollout->record, &member->node);
    if (entry)
        entry->needs_answer = true;
    job->rollout->arbiter_until_ms = schedule->self->now_ms + STAND_IN_MS;
}

// An admission holds only for the latest report, because a later one has given the place back.
static void on_answer(struct schedule *schedule, struct job *job, const struct rollout_message *answer)
{
    struct job_rollout *rollout = job->rollout;
    const struct rollout_member *member = answer->members;
    rollout_record_raise(&rollout->record, answer->outcome, answer->is_proven);
    if (answer->outcome == ROLLOUT_REJECTED && !rollout->knows_back_stage) {
        rollout->knows_back_stage = true;
        rollout->back_ms = schedule->self->now_ms + (uint64_t)answer->back_stage * DEFINITION_TRIAL_MS;
    }
    if (member->sequence > rollout->own.sequence) { // from before a restart
        rollout->own.sequence = member->sequence;
        rollout->report_count = 0;
    } else if (member->sequence == rollout->own.sequence) {
        const bool awaits_outcome = rollout->names_fallback && rollout->record.outcome == ROLLOUT_OPEN;
        const bool awaits_turn = rollout->own.phase == ROLLOUT_READY && rollout_is_staged(job) &&
                                 rollout->record.outcome != ROLLOUT_REJECTED;
        if (!awaits_outcome && !awaits_turn)
            rollout->report_ms = UINT64_MAX;
        trial_on_answer(schedule, job, member->phase == ROLLOUT_ADMITTED);
    }
}

static void handle(struct schedule *schedule, struct job *job, const struct node_id *from,
                   const struct rollout_message *message)
{
    if (message->kind == ROLLOUT_ANSWER)
        on_answer(schedule, job, message);
    else if (message->kind == ROLLOUT_REPORT)
        on_report(schedule, job, message->members);
    else
        rollout_sync_receive(schedule, job, from, message);
    wake_soon(schedule, job);
}

static bool is_allowed(const struct schedule *schedule, const struct node_id *from,
                       const struct rollout_message *message)
{
    const struct rollout_member *only = message->member_count == 1 ? message->members : NULL;
    if (message->kind == ROLLOUT_REPORT)
        return only && node_id_equal(&only->node, from) && only->phase != ROLLOUT_ADMITTED;
    if (fleet_is_worker(schedule->fleet, from) || message->kind == ROLLOUT_STORED)
        return false;
    return message->kind != ROLLOUT_ANSWER || (only && node_id_equal(&only->node, &schedule->self->id));
}

bool rollouts_receive(struct schedule *schedule, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct rollout_message message;
    if (rollout_message_decode(body, &arena, &message) || !is_allowed(schedule, from, &message))
        return false;
    struct job *job = jobs_find(schedule->jobs, message.job);
    if (message.kind != ROLLOUT_ANSWER && fleet_is_worker(schedule->fleet, &schedule->self->id))
        return true;
    if (job && rollout_follow(schedule->jobs, job) &&
        memcmp(&message.id, &job->rollout->record.id, sizeof message.id) == 0 &&
        worker_is_heard(schedule->jobs, from, MESSAGE_ROLLOUT, job->name))
        handle(schedule, job, from, &message);
    return true;
}

static void send_member(struct schedule *schedule, struct job *job, const struct node_id *to,
                        struct rollout_message message, const struct rollout_member *member)
{
    message.members = member;
    message.member_count = 1;
    if (node_id_equal(to, &schedule->self->id))
        handle(schedule, job, to, &message);
    else
        LINKS_SEND(schedule->net, to, MESSAGE_ROLLOUT, rollout_message_encode, &message);
}

static void report(struct schedule *schedule, struct job *job, const struct node_id *arbiter)
{
    struct job_rollout *rollout = job->rollout;
    const struct hash view = fleet_digest_contact(schedule->fleet, arbiter, 1);
    if (!hash_equal(&view, &rollout->view))
        rollout->report_count = 0;
    rollout->view = view;
    if (!rollout->report_count || schedule->self->now_ms >= rollout->report_ms) {
        const bool is_slow = fleet_pace(schedule->fleet, arbiter) == PROFILE_METERED;
        rollout->report_ms = schedule->self->now_ms +
                             backoff_after_ms(is_slow ? &REPORT_SLOW : &REPORT_FAST, rollout->report_count++);
        rollout->own.sequence++;
        send_member(schedule, job, arbiter, rollout_describe(job, ROLLOUT_REPORT), &rollout->own);
    }
    wake(schedule, job, rollout->report_ms);
}

// `admitted_serial` is that of arbiter_review().
static void send_answers(struct schedule *schedule, struct job *job, uint64_t admitted_serial)
{
    struct job_rollout *rollout = job->rollout;
    const bool is_new = rollout->announced != rollout->record.outcome;
    rollout->announced = rollout->record.outcome;
    struct rollout_message answer = rollout_describe(job, ROLLOUT_ANSWER);
    const uint32_t stage_size =
        plan_stage_size(&jobs_definition(schedule->jobs, job)->stages, (uint32_t)rollout->record.count);
    uint32_t back_count = 0; // nodes that go back in stages, after those on which the release has failed
    for (size_t i = 0; i < rollout->record.count; i++) {
        struct rollout_member *member = &rollout->record.members[i];
        const bool has_its_stage = rollout->record.outcome == ROLLOUT_REJECTED &&
                                   member->version > rollout->fallback.number &&
                                   member->phase != ROLLOUT_FAILED;
        answer.back_stage = has_its_stage ? 1 + back_count++ / stage_size : 0;
        if (!(member->needs_answer || (is_new && member->sequence)) ||
            (member->phase == ROLLOUT_ADMITTED && member->serial > admitted_serial))
            continue;
        member->needs_answer = false;
        if (!fleet_is_offline(schedule->fleet, &member->node) &&
            jobs_runs_on(schedule->jobs, job, &member->node))
            send_member(schedule, job, &member->node, answer, member);
    }
}

// --- the review ---

// Finds the job's first replica that stores rollouts, or else any online peer that does.
static bool find_arbiter(struct schedule *schedule, const struct job *job, struct node_id *ret_id)
{
    const struct directory *directory = &schedule->self->directory;
    const struct directory_node *node = NULL;
    struct owner_rank rank;
    owner_rank(schedule->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < rank.count; i++)
        if (rollout_sync_is_partner(schedule, directory_find(directory, &rank.nodes[i]))) {
            *ret_id = rank.nodes[i];
            return true;
        }
    while ((node = directory_next_peer(directory, node)))
        if (rollout_sync_is_partner(schedule, node) && fleet_is_counted(schedule->fleet, &node->id)) {
            *ret_id = node->id;
            return true;
        }
    return false;
}

// Asks a random online peer for the fallback's record, which no sync brings. A worker asks its own peer, and
// gets only a version that selects it.
static void fetch_fallback(struct schedule *schedule, struct job *job)
{
    static const struct backoff FETCH = {500, 3600 * 1000};
    struct self *self = schedule->self;
    struct job_rollout *rollout = job->rollout;
    if (!rollout->names_fallback || rollout->fallback.number ||
        (rollout->fetch_count && self->now_ms < rollout->fetch_ms))
        return;
    const bool is_attached = fleet_is_attached(schedule->fleet, &self->id);
    const struct node_id *source = gossip_home(schedule->fleet->gossip);
    size_t count = 0;
    for (const struct directory_node *node = NULL;
         !is_attached && (node = directory_next_peer(&self->directory, node));)
        if (!node_id_equal(&node->id, &self->id) && fleet_is_counted(schedule->fleet, &node->id) &&
            !random_below(&self->random, ++count))
            source = &node->id;
    if (node_id_is_zero(source))
        return;
    rollout->fetch_ms = self->now_ms + backoff_after_ms(&FETCH, rollout->fetch_count++);
    sync_announced(schedule->net, source, &jobs_definition(schedule->jobs, job)->fallback);
}

static void act_as_peer(struct schedule *schedule, struct job *job, bool is_first)
{
    struct job_rollout *rollout = job->rollout;
    rollout_sync_reply(schedule, job);
    if (!is_first && schedule->self->now_ms >= rollout->arbiter_until_ms) {
        arbiter_resign(schedule, job);
        return;
    }
    uint64_t next_ms = UINT64_MAX;
    const uint64_t majority_serial = rollout_sync_send(schedule, job, &next_ms);
    const uint64_t admitted_serial = arbiter_review(schedule, job, majority_serial, &next_ms);
    if (majority_serial || rollout->record.outcome != ROLLOUT_OPEN)
        send_answers(schedule, job, admitted_serial);
    wake(schedule, job, next_ms);
}

// A review decodes the job's versions, so large ones count towards the pace of their key. A key that is
// beyond it has a random sample reviewed, so that none of its jobs starves.
static bool is_within_pace(struct self *self, const struct job *job)
{
    enum { RUN_BYTES = 1024, SAMPLE_BYTES = 256 };
    const struct table_record *fallback = table_job_last_good(job->row);
    const size_t size = (job->row->active ? job->row->active->size : 0) + (fallback ? fallback->size : 0);
    if (table_shares_must_wait(&self->table.shares, &self->authority, &job->spec.signer, NULL))
        return random_below(&self->random, size + 1) < SAMPLE_BYTES;
    if (size >= RUN_BYTES)
        table_shares_add_runs(&self->table.shares, &self->authority, &job->spec.signer, size / RUN_BYTES);
    return true;
}

static void review(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    struct self *self = schedule->self;
    struct job *job = CONTAINER_OF(timer, struct job_rollout, timer)->job;
    if (!rollout_follow(schedule->jobs, job))
        return;
    JOBS_WORK_ON(schedule->jobs, job);
    timer_start_lazy(&self->timers, timer,
                     timer_next_second_ms(self->now_ms + fleet_scan_pause_ms(schedule->fleet)), review,
                     schedule);
    if (!self->is_ready || !is_within_pace(self, job) || !rollout_refresh(schedule->jobs, job))
        return;
    fetch_fallback(schedule, job);
    struct node_id arbiter = {0};
    const bool has_arbiter = find_arbiter(schedule, job, &arbiter);
    if (jobs_runs_on(schedule->jobs, job, &self->id)) {
        wake(schedule, job, trial_review(schedule, job));
        if (!has_arbiter && rollout_sync_has_only_old_peers(schedule))
            trial_on_answer(schedule, job, !job->spec.is_service); // a service's turn comes as a stop order
        live_reports_review(schedule, job);
        const struct rollout_version *choice = rollout_choose(schedule->jobs, job);
        if (choice != job->rollout->choice)
            schedule_job(schedule, job);
        job->rollout->choice = choice;
        if (has_arbiter &&
            (job->spec.is_per_node || job->rollout->names_fallback || job->rollout->own.version))
            report(schedule, job, &arbiter);
    }
    (void)rollout_store(schedule->jobs, job);
    if (!fleet_is_worker(schedule->fleet, &self->id))
        act_as_peer(schedule, job, node_id_equal(&arbiter, &self->id));
    if (!rollout_store(schedule->jobs, job) && self->storage == EVENT_STORAGE_OK)
        wake_soon(schedule, job);
}
